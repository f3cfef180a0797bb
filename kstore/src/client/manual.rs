//! The help of the command line when it is called `kstore`, and what it says of a word that is no
//! command. Under etcdctl's name, that is clap's and etcdctl's.
//!
//! ```text
//!   the commands (flags)  ─┐
//!                          ├─► dress ─► the same commands, each with a page as its help
//!   pages (text, examples) ┘
//! ```

use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, Command};

use super::failure::{Exit, Failure};
use super::notation;
use super::settings;
use crate::man::Entry;
use crate::overview;

mod pages;

/// The command that shows the flags of all commands.
const FLAGS: &str = "flags";

/// Gives each command its page.
pub(super) fn dress(top: Command) -> Command {
    let flags = Command::new(FLAGS).hide(true).arg_required_else_help(true);
    top.name("kstore")
        .bin_name("kstore")
        .version(crate::version::KSTORE)
        .override_help(overview::text())
        .disable_help_subcommand(true)
        .mut_subcommands(|command| dressed(command, "", &[]))
        .subcommand(flags.override_help(flags_of_all()))
}

/// All commands that have a help, with it.
pub(crate) fn entries_of(top: &mut Command) -> Vec<Entry> {
    let mut entries = Vec::new();
    collect(top, "", &mut entries);
    entries
}

fn collect(command: &mut Command, above: &str, entries: &mut Vec<Entry>) {
    for command in command.get_subcommands_mut().filter(|command| !command.is_hide_set()) {
        let name = format!("{above}{}", command.get_name());
        let about = command.get_about().map(ToString::to_string).unwrap_or_default();
        let (about, help) = (uncapitalised(&about), command.render_help().to_string());
        let below = format!("{name} ");
        entries.push(Entry { name, about, help });
        collect(command, &below, entries);
    }
}

/// `above` are the words before the command's name, `inherited` the flags of its family.
fn dressed(command: Command, above: &str, inherited: &[Arg]) -> Command {
    let name = format!("{above}{}", command.get_name());
    let mut flags: Vec<Arg> = inherited.to_vec();
    flags.extend(command.get_arguments().filter(|flag| !flag.is_positional()).cloned());
    let help = help(&name, &command, &flags);
    flags.retain(Arg::is_global_set);
    let below = format!("{name} ");
    command.mut_subcommands(|command| dressed(command, &below, &flags)).override_help(help)
}

fn help(name: &str, command: &Command, flags: &[Arg]) -> String {
    let page = pages::PAGES.iter().find(|page| page.name == name);
    let (words, text, examples) =
        page.map_or(("", "", ""), |page| (page.words, page.text, page.examples));
    let text = if text.is_empty() {
        command.get_about().map(ToString::to_string).unwrap_or_default()
    } else {
        text.to_owned()
    };
    if command.has_subcommands() {
        return family(name, command, &text);
    }
    let words = if words.is_empty() { String::new() } else { format!(" {words}") };
    let mut help = format!("usage: kstore {name} [flags]{words}\n\n{text}\n");
    let flags: String = flags.iter().filter_map(row).collect();
    if !flags.is_empty() {
        help.push_str(&format!("\n{flags}"));
    }
    if !WITHOUT_SERVER.contains(&name) {
        help.push_str(COMMON);
    }
    let plural = if examples.contains('\n') { "examples" } else { "example" };
    help.push_str(&format!("\n{plural}:\n"));
    help.extend(examples.lines().map(|example| format!("  {example}\n")));
    help
}

/// Commands that ask no server.
const WITHOUT_SERVER: [&str; 7] =
    ["completion", "hashkv", "migrate", "snapshot status", "snapshot restore", "verify", "version"];

/// Flags that everybody needs sooner or later.
const COMMON: &str = "
  --endpoints HOST:PORT,...     where the servers are (127.0.0.1:2379)
  -w, --write-out FORM          simple, json, fields, table or protobuf (simple)

kstore help flags tells of the flags that all commands take: certificates, users, time-outs.
";

/// The help of a command that has nothing but commands below it.
fn family(name: &str, command: &Command, text: &str) -> String {
    let mut help = format!("usage: kstore {name} COMMAND [flags]\n\n{text}\n\n");
    for command in command.get_subcommands() {
        let path = format!("{name} {}", command.get_name());
        let page = pages::PAGES.iter().find(|page| page.name == path);
        let words = page.map_or("", |page| page.words);
        let usage = format!("{} {words}", command.get_name());
        let about = command.get_about().map(ToString::to_string).unwrap_or_default();
        help.push_str(&format!("  {usage:<29} {}\n", uncapitalised(&about)));
    }
    help + &format!("\nkstore help {name} COMMAND tells more about one.\n")
}

/// A flag's line, unless it is only taken for etcdctl's sake.
fn row(flag: &Arg) -> Option<String> {
    let about = flag.get_help().map(ToString::to_string).unwrap_or_default();
    let name = flag.get_long()?;
    if about.starts_with("Accepted") {
        return None;
    }
    let short = flag.get_short().map(|letter| format!("-{letter}, ")).unwrap_or_default();
    let value = flag.get_value_names().unwrap_or_default().first();
    let value = value.filter(|value| **value != "bool");
    let value = value.map(|value| format!(" {}", value.to_uppercase())).unwrap_or_default();
    let flag = format!("{short}--{name}{value}");
    Some(format!("  {flag:<29} {}\n", uncapitalised(&about)))
}

/// A sentence as the continuation of a line. `URLs` stay as they are.
fn uncapitalised(text: &str) -> String {
    let mut letters = text.chars();
    match (letters.next(), letters.next()) {
        (Some(first), Some(second)) if !second.is_uppercase() => {
            first.to_lowercase().chain(text.chars().skip(1)).collect()
        }
        _ => text.to_owned(),
    }
}

fn flags_of_all() -> String {
    let flags = settings::with_flags(Command::new(FLAGS));
    let rows: String = flags.get_arguments().filter_map(row).collect();
    format!(
        "Flags of all commands that talk to a server. Each may be given as a variable instead:\n\
         --endpoints is ETCDCTL_ENDPOINTS.\n\n{rows}\n\
         example:\n  kstore get greeting --endpoints https://10.0.0.1:2379 --cacert ca.crt --cert me.crt --key me.key\n"
    )
}

/// What `etcdctl options` says.
pub(super) fn options() -> String {
    let flags = settings::with_flags(Command::new(FLAGS));
    let rows: String = flags.get_arguments().filter_map(row).collect();
    format!("The following options can be passed to any command:\n\n{rows}")
}

/// What is said of a word that is no command, if that is what is wrong.
pub(super) fn unknown_command(
    error: &clap::Error,
    top: &Command,
    words: &[OsString],
) -> Option<Failure> {
    if error.kind() != ErrorKind::InvalidSubcommand {
        return None;
    }
    let Some(ContextValue::String(unknown)) = error.get(ContextKind::InvalidSubcommand) else {
        return None;
    };
    let (mut family, mut place) = (top, "kstore".to_owned());
    // Each word before it was taken for a command, for the begin of one, or belongs to a flag.
    for word in words.iter().skip(1).filter_map(|word| word.to_str()) {
        if word == unknown {
            break;
        }
        if let Some(command) = family.get_subcommands().find(|it| it.get_name().starts_with(word)) {
            place = format!("{place} {}", command.get_name());
            family = command;
        }
    }
    let is_top = place == "kstore";
    let near = match is_top {
        true => overview::nearest(unknown, overview::commands()),
        false => overview::nearest(unknown, family.get_subcommands().map(Command::get_name)),
    };
    let hint = match near {
        Some(name) if name == unknown => format!("{name} must be the first word."),
        Some(name) => format!("Did you mean {}?", notation::quote(name.as_bytes())),
        None => format!("{place} --help lists the commands."),
    };
    let unknown = notation::quote(unknown.as_bytes());
    let message = format!("unknown command {unknown} for \"{place}\"\n{hint}");
    Some(Failure::new(Exit::Error, message))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// All commands that do something, by the words that name them.
    fn leaves(command: &Command, above: &str) -> Vec<String> {
        let below = command.get_subcommands().filter(|command| !command.is_hide_set());
        let below = below.flat_map(|command| {
            let name = format!("{above}{}", command.get_name());
            match command.has_subcommands() {
                true => leaves(command, &format!("{name} ")),
                false => vec![name],
            }
        });
        below.collect()
    }

    #[test]
    fn every_command_has_a_page_with_an_example_that_is_accepted() {
        let leaves = leaves(&super::super::commands(), "");
        for name in &leaves {
            let page = pages::PAGES.iter().find(|page| page.name == name);
            let page = page.unwrap_or_else(|| panic!("no page for {name}"));
            for example in page.examples.lines() {
                let (_, words) = example.split_once("kstore ").unwrap();
                let words = words.split(" <").next().unwrap().split_whitespace();
                if words.clone().next() == Some("server") {
                    continue;
                }
                let parsed = dress(super::super::commands())
                    .try_get_matches_from(["kstore"].into_iter().chain(words));
                assert!(parsed.is_ok(), "{example}: {}", parsed.unwrap_err());
            }
        }
        assert!(leaves.len() > 40);
    }

    #[test]
    fn the_overview_lists_every_command() {
        let top = super::super::commands();
        let client: Vec<&str> = top.get_subcommands().map(Command::get_name).collect();
        for name in &client {
            assert!(overview::commands().any(|listed| listed == *name), "{name}");
        }
    }
}

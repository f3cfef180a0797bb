//! The command lines. Their help is made from the comments on the commands and their flags.

mod certs;
mod init;
mod join;
mod reset;
mod token;

use std::ffi::OsString;
use std::process::ExitCode;

use clap::{Arg, Command, CommandFactory as _, FromArgMatches as _, Parser};

use crate::man::Entry;

#[derive(Parser)]
#[command(name = "kstore", bin_name = "kstore", args_override_self = true)]
enum Commands {
    /// make this machine the first control plane of a cluster
    Init(init::Init),
    /// make this machine a worker or a further control plane
    Join(join::Join),
    /// take this machine out of its cluster, and delete its data
    Reset(reset::Reset),
    /// the tokens with which machines join
    #[command(subcommand)]
    Token(token::TokenCommand),
    /// the certificates of a machine
    #[command(subcommand)]
    Certs(certs::CertsCommand),
}

/// Runs one command. `words` are the program's name, the command and its flags.
pub(crate) fn run(words: &[OsString]) -> ExitCode {
    let given = commands().try_get_matches_from(words);
    let (name, outcome) = match given.and_then(|given| Commands::from_arg_matches(&given)) {
        Ok(Commands::Init(init)) => ("init", init.run()),
        Ok(Commands::Join(join)) => ("join", join.run()),
        Ok(Commands::Reset(reset)) => ("reset", reset.run()),
        Ok(Commands::Token(token)) => ("token", token.run()),
        Ok(Commands::Certs(certs)) => ("certs", certs.run()),
        Err(help) if !help.use_stderr() => return crate::print(&help.to_string()),
        Err(why) => {
            crate::complain(why.to_string().trim_end());
            return ExitCode::from(2);
        }
    };
    let Err(why) = outcome else { return ExitCode::SUCCESS };
    crate::complain(&format!("kstore {name}: {why}"));
    ExitCode::FAILURE
}

/// All commands with their help.
pub(crate) fn entries() -> Vec<Entry> {
    crate::client::entries_of(&mut commands())
}

fn commands() -> Command {
    Commands::command().mut_subcommands(|command| with_help(command, "kstore"))
}

/// Gives a command and those below it a help in the style of the other commands of kstore.
fn with_help(command: Command, above: &str) -> Command {
    let name = format!("{above} {}", command.get_name());
    let text =
        |text: Option<&clap::builder::StyledStr>| text.map(ToString::to_string).unwrap_or_default();
    let mut words: String = command.get_positionals().map(value_name).collect();
    let mut rows: String = command.get_arguments().filter_map(flag_row).collect();
    for below in command.get_subcommands() {
        words = " COMMAND".to_owned();
        rows += &row(below.get_name(), &text(below.get_about()));
    }
    let parts = [
        format!("usage: {name}{words} [flags]"),
        text(command.get_before_help().or(command.get_about())),
        rows.trim_end().to_owned(),
        format!("example:\n  {}", text(command.get_after_help())),
    ];
    let parts: Vec<String> = parts.into_iter().filter(|part| !part.is_empty()).collect();
    command
        .disable_help_subcommand(true)
        .override_help(parts.join("\n\n") + "\n")
        .mut_subcommands(|below| with_help(below, &name))
}

fn flag_row(flag: &Arg) -> Option<String> {
    let short = flag.get_short().map(|letter| format!("-{letter}, ")).unwrap_or_default();
    let defaults = flag.get_default_values().iter();
    let default: String = defaults.map(|value| format!(" ({})", value.display())).collect();
    Some(row(
        &format!("{short}--{}{}", flag.get_long()?, value_name(flag)),
        &format!("{}{default}", flag.get_help()?),
    ))
}

fn value_name(flag: &Arg) -> String {
    let names = flag.get_value_names().filter(|_| flag.get_action().takes_values());
    names.unwrap_or_default().iter().map(|name| format!(" {name}")).collect()
}

fn row(name: &str, about: &str) -> String {
    const WIDTH: usize = 24;
    if name.len() < WIDTH {
        format!("  {name:WIDTH$} {about}\n")
    } else {
        format!("  {name}\n  {:WIDTH$} {about}\n", "")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_commands_are_well_formed_and_have_examples() {
        commands().debug_assert();
        for entry in entries() {
            assert!(
                entry.help.contains(&format!("example:\n  kstore {}", entry.name)),
                "{entry:?}"
            );
        }
    }
}

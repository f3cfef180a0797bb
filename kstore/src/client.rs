//! The command line that behaves as etcdctl, and as etcdutl.
//!
//! ```text
//!   words ─► clap (arguments.rs) ─► Settings ─► Session ─────► gRPC
//!              │                    flags,      endpoints,        │
//!              ▼                    ETCDCTL_*   retries, login    ▼
//!            a family of commands ◄──────────────────────────── answer ─► output.rs ─► stdout
//!            kv txn watch lease member ...                        or Failure ─► stderr, exit code
//! ```
//!
//! Flags, words, output in all forms, error texts and exit codes are etcdctl's and etcdutl's of 3.7, since scripts
//! and programs stand on them; `kstore/tests/compat/cli.sh` compares them with the original.
//!
//! Deliberately different:
//! - a flag wins over its `ETCDCTL_*` variable, where etcdctl refuses to run;
//! - no log lines on standard error, only the `Error:` line;
//! - every short command ends at `--command-timeout`; some of etcdctl's wait for ever;
//! - usage and help have a wording of their own, which is `manual`'s under the name `kstore`;
//! - `version` says the release of etcd that the server answers as, too;
//! - a password is asked for on standard error;
//! - `history`, `diff`, `undo`, `forget`, `export`, `import`, `verify` and `get --at` are kstore's own.

use std::ffi::OsString;
use std::process::ExitCode;

use clap::error::ErrorKind;
use clap::{ArgMatches, Command};

use self::arguments::Flags;
use self::failure::{Exit, Failure};
pub(crate) use self::manual::entries_of;
pub(crate) use self::offline::{FOUNDERS, TOKEN};
use self::output::{complain, say};
use self::settings::Settings;
use crate::man::Entry;
use crate::version;

mod arguments;
mod check;
mod completion;
mod discovery;
mod endpoint;
mod etcdutl;
mod export;
mod failure;
mod import;
mod keys;
mod kv;
mod lease;
mod lock;
mod manual;
mod member;
mod mirror;
mod notation;
mod offline;
mod output;
mod part_file;
mod past;
mod progress;
mod role;
mod session;
mod settings;
mod snapshot;
mod tls;
mod txn;
mod upkeep;
mod user;
mod watch;

/// Under which name it was started.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Program {
    /// `etcdctl`: everything is as there.
    Etcdctl,
    /// `etcdutl`: the same.
    Etcdutl,
    /// `kstore`: the same commands, and help that shows the rest of the binary, too.
    Kstore,
}

impl Program {
    fn name(self) -> &'static str {
        match self {
            Self::Etcdctl => "etcdctl",
            Self::Etcdutl => "etcdutl",
            Self::Kstore => "kstore",
        }
    }

    fn commands(self) -> Command {
        match self {
            Self::Etcdctl => commands().subcommand(arguments::verb(
                "options",
                "Shows the flags that all commands take",
                "",
            )),
            Self::Etcdutl => etcdutl::commands(),
            Self::Kstore => manual::dress(commands()),
        }
    }

    fn version(self) -> String {
        match self {
            Self::Etcdctl | Self::Etcdutl => version::as_client(self.name()),
            Self::Kstore => version::all(),
        }
    }
}

/// All commands with their help.
pub(crate) fn entries() -> Vec<Entry> {
    entries_of(&mut Program::Kstore.commands())
}

/// Runs one command. The first word is the program's name.
pub(crate) fn run(program: Program, words: Vec<OsString>) -> ExitCode {
    match parse_and_run(program, words) {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            if !failure.message.is_empty() {
                complain(&format!("Error: {}\n", failure.message));
            }
            ExitCode::from(failure.code)
        }
    }
}

fn parse_and_run(program: Program, words: Vec<OsString>) -> Result<(), Failure> {
    let mut commands = program.commands();
    let flags = match commands.try_get_matches_from_mut(&words) {
        Ok(flags) => flags,
        Err(error) if error.kind() == ErrorKind::DisplayVersion => {
            return say(version::all().trim_end());
        }
        Err(error) => {
            let unknown = match program {
                Program::Etcdctl | Program::Etcdutl => None,
                Program::Kstore => manual::unknown_command(&error, &commands, &words),
            };
            match unknown.map_or_else(|| arguments::misuse(program.name(), &error), Ok) {
                Ok(failure) => return Err(failure),
                Err(help) => return say(help.trim_end()),
            }
        }
    };
    match flags.subcommand() {
        Some(("version", _)) => return say(program.version().trim_end()),
        Some(("options", _)) => return say(manual::options().trim_end()),
        Some(("completion", flags)) => {
            return say(completion::script(commands, program.name(), flags)?.trim_end());
        }
        _ => {}
    }
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| Failure::error(format!("start the runtime: {error}")))?;
    // One thread for all: nothing here is worth a second.
    let outcome = tokio::task::LocalSet::new().block_on(&runtime, dispatch(program, &flags));
    // A thread may still wait for standard input; nothing that it could read matters any more.
    runtime.shutdown_background();
    outcome
}

fn commands() -> Command {
    let top = Command::new("etcdctl")
        .about("A command line client for the etcd v3 API")
        .args_override_self(true)
        .arg_required_else_help(true)
        .infer_subcommands(true)
        .subcommands([
            kv::get_command(),
            kv::put_command(),
            kv::del_command(),
            txn::command(),
            watch::command(),
            past::history_command(),
            past::diff_command(),
            past::undo_command(),
            past::forget_command(),
            kv::compaction_command(),
            lease::command(),
            member::command(),
            endpoint::command(),
            upkeep::alarm_command(),
            endpoint::defrag_command(),
            upkeep::move_leader_command(),
            snapshot::command(),
            import::command(),
            export::command(),
            mirror::command(),
            lock::lock_command(),
            lock::elect_command(),
            user::auth_command(),
            user::command(),
            role::command(),
            upkeep::downgrade_command(),
            check::command(),
            offline::verify_command(),
            offline::hash_command(),
            offline::migrate_command(),
            completion::command(),
            arguments::verb("version", "Prints the version", ""),
        ]);
    settings::with_flags(top)
}

async fn dispatch(program: Program, flags: &ArgMatches) -> Result<(), Failure> {
    if program == Program::Etcdutl {
        return etcdutl::run(flags).await;
    }
    let (name, flags) =
        flags.subcommand().ok_or_else(|| Failure::new(Exit::Error, "no command"))?;
    // The innermost flags hold the global ones, too, wherever they stood.
    let mut innermost = flags;
    while let Some((_, inner)) = innermost.subcommand() {
        innermost = inner;
    }
    let settings = Settings::resolve(innermost, &|name| std::env::var(name).ok())?;
    let settings = discovery::discover(settings).await?;
    match name {
        "get" => kv::get(settings, flags).await,
        "put" => kv::put(settings, flags).await,
        "del" => kv::del(settings, flags).await,
        "txn" => txn::run(settings, flags).await,
        "watch" => watch::run(settings, flags).await,
        "history" => past::history(settings, flags).await,
        "diff" => past::diff(settings, flags).await,
        "undo" => past::undo(settings, flags).await,
        "forget" => past::forget(settings, flags).await,
        "compaction" => kv::compaction(settings, flags).await,
        "lease" => lease::run(settings, flags).await,
        "member" => member::run(settings, flags).await,
        "endpoint" => endpoint::run(settings, flags).await,
        "alarm" => upkeep::alarm(settings, flags).await,
        "defrag" if !flags.text("data-dir").is_empty() => offline::defrag(flags),
        "defrag" => endpoint::defrag(settings, flags).await,
        "move-leader" => upkeep::move_leader(settings, flags).await,
        "snapshot" => snapshot::run(settings, flags).await,
        "import" => import::run(settings, flags).await,
        "export" => export::run(settings, flags).await,
        "make-mirror" => mirror::run(settings, flags).await,
        "lock" => lock::lock(settings, flags).await,
        "elect" => lock::elect(settings, flags).await,
        "auth" => user::auth(settings, flags).await,
        "user" => user::run(settings, flags).await,
        "role" => role::run(settings, flags).await,
        "check" => check::run(settings, flags).await,
        "verify" => offline::verify_directory(settings.style, flags),
        "hashkv" => offline::hash(settings.style, flags).await,
        "migrate" => offline::migrate(flags),
        "downgrade" => upkeep::downgrade(settings, flags).await,
        _ => Err(Failure::new(Exit::Error, format!("unknown command {name}"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_commands_are_well_formed() {
        commands().debug_assert();
    }

    #[test]
    fn global_flags_may_stand_before_and_behind_the_command() {
        for words in
            [&["etcdctl", "-w=json", "get", "k"][..], &["etcdctl", "get", "k", "-w", "json"]]
        {
            let flags = commands().try_get_matches_from(words).unwrap();
            let (_, get) = flags.subcommand().unwrap();
            assert_eq!(get.get_one::<String>("write-out").unwrap(), "json");
        }
    }
}

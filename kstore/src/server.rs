//! `kstore server`: a member of a cluster as a process.
//!
//! ```text
//!   flags, ETCD_* ──► Config ──► sockets ──► raft::start ──► listeners ──► "ready to serve ..."
//!                      │                        │                │
//!                   one line               one line          SIGTERM, SIGINT: drain, stop, exit 0
//!                   and exit 1             and exit 1        the member ends by itself: exit 1
//! ```
//!
//! Who runs where, so that nothing that clients ask for can delay a heartbeat:
//!
//! | threads | what runs on them |
//! |---|---|
//! | `raft` (one) | the engine, its timers, messages to and from peers |
//! | `api` (as many as processors) | clients' connections, requests, answers |
//! | `wal`, `apply`, `checkpoint` (lanes) | syncs of the log, commands, roots |
//! | `job-*` (a bounded pool) | reads that are long or cold |
//!
//! Invariant: whatever keeps the member from starting is said in one line, and the process ends
//! with a code that is not 0; nothing is half started.

mod compactor;
mod config;
mod config_file;
mod flags;
mod greeting;
mod help;
mod in_memory;
pub(crate) mod logs;
mod notify;
mod serve;
mod size;
mod timed_disk;
mod tls;
mod tokens;
mod up;

use std::ffi::OsString;
use std::process::ExitCode;

use config::Asked;
use kstore_host::Disk;
use kstore_host::os::OsDisk;

use crate::client::{FOUNDERS, TOKEN};

pub(crate) use config::Config;
pub(crate) use greeting::in_shell;
pub(crate) use in_memory::Medium;
pub(crate) use serve::serve_beside;

/// The help of each command.
pub(crate) fn helps() -> [(&'static str, String); 2] {
    [("server", help::SERVER.to_owned()), ("up", help::UP.to_owned())]
}

/// Runs a member until it is told to stop. `words` are the program's name and its flags.
pub(crate) fn run(words: &[OsString]) -> ExitCode {
    begin("kstore server", words, |given| Config::of(&with_founders(given)))
}

/// Runs everything on one machine until it is told to stop.
pub(crate) fn up(words: &[OsString]) -> ExitCode {
    let (node, words) = crate::node::Flags::extract(words).unwrap_or_else(|error| error.exit());
    begin("kstore up", &words, |given| Config::of_up(given, node))
}

/// A member with these flags, each `NAME=VALUE`. The environment has no say.
pub(crate) fn configure(flags: &[String]) -> Result<Config, String> {
    let words: Vec<OsString> = flags.iter().map(|flag| format!("--{flag}").into()).collect();
    match Config::of(&flags::Given::read(&words, std::iter::empty())?)? {
        Asked::Serve(config) => Ok(*config),
        Asked::Print(text) => Err(text),
    }
}

/// The flags, and those that `snapshot restore` has left in the data directory for the first start.
fn with_founders(given: &flags::Given) -> flags::Given {
    let mut given = given.clone();
    let data_dir = config::data_dir(&given);
    if OsDisk.read_dir(&data_dir.join("wal")).is_ok() {
        return given;
    }
    for flag in [FOUNDERS, TOKEN] {
        let left = kstore_host::read_file(&OsDisk, &data_dir.join(flag), 1 << 20);
        if let Some(text) = left.ok().and_then(|bytes| String::from_utf8(bytes).ok()) {
            given.set_default(flag, &text);
        }
    }
    given
}

fn begin(
    command: &str,
    words: &[OsString],
    config_of: impl FnOnce(&flags::Given) -> Result<Asked, String>,
) -> ExitCode {
    let fail = |why: String| {
        crate::complain(&format!("{command}: {why}"));
        ExitCode::FAILURE
    };
    let asked = flags::Given::read(&words[1.min(words.len())..], std::env::vars_os());
    let asked = asked.and_then(config_file::instead_of);
    let config = match asked.and_then(|given| config_of(&given)) {
        Ok(Asked::Serve(config)) => config,
        Ok(Asked::Print(text)) => return crate::print(&text),
        Err(why) => return fail(why),
    };
    if let Err(why) = logs::start(&config.logs) {
        return fail(why);
    }
    for note in &config.notes {
        tracing::warn!("{note}");
    }
    match serve::serve(*config) {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => fail(why),
    }
}

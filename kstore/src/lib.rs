//! One binary: a member of a cluster, a Kubernetes API server, and the command line to talk to both.
//!
//! ```text
//!   started as        first word            runs
//!   ───────────────   ───────────────────   ─────────────────────────────────
//!   etcd              any                   server::run    with etcd's flags
//!   etcdctl, etcdutl  any                   client::run    with their flags
//!   kube-apiserver    any                   kubernetes::run_api_server, with upstream's flags
//!   kstore            server                server::run
//!   kstore            up                    server::up     with an API server and agents
//!   kstore            init, join, ...       cluster::run   a cluster of several machines
//!   kstore            apiserver             kubernetes::run_api_server, on any etcd
//!   kstore            scheduler, ...        kubernetes::run_alone: an agent
//!   kstore            node, check node      node::run_alone, node::check
//!   kstore            envtest               envtest::run   links for tests of operators
//!   kstore            man                   man::run       pages of the manual
//!   kstore            help                  the same as --help behind the command
//!   kstore            anything else         client::run    with help of its own
//! ```
//!
//! A link is enough to start it under another name. What `kstore --help` lists is in `overview`. The
//! program itself, `main.rs`, has nothing but its allocator.

use std::ffi::OsString;
use std::io::Write;
use std::path::Path;
use std::process::ExitCode;

use kubernetes::{Agent, Program};

mod client;
mod cluster;
mod envtest;
mod kubernetes;
mod man;
mod node;
mod overview;
mod panics;
mod server;
mod version;

/// Runs what the words of a command line ask for; the first one is the program's name.
#[must_use]
pub fn run(words: Vec<OsString>) -> ExitCode {
    panics::install();
    let program = words.first().map(Path::new).and_then(Path::file_name).unwrap_or_default();
    match program.to_str() {
        Some("etcd") => server::run(&words),
        Some("etcdctl") => client::run(client::Program::Etcdctl, words),
        Some("etcdutl") => client::run(client::Program::Etcdutl, words),
        Some("kube-apiserver") => kubernetes::run_api_server(Program::KubeApiserver, &words),
        _ => kstore(with_help_behind(words)),
    }
}

/// Runs what the first word names. Everything but the client takes its flags without that word.
fn kstore(words: Vec<OsString>) -> ExitCode {
    let command = words.get(1).and_then(|word| word.to_str()).unwrap_or_default();
    let flags = || [&words[..1], &words[2..]].concat();
    match command {
        "server" => server::run(&flags()),
        "up" => server::up(&flags()),
        "init" | "join" | "reset" | "token" | "certs" => cluster::run(&words),
        "envtest" => envtest::run(&flags()),
        "node" => node::run_alone(&flags()),
        "check" if words.get(2).is_some_and(|word| word == "node") => node::check(&words[2..]),
        "man" => man::run(&flags()),
        "apiserver" => kubernetes::run_api_server(Program::Kstore, &flags()),
        _ => match Agent::named(command) {
            Some(agent) => kubernetes::run_alone(agent, &flags()),
            None => client::run(client::Program::Kstore, words),
        },
    }
}

/// `kstore help COMMAND` becomes `kstore COMMAND --help`, so that each command has one help.
fn with_help_behind(mut words: Vec<OsString>) -> Vec<OsString> {
    while words.get(1).is_some_and(|word| word == "help") {
        words.remove(1);
        words.push("--help".into());
    }
    words
}

/// Writes a text to standard output.
fn print(text: &str) -> ExitCode {
    match std::io::stdout().lock().write_all(text.as_bytes()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(_) => ExitCode::FAILURE,
    }
}

/// Writes a line to standard error. Nobody is left to tell when that fails.
fn complain(line: &str) {
    let _unheard = writeln!(std::io::stderr().lock(), "{line}");
}

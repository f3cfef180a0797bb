//! `init`, `join` and `reset` with hollow nodes on loopback. Lost machines are in `jepsen/nodes/control-planes.sh`.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};

use crate::support::{KSTORE, Scratch, errors, free_address, offline, text};

/// A process of `init` or `join`. It is killed when it is dropped.
struct Machine {
    process: Child,
    said: Vec<String>,
}

impl Machine {
    /// Runs a command line, and waits until its node has registered.
    fn start(scratch: &Scratch, name: &str, line: &str) -> Self {
        let process = command(scratch, name, line).stdout(Stdio::piped()).spawn().unwrap();
        let mut machine = Self { process, said: Vec::new() };
        for line in
            BufReader::new(machine.process.stdout.take().unwrap()).lines().map(Result::unwrap)
        {
            if line.contains("export KUBECONFIG") || line.contains("has joined") {
                return machine;
            }
            machine.said.push(line);
        }
        panic!("{name} ended early: {:#?}", machine.said);
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        let _ended = self.process.kill();
        self.process.wait().unwrap();
    }
}

fn command(scratch: &Scratch, name: &str, line: &str) -> Command {
    let mut command = Command::new(KSTORE);
    command.args(line.split(' ').skip(1)).args(["--data-dir", &scratch.path(name)]);
    command.args(["--node=hollow", "--node-ip=127.0.0.1", "--node-name", name]);
    command
}

fn free_ports() -> String {
    let flags = ["apiserver-bind", "etcd-client", "etcd-peer"];
    flags.map(|flag| free_address().replace("127.0.0.1:", &format!("--{flag}-port="))).join(" ")
}

#[test]
fn the_printed_line_joins_a_worker_which_resumes_without_it_and_is_reset() {
    let scratch = Scratch::new("init-and-join");
    let init = format!("kstore init --token abcdef.0123456789abcdef {}", free_ports());
    let first = Machine::start(&scratch, "first", &init);
    let join = first.said.iter().find(|line| line.starts_with("kstore join ")).unwrap();

    let guessed = command(&scratch, "worker", &join.replace(".0123", ".3210")).output().unwrap();
    assert!(errors(&guessed).contains("failed to verify JWS signature"));

    drop(Machine::start(&scratch, "worker", join));
    text(&offline(&["token", "delete", "abcdef", "--data-dir", &scratch.path("first")]));
    let worker = Machine::start(&scratch, "worker", "kstore join");

    let reset = || offline(&["reset", "--force", "--data-dir", &scratch.path("worker")]);
    assert!(errors(&reset()).contains("stop it first"));
    drop(worker);
    fs::write(scratch.path("worker/notes"), "").unwrap();
    text(&reset());
    let left =
        fs::read_dir(scratch.path("worker")).unwrap().map(|entry| entry.unwrap().file_name());
    assert_eq!(left.collect::<Vec<_>>(), ["notes"]);
}

#[test]
fn a_foreign_directory_is_neither_taken_nor_reset() {
    let scratch = Scratch::new("foreign");
    fs::create_dir_all(scratch.path("theirs/store")).unwrap();
    let init =
        command(&scratch, "theirs", &format!("kstore init {}", free_ports())).output().unwrap();
    assert!(errors(&init).contains("store already exists"));
    text(&offline(&["reset", "--force", "--data-dir", &scratch.path("theirs")]));
    assert!(fs::exists(scratch.path("theirs/store")).unwrap());
}

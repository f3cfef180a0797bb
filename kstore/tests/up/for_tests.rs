//! The control plane for tests: `--in-memory` and `kstore envtest`.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::{Command, Output};

use crate::Up;
use crate::support::{KSTORE, Scratch, Setup, errors, offline, text};

fn in_memory(data_dir: &str) -> Setup {
    Setup { flags: vec!["--in-memory".to_owned()], ..Setup::alone(data_dir) }
}

fn names_in(directory: &str) -> Vec<String> {
    let entries = fs::read_dir(directory).unwrap();
    let mut names: Vec<_> =
        entries.map(|it| it.unwrap().file_name().into_string().unwrap()).collect();
    names.sort();
    names
}

/// Runs `kstore envtest` in the scratch directory, which is all of the `PATH` too.
fn envtest(scratch: &Scratch, words: &[&str]) -> Output {
    let mut command = Command::new(KSTORE);
    command.arg("envtest").args(words).current_dir(&scratch.0).env("PATH", &scratch.0);
    command.output().unwrap()
}

#[test]
fn a_member_in_memory_serves_alone_and_leaves_nothing_behind() {
    let scratch = Scratch::new("memory-serves");
    let setup = in_memory(&scratch.path("data"));
    let member = setup.start();
    member.says(&["put", "a", "1"]);
    member.transacts("ver(\"a\") = \"1\"\n\nput a 2\n\n\n");
    // More than the caches and a segment of the log hold.
    for _ in 0..50 {
        member.says(&["put", "large", &"x".repeat(100_000)]);
    }
    assert_eq!(member.says(&["get", "a", "--rev=2"]), "a\n1\n");
    let added = member.run(&["member", "add", "b", "--learner", "--peer-urls=http://127.0.0.1:1"]);
    assert!(errors(&added).contains("members cannot be added"));
    member.stop();
    assert!(!setup.data_dir.exists());
    assert_eq!(setup.start().says(&["get", "a"]), "");
}

#[test]
fn a_member_in_memory_hides_neither_data_nor_a_restored_snapshot() {
    let scratch = Scratch::new("memory-hides");
    let [data, file, restored] = ["data", "file", "restored"].map(|name| scratch.path(name));
    Setup::alone(&data).start().says(&["snapshot", "save", &file]);
    text(&offline(&["snapshot", "restore", &file, "--data-dir", &restored]));
    for directory in [data, restored] {
        assert!(in_memory(&directory).ends().complaint().contains("--in-memory would hide"));
    }
}

#[test]
fn a_control_plane_in_memory_writes_only_credentials_and_shares_them_with_no_other() {
    let scratch = Scratch::new("memory-up");
    let data = scratch.path("my home/data");
    for _ in 0..2 {
        let _up = Up::start(&scratch, &["--in-memory"]);
        assert_eq!(names_in(&data), ["LOCK", "admin.kubeconfig", "pki"]);
        let second = offline(&["up", "--in-memory", "--secure-port=0", "--data-dir", &data]);
        assert!(errors(&second).contains("in use by another process"));
    }
}

#[test]
fn envtest_lays_out_programs_that_start_and_may_do_so_again() {
    let scratch = Scratch::new("envtest-layout");
    let assets = text(&envtest(&scratch, &["my assets"]));
    let assets = assets.trim_end();
    assert_eq!(names_in(assets), ["etcd", "kube-apiserver"]);
    let run = |name, flag| Command::new(Path::new(assets).join(name)).arg(flag).output().unwrap();
    assert!(text(&run("kube-apiserver", "--version")).starts_with("Kubernetes v1."));

    symlink("/bin/sh", scratch.path("kubectl")).unwrap();
    text(&envtest(&scratch, &["--in-memory", assets]));
    assert_eq!(names_in(assets), ["etcd", "kube-apiserver", "kubectl"]);
    assert!(errors(&run("etcd", "--initial-cluster-state=existing")).contains("--in-memory"));

    text(&envtest(&scratch, &[assets]));
    assert!(Path::new(assets).join("etcd").is_symlink());
}

#[test]
fn envtest_replaces_no_real_program_and_refuses_wrong_words() {
    let scratch = Scratch::new("envtest-refusals");
    fs::write(scratch.path("kube-apiserver"), "upstream's").unwrap();
    assert!(errors(&envtest(&scratch, &["."])).contains("kube-apiserver exists"));
    for words in [&[][..], &[""], &["a", "b"], &["--fast", "a"], &["kube-apiserver"]] {
        assert_eq!(errors(&envtest(&scratch, words)).lines().count(), 1, "{words:?}");
    }
    assert_eq!(names_in(&scratch.path("")), ["kube-apiserver"]);
}

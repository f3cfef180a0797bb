//! Pods that try to get out of their volumes.

use std::ffi::OsStr;
use std::fs;
use std::os::fd::AsRawFd as _;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, symlink};
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use kstore_testkit::fuzz::fuzz;
use rustix::fs::{CWD, Mode, mkfifoat};
use serde_json::json;

use super::support::{Machine, Scratch, mounts, path_of, pod, pod_with};
use crate::disk::atomic_writer::{Content, Payload};
use crate::disk::ownership::FsGroup;
use crate::disk::{Directory, names_in, sub_path};
use crate::remove_tree;

/// A volume full of links, beside a directory that must stay as it is.
struct Trap {
    scratch: Scratch,
    volume: PathBuf,
    outside: PathBuf,
}

impl Trap {
    fn new() -> Self {
        let scratch = Scratch::new();
        let [volume, outside] = ["v", "o"].map(|name| scratch.0.join(name));
        fs::create_dir_all(volume.join("d")).unwrap();
        fs::create_dir(&outside).unwrap();
        fs::write(outside.join("f"), "secret").unwrap();
        symlink(&outside, volume.join("a")).unwrap();
        let links = [
            ("r", "../o"),
            ("d/u", ".."),
            ("i", "d"),
            ("l", "l"),
            ("n", "../o/new"),
            ("..data", "../o"),
        ];
        for (name, target) in links {
            symlink(target, volume.join(name)).unwrap();
        }
        Self { scratch, volume, outside }
    }

    fn assert_unharmed(&self) {
        assert!(names_in(&self.scratch.0).len() <= 2);
        assert_eq!(names_in(&self.outside), ["f"]);
        assert_eq!(fs::read(self.outside.join("f")).unwrap(), b"secret");
    }
}

fn paths() -> Vec<Vec<u8>> {
    ["a/f", "r/f", "i/u/i/x/y", "d/u/../o/x", "l/x", "n", "./d//u/r/x", "..data/f", "x/../../o"]
        .map(Vec::from)
        .into()
}

#[test]
fn fuzz_sub_paths() {
    let trap = Trap::new();
    assert!(sub_path::open(&trap.volume, Path::new("i/x/y")).is_ok(), "a link may stay inside");
    fuzz("sub paths", 2000, &paths(), |path| {
        if let Ok(part) = sub_path::open(&trap.volume, Path::new(OsStr::from_bytes(path))) {
            let reached = fs::read_link(format!("/proc/self/fd/{}", part.as_raw_fd())).unwrap();
            assert!(reached.starts_with(&trap.volume));
        }
        trap.assert_unharmed();
    });
}

#[test]
fn fuzz_paths_of_projected_files() {
    fuzz("projected paths", 200, &paths(), |path| {
        let (trap, mut payload) = (Trap::new(), Payload::default());
        let content = Content { data: vec![1], mode: 0o644, owner: None };
        if payload.add(&String::from_utf8_lossy(path), content).is_ok() {
            drop(payload.write(&trap.volume, None, Timestamp::UNIX_EPOCH));
        }
        trap.assert_unharmed();
    });
}

#[test]
fn no_link_is_followed_to_read_share_or_remove() {
    let trap = Trap::new();
    mkfifoat(CWD, trap.volume.join("pipe"), Mode::RUSR).unwrap();
    for path in ["a/f", "r/f", "pipe"] {
        assert!(Directory::open(&trap.volume).unwrap().read(Path::new(path), 99).is_err());
    }
    let mode = |path: &Path| path.metadata().unwrap().mode() & 0o7777;
    let before = mode(&trap.outside);
    let group = FsGroup { id: rustix::process::getegid().as_raw(), only_on_root_mismatch: false };
    group.apply(&trap.volume).unwrap();
    assert_eq!((mode(&trap.volume.join("pipe")), mode(&trap.outside)), (0o660, before));

    remove_tree(&trap.volume).unwrap();
    trap.assert_unharmed();
}

#[tokio::test(start_paused = true)]
async fn a_very_deep_tree_is_removed() {
    let machine = Machine::new();
    let volumes = machine.start();
    let path = path_of(&volumes, &pod("p", json!({"emptyDir": {"sizeLimit": "1Ki"}}))).await;
    fs::write(path.join("file"), "x").unwrap();
    let usage = volumes.usage("p").await.remove(0);
    assert_eq!((usage.ephemeral, usage.size_limit, usage.inodes_used), (true, Some(1024), 2));

    fs::create_dir_all(path.join("1/".repeat(400))).unwrap();
    volumes.tear_down("p").await.unwrap();
    assert!(!path.exists());
}

#[tokio::test(start_paused = true)]
async fn mounts_that_cannot_be_made_safely_are_refused() {
    for (field, value, error) in [
        ("subPathExpr", "$(UP)/x", "must not contain '..'"),
        ("subPathExpr", "x/$(B)$(A)", "missing value for A, B"),
        ("subPath", "/etc", "must not be an absolute path"),
        ("recursiveReadOnly", "Enabled", "not supported by the runtime"),
    ] {
        let pod = pod_with("p", json!({}), json!({"volumeMounts": [{"name": "v", field: value}]}));
        assert!(mounts(&Machine::new().start(), &pod).await.unwrap_err().ends_with(error));
    }
}

#[tokio::test(start_paused = true)]
async fn many_projected_volumes_do_not_fill_the_memory_of_the_node() {
    let item = json!({"path": "d/".repeat(99) + "f", "fieldRef": {"fieldPath": "metadata.name"}});
    let volumes =
        ["a", "b"].map(|name| json!({"name": name, "downwardAPI": {"items": vec![&item; 200]}}));
    let container = json!({"name": "main", "volumeMounts": [{"name": "a"}, {"name": "b"}]});
    let pod =
        json!({"metadata": {"uid": "p"}, "spec": {"volumes": volumes, "containers": [container]}});
    let pod = serde_json::from_str(&pod.to_string()).unwrap();
    let error = Machine::new().start().set_up(&pod).await.unwrap_err();
    assert!(error.contains("\"b\" : the projected files of the pod exceed"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_uid_is_no_path() {
    for uid in ["", ".", "a/b"] {
        assert!(Machine::new().start().remove_pod_dir(uid).await.is_err());
    }
}

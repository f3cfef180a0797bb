//! Log files in a temporary directory, read with each option.

use std::fs;
use std::io::Write as _;
use std::path::PathBuf;

use kstore_kubernetes_types::json;
use kstore_testkit::fuzz::fuzz;

use super::*;

const LOG: &str = "2026-01-01T00:00:01.5Z stdout F one\n\
                   not a record\n\
                   2026-01-01T00:00:02Z stderr P tw\n\
                   2026-01-01T00:00:02Z stderr F o\n\
                   2026-01-01T01:00:03+01:00 stdout F three\n";

struct TempDir(PathBuf);

impl TempDir {
    fn new(name: &str) -> Self {
        let path = std::env::temp_dir().join(format!("kubelet-logs-{name}-{}", std::process::id()));
        drop(fs::remove_dir_all(&path));
        fs::create_dir(&path).unwrap();
        Self(path)
    }

    fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for TempDir {
    fn drop(&mut self) {
        drop(fs::remove_dir_all(&self.0));
    }
}

fn options(query: &str) -> LogOptions {
    LogOptions::of(&Query::parse(query), "2026-01-01T00:00:04Z".parse().unwrap()).unwrap()
}

fn append(path: &Path, text: &str) {
    let mut file = fs::File::options().create(true).append(true).open(path).unwrap();
    file.write_all(text.as_bytes()).unwrap();
}

fn available(file: &mut LogFile) -> String {
    let mut all = Vec::new();
    while let Progress::Text(text) = file.read().unwrap() {
        all.extend(text);
    }
    String::from_utf8(all).unwrap()
}

#[test]
fn options_choose_the_lines() {
    let dir = TempDir::new("options");
    let path = dir.path().join("0.log");
    append(&path, LOG);
    let read = |query| available(&mut LogFile::open(&path, options(query)).unwrap());
    assert_eq!(read(""), "one\ntwo\nthree\n");
    assert_eq!(read("tailLines=0"), "");
    assert_eq!(read("tailLines=1"), "three\n");
    assert_eq!(read("tailLines=99&limitBytes=5"), "one\nt");
    assert_eq!(read("sinceSeconds=1"), "three\n");
    assert_eq!(read("sinceSeconds=9223372036854775807"), read(""));
    assert_eq!(
        read("sinceTime=2026-01-01T00:00:02Z&timestamps=true"),
        "2026-01-01T00:00:02.000000000Z two\n2026-01-01T00:00:03.000000000Z three\n"
    );

    append(&path, &LOG.repeat(1000));
    assert_eq!(read("tailLines=2500"), "one\ntwo\nthree\n".repeat(500));
    assert_eq!(tail(&path, 80, 4).unwrap(), b"ree\n");
}

#[test]
fn a_followed_log_loses_nothing_in_a_rotation() {
    let dir = TempDir::new("rotation");
    let (path, rotated) = (dir.path().join("0.log"), dir.path().join("0.log.1"));
    append(&path, "2026-01-01T00:00:01Z stdout F fir");
    let mut file = LogFile::open(&path, options("follow=true")).unwrap();
    assert_eq!(available(&mut file), "");

    fs::rename(&path, &rotated).unwrap();
    append(&rotated, "st\n");
    append(&path, "");
    assert_eq!(available(&mut file), "first\n");

    append(&rotated, "2026-01-01T00:00:02Z stdout F late\n");
    append(&path, "2026-01-01T00:00:03Z stdout F last\n");
    file.stop_at_end();
    assert_eq!(available(&mut file), "late\nlast\n");
    assert_eq!(file.read().unwrap(), Progress::Done);
}

#[test]
fn a_link_in_the_place_of_a_log_is_not_followed() {
    let dir = TempDir::new("link");
    append(&dir.path().join("other"), LOG);
    std::os::unix::fs::symlink("other", dir.path().join("0.log")).unwrap();
    assert!(tail(&dir.path().join("0.log"), 80, 2048).is_err());
}

#[test]
fn the_status_says_which_run_is_meant() {
    let pod = json::parse(
        r#"{"metadata": {"name": "p"}, "status": {"containerStatuses": [
            {"name": "restarted", "containerID": "2", "state": {"running": {}},
             "lastState": {"terminated": {"containerID": "1"}}},
            {"name": "crashed", "state": {"waiting": {}}, "lastState": {"terminated": {"containerID": "3"}}},
            {"name": "new", "state": {"waiting": {"reason": "ContainerCreating"}}}]}}"#,
    )
    .unwrap();
    let id = |query, name| options(query).container_id(&pod, name);
    assert_eq!(id("", "restarted"), Ok("2"));
    assert_eq!(id("previous=true", "restarted"), Ok("1"));
    assert_eq!(id("", "crashed"), Ok("3"));
    assert_eq!(
        id("", "new").unwrap_err(),
        r#"container "new" in pod "p" is waiting to start: ContainerCreating"#
    );
}

#[test]
fn fuzz_a_log_reads_the_same_however_it_is_cut_into_blocks() {
    fuzz("container logs", 2000, &[LOG.into()], |bytes| {
        let [mut whole, mut cut] =
            [options("timestamps=1&limitBytes=90"); 2].map(decode::Decoder::new);
        let pieces: Vec<u8> = bytes.chunks(7).flat_map(|piece| cut.decode(piece)).collect();
        assert_eq!(pieces, whole.decode(bytes));
    });
}

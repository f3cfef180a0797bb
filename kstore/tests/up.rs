//! `kstore up` as a person meets it: what it says, which ports are open, who can read its files.

#![allow(clippy::unwrap_used, reason = "what a test needs is there or the test has failed")]
#![allow(clippy::disallowed_methods, reason = "the kernel's tables are files")]

#[path = "up/cluster.rs"]
mod cluster;
#[path = "up/for_tests.rs"]
mod for_tests;
mod support;

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use http::Request;
use support::{KSTORE, Scratch, api, free_address, offline, text};

/// A control plane that is up. It is killed when it is dropped.
struct Up {
    process: Child,
    /// What it said.
    greeting: Vec<String>,
}

impl Up {
    /// Starts it in a directory that has a space in its name, with its data in `data` there.
    fn start(scratch: &Scratch, flags: &[&str]) -> Self {
        let home = scratch.0.join("my home");
        fs::create_dir_all(&home).unwrap();
        let process = Command::new(KSTORE)
            .args(["up", "--node=hollow", "--data-dir=data", "--secure-port=0", "--log-level=info"])
            .args(flags)
            .current_dir(home)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let mut up = Self { process, greeting: Vec::new() };
        for line in BufReader::new(up.process.stdout.take().unwrap()).lines() {
            up.greeting.push(line.unwrap());
            if up.greeting.last().unwrap().starts_with("The store is ") {
                return up;
            }
        }
        panic!("it ended before it was up: {:#?}", up.greeting);
    }

    fn says(&self, begin: &str) -> &str {
        let line = self.greeting.iter().find_map(|line| line.trim().strip_prefix(begin));
        line.unwrap_or_else(|| panic!("no {begin}: {:#?}", self.greeting))
    }

    fn api_port(&self) -> u16 {
        let address = self.says("kstore is up: Kubernetes' API on https://127.0.0.1:");
        address.split(',').next().unwrap().parse().unwrap()
    }

    /// The ports on which its process listens.
    fn open_ports(&self) -> Vec<u16> {
        let process = format!("/proc/{}", self.process.id());
        let files = fs::read_dir(format!("{process}/fd")).unwrap();
        let files = files.filter_map(|file| fs::read_link(file.ok()?.path()).ok());
        let files: Vec<String> = files.map(|file| file.display().to_string()).collect();
        let mut ports = Vec::new();
        for table in ["tcp", "tcp6"] {
            // Without IPv6 there is no table of it.
            let sockets = fs::read_to_string(format!("{process}/net/{table}")).unwrap_or_default();
            for socket in sockets.lines().skip(1) {
                let fields: Vec<&str> = socket.split_whitespace().collect();
                let (address, state, inode) = (fields[1], fields[3], fields[9]);
                let listens = state == "0A";
                if listens && files.contains(&format!("socket:[{inode}]")) {
                    let (_, port) = address.rsplit_once(':').unwrap();
                    ports.push(u16::from_str_radix(port, 16).unwrap());
                }
            }
        }
        ports
    }
}

impl Drop for Up {
    fn drop(&mut self) {
        // It may have ended, and that is as good.
        let _ended = self.process.kill();
        self.process.wait().unwrap();
    }
}

#[test]
fn without_a_flag_nothing_is_open_but_the_apis_port() {
    let scratch = Scratch::new("up-closed");
    let up = Up::start(&scratch, &[]);
    assert_eq!(up.open_ports(), [up.api_port()]);
    up.says("The store is closed to etcd's clients; --listen-client-urls opens it");
}

#[test]
fn the_etcd_port_is_open_for_as_long_as_it_is_asked_for() {
    let scratch = Scratch::new("up-opened");
    let client = free_address();
    let flag = format!("--listen-client-urls=http://{client}");
    {
        let up = Up::start(&scratch, &[&flag]);
        up.says(&format!("The store is open to etcd's clients on http://{client}."));
        let keys = ["get", "/registry/namespaces/", "--prefix", "--keys-only"];
        let keys = text(&offline(&[&keys[..], &["--endpoints", &client]].concat()));
        assert!(keys.contains("/registry/namespaces/default\n"), "{keys}");
    }
    let mut up = Up::start(&scratch, &[]);
    assert_eq!(up.open_ports(), [up.api_port()]);
    // The cluster still knows the address of before, and that does not keep the member busy.
    let log = BufReader::new(up.process.stderr.take().unwrap());
    let mut lines = log.lines().map_while(Result::ok);
    assert!(lines.any(|line| line.contains("ready to serve client requests")));
}

#[test]
fn the_line_for_the_shell_works_in_every_directory() {
    let scratch = Scratch::new("up-shell");
    let up = Up::start(&scratch, &[]);
    let script =
        format!("export KUBECONFIG={}; cat \"$KUBECONFIG\"", up.says("export KUBECONFIG="));
    let shown = Command::new("sh").args(["-c", &script]).current_dir("/").output().unwrap();
    let server = format!("https://127.0.0.1:{}", up.api_port());
    assert!(text(&shown).contains(&server), "{script}");
}

#[test]
fn keys_and_tokens_are_readable_by_their_owner_only() {
    let scratch = Scratch::new("up-modes");
    let kubeconfig = scratch.path("kubeconfig");
    let _up = Up::start(&scratch, &["--kubeconfig", &kubeconfig]);
    let data = scratch.0.join("my home/data");
    assert!(data.join("pki/sa.key").exists());
    assert_eq!(readable_by_others(&data), Vec::<String>::new());
    assert_eq!(readable_by_others(kubeconfig.as_ref()), Vec::<String>::new());
}

/// Files and directories from here on that others may touch in any way.
fn readable_by_others(path: &Path) -> Vec<String> {
    let Ok(found) = fs::metadata(path) else {
        // A server at work removes files that it needs no more.
        return Vec::new();
    };
    let mode = found.permissions().mode();
    let mut open = Vec::new();
    if mode & 0o077 != 0 {
        open.push(format!("{mode:o} {}", path.display()));
    }
    if found.is_dir() {
        for entry in fs::read_dir(path).unwrap() {
            open.extend(readable_by_others(&entry.unwrap().path()));
        }
    }
    open
}

#[tokio::test]
async fn the_version_of_kubernetes_is_the_one_that_the_server_names() {
    let scratch = Scratch::new("up-version");
    let _up = Up::start(&scratch, &[]);
    let config = api::ready(&scratch.0.join("my home/data/admin.kubeconfig")).await;
    let page = Request::get("/version").body(Vec::new()).unwrap();
    let served = api::client(&config).text(page).await.unwrap();
    let said = text(&offline(&["version"]));
    let version = said.lines().find_map(|line| line.strip_prefix("Kubernetes API ")).unwrap();
    assert!(served.contains(&format!("\"gitVersion\": \"{version}+kstore\"")), "{served}");
}

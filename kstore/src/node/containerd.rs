//! A containerd that belongs to the node: its configuration, and its process.

use std::convert::Infallible;
use std::fs::{self, File};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use kstore_cri::Runtime;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tokio::net::UnixStream;
use tokio::process::{Child, Command};
use tokio::time::{sleep, timeout};

use super::claim::if_present;
use super::{Flags, failed, pause, preflight};

/// How long containerd may take to find its containers again.
const START_LIMIT: Duration = Duration::from_secs(300);
const POLL: Duration = Duration::from_millis(20);
const RESTART_DELAY: Duration = Duration::from_secs(1);

/// The log is emptied when it is found larger than this.
const LOG_BYTES_MAX: u64 = 16 << 20;
const LOG_CHECK: Duration = Duration::from_secs(60);

/// containerd takes 104 bytes for the path of a socket, and adds `.ttrpc` for a second one.
const SOCKET_PATH_MAX: usize = 98;

pub(super) struct Containerd {
    dir: PathBuf,
    config: PathBuf,
    socket: PathBuf,
    log: PathBuf,
}

impl Containerd {
    pub(super) fn below(node_dir: &Path) -> Self {
        let dir = node_dir.join("containerd");
        let [config, socket, log] =
            ["config.toml", "containerd.sock", "log"].map(|name| dir.join(name));
        Self { dir, config, socket, log }
    }

    pub(super) fn endpoint(&self) -> String {
        format!("unix://{}", self.socket.display())
    }

    /// Writes the configuration for the containerd on the PATH.
    pub(super) async fn configure(&self, flags: &Flags) -> Result<(), String> {
        if self.socket.as_os_str().len() > SOCKET_PATH_MAX {
            let socket = self.socket.display();
            return Err(format!("{socket} is too long for a socket: take a shorter --data-dir"));
        }
        let registries = self.dir.join("certs.d/_default");
        for dir in [&registries, flags.cni_conf_dir()] {
            fs::create_dir_all(dir).map_err(failed("make", dir))?;
        }
        let hosts = registries.join("hosts.toml");
        let written = match flags.registry_mirror.as_deref().map(quoted) {
            Some(url) => fs::write(&hosts, format!("server = {url}\n[host.{url}]\n")),
            None => if_present(fs::remove_file(&hosts)).map(drop),
        };
        written.map_err(failed("write", &hosts))?;
        let version = output(Command::new("containerd").arg("--version")).await?;
        let text = self.configuration(&version, flags);
        fs::write(&self.config, text).map_err(failed("write", &self.config))
    }

    fn configuration(&self, version: &str, flags: &Flags) -> String {
        // `containerd --version` prints name, module, version and revision.
        let version = version.split(' ').nth(2).unwrap_or_default().trim_start_matches('v');
        let newest = include_str!("containerd-2.toml");
        let template = match version.split('.').collect::<Vec<_>>()[..] {
            ["1", ..] => include_str!("containerd-1.toml").to_owned(),
            ["2", "0", ..] => newest.replace("bin_dirs = [$CNI_BIN]", "bin_dir = $CNI_BIN"),
            _ => newest.to_owned(),
        };
        let below = |name| quoted(self.dir.join(name));
        let values = [
            ("$ROOT", below("root")),
            ("$STATE", below("state")),
            ("$OPT", below("opt")),
            ("$REGISTRIES", below("certs.d")),
            ("$SOCKET", quoted(&self.socket)),
            ("$CNI_BIN", quoted(flags.cni_bin_dir())),
            ("$CNI_CONF", quoted(flags.cni_conf_dir())),
            ("$PAUSE", quoted(pause::IMAGE)),
            ("$RESTRICT_OOM", (!preflight::may_lower_oom_scores()).to_string()),
        ];
        values.iter().fold(template, |text, (name, value)| text.replace(name, value))
    }

    /// Starts the process, and waits until it answers. It is killed when it is dropped.
    pub(super) async fn start(&self) -> Result<Child, String> {
        let started = timeout(START_LIMIT, self.launch()).await;
        let started = started.unwrap_or_else(|_| Err("it does not answer".to_owned()));
        started.map_err(|why| format!("start containerd: {why} (see {})", self.log.display()))
    }

    async fn launch(&self) -> Result<Child, String> {
        self.end_leftover().await;
        let mut process = Command::new("containerd")
            .args(["--log-level", "warn", "--config"])
            .arg(&self.config)
            .env_remove("NOTIFY_SOCKET")
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(self.open_log()?)
            .process_group(0)
            .kill_on_drop(true)
            .spawn()
            .map_err(|error| error.to_string())?;
        while Runtime::connect(&self.endpoint())?.version().await.is_err() {
            if let Ok(Some(status)) = process.try_wait() {
                return Err(format!("it ended with {status}"));
            }
            sleep(POLL).await;
        }
        Ok(process)
    }

    /// Ends the containerd that a killed node has left on this socket. Its containers go on.
    async fn end_leftover(&self) {
        while let Ok(stream) = UnixStream::connect(&self.socket).await {
            if let Some(pid) = stream.peer_cred().ok().and_then(|peer| Pid::from_raw(peer.pid()?)) {
                let _gone_already = kill_process(pid, Signal::KILL);
            }
            sleep(POLL).await;
        }
    }

    /// Imports the images of an OCI archive.
    pub(super) async fn import(&self, archive: &[u8]) -> Result<(), String> {
        let path = self.dir.join("pause.tar");
        fs::write(&path, archive).map_err(failed("write", &path))?;
        let mut ctr = Command::new("ctr");
        ctr.arg("--address").arg(&self.socket).args(["--namespace", "k8s.io", "images", "import"]);
        output(ctr.arg(path)).await.map(drop)
    }

    /// Starts the process again whenever it ends, and keeps its log small.
    pub(super) async fn supervise(self, mut process: Child) -> Infallible {
        loop {
            if let Ok(status) = timeout(LOG_CHECK, process.wait()).await {
                tracing::warn!(?status, "containerd has ended, and will start again");
                sleep(RESTART_DELAY).await;
                match self.start().await {
                    Ok(next) => process = next,
                    Err(why) => tracing::error!("{why}"),
                }
            }
            if let Err(why) = self.open_log() {
                tracing::warn!("{why}");
            }
        }
    }

    /// Opens the log for appending, emptied if it is too large.
    fn open_log(&self) -> Result<File, String> {
        let open = || {
            let log = File::options().create(true).append(true).mode(0o600).open(&self.log)?;
            if log.metadata()?.len() > LOG_BYTES_MAX {
                log.set_len(0)?;
            }
            std::io::Result::Ok(log)
        };
        open().map_err(failed("open", &self.log))
    }
}

/// A string of TOML, whose escapes are JSON's.
fn quoted(text: impl AsRef<Path>) -> String {
    Value::from(text.as_ref().to_string_lossy()).to_string()
}

async fn output(command: &mut Command) -> Result<String, String> {
    let program = command.as_std().get_program().display().to_string();
    let ended = timeout(START_LIMIT, command.kill_on_drop(true).output()).await;
    let ended = ended.map_err(|_| format!("{program} does not end"))?;
    let ended = ended.map_err(|error| format!("run {program}: {error}"))?;
    if !ended.status.success() {
        return Err(format!("{program}: {}", String::from_utf8_lossy(&ended.stderr).trim()));
    }
    Ok(String::from_utf8_lossy(&ended.stdout).into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_containerd_gets_the_format_that_it_reads_with_every_value_filled_in() {
        let containerd = Containerd::below(Path::new("/my \"data\""));
        for (version, format) in [("1.6.20~ds1", 2), ("v1.7.27", 2), ("2.4.2+unknown", 3)] {
            let line = format!("containerd module {version} revision");
            let text = containerd.configuration(&line, &Flags::default());
            assert!(text.contains(&format!("\nversion = {format}\n")), "{text}");
            assert!(text.contains(r#"root = "/my \"data\"/containerd/root""#), "{text}");
            assert!(!text.contains('$'), "{text}");
        }
    }
}

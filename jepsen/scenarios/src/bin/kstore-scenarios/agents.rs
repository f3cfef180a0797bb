//! kstore's scheduler and controllers: inside this process, or as processes that can be killed.

use std::path::Path;
use std::process::{Child, Command};
use std::time::Duration;

use futures_util::future::{BoxFuture, pending};
use kstore_cluster_agents::flags::FILE;
use kstore_cluster_agents::{
    Agents, ControllerOptions, SchedulerOptions, Surroundings, controllers,
};
use kstore_host::Random as _;
use kstore_host::os::OsRandom;
use kstore_scenarios::{Nemesis, Result, controller_flags};
use tokio::sync::Mutex;
use tokio::time::sleep;

use crate::{Arguments, read};

const KILLS: usize = 2;

/// A kill comes at most so many microseconds after its write has begun: while agents react to it.
const DELAY_MOST: u64 = 30_000;

/// How long restarted agents are given to list everything.
const RESTART: Duration = Duration::from_millis(500);

fn all_flags(more: &[String]) -> Vec<(&str, &str)> {
    let mut flags: Vec<(&str, &str)> = controller_flags().collect();
    flags.extend(more.iter().filter_map(|flag| flag.trim_start_matches('-').split_once('=')));
    flags
}

pub(crate) fn spawn_linked(surroundings: Surroundings, more_flags: &[String]) -> Result<()> {
    let mut options = ControllerOptions::default();
    for (name, value) in all_flags(more_flags) {
        let set = match controllers::FLAGS.iter().find(|flag| flag.name == name) {
            Some(flag) if flag.value == FILE => (flag.set)(&mut options, &read(value.as_ref())?),
            Some(flag) => (flag.set)(&mut options, value),
            None => Err("no such flag".to_owned()),
        };
        set.map_err(|why| format!("--{name}: {why}"))?;
    }
    controllers::agent(&options)?;
    let agents = Agents {
        scheduler: Some(SchedulerOptions::default()),
        controllers: Some(options),
        ..Agents::default()
    };
    let client = crate::roles::impersonating(surroundings.client);
    tokio::spawn(kstore_cluster_agents::run(
        Surroundings { client, ..surroundings },
        agents,
        pending(),
    ));
    Ok(())
}

#[derive(Debug)]
struct Process {
    command: Command,
    child: Child,
}

impl Process {
    fn start(mut command: Command) -> Result<Self> {
        let child = command.spawn().map_err(|why| format!("start {command:?}: {why}"))?;
        Ok(Self { command, child })
    }

    fn kill(&mut self) {
        drop(self.child.kill().and_then(|()| self.child.wait()));
    }

    fn restart(&mut self) -> Result<()> {
        if let Ok(Some(status)) = self.child.try_wait() {
            return Err(format!("{:?} has ended by itself: {status}", self.command));
        }
        self.kill();
        self.child = self.command.spawn().map_err(|why| format!("restart an agent: {why}"))?;
        Ok(())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill();
    }
}

/// The scheduler and the controller manager.
#[derive(Debug)]
pub(crate) struct Processes(Mutex<[Process; 2]>);

impl Processes {
    pub(crate) fn start(kstore: &Path, arguments: &Arguments) -> Result<Self> {
        let start = |agent: &str, flags: &[(&str, &str)]| {
            let mut command = Command::new(kstore);
            command
                .args([agent, "--leader-elect=false", "--kubeconfig"])
                .arg(&arguments.kubeconfig);
            command.arg(format!("--log-level={}", arguments.log_level));
            command.args(flags.iter().map(|(name, value)| format!("--{name}={value}")));
            command.stdout(arguments.open_log()?).stderr(arguments.open_log()?);
            Process::start(command)
        };
        let flags = all_flags(&arguments.controller_flags);
        Ok(Self(Mutex::new([start("controller-manager", &flags)?, start("scheduler", &[])?])))
    }
}

impl Nemesis for Processes {
    fn moments(&self, writes: usize) -> Vec<usize> {
        let draw = |_| usize::try_from(OsRandom.next_u64() >> 32).ok()?.checked_rem(writes);
        (0..KILLS).filter_map(draw).collect()
    }

    fn strike(&self) -> BoxFuture<'_, Result<()>> {
        Box::pin(async {
            sleep(Duration::from_micros(OsRandom.next_u64() % DELAY_MOST)).await;
            self.0.lock().await.iter_mut().try_for_each(Process::restart)?;
            sleep(RESTART).await;
            Ok(())
        })
    }
}

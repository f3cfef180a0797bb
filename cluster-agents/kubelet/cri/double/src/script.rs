//! The programs of containers: `sh -c "A; B"` or one command, in a subset of busybox, so that the same text runs on a
//! real runtime. A container without a command runs until SIGTERM.
//!
//! `sleep N` lets a trap run at once, which a real shell does only in `sleep N & wait`.

use std::io::Write as _;
use std::time::Duration;

use kstore_cri::{Code, Error};
use tokio::time::timeout;

use crate::Double;

/// How a process ended.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Exit {
    pub code: i32,
    pub reason: &'static str,
}

pub(crate) const KILLED: Exit = Exit { code: 137, reason: "Error" };
pub(crate) const START_ERROR: Exit = Exit { code: 128, reason: "StartError" };
pub(crate) const LOST: Exit = Exit { code: 255, reason: "Unknown" };
const OUT_OF_MEMORY: Exit = Exit { code: 137, reason: "OOMKilled" };

impl From<i32> for Exit {
    fn from(code: i32) -> Self {
        Self { code, reason: if code == 0 { "Completed" } else { "Error" } }
    }
}

pub(crate) enum Step {
    Sleep(Duration),
    Echo(String),
    Touch(String),
    Remove(String),
    Exists(String),
    Trap(i32),
    Status(i32),
    Exit(Exit),
}

/// Where a process writes.
pub(crate) enum Output<'a> {
    Log,
    Captured(&'a mut Vec<u8>),
}

pub(crate) fn parse(command: &[String]) -> Result<Vec<Step>, Error> {
    match command {
        [] => Ok(vec![Step::Trap(0), Step::Sleep(Duration::MAX)]),
        [shell, flag, script] if shell.ends_with("sh") && flag == "-c" => {
            Ok(script.split(';').map(|line| step(line).unwrap_or(Step::Status(127))).collect())
        }
        [program, ..] => step(&command.join(" ")).map(|step| vec![step]).ok_or_else(|| {
            let message = format!("exec: {program:?}: executable file not found in $PATH");
            Error::new(Code::Unknown, message)
        }),
    }
}

fn step(line: &str) -> Option<Step> {
    Some(match *line.split_whitespace().collect::<Vec<_>>() {
        ["sleep", seconds] | ["sleep", seconds, "&", "wait"] => {
            Step::Sleep(Duration::try_from_secs_f64(seconds.parse().ok()?).unwrap_or(Duration::MAX))
        }
        ["echo", ref words @ ..] => Step::Echo(words.join(" ")),
        ["touch", file] => Step::Touch(file.to_owned()),
        ["rm", file] => Step::Remove(file.to_owned()),
        ["test", "-e", file] => Step::Exists(file.to_owned()),
        ["trap", "'exit", code, "TERM"] => Step::Trap(code.strip_suffix('\'')?.parse().ok()?),
        ["true"] => Step::Status(0),
        ["false"] => Step::Status(1),
        ["exit", code] => Step::Exit(code.parse::<i32>().ok()?.into()),
        ["tail", "/dev/zero"] => Step::Exit(OUT_OF_MEMORY),
        _ => return None,
    })
}

impl Double {
    /// Runs a process in a container. It is killed when the container exits.
    pub(crate) async fn run(&self, id: &str, steps: Vec<Step>, output: &mut Output<'_>) -> Exit {
        let mut status = 0;
        for step in steps {
            if let Step::Sleep(duration) = step {
                timeout(duration, self.exited(id)).await.ok();
            }
            let (now, mut state) = (self.now(), self.state());
            let Ok(container) = state.running(id) else { return KILLED };
            status = 0;
            match step {
                Step::Sleep(_) => {}
                Step::Echo(text) => match (&mut *output, &mut container.log) {
                    (Output::Captured(stdout), _) => stdout.extend(format!("{text}\n").bytes()),
                    (Output::Log, Some(log)) => {
                        let line = format!("{now} stdout F {text}\n");
                        status = log.write_all(line.as_bytes()).is_err().into();
                    }
                    (Output::Log, None) => {}
                },
                Step::Touch(file) => container.files.extend([file]),
                Step::Remove(file) => status = (!container.files.remove(&file)).into(),
                Step::Exists(file) => status = (!container.files.contains(&file)).into(),
                Step::Trap(code) => container.on_term = Some(code),
                Step::Status(code) => status = code,
                Step::Exit(exit) => return exit,
            }
        }
        status.into()
    }
}

//! `kstore reset`: undoes `init` and `join`.
//!
//! Invariant: no file is removed while the other control planes still count on this machine's member.

use std::time::Duration;

use clap::{Args, ValueEnum};
use kstore_host::DirectoryLock;

use crate::cluster::control_plane::member_flags;
use crate::cluster::directory::{Directory, NODE, OWN_ENTRIES};
use crate::cluster::members::{self, Removal};
use crate::cluster::state::{Stage, State};
use crate::cluster::text::say;
use crate::cluster::{api, block_on, certificates};
use crate::{node, server};

const ABOUT: &str = "\
Undoes kstore init or kstore join. A control plane leaves the store first. Then pods, volumes,
images, network rules, keys and the store's data are deleted; other files in the directory stay.
Stop kstore before; only a control plane that leaves others behind ends by itself.
In a directory of kstore up or kstore node it removes the node alone.";

/// How long a running control plane may take to notice that it was removed.
const EXIT_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, ValueEnum)]
enum Phase {
    RemoveEtcdMember,
}

#[derive(Args)]
#[command(before_help = ABOUT, after_help = "kstore reset --force")]
pub(super) struct Reset {
    /// do not ask for confirmation
    #[arg(long, short)]
    force: bool,
    /// do not leave the store, when the other control planes are gone
    #[arg(long, value_name = "remove-etcd-member")]
    skip_phases: Option<Phase>,
    #[command(flatten)]
    directory: Directory,
}

impl Reset {
    pub(super) fn run(&self) -> Result<(), String> {
        let directory = &self.directory;
        if let Some(state) = State::find(directory)? {
            return self.reset_machine(state);
        }
        if node::is_in(&directory.path(NODE)) {
            return self.reset_node();
        }
        say(&format!("Nothing to reset in {directory}.\n"));
        if let Some(other) = node::current_data_dir() {
            say(&format!("This machine's node has --data-dir {}.\n", other.display()));
        }
        Ok(())
    }

    fn reset_node(&self) -> Result<(), String> {
        self.confirm("pods, volumes and images")?;
        block_on(node::reset(&self.directory.path(NODE)))?;
        self.directory.remove(NODE)?;
        say("The node is reset.\n");
        Ok(())
    }

    fn reset_machine(&self, mut state: State) -> Result<(), String> {
        let directory = &self.directory;
        match &state.control_plane {
            Some(plane) if state.stage == Stage::Preparing && !state.is_founder() => say(&format!(
                "The join was not finished. If kstore member list shows {}, remove that member.\n",
                plane.peer_url()
            )),
            Some(_) if !self.force => {
                say("If this is the last control plane, the whole cluster is lost.\n")
            }
            _ => {}
        }
        self.confirm("pods, volumes, images, keys and store")?;
        let is_member = state.control_plane.is_some()
            && matches!(state.stage, Stage::Prepared | Stage::Complete);
        let _lock = match self.skip_phases {
            None if is_member => leave_store(directory, &state)?,
            None | Some(Phase::RemoveEtcdMember) => directory.lock()?,
        };
        state.enter(Stage::Resetting, directory)?;
        block_on(node::reset(&directory.path(NODE)))?;
        for name in OWN_ENTRIES.into_iter().chain(["LOCK"]) {
            directory.remove(name)?;
        }
        say(&format!(
            "This machine is reset. If its cluster goes on: kubectl delete node {}\n",
            state.name
        ));
        Ok(())
    }

    fn confirm(&self, losses: &str) -> Result<(), String> {
        if self.force {
            return Ok(());
        }
        let directory = &self.directory;
        say(&format!("This deletes the {losses} in {directory}.\n"));
        say("Are you sure you want to proceed? [y/N]\n");
        let mut answer = String::new();
        std::io::stdin()
            .read_line(&mut answer)
            .map_err(|error| format!("read the answer: {error}"))?;
        match answer.trim().to_lowercase().as_str() {
            "y" | "yes" => Ok(()),
            _ => Err("aborted; nothing was changed".to_owned()),
        }
    }
}

/// Removes the member, and returns the directory's lock.
fn leave_store(directory: &Directory, state: &State) -> Result<Box<dyn DirectoryLock>, String> {
    let advise = |why| {
        format!("{why}; nothing was deleted (--skip-phases remove-etcd-member goes on regardless)")
    };
    if let Some(lock) = directory.try_lock()? {
        remove_stopped_member(directory, state).map_err(advise)?;
        return Ok(lock);
    }
    block_on(async {
        match members::remove(directory, state.plane()?).await.map_err(advise)? {
            Removal::Removed => {
                api::retry("wait for kstore to end", EXIT_TIMEOUT, async || directory.lock()).await
            }
            Removal::LastMember => directory.lock(),
        }
    })
}

/// Starts the member once more: it knows who the others are, and of two members both must agree.
fn remove_stopped_member(directory: &Directory, state: &State) -> Result<(), String> {
    certificates::renew_due(directory, state)?;
    let mut outcome = Err("interrupted".to_owned());
    let remove = async {
        outcome = members::remove(directory, state.plane()?).await.map(drop);
        Ok(())
    };
    let served = server::serve_beside(
        server::configure(&member_flags(directory, state)?)?,
        Box::pin(remove),
    );
    match served {
        Err(why) if why.contains("permanently removed") => Ok(()),
        served => served.and(outcome),
    }
}

//! Plugin registration: a driver is there for as long as its registrar has a socket in `plugins_registry`.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_cri::grpc::Connection;
use kstore_kubernetes_types::core::Node;
use rustix::fs::inotify::{self, CreateFlags, WatchFlags};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::time::sleep;
use tracing::{info, warn};

use super::driver::{Driver, SHORT};
use super::{csi_node, wire};
use crate::disk::{Layout, blocking, create_private, names_in};
use crate::manager::{NodeUpdates, ThisNode};
use crate::projection::cache::is_possible_name;
use crate::{back_off, locked};

const GET_INFO: &str = "/pluginregistration.Registration/GetInfo";
const NOTIFY: &str = "/pluginregistration.Registration/NotifyRegistrationStatus";

/// A registrar that restarts makes another socket at the same path. The newest socket of a driver counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Socket {
    created: (i64, i64),
    path: PathBuf,
}

/// Follows the directory of sockets for ever.
pub(crate) async fn run(node: &ThisNode, mut updates: NodeUpdates) {
    let layout = node.layout.clone();
    let changes = blocking(move || watch_directory(&layout)).await;
    let changes = changes.inspect_err(|error| warn!(error, "cannot watch for plugins; polling"));
    #[expect(deprecated, reason = "sound for an owned descriptor; its successor is `unsafe`")]
    let changes = changes.ok().and_then(|changes| AsyncFd::new(changes).ok());
    let mut registry = Registry::new(node, &Connection::unix);
    let mut failures = 0;
    loop {
        let object = updates.wait_for(Option::is_some).await.ok().and_then(|object| object.clone());
        let Some(object) = object else { return };
        let directory = node.layout.plugins_registry();
        let sockets = blocking(move || Ok(sockets_in(&directory))).await.unwrap_or_default();
        let outcome = registry.reconcile(&object, sockets).await;
        let outcome = outcome.inspect_err(|error| warn!(error, "cannot register a plugin"));
        failures = if outcome.is_ok() && changes.is_some() { 0 } else { failures + 1 };
        tokio::select! {
            Some(_) = next_change(changes.as_ref()) => {}
            _ = updates.wait_for(|now| now.as_ref().is_none_or(|now| now.uid() != object.uid())) => {}
            () = sleep(back_off(failures)), if failures > 0 => {}
        }
    }
}

/// Also creates the directories that the manifests of drivers expect.
fn watch_directory(layout: &Layout) -> io::Result<OwnedFd> {
    create_private(&layout.csi())?;
    create_private(&layout.plugins_registry())?;
    let changes = inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK)?;
    let events = WatchFlags::CREATE | WatchFlags::DELETE | WatchFlags::MOVE;
    inotify::add_watch(&changes, layout.plugins_registry(), events)?;
    Ok(changes)
}

async fn next_change(changes: Option<&AsyncFd<OwnedFd>>) -> Option<usize> {
    let read = |changes: &OwnedFd| Ok(rustix::io::read(changes, &mut [0_u8; 4096])?);
    changes?.async_io(Interest::READABLE, read).await.ok()
}

fn sockets_in(directory: &Path) -> BTreeSet<Socket> {
    let socket = |name: String| {
        let path = directory.join(name);
        let found = path.metadata().ok().filter(|found| found.file_type().is_socket())?;
        Some(Socket { created: (found.mtime(), found.mtime_nsec()), path })
    };
    names_in(directory)
        .into_iter()
        .filter(|name| !name.starts_with('.'))
        .filter_map(socket)
        .collect()
}

type Dial<'a> = &'a (dyn Fn(&Path) -> Connection + Sync);

/// The plugins that have been accepted.
pub(crate) struct Registry<'a> {
    node: &'a ThisNode,
    dial: Dial<'a>,
    plugins: BTreeMap<Socket, Arc<Driver>>,
    /// A Node that is created again has lost its labels and its CSINode.
    node_uid: String,
    announced: Option<Vec<Socket>>,
}

impl<'a> Registry<'a> {
    pub(crate) fn new(node: &'a ThisNode, dial: Dial<'a>) -> Self {
        Self { node, dial, plugins: BTreeMap::new(), node_uid: String::new(), announced: None }
    }

    /// Makes the drivers of the node those behind these sockets, and returns the first failure.
    pub(crate) async fn reconcile(
        &mut self,
        object: &Node,
        mut sockets: BTreeSet<Socket>,
    ) -> Result<(), String> {
        if self.node_uid != object.uid() {
            *self = Self { node_uid: object.uid().to_owned(), ..Self::new(self.node, self.dial) };
        }
        self.plugins.retain(|socket, _| sockets.remove(socket));
        let mut outcome = Ok(());
        for socket in sockets {
            match self.register(object, &socket.path).await {
                Ok(driver) => drop(self.plugins.insert(socket, Arc::new(driver))),
                Err(why) => outcome = outcome.and(Err(format!("{}: {why}", socket.path.display()))),
            }
        }
        let present = Some(self.plugins.keys().cloned().collect());
        if self.announced != present {
            self.announced = None;
            let drivers = self
                .plugins
                .values()
                .map(|driver| (driver.name.clone(), Arc::clone(driver)))
                .collect();
            locked(&self.node.csi.drivers).clone_from(&drivers);
            csi_node::announce(self.node, object, &drivers).await?;
            self.announced = present;
        }
        outcome
    }

    async fn register(&self, object: &Node, socket: &Path) -> Result<Driver, String> {
        let registrar = (self.dial)(socket);
        let plugin =
            registrar.call(GET_INFO, &(), SHORT).await.map_err(|error| error.to_string())?;
        let driver = self.accept(object, socket, plugin).await;
        let error = driver.as_ref().err().cloned().unwrap_or_default();
        let verdict = wire::Verdict { registered: driver.is_ok(), error };
        let notified = registrar.call::<()>(NOTIFY, &verdict, SHORT).await;
        let driver = driver?;
        notified.map_err(|error| error.to_string())?;
        info!(driver = driver.name, "registered a CSI driver");
        Ok(driver)
    }

    async fn accept(
        &self,
        object: &Node,
        socket: &Path,
        plugin: wire::Plugin,
    ) -> Result<Driver, String> {
        if plugin.kind != "CSIPlugin" {
            return Err(format!("no handler registered for plugin type: {}", plugin.kind));
        }
        if !plugin.versions.iter().any(|version| version.trim_start_matches('v').starts_with("1."))
        {
            return Err(format!("none of the versions {:?} is supported", plugin.versions));
        }
        let endpoint = if plugin.socket.is_empty() { socket } else { Path::new(&plugin.socket) };
        let driver = Driver::introduce(plugin.name, (self.dial)(endpoint)).await;
        let driver = driver.map_err(|error| error.to_string())?;
        // The server would refuse the CSINode, and with it the other drivers.
        if driver.info.id.is_empty() || !is_possible_name(&driver.name.to_lowercase()) {
            return Err("the driver has no valid name or no node id".to_owned());
        }
        csi_node::label(self.node, object, &driver).await?;
        Ok(driver)
    }
}

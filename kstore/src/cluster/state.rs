//! `machine.json`: what a machine is in its cluster, and how far `init`, `join` or `reset` has come.
//!
//! Invariant: it is the first file written and the last one removed. `reset` deletes no key and no store without it.

use std::net::Ipv4Addr;

use serde_json::{Value, json};

use super::configuration::ClusterConfiguration;
use super::directory::{Directory, STATE};

const VERSION: u64 = 1;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stage {
    /// Files are being written. The next run starts over.
    Preparing,
    /// The machine has all that it needs to run.
    Prepared,
    /// A control plane has also written its objects, which belong to the administrator from now on.
    Complete,
    /// The machine has left its cluster, and files are being removed.
    Resetting,
}

impl Stage {
    const ALL: [Self; 4] = [Self::Preparing, Self::Prepared, Self::Complete, Self::Resetting];

    fn name(self) -> &'static str {
        match self {
            Self::Preparing => "preparing",
            Self::Prepared => "prepared",
            Self::Complete => "complete",
            Self::Resetting => "resetting",
        }
    }
}

#[derive(Debug, Clone)]
pub(super) struct State {
    pub(super) stage: Stage,
    /// The name of the node, and of the member.
    pub(super) name: String,
    pub(super) cluster: ClusterConfiguration,
    /// Absent on a worker.
    pub(super) control_plane: Option<ControlPlane>,
}

/// Where a control plane listens.
#[derive(Debug, Clone)]
pub(super) struct ControlPlane {
    pub(super) address: Ipv4Addr,
    pub(super) api_port: u16,
    pub(super) client_port: u16,
    pub(super) peer_port: u16,
    /// The members that it joined, each as `NAME=URL`; `None` if it founded the cluster.
    pub(super) peers: Option<Vec<String>>,
}

impl ControlPlane {
    pub(super) fn api_url(&self) -> String {
        format!("https://{}:{}", self.address, self.api_port)
    }

    pub(super) fn client_url(&self) -> String {
        format!("https://{}:{}", self.address, self.client_port)
    }

    pub(super) fn peer_url(&self) -> String {
        format!("https://{}:{}", self.address, self.peer_port)
    }

    /// The API server listens on all addresses, unless the cluster is confined to this machine.
    pub(super) fn bind_address(&self) -> Ipv4Addr {
        if self.address.is_loopback() { self.address } else { Ipv4Addr::UNSPECIFIED }
    }

    fn to_json(&self) -> Value {
        json!({
            "address": self.address.to_string(),
            "apiPort": self.api_port,
            "clientPort": self.client_port,
            "peerPort": self.peer_port,
            "peers": self.peers,
        })
    }

    fn from_json(saved: &Value) -> Option<Self> {
        let port = |name: &str| u16::try_from(saved[name].as_u64()?).ok();
        Some(Self {
            address: saved["address"].as_str()?.parse().ok()?,
            api_port: port("apiPort")?,
            client_port: port("clientPort")?,
            peer_port: port("peerPort")?,
            peers: serde_json::from_value(saved["peers"].clone()).ok()?,
        })
    }
}

impl State {
    /// `None` if neither `init` nor `join` has used the directory.
    pub(super) fn find(directory: &Directory) -> Result<Option<Self>, String> {
        let unreadable =
            || format!("{directory}/{STATE} is damaged, or of another version of kstore");
        directory.find(STATE)?.map(|text| Self::parse(&text).ok_or_else(unreadable)).transpose()
    }

    pub(super) fn load(directory: &Directory) -> Result<Self, String> {
        Self::find(directory)?
            .ok_or_else(|| format!("{directory} was not made by kstore init or kstore join"))
    }

    /// Records a stage on disk.
    pub(super) fn enter(&mut self, stage: Stage, directory: &Directory) -> Result<(), String> {
        self.stage = stage;
        let saved = json!({
            "version": VERSION,
            "stage": stage.name(),
            "name": self.name,
            "clusterConfiguration": self.cluster.to_yaml(),
            "controlPlane": self.control_plane.as_ref().map(ControlPlane::to_json),
        });
        directory.write(STATE, &format!("{saved:#}\n"))
    }

    fn parse(text: &str) -> Option<Self> {
        let saved =
            serde_json::from_str(text).ok().filter(|saved: &Value| saved["version"] == VERSION)?;
        Some(Self {
            stage: Stage::ALL.into_iter().find(|stage| saved["stage"] == stage.name())?,
            name: saved["name"].as_str()?.to_owned(),
            cluster: ClusterConfiguration::parse(saved["clusterConfiguration"].as_str()?).ok()?,
            control_plane: match &saved["controlPlane"] {
                Value::Null => None,
                plane => Some(ControlPlane::from_json(plane)?),
            },
        })
    }

    pub(super) fn plane(&self) -> Result<&ControlPlane, String> {
        self.control_plane
            .as_ref()
            .ok_or_else(|| "this machine is a worker, not a control plane".to_owned())
    }

    /// Whether `init` made this machine.
    pub(super) fn is_founder(&self) -> bool {
        self.control_plane.as_ref().is_some_and(|plane| plane.peers.is_none())
    }

    /// The URL that this control plane gives to administrators and to new machines.
    pub(super) fn public_url(&self) -> Result<String, String> {
        let plane = self.plane()?;
        Ok(match &self.cluster.control_plane_endpoint {
            Some(endpoint) => format!(
                "https://{}:{}",
                endpoint.host(),
                endpoint.port_u16().unwrap_or(plane.api_port)
            ),
            None => plane.api_url(),
        })
    }
}

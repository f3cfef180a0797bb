//! Everything that the double knows.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use kstore_cri::{Code, Error, v1};
use tokio::sync::broadcast;
use tokio::time::Instant;

use crate::containers::Container;
use crate::images::Images;
use crate::sandboxes::Sandbox;

#[derive(Debug, Default)]
pub(crate) struct State {
    pub sandboxes: BTreeMap<String, Sandbox>,
    pub containers: BTreeMap<String, Container>,
    pub images: Images,
    pub events: Option<broadcast::Sender<v1::ContainerEventResponse>>,
    pub failures: BTreeMap<String, Error>,
    pub delays: BTreeMap<String, Duration>,
    pub calls: Vec<String>,
    /// How many sandboxes and containers there have been.
    pub serial: u32,
    epoch: Timestamp,
    began: Option<Instant>,
    last_stamp: i64,
}

impl State {
    pub(crate) fn new(epoch: Timestamp) -> Self {
        Self { epoch, began: Some(Instant::now()), ..Self::default() }
    }

    pub(crate) fn now(&self) -> Timestamp {
        self.epoch + self.began.map(|began| began.elapsed()).unwrap_or_default()
    }

    /// The time for a message. No two are equal, even while tokio's clock stands still.
    pub(crate) fn stamp(&mut self) -> i64 {
        let now = i64::try_from(self.now().as_nanosecond()).expect("the epoch is before 2262");
        self.last_stamp = now.max(self.last_stamp + 1);
        self.last_stamp
    }

    /// Ids do not sort by age, so that nobody can rely on the order of a list.
    pub(crate) fn new_id(&mut self) -> String {
        self.serial += 1;
        format!("{:08x}", self.serial.reverse_bits()).repeat(8)
    }

    pub(crate) fn announce(&mut self, id: &str, kind: v1::ContainerEventType) {
        let sandbox_id = self.containers.get(id).map_or(id, |container| &container.sandbox_id);
        let event = v1::ContainerEventResponse {
            container_id: id.to_owned(),
            container_event_type: kind.into(),
            pod_sandbox_status: self.sandboxes.get(sandbox_id).map(|it| it.status.clone()),
            created_at: self.stamp(),
        };
        if let Some(events) = &self.events {
            // An event that nobody listens to is lost.
            events.send(event).ok();
        }
    }

    /// Notes a call, under the name of its object if `subject` is an id.
    pub(crate) fn note_call(&mut self, method: &str, subject: &str) {
        let sandbox = self.sandboxes.get(subject).and_then(|it| it.config.metadata.as_ref());
        let container = self.containers.get(subject).and_then(|it| it.config.metadata.as_ref());
        let name = sandbox.map(|it| &*it.name).or(container.map(|it| &*it.name)).unwrap_or(subject);
        self.calls.push(format!("{method} {name}"));
    }
}

/// containerd gives most of its errors no code.
pub(crate) fn refuse_unless(holds: bool, message: &str) -> Result<(), Error> {
    if holds { Ok(()) } else { Err(Error::new(Code::Unknown, message)) }
}

pub(crate) fn not_found(kind: &str, id: &str) -> Error {
    Error::new(Code::NotFound, format!("{kind} {id:?}: not found"))
}

pub(crate) fn selects(
    selector: &BTreeMap<String, String>,
    labels: &BTreeMap<String, String>,
) -> bool {
    selector.iter().all(|(key, value)| labels.get(key) == Some(value))
}

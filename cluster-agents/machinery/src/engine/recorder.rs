//! Writes events in the background: nothing waits for them, and nothing fails with them.
//!
//! The events of one object go through one lane, in order. When the server cannot keep up, events are dropped.

use std::sync::Arc;

use jiff::Timestamp;
use kstore_kubernetes_client::{Actor, Client};
use kstore_kubernetes_types::meta::{MicroTime, Time};
use serde_json::{Value, json};
use tokio::sync::mpsc::{self, Receiver, Sender};
use tokio::task::JoinSet;
use tracing::debug;

use super::correlator::{Correlator, Series};
use crate::action::{Note, PatchKind};
use crate::metrics::Number;
use crate::rest::{self, Failure, FailureKind, JSON};
use crate::world::kinds::segment;
use crate::{Clock, Surroundings};

const LANES: usize = 4;

/// Events that wait in a lane; more are dropped.
const WAITING_MOST: usize = 8192;

type Occurrence = (Box<Note>, Timestamp);

/// A handle by which events are recorded.
#[derive(Clone, Debug)]
pub struct Recorder {
    lanes: Arc<[Sender<Occurrence>; LANES]>,
    clock: Clock,
    dropped: Number,
    host: Option<Arc<str>>,
}

impl Recorder {
    /// Adds the tasks that write events to `tasks`.
    pub fn start(
        surroundings: &Surroundings,
        program: &'static str,
        tasks: &mut JoinSet<()>,
    ) -> Self {
        let client = surroundings.client.acting_as(Actor { program, account: None });
        let lanes = std::array::from_fn(|_| {
            let (sender, notes) = mpsc::channel(WAITING_MOST);
            tasks.spawn(write_all(client.clone(), notes));
            sender
        });
        let dropped =
            surroundings.metrics.number("kstore_events_dropped_total", &[("name", program)]);
        Self { lanes: Arc::new(lanes), clock: surroundings.clock.clone(), dropped, host: None }
    }

    /// A recorder that drops all events.
    #[must_use]
    pub fn discarding() -> Self {
        let lanes = Arc::new(std::array::from_fn(|_| mpsc::channel(1).0));
        Self { lanes, clock: Clock::system(), dropped: Number::default(), host: None }
    }

    /// The same recorder for an agent of one node, which its events name.
    #[must_use]
    pub fn on_host(self, node_name: &str) -> Self {
        Self { host: Some(node_name.into()), ..self }
    }

    /// Queues an event.
    pub fn record(&self, mut note: Note) {
        note.host = note.host.or_else(|| self.host.as_deref().map(str::to_owned));
        let name = note.about.name.as_deref().unwrap_or_default();
        let lane = name.bytes().map(usize::from).sum::<usize>() % LANES;
        if self.lanes[lane].try_send((Box::new(note), self.clock.now())).is_err() {
            self.dropped.increment();
        }
    }
}

async fn write_all(client: Client, mut notes: Receiver<Occurrence>) {
    let mut correlator = Correlator::default();
    while let Some((mut note, now)) = notes.recv().await {
        if let Some(series) = correlator.correlate(&mut note, now)
            && let Err(failure) = write(&client, &note, &series, now).await
        {
            debug!(error = failure.message, reason = note.reason, "an event is not written");
        }
    }
}

async fn write(
    client: &Client,
    note: &Note,
    series: &Series,
    now: Timestamp,
) -> Result<(), Failure> {
    let namespace = note.about.namespace.as_deref().filter(|name| !name.is_empty());
    let collection = format!("/api/v1/namespaces/{}/events", namespace.unwrap_or("default"));
    if series.count > 1 {
        let patch = match note.action {
            Some(_) => {
                json!({"series": {"count": series.count, "lastObservedTime": MicroTime(now)}})
            }
            None => {
                json!({"count": series.count, "lastTimestamp": Time(now), "message": note.message})
            }
        };
        let path = format!("{collection}/{}", segment(&series.name));
        match rest::send(client, "PATCH", &path, PatchKind::Strategic.content_type(), &patch).await
        {
            // The event has expired.
            Err(failure) if failure.kind == FailureKind::NotFound => {}
            done => return done.map(drop),
        }
    }
    rest::send(client, "POST", &collection, JSON, &event(note, series, now)).await.map(drop)
}

fn event(note: &Note, series: &Series, now: Timestamp) -> Value {
    let mut event = json!({
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"name": series.name},
        "involvedObject": note.about,
        "reason": note.reason,
        "message": note.message,
        "type": format!("{:?}", note.mood),
        "reportingComponent": note.source,
    });
    if let Some(action) = note.action {
        event["action"] = json!(action);
        event["related"] = json!(note.related);
        event["eventTime"] = json!(MicroTime(now));
        event["reportingInstance"] = json!(note.source);
    } else {
        event["firstTimestamp"] = json!(Time(series.first));
        event["lastTimestamp"] = json!(Time(now));
        event["count"] = json!(series.count);
        event["source"] = json!({"component": note.source, "host": note.host});
        event["reportingInstance"] = json!(note.host);
    }
    event
}

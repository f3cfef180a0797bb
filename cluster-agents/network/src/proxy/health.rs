//! The proxy's HTTP ports: its own health, its metrics, and the `healthCheckNodePort` of each Service.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use kstore_agent_machinery::Surroundings;
use kstore_agent_machinery::world::kinds::Key;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tracing::warn;

use super::state::HealthCheck;
use crate::{REPAIR_PERIOD, connections};

/// The proxy is unhealthy when a change has waited this long for the kernel.
const PENDING_MOST: SignedDuration = SignedDuration::from_secs(60);

/// Connections to one port; then the oldest is closed.
const CONNECTIONS_MOST: usize = 32;

/// Bytes that are read of a request.
const REQUEST_MOST: u64 = 8192;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

/// What the ports report.
#[derive(Debug, Default)]
pub(super) struct Status {
    pub(super) last_updated: Timestamp,
    pub(super) pending_since: Option<Timestamp>,
    pub(super) is_node_leaving: bool,
    pub(super) checks: BTreeMap<Key, HealthCheck>,
}

/// What a port is for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Purpose {
    Health,
    Metrics,
    Service(Key),
}

/// The open ports, which close when this is dropped.
pub(super) struct Ports {
    pub(super) status: watch::Sender<Status>,
    surroundings: Surroundings,
    listeners: BTreeMap<(SocketAddr, Purpose), JoinSet<()>>,
}

impl Ports {
    pub(super) fn new(surroundings: Surroundings) -> Self {
        Self { status: watch::Sender::default(), surroundings, listeners: BTreeMap::new() }
    }

    /// Opens these ports and closes all others.
    pub(super) fn keep_open(&mut self, wanted: Vec<(SocketAddr, Purpose)>) {
        let mut previous = std::mem::take(&mut self.listeners);
        for port in wanted {
            let listener = previous.remove(&port).unwrap_or_else(|| {
                let (address, purpose) = port.clone();
                let (status, surroundings) = (self.status.subscribe(), self.surroundings.clone());
                JoinSet::from_iter([Responder { purpose, status, surroundings }.listen(address)])
            });
            self.listeners.entry(port).or_insert(listener);
        }
    }
}

#[derive(Clone)]
struct Responder {
    purpose: Purpose,
    status: watch::Receiver<Status>,
    surroundings: Surroundings,
}

impl Responder {
    async fn listen(self, address: SocketAddr) {
        let listener = loop {
            match TcpListener::bind(address).await {
                Ok(listener) => break listener,
                Err(error) => warn!(%address, %error, "the proxy cannot listen; will try again"),
            }
            sleep(REPAIR_PERIOD).await;
        };
        let serving = connections::serve(listener, CONNECTIONS_MOST, |stream, _| {
            let answering = timeout(REQUEST_TIMEOUT, self.clone().answer(stream));
            Box::pin(async { drop(answering.await) })
        });
        serving.await;
    }

    async fn answer(self, mut stream: TcpStream) -> io::Result<()> {
        let mut lines = BufReader::new((&mut stream).take(REQUEST_MOST)).lines();
        let request = lines.next_line().await?.unwrap_or_default();
        while lines.next_line().await?.is_some_and(|header| !header.is_empty()) {}
        let response = self.response(request.split([' ', '?']).nth(1).unwrap_or_default());
        stream.write_all(response.as_bytes()).await
    }

    fn response(&self, path: &str) -> String {
        let (status, now) = (self.status.borrow(), self.surroundings.clock.now());
        let is_healthy =
            status.pending_since.is_none_or(|since| now.duration_since(since) < PENDING_MOST);
        let mut health = json!({
            "lastUpdated": status.last_updated.to_string(),
            "currentTime": now.to_string(),
            "healthy": is_healthy,
        });
        match (&self.purpose, path) {
            (Purpose::Health, "/livez") => verdict(is_healthy, "", &health),
            (Purpose::Health, "/healthz") => {
                health["nodeEligible"] = (!status.is_node_leaving).into();
                verdict(is_healthy && !status.is_node_leaving, "", &health)
            }
            (Purpose::Service(key), _) => {
                let count = status.checks.get(key).map_or(0, |check| check.local_endpoints);
                let body = json!({
                    "service": {"namespace": key.namespace, "name": key.name},
                    "localEndpoints": count,
                    "serviceProxyHealthy": is_healthy,
                });
                let weight = format!("X-Load-Balancing-Endpoint-Weight: {count}\r\n");
                verdict(is_healthy && count > 0, &weight, &body)
            }
            (Purpose::Metrics, "/metrics") => plain("200 OK", &self.surroundings.metrics.text()),
            (Purpose::Metrics, "/proxyMode") => plain("200 OK", "nftables"),
            _ => plain("404 Not Found", "404 page not found\n"),
        }
    }
}

fn verdict(holds: bool, headers: &str, body: &Value) -> String {
    let status = if holds { "200 OK" } else { "503 Service Unavailable" };
    http(status, &format!("{headers}Content-Type: application/json"), &body.to_string())
}

fn plain(status: &str, body: &str) -> String {
    http(status, "Content-Type: text/plain; charset=utf-8", body)
}

fn http(status: &str, headers: &str, body: &str) -> String {
    let length = body.len();
    format!(
        "HTTP/1.1 {status}\r\n{headers}\r\nX-Content-Type-Options: nosniff\r\n\
         Content-Length: {length}\r\nConnection: close\r\n\r\n{body}"
    )
}

//! Learns of all API servers, and leaves one that has stopped answering.
//!
//! One request does both: a read of the endpoints of the `kubernetes` service. It needs a quorum, so a server that is
//! cut off from the other control planes fails it like one that is down or silent.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use kstore_agent_machinery::rest;
use kstore_host::os::OsDisk;
use kstore_kubernetes_client::{Client, Config};
use serde_json::Value;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use super::Router;
use crate::cluster::{api, directory};
use crate::kubernetes::files::read_named;

const ENDPOINTS: &str = "/api/v1/namespaces/default/endpoints/kubernetes";

/// A learned server must prove this name. Its address is not enough: a kubelet may have a certificate for its own.
const API_SERVER_NAME: &str = "kubernetes.default.svc";

/// Together well below the 50 seconds after which a node counts as lost.
const PROBE_PERIOD: Duration = Duration::from_secs(5);
const PROBE_TIMEOUT: Duration = Duration::from_secs(4);

/// The least time between two probes, however many requests fail.
const PROBE_PAUSE: Duration = Duration::from_millis(500);

/// Beyond so many servers, those that have been absent longest are forgotten.
const SERVERS_MOST: usize = 16;

pub(super) async fn run(router: Arc<Router>, file: Option<PathBuf>) {
    let configured = router.current().config;
    let mut known = recall(file.clone()).await;
    loop {
        if let Some(alive) = probe(&router.current().client).await {
            let servers = merged(alive, &known);
            if servers != known {
                known = servers;
                remember(file.clone(), &known).await;
            }
        } else if let Some(Config { server, server_name, .. }) =
            first_to_answer(&router, &configured, &known).await
        {
            tracing::warn!(
                from = router.current().config.server,
                to = server,
                "switching to another API server"
            );
            router.reroute(|config| (config.server, config.server_name) = (server, server_name));
        }
        sleep(PROBE_PAUSE).await;
        let _elapsed = timeout(PROBE_PERIOD, router.failed.notified()).await;
    }
}

/// The servers that this one knows to be alive; `None` if it does not work itself. A refusal is a sign of life.
async fn probe(client: &Client) -> Option<Vec<String>> {
    match timeout(PROBE_TIMEOUT, rest::exchange(client, "GET", ENDPOINTS, &Value::Null))
        .await
        .ok()?
    {
        Ok(endpoints) => Some(api::items(&endpoints["subsets"]).iter().flat_map(urls).collect()),
        Err(failure) => (!failure.is_ambiguous()).then(Vec::new),
    }
}

fn urls(subset: &Value) -> impl Iterator<Item = String> {
    let port = subset["ports"][0]["port"].as_u64().and_then(|port| u16::try_from(port).ok());
    api::items(&subset["addresses"]).iter().filter_map(move |address| {
        Some(format!("https://{}", SocketAddr::new(address["ip"].as_str()?.parse().ok()?, port?)))
    })
}

/// Asks all servers but the current one at once.
async fn first_to_answer(router: &Router, configured: &Config, known: &[String]) -> Option<Config> {
    let current = router.current().config;
    let servers = merged(vec![configured.server.clone()], known);
    let mut probes = FuturesUnordered::new();
    for server in servers.into_iter().filter(|server| *server != current.server) {
        let server_name = if server == configured.server {
            configured.server_name.clone()
        } else {
            Some(API_SERVER_NAME.to_owned())
        };
        let config = Config { server, server_name, ..current.clone() };
        probes.push(async move {
            let client = (router.dial)(&config).ok()?;
            probe(&client).await.map(|_| config)
        });
    }
    loop {
        if let Some(server) = probes.next().await? {
            return Some(server);
        }
    }
}

/// Servers that are absent now are kept: they may be the first to come back.
fn merged(mut servers: Vec<String>, known: &[String]) -> Vec<String> {
    for server in known {
        if !servers.contains(server) {
            servers.push(server.clone());
        }
    }
    servers.truncate(SERVERS_MOST);
    servers
}

async fn recall(file: Option<PathBuf>) -> Vec<String> {
    let Some(file) = file else { return Vec::new() };
    let text = spawn_blocking(move || read_named(&OsDisk, &file).unwrap_or_default()).await;
    text.unwrap_or_default().lines().map(str::to_owned).collect()
}

async fn remember(file: Option<PathBuf>, servers: &[String]) {
    let Some(file) = file else { return };
    let text = servers.join("\n") + "\n";
    if let Ok(Err(why)) = spawn_blocking(move || directory::write(&file, &text)).await {
        tracing::warn!(why, "the API servers will not be known after a restart");
    }
}

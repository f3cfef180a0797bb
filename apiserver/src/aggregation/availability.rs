//! Checks each backend and keeps the `Available` condition of its APIService, with upstream's reasons and messages.
//!
//! ```text
//!   service? ─► its port? ─► ready endpoints? ─► GET /apis/<group>/<version> ─► findings ─► condition
//!      ▲                                                                                        │
//!      └──── the service or its endpoints change, another server disagrees, or time passes ─────┘
//! ```
//!
//! Invariant: discovery has a backend's resources before this server says that it is available.
//! Invariant: a server repeats a verdict at most once in [`REPEAT`], so servers that disagree write slowly.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::future::select_ok;
use kstore_kinds::api_service;
use kstore_objects::object::{self, objects};
use kstore_objects::status::Resource;
use serde_json::json;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep};

use super::backend::Findings;
use super::{Backend, documents};
use crate::auth::lookup::{Answer, Lookup, core};
use crate::outbound::{SERVICE_LABEL, SLICES, ready_endpoints};
use crate::registry::{Call, Noted, Part, failure, metadata, stored};
use crate::server::Server;
use crate::storage::WatchItem;

/// The time between two checks of a backend that is available (upstream's number).
const PERIOD: Duration = Duration::from_secs(30);

/// The least time between two checks. After each failed one it doubles, up to [`REPEAT`].
const PAUSE: Duration = Duration::from_millis(100);

/// How long a server does not write the same verdict again.
const REPEAT: Duration = Duration::from_secs(10);

/// After a failed request so many more are sent at once, each to the next endpoint; one success is enough.
const RETRIES: usize = 4;

/// Reason and message of the condition.
struct Verdict(&'static str, String);

const PASSED: &str = "Passed";

/// Runs a monitor for each backend, for as long as it is polled.
pub(crate) async fn run(server: Arc<Server>) {
    let mut tasks = JoinSet::new();
    let mut monitors: BTreeMap<String, (Arc<Backend>, AbortHandle)> = BTreeMap::new();
    loop {
        let backends = server.aggregator.known().backends.clone();
        monitors.retain(|name, (backend, task)| {
            let stays = backends.get(name).is_some_and(|now| Arc::ptr_eq(now, backend));
            if !stays {
                task.abort();
            }
            stays
        });
        for (name, backend) in backends {
            monitors.entry(name).or_insert_with(|| {
                (Arc::clone(&backend), tasks.spawn(monitor(Arc::clone(&server), backend)))
            });
        }
        while tasks.try_join_next().is_some() {}
        server.aggregator.backends_changed.notified().await;
    }
}

async fn monitor(server: Arc<Server>, backend: Arc<Backend>) {
    let mut written = None;
    let mut back_off = PAUSE;
    loop {
        let outcome = round(&server, &backend, &mut written).await;
        if let Err(status) = &outcome {
            tracing::warn!(why = %status, name = backend.name, "an APIService's condition is not current");
        }
        let is_well = outcome.is_ok() && backend.findings().resources.is_some();
        back_off = if is_well { PAUSE } else { (back_off * 2).min(REPEAT) };
        let revision = outcome.ok();
        sleep(PAUSE).await;
        tokio::select! {
            biased;
            () = sleep(if is_well { PERIOD } else { back_off }) => {}
            () = backend.contradicted.notified() => {}
            Some(()) = changed(&server, &backend, core("services"), revision) => back_off = PAUSE,
            Some(()) = changed(&server, &backend, SLICES, revision) => back_off = PAUSE,
        }
    }
}

/// Checks once, and answers with a revision whose objects it has seen. `written` is the last reason written, and when.
async fn round(
    server: &Server,
    backend: &Backend,
    written: &mut Option<(&'static str, Instant)>,
) -> Answer<u64> {
    let revision = server.registry.storage.current_revision().await.map_err(failure)?;
    let listed = match service_fault(server.registry.as_ref(), backend).await? {
        Some(fault) => Err(fault),
        None => discover(server, backend).await.map_err(|why| Verdict("FailedDiscoveryCheck", why)),
    };
    let (findings, verdict) = match listed {
        Ok(list) => {
            let resources = list.and_then(|list| documents::resources(&list));
            let schemas = Some(documents::schemas(server, backend).await);
            (
                Findings { has_passed: true, resources, schemas },
                Verdict(PASSED, "all checks passed".to_owned()),
            )
        }
        Err(fault) => (Findings::default(), fault),
    };
    backend.set_findings(findings);
    if written.is_none_or(|(reason, at)| reason != verdict.0 || at.elapsed() >= REPEAT) {
        write(server, backend, &verdict).await?;
        *written = Some((verdict.0, Instant::now()));
    }
    Ok(revision)
}

/// Why the backend's service cannot answer, as far as objects tell.
async fn service_fault(lookup: &dyn Lookup, backend: &Backend) -> Answer<Option<Verdict>> {
    let [namespace, name] = backend.service_name();
    let shown = format!("service/{name} in {namespace:?}");
    let fault = |reason, message| Ok(Some(Verdict(reason, message)));
    let Some(service) = lookup.get(core("services"), namespace, name).await? else {
        return fault("ServiceNotFound", format!("{shown} is not present"));
    };
    if object::text(&service, &["spec", "type"]) != "ClusterIP" {
        return Ok(None);
    }
    let number = object::number(&backend.service, &["port"]).unwrap_or(443);
    let port = objects(&service, &["spec", "ports"])
        .find(|port| object::number(port, &["port"]) == Some(number));
    let Some(port) = port.map(|port| object::text(port, &["name"])) else {
        return fault("ServicePortError", format!("{shown} is not listening on port {number}"));
    };
    let mut slices = lookup.list(SLICES, namespace).await?;
    slices.retain(|slice| object::text(slice, &SERVICE_LABEL) == name);
    if slices.is_empty() {
        return fault("EndpointsNotFound", format!("cannot find endpointslices for {shown}"));
    }
    if slices.iter().all(|slice| ready_endpoints(slice, port).is_empty()) {
        let message =
            format!("endpointslices for {shown} have no addresses with port name {port:?}");
        return fault("MissingEndpoints", message);
    }
    Ok(None)
}

async fn discover(server: &Server, backend: &Backend) -> Result<Option<Bytes>, String> {
    let path = format!("/{}", backend.path());
    let attempt = || Box::pin(documents::fetch(server, backend, &path));
    match attempt().await {
        Err(_) => select_ok((0..RETRIES).map(|_| attempt())).await.map(|(list, _)| list),
        listed => listed,
    }
}

async fn write(
    server: &Server,
    backend: &Backend,
    Verdict(reason, message): &Verdict,
) -> Answer<()> {
    let catalogue = server.registry.catalogue();
    let kind = catalogue.preferred(api_service::GROUP, api_service::RESOURCE);
    let Some(kind) = kind else { return Ok(()) };
    let noted = Noted::Manager("kube-apiserver");
    let call = Call { subresource: "status", noted, ..Call::of_server(kind, "", &backend.name) };
    let condition = json!({
        "type": "Available", "status": if *reason == PASSED { "True" } else { "False" },
        "lastTransitionTime": metadata::timestamp(server.registry.now()),
        "reason": reason, "message": message,
    });
    let changed = server.registry.change(&call, Part::Status, |old| {
        let mut new = old.clone();
        if backend.is_of(old) {
            object::set_condition(&mut new, condition.clone());
        }
        Ok(new)
    });
    match changed.await {
        Err(status) if status.code != 404 => Err(status),
        _ => Ok(()),
    }
}

/// Waits until, after a revision, an object that may belong to the backend's service has changed; `None` if that
/// cannot be watched.
async fn changed(
    server: &Server,
    backend: &Backend,
    resource: Resource<'_>,
    after: Option<u64>,
) -> Option<()> {
    let [namespace, name] = backend.service_name();
    let prefix = stored::prefix(
        server.registry.catalogue().preferred(resource.group, resource.name)?,
        namespace,
    );
    let end = stored::behind(&prefix);
    let mut items = server.registry.storage.watch(prefix.into(), end, after? + 1).await.ok()?;
    let has_name = |value: &Bytes| String::from_utf8_lossy(value).contains(name);
    loop {
        if let WatchItem::Changes(changes) = items.next().await?.ok()?
            && changes.iter().any(|change| change.value.as_ref().is_none_or(has_name))
        {
            return Some(());
        }
    }
}

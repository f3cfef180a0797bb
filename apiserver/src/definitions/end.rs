//! The end of a definition: its objects go first, each with its own finalizers.

use std::sync::Arc;
use std::time::Duration;

use kstore_kinds::{CLEANUP, Kind, custom};
use kstore_objects::object::{self, Object};
use serde_json::Value;
use tokio::time::sleep;

use super::accept::note;
use super::change;
use crate::auth::lookup::Answer;
use crate::registry::{Call, DeleteOptions, Part, failure, metadata, stored};
use crate::server::Server;
use crate::storage::{Content, Freshness, ListQuery, Stored};

/// How often it is looked whether all have gone.
const LEAST: Duration = Duration::from_millis(20);
const MOST: Duration = Duration::from_secs(5);

/// How many objects are looked at together.
const PAGE: usize = 500;

/// Deletes what a definition defined, and then lets it go. Another of its name is none of its business.
pub(super) async fn run(server: Arc<Server>, name: String, uid: String) {
    let mut pause = LEAST;
    let mut before = usize::MAX;
    loop {
        match step(&server, &name, &uid).await {
            Ok(0) => return,
            // It goes on at once as long as there are fewer each time.
            Ok(left) => {
                pause = if left < before { LEAST } else { (pause * 2).min(MOST) };
                before = left;
            }
            Err(status) => {
                tracing::warn!(why = %status, name, "a definition is not empty yet");
                pause = (pause * 2).min(MOST);
            }
        }
        sleep(pause).await;
    }
}

/// How many objects are left; 0 when the definition has gone, too.
async fn step(server: &Server, name: &str, uid: &str) -> Answer<usize> {
    let registry = &server.registry;
    let got = registry
        .storage
        .get(stored::definition_key(name), Freshness::Latest)
        .await
        .map_err(failure)?;
    let Some(found) = got.stored else { return Ok(0) };
    let definition = stored::decode(&found.value, found.mod_revision)?;
    let is_it = |it: &Object| object::uid(it) == uid && object::is_deleting(it);
    if !is_it(&definition) {
        return Ok(0);
    }
    if let Some(kind) = custom::stored_kind(&definition, found.mod_revision) {
        let left = empty(server, &kind).await?;
        if left > 0 {
            return Ok(left);
        }
    }
    let now = metadata::timestamp(registry.now());
    let let_go = change(server, name, Part::Whole, |definition| {
        if !is_it(definition) {
            return;
        }
        let message = "removed all instances";
        note(definition, ("Terminating", "False", "InstanceDeletionCompleted", message), &now);
        let mut finalizers = object::list(definition, &["metadata", "finalizers"]).to_vec();
        finalizers.retain(|finalizer| finalizer != CLEANUP);
        match finalizers.is_empty() {
            true => drop(object::remove(definition, &["metadata", "finalizers"])),
            false => object::set(definition, &["metadata", "finalizers"], Value::from(finalizers)),
        }
    });
    let_go.await.map(|_| 0)
}

/// Deletes all objects of a kind; says how many there were.
async fn empty(server: &Server, kind: &Arc<Kind>) -> Answer<usize> {
    let prefix = stored::prefix(kind, "");
    let mut query = ListQuery {
        start: prefix.clone().into(),
        end: stored::behind(&prefix),
        limit: PAGE,
        content: Content::Keys,
        ..ListQuery::default()
    };
    let mut count = 0;
    loop {
        let listed = server.registry.storage.list(query.clone()).await.map_err(failure)?;
        let Some(last) = listed.items.last() else { return Ok(count) };
        count += listed.items.len();
        query.start = [&last.key[..], b"\0"].concat().into();
        delete(server, kind, &prefix, &listed.items).await?;
    }
}

async fn delete(server: &Server, kind: &Arc<Kind>, prefix: &str, items: &[Stored]) -> Answer<()> {
    let mut fault = None;
    for item in items {
        let key = String::from_utf8_lossy(&item.key);
        let own = key.strip_prefix(prefix).unwrap_or_default();
        let (namespace, name) = own.split_once('/').unwrap_or(("", own));
        // As upstream: an operator that has been removed cannot hold this up by its webhooks.
        let call = Call { is_admitted: true, ..Call::of_server(kind, namespace, name) };
        match server.registry.delete(&call, &DeleteOptions::default()).await {
            // The others go all the same.
            Err(status) if status.code != 404 => fault = fault.or(Some(status)),
            _ => {}
        }
    }
    fault.map_or(Ok(()), Err)
}

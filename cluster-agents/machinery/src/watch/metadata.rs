//! Follows the metadata of every resource that discovery names, for the graph of owners.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use kstore_kubernetes_client::{Client, MULTIPLEXED_MOST};
use tokio::task::{AbortHandle, JoinSet};
use tracing::warn;

use super::{Subscribers, discovery, informer};
use crate::world::Delta;
use crate::world::kinds::{Kind, Resource};

/// How often the server is asked whether it serves other resources by now.
const DISCOVER: Duration = Duration::from_secs(30);

/// The same after the server did not answer.
const RETRY: Duration = Duration::from_secs(1);

/// Follows all resources but those whose objects are `watched` anyway.
pub(crate) async fn follow_all(client: Client, watched: BTreeSet<Kind>, out: Subscribers) {
    let mut followers = JoinSet::new();
    let mut followed: BTreeMap<Resource, AbortHandle> = BTreeMap::new();
    // There may be thousands of custom resources, and a connection costs far more memory than a stream.
    let (mut shared, mut streams_left) = (client.clone(), 0);
    loop {
        let all = discovery::served(&client).await;
        for failure in &all.failures {
            warn!(failure, "cannot discover");
        }
        if !all.is_complete_for("") {
            tokio::time::sleep(RETRY).await;
            continue;
        }
        let collected = all.resources.iter().filter(|found| found.can_be_collected());
        // If the discovery of a version fails, another seems preferred. Two watches would feed the same objects, and
        // the graph would lose them with the one that is stopped later.
        let is_substitute = |resource: &Resource| {
            !all.is_complete_for(&resource.group)
                && followed.keys().any(|known| known.is_of_kind(resource))
        };
        let served: BTreeSet<Resource> =
            collected.map(|found| found.resource.clone()).filter(|it| !is_substitute(it)).collect();
        let is_new = |resource: &&Resource| {
            !followed.contains_key(resource)
                && !Kind::of(resource).any(|kind| kind.is_whole() && watched.contains(&kind))
        };
        let new: Vec<Resource> = served.iter().filter(is_new).cloned().collect();
        let mut news = vec![Delta::Listing { resources: new.clone() }];
        news.extend(served.iter().cloned().map(|resource| Delta::Served { resource }));
        for delta in news {
            if out.send(delta).await.is_err() {
                return;
            }
        }
        // What is no longer served has no objects any more. A failure proves nothing.
        let is_gone =
            |known: &&Resource| !served.contains(known) && all.is_complete_for(&known.group);
        let gone: Vec<Resource> = followed.keys().filter(is_gone).cloned().collect();
        for resource in gone {
            if let Some(task) = followed.remove(&resource) {
                task.abort();
            }
            let none = Delta::MetaReplaced { resource, revision: u64::MAX, metas: Vec::new() };
            if out.send(none).await.is_err() {
                return;
            }
        }
        for resource in new {
            if streams_left == 0 {
                (shared, streams_left) = (client.multiplexed().await, MULTIPLEXED_MOST);
            }
            streams_left -= 1;
            let work = informer::follow_metadata(shared.clone(), resource.clone(), out.clone());
            followed.insert(resource, followers.spawn(work));
        }
        while followers.try_join_next().is_some() {}
        tokio::time::sleep(DISCOVER).await;
    }
}

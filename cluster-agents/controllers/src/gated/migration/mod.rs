//! Has the API server rewrite all objects of a resource in its storage version.
//!
//! ```text
//!   Running ─► status.resourceVersion noted ─► older objects rewritten ─► Succeeded or Failed ─► not Running
//! ```
//!
//! Each arrow ends with a write of the status, so a successor goes on from there. A key is a group and
//! a resource: its migrations run one at a time, the oldest first.

mod definition;

use jiff::{SignedDuration, Timestamp};
use kstore_agent_machinery::action::{self, Action, Decision, Part, PatchKind, Target, Task};
use kstore_agent_machinery::rest::{self, Failure, FailureKind};
use kstore_agent_machinery::watch::discovery;
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Resource, Watched, version_of};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys};
use kstore_kubernetes_client::Client;
use kstore_kubernetes_types::gated::StorageVersionMigration as Migration;
use kstore_kubernetes_types::meta::{ObjectMeta, PartialObjectList};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::json;

use crate::conditions;

pub(super) const NAME: &str = "storage-version-migrator-controller";

/// For how long after its creation a migration waits for its resource to be served.
const DISCOVERY_PATIENCE: SignedDuration = SignedDuration::from_mins(1);
const PAGE: usize = 500;

pub(super) fn controller() -> Controller {
    Controller::new(NAME, keys, decide).watching(&[Kind::StorageVersionMigration])
}

fn subject(migration: &Migration) -> Key {
    Key::new(&migration.spec.resource.group, &migration.spec.resource.resource)
}

fn is(migration: &Migration, condition: &str) -> bool {
    conditions::is_true(&migration.status.conditions, condition)
}

fn has_ended(migration: &Migration) -> bool {
    is(migration, "Succeeded") || is(migration, "Failed")
}

fn keys(_: &World, change: &Change, out: &mut Keys) {
    if let Some(Object::StorageVersionMigration(migration)) = change.either() {
        out.insert(subject(migration));
    }
}

fn decide(world: &World, key: &Key, now: Timestamp) -> Decision {
    let all = world.tables.migrations.all().filter(|migration| subject(migration) == *key);
    let open = all.filter(|migration| is(migration, "Running") || !has_ended(migration));
    let next = open.min_by_key(|it| (!is(it, "Running"), &it.metadata.creation_timestamp));
    let Some(mut migration) = next.map(|next| (**next).clone()) else { return Decision::nothing() };
    let input = (migration.clone(), now);
    let (task, running) = if !is(&migration, "Running") {
        let running =
            conditions::new("Running", "True", "MigrationRunning", "The migration is running", now);
        (Task::new("begin", input, definition::begin), running)
    } else if has_ended(&migration) {
        let mut running =
            conditions::new("Running", "False", "MigrationCompleted", "Migration completed", now);
        running.observed_generation = migration.metadata.generation;
        (Task::new("end", input, definition::end), running)
    } else {
        return Decision::one(Action::Run(Task::new("advance", input, advance)));
    };
    conditions::set(&mut migration.status.conditions, running);
    Decision::all(vec![Action::Run(task), Action::replace_status(&migration)])
}

enum Progress {
    /// Objects up to this resource version are to be rewritten.
    Bounded(Option<String>),
    Succeeded,
    Failed(String),
}

async fn advance(
    client: Client,
    (mut migration, now): (Migration, Timestamp),
) -> Result<(), Failure> {
    let end = |how, message: &str| {
        conditions::new(how, "True", &format!("StorageVersionMigration{how}"), message, now)
    };
    let progress = progress(&client, &migration, now).await?;
    let status = &mut migration.status;
    match progress {
        Progress::Bounded(version) => status.resource_version = version,
        Progress::Succeeded => conditions::set(&mut status.conditions, end("Succeeded", "")),
        Progress::Failed(why) => conditions::set(&mut status.conditions, end("Failed", &why)),
    }
    let path = Target::of(&migration).path(Part::Status);
    rest::exchange(&client, "PUT", &path, &action::value(&migration)).await.map(drop)
}

async fn progress(
    client: &Client,
    migration: &Migration,
    now: Timestamp,
) -> Result<Progress, Failure> {
    let (group, plural) = (&migration.spec.resource.group, &migration.spec.resource.resource);
    let all = discovery::served(client).await;
    let found = all
        .resources
        .iter()
        .find(|it| it.resource.group == *group && it.resource.plural == *plural);
    let Some(served) = found else {
        let created = migration.metadata.creation_timestamp.as_ref().map_or(now, |time| time.0);
        if now.duration_since(created) < DISCOVERY_PATIENCE || !all.is_complete_for(group) {
            return Err(Failure::other(format!(
                "the resource of {} is not served",
                migration.name()
            )));
        }
        return Ok(Progress::Failed("resource does not exist in discovery".to_owned()));
    };
    let resource = &served.resource;
    if !served.can(&["update", "patch", "list"]) {
        let name = format!("{group}/{}, Resource={plural}", resource.version);
        let lack = "does not support discovery operations: [update patch list]";
        return Ok(Progress::Failed(format!("resource {name:?} {lack}")));
    }
    match &migration.status.resource_version {
        None => {
            Ok(Progress::Bounded(page(client, resource, 1, "").await?.metadata.resource_version))
        }
        Some(bound) => rewrite_all(client, resource, bound.parse().unwrap_or(u64::MAX)).await,
    }
}

async fn page(
    client: &Client,
    resource: &Resource,
    limit: usize,
    token: &str,
) -> Result<PartialObjectList, Failure> {
    let token = utf8_percent_encode(token, NON_ALPHANUMERIC);
    rest::get(client, &format!("{}?limit={limit}&continue={token}", resource.path(""))).await
}

async fn rewrite_all(
    client: &Client,
    resource: &Resource,
    bound: u64,
) -> Result<Progress, Failure> {
    let mut token = Some(String::new());
    while let Some(next) = token {
        let page = page(client, resource, PAGE, &next).await?;
        for item in page.items.iter().filter(|item| version_of(&item.metadata) <= bound) {
            let Err(failure) = rewrite(client, resource, &item.metadata).await else { continue };
            if failure.is_ambiguous() || failure.code == Some(429) {
                return Err(failure);
            }
            // All other kinds of failure mean that somebody has written or deleted the object.
            if failure.kind == FailureKind::Other {
                let why = format!("migration encountered unhandled error: {}", failure.message);
                return Ok(Progress::Failed(why));
            }
        }
        token = page.metadata.continue_.filter(|token| !token.is_empty());
    }
    Ok(Progress::Succeeded)
}

/// An empty patch makes the server store an object anew if its encoding is out of date.
async fn rewrite(
    client: &Client,
    resource: &Resource,
    meta: &ObjectMeta,
) -> Result<String, Failure> {
    let path = resource.path_of(&Key::of(meta));
    let body = json!({"metadata": {"resourceVersion": meta.resource_version}});
    rest::send(client, "PATCH", &path, PatchKind::Merge.content_type(), &body).await
}

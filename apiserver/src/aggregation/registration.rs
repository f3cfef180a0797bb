//! Keeps a local APIService for each version that this server serves: those of built-in groups are put right once
//! at the start, those of custom resources whenever they differ. An APIService without upstream's `automanaged`
//! label is somebody else's and stays.
//!
//! Servers on one store learn of a definition at different moments. So that one does not undo what another has just
//! done, a difference is acted on only when two looks in a row have found it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use kstore_kinds::{Kind, api_service};
use kstore_objects::object::{self, Object};
use kstore_objects::status::Status;
use serde_json::json;
use tokio::sync::oneshot;
use tokio::time::sleep;

use super::{Entry, Priority, group_and_version, local_versions};
use crate::auth::lookup::Answer;
use crate::housekeeping::TOGETHER;
use crate::registry::{failure, metadata, stored};
use crate::server::Server;
use crate::storage::{Freshness, Guarded, Written};

const LABEL: &[&str] = &["metadata", "labels", "kube-aggregator.kubernetes.io/automanaged"];

/// The time between two looks, however many definitions change.
const PAUSE: Duration = Duration::from_millis(100);

/// How long to wait after a write has failed.
const RETRY: Duration = Duration::from_secs(1);

/// When the server puts an APIService right.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Managed {
    OnStart,
    Always,
}

impl Managed {
    pub(super) fn of(api_service: &Object) -> Option<Self> {
        let label = object::text(api_service, LABEL);
        [Self::OnStart, Self::Always].into_iter().find(|managed| managed.label() == label)
    }

    fn label(self) -> &'static str {
        match self {
            Self::OnStart => "onstart",
            Self::Always => "true",
        }
    }

    pub(super) fn priority(self, name: &str) -> Priority {
        let (group, version) = group_and_version(name);
        match self {
            Self::OnStart => Priority::built_in(group, version),
            Self::Always => Priority::CUSTOM,
        }
    }
}

/// What is to be done to an APIService.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Create(Managed),
    ResetSpec(Managed),
    SetCondition,
    Delete,
}

/// Registers for as long as it is polled; `tried` hears of the first attempt, so that a full store does not keep
/// the server from getting ready.
pub(crate) async fn run(server: Arc<Server>, tried: oneshot::Sender<()>) {
    let catalogue = server.registry.catalogue();
    let kind = catalogue.preferred(api_service::GROUP, api_service::RESOURCE).cloned();
    drop(catalogue);
    let Some(kind) = kind else { return };
    let built_in = || carry_out(&server, &kind, plan(&server, Managed::OnStart));
    let mut outcome = built_in().await;
    // Nobody listens any more when the server stops.
    let _unheard = tried.send(());
    while let Err(status) = outcome {
        back_off(&status).await;
        outcome = built_in().await;
    }
    loop {
        let earlier = plan(&server, Managed::Always);
        sleep(PAUSE).await;
        if earlier.is_empty() {
            server.aggregator.registration_due.notified().await;
            continue;
        }
        let mut steps = plan(&server, Managed::Always);
        steps.retain(|name, step| earlier.get(name) == Some(step));
        if let Err(status) = carry_out(&server, &kind, steps).await {
            back_off(&status).await;
        }
    }
}

async fn back_off(status: &Status) {
    if status.code == 409 {
        return sleep(PAUSE).await;
    }
    tracing::warn!(why = %status, "local APIServices are not current; trying again");
    sleep(RETRY).await;
}

/// The steps for the APIServices that are managed in one way, by name.
fn plan(server: &Server, scope: Managed) -> BTreeMap<String, Step> {
    let mut wanted = local_versions(&server.registry.catalogue());
    // Upstream has no APIService for the group of APIServices.
    wanted.retain(|name, _| group_and_version(name).0 != api_service::GROUP);
    let known = server.aggregator.known();
    let names: BTreeSet<&String> = wanted.keys().chain(known.entries.keys()).collect();
    let step = |name: &String| {
        let step = decide(name, scope, wanted.get(name).copied(), known.entries.get(name))?;
        Some((name.clone(), step))
    };
    names.into_iter().filter_map(step).collect()
}

fn decide(
    name: &str,
    scope: Managed,
    wanted: Option<Managed>,
    entry: Option<&Entry>,
) -> Option<Step> {
    let Some(entry) = entry else { return (wanted == Some(scope)).then_some(Step::Create(scope)) };
    let is_ours = entry.managed == Some(scope);
    match wanted {
        None if is_ours && !entry.has_finalizers => Some(Step::Delete),
        Some(wanted) if is_ours && (!entry.is_local || entry.priority != wanted.priority(name)) => {
            Some(Step::ResetSpec(wanted))
        }
        _ => (entry.is_local && !entry.has_local_condition).then_some(Step::SetCondition),
    }
}

async fn carry_out(server: &Server, kind: &Kind, steps: BTreeMap<String, Step>) -> Answer<()> {
    let mut writes = Vec::new();
    for (name, step) in steps {
        writes.extend(write_of(server, kind, &name, step).await?);
    }
    for writes in writes.chunks(TOGETHER) {
        let written = server.registry.storage.write(writes.to_vec()).await.map_err(failure)?;
        if let Written::Refused { .. } = written {
            return Err(Box::new(Status::new(409, "Conflict", "another server was faster")));
        }
    }
    Ok(())
}

/// The write for a step; `None` if the APIService has changed so that it does not apply.
async fn write_of(server: &Server, kind: &Kind, name: &str, step: Step) -> Answer<Option<Guarded>> {
    let key = stored::key(kind, "", name);
    let (expected, mut object) = if let Step::Create(managed) = step {
        let mut new = Object::new();
        object::set(&mut new, &["kind"], &*kind.kind);
        object::set(&mut new, &["apiVersion"], kind.api_version());
        object::set(&mut new, &["metadata", "name"], name);
        object::set(&mut new, LABEL, managed.label());
        metadata::fill_new(&mut new, kind, server.registry.now(), server.registry.uuid());
        (0, new)
    } else {
        let got = server.registry.storage.get(key.clone(), Freshness::Latest).await;
        let Some(old) = got.map_err(failure)?.stored else { return Ok(None) };
        (old.mod_revision, stored::decode(&old.value, old.mod_revision)?)
    };
    let is_managed = Managed::of(&object).is_some();
    match step {
        Step::Delete if is_managed => {
            return Ok(Some(Guarded { key, expected, value: None, lease: 0 }));
        }
        Step::Create(managed) | Step::ResetSpec(managed) if is_managed => {
            set_spec(&mut object, name, managed.priority(name));
        }
        Step::SetCondition if api_service::is_local(&object) => {}
        _ => return Ok(None),
    }
    let now = metadata::timestamp(server.registry.now());
    object::set_condition(&mut object, api_service::local_condition(now.into()));
    Ok(Some(Guarded { key, expected, value: Some(stored::encode(&object)?), lease: 0 }))
}

fn set_spec(api_service: &mut Object, name: &str, priority: Priority) {
    let (group, version) = group_and_version(name);
    let spec = json!({
        "group": group, "version": version,
        "groupPriorityMinimum": priority.group, "versionPriority": priority.version,
    });
    object::set(api_service, &["spec"], spec);
    if group.is_empty() {
        object::remove(api_service, &["spec", "group"]);
    }
}

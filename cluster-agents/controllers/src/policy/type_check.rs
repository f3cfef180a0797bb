//! Type-checks each generation of a validating admission policy, and writes the warnings to its status.
//!
//! kstore's API server does the same. Both write only while `observedGeneration` is behind.

use jiff::Timestamp;
use kstore_agent_machinery::action::{self, Action, Decision, Part, PatchKind, Target, Task};
use kstore_agent_machinery::rest::{self, Failure};
use kstore_agent_machinery::watch::discovery;
use kstore_agent_machinery::world::kinds::{Key, Kind, Resource};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys};
use kstore_cel::admission::type_check::{self, CheckedKind, MOST_KINDS};
use kstore_kubernetes_client::Client;
use kstore_objects::object::{self, Object};
use kstore_objects::schema::types;
use serde_json::{Value, json};

pub(super) const NAME: &str = "validatingadmissionpolicy-status-controller";
const MANAGER: &str = "validatingadmissionpolicy-status";

pub(super) fn controller() -> Controller {
    Controller::new(NAME, keys, decide).watching(&[Kind::ValidatingAdmissionPolicy]).writers(1)
}

fn keys(_: &World, change: &Change, out: &mut Keys) {
    out.extend(change.either().map(|policy| Key::of(policy.meta())));
}

fn decide(world: &World, key: &Key, _: Timestamp) -> Decision {
    match world.tables.validating_policies.find(key) {
        Some(policy) if policy.status.observed_generation < policy.metadata.generation => {
            let input = (Target::of(&**policy).path(Part::Status), action::value(&**policy));
            Decision::one(Action::Run(Task::new("type-check", input, write_status)))
        }
        _ => Decision::nothing(),
    }
}

async fn write_status(client: Client, (path, policy): (String, Value)) -> Result<(), Failure> {
    let Some(fields) = policy.as_object() else { return Ok(()) };
    let warnings = warnings(&client, fields).await?;
    let meta = &policy["metadata"];
    let body = json!({
        "apiVersion": policy["apiVersion"],
        "kind": policy["kind"],
        "metadata": {"name": meta["name"], "resourceVersion": meta["resourceVersion"]},
        "status": {"observedGeneration": meta["generation"], "typeChecking": {"expressionWarnings": warnings}},
    });
    let path = format!("{path}?force=true&fieldManager={MANAGER}");
    rest::send(&client, "PATCH", &path, PatchKind::Apply(MANAGER).content_type(), &body)
        .await
        .map(drop)
}

async fn warnings(client: &Client, policy: &Object) -> Result<Vec<Value>, Failure> {
    let all = discovery::served(client).await;
    if !all.is_complete_for("") {
        return Err(Failure::other(all.failures.join(", ")));
    }
    let mut served: Vec<_> =
        all.resources.iter().chain(&all.other_versions).map(|it| &it.resource).collect();
    served.sort();
    let param_kind = |field| object::text(policy, &["spec", "paramKind", field]);
    let (mut kinds, mut params) = (Vec::new(), None);
    for resource in served {
        let Resource { group, version, plural, kind, .. } = resource;
        if kinds.len() < MOST_KINDS && type_check::names(policy, group, version, plural) {
            kinds.push(checked(client, resource).await?);
        }
        if kind == param_kind("kind") && resource.api_version() == param_kind("apiVersion") {
            params = Some(checked(client, resource).await?);
        }
    }
    Ok(type_check::warnings(policy, &kinds, params.as_ref()))
}

/// The schemas of custom kinds are read from OpenAPI, since this controller may not read definitions.
async fn checked(client: &Client, resource: &Resource) -> Result<CheckedKind, Failure> {
    let Resource { group, version, kind, .. } = resource;
    if types().kind(group, version, kind).is_some() {
        return Ok(CheckedKind::new(group, version, kind, None));
    }
    let path = format!("/openapi/v3/apis/{group}/{version}");
    let document = rest::exchange(client, "GET", &path, &Value::Null).await?;
    let name = json!([{"group": group, "version": version, "kind": kind}]);
    let mut schemas =
        document["components"]["schemas"].as_object().into_iter().flat_map(Object::values);
    let schema = schemas.find(|schema| schema["x-kubernetes-group-version-kind"] == name);
    Ok(CheckedKind::new(group, version, kind, schema.cloned()))
}

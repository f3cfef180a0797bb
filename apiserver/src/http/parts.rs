//! Parts of resources with behaviour of their own: scale, binding, eviction, token, finalize.

use axum::body::Body;
use axum::response::Response;
use kstore_objects::field::{FieldErrors, Path};
use kstore_objects::object::{self, Object};
use kstore_objects::schema::conversion::{Kinded, convertible};
use kstore_objects::schema::{self, TypeId};
use kstore_objects::status::Status;
use kstore_planted::{Bug, is_planted};
use serde_json::{Value, json};

use super::resource::{Incoming, success_status};
use crate::auth::lookup::Answer;
use crate::auth::token_request::{self, TokenQuestion};
use crate::registry::{Call, DeleteOptions, DryRun, Part, Patch};

const SCALE: Kinded<'static> = Kinded { group: "autoscaling", version: "v1", kind: "Scale" };
const BINDING: Kinded<'static> = Kinded { group: "", version: "v1", kind: "Binding" };
const EVICTION: Kinded<'static> = Kinded { group: "policy", version: "v1", kind: "Eviction" };
const TOKEN: Kinded<'static> =
    Kinded { group: "authentication.k8s.io", version: "v1", kind: "TokenRequest" };

impl Incoming<'_> {
    pub(super) async fn scale(&self, call: &Call<'_>) -> Answer<Response> {
        Ok(self.other_answer(200, self.server.registry.scale(call).await?))
    }

    pub(super) async fn update_scale(&self, call: &Call<'_>, body: Body) -> Answer<Response> {
        let new = self.object(call, SCALE, body).await?;
        let scale = self.server.registry.change_scale(call, |_| Ok(new.clone())).await?;
        Ok(self.other_answer(200, scale))
    }

    pub(super) async fn patch_scale(&self, call: &Call<'_>, body: Body) -> Answer<Response> {
        let (patch, _) = self.read_patch(call.kind, body).await?;
        let id = schema::types().kind(SCALE.group, SCALE.version, SCALE.kind);
        let id = id.ok_or_else(|| Status::internal("the kind has no schema"))?;
        let change = |old: &Object| checked_scale(id, patch.apply(Some(id), old)?);
        let registry = &self.server.registry;
        let scale = match &patch {
            Patch::Apply(wish) => registry.apply_scale(call, &self.wish(wish)).await?,
            _ => registry.change_scale(call, change).await?,
        };
        Ok(self.other_answer(200, scale))
    }

    pub(super) async fn finalize(&self, call: &Call<'_>, body: Body) -> Answer<Response> {
        let new = self.object(call, call.kind.kinded(), body).await?;
        let finalizers = object::at(&new, &["spec", "finalizers"]).cloned();
        let wanted = object::text(&new, &["metadata", "resourceVersion"]).to_owned();
        let changed = self.server.registry.change(call, Part::Whole, |old| {
            let mut next = old.clone();
            match &finalizers {
                Some(list) => object::set(&mut next, &["spec", "finalizers"], list.clone()),
                None => drop(object::remove(&mut next, &["spec", "finalizers"])),
            }
            object::set(&mut next, &["metadata", "resourceVersion"], wanted.clone());
            Ok(next)
        });
        Ok(self.object_answer(call, 200, changed.await?))
    }

    /// A scheduler says on which node a pod runs.
    pub(super) async fn bind(&self, call: &Call<'_>, body: Body) -> Answer<Response> {
        let mut binding = self.object(call, BINDING, body).await?;
        call.place(&mut binding)?;
        self.server.registry.admit_act(call, &mut binding).await?;
        self.bind_to(call, binding).await
    }

    /// The same by the old path, where the binding's own name is that of the pod.
    pub(super) async fn bind_named(&self, call: &Call<'_>, body: Body) -> Answer<Response> {
        let mut binding = self.object(call, BINDING, body).await?;
        call.place(&mut binding)?;
        self.server.registry.admit_act(call, &mut binding).await?;
        let name = object::name(&binding).to_owned();
        if name.is_empty() {
            return Err(Box::new(Status::bad_request("Name parameter required.")));
        }
        let catalogue = self.server.registry.catalogue();
        let kind = catalogue.preferred("", "pods");
        let kind = kind.ok_or_else(|| Status::internal("there are no pods"))?;
        let call = Call { kind, subresource: "binding", name: &name, ..*call };
        self.bind_to(&call, binding).await
    }

    async fn bind_to(&self, call: &Call<'_>, binding: Object) -> Answer<Response> {
        if object::name(&binding) != call.name {
            let why = "name in URL does not match name in Binding object";
            return Err(Box::new(Status::bad_request(why)));
        }
        check_target(&binding)?;
        let node = object::text(&binding, &["target", "name"]).to_owned();
        let uid = object::uid(&binding).to_owned();
        let now = schema::time::format(self.server.registry.now()).unwrap_or_default();
        let changed = self.server.registry.amend(call, |pod| {
            check_bindable(call, pod, &uid)?;
            object::set(pod, &["spec", "nodeName"], node.clone());
            object::remove(pod, &["status", "nominatedNodeName"]);
            // Among its labels are those that say where the node stands.
            for name in ["annotations", "labels"] {
                let added = object::map(&binding, &["metadata", name]).cloned().unwrap_or_default();
                if !added.is_empty() {
                    object::map_mut(pod, &["metadata", name]).extend(added);
                }
            }
            schedule(pod, &now);
            Ok(())
        });
        changed.await?;
        let mut status = success_status();
        status.insert("code".to_owned(), Value::from(201));
        Ok(self.other_answer(201, status))
    }

    /// A pod is asked to leave.
    pub(super) async fn evict(&self, call: &Call<'_>, body: Body) -> Answer<Response> {
        let mut eviction = self.object(call, EVICTION, body).await?;
        let said = object::name(&eviction);
        if !said.is_empty() && said != call.name {
            let why = "name in URL does not match name in Eviction object";
            return Err(Box::new(Status::bad_request(why)));
        }
        call.place(&mut eviction)?;
        self.server.registry.admit_act(call, &mut eviction).await?;
        let text = |path: &[&str]| {
            Some(object::text(&eviction, path).to_owned()).filter(|text| !text.is_empty())
        };
        let options = DeleteOptions {
            grace: object::number(&eviction, &["deleteOptions", "gracePeriodSeconds"]),
            uid: text(&["deleteOptions", "preconditions", "uid"]),
            resource_version: text(&["deleteOptions", "preconditions", "resourceVersion"]),
            propagation: None,
        };
        let asked = !object::list(&eviction, &["deleteOptions", "dryRun"]).is_empty();
        let dry_run = if asked { DryRun::Yes } else { call.dry_run };
        let call = Call { dry_run, is_admitted: true, ..*call };
        self.server.registry.evict(&call, &options).await?;
        let mut status = success_status();
        status.insert("code".to_owned(), Value::from(201));
        Ok(self.other_answer(201, status))
    }

    pub(super) async fn token(&self, call: &Call<'_>, body: Body) -> Answer<Response> {
        let mut sent = self.object(call, TOKEN, body).await?;
        let registry = &self.server.registry;
        registry.admit_act(call, &mut sent).await?;
        let id = registry.uuid();
        let question = TokenQuestion {
            namespace: call.namespace,
            name: call.name,
            body: &sent,
            now: registry.now(),
            id: &id,
        };
        let answer =
            token_request::answer(&self.server.tokens, &question, registry.as_ref()).await?;
        for text in answer.warnings {
            call.warn(text);
        }
        Ok(self.other_answer(201, answer.object))
    }
}

/// What a patch made of a Scale, if it is one still.
fn checked_scale(id: TypeId, mut patched: Object) -> Answer<Object> {
    let shown = Value::Object(patched.clone()).to_string();
    let said = |name: &str| object::text(&patched, &[name]);
    let checked = convertible(said("apiVersion"), said("kind"), SCALE)
        .and_then(|()| schema::decode::check(id, &mut patched))
        .map(|_| patched);
    checked.map_err(|why| {
        let mut errors = FieldErrors::default();
        errors.invalid(&Path::new("patch"), shown, why);
        // Upstream names neither kind nor object here.
        Box::new(Status::invalid("", "", "", &errors))
    })
}

fn check_target(binding: &Object) -> Answer<()> {
    let mut errors = FieldErrors::default();
    let kind = object::text(binding, &["target", "kind"]);
    if !kind.is_empty() && kind != "Node" {
        errors.not_supported(&Path::new("target.kind"), kind, &["Node", "<empty>"]);
    }
    if object::text(binding, &["target", "name"]).is_empty() {
        errors.required(&Path::new("target.name"), "");
    }
    if errors.is_empty() {
        return Ok(());
    }
    // Upstream does not turn this into a refusal of its own kind.
    Err(Box::new(Status::new(500, "", errors.joined())))
}

fn check_bindable(call: &Call<'_>, pod: &Object, uid: &str) -> Answer<()> {
    let conflict = |why: String| {
        Box::new(Status::conflict(
            kstore_objects::status::Resource { group: "", name: "pods/binding" },
            call.name,
            &why,
        ))
    };
    if !uid.is_empty() && uid != object::uid(pod) {
        return Err(call.of_another_uid(uid, object::uid(pod)));
    }
    if object::is_deleting(pod) {
        return Err(conflict(format!(
            "pod {} is being deleted, cannot be assigned to a host",
            call.name
        )));
    }
    let node = object::text(pod, &["spec", "nodeName"]);
    if !node.is_empty() && !is_planted(Bug::BoundAgain) {
        return Err(conflict(format!("pod {} is already assigned to node \"{node}\"", call.name)));
    }
    if !object::list(pod, &["spec", "schedulingGates"]).is_empty() {
        return Err(conflict(format!("pod {} has non-empty .spec.schedulingGates", call.name)));
    }
    Ok(())
}

/// Notes in a pod's status that it has a node.
fn schedule(pod: &mut Object, now: &str) {
    let condition = json!({
        "type": "PodScheduled", "status": "True",
        "lastProbeTime": null, "lastTransitionTime": now,
    });
    object::set_condition(pod, condition);
}

//! Generates the resource claims of pods from templates, and reserves claims for pods that bypassed the scheduler.
//!
//! A generated claim names its entry of the pod in an annotation, by which the next decision finds it and writes its
//! name into the pod's status.

use std::collections::BTreeMap;

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, ERROR, Note, Part};
use kstore_agent_machinery::objects::devices::{self, ClaimName, PODS_BY_RESOURCE_CLAIM};
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::world::index::Index;
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched as _};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys};
use kstore_kubernetes_types::core::Pod;
use kstore_kubernetes_types::meta::ObjectMeta;
use kstore_kubernetes_types::resource::ResourceClaim;
use serde_json::json;

use super::{is_done, users};

const ENTRY_NAME: &str = "resource.kubernetes.io/pod-claim-name";
/// The longest `generateName` that leaves room for the random suffix.
const LONGEST_PREFIX: usize = 57;

static PODS_BY_TEMPLATE: Index<Pod> = Index {
    name: "pods by resource claim template",
    kind: Kind::Pod,
    entries: |pod| {
        let names =
            devices::claims_of(pod).flat_map(|(entry, _)| &entry.resource_claim_template_name);
        names.map(|name| Key::new(pod.namespace(), name).to_string()).collect()
    },
};

pub(super) fn controller() -> Controller {
    Controller::new("resourceclaim-controller", keys, decide)
        .watching(&[Kind::ResourceClaim, Kind::ResourceClaimTemplate])
        .indexing(&PODS_BY_TEMPLATE)
        .indexing(&PODS_BY_RESOURCE_CLAIM)
        .writers(50)
}

fn keys(world: &World, change: &Change, out: &mut Keys) {
    match change.either() {
        Some(Object::Pod(pod)) => out.extend(devices::claims_of(pod).next().map(|_| pod.key())),
        Some(Object::ResourceClaim(claim)) => {
            users(world, claim, out);
            out.extend(claim.controller().map(|owner| Key::new(claim.namespace(), &owner.name)));
        }
        Some(Object::ResourceClaimTemplate(template)) => {
            out.extend(
                world.indexed(&PODS_BY_TEMPLATE, &template.key().to_string()).map(|pod| pod.key()),
            );
        }
        _ => {}
    }
}

fn decide(world: &World, key: &Key, _: Timestamp) -> Decision {
    let Some(pod) = world.tables.pods.find(key).filter(|pod| !pod.is_deleting() && !is_done(pod))
    else {
        return Decision::nothing();
    };
    let (pod, claims): (&Pod, _) = (pod, &world.tables.resource_claims);
    let generated: BTreeMap<_, _> = claims
        .owned_by(pod)
        .filter_map(|claim| Some((claim.annotation(ENTRY_NAME)?, claim.name())))
        .collect();
    let (mut actions, mut statuses) = (Vec::new(), Vec::new());
    for (entry, name) in devices::claims_of(pod) {
        let named = match name {
            ClaimName::Known(name) => Some(Key::new(pod.namespace(), name)),
            ClaimName::Pending => None,
            ClaimName::NotNeeded => continue,
        };
        let claim = named.as_ref().and_then(|key| claims.find(key));
        if let Some(claim) = claim.filter(|claim| devices::may_use(pod, entry, claim)) {
            actions.extend(reserve(claim, pod));
        } else if let Some(template) = &entry.resource_claim_template_name {
            // The cache may not yet have the claim that the pod's status names.
            let unseen = named.filter(|_| claim.is_none());
            actions.extend(unseen.map(|key| Action::require_gone(Kind::ResourceClaim, &key, None)));
            match generated.get(entry.name.as_str()) {
                Some(name) => statuses.push(json!({"name": entry.name, "resourceClaimName": name})),
                None => actions.push(generate(world, pod, &entry.name, template)),
            }
        }
    }
    if !statuses.is_empty() {
        let body = json!({
            "metadata": {"resourceVersion": pod.metadata.resource_version},
            "status": {"resourceClaimStatuses": statuses},
        });
        actions.push(Action::patch(pod, Part::Status, body));
    }
    Decision::all(actions)
}

fn reserve(claim: &ResourceClaim, pod: &Pod) -> Option<Action> {
    let is_due = pods::node(pod).is_some() && claim.status.allocation.is_some();
    (is_due && !devices::is_reserved_for(claim, pod)).then(|| devices::reserve(claim, pod))
}

fn generate(world: &World, pod: &Pod, entry: &str, template: &str) -> Action {
    let warning = |why: String| {
        let message = format!("PodResourceClaim {entry}: {why}");
        Note::warning(pod, "resource_claim", "FailedResourceClaimCreation", message)
    };
    let Some(template) = world.tables.claim_templates.named(pod.namespace(), template) else {
        let missing = format!("resourceclaimtemplate.resource.k8s.io {template:?} not found");
        return warning(format!("resource claim template {template:?}: {missing}")).into();
    };
    let ObjectMeta { labels, annotations, .. } = template.spec.metadata.clone().unwrap_or_default();
    let mut claim = devices::generated_claim(pod, name_prefix(pod.name(), entry));
    claim.metadata = ObjectMeta { labels, annotations, ..claim.metadata };
    claim
        .metadata
        .annotations
        .get_or_insert_default()
        .insert(ENTRY_NAME.to_owned(), entry.to_owned());
    claim.spec = template.spec.spec.clone();
    Action::create(&claim).on_failure(warning(format!("create ResourceClaim : {ERROR}")))
}

/// Long names are both shortened in proportion, so that each stays recognisable.
fn name_prefix(pod: &str, entry: &str) -> String {
    let whole = format!("{pod}-{entry}-");
    if whole.len() <= LONGEST_PREFIX {
        return whole;
    }
    let shorten = |name: &str| -> String {
        name.chars().take(name.len() * LONGEST_PREFIX / whole.len()).collect()
    };
    [pod, entry].map(shorten).join("-")
}

//! Gives each cluster role with an aggregation rule the rules of the roles that it selects.
//!
//! kstore's API server does the same and comes to the same order, so whichever is second writes nothing.

use std::collections::BTreeSet;

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, Part, PatchKind, Target};
use kstore_agent_machinery::objects::labels;
use kstore_agent_machinery::world::index::Index;
use kstore_agent_machinery::world::kinds::{Key, Kind, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys};
use kstore_kubernetes_types::json::text;
use kstore_kubernetes_types::rbac::ClusterRole;
use serde_json::json;

pub(super) const NAME: &str = "clusterrole-aggregation-controller";

static AGGREGATING: Index<ClusterRole> = Index {
    name: "aggregating roles",
    kind: Kind::ClusterRole,
    entries: |role| role.aggregation_rule.iter().map(|_| String::new()).collect(),
};

pub(super) fn controller() -> Controller {
    // Roles that aggregate each other would swap their rules for ever if they were written at once.
    Controller::new(NAME, keys, decide).indexing(&AGGREGATING).writers(1)
}

fn keys(world: &World, _: &Change, out: &mut Keys) {
    out.extend(world.indexed(&AGGREGATING, "").map(|role| role.key()));
}

fn decide(world: &World, key: &Key, _: Timestamp) -> Decision {
    let roles = &world.tables.cluster_roles;
    let Some(role) = roles.find(key) else { return Decision::nothing() };
    let Some(aggregation) = &role.aggregation_rule else { return Decision::nothing() };
    let (mut seen_roles, mut seen_rules) = (BTreeSet::from([role.name()]), BTreeSet::new());
    let selected = aggregation.cluster_role_selectors.iter().flat_map(|selector| {
        roles.all().filter(|other| labels::select(selector, other.metadata.labels.as_ref()))
    });
    let rules = selected.filter(|other| seen_roles.insert(other.name())).flat_map(|it| &it.rules);
    let rules: Vec<_> = rules.filter(|rule| seen_rules.insert(text(*rule))).collect();
    if rules.iter().copied().eq(&role.rules) {
        return Decision::nothing();
    }
    let version = &role.metadata.resource_version;
    let body = json!({
        "apiVersion": ClusterRole::resource().api_version(),
        "kind": "ClusterRole",
        "metadata": {"name": key.name, "uid": role.uid(), "resourceVersion": version},
        "rules": rules,
    });
    let target = Target::of(&**role);
    Decision::one(Action::Patch { target, part: Part::Whole, kind: PatchKind::Apply(NAME), body })
}

//! The arithmetic of rollouts: how many pods more, how many fewer, which replica set is the new
//! one. Numbers and names only; `deployment` decides with them.

use kstore_kubernetes_types::apps::{Deployment, ReplicaSet};
use kstore_kubernetes_types::core::PodTemplateSpec;
use kstore_planted::{Bug, is_planted};

use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::objects::share::{Round, scaled};
use kstore_agent_machinery::world::kinds::Watched;

pub(super) const HASH_LABEL: &str = "pod-template-hash";
pub(super) const REVISION: &str = "deployment.kubernetes.io/revision";
pub(super) const HISTORY: &str = "deployment.kubernetes.io/revision-history";
pub(super) const DESIRED: &str = "deployment.kubernetes.io/desired-replicas";
pub(super) const MAXIMUM: &str = "deployment.kubernetes.io/max-replicas";
pub(super) const ROLLBACK_TO: &str = "deprecated.deployment.rollback.to";
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// Whether a deployment passes an annotation on to its new replica set.
pub(super) fn is_inherited(annotation: &str) -> bool {
    ![LAST_APPLIED, REVISION, HISTORY, DESIRED, MAXIMUM, ROLLBACK_TO].contains(&annotation)
}

pub(super) fn is_paused(deployment: &Deployment) -> bool {
    deployment.spec.as_ref().is_some_and(|spec| spec.paused == Some(true))
}

pub(super) fn wanted(deployment: &Deployment) -> i32 {
    deployment.spec.as_ref().and_then(|spec| spec.replicas).unwrap_or(1)
}

pub(super) fn is_rolling(deployment: &Deployment) -> bool {
    let strategy = deployment.spec.as_ref().and_then(|spec| spec.strategy.as_ref());
    strategy.and_then(|strategy| strategy.type_.as_deref()) != Some("Recreate")
}

/// How many pods a rollout may have above and below the wanted number: never both none.
pub(super) fn fenceposts(deployment: &Deployment) -> (i32, i32) {
    let strategy = deployment.spec.as_ref().and_then(|spec| spec.strategy.as_ref());
    let rolling = strategy.and_then(|strategy| strategy.rolling_update.as_ref());
    let wanted = wanted(deployment);
    let surge = scaled(rolling.and_then(|r| r.max_surge.as_ref()), wanted, Round::Up);
    let missing = scaled(rolling.and_then(|r| r.max_unavailable.as_ref()), wanted, Round::Down);
    let surge = surge + i32::from(is_planted(Bug::SurgeExceeded));
    let missing = missing + i32::from(is_planted(Bug::UnavailableExceeded));
    if surge == 0 && missing == 0 { (0, 1) } else { (surge, missing) }
}

pub(super) fn max_surge(deployment: &Deployment) -> i32 {
    if is_rolling(deployment) { fenceposts(deployment).0 } else { 0 }
}

pub(super) fn max_unavailable(deployment: &Deployment) -> i32 {
    let wanted = wanted(deployment);
    if !is_rolling(deployment) || wanted == 0 {
        return 0;
    }
    fenceposts(deployment).1.min(wanted)
}

pub(super) fn size(set: &ReplicaSet) -> i32 {
    set.spec.as_ref().and_then(|spec| spec.replicas).unwrap_or(1)
}

pub(super) fn available(set: &ReplicaSet) -> i32 {
    set.status.as_ref().and_then(|status| status.available_replicas).unwrap_or(0)
}

/// The available pods that a set is going to keep. Its status may still count some that it was told to delete.
pub(super) fn staying(set: &ReplicaSet) -> i32 {
    available(set).min(size(set))
}

/// Whether a set wants no pods, and its controller has confirmed that it has none.
pub(super) fn is_empty(set: &ReplicaSet) -> bool {
    size(set) == 0
        && set.status.as_ref().is_some_and(|status| {
            status.replicas == 0 && status.observed_generation >= set.metadata.generation
        })
}

pub(super) fn sizes<'a>(sets: impl IntoIterator<Item = &'a ReplicaSet>) -> i32 {
    total(sets.into_iter().map(size))
}

/// The sum, or the largest number there is: anybody may write large ones.
pub(super) fn total(sizes: impl Iterator<Item = i32>) -> i32 {
    sizes.fold(0, i32::saturating_add)
}

/// How large the new set may be by now, with `all` sets counted.
pub(super) fn new_size(deployment: &Deployment, all: i32, new: i32) -> i32 {
    let wanted = wanted(deployment);
    if !is_rolling(deployment) {
        return wanted;
    }
    let most = wanted.saturating_add(max_surge(deployment));
    if all >= most { new } else { new + (most - all).min(wanted - new) }
}

/// How much a set grows or shrinks when the whole deployment does, in proportion to its size.
pub(super) fn proportion(set: &ReplicaSet, deployment: &Deployment, add: i32, added: i32) -> i32 {
    if size(set) == 0 || add == 0 || add == added {
        return 0;
    }
    let fraction = fraction(set, deployment);
    let allowed = add.saturating_sub(added);
    if add > 0 { fraction.min(allowed) } else { fraction.max(allowed) }
}

fn fraction(set: &ReplicaSet, deployment: &Deployment) -> i32 {
    if wanted(deployment) == 0 {
        return -size(set);
    }
    let most = i128::from(wanted(deployment)) + i128::from(max_surge(deployment));
    let noted = number_annotation(set, MAXIMUM).filter(|most| *most != 0);
    let status = deployment.status.as_ref().and_then(|status| status.replicas).unwrap_or(0);
    let before = i128::from(noted.unwrap_or(status));
    if before == 0 {
        return 0;
    }
    let product = i128::from(size(set)) * most;
    let rounded = (2 * product + before).div_euclid(2 * before);
    i32::try_from(rounded).unwrap_or(i32::MAX) - size(set)
}

pub(super) fn number_annotation<K: Watched>(object: &K, name: &str) -> Option<i32> {
    object.annotation(name)?.parse().ok().filter(|number| *number >= 0)
}

pub(super) fn revision(set: &ReplicaSet) -> i64 {
    set.annotation(REVISION).and_then(|text| text.parse().ok()).unwrap_or(0)
}

/// Whether two templates are the same but for the label that tells replica sets apart.
pub(super) fn same_template(a: &PodTemplateSpec, b: &PodTemplateSpec) -> bool {
    let without_hash = |template: &PodTemplateSpec| {
        let mut meta = template.metadata.clone().unwrap_or_default();
        meta.labels.get_or_insert_default().remove(HASH_LABEL);
        meta
    };
    a.spec == b.spec && without_hash(a) == without_hash(b)
}

/// The oldest set that has the deployment's template.
pub(super) fn find_new<'a>(
    deployment: &Deployment,
    sets: impl Iterator<Item = &'a ReplicaSet>,
) -> Option<&'a ReplicaSet> {
    let template = &deployment.spec.as_ref()?.template;
    let same = sets.filter(|set| {
        let own = set.spec.as_ref().and_then(|spec| spec.template.as_ref());
        own.is_some_and(|own| same_template(own, template))
    });
    same.min_by_key(|set| age(set))
}

/// Orders sets from the oldest to the newest.
pub(super) fn age(set: &ReplicaSet) -> (Option<jiff::Timestamp>, Option<String>) {
    (pods::created(set), set.metadata.name.clone())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn deployment(wanted: i32, surge: &str, missing: &str) -> Deployment {
        let value = |text: &str| text.parse::<i32>().map_or_else(|_| json!(text), |n| json!(n));
        serde_json::from_value(json!({
            "metadata": {"name": "d"},
            "spec": {
                "replicas": wanted, "selector": {}, "template": {},
                "strategy": {"type": "RollingUpdate", "rollingUpdate": {
                    "maxSurge": value(surge), "maxUnavailable": value(missing)}},
            },
        }))
        .unwrap()
    }

    #[test]
    fn shares_round_up_for_surge_and_down_for_unavailable_and_are_never_both_none() {
        for (wanted, surge, missing, posts) in [
            (10, "25%", "25%", (3, 2)),
            (1, "25%", "25%", (1, 0)),
            (4, "0", "10%", (0, 1)),
            (10, "2", "0", (2, 0)),
        ] {
            assert_eq!(fenceposts(&deployment(wanted, surge, missing)), posts, "{wanted} {surge}");
        }
    }

    #[test]
    fn the_new_set_grows_by_what_surge_leaves() {
        let ten = deployment(10, "3", "2");
        assert_eq!(new_size(&ten, 10, 0), 3);
        assert_eq!(new_size(&ten, 13, 3), 3);
        assert_eq!(new_size(&ten, 8, 3), 8);
        assert_eq!(new_size(&ten, 2, 2), 10);
    }

    #[test]
    fn a_set_keeps_its_share_when_the_deployment_grows() {
        let mut set = ReplicaSet::default();
        set.spec.get_or_insert_default().replicas = Some(8);
        set.metadata.annotations =
            Some([(MAXIMUM.to_owned(), "13".to_owned())].into_iter().collect());
        let twenty = deployment(20, "3", "2");
        assert_eq!(proportion(&set, &twenty, 10, 0), 6, "8 of 13 is 14 of 23");
        assert_eq!(proportion(&set, &twenty, 10, 7), 3);
    }
}

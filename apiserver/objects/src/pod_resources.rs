//! What a pod asks for and is limited to, over all its containers, and how well it is treated for it.
//!
//! ```text
//!   containers run together: sum          init containers run before: greatest
//!   sidecars (init containers that stay): with all that start after them
//! ```

use std::collections::BTreeMap;

use crate::amounts::{self, Amounts, add, amounts, raise};
use crate::object::{self, Object, objects};
use crate::schema::quantity::Quantity;

/// Requests or limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    /// What it asks for.
    Requests,
    /// What it must not exceed.
    Limits,
}

impl Side {
    /// Its name in a container.
    pub fn name(self) -> &'static str {
        match self {
            Self::Requests => "requests",
            Self::Limits => "limits",
        }
    }
}

/// Whether what it takes to run the pod at all counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Overhead {
    /// What the pod needs beside its containers counts.
    Counted,
    /// Only what its containers ask for counts.
    Left,
}

/// What the containers of a pod's spec need at once: all of them and the sidecars together, or one
/// init container with the sidecars that started before it, if that is more.
pub fn of_containers(spec: &Object, side: Side) -> Amounts {
    at_once(spec, &|container| amounts(container, &["resources", side.name()]))
}

fn at_once(spec: &Object, of: &dyn Fn(&Object) -> Amounts) -> Amounts {
    let mut total = Amounts::new();
    for container in objects(spec, &["containers"]) {
        add(&mut total, &of(container));
    }
    let (mut sidecars, mut before) = (Amounts::new(), Amounts::new());
    for container in objects(spec, &["initContainers"]) {
        let own = of(container);
        let at_once = if object::text(container, &["restartPolicy"]) == "Always" {
            add(&mut total, &own);
            add(&mut sidecars, &own);
            sidecars.clone()
        } else {
            let mut with = own;
            add(&mut with, &sidecars);
            with
        };
        raise(&mut before, &at_once);
    }
    raise(&mut total, &before);
    total
}

/// What a pod needs: what it says for itself as a whole, else what its containers need.
pub fn of_pod(pod: &Object, side: Side, overhead: Overhead) -> Amounts {
    whole(pod, side, overhead, &|container| amounts(container, &["resources", side.name()]))
}

/// The same with overhead, where a container counts with the largest of its desired, allocated and
/// actual size. A desired size that the kubelet has found infeasible does not count.
pub fn of_resizing_pod(pod: &Object, side: Side) -> Amounts {
    let is_infeasible = objects(pod, &["status", "conditions"]).any(|condition| {
        ["type", "reason"].map(|it| object::text(condition, &[it]))
            == ["PodResizePending", "Infeasible"]
    });
    let statuses: BTreeMap<&str, &Object> = objects(pod, &["status", "containerStatuses"])
        .chain(objects(pod, &["status", "initContainerStatuses"]))
        .filter(|status| status.contains_key("resources"))
        .map(|status| (object::text(status, &["name"]), status))
        .collect();
    whole(pod, side, Overhead::Counted, &|container| {
        let desired = amounts(container, &["resources", side.name()]);
        let Some(status) = statuses.get(object::text(container, &["name"])) else { return desired };
        let mut size = if is_infeasible { Amounts::new() } else { desired };
        raise(&mut size, &amounts(status, &["resources", side.name()]));
        if side == Side::Requests {
            raise(&mut size, &amounts(status, &["allocatedResources"]));
        }
        size
    })
}

fn whole(pod: &Object, side: Side, overhead: Overhead, of: &dyn Fn(&Object) -> Amounts) -> Amounts {
    let nothing = Object::new();
    let spec = object::map(pod, &["spec"]).unwrap_or(&nothing);
    let mut total = at_once(spec, of);
    for (name, amount) in amounts(spec, &["resources", side.name()]) {
        if is_pod_level(&name) {
            total.insert(name, amount);
        }
    }
    if overhead == Overhead::Counted {
        for (name, amount) in amounts(spec, &["overhead"]) {
            // A limit that is not there is none; overhead does not make one.
            if side == Side::Requests || total.get(&name).is_some_and(|limit| !limit.is_zero()) {
                add(&mut total, &Amounts::from([(name, amount)]));
            }
        }
    }
    total
}

/// What can be said for a pod as a whole.
fn is_pod_level(name: &str) -> bool {
    matches!(name, "cpu" | "memory") || name.starts_with("hugepages-")
}

/// Whether a pod says anything of resources as a whole.
pub fn has_pod_level(pod: &Object) -> bool {
    [Side::Requests, Side::Limits].into_iter().any(|side| {
        amounts(pod, &["spec", "resources", side.name()]).keys().any(|name| is_pod_level(name))
    })
}

/// The containers and init containers of a pod.
pub fn containers(pod: &Object) -> impl Iterator<Item = &Object> {
    let lists = [["spec", "containers"], ["spec", "initContainers"]];
    lists.into_iter().flat_map(|list| objects(pod, &list))
}

/// How well a pod is treated when memory is short: `Guaranteed` if every container is limited to
/// what it asks for, `BestEffort` if none asks for anything, else `Burstable`.
pub fn quality_of_service(pod: &Object) -> &'static str {
    let nothing = Object::new();
    let kept = object::text(pod, &["status", "qosClass"]);
    if let Some(class) = ["Guaranteed", "Burstable", "BestEffort"].into_iter().find(|c| *c == kept)
    {
        return class;
    }
    let asks: Vec<&Object> = match object::map(pod, &["spec", "resources"]) {
        Some(of_pod) => vec![of_pod],
        None => {
            containers(pod).map(|it| object::map(it, &["resources"]).unwrap_or(&nothing)).collect()
        }
    };
    let sum = |which: &str, resource: &str| {
        let amounts = asks.iter().filter_map(|it| amount(it, which, resource));
        amounts.reduce(|a, b| a.plus(&b))
    };
    let mut any = false;
    let mut all_limited = asks.iter().all(|it| {
        ["cpu", "memory"].into_iter().all(|resource| amount(it, "limits", resource).is_some())
    });
    for resource in ["cpu", "memory"] {
        let (request, limit) = (sum("requests", resource), sum("limits", resource));
        any |= request.is_some() || limit.is_some();
        all_limited &= request.zip(limit).is_some_and(|(request, limit)| request == limit);
    }
    match (any, all_limited) {
        (false, _) => "BestEffort",
        (true, true) => "Guaranteed",
        (true, false) => "Burstable",
    }
}

/// An amount that is more than nothing.
fn amount(resources: &Object, which: &str, resource: &str) -> Option<Quantity> {
    let amount = object::at(resources, &[which, resource]).and_then(amounts::read)?;
    (!amount.is_negative() && !amount.is_zero()).then_some(amount)
}

/// Whether a pod asks for no processor and no memory at all.
pub fn is_best_effort(pod: &Object) -> bool {
    let class = object::text(pod, &["status", "qosClass"]);
    let class = if class.is_empty() { quality_of_service(pod) } else { class };
    class == "BestEffort"
}

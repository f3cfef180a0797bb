//! Controllers of APIs behind feature gates. They run only if `--controllers` names them.

mod migration;
mod pod_certificates;
mod pod_groups;
mod pool_status;
mod storage_versions;
mod trust_bundle;

use jiff::{SignedDuration, Timestamp};
use kstore_agent_machinery::action::{Action, Decision, Next};
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::meta::Time;

use crate::catalogue::Entry;

pub(crate) const CONTROLLERS: &[Entry] = &[
    Entry::new(migration::NAME, |_| Ok(vec![migration::controller()]))
        .account(migration::NAME)
        .off_by_default(),
    Entry::new(pod_certificates::NAME, |_| Ok(vec![pod_certificates::controller()]))
        .account("podcertificaterequestcleaner")
        .off_by_default(),
    Entry::new(pod_groups::NAME, |_| Ok(vec![pod_groups::controller()]))
        .account(pod_groups::NAME)
        .off_by_default(),
    Entry::new(pool_status::NAME, |_| Ok(vec![pool_status::controller()]))
        .account(pool_status::NAME)
        .off_by_default(),
    Entry::new(storage_versions::NAME, |_| Ok(vec![storage_versions::controller()]))
        .alias("storage-version-gc")
        .account("storage-version-garbage-collector")
        .off_by_default(),
    Entry::new(trust_bundle::NAME, |options| {
        Ok(options.root_ca.iter().map(|pem| trust_bundle::controller(pem)).collect())
    })
    .account("kube-apiserver-serving-clustertrustbundle-publisher")
    .off_by_default(),
];

/// Deletes an object when `life` has passed since a time, by default since its creation.
fn expire<K: Watched>(
    object: &K,
    since: Option<&Time>,
    life: SignedDuration,
    now: Timestamp,
) -> Decision {
    let since = since.or(object.metadata().creation_timestamp.as_ref());
    match since.and_then(|since| since.0.checked_add(life).ok()) {
        Some(end) if now < end => Decision::nothing().then(Next::at(end, now)),
        Some(_) if !object.is_deleting() => Decision::one(Action::delete(object)),
        _ => Decision::nothing(),
    }
}

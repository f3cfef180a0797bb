//! Writes `status.typeChecking` and `status.observedGeneration` of validating policies.
//!
//! Upstream's controller manager does the same. Both write only while `observedGeneration` is behind, so neither
//! overwrites the other again and again, and neither do several API servers.

use std::sync::Arc;
use std::time::Duration;

use kstore_kinds::Kind;
use kstore_objects::object::{self, Object};
use kstore_objects::status::Status;
use serde_json::json;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::admission::dynamic::{GROUP, VALIDATING_POLICIES, type_check};
use crate::auth::lookup::{Answer, Lookup};
use crate::registry::{Call, Noted, Part, Registry};

/// How long changes are gathered between two passes.
const PAUSE: Duration = Duration::from_millis(100);
/// How long to wait after a pass has failed.
const RETRY: Duration = Duration::from_secs(5);

const OBSERVED: [&str; 2] = ["status", "observedGeneration"];

/// Keeps the status of all policies current for as long as it is polled.
pub(crate) async fn run(registry: Arc<Registry>) {
    loop {
        registry.admission.type_check_due.notified().await;
        while let Err(status) = check_all(&registry).await {
            tracing::warn!(why = %status, "the status of a policy was not written; trying again");
            sleep(RETRY).await;
        }
        sleep(PAUSE).await;
    }
}

/// The generation of a policy, if its status is of an earlier one.
fn unchecked_generation(policy: &Object) -> Option<i64> {
    let observed = object::number(policy, &OBSERVED).unwrap_or(0);
    object::number(policy, &["metadata", "generation"]).filter(|generation| *generation > observed)
}

async fn check_all(registry: &Registry) -> Answer<()> {
    let catalogue = registry.catalogue();
    let Some(kind) = catalogue.preferred(GROUP, VALIDATING_POLICIES) else { return Ok(()) };
    let mut outcome = Ok(());
    for policy in Lookup::list(registry, kind.named(), "").await? {
        match check(registry, kind, policy).await {
            // It is gone, or too large for a status: trying again does not help.
            Err(status) if matches!(status.code, 404 | 413) => {}
            checked => outcome = outcome.and(checked),
        }
    }
    outcome
}

async fn check(registry: &Registry, kind: &Arc<Kind>, policy: Arc<Object>) -> Answer<()> {
    let Some(generation) = unchecked_generation(&policy) else { return Ok(()) };
    let (checked, catalogue) = (Arc::clone(&policy), registry.catalogue());
    let warnings = spawn_blocking(move || type_check::warnings(&checked, &catalogue)).await;
    let warnings = warnings.map_err(Status::internal)?;
    let result =
        if warnings.is_empty() { json!({}) } else { json!({"expressionWarnings": warnings}) };
    let noted = Noted::Manager("validatingadmissionpolicy-status");
    let call =
        Call { subresource: "status", noted, ..Call::of_server(kind, "", object::name(&policy)) };
    let changed = registry.change(&call, Part::Status, |old| {
        let mut new = old.clone();
        if object::uid(old) == object::uid(&policy) && unchecked_generation(old) == Some(generation)
        {
            object::set(&mut new, &OBSERVED, generation);
            object::set(&mut new, &["status", "typeChecking"], result.clone());
        }
        Ok(new)
    });
    changed.await.map(drop)
}

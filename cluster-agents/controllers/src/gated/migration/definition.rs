//! Reports a migration in the status of its custom resource definition, if there is one.

use jiff::Timestamp;
use kstore_agent_machinery::action::PatchKind;
use kstore_agent_machinery::rest::{self, Failure, FailureKind};
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_client::Client;
use serde_json::{Value, json};

use super::{Migration, is};
use crate::conditions;

const CONDITION: &str = "StorageMigrating";
const MANAGER: &str = "migration-runner-controller";

pub(super) async fn begin(
    client: Client,
    (migration, now): (Migration, Timestamp),
) -> Result<(), Failure> {
    let message = format!("Migration {} is running", migration.name());
    let condition = conditions::new(CONDITION, "True", "MigrationRunning", &message, now);
    apply(&client, &migration, |_| json!({"conditions": [condition]})).await
}

/// The old stored versions are dropped only after a success, and if the definition has not changed meanwhile.
pub(super) async fn end(
    client: Client,
    (migration, now): (Migration, Timestamp),
) -> Result<(), Failure> {
    let ended = |reason, message: &str| json!({"conditions": [conditions::new(CONDITION, "False", reason, message, now)]});
    let succeeded =
        |how| ended("MigrationSucceeded", &format!("The migration has succeeded {how}"));
    let status = |definition: &Value| {
        let begun = find(&definition["status"]["conditions"], "type", &json!(CONDITION));
        if begun["status"] == "False" {
            return Value::Null;
        }
        if !is(&migration, "Succeeded") {
            return ended("MigrationFailed", "The migration has failed");
        }
        if begun["observedGeneration"] != definition["metadata"]["generation"] {
            return succeeded(
                "but the stored versions have not been updated due to a generation mismatch",
            );
        }
        let mut status = succeeded("and the stored versions have been updated");
        let stored = find(&definition["spec"]["versions"], "storage", &json!(true));
        status["storedVersions"] = json!([stored["name"]]);
        status
    };
    apply(&client, &migration, status).await
}

fn find<'a>(list: &'a Value, field: &str, value: &Value) -> &'a Value {
    list.as_array().into_iter().flatten().find(|item| item[field] == *value).unwrap_or(&Value::Null)
}

/// Applies the status that is made from the present definition, unless that is null.
async fn apply(
    client: &Client,
    migration: &Migration,
    status: impl FnOnce(&Value) -> Value,
) -> Result<(), Failure> {
    let name = format!("{}.{}", migration.spec.resource.resource, migration.spec.resource.group);
    let path = format!("/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{name}");
    let definition = match rest::exchange(client, "GET", &path, &Value::Null).await {
        Err(failure) if failure.kind == FailureKind::NotFound => return Ok(()),
        answer => answer?,
    };
    let mut status = status(&definition);
    if status.is_null() {
        return Ok(());
    }
    status["conditions"][0]["observedGeneration"] = definition["metadata"]["generation"].clone();
    let body = json!({
        "apiVersion": definition["apiVersion"],
        "kind": definition["kind"],
        "metadata": {"name": name, "resourceVersion": definition["metadata"]["resourceVersion"]},
        "status": status,
    });
    let path = format!("{path}/status?force=true&fieldManager={MANAGER}");
    rest::send(client, "PATCH", &path, PatchKind::Apply(MANAGER).content_type(), &body)
        .await
        .map(drop)
}

//! Finds the kinds against whose schemas a validating policy is type-checked.

use kstore_cel::admission::type_check::{self, CheckedKind, MOST_KINDS};
use kstore_kinds::{Catalogue, Kind};
use kstore_objects::object::Object;
use serde_json::Value;

use super::params::ParamKind;

/// The `expressionWarnings` of a policy.
pub(crate) fn warnings(policy: &Object, catalogue: &Catalogue) -> Vec<Value> {
    let is_named =
        |kind: &&Kind| type_check::names(policy, &kind.group, &kind.version, &kind.resource);
    let mut kinds: Vec<&Kind> = catalogue.iter().map(AsRef::as_ref).filter(is_named).collect();
    kinds.sort_by_key(|&kind| (&kind.group, &kind.version, &kind.kind));
    let kinds: Vec<CheckedKind> = kinds.into_iter().take(MOST_KINDS).map(checked).collect();
    let params = ParamKind::of(policy).and_then(|kind| kind.resolve(catalogue).ok());
    type_check::warnings(policy, &kinds, params.as_deref().map(checked).as_ref())
}

fn checked(kind: &Kind) -> CheckedKind {
    let schema = kind.custom().map(|custom| custom.definition.schema_json(&kind.api_version()));
    CheckedKind::new(&kind.group, &kind.version, &kind.kind, schema)
}

//! The parameters of a policy: objects of its `paramKind` that a binding's `paramRef` selects.
//!
//! They are read from the nearest state of the store for each request; their decoded form is cached.

use std::sync::Arc;

use kstore_kinds::{Catalogue, Kind};
use kstore_objects::object::{self, Object};
use kstore_objects::selector::labels::Selector;
use kstore_objects::status::Status;

use crate::admission::Request;
use crate::admission::dynamic::Cluster;
use crate::auth::lookup::Answer;

/// The values of `params` with which a policy is evaluated, once for each. `None` is null.
pub(super) type Params = Vec<Option<Arc<Object>>>;

#[derive(Debug, PartialEq, Eq)]
pub(super) struct ParamKind {
    pub(super) api_version: String,
    pub(super) kind: String,
}

impl ParamKind {
    pub(super) fn of(policy: &Object) -> Option<Self> {
        let given = object::map(policy, &["spec", "paramKind"])?;
        let text = |field| object::text(given, &[field]).to_owned();
        Some(Self { api_version: text("apiVersion"), kind: text("kind") })
    }

    pub(super) fn group_and_version(&self) -> (&str, &str) {
        self.api_version.split_once('/').unwrap_or(("", &self.api_version))
    }

    pub(super) fn resolve(&self, catalogue: &Catalogue) -> Result<Arc<Kind>, String> {
        let ((group, version), kind) = (self.group_and_version(), &self.kind);
        catalogue.kind(group, version, kind).cloned().ok_or_else(|| {
            format!(
                "failed to find resource referenced by paramKind: '{group}/{version}, Kind={kind}'"
            )
        })
    }
}

#[derive(Debug)]
pub(super) struct ParamRef {
    /// Empty if the selector counts.
    pub(super) name: String,
    /// Empty for the namespace of the request.
    pub(super) namespace: String,
    selector: Result<Selector, String>,
    is_required: bool,
}

impl ParamRef {
    pub(super) fn of(binding: &Object) -> Option<Self> {
        let given = object::map(binding, &["spec", "paramRef"])?;
        let text = |field| object::text(given, &[field]);
        Some(Self {
            name: text("name").to_owned(),
            namespace: text("namespace").to_owned(),
            selector: Selector::from_object(given.get("selector")),
            is_required: text("parameterNotFoundAction") == "Deny",
        })
    }

    /// The parameters for a request.
    pub(super) async fn collect(
        &self,
        kind: &Kind,
        request: &Request<'_>,
        cluster: &dyn Cluster,
    ) -> Result<Params, String> {
        let namespace = self.namespace_for(kind, request)?;
        let params = self.read(kind, namespace, cluster).await.map_err(|status| status.message)?;
        if params.is_empty() && self.is_required {
            let why = "no params found for policy binding with `Deny` parameterNotFoundAction";
            return Err(why.to_owned());
        }
        Ok(params)
    }

    fn namespace_for<'a>(
        &'a self,
        kind: &Kind,
        request: &'a Request<'_>,
    ) -> Result<&'a str, &'static str> {
        let requested =
            if request.is_about_namespace() { request.object_name() } else { request.namespace };
        match (kind.is_namespaced(), self.namespace.as_str(), requested) {
            (false, "", _) => Ok(""),
            (false, ..) => {
                Err("paramRef.namespace must not be provided for a cluster-scoped `paramKind`")
            }
            (true, "", "") => Err(
                "cannot use namespaced paramRef in policy binding that matches cluster-scoped resources",
            ),
            (true, "", namespace) | (true, namespace, _) => Ok(namespace),
        }
    }

    async fn read(&self, kind: &Kind, namespace: &str, cluster: &dyn Cluster) -> Answer<Params> {
        let mut found = Vec::new();
        if self.name.is_empty() {
            let selector = self.selector.as_ref().map_err(Status::internal)?;
            found = cluster.list(kind.named(), namespace).await?;
            found.retain(|param| selector.selects(param));
        } else {
            found.extend(cluster.get(kind.named(), namespace, &self.name).await?);
        }
        // Lookups answer in the preferred version.
        let preferred = cluster.served().preferred(&kind.group, &kind.resource).cloned();
        if let Some(preferred) = preferred.filter(|preferred| preferred.version != kind.version) {
            for param in &mut found {
                *param = Arc::new(cluster.in_version(&preferred, kind, param).await?);
            }
        }
        Ok(found.into_iter().map(Some).collect())
    }
}

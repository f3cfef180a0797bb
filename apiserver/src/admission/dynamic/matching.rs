//! Which requests a webhook or a policy applies to, and in which version it sees them.

use std::sync::Arc;

use kstore_kinds::Kind;
use kstore_objects::object::{self, Object, objects};
use kstore_objects::selector::labels::Selector;
use kstore_objects::status::Status;
use serde_json::Value;

use super::Context;
use crate::admission::{Operation, Request};
use crate::auth::lookup::{Answer, core};

/// Rules and selectors.
#[derive(Debug)]
pub(super) struct Criteria {
    /// `None` matches every resource.
    rules: Option<Vec<Rule>>,
    excluded: Vec<Rule>,
    /// Whether a rule also matches requests to other versions of its resource.
    matches_equivalent: bool,
    namespaces: Result<Selector, String>,
    objects: Result<Selector, String>,
}

impl Criteria {
    /// Those of a webhook, which matches nothing without rules.
    pub(super) fn of_webhook(webhook: &Object) -> Self {
        Self { rules: Some(Rule::all(webhook, "rules")), ..Self::of_resources(webhook) }
    }

    /// Those of a policy's `matchConstraints` or a binding's `matchResources`, which match everything without rules.
    pub(super) fn of_resources(matched: &Object) -> Self {
        let selector = |name: &str| match matched.get(name) {
            None | Some(Value::Null) => Ok(Selector::everything()),
            given => Selector::from_object(given),
        };
        Self {
            rules: Some(Rule::all(matched, "resourceRules")).filter(|rules| !rules.is_empty()),
            excluded: Rule::all(matched, "excludeResourceRules"),
            matches_equivalent: object::text(matched, &["matchPolicy"]) != "Exact",
            namespaces: selector("namespaceSelector"),
            objects: selector("objectSelector"),
        }
    }

    /// Whether some write to a resource in a namespace may match, whatever its group and operation.
    pub(super) fn may_match(&self, resource: &str, namespace: Option<&Object>) -> bool {
        let mut named = self.rules.iter().flatten().flat_map(|rule| &rule.resources);
        let selected = self.namespaces.as_ref().ok().zip(namespace);
        named.any(|pattern| fits(split(pattern).0, resource))
            && selected.is_none_or(|(selector, namespace)| selector.selects(namespace))
    }

    /// The version of the resource in which a request matches, if it does.
    pub(super) async fn matched(
        &self,
        request: &Request<'_>,
        context: Context<'_>,
    ) -> Answer<Option<Arc<Kind>>> {
        let matched = match &self.rules {
            Some(rules) => self.version_matching(rules, request, context),
            None => Some(Arc::clone(context.kind)),
        };
        let applies = matched.is_some()
            && self.version_matching(&self.excluded, request, context).is_none()
            && self.selects_object(request)?
            && self.selects_namespace(request, context).await?;
        Ok(matched.filter(|_| applies))
    }

    fn version_matching(
        &self,
        rules: &[Rule],
        request: &Request<'_>,
        context: Context<'_>,
    ) -> Option<Arc<Kind>> {
        let own = context.kind;
        let mut rules = rules.iter().filter(|rule| rule.covers(request, own));
        if rules.clone().any(|rule| rule.has_version(own)) {
            return Some(Arc::clone(own));
        }
        if !self.matches_equivalent {
            return None;
        }
        let has_part = |kind: &Kind| {
            request.subresource.is_empty() || kind.subresource(request.subresource).is_some()
        };
        rules.find_map(|rule| {
            let versions = context.cluster.served().versions_of(own);
            versions.into_iter().find(|kind| has_part(kind) && rule.has_version(kind))
        })
    }

    fn selects_object(&self, request: &Request<'_>) -> Answer<bool> {
        let selector = self.objects.as_ref().map_err(Status::internal)?;
        let mut both = request.object.as_deref().into_iter().chain(request.old);
        let has_labels = request.operation != Operation::Connect;
        Ok(selector.is_empty() || (has_labels && both.any(|object| selector.selects(object))))
    }

    async fn selects_namespace(&self, request: &Request<'_>, context: Context<'_>) -> Answer<bool> {
        let selector = self.namespaces.as_ref().map_err(Status::internal)?;
        if request.is_about_namespace() {
            let is_written =
                request.subresource.is_empty() && request.operation != Operation::Delete;
            return Ok(selector.selects(if is_written {
                request.sent()
            } else {
                request.stored()
            }));
        }
        if selector.is_empty() || request.namespace.is_empty() {
            return Ok(true);
        }
        let found = context.cluster.get(core("namespaces"), "", request.namespace).await?;
        let found =
            found.ok_or_else(|| Status::not_found(core("namespaces"), request.namespace))?;
        Ok(selector.selects(&found))
    }
}

#[derive(Debug)]
struct Rule {
    operations: Vec<String>,
    groups: Vec<String>,
    versions: Vec<String>,
    resources: Vec<String>,
    /// Empty for all names.
    names: Vec<String>,
    scope: String,
}

impl Rule {
    fn all(of: &Object, member: &str) -> Vec<Self> {
        objects(of, &[member]).map(Self::read).collect()
    }

    fn read(rule: &Object) -> Self {
        let list = |name| {
            object::list(rule, &[name])
                .iter()
                .filter_map(Value::as_str)
                .map(str::to_owned)
                .collect()
        };
        Self {
            operations: list("operations"),
            groups: list("apiGroups"),
            versions: list("apiVersions"),
            resources: list("resources"),
            names: list("resourceNames"),
            scope: object::text(rule, &["scope"]).to_owned(),
        }
    }

    /// Whether it matches in all but group and version.
    fn covers(&self, request: &Request<'_>, kind: &Kind) -> bool {
        let scope = if kind.is_namespaced() { "Namespaced" } else { "Cluster" };
        let is_resource =
            |(resource, part)| fits(resource, request.resource) && fits(part, request.subresource);
        self.resources.iter().map(|pattern| split(pattern)).any(is_resource)
            && any_fits(&self.operations, request.operation.name())
            && (self.scope.is_empty() || fits(&self.scope, scope))
            && (self.names.is_empty()
                || self.names.iter().any(|name| name == request.object_name()))
    }

    fn has_version(&self, kind: &Kind) -> bool {
        any_fits(&self.groups, &kind.group) && any_fits(&self.versions, &kind.version)
    }
}

/// Resource and subresource.
fn split(pattern: &str) -> (&str, &str) {
    pattern.split_once('/').unwrap_or((pattern, ""))
}

fn fits(pattern: &str, value: &str) -> bool {
    pattern == "*" || pattern == value
}

fn any_fits(patterns: &[String], value: &str) -> bool {
    patterns.iter().any(|pattern| fits(pattern, value))
}

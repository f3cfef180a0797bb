//! Discovery: which groups, versions and resources there are, in both of its forms.
//!
//! ```text
//!   GET /api, /apis      APIGroupDiscoveryList if asked for (aggregated: everything at once)
//!                        else APIVersions, APIGroupList
//!   GET /apis/<group>    APIGroup
//!   GET /api/v1, /apis/<group>/<version>    APIResourceList
//! ```
//!
//! It is made from the catalogue and from what extension API servers offer, in the order of the APIServices'
//! priorities ([`crate::aggregation`]).

use std::cmp::Reverse;
use std::collections::BTreeMap;

use http::HeaderMap;
use http::header::ACCEPT;
use kstore_kinds::custom::rank;
use kstore_kinds::{Catalogue, Kind, Subresource, Verb};
use kstore_objects::schema::conversion::Kinded;
use serde_json::{Value, json};

use crate::aggregation::{Aggregator, GroupVersion};
use crate::http::negotiate::{Offer, wanted};
use crate::http::reviews;

/// All groups with their versions, in the order in which clients prefer them.
fn groups(catalogue: &Catalogue, aggregator: &Aggregator) -> Vec<(String, Vec<GroupVersion>)> {
    let mut all = aggregator.versions(catalogue);
    all.sort_by_key(|one| Reverse(one.priority.group));
    let mut groups: Vec<(String, Vec<GroupVersion>)> = Vec::new();
    let mut places = BTreeMap::new();
    for one in all {
        let place = *places.entry(one.group.clone()).or_insert_with(|| {
            groups.push((one.group.clone(), Vec::new()));
            groups.len() - 1
        });
        groups[place].1.push(one);
    }
    for (_, versions) in &mut groups {
        versions.sort_by_key(|one| (Reverse(one.priority.version), rank(&one.version)));
    }
    groups
}

/// The document of a path, and how it is offered.
pub(crate) fn document(
    catalogue: &Catalogue,
    aggregator: &Aggregator,
    path: &str,
) -> Option<(Value, Offer)> {
    match parts(path).as_slice() {
        ["api"] => {
            let value = json!({
                "kind": "APIVersions", "versions": ["v1"], "serverAddressByClientCIDRs": [],
            });
            Some((value, Offer::Plain))
        }
        ["apis"] => Some((group_list(catalogue, aggregator), Offer::Groups)),
        ["api", version] => Some((resource_list(catalogue, "", version)?, Offer::Plain)),
        ["apis", group] => {
            let (name, versions) =
                groups(catalogue, aggregator).into_iter().find(|(name, _)| name == group)?;
            let mut value = group_value(&name, &versions);
            value["kind"] = "APIGroup".into();
            value["apiVersion"] = "v1".into();
            Some((value, Offer::Groups))
        }
        ["apis", group, version] => Some((resource_list(catalogue, group, version)?, Offer::Plain)),
        _ => None,
    }
}

/// Whether a group that is served is above the path: who asks for something else there is told so
/// in the form of the API.
pub(crate) fn is_above(catalogue: &Catalogue, path: &str) -> bool {
    let mut parts = path.split('/').skip(1);
    match (parts.next(), parts.next()) {
        (Some("api"), Some(_)) => true,
        (Some("apis"), Some(group)) => {
            let is_reviewed = reviews::ALL.iter().any(|review| review.group == group);
            !group.is_empty() && (is_reviewed || catalogue.iter().any(|kind| kind.group == group))
        }
        _ => false,
    }
}

/// Whether a path has a document.
pub(crate) fn is_at(catalogue: &Catalogue, aggregator: &Aggregator, path: &str) -> bool {
    document(catalogue, aggregator, path).is_some()
}

fn parts(path: &str) -> Vec<&str> {
    path.split('/').filter(|part| !part.is_empty()).collect()
}

/// Every path that answers, for the index.
pub(crate) fn paths(catalogue: &Catalogue, aggregator: &Aggregator) -> Vec<String> {
    let mut paths = vec![
        "/.well-known/openid-configuration".to_owned(),
        "/api".to_owned(),
        "/api/v1".to_owned(),
        "/apis".to_owned(),
    ];
    for (group, versions) in
        groups(catalogue, aggregator).into_iter().filter(|(group, _)| !group.is_empty())
    {
        paths.push(format!("/apis/{group}"));
        paths.extend(versions.iter().map(|one| format!("/apis/{group}/{}", one.version)));
    }
    let more = [
        "/healthz",
        "/livez",
        "/metrics",
        "/openapi/v2",
        "/openapi/v3",
        "/openid/v1/jwks",
        "/readyz",
        "/version",
    ];
    paths.extend(more.iter().map(|path| (*path).to_owned()));
    paths
}

/// Which groups a document is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Which {
    Core,
    Named,
}

/// The type of the aggregated form, in the one version of it that is left: clients that ask for an
/// older one get the documents one by one.
pub(crate) const AGGREGATED: &str =
    "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";

/// Everything at once, if the path has it and the client asks for it.
pub(crate) fn aggregated(
    catalogue: &Catalogue,
    aggregator: &Aggregator,
    path: &str,
    headers: &HeaderMap,
) -> Option<Value> {
    let which = match parts(path).as_slice() {
        ["api"] => Which::Core,
        ["apis"] => Which::Named,
        _ => return None,
    };
    let accept = headers.get(ACCEPT)?.to_str().ok()?;
    let is_asked = wanted(accept).iter().any(|one| {
        let names = ["as", "g", "v"].map(|name| one.parameter(name));
        one.media_type == "application/json"
            && names == ["APIGroupDiscoveryList", "apidiscovery.k8s.io", "v2"]
    });
    is_asked.then(|| aggregate(catalogue, aggregator, which))
}

fn aggregate(catalogue: &Catalogue, aggregator: &Aggregator, which: Which) -> Value {
    let wanted = |group: &str| (which == Which::Core) == group.is_empty();
    let mut groups = groups(catalogue, aggregator);
    // Upstream breaks ties by the group's name here, and by the APIService's in the legacy form.
    groups.sort_by_cached_key(|(group, versions)| {
        (Reverse(versions.iter().map(|one| one.priority.group).max()), group.clone())
    });
    let items: Vec<Value> = groups
        .into_iter()
        .filter(|(group, _)| wanted(group))
        .map(|(group, versions)| {
            let versions: Vec<Value> =
                versions.iter().map(|one| aggregated_version(catalogue, one)).collect();
            let metadata = if group.is_empty() {
                json!({"creationTimestamp": null})
            } else {
                json!({"name": group, "creationTimestamp": null})
            };
            json!({"metadata": metadata, "versions": versions})
        })
        .collect();
    json!({
        "kind": "APIGroupDiscoveryList",
        "apiVersion": "apidiscovery.k8s.io/v2",
        "metadata": {},
        "items": items,
    })
}

fn aggregated_version(catalogue: &Catalogue, of: &GroupVersion) -> Value {
    let resources = match (&of.backend, &of.embedded) {
        (Some(backend), _) => backend.findings().resources.map(|resources| resources.to_vec()),
        (None, Some(api)) => Some(api.resources.to_vec()),
        (None, None) => Some(aggregated_resources(catalogue, &of.group, &of.version)),
    };
    match resources {
        Some(resources) => {
            json!({"version": of.version, "resources": resources, "freshness": "Current"})
        }
        None => json!({"version": of.version, "freshness": "Stale"}),
    }
}

fn aggregated_resources(catalogue: &Catalogue, group: &str, version: &str) -> Vec<Value> {
    let own = catalogue.iter().filter(|kind| kind.group == group && kind.version == version);
    let mut all: Vec<Value> = own.map(|kind| aggregated_resource(kind)).collect();
    for review in reviews::ALL.iter().filter(|one| one.group == group) {
        let scope = match review.namespaced {
            reviews::Namespaced::Yes => "Namespaced",
            reviews::Namespaced::No => "Cluster",
        };
        all.push(json!({
            "resource": review.resource,
            "responseKind": {"group": "", "version": "", "kind": review.kind},
            "scope": scope,
            "singularResource": review.kind.to_lowercase(),
            "verbs": ["create"],
        }));
    }
    all
}

fn aggregated_resource(kind: &Kind) -> Value {
    let mut value = json!({
        "resource": kind.resource,
        "responseKind": {"group": "", "version": "", "kind": kind.kind},
        "scope": if kind.is_namespaced() { "Namespaced" } else { "Cluster" },
        "singularResource": kind.singular,
        "verbs": verbs(kind.verbs),
    });
    if !kind.short_names.is_empty() {
        value["shortNames"] = json!(kind.short_names);
    }
    if !kind.categories.is_empty() {
        value["categories"] = json!(kind.categories);
    }
    if !kind.subresources.is_empty() {
        let parts: Vec<Value> = kind
            .subresources
            .iter()
            .map(|sub| {
                // What is of the resource's own group and version does not say so.
                let Kinded { group, version, kind: of } = kind.kinded_part(sub);
                let is_own = (group, version) == (&*kind.group, &*kind.version);
                let (group, version) = if is_own { ("", "") } else { (group, version) };
                json!({
                    "subresource": sub.name,
                    "responseKind": {"group": group, "version": version, "kind": of},
                    "verbs": verbs(sub.verbs),
                })
            })
            .collect();
        value["subresources"] = parts.into();
    }
    value
}

fn verbs(verbs: &[Verb]) -> Vec<&'static str> {
    verbs.iter().map(|verb| verb.name()).collect()
}

fn group_list(catalogue: &Catalogue, aggregator: &Aggregator) -> Value {
    let named = groups(catalogue, aggregator).into_iter().filter(|(group, _)| !group.is_empty());
    let groups: Vec<Value> =
        named.map(|(group, versions)| group_value(&group, &versions)).collect();
    json!({"kind": "APIGroupList", "apiVersion": "v1", "groups": groups})
}

fn group_value(group: &str, versions: &[GroupVersion]) -> Value {
    let one = |GroupVersion { version, .. }: &GroupVersion| json!({"groupVersion": format!("{group}/{version}"), "version": version});
    let all: Vec<Value> = versions.iter().map(one).collect();
    json!({"name": group, "versions": all, "preferredVersion": versions.first().map(one)})
}

fn resource_list(catalogue: &Catalogue, group: &str, version: &str) -> Option<Value> {
    let own = catalogue.iter().filter(|kind| kind.group == group && kind.version == version);
    let mut resources = Vec::new();
    for kind in own {
        resources.push(listed_resource(kind));
        resources.extend(kind.subresources.iter().map(|sub| listed_part(kind, sub)));
    }
    for review in reviews::ALL.iter().filter(|one| one.group == group && version == "v1") {
        resources.push(json!({
            "name": review.resource,
            "singularName": review.kind.to_lowercase(),
            "namespaced": review.namespaced == reviews::Namespaced::Yes,
            "kind": review.kind,
            "verbs": ["create"],
        }));
    }
    if resources.is_empty() {
        return None;
    }
    let name = if group.is_empty() { version.to_owned() } else { format!("{group}/{version}") };
    Some(json!({
        "kind": "APIResourceList", "apiVersion": "v1", "groupVersion": name, "resources": resources,
    }))
}

fn listed_resource(kind: &Kind) -> Value {
    let mut value = json!({
        "name": kind.resource,
        "singularName": kind.singular,
        "namespaced": kind.is_namespaced(),
        "kind": kind.kind,
        "verbs": verbs(kind.verbs),
    });
    if !kind.short_names.is_empty() {
        value["shortNames"] = json!(kind.short_names);
    }
    if !kind.categories.is_empty() {
        value["categories"] = json!(kind.categories);
    }
    value
}

fn listed_part(kind: &Kind, sub: &Subresource) -> Value {
    let Kinded { group, version, kind: of } = kind.kinded_part(sub);
    let mut value = json!({
        "name": format!("{}/{}", kind.resource, sub.name),
        "singularName": "",
        "namespaced": kind.is_namespaced(),
        "kind": of,
        "verbs": verbs(sub.verbs),
    });
    if (group, version) != (&*kind.group, &*kind.version) {
        value["group"] = group.into();
        value["version"] = version.into();
    }
    value
}

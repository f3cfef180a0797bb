//! Asks the server which resources it serves.

use std::borrow::Cow;
use std::collections::BTreeSet;

use http::Request;
use kstore_kubernetes_client::{Client, Error};
use kstore_kubernetes_types::Field;
use kstore_kubernetes_types::meta::{ApiGroupList, ApiResource, ApiResourceList};

use crate::world::kinds::{Resource, Scope};

/// A resource and what can be done with it.
#[derive(Clone, Debug)]
pub struct Served {
    /// The resource.
    pub resource: Resource,
    verbs: BTreeSet<String>,
}

impl Served {
    /// Whether its objects can be deleted with their namespace.
    pub fn can_be_emptied(&self) -> bool {
        self.resource.scope == Scope::Namespaced && self.can(&["delete", "list"])
    }

    /// The collector follows what can be listed, watched and deleted, but for events: they expire
    /// by themselves, and there are many.
    pub fn can_be_collected(&self) -> bool {
        self.can(&["delete", "list", "watch"]) && self.resource.plural != "events"
    }

    /// Whether it has all of these verbs.
    pub fn can(&self, verbs: &[&str]) -> bool {
        verbs.iter().all(|verb| self.verbs.contains(*verb))
    }
}

/// The preferred version of everything that is served.
#[derive(Clone, Debug, Default)]
pub struct All {
    /// The resources, without subresources.
    pub resources: Vec<Served>,
    /// Groups that could not be asked about.
    pub failures: Vec<String>,
    /// The names of those groups; `None` if not even the list of groups could be read.
    failed_groups: Option<BTreeSet<String>>,
}

/// Reads discovery.
pub async fn served(client: &Client) -> All {
    let mut all = All::default();
    let mut failed = BTreeSet::new();
    match read(client, "/api/v1").await {
        Ok(list) => all.add("", "v1", list),
        Err(error) => {
            all.failures.push(format!("v1: {error}"));
            failed.insert(String::new());
        }
    }
    let groups: ApiGroupList = match read(client, "/apis").await {
        Ok(groups) => groups,
        Err(error) => {
            all.failures.push(error.to_string());
            return all;
        }
    };
    for group in groups.groups {
        let Some(preferred) = group.preferred_version.or(group.versions.into_iter().next()) else {
            continue;
        };
        match read(client, &format!("/apis/{}", preferred.group_version)).await {
            Ok(list) => all.add(&group.name, &preferred.version, list),
            Err(error) => {
                all.failures.push(format!("{}: {error}", preferred.group_version));
                failed.insert(group.name);
            }
        }
    }
    All { failed_groups: Some(failed), ..all }
}

async fn read<T: Field + Default>(client: &Client, path: &str) -> Result<T, Error> {
    let request = Request::get(path).body(Vec::new());
    client.object(request.map_err(|error| Error::Broken(error.to_string()))?).await
}

impl All {
    /// Whether `resources` has all that a group serves. An extension API server may be down for weeks.
    pub fn is_complete_for(&self, group: &str) -> bool {
        self.failed_groups.as_ref().is_some_and(|failed| !failed.contains(group))
    }

    fn add(&mut self, group: &str, version: &str, list: ApiResourceList) {
        let whole = list.resources.into_iter().filter(|resource| !resource.name.contains('/'));
        self.resources.extend(whole.map(|resource| one(group, version, resource)));
    }
}

fn one(group: &str, version: &str, resource: ApiResource) -> Served {
    Served {
        resource: Resource {
            group: Cow::Owned(group.to_owned()),
            version: Cow::Owned(version.to_owned()),
            plural: Cow::Owned(resource.name),
            kind: Cow::Owned(resource.kind),
            scope: if resource.namespaced { Scope::Namespaced } else { Scope::Cluster },
        },
        verbs: resource.verbs.into_iter().collect(),
    }
}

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

/// Everything that is served.
#[derive(Clone, Debug, Default)]
pub struct All {
    /// The resources, without subresources, each in the most preferred version that has it.
    pub resources: Vec<Served>,
    /// The same resources in their other versions.
    pub other_versions: Vec<Served>,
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
    for mut group in groups.groups {
        group.versions.sort_by_key(|version| Some(version) != group.preferred_version.as_ref());
        for version in &group.versions {
            match read(client, &format!("/apis/{}", version.group_version)).await {
                Ok(list) => all.add(&group.name, &version.version, list),
                Err(error) => {
                    all.failures.push(format!("{}: {error}", version.group_version));
                    failed.insert(group.name.clone());
                }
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
        for resource in whole {
            let mut of_group =
                self.resources.iter().rev().take_while(|it| it.resource.group == group);
            let is_known = of_group.any(|known| known.resource.plural == resource.name);
            let list = if is_known { &mut self.other_versions } else { &mut self.resources };
            list.push(one(group, version, resource));
        }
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

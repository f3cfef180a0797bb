//! What a node may: its own objects, and what the pods that run on it refer to.
//!
//! ```text
//!   node ─┬─► pod ─┬─► secret, config map, service account
//!         │        └─► claim ─► persistent volume ─► its secrets for nodes
//!         └─► volume attachment
//! ```
//!
//! Nodes are users `system:node:<name>` in the group `system:nodes`. What is checked in the content
//! of their writes stands in [`crate::admission::node_restriction`].
//!
//! Invariant: a node reaches an object through the graph exactly if these arrows lead to it. None leads
//! on from a pod that a kubelet put there itself.

use std::collections::BTreeMap;

use kstore_objects::object::{self, Object};
use kstore_objects::pod_refs::{self, Reference, references};
use kstore_objects::raw::Wanted;

use super::{Attributes, Decision, User};

/// The group of nodes.
pub const NODES: &str = "system:nodes";
const USER_PREFIX: &str = "system:node:";
/// Marks a pod that a kubelet runs of itself and only shows to the server.
pub const MIRROR: &str = "kubernetes.io/config.mirror";

/// Whether somebody is a node, and which.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NodeIdentity<'a> {
    /// No node.
    Other,
    /// In the group of nodes, under a name that is none of theirs.
    Unknown,
    /// This node.
    Node(&'a str),
}

/// Which node a user is.
#[must_use]
pub fn identity(user: &User) -> NodeIdentity<'_> {
    match user.name.strip_prefix(USER_PREFIX) {
        _ if !user.is_in(NODES) => NodeIdentity::Other,
        Some(name) if !name.is_empty() => NodeIdentity::Node(name),
        _ => NodeIdentity::Unknown,
    }
}

/// Where a CSI volume names the secrets that a kubelet needs. Those of the driver's controller stay closed.
const SECRETS_FOR_NODES: [&str; 3] =
    ["nodePublishSecretRef", "nodeStageSecretRef", "nodeExpandSecretRef"];

/// Objects that are opened to holders of type `H`, each by some source such as a pod.
#[derive(Debug, Clone, Default)]
struct Grants<H> {
    by_source: BTreeMap<Reference, (H, Vec<Reference>)>,
    /// By object: its holders, and by how many sources each.
    holders: BTreeMap<Reference, BTreeMap<H, usize>>,
}

impl<H: Ord + Clone> Grants<H> {
    /// Replaces what a source opens, which includes itself.
    fn set(&mut self, source: Reference, grant: Option<(H, Vec<Reference>)>) {
        if let Some((holder, old)) = self.by_source.remove(&source) {
            old.iter().chain([&source]).for_each(|object| self.forget(object, &holder));
        }
        let Some((holder, objects)) = grant else { return };
        for object in objects.iter().chain([&source]) {
            *self.holders.entry(object.clone()).or_default().entry(holder.clone()).or_default() +=
                1;
        }
        self.by_source.insert(source, (holder, objects));
    }

    fn forget(&mut self, object: &Reference, holder: &H) {
        let Some(holders) = self.holders.get_mut(object) else { return };
        if let Some(count) = holders.get_mut(holder) {
            *count -= 1;
            if *count == 0 {
                holders.remove(holder);
            }
        }
        if holders.is_empty() {
            self.holders.remove(object);
        }
    }
}

/// What refers to what.
#[derive(Debug, Clone, Default)]
pub struct NodeGraph {
    to_nodes: Grants<String>,
    /// To whoever reaches the claim of a namespace and a name.
    to_claims: Grants<[String; 2]>,
}

impl NodeGraph {
    /// Takes over how a pod stands now; `None`: it is gone.
    pub fn apply_pod(&mut self, pod: Option<&Object>, namespace: &str, name: &str) {
        let grant = pod.and_then(|pod| Some((node_of(pod)?, references_of(pod, namespace))));
        self.to_nodes.set(reference("pods", namespace, name), grant);
    }

    /// The same for a volume attachment.
    pub fn apply_attachment(&mut self, attachment: Option<&Object>, name: &str) {
        let grant = attachment.and_then(node_of).map(|node| (node, Vec::new()));
        self.to_nodes.set(reference("volumeattachments", "", name), grant);
    }

    /// The same for a persistent volume. Its own `claimRef` counts, since any user can name it in a claim.
    pub fn apply_volume(&mut self, volume: Option<&Object>, name: &str) {
        let named = |path: &[&str]| {
            let found = object::map(volume?, path)?;
            Some(["namespace", "name"].map(|member| object::text(found, &[member]).to_owned()))
        };
        let secrets = SECRETS_FOR_NODES.iter().filter_map(|member| named(&["spec", "csi", member]));
        let secrets = secrets.map(|[namespace, name]| reference("secrets", &namespace, &name));
        let grant = named(&["spec", "claimRef"]).map(|claim| (claim, secrets.collect()));
        self.to_claims.set(reference("persistentvolumes", "", name), grant);
    }

    /// Whether the graph leads from a node to an object.
    #[must_use]
    pub fn reaches(&self, node: &str, resource: &str, namespace: &str, name: &str) -> bool {
        let of_storage =
            ["persistentvolumes", "volumeattachments"].into_iter().find(|it| *it == resource);
        let object = of_storage.map(|resource| reference(resource, namespace, name));
        let Some(object) = object.or_else(|| Reference::known(resource, namespace, name)) else {
            return false;
        };
        let holds = |object: &Reference| {
            self.to_nodes.holders.get(object).is_some_and(|nodes| nodes.contains_key(node))
        };
        let mut claims = self.to_claims.holders.get(&object).into_iter().flat_map(BTreeMap::keys);
        holds(&object)
            || claims.any(|[namespace, name]| {
                holds(&reference("persistentvolumeclaims", namespace, name))
            })
    }

    /// Decides for nodes; has no opinion on others.
    #[must_use]
    pub fn authorise(&self, user: &User, asked: &Attributes) -> Decision {
        let outcome = match identity(user) {
            NodeIdentity::Other => Err(String::new()),
            NodeIdentity::Unknown => {
                Err(format!("unknown node for user {}", super::text::quote(&user.name)))
            }
            NodeIdentity::Node(node) => self.decide(node, asked),
        };
        match outcome {
            Ok(()) => Decision::Allowed(String::new()),
            Err(reason) => Decision::NoOpinion(reason),
        }
    }

    fn decide(&self, node: &str, asked: &Attributes) -> Result<(), String> {
        let resource = (asked.group.as_str(), asked.resource.as_str());
        match resource {
            _ if !asked.is_resource => by_rules(asked),
            ("", "secrets" | "configmaps") => self.read_of_namespace(node, asked),
            ("", "persistentvolumeclaims") if asked.subresource == "status" => {
                refuse_unless(
                    matches!(asked.verb.as_str(), "update" | "patch"),
                    "can only get/update/patch this type",
                )?;
                self.related(node, asked)
            }
            ("", "persistentvolumeclaims" | "persistentvolumes")
            | ("resource.k8s.io", "resourceclaims")
            | ("storage.k8s.io", "volumeattachments") => self.get_of_one(node, asked),
            ("", "serviceaccounts") => self.service_account(node, asked),
            ("coordination.k8s.io", "leases") => lease(node, asked),
            ("storage.k8s.io", "csinodes") => csi_node(node, asked),
            ("", "nodes") => own_node(node, asked),
            ("", "pods") => self.pod(node, asked),
            ("resource.k8s.io", "resourceslices") => slice(node, asked),
            _ => by_rules(asked),
        }
    }

    fn related(&self, node: &str, asked: &Attributes) -> Result<(), String> {
        refuse_unless(!asked.name.is_empty(), "No Object name found")?;
        if self.reaches(node, &asked.resource, &asked.namespace, &asked.name) {
            return Ok(());
        }
        Err(format!("no relationship found between node '{node}' and this object"))
    }

    fn get_of_one(&self, node: &str, asked: &Attributes) -> Result<(), String> {
        refuse_unless(asked.verb == "get", "can only get individual resources of this type")?;
        refuse_unless(asked.subresource.is_empty(), "cannot get subresource")?;
        self.related(node, asked)
    }

    fn read_of_namespace(&self, node: &str, asked: &Attributes) -> Result<(), String> {
        let reads = matches!(asked.verb.as_str(), "get" | "list" | "watch");
        refuse_unless(reads, "can only read resources of this type")?;
        refuse_unless(asked.subresource.is_empty(), "cannot read subresource")?;
        let placed = !asked.namespace.is_empty();
        refuse_unless(placed, "can only read namespaced object of this type")?;
        self.related(node, asked)
    }

    fn service_account(&self, node: &str, asked: &Attributes) -> Result<(), String> {
        if asked.verb == "get" && asked.subresource.is_empty() {
            return self.read_of_namespace(node, asked);
        }
        let one = asked.verb == "create" && !asked.name.is_empty();
        refuse_unless(one, "can only create tokens for individual service accounts")?;
        let token = asked.subresource == "token";
        refuse_unless(token, "can only create token subresource of serviceaccount")?;
        self.related(node, asked)
    }

    fn pod(&self, node: &str, asked: &Attributes) -> Result<(), String> {
        match (asked.subresource.as_str(), asked.verb.as_str()) {
            ("", "get") => self.get_of_one(node, asked),
            ("", "list" | "watch") => {
                if is_of_own(node, asked) {
                    return Ok(());
                }
                let why = "can only list/watch pods with spec.nodeName field selector";
                refuse_unless(!asked.name.is_empty(), why)?;
                self.related(node, asked)
            }
            // What these writes may hold is for admission to say.
            ("", "create" | "delete") | ("status", "update" | "patch") | ("eviction", "create") => {
                Ok(())
            }
            _ => Err(String::new()),
        }
    }
}

/// Whether a selector leaves only what belongs to the node.
fn is_of_own(node: &str, asked: &Attributes) -> bool {
    asked.fields.iter().any(|(field, value)| field == "spec.nodeName" && value == node)
}

/// What single slices may be written is for admission to say.
fn slice(node: &str, asked: &Attributes) -> Result<(), String> {
    refuse_unless(asked.subresource.is_empty(), "cannot authorize ResourceSlice subresources")?;
    if matches!(asked.verb.as_str(), "list" | "watch" | "deletecollection") {
        let why =
            "can only list/watch/deletecollection resourceslices with nodeName field selector";
        return refuse_unless(is_of_own(node, asked), why);
    }
    by_rules(asked)
}

/// What [`Nodes::apply_pod`] looks at of a pod.
pub(crate) fn read_of_pods() -> Wanted {
    Wanted::of(pod_refs::READ.into_iter().chain(["metadata.annotations", "spec.nodeName"]))
}

fn reference(resource: &'static str, namespace: &str, name: &str) -> Reference {
    Reference { resource, namespace: namespace.to_owned(), name: name.to_owned() }
}

fn node_of(object: &Object) -> Option<String> {
    Some(object::text(object, &["spec", "nodeName"]).to_owned()).filter(|node| !node.is_empty())
}

fn references_of(pod: &Object, namespace: &str) -> Vec<Reference> {
    let mirrored = object::at(pod, &["metadata", "annotations", MIRROR]).is_some();
    // A mirror pod is the kubelet's own claim: it must not open anything.
    if mirrored { Vec::new() } else { references(pod, namespace) }
}

fn refuse_unless(holds: bool, why: &str) -> Result<(), String> {
    if holds { Ok(()) } else { Err(why.to_owned()) }
}

fn lease(node: &str, asked: &Attributes) -> Result<(), String> {
    let known = matches!(asked.verb.as_str(), "get" | "create" | "update" | "patch" | "delete");
    refuse_unless(known, "can only get, create, update, patch, or delete a node lease")?;
    let placed = asked.namespace == "kube-node-lease";
    refuse_unless(placed, "can only access leases in the \"kube-node-lease\" system namespace")?;
    // A create names its object in the body; admission looks there.
    let own = asked.verb == "create" || asked.name == node;
    refuse_unless(own, "can only access node lease with the same name as the requesting node")
}

fn csi_node(node: &str, asked: &Attributes) -> Result<(), String> {
    let known = matches!(asked.verb.as_str(), "get" | "create" | "update" | "patch" | "delete");
    refuse_unless(known, "can only get, create, update, patch, or delete a CSINode")?;
    refuse_unless(asked.subresource.is_empty(), "cannot authorize CSINode subresources")?;
    let own = asked.verb == "create" || asked.name == node;
    refuse_unless(own, "can only access CSINode with the same name as the requesting node")
}

fn own_node(node: &str, asked: &Attributes) -> Result<(), String> {
    match (asked.subresource.as_str(), asked.verb.as_str()) {
        ("", "create" | "update" | "patch") | ("status", "update" | "patch") => Ok(()),
        ("", "get" | "list" | "watch") => match asked.name.as_str() {
            own if own == node => Ok(()),
            "" => Err(format!("node '{node}' cannot read all nodes, only its own Node object")),
            other => Err(format!("node '{node}' cannot read '{other}', only its own Node object")),
        },
        _ => Err(String::new()),
    }
}

/// What every node may alike: the rules of the role `system:node`.
fn by_rules(asked: &Attributes) -> Result<(), String> {
    let combined = asked.combined_resource();
    let allowed = crate::bootstrap::node_rules().iter().any(|rule| rule.allows(asked, &combined));
    if allowed { Ok(()) } else { Err(String::new()) }
}

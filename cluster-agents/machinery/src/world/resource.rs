//! How objects are named and addressed, whatever their kind.

use std::borrow::Cow;

use kstore_kubernetes_types::meta::{ObjectMeta, OwnerReference};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// Namespace and name; the namespace is empty for objects that have none.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key {
    /// The namespace.
    pub namespace: String,
    /// The name.
    pub name: String,
}

impl Key {
    /// The key of these parts.
    pub fn new(namespace: &str, name: &str) -> Self {
        Self { namespace: namespace.to_owned(), name: name.to_owned() }
    }

    /// The key of an object.
    pub fn of(meta: &ObjectMeta) -> Self {
        Self {
            namespace: meta.namespace.clone().unwrap_or_default(),
            name: meta.name.clone().unwrap_or_default(),
        }
    }
}

impl std::fmt::Display for Key {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.namespace.as_str() {
            "" => write!(f, "{}", self.name),
            namespace => write!(f, "{namespace}/{}", self.name),
        }
    }
}

/// Whether objects of a resource live in namespaces.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Scope {
    /// They do not.
    Cluster,
    /// They do.
    Namespaced,
}

/// What a path cannot hold as it is.
const NOT_IN_A_NAME: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~').remove(b':');

/// A name from any reference as one segment of a path.
///
/// Servers decode a path before they split it, so a slash is encoded twice: otherwise the owner `web/proxy/admin` would
/// lead the garbage collector to a subresource. No object has a name with `/` or `%`, so such a path finds nothing.
pub(crate) fn segment(name: &str) -> String {
    utf8_percent_encode(&name.replace('/', "%2F"), NOT_IN_A_NAME).to_string()
}

/// A resource as the REST paths name it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Resource {
    /// Empty for the core group.
    pub group: Cow<'static, str>,
    /// Such as `v1`.
    pub version: Cow<'static, str>,
    /// Such as `pods`.
    pub plural: Cow<'static, str>,
    /// Such as `Pod`.
    pub kind: Cow<'static, str>,
    /// Whether its objects live in namespaces.
    pub scope: Scope,
}

impl Resource {
    /// The resource of a type.
    pub const fn of<K: kstore_kubernetes_types::Object>(scope: Scope) -> Self {
        Self {
            group: Cow::Borrowed(K::GROUP),
            version: Cow::Borrowed(K::VERSION),
            plural: Cow::Borrowed(K::PLURAL),
            kind: Cow::Borrowed(K::KIND),
            scope,
        }
    }

    /// `v1` or `apps/v1`.
    pub fn api_version(&self) -> String {
        kstore_kubernetes_types::meta::api_version(&self.group, &self.version)
    }

    /// Whether both are of the same kind, in whatever version.
    pub(crate) fn is_of_kind(&self, other: &Self) -> bool {
        self.kind == other.kind && self.group == other.group
    }

    /// The path of the collection, in one namespace or (when it is empty) everywhere.
    pub fn path(&self, namespace: &str) -> String {
        let base = match self.group.as_ref() {
            "" => format!("/api/{}", self.version),
            group => format!("/apis/{group}/{}", self.version),
        };
        match namespace {
            "" => format!("{base}/{}", self.plural),
            namespace => format!("{base}/namespaces/{}/{}", segment(namespace), self.plural),
        }
    }

    /// The path of one object.
    pub fn path_of(&self, key: &Key) -> String {
        format!("{}/{}", self.path(&key.namespace), segment(&key.name))
    }
}

/// What every watched kind can tell.
pub trait Watched:
    kstore_kubernetes_types::Object + std::fmt::Debug + Send + Sync + 'static
{
    /// Whether its objects live in namespaces.
    const SCOPE: Scope;

    /// Its resource.
    fn resource() -> Resource {
        Resource::of::<Self>(Self::SCOPE)
    }

    /// Its namespace and name.
    fn key(&self) -> Key {
        Key::of(self.metadata())
    }

    /// Its uid.
    fn uid(&self) -> &str {
        self.metadata().uid.as_deref().unwrap_or_default()
    }

    /// Its name.
    fn name(&self) -> &str {
        self.metadata().name.as_deref().unwrap_or_default()
    }

    /// Its namespace; empty if it has none.
    fn namespace(&self) -> &str {
        self.metadata().namespace.as_deref().unwrap_or_default()
    }

    /// The value of a label.
    fn label(&self, key: &str) -> Option<&str> {
        self.metadata().labels.as_ref()?.get(key).map(String::as_str)
    }

    /// The value of an annotation.
    fn annotation(&self, key: &str) -> Option<&str> {
        self.metadata().annotations.as_ref()?.get(key).map(String::as_str)
    }

    /// Whether it has this finalizer.
    fn has_finalizer(&self, name: &str) -> bool {
        self.metadata().finalizers.iter().flatten().any(|finalizer| finalizer == name)
    }

    /// Whether it has a deletion timestamp.
    fn is_deleting(&self) -> bool {
        self.metadata().deletion_timestamp.is_some()
    }

    /// The owner that manages this object, if there is one.
    fn controller(&self) -> Option<&OwnerReference> {
        let owners = self.metadata().owner_references.as_deref().unwrap_or_default();
        owners.iter().find(|owner| owner.controller == Some(true))
    }

    /// Whether its controller has this uid.
    fn is_controlled_by(&self, uid: &str) -> bool {
        self.controller().is_some_and(|owner| owner.uid == uid)
    }
}

/// The reference by which `owner` manages what it creates.
pub fn controller_reference<K: Watched>(owner: &K) -> OwnerReference {
    OwnerReference {
        api_version: K::resource().api_version(),
        kind: K::KIND.to_owned(),
        name: owner.name().to_owned(),
        uid: owner.uid().to_owned(),
        controller: Some(true),
        block_owner_deletion: Some(true),
        ..OwnerReference::default()
    }
}

/// The number in a resource version: 0 when there is none. Versions of one server compare.
pub fn version_of(meta: &ObjectMeta) -> u64 {
    meta.resource_version.as_deref().and_then(|text| text.parse().ok()).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reference_with_slashes_leads_to_no_subresource() {
        let key = Key::new("a/secrets?", "b c/proxy");
        let path = kstore_kubernetes_types::core::ConfigMap::resource().path_of(&key);
        assert_eq!(path, "/api/v1/namespaces/a%252Fsecrets%3F/configmaps/b%20c%252Fproxy");
    }
}

//! Events as controllers describe them.

use kstore_kubernetes_types::core::{Container, ObjectReference, Pod};

use crate::world::kinds::Watched;

/// Stands in a message for the name that the server gives to a created object.
pub const NAME_OF_CREATED: &str = "\u{1}";

/// Stands in a message for the text of the failure.
pub const ERROR: &str = "\u{2}";

/// The type of an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[expect(missing_docs, reason = "the values of an event's `type`")]
pub enum Mood {
    Normal,
    Warning,
}

/// An event to be recorded.
#[derive(Clone, Debug, PartialEq)]
pub struct Note {
    /// The involved object.
    pub about: ObjectReference,
    /// Its type.
    pub mood: Mood,
    /// One word for programs.
    pub reason: String,
    /// A sentence for people.
    pub message: String,
    /// The reporting component.
    pub source: String,
    /// The node on which that component runs, for a kubelet.
    pub host: Option<String>,
    /// With an action, such as `Binding`, the event has the newer form: a series instead of a source and a count.
    pub action: Option<&'static str>,
    /// A second object, in the newer form.
    pub related: Option<ObjectReference>,
}

impl Note {
    /// An event about whatever a reference names.
    #[must_use]
    pub fn new(
        about: ObjectReference,
        mood: Mood,
        source: &str,
        reason: &str,
        message: String,
    ) -> Self {
        let (reason, source) = (reason.to_owned(), source.to_owned());
        Self { about, mood, reason, message, source, host: None, action: None, related: None }
    }

    /// A normal event about an object.
    pub fn normal<K: Watched>(
        object: &K,
        source: &str,
        reason: &str,
        message: impl Into<String>,
    ) -> Self {
        Self::new(reference(object), Mood::Normal, source, reason, message.into())
    }

    /// A warning about an object.
    pub fn warning<K: Watched>(
        object: &K,
        source: &str,
        reason: &str,
        message: impl Into<String>,
    ) -> Self {
        Self::new(reference(object), Mood::Warning, source, reason, message.into())
    }

    /// The same about one container of the pod.
    #[must_use]
    pub fn about_container(mut self, pod: &Pod, name: &str) -> Self {
        let has = |list: &[Container]| list.iter().any(|container| container.name == name);
        let list = match &pod.spec {
            Some(spec) if has(&spec.containers) => "containers",
            Some(spec) if spec.init_containers.as_deref().is_some_and(has) => "initContainers",
            _ => "ephemeralContainers",
        };
        self.about.field_path = Some(format!("spec.{list}{{{name}}}"));
        self
    }

    /// The same with a text in the place of [`NAME_OF_CREATED`] or [`ERROR`].
    #[must_use]
    pub fn filled(self, placeholder: &str, text: &str) -> Self {
        Self { message: self.message.replace(placeholder, text), ..self }
    }
}

/// A full reference to an object, as events carry it.
pub fn reference<K: Watched>(object: &K) -> ObjectReference {
    let meta = object.metadata();
    ObjectReference {
        api_version: Some(K::resource().api_version()),
        kind: Some(K::KIND.to_owned()),
        namespace: meta.namespace.clone(),
        name: meta.name.clone(),
        uid: meta.uid.clone(),
        resource_version: meta.resource_version.clone(),
        ..ObjectReference::default()
    }
}

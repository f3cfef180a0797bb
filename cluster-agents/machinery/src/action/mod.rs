//! What a decision may ask for. These are values; the engine carries them out.

mod decision;
mod note;
mod task;

use kstore_kubernetes_types::meta::OwnerReference;
use serde_json::{Value, json};

pub use decision::{Decision, Next, Outcome, Step};
pub use note::{ERROR, Mood, NAME_OF_CREATED, Note, reference};
pub use task::{Reply, Task};

use crate::rest::{self, Failure, FailureKind};
use crate::world::kinds::{Key, Kind, Resource, Watched};

/// The address of one object.
#[derive(Clone, Debug, PartialEq)]
pub struct Target {
    /// Its resource.
    pub resource: Resource,
    /// Its namespace and name.
    pub key: Key,
}

impl Target {
    /// The address of this object.
    pub fn of<K: Watched>(object: &K) -> Self {
        Self { resource: K::resource(), key: object.key() }
    }

    /// The REST path of the object or of a subresource.
    #[must_use]
    pub fn path(&self, part: Part) -> String {
        let suffix = match part {
            Part::Whole => "",
            Part::Status => "/status",
            Part::Finalize => "/finalize",
            Part::Approval => "/approval",
        };
        self.resource.path_of(&self.key) + suffix
    }
}

/// The object itself, or a subresource that answers with the object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names of subresources")]
pub enum Part {
    Whole,
    Status,
    Finalize,
    Approval,
}

/// How a patch is to be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PatchKind {
    /// A JSON merge patch: lists are replaced.
    Merge,
    /// A strategic merge patch: lists are merged by their keys.
    Strategic,
    /// A forced server-side apply, as this field manager.
    Apply(&'static str),
}

impl PatchKind {
    /// What the request calls it.
    #[must_use]
    pub const fn content_type(self) -> &'static str {
        match self {
            Self::Merge => "application/merge-patch+json",
            Self::Strategic => "application/strategic-merge-patch+json",
            Self::Apply(_) => "application/apply-patch+yaml",
        }
    }
}

/// What a deletion does with the dependents of its object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the values of `propagationPolicy`")]
pub enum Propagation {
    Background,
    Foreground,
    Orphan,
}

/// How an object is deleted; what is `None` is left to the server.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Deletion {
    /// Only if it has this uid.
    pub uid: Option<String>,
    /// Only if it has this resource version.
    pub version: Option<String>,
    /// How long a pod has to end.
    pub grace_seconds: Option<i64>,
    /// What becomes of its dependents.
    pub propagation: Option<Propagation>,
}

/// One write, or a look at the server. Objects that the server answers with go into the world.
#[derive(Clone, Debug, PartialEq)]
#[expect(missing_docs, reason = "each variant explains its fields")]
pub enum Action {
    /// Creates an object.
    Create { resource: Resource, namespace: String, body: Value },
    /// Updates an object, guarded by the resource version in the body.
    Replace { target: Target, part: Part, body: Value },
    /// Patches an object.
    Patch { target: Target, part: Part, kind: PatchKind, body: Value },
    /// Deletes an object; it is no failure if it is gone already.
    Delete { target: Target, deletion: Deletion },
    /// Reads an object, so that the world has its present state. Fails if there is none.
    Refresh(Target),
    /// Binds a pod. The world learns of it by the watch only.
    Bind { pod: Key, uid: String, node: String },
    /// Runs a task; its reply is in the [`Outcome`].
    Run(Task),
    /// Records an event; never fails, and nothing waits for it.
    Event(Box<Note>),
    /// Records an event if the action succeeds.
    OnSuccess(Box<Self>, Box<Note>),
    /// Records an event if the action fails, unless that is because the namespace is being deleted.
    OnFailure(Box<Self>, Box<Note>),
    /// Takes one kind of failure for success.
    Ignoring(Box<Self>, FailureKind),
}

impl Action {
    /// Creates an object.
    pub fn create<K: Watched>(object: &K) -> Self {
        Self::Create {
            resource: K::resource(),
            namespace: object.namespace().to_owned(),
            body: value(object),
        }
    }

    /// Updates an object unless it has changed since it was read.
    pub fn replace<K: Watched>(object: &K) -> Self {
        Self::Replace { target: Target::of(object), part: Part::Whole, body: value(object) }
    }

    /// Updates the status of an object unless the object has changed since it was read.
    pub fn replace_status<K: Watched>(object: &K) -> Self {
        Self::Replace { target: Target::of(object), part: Part::Status, body: value(object) }
    }

    /// A strategic merge patch of this very object, and not of another one that has taken its name.
    pub fn patch<K: Watched>(object: &K, part: Part, mut body: Value) -> Self {
        body["metadata"]["uid"] = json!(object.uid());
        Self::Patch { target: Target::of(object), part, kind: PatchKind::Strategic, body }
    }

    /// Deletes this very object, and not another one that has taken its name.
    pub fn delete<K: Watched>(object: &K) -> Self {
        Self::delete_with(object, Deletion::default())
    }

    /// The same, with options.
    pub fn delete_with<K: Watched>(object: &K, deletion: Deletion) -> Self {
        let deletion = Deletion { uid: Some(object.uid().to_owned()), ..deletion };
        Self::Delete { target: Target::of(object), deletion }
    }

    /// Fails unless the server has this very object and it is not being deleted.
    pub fn require_alive<K: Watched>(object: &K) -> Self {
        let subject = (Target::of(object).path(Part::Whole), object.uid().to_owned());
        Self::Run(Task::new("require alive", subject, require_alive))
    }

    /// Fails if the server has an object with this key and, if one is given, this uid.
    #[must_use]
    pub fn require_gone(kind: Kind, key: &Key, uid: Option<&str>) -> Self {
        Self::require_gone_at(kind.resource().path_of(key), uid)
    }

    /// The same for the path of an object of any resource.
    #[must_use]
    pub fn require_gone_at(path: String, uid: Option<&str>) -> Self {
        let subject = (path, uid.map(str::to_owned));
        Self::Run(Task::new("require gone", subject, require_gone))
    }

    /// Any request with a JSON body, or with none if it is null. The reply is a [`Value`].
    #[must_use]
    pub fn request(method: &'static str, path: String, body: Value) -> Self {
        Self::Run(Task::new(method, (path, body), move |client, (path, body)| async move {
            rest::exchange(&client, method, &path, &body).await
        }))
    }

    /// Records a normal event.
    pub fn event<K: Watched>(
        object: &K,
        source: &str,
        reason: &str,
        message: impl Into<String>,
    ) -> Self {
        Note::normal(object, source, reason, message).into()
    }

    /// Records a warning.
    pub fn warning<K: Watched>(
        object: &K,
        source: &str,
        reason: &str,
        message: impl Into<String>,
    ) -> Self {
        Note::warning(object, source, reason, message).into()
    }

    /// Adds an event for success, whose message may hold [`NAME_OF_CREATED`].
    #[must_use]
    pub fn on_success(self, note: Note) -> Self {
        Self::OnSuccess(Box::new(self), Box::new(note))
    }

    /// Adds an event for failure, whose message may hold [`ERROR`].
    #[must_use]
    pub fn on_failure(self, note: Note) -> Self {
        Self::OnFailure(Box::new(self), Box::new(note))
    }

    /// Takes one kind of failure for success. Events that were added before still see the failure.
    #[must_use]
    pub fn ignoring(self, kind: FailureKind) -> Self {
        Self::Ignoring(Box::new(self), kind)
    }

    /// The action without what was added to it.
    #[must_use]
    pub fn bare(&self) -> &Self {
        match self {
            Self::OnSuccess(action, _) | Self::OnFailure(action, _) | Self::Ignoring(action, _) => {
                action.bare()
            }
            bare => bare,
        }
    }
}

impl From<Note> for Action {
    fn from(note: Note) -> Self {
        Self::Event(Box::new(note))
    }
}

async fn require_alive(
    client: kstore_kubernetes_client::Client,
    (path, uid): (String, String),
) -> Result<(), Failure> {
    match rest::metadata(&client, &path).await? {
        Some(meta) if meta.uid == Some(uid) && meta.deletion_timestamp.is_none() => Ok(()),
        _ => Err(Failure::conflict(format!("{path} has been deleted"))),
    }
}

async fn require_gone(
    client: kstore_kubernetes_client::Client,
    (path, uid): (String, Option<String>),
) -> Result<(), Failure> {
    match rest::metadata(&client, &path).await? {
        Some(meta) if uid.is_none() || meta.uid == uid => {
            Err(Failure::conflict(format!("{path} exists")))
        }
        _ => Ok(()),
    }
}

/// An object, or a part of one, as a JSON tree. Unlike `json!` it does not panic.
pub fn value(object: &impl kstore_kubernetes_types::Field) -> Value {
    let text = kstore_kubernetes_types::json::text(object);
    // An object that is nested too deeply to be read back is sent as nothing, which the server refuses.
    serde_json::from_str(&text).unwrap_or_default()
}

/// Replaces the owners of an object unless it has changed since it was read.
pub fn owners_patch<K: Watched>(object: &K, owners: &[OwnerReference]) -> Action {
    let body = json!({"metadata": {
        "uid": object.uid(),
        "resourceVersion": object.metadata().resource_version,
        "ownerReferences": owners,
    }});
    Action::Patch { target: Target::of(object), part: Part::Whole, kind: PatchKind::Merge, body }
}

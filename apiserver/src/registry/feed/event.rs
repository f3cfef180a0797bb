//! One change of one object, decoded at most once and encoded once for each form.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use kstore_kinds::Kind;
use kstore_objects::status::Status;
use tokio::sync::OnceCell;

use super::super::filter::{Filter, Traits};
use super::Bucket;
use crate::auth::lookup::Answer;
use crate::registry::Registry;

/// What an object held, and of that what selectors look at.
#[derive(Debug)]
pub(crate) struct Version {
    value: Bytes,
    /// Read when it is first asked for; small beside the value.
    traits: OnceLock<Result<Traits, Box<Status>>>,
    /// The same in the version of the feed, once a conversion webhook has made that.
    converted: OnceCell<Arc<Self>>,
}

impl Version {
    /// What these bytes are.
    pub(crate) fn new(value: Bytes) -> Self {
        Self { value, traits: OnceLock::new(), converted: OnceCell::new() }
    }

    /// The same in the version of a kind with a conversion webhook, which the first watcher calls for all.
    pub(crate) async fn converted(
        &self,
        registry: &Registry,
        kind: &Kind,
        revision: u64,
    ) -> Answer<Arc<Self>> {
        let convert = || async {
            let value = registry.converted(kind, self.value.clone(), revision).await?;
            Ok(Arc::new(Self::new(value)))
        };
        self.converted.get_or_try_init(convert).await.cloned()
    }

    /// The bytes, as they are stored.
    pub(crate) fn value(&self) -> &Bytes {
        &self.value
    }

    /// Whether a filter takes it.
    pub(crate) fn is_taken(&self, kind: &Kind, filter: &Filter) -> Answer<bool> {
        if filter.takes_all() {
            return Ok(true);
        }
        match self.traits(kind) {
            Ok(traits) => Ok(filter.takes(traits)),
            Err(status) => Err(Box::new(status.clone())),
        }
    }

    fn traits(&self, kind: &Kind) -> Result<&Traits, &Status> {
        let traits = self.traits.get_or_init(|| Traits::of_stored(kind, &self.value));
        traits.as_ref().map_err(|status| &**status)
    }
}

/// What an event is to somebody who watches.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Told {
    Added,
    Modified,
    Deleted,
}

/// An event as it is sent, each way that it was asked for.
#[derive(Debug, Default)]
pub(crate) struct Forms([OnceLock<Bytes>; 6]);

impl Forms {
    /// The bytes of a form, made by `encode` when they are first asked for.
    pub(crate) fn get(&self, told: Told, form: Form, encode: impl FnOnce() -> Bytes) -> Bytes {
        let row = match told {
            Told::Added => 0,
            Told::Modified => 1,
            Told::Deleted => 2,
        };
        let column = match form {
            Form::Json => 0,
            Form::Protobuf => 3,
        };
        self.0[row + column].get_or_init(encode).clone()
    }
}

/// The forms that many ask for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    Json,
    Protobuf,
}

/// One change of one object.
#[derive(Debug)]
pub(crate) struct Event {
    pub(crate) key: Bytes,
    pub(crate) revision: u64,
    pub(crate) now: Option<Arc<Version>>,
    pub(crate) before: Option<Arc<Version>>,
    pub(crate) forms: Arc<Forms>,
}

impl Event {
    /// A change.
    pub(crate) fn new(
        key: Bytes,
        revision: u64,
        now: Option<Arc<Version>>,
        before: Option<Arc<Version>>,
    ) -> Self {
        Self { key, revision, now, before, forms: Arc::default() }
    }

    /// About how much memory it takes.
    pub(super) fn bytes(&self) -> usize {
        let length = |version: &Option<Arc<Version>>| {
            version.as_ref().map_or(0, |version| version.value.len())
        };
        self.key.len() + length(&self.now) + length(&self.before)
    }

    /// The namespace and the name that its key says.
    pub(super) fn place(&self, kind: &Kind) -> (&str, &str) {
        let key = std::str::from_utf8(&self.key).unwrap_or_default();
        let (rest, name) = key.rsplit_once('/').unwrap_or_default();
        let namespace = rest.rsplit_once('/').map_or("", |(_, namespace)| namespace);
        (if kind.is_namespaced() { namespace } else { "" }, name)
    }

    /// The values that the indexed field has and had. An object that cannot be read has none.
    pub(super) fn indexed(&self, kind: &Kind) -> Vec<String> {
        let Some(field) = kind.indexed.as_deref() else { return Vec::new() };
        let versions = [&self.now, &self.before].into_iter().flatten();
        let mut values: Vec<_> = versions
            .filter_map(|version| Some(version.traits(kind).ok()?.field(field).to_owned()))
            .collect();
        values.dedup();
        values
    }

    /// Whether it is for a bucket.
    pub(super) fn is_in(&self, kind: &Kind, bucket: &Bucket) -> bool {
        let (namespace, name) = self.place(kind);
        match bucket {
            Bucket::All => true,
            Bucket::Namespace(wanted) => namespace == wanted,
            Bucket::Object(within, wanted) => namespace == within && name == wanted,
            Bucket::Indexed(wanted) => self.indexed(kind).contains(wanted),
        }
    }
}

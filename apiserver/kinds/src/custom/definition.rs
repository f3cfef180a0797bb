//! What all versions of a custom resource share: their schemas, and in which of them objects are stored.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use kstore_objects::object::{self, Object, objects};
use kstore_objects::schema::decode;
use kstore_objects::schema::types;
use kstore_objects::structural::{Schema, Unknown};
use serde_json::{Value, json};

use super::packed::Packed;
use super::rules::Checks;
use crate::definitions::{RULES, storage_version};

/// A definition as far as its objects depend on it.
#[derive(Debug)]
pub struct Definition {
    /// Its own name, such as `widgets.example.com`.
    pub name: String,
    /// Its uid: another one of the same name has other objects.
    pub uid: String,
    /// Which of its specs this is.
    pub generation: i64,
    /// The revision in which it was read.
    pub revision: u64,
    /// What was written after this revision is as this definition wants it.
    pub since: u64,
    /// Whether it is being deleted, with all its objects.
    pub is_ending: bool,
    /// The webhook that converts between its versions, as JSON, if it has one.
    pub webhook: Option<Box<str>>,
    stored: String,
    versions: Vec<Version>,
}

#[derive(Debug)]
struct Version {
    api_version: String,
    /// The schema as JSON.
    json: Packed,
    has_rules: bool,
    read: Mutex<Option<Arc<Schema>>>,
    rules: Mutex<Option<Arc<Checks>>>,
    /// Whether somebody has asked for it since [`Definition::forget_unused`].
    is_used: AtomicBool,
}

impl Definition {
    /// Reads a definition. `before` is an earlier state of it.
    #[must_use]
    pub(super) fn read(of: &Object, revision: u64, before: Option<&Self>) -> Self {
        let group = object::text(of, &["spec", "group"]);
        let generation = object::number(of, &["metadata", "generation"]).unwrap_or(0);
        let uid = object::uid(of).to_owned();
        let is_same = |old: &&Self| old.uid == uid && old.generation == generation;
        let versions = objects(of, &["spec", "versions"]).map(|version| {
            let nothing = json!({});
            let schema = object::at(version, &["schema", "openAPIV3Schema"]).unwrap_or(&nothing);
            let text = schema.to_string();
            Version {
                api_version: format!("{group}/{}", object::text(version, &["name"])),
                json: Packed::new(&text),
                has_rules: text.contains(RULES),
                read: Mutex::default(),
                rules: Mutex::default(),
                is_used: AtomicBool::new(false),
            }
        });
        Self {
            name: object::name(of).to_owned(),
            generation,
            revision,
            since: before.filter(is_same).map_or(revision, |old| old.since),
            is_ending: object::is_deleting(of),
            webhook: object::at(of, &["spec", "conversion", "webhook"])
                .filter(|_| object::text(of, &["spec", "conversion", "strategy"]) == "Webhook")
                .map(|webhook| webhook.to_string().into()),
            stored: format!("{group}/{}", storage_version(of)),
            versions: versions.collect(),
            uid,
        }
    }

    /// Whether a definition says the same of its objects.
    #[must_use]
    pub fn is_still(&self, of: &Object) -> bool {
        let generation = object::number(of, &["metadata", "generation"]).unwrap_or(0);
        object::uid(of) == self.uid && (generation == self.generation || object::is_deleting(of))
    }

    /// Whether another state of a definition says the same of its objects.
    #[must_use]
    pub fn says_what(&self, other: &Self) -> bool {
        self.uid == other.uid && self.generation == other.generation
    }

    /// The version in which objects are stored.
    #[must_use]
    pub fn stored(&self) -> &str {
        &self.stored
    }

    /// The schema of a version, as JSON.
    #[must_use]
    pub fn schema_json(&self, api_version: &str) -> Value {
        let found = self.versions.iter().find(|version| version.api_version == api_version);
        found.map_or_else(|| json!({}), |version| version.json.unpack())
    }

    /// The schema of a version; one that is none knows nothing.
    pub(super) fn schema(&self, api_version: &str) -> Arc<Schema> {
        let Some(version) = self.versions.iter().find(|it| it.api_version == api_version) else {
            return Arc::default();
        };
        version.is_used.store(true, Ordering::Relaxed);
        let mut read = version.read.lock().unwrap_or_else(PoisonError::into_inner);
        let make = || Arc::new(Schema::read(&version.json.unpack()));
        Arc::clone(read.get_or_insert_with(make))
    }

    /// The rules of a version.
    pub(super) fn rules(&self, api_version: &str) -> Arc<Checks> {
        let Some(version) = self.versions.iter().find(|it| it.api_version == api_version) else {
            return Arc::default();
        };
        let mut rules = version.rules.lock().unwrap_or_else(PoisonError::into_inner);
        let make = || {
            if !version.has_rules {
                return Arc::default();
            }
            Arc::new(Checks::read(&version.json.unpack()))
        };
        Arc::clone(rules.get_or_insert_with(make))
    }

    /// Forgets schemas that nobody has asked for since the last call.
    pub fn forget_unused(&self) {
        for version in &self.versions {
            if !version.is_used.swap(false, Ordering::Relaxed) {
                *version.read.lock().unwrap_or_else(PoisonError::into_inner) = None;
                *version.rules.lock().unwrap_or_else(PoisonError::into_inner) = None;
            }
        }
    }

    /// Takes away what the schema of a version does not know. The answer are the paths of that.
    pub fn settle(&self, api_version: &str, object: &mut Object) -> Vec<String> {
        let schema = self.schema(api_version);
        let mut unknown = Unknown::default();
        schema.prune(object, &mut unknown);
        schema.drop_nulls(object);
        unknown.into_paths()
    }

    /// Prunes an object and fills in defaults, by the schema of its own version. An object of a version that this
    /// state of the definition does not know yet stays as it is.
    pub fn complete(&self, object: &mut Object) {
        let own = object::text(object, &["apiVersion"]).to_owned();
        if self.versions.iter().any(|version| version.api_version == own) {
            self.settle(&own, object);
            self.schema(&own).fill_in(object);
        }
    }

    /// Turns a stored object into one of a version, where no webhook converts.
    pub(super) fn read_stored(&self, api_version: &str, object: &mut Object) {
        self.complete(object);
        if object::text(object, &["apiVersion"]) != api_version {
            object.insert("apiVersion".to_owned(), api_version.into());
            self.settle(api_version, object);
        }
    }
}

/// Brings the metadata of an object into their form. The answer are the paths of what was not known.
///
/// # Errors
/// Go's text if something is of another type.
pub(crate) fn settle_metadata(object: &mut Object) -> Result<Vec<String>, String> {
    let Some(metadata) = object.get_mut("metadata") else { return Ok(Vec::new()) };
    let Some(id) = types().named("meta.v1.ObjectMeta") else { return Ok(Vec::new()) };
    let mut members = match metadata.take() {
        Value::Object(members) => members,
        Value::Null => Object::new(),
        other => {
            let of = object::type_name(&other);
            return Err(format!("json: cannot unmarshal {of} into Go value of type v1.ObjectMeta"));
        }
    };
    let unknown = decode::check(id, &mut members)?;
    *metadata = members.into();
    Ok(unknown.iter().map(|one| format!("metadata.{}", one.path())).collect())
}

//! `scale`: the number of replicas, by itself, so that autoscalers need to know nothing else.

use kstore_kinds::Kind;
use kstore_kinds::custom::Custom;
use kstore_objects::field::{FieldErrors, Path};
use kstore_objects::object::{self, Object};
use kstore_objects::selector::labels;
use kstore_objects::status::Status;
use kstore_ownership::Apply;
use serde_json::{Value, json};

use super::admit::Step;
use super::apply::{Wish, refused};
use super::update::{Edit, Make, Part};
use super::{Call, Noted, Registry, metadata};
use crate::auth::lookup::Answer;
use crate::managers;

impl Registry {
    /// The Scale of an object.
    pub(crate) async fn scale(&self, call: &Call<'_>) -> Answer<Object> {
        scale_of(call.kind, &self.get(call).await?)
    }

    /// Changes the number of replicas by what `make` makes of the Scale.
    pub(crate) async fn change_scale(
        &self,
        call: &Call<'_>,
        mut make: impl FnMut(&Object) -> Answer<Object> + Send,
    ) -> Answer<Object> {
        let now = metadata::timestamp(self.now());
        self.rescale(call, |old| {
            let mut new = make(old)?;
            if let Noted::Manager(manager) = call.noted {
                managers::scale::tracker().updated(Some(old), &mut new, manager, &now);
            }
            Ok(new)
        })
        .await
    }

    /// Makes a Scale what somebody wants of it.
    pub(crate) async fn apply_scale(&self, call: &Call<'_>, wish: &Wish<'_>) -> Answer<Object> {
        let now = metadata::timestamp(self.now());
        let apply = Apply { manager: wish.manager, force: wish.force, now: &now };
        self.rescale(call, |old| {
            managers::scale::tracker().applied(Some(old), &wish.object, &apply).map_err(refused)
        })
        .await
    }

    /// Makes a Scale another, and its object fit it.
    async fn rescale(
        &self,
        call: &Call<'_>,
        mut make: impl FnMut(&Object) -> Answer<Object> + Send,
    ) -> Answer<Object> {
        let own = Call { noted: Noted::Nobody, is_admitted: true, ..*call };
        scale_of(call.kind, &self.edit(&own, Part::Main, Edit::Scale(call, &mut make)).await?)
    }

    /// An object with what `make` and admission make of its Scale.
    pub(super) async fn scaled(
        &self,
        call: &Call<'_>,
        old: &Object,
        make: Make<'_>,
    ) -> Answer<Object> {
        let before = scale_of(call.kind, old)?;
        let mut scale = make(&before)?;
        call.place(&mut scale)?;
        self.admit(call, Step::Mutate, Some(&mut scale), Some(&before)).await?;
        check(call, &scale)?;
        let mut new = old.clone();
        match object::text(&scale, &["metadata", "resourceVersion"]) {
            // Also for kinds whose own updates must name a version.
            "" => {}
            version => object::set(&mut new, &["metadata", "resourceVersion"], version),
        }
        match managers::scale::to_object(call.kind, old, &scale) {
            Some(entries) => object::set(&mut new, &["metadata", "managedFields"], entries),
            None => drop(object::remove(&mut new, &["metadata", "managedFields"])),
        }
        let replicas = object::number(&scale, &["spec", "replicas"]).unwrap_or(0);
        object::set(&mut new, &Place::of(call.kind).wanted, replicas);
        // Validation sees the Scale that will be, not what else the client wrote into its own.
        let mut after = scale_of(call.kind, &new)?;
        self.admit(call, Step::Validate, Some(&mut after), Some(&before)).await?;
        Ok(new)
    }
}

fn check(call: &Call<'_>, scale: &Object) -> Answer<()> {
    let replicas = object::number(scale, &["spec", "replicas"]).unwrap_or(0);
    if replicas >= 0 {
        return Ok(());
    }
    let mut errors = FieldErrors::default();
    let path = Path::new("spec.replicas");
    errors.invalid(&path, replicas, "must be greater than or equal to 0");
    Err(Box::new(Status::invalid("autoscaling", "Scale", call.name, &errors)))
}

/// Where objects have what their Scale shows.
struct Place<'a> {
    wanted: Vec<&'a str>,
    is: Vec<&'a str>,
    /// The selector as a text, for those that have it as one.
    selector: Option<Vec<&'a str>>,
}

impl<'a> Place<'a> {
    fn of(kind: &'a Kind) -> Self {
        let path = |names: &'a [String]| names.iter().map(String::as_str).collect();
        match kind.custom().and_then(Custom::scale) {
            Some(scale) => Self {
                wanted: path(&scale.wanted),
                is: path(&scale.is),
                selector: Some(path(&scale.selector)),
            },
            None => Self {
                wanted: vec!["spec", "replicas"],
                is: vec!["status", "replicas"],
                selector: None,
            },
        }
    }
}

fn scale_of(kind: &Kind, object: &Object) -> Answer<Object> {
    let place = Place::of(kind);
    let mut metadata = Object::new();
    for name in ["name", "namespace", "uid", "resourceVersion", "creationTimestamp"] {
        if let Some(value) = object::at(object, &["metadata", name]) {
            metadata.insert(name.to_owned(), value.clone());
        }
    }
    if let Some(entries) = managers::scale::to_scale(kind, object) {
        metadata.insert("managedFields".to_owned(), entries);
    }
    let mut spec = Object::new();
    let wanted = object::number(object, &place.wanted);
    if wanted.is_none() && kind.custom().is_some() {
        let path = place.wanted.join(".");
        let why = format!("the spec replicas field \".{path}\" does not exist");
        return Err(Box::new(Status::internal(why)));
    }
    if let Some(replicas) = wanted.filter(|count| *count != 0) {
        spec.insert("replicas".to_owned(), Value::from(replicas));
    }
    let mut status = Object::new();
    let replicas = object::number(object, &place.is).unwrap_or(0);
    status.insert("replicas".to_owned(), Value::from(replicas));
    let wanted = object::at(object, &["spec", "selector"]);
    // Replication controllers select by labels alone.
    let by_labels = json!({"matchLabels": wanted});
    let is_old = object::text(object, &["kind"]) == "ReplicationController";
    let wanted = if is_old { Some(&by_labels) } else { wanted };
    if let Some(path) = &place.selector {
        let selector = if path.is_empty() { "" } else { object::text(object, path) };
        if !selector.is_empty() {
            status.insert("selector".to_owned(), Value::from(selector));
        }
    } else if let Ok(selector) = labels::Selector::from_object(wanted) {
        status.insert("selector".to_owned(), Value::from(selector.to_string()));
    }
    let mut scale = Object::new();
    scale.insert("kind".to_owned(), json!("Scale"));
    scale.insert("apiVersion".to_owned(), json!("autoscaling/v1"));
    scale.insert("metadata".to_owned(), Value::Object(metadata));
    scale.insert("spec".to_owned(), Value::Object(spec));
    scale.insert("status".to_owned(), Value::Object(status));
    Ok(scale)
}

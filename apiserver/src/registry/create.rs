//! Create: a new object, if there is none of its name.

use kstore_kinds::{Kind, meta};
use kstore_objects::field::FieldErrors;
use kstore_objects::object::{self, Object};
use kstore_objects::status::{Resource, Status};
use serde_json::{Value, json};

use super::admit::Step;
use super::{ATTEMPTS, Call, DryRun, Registry, failure, metadata, stored};
use crate::auth::User;
use crate::auth::lookup::Answer;
use crate::storage::{Condition, Freshness, Guarded, Written};

/// How often a generated name is made anew when it is taken (upstream's number).
const NAMES: usize = 8;

impl Registry {
    /// Creates an object; the answer is it.
    pub(crate) async fn create(&self, call: &Call<'_>, object: Object) -> Answer<Object> {
        let mut object = object;
        metadata::wipe(&mut object);
        let _turn = self.turn_for(call, object::least_bytes(&object)).await;
        call.kind.default(&mut object);
        self.note(call, None, &mut object).await;
        self.create_noted(call, object).await
    }

    /// The same, once it has its defaults and it is noted who wrote it.
    pub(super) async fn create_noted(&self, call: &Call<'_>, mut new: Object) -> Answer<Object> {
        // Before admission looks at it: nothing is made in a namespace that ends meanwhile.
        let namespace = self.namespace_stands(call).await?;
        self.admit(call, Step::Mutate, Some(&mut new), None).await?;
        call.place(&mut new)?;
        if !call.name.is_empty() {
            call.check_name(&new)?;
        }
        let mut name = object::name(&new).to_owned();
        let prefix = object::text(&new, &["metadata", "generateName"]);
        if !name.is_empty() || prefix.is_empty() {
            let made = self.create_named(call, new, namespace).await?;
            return made.ok_or_else(|| already_exists(call.kind, &name));
        }
        for _ in 0..NAMES {
            let mut named = new.clone();
            name = metadata::generate_name(prefix, &*self.random);
            object::set(&mut named, &["metadata", "name"], name.as_str());
            if let Some(made) = self.create_named(call, named, namespace.clone()).await? {
                return Ok(made);
            }
        }
        Err(already_exists(call.kind, &name))
    }

    /// Validates an object and writes it; `None` if its name is taken.
    async fn create_named(
        &self,
        call: &Call<'_>,
        mut new: Object,
        mut namespace: Option<Condition>,
    ) -> Answer<Option<Object>> {
        let kind = call.kind;
        self.prepare_new(call, &mut new);
        let unreserved = kind.has_addresses.then(|| new.clone());
        let mut reserved = self.reserve(call, &mut new, None).await?;
        self.checked(call, || check_new(kind, &new)).await?;
        kind.warnings(&new, None).into_iter().for_each(|text| call.warn(text));
        self.admit(call, Step::Validate, Some(&mut new), None).await?;
        let key = stored::key(kind, call.namespace, object::name(&new));
        let mut value = self.encode(kind, &mut new).await?;
        let mut turn = None;
        for _ in 0..ATTEMPTS {
            let mut quotas = self.charge(call, &mut new, None).await?;
            if !quotas.is_empty() && turn.is_none() {
                turn = Some(self.turns.take(call.namespace).await);
                quotas = self.charge(call, &mut new, None).await?;
            }
            if call.dry_run == DryRun::Yes {
                let got = self.storage.get(key, Freshness::Latest).await.map_err(failure)?;
                return Ok(got.stored.is_none().then_some(new));
            }
            refuse_revision(&new)?;
            let lease = self.lease_of(kind, &new).await?;
            let own = Guarded { key: key.clone(), expected: 0, value: Some(value.clone()), lease };
            let writes = [own].into_iter().chain(reserved.drain(..)).chain(quotas).collect();
            match self.write_if(call, namespace, writes).await? {
                Written::Done { revision } => {
                    object::set(&mut new, &["metadata", "resourceVersion"], revision.to_string());
                    return Ok(Some(new));
                }
                Written::Refused { current } if matches!(current[..], [Some(_), ..]) => {
                    return Ok(None);
                }
                // The namespace, a quota or an address has changed meanwhile.
                Written::Refused { .. } => namespace = self.namespace_anew(call, &mut new).await?,
            }
            if let Some(unreserved) = &unreserved {
                new.clone_from(unreserved);
                reserved = self.reserve(call, &mut new, None).await?;
                value = self.encode(kind, &mut new).await?;
            }
        }
        Err(again(kind, object::name(&new)))
    }

    /// Fills in what the server decides about a new object.
    fn prepare_new(&self, call: &Call<'_>, new: &mut Object) {
        let kind = call.kind;
        kind.default(new);
        metadata::fill_new(new, kind, self.now(), self.uuid());
        kind.prepare_create(new);
        if kind.notes_requester {
            kind.note_requester(new, requester(call.user));
        }
        kind.note_time(new, &metadata::timestamp(self.now()));
    }

    /// The guard on the namespace for another attempt, if it still takes new objects.
    async fn namespace_anew(&self, call: &Call<'_>, new: &mut Object) -> Answer<Option<Condition>> {
        // This member may be behind: the next attempt sees at least what refused the last.
        let key = stored::namespace_key(call.namespace);
        self.storage.get(key, Freshness::Latest).await.map_err(failure)?;
        let namespace = self.namespace_stands(call).await?;
        self.admit(call, Step::CheckNamespace, Some(new), None).await?;
        Ok(namespace)
    }
}

/// Upstream's storage refuses a new object that names a revision: so after validation, and not in a dry run.
fn refuse_revision(new: &Object) -> Answer<()> {
    let revision = object::text(new, &["metadata", "resourceVersion"]);
    if revision.parse::<u64>().is_ok_and(|revision| revision != 0) {
        let why = "resourceVersion should not be set on objects to be created";
        return Err(Box::new(Status::new(500, "", why)));
    }
    Ok(())
}

/// Who asks, as objects say it.
fn requester(user: &User) -> Object {
    let extra: Object =
        user.extra.iter().map(|(key, values)| (key.clone(), values.clone().into())).collect();
    let members = [
        ("username", Value::from(&*user.name)),
        ("uid", (&*user.uid).into()),
        ("groups", user.groups.clone().into()),
        ("extra", extra.into()),
    ];
    let said = members.into_iter().filter(|(_, value)| {
        *value != ""
            && *value != json!([])
            && value.as_object().is_none_or(|extra| !extra.is_empty())
    });
    said.map(|(name, value)| (name.to_owned(), value)).collect()
}

/// What is wrong with a new object.
fn check_new(kind: &Kind, new: &Object) -> Answer<()> {
    let mut errors = FieldErrors::default();
    meta::validate(new, kind, &mut errors);
    kind.validate(new, &mut errors);
    kind.validate_create(new, &mut errors);
    invalid_if(kind, new, &errors)
}

/// 422 if something is wrong.
pub(super) fn invalid_if(kind: &Kind, object: &Object, errors: &FieldErrors) -> Answer<()> {
    if errors.is_empty() {
        return Ok(());
    }
    Err(Box::new(Status::invalid(&kind.group, &kind.kind, object::name(object), errors)))
}

pub(super) fn already_exists(kind: &Kind, name: &str) -> Box<Status> {
    Box::new(Status::already_exists(kind.named(), name))
}

/// Somebody else was faster with something that this write depends on; clients try again.
pub(super) fn again(kind: &Kind, name: &str) -> Box<Status> {
    let Resource { group, name: resource } = kind.named();
    let resource = Resource { group, name: resource };
    let why = "what the write depends on has changed meanwhile; please try again";
    Box::new(Status::conflict(resource, name, why))
}

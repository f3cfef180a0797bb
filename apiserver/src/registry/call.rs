//! One request as the registry sees it: who asks, about which object, and how.

use std::sync::{Arc, LazyLock, Mutex, PoisonError};

use bytes::Bytes;
use kstore_kinds::Kind;
use kstore_objects::object::{self, Object};
use kstore_objects::status::Status;

use super::stored;
use crate::auth::lookup::Answer;
use crate::auth::{Attributes, MASTERS, User};

/// One request, as the registry sees it.
#[derive(Clone, Copy)]
pub(crate) struct Call<'a> {
    pub(crate) user: &'a User,
    pub(crate) kind: &'a Arc<Kind>,
    /// The part of it; empty for the thing itself.
    pub(crate) subresource: &'a str,
    /// Empty for objects of the cluster.
    pub(crate) namespace: &'a str,
    /// Empty for a create or a collection.
    pub(crate) name: &'a str,
    /// Whether admission has seen what the client sent, and what follows is the server's own work.
    pub(crate) is_admitted: bool,
    /// Whether all shall be done but the write.
    pub(crate) dry_run: DryRun,
    /// What the client shall be warned of, if there is a client.
    pub(crate) warnings: Option<&'a Mutex<Vec<String>>>,
    /// The options of the request, as webhooks and policies see them.
    pub(crate) options: Option<&'a Object>,
    /// Who is noted as the writer of what it changes.
    pub(crate) noted: Noted<'a>,
}

/// Who is noted as the writer of fields.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Noted<'a> {
    /// The manager of this name.
    Manager(&'a str),
    /// Nobody, or whoever makes the object sees to it.
    Nobody,
}

/// Whether a write happens.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum DryRun {
    /// It does.
    No,
    /// All but it.
    Yes,
}

impl<'a> Call<'a> {
    /// A write that the server makes itself.
    pub(crate) fn of_server(kind: &'a Arc<Kind>, namespace: &'a str, name: &'a str) -> Self {
        static SERVER: LazyLock<User> = LazyLock::new(|| User {
            name: "system:apiserver".to_owned(),
            groups: vec![MASTERS.to_owned()],
            ..User::default()
        });
        Self {
            user: &SERVER,
            kind,
            subresource: "",
            namespace,
            name,
            is_admitted: false,
            dry_run: DryRun::No,
            warnings: None,
            options: None,
            noted: Noted::Nobody,
        }
    }

    /// Warns the client, once of the same, however often a write is tried.
    pub(crate) fn warn(&self, text: String) {
        let Some(warnings) = self.warnings else { return };
        let mut warnings = warnings.lock().unwrap_or_else(PoisonError::into_inner);
        if !warnings.contains(&text) {
            warnings.push(text);
        }
    }

    /// An object that does not say its namespace lies where the path says.
    pub(crate) fn place(&self, object: &mut Object) -> Answer<()> {
        let said = object::namespace(object);
        if said.is_empty() {
            if self.kind.is_namespaced() {
                object::set(object, &["metadata", "namespace"], self.namespace);
            }
            return Ok(());
        }
        if said != self.namespace {
            let why = if self.kind.is_namespaced() {
                "the namespace of the provided object does not match the namespace sent on the request"
            } else {
                object::remove(object, &["metadata", "namespace"]);
                return Ok(());
            };
            return Err(Box::new(Status::bad_request(why)));
        }
        Ok(())
    }

    /// An object must have the name that the path says.
    pub(crate) fn check_name(&self, object: &Object) -> Answer<()> {
        let said = object::name(object);
        if said == self.name {
            return Ok(());
        }
        let why = if said.is_empty() {
            "name must be provided".to_owned()
        } else {
            format!(
                "the name of the object ({said}) does not match the name on the URL ({})",
                self.name
            )
        };
        Err(Box::new(Status::bad_request(why)))
    }

    pub(super) fn key(&self) -> Bytes {
        stored::key(self.kind, self.namespace, self.name)
    }

    pub(super) fn not_found(&self) -> Box<Status> {
        Box::new(Status::not_found(self.kind.named(), self.name))
    }

    /// 409: the object is not the one that is meant, but another of its name.
    pub(crate) fn of_another_uid(&self, asked: &str, real: &str) -> Box<Status> {
        let key = String::from_utf8_lossy(&self.key()).into_owned();
        let why = format!(
            "StorageError: invalid object, Code: 4, Key: {key}, ResourceVersion: 0, \
             AdditionalErrorMsg: Precondition failed: UID in precondition: {asked}, UID in object \
             meta: {real}"
        );
        Box::new(Status::conflict(self.kind.named(), self.name, &why))
    }

    /// What authorisation is asked about a verb.
    pub(super) fn attributes(&self, verb: &str) -> Attributes {
        Attributes {
            verb: verb.to_owned(),
            is_resource: true,
            group: self.kind.group.to_string(),
            version: self.kind.version.to_string(),
            resource: self.kind.resource.to_string(),
            subresource: self.subresource.to_owned(),
            namespace: self.namespace.to_owned(),
            name: self.name.to_owned(),
            ..Attributes::default()
        }
    }

    pub(super) fn modified(&self) -> Box<Status> {
        Box::new(Status::modified(self.kind.named(), self.name))
    }
}

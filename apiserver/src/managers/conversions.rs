//! Conversions by webhook for the tracker of fields, which is pure and cannot wait for one.
//!
//! The tracker runs against the conversions that are known. If it asks for another, that run is thrown away, the
//! webhook is called, and it runs again.

use std::sync::OnceLock;

use kstore_objects::object::Object;
use kstore_ownership::{Inconvertible, Tracker, Type, Versions};

use super::Tracked;

/// An object, and the API version that it is wanted in.
pub(crate) type Wanted = (Object, String);

/// The conversions of one write.
pub(crate) struct Conversions<'a> {
    tracked: &'a Tracked,
    known: Vec<(Wanted, Object)>,
    missing: OnceLock<Wanted>,
}

impl<'a> Conversions<'a> {
    pub(crate) fn new(tracked: &'a Tracked) -> Self {
        Self { tracked, known: Vec::new(), missing: OnceLock::new() }
    }

    pub(crate) fn tracker(&self) -> Tracker<'_> {
        Tracker { versions: self, ..self.tracked.tracker() }
    }

    /// The first conversion that the last run lacked.
    pub(crate) fn take_missing(&mut self) -> Option<Wanted> {
        self.missing.take()
    }

    pub(crate) fn add(&mut self, wanted: Wanted, converted: Object) {
        self.known.push((wanted, converted));
    }
}

impl Versions for Conversions<'_> {
    fn type_in(&self, api_version: &str) -> Option<Type> {
        self.tracked.type_in(api_version)
    }

    fn convert(&self, object: &Object, api_version: &str) -> Result<Object, Inconvertible> {
        // The tracker's stand-in for an object that does not exist yet is not shown to a webhook.
        if object.keys().all(|member| member == "apiVersion" || member == "kind") {
            let mut empty = object.clone();
            empty.insert("apiVersion".to_owned(), api_version.into());
            return Ok(empty);
        }
        let found = self.known.iter().find(|((from, to), _)| to == api_version && from == object);
        found.map(|(_, converted)| converted.clone()).ok_or_else(|| {
            self.missing.get_or_init(|| (object.clone(), api_version.to_owned()));
            Inconvertible::Failed("the conversion webhook has not been called yet".to_owned())
        })
    }
}

//! Objects from one version of their resource into another, by the kind's own rules or by its conversion webhook.
//!
//! Lists, watches and tables work on stored bytes and cannot wait for a webhook. So bytes of a kind with a webhook are
//! replaced, right after they are read, by the bytes that the object would have in the version that was asked for.
//!
//! ```text
//!   store ─► defaults of the stored version ─► webhook ─► pruned ─► bytes ─► selectors, splices, tables
//!   write ─► webhook ─► pruned ─► bytes to store ─► webhook, for the answer ─► store
//! ```
//!
//! Invariant: a failed conversion fails the request before anything is written.

mod webhook;

use std::sync::Arc;

use bytes::Bytes;
use kstore_kinds::Kind;
use kstore_kinds::custom::Definition;
use kstore_objects::object::{self, Object};
use kstore_objects::status::Status;

use super::cache::Form;
use super::splice::Head;
use super::{Registry, object_of, stored};
use crate::auth::lookup::Answer;
use crate::storage::Stored;

pub(crate) use webhook::Converters;

/// So many objects of a list go to a webhook in one review.
const BATCH: usize = 200;

impl Registry {
    /// An object of one version of a resource in another.
    pub(super) async fn convert(&self, from: &Kind, to: &Kind, object: &Object) -> Answer<Object> {
        match from.converted_by_webhook() {
            Some(definition) => {
                self.convert_one(definition, object.clone(), &to.api_version()).await
            }
            None => Ok(from.convert(object, to)),
        }
    }

    /// The object of some stored bytes, in the version of a kind.
    pub(crate) async fn decode(&self, kind: &Kind, value: &[u8], revision: u64) -> Answer<Object> {
        let Some(definition) = kind.converted_by_webhook() else {
            return object_of(kind, value, revision);
        };
        let object = as_written(definition, value, revision)?;
        self.convert_one(definition, object, &kind.api_version()).await
    }

    /// The bytes to store for an object, which becomes what a read of them gives.
    pub(super) async fn encode(&self, kind: &Kind, object: &mut Object) -> Answer<Bytes> {
        let is_other = |definition: &&Definition| definition.stored() != kind.api_version();
        let Some(definition) = kind.converted_by_webhook().filter(is_other) else {
            return stored::encode(&kind.as_stored(object));
        };
        let mut converted =
            self.convert_one(definition, object.clone(), definition.stored()).await?;
        definition.complete(&mut converted);
        let value = stored::encode(&converted)?;
        *object = self.convert_one(definition, converted, &kind.api_version()).await?;
        Ok(value)
    }

    /// Stored bytes as they would be in the version of a kind, if that takes a webhook.
    pub(crate) async fn converted(
        &self,
        kind: &Kind,
        value: Bytes,
        revision: u64,
    ) -> Answer<Bytes> {
        if kind.converted_by_webhook().is_none() {
            return Ok(value);
        }
        let converted = stored::encode(&self.decode(kind, &value, revision).await?)?;
        // Feeds keep both: equal bytes are shared.
        Ok(if converted == value { value } else { converted })
    }

    /// The same for the items of a list. Each revision of an object is converted once while the cache holds it.
    pub(super) async fn convert_all(&self, kind: &Arc<Kind>, items: &mut [Stored]) -> Answer<()> {
        let Some(definition) = kind.converted_by_webhook() else { return Ok(()) };
        let head = Head::of(kind);
        let cached = self.forms.first(kind, Form::Converted, items, usize::MAX);
        let mut missing = Vec::new();
        for (item, cached) in items.iter_mut().zip(cached) {
            match cached {
                Some(value) => item.value = value,
                None if head.fits(&item.value) && item.mod_revision > definition.since => {}
                None => missing.push(item),
            }
        }
        for batch in missing.chunks_mut(BATCH) {
            let mut objects = Vec::with_capacity(batch.len());
            for item in batch.iter() {
                objects.push(as_written(definition, &item.value, item.mod_revision)?);
            }
            self.convert_each(definition, &mut objects, &kind.api_version()).await?;
            for (item, object) in batch.iter_mut().zip(&objects) {
                item.value = stored::encode(object)?;
                self.forms.put(kind, Form::Converted, item, item.value.clone());
            }
        }
        Ok(())
    }

    /// A custom object in a version, by the webhook of its definition.
    pub(super) async fn convert_one(
        &self,
        definition: &Definition,
        mut object: Object,
        api_version: &str,
    ) -> Answer<Object> {
        Box::pin(self.convert_each(definition, std::slice::from_mut(&mut object), api_version))
            .await?;
        Ok(object)
    }

    async fn convert_each(
        &self,
        definition: &Definition,
        objects: &mut [Object],
        api_version: &str,
    ) -> Answer<()> {
        let mut others: Vec<&mut Object> = objects.iter_mut().collect();
        others.retain(|object| object::text(object, &["apiVersion"]) != api_version);
        let Some(first) = others.first() else { return Ok(()) };
        let [from, kind] = ["apiVersion", "kind"].map(|member| object::text(first, &[member]));
        let subject = format!("conversion webhook for {from}, Kind={kind}");
        let converter = self.converters.of(definition);
        let converted = converter.convert(self, self.uuid(), &mut others, api_version).await;
        // Upstream gives no reason here.
        converted.map_err(|what| Status::new(500, "", format!("{subject} {what}")))?;
        for object in others {
            definition.settle(api_version, object);
        }
        Ok(())
    }
}

/// A stored object in the version in which it was written, with that version's defaults of today.
fn as_written(definition: &Definition, value: &[u8], revision: u64) -> Answer<Object> {
    let mut object = stored::decode(value, revision)?;
    definition.complete(&mut object);
    Ok(object)
}

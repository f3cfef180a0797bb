//! Keys and bytes: where an object lies in the store, and what its bytes are.
//!
//! ```text
//!   /registry/<stored_under>/[<namespace>/]<name>       upstream's layout, which stock servers read
//!   {"kind":…,"apiVersion":…,"metadata":{…},…}          as upstream's JSON codec writes it
//! ```
//!
//! The resourceVersion is not in the bytes: it is the revision that wrote them.

use bytes::Bytes;
use kstore_kinds::Kind;
use kstore_objects::object::{self, Object};
use kstore_objects::raw::{Wanted, sketch};
use kstore_objects::schema;
use kstore_objects::status::Status;
use serde_json::Value;

use crate::auth::lookup::Answer;

/// Under which everything lies.
const ROOT: &str = "/registry/";

/// What upstream's protobuf values begin with.
const PROTOBUF_MAGIC: &[u8] = b"k8s\0";

/// The key of an object.
pub(crate) fn key(kind: &Kind, namespace: &str, name: &str) -> Bytes {
    let mut key = prefix(kind, namespace);
    key.push_str(name);
    Bytes::from(key)
}

/// The key of a namespace itself.
pub(crate) fn namespace_key(name: &str) -> Bytes {
    Bytes::from(format!("{ROOT}namespaces/{name}"))
}

/// What the keys of a kind's objects begin with, in one namespace or (if empty) in all.
pub(crate) fn prefix(kind: &Kind, namespace: &str) -> String {
    let mut key = format!("{ROOT}{}/", kind.stored_under);
    if kind.is_namespaced() && !namespace.is_empty() {
        key.push_str(namespace);
        key.push('/');
    }
    key
}

/// The first key behind all that begin with `prefix`.
pub(crate) fn behind(prefix: &str) -> Bytes {
    let mut bytes = prefix.as_bytes().to_vec();
    // Prefixes end in a slash, which has a successor.
    if let Some(last) = bytes.last_mut() {
        *last += 1;
    }
    Bytes::from(bytes)
}

/// What a look at the bytes finds first.
const FIRST: [&str; 3] = ["kind", "apiVersion", "metadata"];

/// Where definitions of custom resources are stored.
pub(crate) const DEFINITIONS: &str = "/registry/apiextensions.k8s.io/customresourcedefinitions/";

/// Where one of them is stored.
pub(crate) fn definition_key(name: &str) -> Bytes {
    Bytes::from(format!("{DEFINITIONS}{name}"))
}

/// The bytes of an object, with kind, apiVersion and metadata first, where a splice finds them at once. Its
/// resourceVersion stays out.
pub(crate) fn encode(object: &Object) -> Answer<Bytes> {
    let mut out = Vec::with_capacity(1024);
    let first = FIRST.iter().filter_map(|name| object.get_key_value(*name));
    let others = object.iter().filter(|(name, _)| !FIRST.contains(&name.as_str()));
    let written = members(&mut out, first.chain(others), |out, name, value| match value {
        Value::Object(metadata) if name == "metadata" => {
            let stays = |(name, _): &(&String, _)| !OWN.contains(&name.as_str());
            members(out, metadata.iter().filter(stays), |out, _, value| {
                serde_json::to_writer(out, value)
            })
        }
        value => serde_json::to_writer(out, value),
    });
    written.map_err(|why| Box::new(Status::internal(why)))?;
    Ok(Bytes::from(out))
}

/// What of the metadata follows from where the object lies and which revision wrote it.
const OWN: [&str; 2] = ["resourceVersion", "selfLink"];

/// An object of these members.
fn members<'a>(
    out: &mut Vec<u8>,
    all: impl Iterator<Item = (&'a String, &'a Value)>,
    mut write: impl FnMut(&mut Vec<u8>, &str, &Value) -> serde_json::Result<()>,
) -> serde_json::Result<()> {
    let mut before = b'{';
    for (name, value) in all {
        out.push(before);
        before = b',';
        serde_json::to_writer(&mut *out, name)?;
        out.push(b':');
        write(out, name, value)?;
    }
    if before == b'{' {
        out.push(b'{');
    }
    out.push(b'}');
    Ok(())
}

/// Whether stored bytes are of the version in which their kind is written today. Only definitions change that.
pub(crate) fn is_in_storage_version(kind: &Kind, bytes: &[u8]) -> bool {
    let Some(custom) = kind.custom() else { return true };
    let head = sketch(bytes, &Wanted::of(["apiVersion"]));
    head.is_ok_and(|head| object::text(&head, &["apiVersion"]) == custom.definition.stored())
}

/// The object of some bytes, with the revision that wrote them.
pub(crate) fn decode(bytes: &[u8], revision: u64) -> Answer<Object> {
    let mut object = if bytes.starts_with(PROTOBUF_MAGIC) {
        schema::proto::decode_object(bytes).map_err(|why| Box::new(Status::internal(why)))?
    } else {
        match serde_json::from_slice(bytes) {
            Ok(Value::Object(object)) => object,
            Ok(_) => {
                return Err(Box::new(Status::internal("a stored object is no JSON object")));
            }
            Err(why) => return Err(Box::new(Status::internal(format!("a stored object: {why}")))),
        }
    };
    object::set(&mut object, &["metadata", "resourceVersion"], revision.to_string());
    Ok(object)
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_end_of_a_prefix_is_behind_all_its_keys() {
        let end = super::behind("/registry/pods/a/");
        assert!(end.as_ref() > b"/registry/pods/a/zzz".as_slice());
        assert!(end.as_ref() < b"/registry/pods/b/".as_slice());
    }
}

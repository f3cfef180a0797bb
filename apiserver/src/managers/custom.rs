//! The types of custom resources: how the values of each version merge.
//!
//! ```text
//!   a type's number:   bit 60 ─┬─ set ─► a node of the schemas    else ─► the table (metadata are the same for all)
//! ```

use std::sync::Arc;

use kstore_kinds::Kind;
use kstore_objects::schema::types;
use kstore_ownership::{OpenApi, Schema, Shape, Type};
use serde_json::{Map, Value, json};

use super::types::{Table, type_of};

const OWN: u64 = 1 << 60;
const METADATA: &str = "metadata";

/// The types of a custom resource in all its versions.
pub(super) struct Custom {
    own: OpenApi,
    /// What stands for metadata among them.
    metadata: Option<Type>,
}

impl Custom {
    /// Those of some versions of one resource; `None` if it is built in.
    pub(super) fn of(versions: &[Arc<Kind>]) -> Option<Self> {
        let mut definitions = Map::new();
        definitions.insert(METADATA.to_owned(), json!({"type": "object"}));
        for kind in versions {
            let definition = &kind.custom()?.definition;
            let mut schema = definition.schema_json(&kind.api_version());
            complete(&mut schema, Level::Root);
            definitions.insert(kind.api_version(), schema);
        }
        let own = OpenApi::read(&definitions);
        Some(Self { metadata: own.named(METADATA), own })
    }

    /// The type of the objects of a version.
    pub(super) fn named(&self, api_version: &str) -> Option<Type> {
        self.own.named(api_version).map(|of| self.raised(of))
    }

    /// A type of the schemas as others name it.
    fn raised(&self, of: Type) -> Type {
        match of {
            Type::DEDUCED | Type::UNTYPED => of,
            of if Some(of) == self.metadata => {
                types().named("meta.v1.ObjectMeta").map_or(Type::DEDUCED, type_of)
            }
            Type(number) => Type(number | OWN),
        }
    }
}

/// What a type is in the schemas, if it is one of theirs.
fn own(of: Type) -> Option<Type> {
    (of.0 & OWN != 0).then_some(Type(of.0 & !OWN))
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Level {
    Root,
    Below,
}

/// Puts in what every object has, here and where one is embedded.
fn complete(schema: &mut Value, level: Level) {
    let Some(members) = schema.as_object_mut() else { return };
    for (name, value) in members.iter_mut() {
        match (name.as_str(), value) {
            ("properties", Value::Object(all)) => {
                all.values_mut().for_each(|one| complete(one, Level::Below));
            }
            ("items" | "additionalProperties", one) => complete(one, Level::Below),
            _ => {}
        }
    }
    if level == Level::Root || members.get("x-kubernetes-embedded-resource") == Some(&true.into()) {
        let properties = members.entry("properties").or_insert_with(|| json!({}));
        properties["apiVersion"] = json!({"type": "string"});
        properties["kind"] = json!({"type": "string"});
        properties[METADATA] = json!({"$ref": format!("#/{METADATA}")});
    }
}

impl Schema for Custom {
    fn shape(&self, of: Type) -> Option<Shape> {
        let Some(of) = own(of) else { return Table.shape(of) };
        let mut shape = self.own.shape(of)?;
        if let Some(list) = &mut shape.list {
            list.items = self.raised(list.items);
        }
        if let Some(map) = &mut shape.map {
            map.others = map.others.map(|of| self.raised(of));
        }
        Some(shape)
    }

    fn member(&self, of: Type, name: &str) -> Option<Type> {
        match own(of) {
            Some(of) => self.own.member(of, name).map(|of| self.raised(of)),
            None => Table.member(of, name),
        }
    }

    fn key(&self, of: Type, at: usize) -> Option<&str> {
        own(of).map_or_else(|| Table.key(of, at), |of| self.own.key(of, at))
    }

    fn key_default(&self, of: Type, name: &str) -> Option<Value> {
        match own(of) {
            Some(of) => self.own.key_default(of, name),
            None => Table.key_default(of, name),
        }
    }
}

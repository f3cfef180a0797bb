//! The atomic lists, maps and structs that a patch sets. Merging it would replace them as a whole.

use serde_json::Value;

use crate::Object;
use crate::schema::{Items, Schema, Type, declared, shape_of};

/// Their paths, such as `.spec.containers[0].args`. Like upstream, it looks into declared fields only.
pub(crate) fn atomics(schema: &dyn Schema, of: Type, patch: &Object) -> Vec<String> {
    let mut found = Vec::new();
    in_members(schema, of, patch, "", &mut found);
    found
}

fn in_members(
    schema: &dyn Schema,
    of: Type,
    members: &Object,
    path: &str,
    found: &mut Vec<String>,
) {
    if shape_of(schema, of).and_then(|shape| shape.map).is_some_and(|map| map.atomic) {
        found.push(path.to_owned());
    }
    for (name, value) in members {
        if let Some(of) = declared(schema, of, name) {
            in_value(schema, of, value, &format!("{path}.{name}"), found);
        }
    }
}

fn in_value(schema: &dyn Schema, of: Type, value: &Value, path: &str, found: &mut Vec<String>) {
    match (value, shape_of(schema, of).and_then(|shape| shape.list)) {
        (Value::Object(members), _) => in_members(schema, of, members, path, found),
        (Value::Array(items), Some(list)) => {
            if list.merge == Items::Atomic {
                found.push(path.to_owned());
            }
            for (index, item) in items.iter().enumerate() {
                in_value(schema, list.items, item, &format!("{path}[{index}]"), found);
            }
        }
        _ => {}
    }
}

//! Kubernetes objects as plain structs, for whoever decides about them.
//!
//! A struct has the fields that some agent reads or sets, under upstream's names. All others stay
//! in `rest` as the JSON text that they came in, so that an object is written back whole, fields of
//! newer releases included, and a pod of 5 KB costs little more than that in memory.
//!
//! ```text
//!   JSON text ──► json::parse ──► Pod { metadata, spec, status, rest } ──► json::text ──► JSON text
//! ```
//!
//! Reading and writing is done by a few functions that see a struct as a list of fields
//! (`record::Record`). They are compiled once, here. Code that is generic over each type and each
//! reader, as serde's derives make it, would be most of what the agents compile to.
//!
//! To add a field: its name, type and JSON name in the struct. To add a kind: a struct with
//! `metadata`, declared by `object!`.

mod field;
mod record;

pub mod admission;
pub mod apps;
pub mod autoscaling;
pub mod batch;
pub mod certificates;
pub mod cidr;
pub mod coordination;
pub mod core;
pub mod discovery;
pub mod gated;
pub mod json;
pub mod meta;
pub mod metrics;
pub mod networking;
pub mod policy;
pub mod rbac;
pub mod resource;
pub mod storage;

pub use field::Field;
pub use meta::Object;
pub use record::{Record, Rest};

/// What `record!` and `object!` expand to in other crates.
#[doc(hidden)]
pub mod macros {
    pub use serde;
    pub use serde_json::value::RawValue;

    pub use crate::record::{raw, read, write};
}

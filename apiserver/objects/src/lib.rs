//! Kubernetes objects: JSON trees, and everything that can be said of them without knowing a single
//! kind.
//!
//! ```text
//!   schema     what the fields of all types are; text and protobuf to trees and back
//!   object     looking into a tree           raw     looking into a text without making one
//!   selector   labels and fields      patch   RFC 6902, RFC 7386, strategic merge
//!   field      what is wrong with an object, in upstream's words      status   what a client is told
//!   structural   the schemas of custom resources      json_path   paths of their columns
//!   names   what names of all sorts must look like      schedule   when cron jobs run
//!   amounts, pod_refs, pod_resources   what pods ask for, and what they refer to
//!   quota   what an object uses of a resource quota
//! ```
//!
//! Nothing here knows HTTP, the store, time or who asks.

pub mod amounts;
pub mod field;
pub mod json_path;
pub mod names;
pub mod object;
pub mod patch;
pub mod pod_refs;
pub mod pod_resources;
pub mod quota;
pub mod raw;
pub mod schedule;
pub mod schema;
pub mod selector;
pub mod status;
pub mod structural;

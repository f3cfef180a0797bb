//! Kubernetes' REST API: kubectl, client-go and helm on one side, a store of keys on the other.
//!
//! ```text
//!   http ─► authentication ─► authorisation ─► admission ─► registry ─► trait Storage
//!                                                             │  ▲
//!                       kstore_kinds, kstore_objects ───────┘  └── feed
//! ```
//!
//! Objects are JSON trees. What a kind is stands in one row of a table ([`kstore_kinds`]); what its fields
//! are stands in another ([`kstore_objects::schema`]), so that code which knows a single kind is rare and plain.

mod access;
pub mod admission;
mod aggregation;
pub mod auth;
pub mod bootstrap;
mod collected_roles;
mod connect;
mod definitions;
mod discovery;
pub mod housekeeping;
pub mod http;
mod managers;
mod openapi;
mod outbound;
mod registry;
pub mod server;
pub mod storage;
mod throttle;

pub use aggregation::embedded::{EmbeddedApi, Handler};

//! The table of kinds: what is served, and what is particular about each kind.
//!
//! A kind without behaviour of its own is one row and its columns. A row is data plus plain
//! functions over JSON trees; nothing here knows HTTP, the store or who asks.
//!
//! ```text
//!   a write:  decode ─► default ─► prepare_create / prepare_update ─► validate… ─► store
//!   a read:   store ─► answer, or cells (a Table), or selected (a field selector)
//! ```
//!
//! Custom resources ([`custom`]) are kinds like the others; their rules stand in their definitions.
//!
//! A module has the rows of one kind or of a few that belong together, with their columns and
//! defaults. What is checked is in the `validation` beside them, and what several kinds share (labels,
//! names, lists of resources, addresses) in `fields`.
//!
//! Invariant: these functions take any tree. Whatever is missing or of another type reads as
//! nothing; none of them panics, whatever the object says.
//! Invariant: filling in defaults twice is the same as doing it once.

mod admission;
pub mod api_service;
mod autoscaling;
mod batch;
mod beta;
mod catalogue;
mod certificates;
mod choice;
mod component;
mod config;
mod coordination;
pub mod custom;
mod definitions;
mod devices;
mod endpoints;
mod event;
mod fields;
mod flow_control;
mod kind;
mod namespace;
mod network;
mod node;
mod pod;
mod policy;
mod rbac;
mod row;
mod runtime_class;
mod service;
mod storage;
mod untouched;
mod volume;
mod workload;

pub use catalogue::Catalogue;
pub use choice::Choice;
pub use definitions::{CLEANUP, approval};
pub use fields::{meta, names};
pub use kind::{Kind, Name};
pub use row::{ALL_VERBS, CellType, Column, Of, Scope, Subresource, Verb};

use row::{
    IMMUTABLE, NEGATIVE, PLAIN, Row, SCALE, STATUS, text_at, with_old_metadata, with_old_status,
    without_status,
};

/// Every built-in resource in its stable version, in the order in which discovery lists groups and resources.
pub(crate) static ROWS: &[Row] = &[
    pod::BINDINGS,
    component::STATUSES,
    config::CONFIG_MAPS,
    endpoints::ENDPOINTS,
    event::EVENTS,
    policy::LIMIT_RANGES,
    namespace::NAMESPACES,
    node::NODES,
    volume::CLAIMS,
    volume::VOLUMES,
    pod::PODS,
    workload::templates::POD_TEMPLATES,
    workload::replication_controllers::REPLICATION_CONTROLLERS,
    policy::RESOURCE_QUOTAS,
    config::SECRETS,
    config::SERVICE_ACCOUNTS,
    service::SERVICES,
    api_service::API_SERVICES,
    workload::templates::CONTROLLER_REVISIONS,
    workload::daemon_sets::DAEMON_SETS,
    workload::DEPLOYMENTS,
    workload::REPLICA_SETS,
    workload::stateful_sets::STATEFUL_SETS,
    definitions::DEFINITIONS,
    event::NEW_EVENTS,
    autoscaling::AUTOSCALERS,
    autoscaling::OLD_AUTOSCALERS,
    batch::CRON_JOBS,
    batch::JOBS,
    certificates::REQUESTS,
    network::INGRESS_CLASSES,
    network::INGRESSES,
    network::IP_ADDRESSES,
    network::NETWORK_POLICIES,
    network::SERVICE_CIDRS,
    policy::POD_DISRUPTION_BUDGETS,
    rbac::CLUSTER_ROLE_BINDINGS,
    rbac::CLUSTER_ROLES,
    rbac::ROLE_BINDINGS,
    rbac::ROLES,
    storage::DRIVERS,
    storage::NODES,
    storage::CAPACITIES,
    storage::CLASSES,
    storage::ATTACHMENTS,
    storage::ATTRIBUTES_CLASSES,
    admission::MUTATING_POLICIES,
    admission::MUTATING_BINDINGS,
    admission::MUTATING_WEBHOOKS,
    admission::VALIDATING_POLICIES,
    admission::VALIDATING_BINDINGS,
    admission::VALIDATING_WEBHOOKS,
    policy::PRIORITY_CLASSES,
    coordination::LEASES,
    runtime_class::RUNTIME_CLASSES,
    endpoints::ENDPOINT_SLICES,
    devices::CLASSES,
    devices::CLAIMS,
    devices::TEMPLATES,
    devices::SLICES,
    flow_control::FLOW_SCHEMAS,
    flow_control::PRIORITY_LEVELS,
];

//! A whole kubelet between the runtime's double and a small API server, in virtual time.

mod admission;
mod api;
mod configuration;
mod faults;
mod lifecycle;
mod support;
mod termination;

//! SPDY/3.1 and WebSocket, as exec, attach and port-forward use them.
//!
//! The API server and the kubelet both stand between a client and a *backend*: the kubelet, or the container runtime.
//! A [`Bridge`] joins the two upgraded connections in one of three ways:
//!
//! ```text
//!   client                                          backend
//!   WebSocket v5.channel.k8s.io    ── translated ─► SPDY, a stream for each channel
//!   WebSocket SPDY/3.1+portforward ── unwrapped ──► SPDY
//!   SPDY, older WebSocket channels ── copied ─────► the same
//! ```
//!
//! Invariant: a session holds a few buffers of fixed size, whatever lengths its peers announce. A slow reader slows the
//! writer.
//! Invariant: nothing is copied before the backend has switched protocols, so a client cannot send it further HTTP
//! requests with the proxy's identity.

mod bridge;
pub mod handshake;
pub mod query;
mod remote_command;
mod spdy;
#[cfg(test)]
mod tests;
mod transport;
mod tunnel;
mod websocket;

pub use bridge::{Bridge, Switched, stream_over_websocket};
pub use remote_command::Stdio;
pub use transport::{Body, LONGEST_SESSION, Socket, exchange};

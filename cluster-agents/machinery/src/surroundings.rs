//! What agents take from outside, so that the simulator can provide all of it. Timers are tokio's.

use std::sync::Arc;

use jiff::Timestamp;
use kstore_kubernetes_client::Client;

use crate::metrics::Metrics;

/// What agents take from outside.
#[derive(Clone, Debug)]
pub struct Surroundings {
    /// The API server.
    pub client: Client,
    /// The time of day.
    pub clock: Clock,
    /// Where agents count what they do.
    pub metrics: Metrics,
}

impl Surroundings {
    /// With the system's clock and new metrics.
    #[must_use]
    pub fn of(client: Client) -> Self {
        Self { client, clock: Clock::system(), metrics: Metrics::default() }
    }
}

/// Tells the time of day.
#[derive(Clone)]
pub struct Clock(Arc<dyn Fn() -> Timestamp + Send + Sync>);

impl Clock {
    /// The clock of this machine.
    #[must_use]
    pub fn system() -> Self {
        Self::new(Timestamp::now)
    }

    /// A clock that asks a function.
    pub fn new(now: impl Fn() -> Timestamp + Send + Sync + 'static) -> Self {
        Self(Arc::new(now))
    }

    /// The present time.
    #[must_use]
    pub fn now(&self) -> Timestamp {
        (self.0)()
    }
}

impl std::fmt::Debug for Clock {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Clock").field(&self.now()).finish()
    }
}

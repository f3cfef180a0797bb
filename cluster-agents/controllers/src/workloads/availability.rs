//! A pod is available once it has been ready for its owner's `minReadySeconds`.

use std::time::Duration;

use jiff::Timestamp;
use kstore_agent_machinery::objects::pods;
use kstore_kubernetes_types::core::Pod;

#[derive(Clone, Copy)]
pub(super) struct Availability {
    pub(super) min_ready_seconds: i32,
    pub(super) now: Timestamp,
}

impl Availability {
    pub(super) fn holds_for(self, pod: &Pod) -> bool {
        self.wait(pod) == Some(Duration::ZERO)
    }

    /// How long until the next of these pods becomes available.
    pub(super) fn next_change<'a>(self, pods: impl Iterator<Item = &'a Pod>) -> Option<Duration> {
        pods.filter_map(|pod| self.wait(pod)).filter(|wait| !wait.is_zero()).min()
    }

    fn wait(self, pod: &Pod) -> Option<Duration> {
        pods::available_in(pod, self.min_ready_seconds, self.now)
    }
}

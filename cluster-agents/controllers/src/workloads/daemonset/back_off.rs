//! Slows down the replacement of pods that fail on a node again and again, as when its kubelet rejects them.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;

const FIRST_DELAY: Duration = Duration::from_secs(1);
const LONGEST_DELAY: Duration = Duration::from_secs(15 * 60);

/// The last replacement of a failed pod, by node.
#[derive(Default)]
pub(super) struct FailedPods(BTreeMap<String, Replacement>);

struct Replacement {
    time: Timestamp,
    /// How long the next one has to wait.
    delay: Duration,
}

impl Replacement {
    fn age(&self, now: Timestamp) -> Duration {
        now.duration_since(self.time).try_into().unwrap_or_default()
    }
}

impl FailedPods {
    /// Counts a replacement on a node, or says how long it has to wait.
    pub(super) fn try_replace(&mut self, node: &str, now: Timestamp) -> Result<(), Duration> {
        let delay = match self.0.get(node) {
            Some(last) if last.age(now) < last.delay => return Err(last.delay - last.age(now)),
            Some(last) => (last.delay * 2).min(LONGEST_DELAY),
            None => FIRST_DELAY,
        };
        self.0.insert(node.to_owned(), Replacement { time: now, delay });
        Ok(())
    }

    pub(super) fn forget_old(&mut self, now: Timestamp) {
        self.0.retain(|_, last| last.age(now) <= LONGEST_DELAY * 2);
    }
}

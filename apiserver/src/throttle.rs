//! Keeps objects that make CEL expensive from taking all of the server's threads.
//!
//! One evaluation is bounded by its cost budget, to about a second, but a client may send hundreds at once. So the
//! time of each is measured. After a slow one, evaluations for that namespace run one at a time for a while, in turn
//! with those of other slow namespaces. Other namespaces wait only if they share its bucket.

use std::sync::PoisonError;
use std::time::Duration;

use tokio::sync::Mutex;
use tokio::task::yield_now;
use tokio::time::Instant;

/// An evaluation that takes longer is slow.
const SLOW: Duration = Duration::from_millis(25);

/// How long its namespace is throttled then.
const THROTTLED: Duration = Duration::from_secs(2);

/// Namespaces are hashed into so many buckets.
pub(crate) const BUCKETS: usize = 64;

/// The bucket of a namespace.
pub(crate) fn bucket(namespace: &str) -> usize {
    let add = |sum: usize, byte| sum.wrapping_mul(31).wrapping_add(usize::from(byte));
    namespace.bytes().fold(0, add) % BUCKETS
}

#[derive(Debug, Default)]
struct Bucket {
    throttled_until: std::sync::Mutex<Option<Instant>>,
    /// Only the first in this queue waits for the common turn, so a long queue delays no other.
    queue: Mutex<()>,
}

/// The throttle of one server.
#[derive(Debug)]
pub(crate) struct Throttle {
    buckets: [Bucket; BUCKETS],
    turn: Mutex<()>,
}

impl Default for Throttle {
    fn default() -> Self {
        Self { buckets: std::array::from_fn(|_| Bucket::default()), turn: Mutex::default() }
    }
}

impl Throttle {
    /// Runs an evaluation for an object of a namespace.
    pub(crate) async fn run<T>(&self, namespace: &str, evaluate: impl FnOnce() -> T) -> T {
        let bucket = &self.buckets[bucket(namespace)];
        let until = || bucket.throttled_until.lock().unwrap_or_else(PoisonError::into_inner);
        let mut _turn = None;
        if until().is_some_and(|until| until > Instant::now()) {
            _turn = Some((bucket.queue.lock().await, self.turn.lock().await));
            yield_now().await;
        }
        let begun = Instant::now();
        let outcome = evaluate();
        if begun.elapsed() > SLOW {
            *until() = Some(Instant::now() + THROTTLED);
        }
        outcome
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;
    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_namespace_with_slow_evaluations_waits_and_only_for_a_while() {
        let throttle = Throttle::default();
        let runs_at_once = |namespace| throttle.run(namespace, || ()).now_or_never().is_some();
        throttle.run("greedy", || advance(2 * SLOW).now_or_never()).await;
        assert!(!runs_at_once("greedy"));
        assert!(runs_at_once("modest"));
        advance(THROTTLED).await;
        assert!(runs_at_once("greedy"));
    }
}

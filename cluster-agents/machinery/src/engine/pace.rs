//! Slows down single keys, since agents have no limit on their requests as a whole.
//!
//! An owner of thousands of pods would look at all of them for the change of each, so a key rests after a costly decision.
//! A replica set whose pods are rejected at once, or two controllers that undo each other's work, would write as fast as
//! the server can, so a key that has written very often in a row may go on only a few times a second.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::world::kinds::Key;

/// After a decision that took this long, its key rests for `REST_FACTOR` times as long, up to `REST_MOST`.
const COSTLY: Duration = Duration::from_micros(300);
const REST_FACTOR: u32 = 20;
const REST_MOST: Duration = Duration::from_millis(500);

/// A key may write `BURST` times in a row, and then once in this time.
const WRITE_EVERY: Duration = Duration::from_millis(100);
const BURST: u32 = 200;

/// How often keys that are no longer slowed down are forgotten.
const SWEEP: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(super) struct Pace {
    keys: BTreeMap<Key, Debt>,
    swept: Duration,
}

#[derive(Debug, Default)]
struct Debt {
    rests_until: Duration,
    /// When the key has its whole burst again.
    refilled: Duration,
}

impl Pace {
    /// A change does not make the key ready before this.
    pub(super) fn earliest(&self, key: &Key) -> Duration {
        let earliest =
            |debt: &Debt| debt.rests_until.max(debt.refilled.saturating_sub(WRITE_EVERY * BURST));
        self.keys.get(key).map(earliest).unwrap_or_default()
    }

    pub(super) fn decided(&mut self, key: &Key, took: Duration, now: Duration) {
        if took >= COSTLY {
            self.debt(key, now).rests_until = now + (took * REST_FACTOR).min(REST_MOST);
        }
    }

    pub(super) fn writes(&mut self, key: &Key, now: Duration) {
        let debt = self.debt(key, now);
        debt.refilled = debt.refilled.clamp(now, now + WRITE_EVERY * BURST) + WRITE_EVERY;
    }

    fn debt(&mut self, key: &Key, now: Duration) -> &mut Debt {
        if now >= self.swept + SWEEP {
            self.keys.retain(|_, debt| debt.rests_until.max(debt.refilled) > now);
            self.swept = now;
        }
        self.keys.entry(key.clone()).or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_that_writes_without_end_is_slowed_down_and_later_forgotten() {
        let (mut pace, key, mut now) = (Pace::default(), Key::new("", "hot"), Duration::ZERO);
        for _ in 0..BURST + 100 {
            pace.writes(&key, now);
            now = now.max(pace.earliest(&key));
        }
        assert_eq!(now, Duration::from_secs(10));
        pace.writes(&Key::new("", "other"), Duration::from_secs(31));
        assert_eq!(pace.keys.len(), 1);
    }
}

//! CPU rates from counters, without sampling in the background: a rate is the mean since an earlier request.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};

use super::Sample;

/// Within this time the last rate is repeated, because a shorter window would be noise.
const MIN_WINDOW: SignedDuration = SignedDuration::from_secs(5);

#[derive(Clone, Copy, Debug)]
struct Reading {
    time: Timestamp,
    cpu_nanos: u64,
    nanocores: u64,
}

/// Readings by the id of what they are about.
#[derive(Debug, Default)]
pub(super) struct CpuRates {
    previous: BTreeMap<String, Reading>,
    current: BTreeMap<String, Reading>,
}

impl CpuRates {
    /// The first rate is the mean since `started`.
    pub(super) fn nanocores(&mut self, id: &str, started: Timestamp, sample: &Sample) -> u64 {
        let (time, cpu_nanos) = (sample.time, sample.usage.cpu_nanos);
        let last = self.previous.get(id).filter(|it| it.cpu_nanos <= cpu_nanos && it.time <= time);
        let reading = match last {
            Some(last) if time.duration_since(last.time) < MIN_WINDOW => *last,
            _ => {
                let (since, before) = last.map_or((started, 0), |last| (last.time, last.cpu_nanos));
                let window = time.duration_since(since).as_nanos();
                let rate = (i128::from(cpu_nanos - before) * 1_000_000_000).checked_div(window);
                Reading {
                    time,
                    cpu_nanos,
                    nanocores: rate.and_then(|it| it.try_into().ok()).unwrap_or(0),
                }
            }
        };
        self.current.insert(id.to_owned(), reading);
        reading.nanocores
    }

    /// Forgets what was not asked about since the last call.
    pub(super) fn end_round(&mut self) {
        self.previous = std::mem::take(&mut self.current);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stats::Usage;

    #[test]
    fn a_rate_is_the_mean_since_the_start_and_then_since_the_last_request() {
        let mut rates = CpuRates::default();
        let mut rate = |second, cpu_nanos| {
            let time = Timestamp::from_second(second).unwrap();
            let sample = Sample { time, usage: Usage { cpu_nanos, ..Usage::default() } };
            rates.end_round();
            rates.nanocores("a", Timestamp::UNIX_EPOCH, &sample)
        };
        assert_eq!(rate(10, 1000), 100);
        assert_eq!(rate(11, 2000), 100, "too soon");
        assert_eq!(rate(20, 3000), 200);
        assert_eq!(rate(30, 300), 10, "the counter was reset");
    }
}

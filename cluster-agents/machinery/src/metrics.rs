//! Counters, gauges and histograms, and their text in Prometheus' format.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// Buckets end at 1 µs, 2 µs, 4 µs and so on, up to about a minute.
const BUCKETS: usize = 27;

/// The metrics of a process. Clones share them, and a name with the same labels is the same series.
#[derive(Clone, Debug, Default)]
pub struct Metrics(Arc<Mutex<Families>>);

/// Series by name, then by their labels as text.
#[derive(Debug, Default)]
struct Families {
    numbers: BTreeMap<&'static str, BTreeMap<String, Number>>,
    histograms: BTreeMap<&'static str, BTreeMap<String, Histogram>>,
}

/// A counter if its name ends in `_total`, else a gauge.
#[derive(Clone, Debug, Default)]
pub struct Number(Arc<AtomicU64>);

impl Number {
    /// Counts one.
    pub fn increment(&self) {
        self.0.fetch_add(1, Relaxed);
    }

    /// Sets a gauge.
    pub fn set(&self, value: usize) {
        self.0.store(value as u64, Relaxed);
    }
}

/// A histogram of durations.
#[derive(Clone, Debug, Default)]
pub struct Histogram(Arc<Samples>);

#[derive(Debug, Default)]
struct Samples {
    /// The last one has no upper bound.
    buckets: [AtomicU64; BUCKETS + 1],
    micros: AtomicU64,
}

impl Histogram {
    /// Records one duration.
    pub fn observe(&self, duration: Duration) {
        let micros = u64::try_from(duration.as_micros()).unwrap_or(u64::MAX);
        let bucket = (0..BUCKETS).find(|bucket| micros < 1 << bucket).unwrap_or(BUCKETS);
        self.0.buckets[bucket].fetch_add(1, Relaxed);
        self.0.micros.fetch_add(micros, Relaxed);
    }

    fn print(&self, name: &str, labels: &str, out: &mut String) {
        let seconds = |micros| Duration::from_micros(micros).as_secs_f64();
        let comma = if labels.is_empty() { "" } else { "," };
        let mut count = 0;
        for (bucket, samples) in self.0.buckets.iter().enumerate() {
            count += samples.load(Relaxed);
            let bound =
                if bucket < BUCKETS { seconds(1 << bucket).to_string() } else { "+Inf".to_owned() };
            *out += &format!("{name}_bucket{{{labels}{comma}le=\"{bound}\"}} {count}\n");
        }
        let (labels, sum) = (braced(labels), seconds(self.0.micros.load(Relaxed)));
        *out += &format!("{name}_sum{labels} {sum}\n{name}_count{labels} {count}\n");
    }
}

impl Metrics {
    /// A counter or gauge. Series never go, so labels must not name objects.
    #[must_use]
    pub fn number(&self, name: &'static str, labels: &[(&str, &str)]) -> Number {
        self.families().numbers.entry(name).or_default().entry(joined(labels)).or_default().clone()
    }

    /// A histogram.
    #[must_use]
    pub fn histogram(&self, name: &'static str, labels: &[(&str, &str)]) -> Histogram {
        self.families()
            .histograms
            .entry(name)
            .or_default()
            .entry(joined(labels))
            .or_default()
            .clone()
    }

    /// What `/metrics` answers.
    #[must_use]
    pub fn text(&self) -> String {
        let families = self.families();
        let mut out = String::new();
        for (name, series) in &families.numbers {
            let sort = if name.ends_with("_total") { "counter" } else { "gauge" };
            out += &format!("# TYPE {name} {sort}\n");
            for (labels, number) in series {
                out += &format!("{name}{} {}\n", braced(labels), number.0.load(Relaxed));
            }
        }
        for (name, series) in &families.histograms {
            out += &format!("# TYPE {name} histogram\n");
            for (labels, histogram) in series {
                histogram.print(name, labels, &mut out);
            }
        }
        out
    }

    fn families(&self) -> MutexGuard<'_, Families> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn joined(labels: &[(&str, &str)]) -> String {
    labels.iter().map(|(name, value)| format!("{name}={value:?}")).collect::<Vec<_>>().join(",")
}

fn braced(labels: &str) -> String {
    if labels.is_empty() { String::new() } else { format!("{{{labels}}}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn series_are_shared_by_name_and_buckets_accumulate() {
        let metrics = Metrics::default();
        for micros in [3, 5] {
            metrics.number("adds_total", &[("name", "job")]).increment();
            metrics.histogram("work", &[]).observe(Duration::from_micros(micros));
        }
        let text = metrics.text();
        assert!(text.starts_with("# TYPE adds_total counter\nadds_total{name=\"job\"} 2\n"));
        assert!(text.contains("work_bucket{le=\"0.000004\"} 1\nwork_bucket{le=\"0.000008\"} 2\n"));
        assert!(text.ends_with("work_sum 0.000008\nwork_count 2\n"));
    }
}

//! The text of a kubelet's `/metrics/resource`, and the usage that two such texts show. Pure.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};

use crate::usage::{Measurement, Usage};

/// Namespace, pod and container; all are empty for the node itself.
pub(crate) type Subject = [String; 3];

/// The usage of a node and its containers.
pub(crate) type Figures = BTreeMap<Subject, Measurement>;

/// CPU time up to a moment, which is in milliseconds since 1970.
#[derive(Clone, Copy, Debug)]
struct Counter {
    cpu_nanos: i64,
    time: i64,
}

#[derive(Clone, Copy, Debug, Default)]
struct Point {
    cpu: Option<Counter>,
    bytes: Option<i64>,
    started: Option<i64>,
}

#[derive(Debug, Default)]
pub(crate) struct Scrape(BTreeMap<Subject, Point>);

impl Scrape {
    /// Lines that are unknown or unreadable are skipped.
    pub(crate) fn parse(text: &str) -> Self {
        let mut scrape = Self::default();
        for line in text.lines() {
            scrape.read_line(line);
        }
        scrape
    }

    /// The labels are names of objects, so they contain no blank, comma or quote.
    fn read_line(&mut self, line: &str) -> Option<()> {
        let mut words = line.split(' ');
        let (series, value) = (words.next()?, words.next()?.parse::<f64>().ok()?);
        let (name, labels) = series.split_once('{').unwrap_or((series, ""));
        let ("node" | "container", metric) = name.split_once('_')? else { return None };
        let label = |name| labels.split([',', '}']).find_map(|label| label.strip_prefix(name));
        let subject = ["namespace=", "pod=", "container="]
            .map(|name| label(name).unwrap_or_default().trim_matches('"').to_owned());
        let point = self.0.entry(subject).or_default();
        match metric {
            "cpu_usage_seconds_total" => {
                let time = words.next()?.parse().ok()?;
                point.cpu = Some(Counter { cpu_nanos: whole(value * 1e9), time });
            }
            "memory_working_set_bytes" => point.bytes = Some(whole(value)),
            "start_time_seconds" => point.started = Some(whole(value * 1e3)),
            _ => {}
        }
        Some(())
    }

    /// The usage between `earlier` and this scrape. A container that has started in between counts from its start.
    /// Upstream's kubelet repeats a sample for some seconds; then what is `known` stays.
    pub(crate) fn since(&self, earlier: &Self, known: &Figures) -> Figures {
        let measure = |subject: &Subject, point: &Point| {
            let before = earlier.0.get(subject).filter(|before| before.started == point.started);
            let start = point.started.map(|time| Counter { cpu_nanos: 0, time });
            let (from, to) = (before.and_then(|before| before.cpu).or(start)?, point.cpu?);
            let (window, used) = (to.time.checked_sub(from.time)?, to.cpu_nanos - from.cpu_nanos);
            if window <= 0 || used < 0 {
                return known.get(subject).copied();
            }
            Some(Measurement {
                time: Timestamp::from_millisecond(to.time).ok()?,
                window: SignedDuration::from_millis(window),
                usage: Usage { nanocores: used.saturating_mul(1000) / window, bytes: point.bytes? },
            })
        };
        let points = self.0.iter();
        points
            .filter_map(|(subject, point)| Some((subject.clone(), measure(subject, point)?)))
            .collect()
    }
}

#[expect(clippy::cast_possible_truncation, reason = "the cast saturates")]
fn whole(value: f64) -> i64 {
    (value.round() as i64).max(0)
}

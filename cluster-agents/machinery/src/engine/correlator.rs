//! Decides what an event becomes, by the rules of upstream's client: a new object, a higher count, or nothing.
//!
//! The same event again is counted. From the tenth message that differs, events of one object and reason are combined.
//! One source may record 25 events of a type about an object, and then one every five minutes. Events of the newer form
//! are only counted.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;

use crate::action::{Mood, Note};

const BURST: i64 = 25;
const REFILL_SECONDS: i64 = 300;
const COMBINED_FROM: usize = 10;
const COMBINED_WITHIN_SECONDS: i64 = 600;

/// Events that are remembered; with one more, all are forgotten and begin anew.
const REMEMBERED_MOST: usize = 512;

/// The longest name of an object, less the suffix that makes an event's name unique.
const PREFIX_MOST: usize = 253 - 17;

/// An event object as it is to be after this occurrence.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Series {
    pub(super) name: String,
    pub(super) first: Timestamp,
    pub(super) count: i64,
}

/// The source with the involved object, and the type.
type Subject = (String, Mood);

/// The involved part of the object, such as a container, and the message.
type Detail = (Option<String>, String);

#[derive(Debug, Default)]
pub(super) struct Correlator {
    /// The second at which a subject has its whole burst again.
    refilled: BTreeMap<Subject, i64>,
    /// By reason: the second of the last event, and the messages so far.
    similar: BTreeMap<(Subject, String), (i64, BTreeSet<String>)>,
    /// By reason and message; combined events have no message here.
    series: BTreeMap<(Subject, String, Option<Detail>), Series>,
    /// The suffix of the last name, so that no two are equal even if the clock stands still.
    suffix: i128,
}

impl Correlator {
    /// The object to write, or `None` if the event is dropped. The message of a combined event is changed.
    pub(super) fn correlate(&mut self, note: &mut Note, now: Timestamp) -> Option<Series> {
        if self.series.len() >= REMEMBERED_MOST {
            *self = Self { suffix: self.suffix, ..Self::default() };
        }
        let about = &note.about;
        let parts = [&about.kind, &about.namespace, &about.name, &about.uid];
        let object = parts.map(|part| part.as_deref().unwrap_or_default()).join("/");
        let subject = (format!("{} {object}", note.source), note.mood);
        let mut message = Some((about.field_path.clone(), note.message.clone()));
        if note.action.is_none() && self.is_combined(&subject, note, now.as_second()) {
            note.message.insert_str(0, "(combined from similar events): ");
            message = None;
        }
        let is_allowed = note.action.is_some() || self.take_token(&subject, now.as_second());
        self.suffix = now.as_nanosecond().max(self.suffix + 1);
        let series = self.series.entry((subject, note.reason.clone(), message));
        let series = series.or_insert_with(|| Series {
            name: name(note, self.suffix),
            first: now,
            count: 0,
        });
        series.count += 1;
        is_allowed.then(|| series.clone())
    }

    fn is_combined(&mut self, subject: &Subject, note: &Note, now: i64) -> bool {
        let (last, messages) =
            self.similar.entry((subject.clone(), note.reason.clone())).or_default();
        if now - std::mem::replace(last, now) > COMBINED_WITHIN_SECONDS {
            messages.clear();
        }
        messages.insert(note.message.clone());
        messages.len() >= COMBINED_FROM && messages.remove(&note.message)
    }

    fn take_token(&mut self, subject: &Subject, now: i64) -> bool {
        let refilled = self.refilled.entry(subject.clone()).or_default();
        let after = now.max(*refilled) + REFILL_SECONDS;
        let has_token = after - now <= BURST * REFILL_SECONDS;
        if has_token {
            *refilled = after;
        }
        has_token
    }
}

fn name(note: &Note, suffix: i128) -> String {
    let object = note.about.name.as_deref().unwrap_or_default();
    let prefix = &object[..object.floor_char_boundary(PREFIX_MOST)];
    format!("{}.{suffix:x}", prefix.trim_end_matches(['-', '.']))
}

#[cfg(test)]
mod tests {
    use kstore_kubernetes_types::core::Pod;

    use super::*;

    fn record(correlator: &mut Correlator, message: &str, second: i64) -> Option<(String, i64)> {
        let mut note = Note::normal(&Pod::default(), "test", "Reason", message);
        let series = correlator.correlate(&mut note, Timestamp::from_second(second).unwrap())?;
        Some((note.message, series.count))
    }

    #[test]
    fn the_tenth_message_and_those_after_it_are_combined() {
        let mut correlator = Correlator::default();
        let all: Vec<_> =
            (1..=11).filter_map(|n| record(&mut correlator, &n.to_string(), 1)).collect();
        assert_eq!(all[8], ("9".to_owned(), 1));
        assert_eq!(all[10], ("(combined from similar events): 11".to_owned(), 2));
        assert_eq!(record(&mut correlator, "12", 700), Some(("12".to_owned(), 1)));
    }

    #[test]
    fn a_flood_is_counted_but_written_once_in_five_minutes() {
        let mut correlator = Correlator::default();
        assert_eq!((0..100).filter_map(|_| record(&mut correlator, "again", 1)).count(), 25);
        assert_eq!(record(&mut correlator, "again", 301), Some(("again".to_owned(), 101)));
        assert_eq!(record(&mut correlator, "again", 302), None);
    }
}

//! The states that a scenario reaches, as lines of text, and how two of them differ.

pub(crate) mod mask;
mod prune;
pub(crate) mod render;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde_json::Value;

use crate::script::text::body;

/// Stands between two states.
const SEPARATOR: &str = "--- later";

/// The state at each `show` of a scenario, and at its end.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recording {
    pub(crate) sections: Vec<Section>,
}

/// One state: answers to `try`, objects and events.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Section(Vec<String>);

impl fmt::Display for Recording {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (at, section) in self.sections.iter().enumerate() {
            if at > 0 {
                writeln!(f, "{SEPARATOR}")?;
            }
            section.0.iter().try_for_each(|line| writeln!(f, "{line}"))?;
        }
        Ok(())
    }
}

/// The recordings of a file, by the names of their scenarios.
pub(crate) fn parse(text: &str) -> BTreeMap<String, Recording> {
    let recordings = text.split("\n=== ").skip(1).filter_map(|text| {
        let mut lines = text.lines().filter(|line| !line.is_empty()).map(str::to_owned);
        let (name, lines) = (lines.next()?, lines.collect::<Vec<_>>());
        let sections = lines.split(|line| line == SEPARATOR).map(|lines| Section(lines.to_vec()));
        Some((name, Recording { sections: sections.collect() }))
    });
    recordings.collect()
}

impl Section {
    /// Leaves out what a kill changes, on upstream too: events are lost, and a deployment controller that dies
    /// between creating a ReplicaSet and saying so reports that it has found one.
    pub(crate) fn without_traces_of_kills(self) -> Self {
        let objects = self.0.into_iter().filter(|line| !line.starts_with("Event "));
        let as_created = |line: String| {
            line.replace("FoundNewReplicaSet", "NewReplicaSetCreated")
                .replace("Found new replica set", "Created new replica set")
        };
        Self(objects.map(as_created).collect())
    }

    fn lines_not_in(&self, other: &Self) -> Vec<&str> {
        self.0.iter().filter(|line| !other.0.contains(line)).map(String::as_str).collect()
    }

    /// How `found` differs from this recorded state: by field, where two lines are of one object.
    pub(crate) fn diff(&self, found: &Self) -> String {
        let mut report = Vec::new();
        let mut extra = found.lines_not_in(self);
        for line in self.lines_not_in(found) {
            let pairs = (0..extra.len()).filter_map(|at| Some((at, diff_lines(line, extra[at])?)));
            if let Some((at, fields)) = pairs.min_by_key(|(_, fields)| fields.len()) {
                extra.remove(at);
                report.extend(fields);
            } else {
                report.push(format!("missing: {line}"));
            }
        }
        report.extend(extra.iter().map(|line| format!("extra:   {line}")));
        if report.is_empty() {
            return format!("the answers to try differ:\n{}", found.0.join("\n"));
        }
        report.join("\n")
    }
}

fn diff_lines(recorded: &str, found: &str) -> Option<Vec<String>> {
    let (title, recorded) = recorded.split_once(": ")?;
    let found = found.strip_prefix(title)?.strip_prefix(": ")?;
    let mut report = Vec::new();
    diff_values(&format!("{title} "), &body(&[recorded]).ok()?, &body(&[found]).ok()?, &mut report);
    Some(report).filter(|report| !report.is_empty())
}

fn diff_values(path: &str, recorded: &Value, found: &Value, report: &mut Vec<String>) {
    match (recorded, found) {
        _ if recorded == found => {}
        (Value::Object(a), Value::Object(b)) => {
            for name in a.keys().chain(b.keys()).collect::<BTreeSet<_>>() {
                diff_values(&format!("{path}.{name}"), &recorded[name], &found[name], report);
            }
        }
        (Value::Array(a), Value::Array(b)) if a.len() == b.len() => {
            for (at, (a, b)) in a.iter().zip(b).enumerate() {
                diff_values(&format!("{path}[{at}]"), a, b, report);
            }
        }
        _ => report.push(format!("differs: {path}\n  recorded {recorded}\n  found    {found}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_difference_names_the_field() {
        let text = "Pod a-*: {s: {m: 1, o: 2}}\nPod b\n--- later\nPod a-*: {s: {m: 1, o: 3}}\n";
        let recording = &parse(&format!("\n=== x\n{text}"))["x"];
        assert_eq!(recording.to_string(), text);
        assert_eq!(
            recording.sections[0].diff(&recording.sections[1]),
            "differs: Pod a-* .s.o\n  recorded 2\n  found    3\nmissing: Pod b"
        );
    }
}

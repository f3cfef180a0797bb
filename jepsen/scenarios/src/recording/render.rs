//! Turns the objects of a scenario into the lines of a recording.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value, json};

use super::Section;
use super::prune::prune;
use crate::Scenario;
use crate::nodes::SHARED;
use crate::observer::{History, Key, Owned};
use crate::path::{Path, text_of, uid_of};

/// Kinds that the API server maintains itself.
const OF_THE_SERVER: [&str; 5] = [
    "APIService",
    "CustomResourceDefinition",
    "FlowSchema",
    "IPAddress",
    "PriorityLevelConfiguration",
];

/// Sources of events that are not under test.
const OTHER_SOURCES: [&str; 3] =
    ["kubelet", "ipallocator-repair-controller", "portallocator-repair-controller"];

/// Lists whose order is accidental.
const UNORDERED: [&str; 10] = [
    "active",
    "addresses",
    "endpoints",
    "finalizers",
    "notReadyAddresses",
    "ports",
    "reservedFor",
    "subsets",
    "taints",
    "volumesAttached",
];

/// All that one state is rendered from.
pub(crate) struct View<'a> {
    pub(crate) scenario: &'a Scenario,
    pub(crate) namespace: &'a str,
    pub(crate) owned: &'a Owned,
    /// What the script has written, by uid.
    pub(crate) written: &'a BTreeMap<String, Value>,
    pub(crate) answers: &'a [String],
    /// The resources of a `show`; `None` at the end.
    pub(crate) shown: Option<&'a [String]>,
}

impl View<'_> {
    pub(crate) fn render(&self) -> Section {
        let mut objects: BTreeMap<(String, String), usize> = BTreeMap::new();
        let mut events = BTreeSet::new();
        for (key, history) in self.owned.objects.iter().filter(|(key, _)| self.includes(key)) {
            if key.kind() == "Event" {
                events.extend(history.now.as_ref().and_then(|event| self.event(key, event)));
            } else if let Some(content) = self.content(key, history) {
                *objects.entry((self.title(key), content)).or_default() += 1;
            }
        }
        let objects = objects.into_iter().map(|((title, content), count)| match count {
            1 => format!("{title}: {content}"),
            _ => format!("{title} x{count}: {content}"),
        });
        let answers = self.answers.iter().map(|answer| self.mask(answer));
        Section(answers.chain(objects).chain(events).collect())
    }

    fn includes(&self, key: &Key) -> bool {
        let is_shown = match self.shown {
            None => true,
            Some([]) => key.kind() != "Event",
            Some(words) => words.iter().any(|word| key.resource.is_called(word)),
        };
        is_shown && !OF_THE_SERVER.contains(&key.kind()) && !self.ignored(key).any(Vec::is_empty)
    }

    fn ignored(&self, key: &Key) -> impl Iterator<Item = &Vec<String>> {
        let directives = self.scenario.ignored.iter();
        directives.filter(|(word, _)| key.resource.is_called(word)).map(|(_, parts)| parts)
    }

    fn mask(&self, text: &str) -> String {
        self.owned.aliases.mask(text, &self.scenario.revealed).replace(self.namespace, "$ns")
    }

    fn title(&self, key: &Key) -> String {
        let Key { namespace, name, .. } = key;
        if namespace.is_empty() || namespace == self.namespace {
            return self.mask(&format!("{} {name}", key.kind()));
        }
        self.mask(&format!("{} {namespace}/{name}", key.kind()))
    }

    /// What agents have made of an object; `None` if it needs no line.
    fn content(&self, key: &Key, history: &History) -> Option<String> {
        let Some(now) = history.now.as_deref() else {
            return history.before.as_ref().map(|_| "gone".to_owned());
        };
        let before = history.before.as_deref().filter(|before| uid_of(before) == uid_of(now));
        let given = self.written.get(uid_of(now)).or(before);
        let given = given.map_or(json!({}), |given| self.pruned(key, given));
        match changes(&given, &self.pruned(key, now)) {
            Some(changes) => Some(self.flow("", &changes)),
            None => before.is_none().then(|| "{}".to_owned()),
        }
    }

    fn pruned(&self, key: &Key, object: &Value) -> Value {
        let mut object = object.clone();
        // Pruning takes the generation out itself, and needs it before.
        for path in self.ignored(key).flatten().filter(|path| *path != "metadata.generation") {
            Path::parse(path).remove(&mut object);
        }
        prune(key.kind(), &mut object);
        object
    }

    fn event(&self, key: &Key, event: &Value) -> Option<String> {
        let [level, reason, message] = ["type", "reason", "message"].map(|it| text_of(&event[it]));
        let [kind, name] = ["kind", "name"].map(|it| text_of(&event["involvedObject"][it]));
        let source = event["source"]["component"].as_str();
        let source = source.unwrap_or(text_of(&event["reportingComponent"]));
        let is_of_setup = kind == "Node"
            && (self.owned.objects.keys().all(|key| key.name != name)
                || (reason == "RegisteredNode" && SHARED.iter().any(|(node, _)| *node == name)));
        let is_of_conflict = message.contains("the object has been modified");
        let is_ignored = self.ignored(key).flatten().any(|ignored| ignored == reason);
        if is_of_setup || is_of_conflict || is_ignored || OTHER_SOURCES.contains(&source) {
            return None;
        }
        let message = message.trim_start_matches("(combined from similar events): ");
        Some(
            self.mask(format!("Event {kind} {name} {level} {reason} ({source}): {message}").trim()),
        )
    }

    /// The value of a field as masked flow YAML, with sorted keys.
    fn flow(&self, field: &str, value: &Value) -> String {
        match value {
            Value::String(text) => self.scalar(text),
            Value::Array(items) => {
                let mut items: Vec<_> = items.iter().map(|item| self.flow("", item)).collect();
                if UNORDERED.contains(&field) {
                    items.sort();
                }
                format!("[{}]", items.join(", "))
            }
            Value::Object(fields) => {
                let entry = |(name, value): (&String, &Value)| {
                    format!("{}: {}", self.scalar(name), self.flow(name, value))
                };
                let mut entries: Vec<_> = fields.iter().map(entry).collect();
                entries.sort();
                format!("{{{}}}", entries.join(", "))
            }
            _ => value.to_string(),
        }
    }

    fn scalar(&self, text: &str) -> String {
        let text = self.mask(text);
        let is_plain = text.starts_with(|c: char| c.is_ascii_alphabetic() || "<$".contains(c))
            && text.chars().all(|c| c.is_ascii_alphanumeric() || "-_./<>#*$".contains(c));
        if is_plain { text } else { Value::from(text).to_string() }
    }
}

/// The fields of `now` that differ from those of `given`; `None` if there are none.
fn changes(given: &Value, now: &Value) -> Option<Value> {
    match (given, now) {
        _ if given == now => None,
        (Value::Object(fields), Value::Object(_) | Value::Null) => {
            let names = fields.keys().chain(now.as_object().into_iter().flat_map(Map::keys));
            let names: BTreeSet<_> = names.collect();
            let changed = |name: &String| Some((name.clone(), changes(&given[name], &now[name])?));
            Some(names.into_iter().filter_map(changed).collect())
        }
        (_, Value::Null) => Some("<removed>".into()),
        _ => Some(now.clone()),
    }
}

//! Paths into objects, such as `status.conditions[Ready].status`, and tests of what they lead to.

use serde_json::Value;

use crate::script::text::{outermost, split};

pub(crate) fn text_of(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(crate) fn name_of(object: &Value) -> &str {
    text_of(&object["metadata"]["name"])
}

pub(crate) fn uid_of(object: &Value) -> &str {
    text_of(&object["metadata"]["uid"])
}

pub(crate) fn items_of(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// A string as it is, all else as JSON.
pub(crate) fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

pub(crate) struct Path(Vec<String>);

impl Path {
    pub(crate) fn parse(text: &str) -> Self {
        let segments = split(text, '.').into_iter().flat_map(|part| part.split(['[', ']']));
        Self(segments.filter(|segment| !segment.is_empty()).map(str::to_owned).collect())
    }

    pub(crate) fn find<'a>(&self, object: &'a Value) -> Option<&'a Value> {
        let found = self.0.iter().try_fold(object, |value, segment| match value {
            Value::Array(items) => {
                let mut items = items.iter().enumerate();
                items.find(|(at, item)| selects(segment, *at, item)).map(|(_, item)| item)
            }
            _ => value.get(segment),
        });
        found.filter(|value| !value.is_null())
    }

    pub(crate) fn remove(&self, object: &mut Value) {
        remove(&self.0, object);
    }
}

fn selects(segment: &str, index: usize, item: &Value) -> bool {
    segment == "*"
        || segment.parse() == Ok(index)
        || *item == segment
        || ["type", "name", "key"].iter().any(|field| item[field] == segment)
}

fn remove(segments: &[String], value: &mut Value) {
    let Some((segment, rest)) = segments.split_first() else { return };
    let survives = |selected: &mut Value| {
        remove(rest, selected);
        !rest.is_empty()
    };
    match value {
        Value::Object(fields) => {
            fields.retain(|name, field| (name != segment && segment != "*") || survives(field));
        }
        Value::Array(items) => {
            let mut count = 0;
            items.retain_mut(|item| {
                count += 1;
                !selects(segment, count - 1, item) || survives(item)
            });
        }
        _ => {}
    }
}

pub(crate) struct Test {
    pub(crate) path: Path,
    expectation: Expectation,
    is_negated: bool,
}

enum Expectation {
    Present,
    Equals(String),
    Contains(String),
}

impl Test {
    pub(crate) fn parse(text: &str) -> Self {
        let operand = |at: usize| text[at + 1..].trim_matches(['"', '\'']).to_owned();
        let (path, expectation) = match outermost(text).find(|(_, c)| matches!(c, '=' | '~')) {
            Some((at, '=')) => (&text[..at], Expectation::Equals(operand(at))),
            Some((at, _)) => (&text[..at], Expectation::Contains(operand(at))),
            None => (text, Expectation::Present),
        };
        let bare = path.trim_matches('!');
        Self { path: Path::parse(bare), expectation, is_negated: bare != path }
    }

    pub(crate) fn passes(&self, object: &Value) -> bool {
        let found = self.path.find(object).map(plain);
        let is_met = match &self.expectation {
            Expectation::Present => found.is_some(),
            Expectation::Equals(wanted) => found.as_deref().unwrap_or("0") == wanted,
            Expectation::Contains(part) => found.is_some_and(|text| text.contains(part)),
        };
        is_met != self.is_negated
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tests_find_items_by_type_and_keys_with_dots() {
        let object = serde_json::json!({"list": [{"type": "Ready", "a.b/c": "x y"}]});
        let passes = |test| Test::parse(test).passes(&object);
        assert!(["list[Ready][a.b/c]=\"x y\"", "list[0]~x", "n=0", "!n"].into_iter().all(passes));
        assert!(!["list[1]", "list[0].type!=Ready", "n=1"].into_iter().any(passes));
    }
}

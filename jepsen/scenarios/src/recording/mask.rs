//! Replaces what differs from run to run in a text: names, hashes, uids, times and addresses.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use regex::Regex;
use serde_json::Value;

use crate::path::{name_of, text_of};

/// Pattern, replacement, and the word with which a scenario can reveal it.
const PATTERNS: [(&str, &str, &str); 13] = [
    (r"(?s)-----BEGIN .*-----\n?|LS0tLS1CRUdJTi[A-Za-z0-9+/=]+", "<pem>", ""),
    (r"ZXlK[A-Za-z0-9+/=]{40,}|eyJ[A-Za-z0-9_-]+\.[A-Za-z0-9_-]+\.[A-Za-z0-9_-]+", "<token>", ""),
    (r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", "<uid>", ""),
    (r"[0-9a-f]{24,}", "<digest>", "hashes"),
    (r"\d{4}-\d\d-\d\d([T ]\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d| [+-]\d{4} \w+))?", "<time>", ""),
    (r"\w{3}, \d\d \w{3} \d{4} \d\d:\d\d:\d\d [+-]\d{4}", "<time>", ""),
    (r"-[23]\d{7}\b", "-<minute>", ""),
    (r"-[bcdfghjklmnpqrstvwxz2456789]{5}\b", "-*", ""),
    (r"\b10\.(244|9[6-9]|10\d|11[01])\.\d+\.\d+", "<ip>", "addresses"),
    (r"\bnode-[123]\b", "<node>", "nodes"),
    (r"\bzone-[ab]\b", "<zone>", "nodes"),
    (r"\b(amd64|arm64)\b", "<arch>", ""),
    (r"\n", " ", ""),
];

static COMPILED: LazyLock<[Regex; PATTERNS.len()]> =
    LazyLock::new(|| PATTERNS.map(|(pattern, ..)| Regex::new(pattern).expect("a test uses them")));

const HASH_LABELS: [&str; 3] =
    ["pod-template-hash", "controller.kubernetes.io/hash", "controller-revision-hash"];

/// A shorter value of such a label was chosen by the script.
const HASH_LEAST: usize = 6;

/// The random part of a generated name.
const SUFFIX_LENGTH: usize = 5;

/// What no pattern can recognise, learned from a scenario's objects as they appear.
#[derive(Clone, Debug, Default)]
pub(crate) struct Aliases {
    /// The template hashes of each workload, oldest first. They are shown as `#1`, `#2`, ...
    hashes: BTreeMap<String, Vec<String>>,
    /// Generated names whose random part follows no dash, with their masks.
    names: BTreeMap<String, String>,
}

impl Aliases {
    pub(crate) fn learn(&mut self, object: &Value) {
        let (name, metadata) = (name_of(object), &object["metadata"]);
        for hash in HASH_LABELS.map(|label| text_of(&metadata["labels"][label])) {
            if let Some(workload) = name.strip_suffix(hash).filter(|_| hash.len() >= HASH_LEAST) {
                let known = self.hashes.entry(workload.to_owned()).or_default();
                if !known.iter().any(|known| known == hash) {
                    known.push(hash.to_owned());
                }
            }
        }
        let stem = name.get(..name.len().saturating_sub(SUFFIX_LENGTH)).unwrap_or_default();
        let prefix = text_of(&metadata["generateName"]);
        let is_generated = stem == prefix || (name.len() == 63 && prefix.starts_with(stem));
        if is_generated && !stem.is_empty() && !stem.ends_with('-') {
            self.names.insert(name.to_owned(), format!("{stem}*"));
        }
    }

    pub(super) fn mask(&self, text: &str, revealed: &BTreeSet<String>) -> String {
        let mut text = text.to_owned();
        for (name, alias) in &self.names {
            text = text.replace(name, alias);
        }
        for hashes in self.hashes.values().filter(|_| !revealed.contains("hashes")) {
            for (number, hash) in (1..).zip(hashes) {
                text = text.replace(hash, &format!("#{number}"));
            }
        }
        for (regex, (_, replacement, word)) in COMPILED.iter().zip(PATTERNS) {
            if !revealed.contains(word)
                && let Cow::Owned(masked) = regex.replace_all(&text, replacement)
            {
                text = masked;
            }
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hashes_are_numbered_and_nodes_can_be_revealed() {
        let mut aliases = Aliases::default();
        for hash in ["7d9c5b6f4", "5f7b8c9d66"] {
            let (name, labels) = (format!("web-{hash}"), serde_json::json!({HASH_LABELS[0]: hash}));
            aliases.learn(&serde_json::json!({"metadata": {"name": name, "labels": labels}}));
        }
        let text = "web-5f7b8c9d66-x2k9z on node-2 at 2026-01-02T03:04:05Z";
        assert_eq!(aliases.mask(text, &[].into()), "web-#2-* on <node> at <time>");
        assert_eq!(aliases.mask(text, &["nodes".into()].into()), "web-#2-* on node-2 at <time>");
    }
}

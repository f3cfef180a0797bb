//! Why a pod cannot run on a node, and the sum of such reasons in upstream's words.

use std::collections::BTreeMap;

use crate::snapshot::resources::BASIC;

/// What can be done about a rejection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Code {
    /// Preemption may help.
    Unschedulable,
    /// Preemption cannot help.
    Unresolvable,
    /// The plugin could not decide. The attempt ends with `SchedulerError`.
    Error,
}

/// The texts of a rejection. The frequent ones need no allocation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Reasons {
    Fixed(&'static str),
    /// Which of the basic resources are short.
    Insufficient([bool; BASIC.len()]),
    Texts(Vec<String>),
}

impl From<&'static str> for Reasons {
    fn from(text: &'static str) -> Self {
        Self::Fixed(text)
    }
}

impl From<String> for Reasons {
    fn from(text: String) -> Self {
        Self::Texts(vec![text])
    }
}

impl From<Vec<String>> for Reasons {
    fn from(texts: Vec<String>) -> Self {
        Self::Texts(texts)
    }
}

impl Reasons {
    pub(crate) fn texts(&self) -> Vec<String> {
        match self {
            Self::Fixed(text) => vec![(*text).to_owned()],
            Self::Insufficient(short) => {
                let short = BASIC.iter().zip(short).filter(|(_, is_short)| **is_short);
                short.map(|(name, _)| insufficient(name)).collect()
            }
            Self::Texts(texts) => texts.clone(),
        }
    }
}

/// The reason for a resource that is short.
pub(crate) fn insufficient(resource: &str) -> String {
    if resource == "pods" { "Too many pods".to_owned() } else { format!("Insufficient {resource}") }
}

/// Upstream's `Status`, when it is no success.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Rejection {
    pub(crate) code: Code,
    pub(crate) reasons: Reasons,
}

impl Rejection {
    pub(crate) fn unschedulable(reasons: impl Into<Reasons>) -> Self {
        Self { code: Code::Unschedulable, reasons: reasons.into() }
    }

    pub(crate) fn unresolvable(reasons: impl Into<Reasons>) -> Self {
        Self { code: Code::Unresolvable, reasons: reasons.into() }
    }

    pub(crate) fn error(reasons: impl Into<Reasons>) -> Self {
        Self { code: Code::Error, reasons: reasons.into() }
    }

    pub(crate) fn message(&self) -> String {
        self.reasons.texts().join(", ")
    }
}

/// `0/5 nodes are available: 2 this, 3 that.` Nodes without a rejection count for `otherwise`.
pub(crate) fn summary<'a>(
    nodes: usize,
    rejections: impl Iterator<Item = &'a Rejection>,
    otherwise: Option<&str>,
) -> String {
    /// How far back equal reasons are looked for; others are united by their texts.
    const RECENT: usize = 16;
    let mut distinct: Vec<(&Reasons, usize)> = Vec::new();
    for Rejection { reasons, .. } in rejections {
        match distinct.iter_mut().rev().take(RECENT).find(|(known, _)| *known == reasons) {
            Some((_, count)) => *count += 1,
            None => distinct.push((reasons, 1)),
        }
    }
    let others = nodes.saturating_sub(distinct.iter().map(|(_, count)| count).sum());
    let mut counts = BTreeMap::new();
    counts.extend(otherwise.filter(|_| others > 0).map(|text| (text.to_owned(), others)));
    for (reasons, count) in distinct {
        for text in reasons.texts() {
            *counts.entry(text).or_default() += count;
        }
    }
    let mut parts: Vec<_> = counts.iter().map(|(text, count)| format!("{count} {text}")).collect();
    parts.sort();
    unavailable(nodes, &parts.join(", "))
}

pub(crate) fn unavailable(nodes: usize, why: &str) -> String {
    let head = format!("0/{nodes} nodes are available:");
    if why.is_empty() { head } else { format!("{head} {why}.") }
}

//! One step of a scenario, parsed from its fully expanded text.

use std::time::Duration;

use kstore_objects::selector::labels::Selector;
use serde_json::{Value, json};

use super::text::{body, words};
use crate::Result;
use crate::path::{Test, name_of};

pub(crate) enum Step {
    Write(Write),
    Wait(Wait),
    Sleep(Duration),
    Show(Vec<String>),
    Hollow(String, Value),
    Stop(String),
}

pub(crate) struct Write {
    pub(crate) verb: Verb,
    pub(crate) target: Target,
    pub(crate) body: Value,
    pub(crate) may_be_refused: bool,
    /// The user to impersonate, followed by the groups.
    pub(crate) identity: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verb {
    Create,
    Apply,
    Patch,
    Strategic,
    Put,
    Post,
    Delete,
}

pub(crate) struct Wait {
    pub(crate) target: Target,
    pub(crate) tests: Vec<Test>,
    pub(crate) count: Option<usize>,
    pub(crate) within: Option<Duration>,
}

/// The objects that a step is about.
pub(crate) struct Target {
    pub(crate) resource: String,
    pub(crate) subresource: Option<String>,
    pub(crate) namespace: Option<String>,
    choice: Choice,
    tests: Vec<Test>,
    pub(crate) first: Option<usize>,
}

enum Choice {
    Names(Vec<String>),
    Prefix(String),
    Labels(Selector),
}

impl Step {
    pub(crate) fn parse(text: &str) -> Result<Self> {
        Ok(match words(text).as_slice() {
            ["sleep", time] => Self::Sleep(seconds(time)?),
            ["show", resources @ ..] => Self::Show(resources.iter().map(|&r| r.into()).collect()),
            ["hollow", name, rest @ ..] => Self::Hollow((*name).to_owned(), body(rest)?),
            ["stop", name] => Self::Stop((*name).to_owned()),
            ["wait", rest @ ..] => Self::Wait(Wait::parse(rest)?),
            words => Self::Write(Write::parse(words)?),
        })
    }

    /// Whether the text is of a step that changes nothing.
    pub(crate) fn is_passive(text: &str) -> bool {
        matches!(text.split(' ').next(), Some("sleep" | "show" | "wait"))
    }
}

impl Write {
    fn parse(words: &[&str]) -> Result<Self> {
        let (verb, (mut target, rest)) = match words {
            ["try", rest @ ..] => return Ok(Self { may_be_refused: true, ..Self::parse(rest)? }),
            ["as", who, rest @ ..] => {
                return Ok(Self { identity: list(who), ..Self::parse(rest)? });
            }
            [verb, rest @ ..] => (*verb, Target::parse(rest)?),
            [] => return Err("a step is missing".to_owned()),
        };
        let (verb, body) = match verb {
            "create" => (Verb::Create, body(rest)?),
            "apply" => (Verb::Apply, body(rest)?),
            "patch" => (Verb::Patch, body(rest)?),
            "strategic" => (Verb::Strategic, body(rest)?),
            "put" => (Verb::Put, body(rest)?),
            "post" => (Verb::Post, body(rest)?),
            "label" => (Verb::Patch, json!({"metadata": {"labels": body(rest)?}})),
            "annotate" => (Verb::Patch, json!({"metadata": {"annotations": body(rest)?}})),
            "delete" => (Verb::Delete, delete_options(rest)?),
            "evict" => {
                target.subresource = Some("eviction".to_owned());
                (Verb::Post, json!({"apiVersion": "policy/v1", "kind": "Eviction"}))
            }
            other => return Err(format!("{other} is no step")),
        };
        Ok(Self { verb, target, body, may_be_refused: false, identity: Vec::new() })
    }
}

fn delete_options(words: &[&str]) -> Result<Value> {
    // Background is kubectl's default; the server's is to orphan for some kinds.
    let mut options = json!({"propagationPolicy": "Background"});
    for word in words {
        match (*word, word.strip_prefix("grace=")) {
            ("background", _) => {}
            ("foreground", _) => options["propagationPolicy"] = "Foreground".into(),
            ("orphan", _) => options["propagationPolicy"] = "Orphan".into(),
            (_, Some(grace)) => options["gracePeriodSeconds"] = number(grace)?.into(),
            _ => return Err(format!("{word} is no option of delete")),
        }
    }
    Ok(options)
}

impl Wait {
    fn parse(words: &[&str]) -> Result<Self> {
        let (target, rest) = Target::parse(words)?;
        let mut wait = Self { target, tests: Vec::new(), count: None, within: None };
        for word in rest {
            match word.split_once('=') {
                Some(("count", count)) => wait.count = Some(number(count)?),
                Some(("within", time)) => wait.within = Some(seconds(time)?),
                None if *word == "gone" => wait.count = Some(0),
                _ => wait.tests.push(Test::parse(word)),
            }
        }
        Ok(wait)
    }
}

impl Target {
    /// Reads `RESOURCE TARGET`, and returns the words that follow.
    pub(crate) fn parse<'a>(words: &'a [&'a str]) -> Result<(Self, &'a [&'a str])> {
        let [resource, choice, rest @ ..] = words else {
            return Err("expected RESOURCE TARGET".to_owned());
        };
        let (main, subresource) = resource.split_once('/').unzip();
        let (namespace, names) = choice.split_once('/').filter(|_| !choice.contains('=')).unzip();
        let mut target = Self {
            resource: main.unwrap_or(resource).to_owned(),
            subresource: subresource.map(str::to_owned),
            namespace: namespace.map(str::to_owned),
            choice: Choice::parse(names.unwrap_or(choice))?,
            tests: Vec::new(),
            first: None,
        };
        let mut rest = rest;
        loop {
            match rest {
                ["where", test, ..] => target.tests.push(Test::parse(test)),
                ["first", count, ..] => target.first = Some(number(count)?),
                _ => return Ok((target, rest)),
            }
            rest = &rest[2..];
        }
    }

    /// The names, if they alone say which objects are meant.
    pub(crate) fn names(&self) -> Option<&[String]> {
        match &self.choice {
            Choice::Names(names) if self.tests.is_empty() && self.first.is_none() => Some(names),
            _ => None,
        }
    }

    /// How many objects there must be.
    pub(crate) fn least(&self) -> usize {
        self.first.or(self.names().map(<[String]>::len)).unwrap_or(1)
    }

    pub(crate) fn matches(&self, object: &Value) -> bool {
        let is_chosen = match &self.choice {
            Choice::Names(names) => names.iter().any(|name| name == name_of(object)),
            Choice::Prefix(prefix) => name_of(object).starts_with(prefix),
            Choice::Labels(selector) => selector.matches(object["metadata"]["labels"].as_object()),
        };
        is_chosen && self.tests.iter().all(|test| test.passes(object))
    }
}

impl Choice {
    fn parse(word: &str) -> Result<Self> {
        Ok(match word.strip_suffix('*') {
            Some(prefix) => Self::Prefix(prefix.to_owned()),
            None if word.contains('=') => Self::Labels(Selector::parse(word)?),
            None => Self::Names(list(word)),
        })
    }
}

fn list(word: &str) -> Vec<String> {
    word.split(',').map(str::to_owned).collect()
}

fn number(word: &str) -> Result<usize> {
    word.parse().map_err(|_| format!("{word} is no number"))
}

fn seconds(word: &str) -> Result<Duration> {
    let time = word.parse().ok().and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
    time.ok_or(format!("{word} is no number of seconds"))
}

//! Reads a file of scenarios: macros, directives and the lines of steps.
//!
//! A step stays text until it is played, because it may name uids and times.

pub(crate) mod step;
pub(crate) mod text;

use std::collections::{BTreeMap, BTreeSet};

use crate::Result;
use crate::recording::Recording;

const PRELUDE: [&str; 2] = [
    "pod {spec: {containers: [{name: main, image: app}]}}",
    "template(app) $merge({metadata: {labels: {app: $app}}} $pod)",
];

/// Macros that are nested deeper than this are taken to be recursive.
const DEPTH_MOST: usize = 20;

/// What a scenario shares with others.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Isolation {
    /// It runs alone, without the three shared nodes.
    NoNodes,
    /// It runs alone.
    Alone,
    /// It runs beside others.
    #[default]
    Parallel,
}

/// One script.
#[derive(Clone, Debug, Default)]
pub struct Scenario {
    /// The name of its file, without the extension.
    pub file: String,
    /// Unique within the file.
    pub name: String,
    /// Whether it runs alone.
    pub isolation: Isolation,
    /// What upstream's agents made of it.
    pub recording: Option<Recording>,
    /// Whether it is skipped without the resource metrics API.
    pub needs_metrics: bool,
    pub(crate) steps: Vec<Line>,
    pub(crate) revealed: BTreeSet<String>,
    /// Resources, each with paths or reasons of events; with none if it is ignored as a whole.
    pub(crate) ignored: Vec<(String, Vec<String>)>,
    /// Resources without which it is skipped.
    pub(crate) required: Vec<String>,
}

#[derive(Clone, Debug)]
pub(crate) struct Line {
    pub(crate) number: usize,
    pub(crate) text: String,
}

impl Scenario {
    /// `FILE/NAME`.
    #[must_use]
    pub fn title(&self) -> String {
        format!("{}/{}", self.file, self.name)
    }

    fn add(&mut self, number: usize, text: &str) {
        let owned = |words: &[&str]| words.iter().map(|&word| word.to_owned()).collect::<Vec<_>>();
        match text::words(text).as_slice() {
            [] => {}
            ["reveal", what @ ..] => self.revealed.extend(owned(what)),
            ["requires", "metrics"] => self.needs_metrics = true,
            ["requires", resources @ ..] => self.required.extend(owned(resources)),
            ["ignore", resource, parts @ ..] => {
                self.ignored.push(((*resource).to_owned(), owned(parts)));
            }
            _ => self.steps.push(Line { number, text: text.to_owned() }),
        }
    }
}

/// The scenarios of a file.
pub(crate) fn parse(file: &str, text: &str) -> Result<Vec<Scenario>> {
    let mut parser = Parser::default();
    file.clone_into(&mut parser.preamble.file);
    for definition in PRELUDE {
        parser.define(definition)?;
    }
    for line in joined_lines(text) {
        parser.read(&line).map_err(|why| format!("{file}:{}: {why}", line.number))?;
    }
    Ok(parser.scenarios)
}

fn joined_lines(text: &str) -> Vec<Line> {
    let mut lines: Vec<Line> = Vec::new();
    for (number, line) in (1..).zip(text.lines()) {
        let content = line.trim();
        match lines.last_mut() {
            _ if content.is_empty() || content.starts_with('#') => {}
            Some(last) if line.starts_with(' ') => last.text.extend([" ", content]),
            _ => lines.push(Line { number, text: content.to_owned() }),
        }
    }
    lines
}

struct Macro {
    parameters: String,
    text: String,
}

#[derive(Default)]
struct Parser {
    macros: BTreeMap<String, Macro>,
    /// What stands before the first scenario, and holds for all.
    preamble: Scenario,
    scenarios: Vec<Scenario>,
}

impl Parser {
    fn read(&mut self, line: &Line) -> Result<()> {
        if let Some(definition) = line.text.strip_prefix("def ") {
            return self.define(definition);
        }
        if let Some(heading) = line.text.strip_prefix("=== ") {
            return self.begin(heading);
        }
        let expanded = self.expand(&line.text, 0)?;
        let scenario = self.scenarios.last_mut().unwrap_or(&mut self.preamble);
        for step in text::split(&expanded, ';') {
            scenario.add(line.number, step);
        }
        Ok(())
    }

    fn begin(&mut self, heading: &str) -> Result<()> {
        let (name, isolation) = match *text::words(heading) {
            [name] => (name, Isolation::Parallel),
            [name, "alone"] => (name, Isolation::Alone),
            [name, "alone", "no-nodes"] => (name, Isolation::NoNodes),
            _ => return Err("expected NAME [alone [no-nodes]]".to_owned()),
        };
        if self.scenarios.iter().any(|scenario| scenario.name == name) {
            return Err(format!("{name} is there twice"));
        }
        self.scenarios.push(Scenario { name: name.to_owned(), isolation, ..self.preamble.clone() });
        Ok(())
    }

    fn define(&mut self, definition: &str) -> Result<()> {
        let (name, parameters, text) = text::call(definition)?;
        let new = Macro { parameters: parameters.to_owned(), text: text.trim().to_owned() };
        self.macros.insert(name.to_owned(), new);
        Ok(())
    }

    fn expand(&self, text: &str, depth: usize) -> Result<String> {
        text::expand(text, &|name, arguments| {
            let Some(called) = self.macros.get(name) else { return Ok(None) };
            if depth > DEPTH_MOST {
                return Err(format!("${name} is recursive"));
            }
            let text = called.apply(arguments).map_err(|why| format!("${name}: {why}"))?;
            self.expand(&text, depth + 1).map(Some)
        })
    }
}

impl Macro {
    fn apply(&self, arguments: &str) -> Result<String> {
        let mut arguments = text::split(arguments, ',').into_iter();
        let mut values = BTreeMap::new();
        for parameter in text::split(&self.parameters, ',').into_iter().filter(|p| !p.is_empty()) {
            let (name, default) = parameter.split_once('=').unzip();
            let value = arguments.next().filter(|given| !given.is_empty()).or(default);
            let value = value.ok_or(format!("{parameter} is missing"))?;
            values.insert(name.unwrap_or(parameter), value.to_owned());
        }
        if arguments.any(|extra| !extra.is_empty()) {
            return Err("too many arguments".to_owned());
        }
        text::expand(&self.text, &|name, _| Ok(values.get(name).cloned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_macro_takes_maps_and_defaults_and_may_hold_several_steps() {
        let text = "def two(body, name=b) create cm $name $body ;\n  sleep 1\n\
                    === a\n$two({x: \"),\", y: $uid(cm, c)})";
        let scenarios = parse("file", text).unwrap();
        let steps: Vec<_> = scenarios[0].steps.iter().map(|line| &line.text).collect();
        assert_eq!(steps, ["create cm b {x: \"),\", y: $uid(cm, c)}", "sleep 1"]);
    }

    #[test]
    fn a_mistake_is_reported_with_its_line() {
        assert_eq!(parse("file", "def a $a\n\n$a").unwrap_err(), "file:3: $a is recursive");
    }
}

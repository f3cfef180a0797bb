//! Rules over custom resources (`x-kubernetes-validations`), asked when an object is written.
//!
//! What was wrong before and has not changed since may stay so: rules can come after objects.

use std::cell::OnceCell;
use std::collections::BTreeMap;

use kstore_cel::{Budget, Old, Outcome, Place, Rule, Shape, Wanted};
use kstore_objects::field::{Fault, FieldErrors, Path};
use kstore_objects::object::{self, Object, objects};
use serde_json::Value;

use crate::definitions::{RULES, field_path, old_of, place_of};

/// What one rule may cost, and all rules that are asked about an object.
const MOST_OF_RULE: u64 = 1_000_000;
const MOST_OF_ALL: u64 = 10_000_000;
/// The longest message that a rule may make.
const MESSAGE: usize = 5 * 1024;

/// The rules of a schema and of all below it.
#[derive(Debug, Default)]
pub(super) struct Checks {
    rules: Vec<Check>,
    shape: Option<Shape>,
    /// The type that the schema names.
    of: String,
    members: BTreeMap<String, Self>,
    others: Option<Box<Self>>,
    items: Option<Box<Self>>,
    /// Rules of parts that say more about the same value.
    more: Vec<Self>,
    /// The members by which items of a list are matched with those of before.
    keys: Vec<String>,
}

#[derive(Debug)]
struct Check {
    rule: Result<Rule, String>,
    message_rule: Option<Rule>,
    /// How the rule is named in texts.
    name: String,
    message: Option<String>,
    fault: Fault,
    /// The place that is blamed, below the value.
    at: Option<Path>,
    old: Old,
}

impl Check {
    fn read(rule: &Object, schema: &Object, shape: &Shape) -> Self {
        let text = |field| object::text(rule, &[field]).trim().to_owned();
        let old = old_of(rule);
        let message = text("message");
        let message_rule = object::text(rule, &["messageExpression"]);
        let message_rule = Rule::read(message_rule, shape, old, Wanted::Text).ok();
        let field = object::text(rule, &["fieldPath"]);
        Self {
            rule: Rule::read(object::text(rule, &["rule"]), shape, old, Wanted::Bool),
            message_rule,
            name: if message.is_empty() { text("rule") } else { message.clone() },
            message: Some(message).filter(|message| !message.is_empty()),
            fault: match object::text(rule, &["reason"]) {
                "FieldValueForbidden" => Fault::Forbidden,
                "FieldValueRequired" => Fault::Required,
                "FieldValueDuplicate" => Fault::Duplicate,
                _ => Fault::Invalid,
            },
            at: field_path(field, schema).filter(|_| !field.is_empty()),
            old,
        }
    }
}

impl Checks {
    /// The rules of a whole object.
    pub(super) fn read(schema: &Value) -> Self {
        schema.as_object().map(|schema| Self::of(schema, schema, Place::Root)).unwrap_or_default()
    }

    /// The rules that one schema has for values of another: the same, or a part of it that says more.
    fn of(rules: &Object, schema: &Object, place: Place) -> Self {
        let below = |name: &str| {
            let (rules, schema) = (object::map(rules, &[name])?, object::map(schema, &[name])?);
            let made = Self::of(rules, schema, place_of(schema));
            (!made.is_empty()).then(|| Box::new(made))
        };
        let own: Vec<&Object> = objects(rules, &[RULES]).collect();
        let shape = (!own.is_empty()).then(|| Shape::read(&Value::from(schema.clone()), place));
        let shape = shape.flatten();
        let check =
            |shape: &Shape| own.iter().map(|rule| Check::read(rule, schema, shape)).collect();
        let mut members = BTreeMap::new();
        for (name, rules) in object::map(rules, &["properties"]).into_iter().flatten() {
            let schema = object::map(schema, &["properties", name]);
            let Some((rules, schema)) = rules.as_object().zip(schema) else { continue };
            let made = Self::of(rules, schema, place_of(schema));
            if !made.is_empty() {
                members.insert(name.clone(), made);
            }
        }
        let more = objects(rules, &["allOf"]).map(|part| Self::of(part, schema, place));
        let keys = object::list(schema, &["x-kubernetes-list-map-keys"]);
        Self {
            rules: shape.as_ref().map(check).unwrap_or_default(),
            shape,
            of: object::text(schema, &["type"]).to_owned(),
            members,
            others: below("additionalProperties"),
            items: below("items"),
            more: more.filter(|part| !part.is_empty()).collect(),
            keys: keys.iter().filter_map(Value::as_str).map(str::to_owned).collect(),
        }
    }

    fn is_empty(&self) -> bool {
        self.rules.is_empty()
            && self.members.is_empty()
            && self.others.is_none()
            && self.items.is_none()
            && self.more.is_empty()
    }

    /// Evaluates all rules on `new`; `old` is its state before (`oldSelf`). The answer is warnings about what
    /// fails a rule and may stay because it has not changed.
    pub(super) fn ask(
        &self,
        new: &Value,
        old: Option<&Value>,
        errors: &mut FieldErrors,
    ) -> Vec<String> {
        if self.is_empty() {
            return Vec::new();
        }
        let is_blocking = |fault| {
            matches!(
                fault,
                Fault::NotSupported
                    | Fault::Required
                    | Fault::TooLong
                    | Fault::TooMany
                    | Fault::TypeInvalid
            )
        };
        if errors.0.iter().any(|error| is_blocking(error.fault)) {
            let detail = "some validation rules were not checked because the object was invalid; \
                          correct the existing errors to complete validation";
            errors.invalid(&Path::new("<nil>"), Value::Null, detail);
            return Vec::new();
        }
        let pair = old.map(|old| Pair { new, old, is_same: OnceCell::new() });
        let mut asking = Asking {
            left: MOST_OF_ALL,
            budget: Budget::new(MOST_OF_RULE),
            errors,
            ratcheted: FieldErrors::default(),
        };
        let seen = Seen { pair: pair.as_ref(), above: None };
        // Whoever is out of budget has said so.
        let _ended = asking.value(self, new, old, &seen, &Path::default());
        asking.ratcheted.0.iter().map(ToString::to_string).collect()
    }
}

/// A value, and what it was.
struct Pair<'a> {
    new: &'a Value,
    old: &'a Value,
    is_same: OnceCell<bool>,
}

/// The value that is looked at with what it was, and the nearest above it that was there before.
#[derive(Clone, Copy)]
struct Seen<'a> {
    pair: Option<&'a Pair<'a>>,
    above: Option<&'a Pair<'a>>,
}

impl Seen<'_> {
    fn is_unchanged(&self) -> bool {
        let pair = self.pair.or(self.above);
        pair.is_some_and(|pair| *pair.is_same.get_or_init(|| pair.new == pair.old))
    }
}

/// There is no budget for more rules.
struct Spent;

struct Asking<'a> {
    left: u64,
    budget: Budget,
    errors: &'a mut FieldErrors,
    ratcheted: FieldErrors,
}

impl Asking<'_> {
    fn value(
        &mut self,
        checks: &Checks,
        new: &Value,
        old: Option<&Value>,
        seen: &Seen<'_>,
        path: &Path,
    ) -> Result<(), Spent> {
        if new.is_null() {
            return Ok(());
        }
        let old = old.filter(|old| !old.is_null());
        if let Some(shape) = &checks.shape {
            for check in &checks.rules {
                self.rule(checks, check, shape, (new, old), seen, path)?;
            }
        }
        for more in &checks.more {
            self.value(more, new, old, &Seen { pair: None, above: seen.above }, path)?;
        }
        let below = |is_exempt: bool, now, before: Option<_>| {
            before.filter(|_| seen.pair.is_some() && !is_exempt).map(|old| Pair {
                new: now,
                old,
                is_same: OnceCell::new(),
            })
        };
        let above = seen.pair.or(seen.above);
        match new {
            Value::Object(members) => {
                for (name, value) in members {
                    let before = old.and_then(|old| old.get(name));
                    let is_exempt = path.to_string().is_empty()
                        && matches!(name.as_str(), "apiVersion" | "kind");
                    let pair = below(is_exempt, value, before);
                    let seen = Seen { pair: pair.as_ref(), above };
                    if let Some(others) = &checks.others {
                        self.value(others, value, before, &seen, &path.key(name))?;
                    }
                    if let Some(member) = checks.members.get(name) {
                        self.value(member, value, before, &seen, &path.child(name))?;
                    }
                }
            }
            Value::Array(items) => {
                let Some(of) = &checks.items else { return Ok(()) };
                let before = matched(&checks.keys, old);
                for (index, item) in items.iter().enumerate() {
                    let old = key_of(&checks.keys, item).and_then(|key| before.get(&key).copied());
                    let pair = below(false, item, old);
                    let seen = Seen { pair: pair.as_ref(), above };
                    self.value(of, item, old, &seen, &path.index(index))?;
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn rule(
        &mut self,
        checks: &Checks,
        check: &Check,
        shape: &Shape,
        (new, old): (&Value, Option<&Value>),
        seen: &Seen<'_>,
        path: &Path,
    ) -> Result<(), Spent> {
        const SPENT: &str = "validation failed due to running out of cost budget, no further \
                             validation rules will be run";
        let whole = named(path);
        let of = checks.of.as_str();
        let rule = match &check.rule {
            Ok(rule) => rule,
            Err(fault) => {
                self.errors.invalid(&whole, of, format!("rule compile error: {fault}"));
                return Ok(());
            }
        };
        if rule.uses_old && old.is_none() && check.old == Old::Value {
            return Ok(());
        }
        let (outcome, cost) = rule.ask(new, old, shape, &mut self.budget);
        let Some(left) = self.left.checked_sub(cost) else {
            self.errors.invalid(&whole, of, SPENT);
            return Err(Spent);
        };
        self.left = left;
        let name = &check.name;
        match outcome {
            Outcome::Bool(true) => return Ok(()),
            Outcome::Failed(why) if why.starts_with("no such overload") => {
                let detail = format!(
                    "'{why}': call arguments did not match a supported operator, function or macro \
                     signature for rule: {name}"
                );
                self.errors.invalid(&whole, of, detail);
                return Ok(());
            }
            Outcome::Failed(why) if why.starts_with("operation cancelled") => {
                let detail = format!(
                    "'{why}': no further validation rules will be run due to call cost exceeds limit \
                     for rule: {name}"
                );
                self.errors.invalid(&whole, of, detail);
                return Err(Spent);
            }
            Outcome::Failed(why) => {
                self.errors.invalid(&whole, of, format!("{why} evaluating rule: {name}"));
                return Ok(());
            }
            Outcome::Bool(false) | Outcome::Text(_) => {}
        }
        let detail = self.message(check, (new, old), shape);
        let at = match &check.at {
            Some(below) => path.child(&below.to_string()),
            None => whole,
        };
        // Lists and objects are not shown: they may be long.
        let is_shown = !matches!(of, "object" | "array");
        let may_stay = !rule.uses_old && seen.is_unchanged();
        let errors = if may_stay { &mut self.ratcheted } else { &mut *self.errors };
        match (check.fault, is_shown) {
            (Fault::Invalid, false) => errors.contradiction(&at, detail),
            (fault, _) => errors.add(fault, &at, new.clone(), detail),
        }
        Ok(())
    }

    fn message(
        &mut self,
        check: &Check,
        (new, old): (&Value, Option<&Value>),
        shape: &Shape,
    ) -> String {
        let made = check.message_rule.as_ref().and_then(|rule| {
            let (outcome, cost) = rule.ask(new, old, shape, &mut self.budget);
            self.left = self.left.saturating_sub(cost);
            let Outcome::Text(text) = outcome else { return None };
            let text = text.trim().to_owned();
            (!text.is_empty() && text.len() <= MESSAGE && !text.contains('\n')).then_some(text)
        });
        made.or_else(|| check.message.clone())
            .unwrap_or_else(|| format!("failed rule: {}", check.name))
    }
}

/// The path of the whole object has no name, and Go says so.
fn named(path: &Path) -> Path {
    if path.to_string().is_empty() { Path::new("<nil>") } else { path.clone() }
}

/// The items of a list of before, by their keys.
fn matched<'a>(keys: &[String], old: Option<&'a Value>) -> BTreeMap<String, &'a Value> {
    let items = old.and_then(Value::as_array).filter(|_| !keys.is_empty());
    let items = items.into_iter().flatten().filter_map(|item| Some((key_of(keys, item)?, item)));
    let mut all = BTreeMap::new();
    for (key, item) in items {
        all.entry(key).or_insert(item);
    }
    all
}

/// What tells an item of a list with keys from others.
fn key_of(keys: &[String], item: &Value) -> Option<String> {
    let mut all = String::new();
    for key in keys {
        let value = item.get(key).filter(|value| !value.is_array() && !value.is_object())?;
        all.push_str(&format!("{value}\0"));
    }
    (!all.is_empty()).then_some(all)
}

//! Running a plan, and what that costs.

use std::collections::BTreeMap;
use std::sync::Arc;

use kstore_objects::structural::Pattern;

use crate::ast::Given;
use crate::calls::authorizer::{self, Authorizer};
use crate::calls::{self, text};
use crate::charge::{self, LIST, MAP, STRUCT};
use crate::operators::{add, equal};
use crate::plan::{Access, Fold, Plan, Planned};
use crate::value::{Failure, Found, Items, Key, List, Map, Value};

/// What a plan gave, and what it cost.
#[derive(Debug)]
pub(crate) struct Outcome<'a> {
    pub(crate) found: Found<'a>,
    pub(crate) cost: u64,
}

/// What admission gives a run beside its globals.
pub(crate) trait Host<'a> {
    /// The value of `variables.<name>`, if there is such a variable.
    fn variable(&mut self, name: &str, work: &mut usize) -> Option<Found<'a>>;

    fn authorizer(&self) -> Option<&'a dyn Authorizer>;
}

/// Runs a plan with its variables; it ends when it has cost more than `most`.
pub(crate) fn run<'a>(
    plan: &'a Plan,
    variables: Vec<(&'a str, Found<'a>)>,
    host: Option<&mut dyn Host<'a>>,
    most: u64,
    work: &mut usize,
) -> Outcome<'a> {
    let patterns = BTreeMap::new();
    let host = host.map(|host| host as &mut dyn Host<'a>);
    let mut runner = Runner { scopes: variables, host, cost: 0, most, left: *work, patterns };
    let found = runner.value(plan);
    *work = runner.left;
    let found = if runner.cost > most { Err(Failure::TooExpensive) } else { found };
    Outcome { found, cost: runner.cost }
}

/// A list or map of values that are known; it costs nothing.
pub(crate) fn constant(plan: &Plan) -> Found<'static> {
    let known = |plan: &Plan| match plan {
        Plan::Value(value) => Ok(value.clone()),
        _ => Err(Failure::no_overload()),
    };
    match plan {
        Plan::List(items) => {
            let mut made = Vec::new();
            for (item, how) in items {
                made.extend(given(known(item)?, *how)?);
            }
            Ok(Value::list(made))
        }
        Plan::Map(entries) => {
            let mut made = BTreeMap::new();
            for (key, value, how) in entries {
                let (key, value) = (known(key)?, given(known(value)?, *how)?);
                enter(&mut made, key, value)?;
            }
            Ok(Value::Map(Map::Made(made.into())))
        }
        other => known(other),
    }
}

struct Runner<'a, 'h> {
    host: Option<&'h mut dyn Host<'a>>,
    /// Variables; later ones hide earlier ones.
    scopes: Vec<(&'a str, Found<'a>)>,
    cost: u64,
    most: u64,
    /// How much more may be looked at.
    left: usize,
    /// Regular expressions that came from the object; making them ready takes long.
    patterns: BTreeMap<Box<str>, Pattern>,
}

fn flag(of: Found<'_>) -> Result<bool, Failure> {
    match of? {
        Value::Bool(value) => Ok(value),
        _ => Err(Failure::no_overload()),
    }
}

impl<'a> Runner<'a, '_> {
    fn charge(&mut self, cost: u64) -> Result<(), Failure> {
        self.cost = self.cost.saturating_add(cost);
        if self.cost > self.most { Err(Failure::TooExpensive) } else { Ok(()) }
    }

    fn work(&mut self, work: usize) -> Result<(), Failure> {
        self.left = self.left.checked_sub(work).ok_or(Failure::TooExpensive)?;
        Ok(())
    }

    fn value(&mut self, plan: &'a Plan) -> Found<'a> {
        match plan {
            Plan::Value(value) => Ok(value.clone()),
            Plan::Name(_) | Plan::Within { .. } | Plan::If(_) => {
                let found = self.path(plan);
                self.charge(u64::from(has_own_cost(plan)))?;
                found
            }
            Plan::And(..) | Plan::Or(..) => self.logic(plan),
            Plan::Equal { sides, is_same } => match self.equal(sides)? {
                Err(Failure::TooExpensive) => Err(Failure::TooExpensive),
                // What cannot be compared is not the same.
                Err(_) if !is_same => Ok(Value::Bool(true)),
                found => found.map(|same| Value::Bool(same == *is_same)),
            },
            Plan::OneOf(of, values) => {
                let of = self.value(of)?;
                let mut is_one = false;
                for value in values.iter() {
                    is_one = is_one || equal(value, &of, &mut self.left)?;
                }
                Ok(Value::Bool(is_one))
            }
            Plan::OrElse { sides, is_unwrapped } => match self.value(&sides[0])? {
                Value::Optional(Some(value)) if *is_unwrapped => Ok((*value).clone()),
                Value::Optional(None) => self.value(&sides[1]),
                other => Ok(other),
            },
            Plan::List(items) => self.list(items),
            Plan::Map(entries) => self.map(entries, MAP).map(Value::Map),
            Plan::Struct(name, fields) => {
                Ok(Value::Struct(Arc::new((name, self.map(fields, STRUCT)?))))
            }
            Plan::Call(call) => self.call(call),
            Plan::Fold(fold) => self.fold(fold),
        }
    }

    /// A value that is named. What is no name costs what it costs.
    fn path(&mut self, plan: &'a Plan) -> Found<'a> {
        match plan {
            Plan::Name(name) => self.variable(name),
            Plan::If(parts) => {
                let [condition, yes, no] = &**parts;
                let condition = self.value(condition);
                let chosen = if flag(condition)? { yes } else { no };
                if chosen.is_path() { self.path(chosen) } else { self.value(chosen) }
            }
            Plan::Within { of, key, access } => {
                let of = if of.is_path() { self.path(of) } else { self.value(of) }?;
                self.within(of, key, *access)
            }
            other => self.value(other),
        }
    }

    fn variable(&self, name: &str) -> Found<'a> {
        let found = self.scopes.iter().rev().find(|(own, _)| *own == name);
        let missing = || Err(Failure::new(format!("no such attribute(s): {name}")));
        found.map_or_else(missing, |(_, value)| value.clone())
    }

    fn within(&mut self, of: Value<'a>, key: &'a Plan, access: Access) -> Found<'a> {
        let (of, is_optional) = match of {
            Value::Optional(None) if access == Access::Test => return Ok(Value::Bool(false)),
            Value::Optional(None) => return Ok(Value::Optional(None)),
            Value::Optional(Some(of)) => ((*of).clone(), true),
            of => (of, access == Access::Optional),
        };
        let key = if key.is_path() { self.path(key) } else { self.value(key) };
        let found = key.and_then(|key| self.member(&of, &key).map(|found| (found, key)));
        if matches!(&found, Ok((Some(_), _))) || !is_optional || access == Access::Test {
            self.charge(1)?;
        }
        let (found, key) = found?;
        if let Some(Value::Bytes(bytes)) = &found {
            // They were read from a text.
            self.work(bytes.len() / 16)?;
        }
        match (access, found) {
            (Access::Test, found) => Ok(Value::Bool(found.is_some())),
            (_, Some(found)) if is_optional => Ok(Value::some(found)),
            (_, Some(found)) => Ok(found),
            (_, None) if is_optional => Ok(Value::Optional(None)),
            (_, None) if matches!(of, Value::List(_)) => {
                Err(Failure::new(format!("index out of bounds: {key}")))
            }
            (_, None) => Err(Failure::no_key(&key)),
        }
    }

    fn member(&mut self, of: &Value<'a>, key: &Value<'a>) -> Result<Option<Value<'a>>, Failure> {
        self.work(text_length(key) / 64)?;
        match (of, key, &mut self.host) {
            (Value::Variables, Value::Text(name), Some(host)) => {
                host.variable(name, &mut self.left).transpose()
            }
            _ => look(of, key),
        }
    }

    /// Counts all that lies within a value as work. Values share their parts, so one that was cheap to build can be
    /// exponentially large for a function that traverses it.
    fn traverse(&mut self, value: &Value<'a>) -> Result<(), Failure> {
        self.work(1 + text_length(value) / 16)?;
        match value {
            Value::Bytes(bytes) => self.work(bytes.len() / 16),
            Value::List(list) => {
                list.items.iter().flatten().try_for_each(|item| self.traverse(&item))
            }
            Value::Map(map) => map.keys().iter().try_for_each(|key| {
                self.traverse(key)?;
                map.get(key).ok().flatten().map_or(Ok(()), |value| self.traverse(&value))
            }),
            _ => Ok(()),
        }
    }

    /// `&&` and `||`: what decides hides faults of the other side.
    fn logic(&mut self, plan: &'a Plan) -> Found<'a> {
        let (a, b, decides) = match plan {
            Plan::And(a, b) => (a, b, false),
            Plan::Or(a, b) => (a, b, true),
            other => return self.value(other),
        };
        self.work(1)?;
        let mut fault = None;
        for side in [a, b] {
            let found = self.value(side);
            match flag(found) {
                Ok(value) if value == decides => return Ok(Value::Bool(decides)),
                Ok(_) => {}
                Err(Failure::TooExpensive) => return Err(Failure::TooExpensive),
                Err(other) => fault = fault.or(Some(other)),
            }
        }
        fault.map_or(Ok(Value::Bool(!decides)), Err)
    }

    /// Whether two values are the same, if there are two and they can be compared.
    fn equal(&mut self, sides: &'a [Plan; 2]) -> Result<Result<bool, Failure>, Failure> {
        let (a, b) = (self.value(&sides[0]), self.value(&sides[1]));
        if let (Err(Failure::TooExpensive), _) | (_, Err(Failure::TooExpensive)) = (&a, &b) {
            return Err(Failure::TooExpensive);
        }
        let read =
            [&a, &b].iter().filter_map(|it| it.as_ref().ok()).map(text_length).sum::<usize>();
        self.work(read / 64)?;
        let known = [&a, &b].map(|it| it.clone().unwrap_or(Value::Null));
        self.charge(charge::call("_==_", "", &known, None))?;
        Ok(equal(&a?, &b?, &mut self.left))
    }

    fn list(&mut self, items: &'a [(Plan, Given)]) -> Found<'a> {
        self.work(ITEM * items.len())?;
        let mut made = Vec::with_capacity(items.len());
        let mut fault = None;
        for (item, how) in items {
            match self.value(item).and_then(|item| given(item, *how)) {
                Ok(item) => made.extend(item),
                Err(other) => {
                    fault = Some(other);
                    break;
                }
            }
        }
        self.charge(LIST)?;
        fault.map_or(Ok(Value::list(made)), Err)
    }

    fn map(&mut self, entries: &'a [(Plan, Plan, Given)], cost: u64) -> Result<Map<'a>, Failure> {
        let mut made = BTreeMap::new();
        let mut fault = None;
        for (key, value, how) in entries {
            let entered = self.value(key).and_then(|key| {
                self.work(ENTRY + text_length(&key) / 16)?;
                let value = given(self.value(value)?, *how)?;
                enter(&mut made, key, value)
            });
            if let Err(other) = entered {
                fault = Some(other);
                break;
            }
        }
        self.charge(cost)?;
        fault.map_or(Ok(Map::Made(made.into())), Err)
    }

    fn call(&mut self, call: &'a Planned) -> Found<'a> {
        if &*call.function == "@not_strictly_false" {
            let found = self.value(&call.args[0]);
            self.charge(1)?;
            return match found {
                Err(Failure::TooExpensive) => Err(Failure::TooExpensive),
                found => Ok(Value::Bool(flag(found).unwrap_or(true))),
            };
        }
        if let Some(found) = self.grow(call) {
            return found;
        }
        let mut args = Vec::with_capacity(call.args.len());
        let mut fault = None;
        // Calls with one or two arguments look at all of them; who has looked at all is paid.
        let sees_all = call.args.len() <= 2 && call.pattern.is_none();
        for (place, arg) in call.args.iter().enumerate() {
            match self.value(arg) {
                Ok(arg) => args.push(arg),
                Err(Failure::TooExpensive) => return Err(Failure::TooExpensive),
                Err(other) if sees_all || place + 1 == call.args.len() => {
                    args.push(Value::Null);
                    fault = fault.or(Some(other));
                }
                Err(other) => return Err(other),
            }
        }
        let read: usize = args.iter().map(text_length).sum();
        self.work(read / bytes_a_step(&call.function))?;
        if TRAVERSING.contains(&&*call.function) {
            args.iter().try_for_each(|arg| self.traverse(arg))?;
        }
        let found = match (fault, &call.pattern, args.as_slice()) {
            (Some(fault), ..) => Err(fault),
            (None, Some(pattern), [Value::Text(within), _, most @ ..]) => {
                text::search(&call.function, within, pattern, most)
            }
            (None, _, [Value::Text(within), Value::Text(pattern), most @ ..])
                if matches!(&*call.function, "matches" | "find" | "findAll") =>
            {
                if !self.patterns.contains_key(&**pattern) {
                    self.work(PATTERN)?;
                    self.patterns.insert((**pattern).into(), Pattern::new(pattern));
                }
                text::search(&call.function, within, &self.patterns[&**pattern], most)
            }
            (None, _, [Value::Authorization(target), rest @ ..])
                if !matches!(&*call.function, "dyn" | "type" | "optional.of") =>
            {
                let authorizer = self.host.as_ref().and_then(|host| host.authorizer());
                authorizer::call(&call.function, target, rest, authorizer)
            }
            (None, ..) => calls::call(&call.function, &args, &mut self.left),
        };
        // What is made may be kept until the end.
        self.work(found.as_ref().map_or(0, text_length) / 16)?;
        let overload = actual(call, &args);
        self.charge(charge::call(&call.function, overload, &args, found.as_ref().ok()))?;
        found
    }

    /// A step of a loop that adds to what it carries: it is taken out of its scope, so that nobody else has it and
    /// it need not be copied.
    fn grow(&mut self, call: &'a Planned) -> Option<Found<'a>> {
        let is_growing = matches!(&*call.function, "_+_" | "cel.@mapInsert");
        let Some(Plan::Name(name)) = call.args.first().filter(|_| is_growing) else { return None };
        let place = self.scopes.iter().rposition(|(own, _)| **own == **name)?;
        if &**name != crate::macros::CARRIED
            || !matches!(self.scopes[place].1, Ok(Value::List(_) | Value::Map(_)))
        {
            return None;
        }
        let carried = std::mem::replace(&mut self.scopes[place].1, Ok(Value::Null));
        Some(self.grown(carried, call))
    }

    fn grown(&mut self, carried: Found<'a>, call: &'a Planned) -> Found<'a> {
        // The variable, and the call.
        self.charge(2)?;
        let mut new = Vec::with_capacity(2);
        for arg in &call.args[1..] {
            new.push(self.value(arg)?);
        }
        match (carried?, new.as_slice()) {
            (Value::Map(map), new) => {
                let keys = match new {
                    [Value::Map(more)] => more.keys(),
                    pair => pair.iter().take(1).cloned().collect(),
                };
                self.work(keys.iter().map(|key| ENTRY + text_length(key) / 16).sum())?;
                calls::insert(map, new)
            }
            (Value::List(List { items: Items::Made(mut own), kind }), [Value::List(more)]) => {
                let made = Arc::make_mut(&mut own);
                for item in more.items.iter() {
                    made.push(item?);
                }
                Ok(Value::List(List { items: Items::Made(own), kind }))
            }
            (carried, [more]) => add(carried, more.clone()),
            _ => Err(Failure::no_overload()),
        }
    }

    fn fold(&mut self, fold: &'a Fold) -> Found<'a> {
        let range = self.value(&fold.range)?;
        let outside = self.scopes.len();
        // Upstream makes it when it is asked for first; that it always is.
        let first = self.value(&fold.first);
        if let Err(Failure::TooExpensive) = first {
            return Err(Failure::TooExpensive);
        }
        self.scopes.push((&fold.carried, first));
        let ended = self.steps(fold, &range, outside);
        self.scopes.truncate(outside + 1);
        let result = ended.and_then(|()| self.value(&fold.result));
        self.scopes.truncate(outside);
        result
    }

    fn steps(&mut self, fold: &'a Fold, range: &Value<'a>, carried: usize) -> Result<(), Failure> {
        let keys: Vec<Value<'a>> = match range {
            Value::List(list) => (0..list.items.len())
                .map(|place| Value::Int(i64::try_from(place).unwrap_or(i64::MAX)))
                .collect(),
            Value::Map(map) => map.keys(),
            other => {
                // Upstream names the Go type: `types.Int`, `types.Null`.
                let (first, rest) = other.type_name().trim_end_matches("_type").split_at(1);
                let first = first.to_uppercase();
                let text = format!("got 'types.{first}{rest}', expected iterable type");
                return Err(Failure::new(text));
            }
        };
        self.work(keys.len() / 4)?;
        for key in keys {
            let value = || look(range, &key).map(|found| found.unwrap_or(Value::Null));
            let (item, second) = match (range, &fold.second) {
                (_, Some(_)) => (Ok(key.clone()), Some(value())),
                (Value::List(_), None) => (value(), None),
                _ => (Ok(key.clone()), None),
            };
            self.scopes.truncate(carried + 1);
            self.scopes.push((&fold.item, item));
            self.scopes.extend(fold.second.as_deref().zip(second));
            match self.value(&fold.condition) {
                Ok(Value::Bool(false)) => return Ok(()),
                Err(Failure::TooExpensive) => return Err(Failure::TooExpensive),
                _ => {}
            }
            let next = self.value(&fold.step);
            if let Err(Failure::TooExpensive) = next {
                return Err(Failure::TooExpensive);
            }
            self.scopes[carried].1 = next;
        }
        Ok(())
    }
}

/// Whether naming it costs something beside its steps: what is chosen by a condition does not.
fn has_own_cost(plan: &Plan) -> bool {
    match plan {
        Plan::Within { access: Access::Test, .. } | Plan::If(_) => false,
        Plan::Within { of, .. } if matches!(**of, Plan::Within { .. } | Plan::If(_)) => {
            has_own_cost(of)
        }
        _ => true,
    }
}

/// The work of keeping an item of a list, or an entry of a map: one for about 16 bytes.
const ITEM: usize = 3;
const ENTRY: usize = 8;

/// Functions that visit all that lies within their arguments, for their result or for their cost.
const TRAVERSING: [&str; 8] =
    ["flatten", "format", "indexOf", "isSorted", "lastIndexOf", "max", "min", "sum"];

/// What it takes to make a regular expression ready.
const PATTERN: usize = 100_000;

fn text_length(of: &Value<'_>) -> usize {
    match of {
        Value::Text(text) => text.len(),
        Value::Url(url) => url.length(),
        Value::Authorization(value) => value.length(),
        _ => 0,
    }
}

/// How many bytes of its arguments a function reads in the time in which others compare two values.
fn bytes_a_step(function: &str) -> usize {
    match function {
        "getQuery" => 1,
        "url" | "isURL" | "ip" | "cidr" | "quantity" | "semver" | "validate" | "split"
        | "replace" => 8,
        _ => 64,
    }
}

/// The way a function was called, where that is known only now.
fn actual(call: &Planned, args: &[Value<'_>]) -> &'static str {
    if !call.overload.is_empty() {
        return call.overload;
    }
    let overloads = crate::functions::named(&call.function).unwrap_or_default();
    let fits = |overload: &&crate::functions::Overload| {
        overload.args.len() == args.len()
            && overload.args.iter().zip(args).all(|(wanted, given)| calls::is_of(given, wanted))
    };
    overloads.iter().find(fits).map_or("", |overload| overload.id)
}

/// What lies within a value, if it does.
fn look<'a>(of: &Value<'a>, key: &Value<'a>) -> Result<Option<Value<'a>>, Failure> {
    match of {
        Value::Map(map) => map.get(key),
        Value::Struct(value) => value.1.get(key),
        Value::List(list) => {
            let place = match (key, Key::of(key)) {
                (Value::Int(_) | Value::Uint(_) | Value::Double(_), Some(Key::Number(place))) => {
                    place
                }
                (Value::Uint(_) | Value::Double(_), _) => {
                    return Err(Failure::new(format!("unsupported index value {key} in list")));
                }
                _ => {
                    let of = key.type_name();
                    return Err(Failure::new(format!("unsupported index type '{of}' in list")));
                }
            };
            let place = usize::try_from(place).unwrap_or(usize::MAX);
            list.items.get(place).transpose()
        }
        _ => Ok(None),
    }
}

/// A value as it is put into a list or map; an optional one may be none.
fn given(value: Value<'_>, how: Given) -> Result<Option<Value<'_>>, Failure> {
    match value {
        value if how == Given::Always => Ok(Some(value)),
        Value::Optional(value) => Ok(value.map(|value| (*value).clone())),
        value => Err(Failure::new(format!(
            "cannot initialize optional list element from non-optional value {value}"
        ))),
    }
}

fn enter<'a>(
    map: &mut BTreeMap<Key, (Value<'a>, Value<'a>)>,
    key: Value<'a>,
    value: Option<Value<'a>>,
) -> Result<(), Failure> {
    let id = Key::of(&key)
        .ok_or_else(|| Failure::new(format!("unsupported key type: {}", key.type_name())))?;
    match value {
        Some(value) => drop(map.insert(id, (key, value))),
        None => drop(map.remove(&id)),
    }
    Ok(())
}

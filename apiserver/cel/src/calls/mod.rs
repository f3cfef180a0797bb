//! What functions do.

pub(crate) mod authorizer;
pub(crate) mod format;
mod lists;
pub(crate) mod net;
mod numbers;
pub(crate) mod text;
mod times;
pub(crate) mod url;

use std::sync::Arc;

use crate::operators;
use crate::types::Type;
use crate::value::{Failure, Found, Key, Map, Value};

/// How long a text may get that is made of others, and how many items a list may have. Costs count what a function is
/// given; these bound what it makes.
pub(crate) const LONGEST: usize = 8 << 20;
pub(crate) const MOST_ITEMS: usize = 1_000_000;

/// Applies a function; `left` is how many more values may be compared.
pub(crate) fn call<'a>(function: &str, args: &[Value<'a>], left: &mut usize) -> Found<'a> {
    let ordered = |is: fn(std::cmp::Ordering) -> bool| match args {
        [a, b] => operators::compare(a, b).map(|order| Value::Bool(is(order))),
        _ => Err(Failure::no_overload()),
    };
    match (function, args) {
        ("_<_", _) => ordered(std::cmp::Ordering::is_lt),
        ("_<=_", _) => ordered(std::cmp::Ordering::is_le),
        ("_>_", _) => ordered(std::cmp::Ordering::is_gt),
        ("_>=_", _) => ordered(std::cmp::Ordering::is_ge),
        ("!_", [Value::Bool(value)]) => Ok(Value::Bool(!value)),
        ("-_", [value]) => operators::negate(value),
        ("_+_", [a, b]) => operators::add(a.clone(), b.clone()),
        ("_-_", [a, b]) => operators::subtract(a, b),
        ("_*_", [a, b]) => operators::multiply(a, b),
        ("_/_", [a, b]) => operators::divide(a, b),
        ("_%_", [a, b]) => operators::remainder(a, b),
        ("@in", [item, within]) => contains(item, within, left),
        ("size", [of]) => size(of),
        ("string", [Value::Quantity(_)]) => Err(Failure::no_overload()),
        (
            "int" | "uint" | "double" | "string" | "bytes" | "bool" | "duration" | "timestamp"
            | "type" | "dyn",
            [value],
        ) => crate::convert::convert(function, value),
        ("cel.@mapInsert", [Value::Map(map), new @ ..]) => insert(map.clone(), new),
        (name, _) if name.starts_with("optional.") => optional(name, args),
        ("value", [Value::Optional(value)]) => match value {
            Some(value) => Ok((**value).clone()),
            None => Err(Failure::new("optional.none() dereference")),
        },
        ("hasValue", [Value::Optional(value)]) => Ok(Value::Bool(value.is_some())),
        ("format", [Value::Text(text), Value::List(args)]) => format::format(text, args),
        (name, [Value::Text(text), rest @ ..]) => {
            let own = text::call(name, text, rest).or_else(|| net::read(name, text, rest));
            own.or_else(|| numbers::read(name, text, rest)).unwrap_or_else(no_overload)
        }
        (name, [Value::List(list), rest @ ..]) => {
            lists::call(name, list, rest, left).unwrap_or_else(no_overload)
        }
        (name, [Value::Time(_) | Value::Duration(_), ..]) => times::call(name, args),
        (name, [Value::Ip(_) | Value::Cidr(_), ..]) => net::call(name, args),
        (name, [Value::Url(url)]) => url::call(name, url),
        (name, _) => numbers::call(name, args),
    }
}

/// Whether a value has a type, as far as its outside tells.
pub(crate) fn is_of(value: &Value<'_>, wanted: &Type) -> bool {
    match (value, wanted) {
        (_, Type::Dyn | Type::Open(_))
        | (Value::Bool(_), Type::Bool)
        | (Value::Int(_), Type::Int)
        | (Value::Uint(_), Type::Uint)
        | (Value::Double(_), Type::Double)
        | (Value::Text(_), Type::Text)
        | (Value::Bytes(_), Type::Bytes)
        | (Value::Duration(_), Type::Duration)
        | (Value::Time(_), Type::Time)
        | (Value::Optional(_), Type::Optional(_))
        | (Value::Map(_), Type::Map(..)) => true,
        (Value::List(list), Type::List(of)) => {
            list.items.get(0).is_none_or(|first| first.is_ok_and(|first| is_of(&first, of)))
        }
        (value, Type::Own(own)) => own.name() == value.type_name(),
        _ => false,
    }
}

fn no_overload<'a>() -> Found<'a> {
    Err(Failure::no_overload())
}

fn count<'a>(number: usize) -> Value<'a> {
    Value::Int(i64::try_from(number).unwrap_or(i64::MAX))
}

/// How large a value is, where that can be said.
pub(crate) fn length(of: &Value<'_>) -> Option<usize> {
    Some(match of {
        Value::Text(text) => text.chars().count(),
        Value::Bytes(bytes) => bytes.len(),
        Value::List(list) => list.items.len(),
        Value::Map(map) => map.len(),
        Value::Ip(address) => {
            if address.is_ipv4() {
                4
            } else {
                16
            }
        }
        Value::Cidr(network) => usize::from(network.length).div_ceil(8),
        _ => return None,
    })
}

fn size<'a>(of: &Value<'a>) -> Found<'a> {
    match of {
        Value::Ip(_) | Value::Cidr(_) => no_overload(),
        of => length(of).map(count).ok_or_else(|| Failure::new("no such overload: size")),
    }
}

fn contains<'a>(item: &Value<'a>, within: &Value<'a>, left: &mut usize) -> Found<'a> {
    match within {
        Value::Map(Map::Domains(known)) => known.get(item).map(|it| Value::Bool(it.is_some())),
        Value::Map(map) => map.get(item).map(|found| Value::Bool(found.is_some())),
        Value::List(list) => {
            let mut fault = None;
            for one in list.items.iter() {
                match one.and_then(|one| operators::equal(&one, item, left)) {
                    Ok(true) => return Ok(Value::Bool(true)),
                    Ok(false) => {}
                    Err(Failure::TooExpensive) => return Err(Failure::TooExpensive),
                    Err(other) => fault = fault.or(Some(other)),
                }
            }
            // Only lists of objects tell of what could not be compared.
            fault.filter(|_| list.kind.is_some()).map_or(Ok(Value::Bool(false)), Err)
        }
        _ => no_overload(),
    }
}

/// A map with more entries; none may be there already.
pub(crate) fn insert<'a>(map: Map<'a>, new: &[Value<'a>]) -> Found<'a> {
    let Map::Made(mut entries) = map else { return no_overload() };
    let mut pairs = Vec::new();
    match new {
        [key, value] => pairs.push((key.clone(), value.clone())),
        [Value::Map(more)] => {
            for key in more.keys() {
                let value = more.get(&key)?.unwrap_or(Value::Null);
                pairs.push((key, value));
            }
        }
        _ => return no_overload(),
    }
    // Whoever gives the last one away gets it back without a copy.
    let own = Arc::make_mut(&mut entries);
    for (key, value) in pairs {
        let id = Key::of(&key).ok_or_else(Failure::no_overload)?;
        if own.contains_key(&id) {
            return Err(Failure::new(format!("insert failed: key {key} already exists")));
        }
        own.insert(id, (key, value));
    }
    Ok(Value::Map(Map::Made(entries)))
}

fn optional<'a>(name: &str, args: &[Value<'a>]) -> Found<'a> {
    let is_zero = |of: &Value<'a>| match of {
        Value::Null => true,
        Value::Bool(value) => !value,
        Value::Int(value) | Value::Duration(value) => *value == 0,
        Value::Uint(value) => *value == 0,
        Value::Double(value) => *value == 0.0,
        Value::Time(time) => time.seconds == *operators::TIMES.start() && time.nanos == 0,
        Value::Text(_) | Value::Bytes(_) => length(of) == Some(0),
        Value::List(list) => list.kind.is_none() && list.items.len() == 0,
        Value::Map(Map::Made(entries)) => entries.is_empty(),
        Value::Map(Map::Untyped(members)) => members.is_empty(),
        Value::Struct(value) => value.1.len() == 0,
        _ => false,
    };
    match (name, args) {
        ("optional.none", []) => Ok(Value::Optional(None)),
        ("optional.of", [value]) => Ok(Value::some(value.clone())),
        ("optional.ofNonZeroValue", [value]) if is_zero(value) => Ok(Value::Optional(None)),
        ("optional.ofNonZeroValue", [value]) => Ok(Value::some(value.clone())),
        ("optional.unwrap", [Value::List(list)]) => lists::unwrap(list),
        _ => no_overload(),
    }
}

//! Arithmetic, order and equality.

use std::cmp::Ordering;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use crate::calls::{LONGEST, MOST_ITEMS};
use crate::shape::ListKind;
use crate::value::{Failure, Found, Items, List, Map, Time, Value};

const SECOND: i64 = 1_000_000_000;
/// The years 1 to 9999.
pub(crate) const TIMES: std::ops::RangeInclusive<i64> = -62_135_596_800..=253_402_300_799;

fn int<'a>(found: Option<i64>) -> Found<'a> {
    found.map(Value::Int).ok_or_else(|| Failure::new("integer overflow"))
}

fn uint<'a>(found: Option<u64>) -> Found<'a> {
    found.map(Value::Uint).ok_or_else(|| Failure::new("unsigned integer overflow"))
}

fn duration<'a>(found: Option<i64>) -> Found<'a> {
    found.map(Value::Duration).ok_or_else(|| Failure::new("integer overflow"))
}

fn moved<'a>(time: Time, by: i64) -> Found<'a> {
    let nanos = i64::from(time.nanos) + by % SECOND;
    let seconds = time.seconds + by / SECOND + nanos.div_euclid(SECOND);
    if !TIMES.contains(&seconds) {
        return Err(Failure::new("timestamp overflow"));
    }
    let nanos = u32::try_from(nanos.rem_euclid(SECOND)).unwrap_or_default();
    Ok(Value::Time(Time { seconds, nanos }))
}

pub(crate) fn add<'a>(a: Value<'a>, b: Value<'a>) -> Found<'a> {
    match (a, b) {
        (Value::Int(a), Value::Int(b)) => int(a.checked_add(b)),
        (Value::Uint(a), Value::Uint(b)) => uint(a.checked_add(b)),
        (Value::Double(a), Value::Double(b)) => Ok(Value::Double(a + b)),
        (Value::Text(a), Value::Text(b)) if a.len() + b.len() > LONGEST => {
            Err(Failure::TooExpensive)
        }
        (Value::Text(a), Value::Text(b)) => Ok(Value::text([&*a, &*b].concat())),
        (Value::Bytes(a), Value::Bytes(b)) => Ok(Value::Bytes([&*a, &*b].concat().into())),
        (Value::Duration(a), Value::Duration(b)) => duration(a.checked_add(b)),
        (Value::Duration(by), Value::Time(time)) | (Value::Time(time), Value::Duration(by)) => {
            moved(time, by)
        }
        (Value::List(a), Value::List(b)) => add_lists(a, b),
        _ => Err(Failure::no_overload()),
    }
}

/// Sets and lists with keys take only what they do not have yet.
fn add_lists<'a>(a: List<'a>, b: List<'a>) -> Found<'a> {
    if a.items.len() + b.items.len() > MOST_ITEMS {
        return Err(Failure::TooExpensive);
    }
    let Some(kind) = a.kind.filter(|kind| **kind != ListKind::Atomic) else {
        return Ok(Value::List(List { items: a.items.and(b.items), kind: None }));
    };
    let mut items = Vec::new();
    let mut places = BTreeMap::new();
    for item in a.items.iter().chain(b.items.iter()) {
        let item = item?;
        match places.entry(identity(kind, &item)?) {
            Entry::Vacant(free) => {
                free.insert(items.len());
                items.push(item);
            }
            Entry::Occupied(place) => items[*place.get()] = item,
        }
    }
    Ok(Value::List(List { items: Items::Made(items.into()), kind: Some(kind) }))
}

/// What makes an item of a set or of a list with keys the same as another.
fn identity(kind: &ListKind, item: &Value<'_>) -> Result<String, Failure> {
    let (ListKind::Map(names), Value::Map(map)) = (kind, item) else {
        return Ok(format!("{}:{item}", item.type_name()));
    };
    let mut identity = String::new();
    for name in names {
        let value = crate::shape::escape(name).map(|name| map.get(&Value::text(name)));
        if let Some(value) = value.transpose()?.flatten() {
            identity.push_str(&format!("{}:{value}\0", value.type_name()));
        } else {
            identity.push('\0');
        }
    }
    Ok(identity)
}

pub(crate) fn subtract<'a>(a: &Value<'a>, b: &Value<'a>) -> Found<'a> {
    match (a, b) {
        (Value::Int(a), Value::Int(b)) => int(a.checked_sub(*b)),
        (Value::Uint(a), Value::Uint(b)) => uint(a.checked_sub(*b)),
        (Value::Double(a), Value::Double(b)) => Ok(Value::Double(a - b)),
        (Value::Duration(a), Value::Duration(b)) => duration(a.checked_sub(*b)),
        (Value::Time(time), Value::Duration(by)) => match by.checked_neg() {
            Some(by) => moved(*time, by),
            None => duration(None),
        },
        (Value::Time(a), Value::Time(b)) => {
            let nanos = i64::from(a.nanos) - i64::from(b.nanos);
            let seconds = (a.seconds - b.seconds).checked_mul(SECOND);
            duration(seconds.and_then(|seconds| seconds.checked_add(nanos)))
        }
        _ => Err(Failure::no_overload()),
    }
}

pub(crate) fn multiply<'a>(a: &Value<'a>, b: &Value<'a>) -> Found<'a> {
    match (a, b) {
        (Value::Int(a), Value::Int(b)) => int(a.checked_mul(*b)),
        (Value::Uint(a), Value::Uint(b)) => uint(a.checked_mul(*b)),
        (Value::Double(a), Value::Double(b)) => Ok(Value::Double(a * b)),
        _ => Err(Failure::no_overload()),
    }
}

pub(crate) fn divide<'a>(a: &Value<'a>, b: &Value<'a>) -> Found<'a> {
    match (a, b) {
        (Value::Int(_), Value::Int(0)) | (Value::Uint(_), Value::Uint(0)) => {
            Err(Failure::new("division by zero"))
        }
        (Value::Int(a), Value::Int(b)) => int(a.checked_div(*b)),
        (Value::Uint(a), Value::Uint(b)) => Ok(Value::Uint(a / b)),
        (Value::Double(a), Value::Double(b)) => Ok(Value::Double(a / b)),
        _ => Err(Failure::no_overload()),
    }
}

pub(crate) fn remainder<'a>(a: &Value<'a>, b: &Value<'a>) -> Found<'a> {
    match (a, b) {
        (Value::Int(_), Value::Int(0)) | (Value::Uint(_), Value::Uint(0)) => {
            Err(Failure::new("modulus by zero"))
        }
        (Value::Int(a), Value::Int(b)) => int(a.checked_rem(*b)),
        (Value::Uint(a), Value::Uint(b)) => Ok(Value::Uint(a % b)),
        _ => Err(Failure::no_overload()),
    }
}

pub(crate) fn negate<'a>(of: &Value<'a>) -> Found<'a> {
    match of {
        Value::Int(value) => int(value.checked_neg()),
        Value::Double(value) => Ok(Value::Double(-value)),
        Value::Duration(value) => duration(value.checked_neg()),
        _ => Err(Failure::no_overload()),
    }
}

/// A whole number as one of all sizes.
fn whole(of: &Value<'_>) -> Option<i128> {
    match of {
        Value::Int(value) => Some((*value).into()),
        Value::Uint(value) => Some((*value).into()),
        _ => None,
    }
}

/// How two numbers stand to each other; `None` if one is none.
fn numbers(a: &Value<'_>, b: &Value<'_>) -> Option<Ordering> {
    #[expect(clippy::cast_precision_loss, reason = "upstream compares them so")]
    let double = |of: &Value<'_>| match of {
        Value::Double(value) => Some(*value),
        other => whole(other).map(|value| value as f64),
    };
    match (whole(a), whole(b)) {
        (Some(a), Some(b)) => Some(a.cmp(&b)),
        _ => double(a)?.partial_cmp(&double(b)?),
    }
}

/// How two values stand to each other.
pub(crate) fn compare(a: &Value<'_>, b: &Value<'_>) -> Result<Ordering, Failure> {
    let is_nan = |of: &Value<'_>| matches!(of, Value::Double(value) if value.is_nan());
    if is_nan(a) || is_nan(b) {
        return Err(Failure::new("NaN values cannot be ordered"));
    }
    Ok(match (a, b) {
        (Value::Bool(a), Value::Bool(b)) => a.cmp(b),
        (Value::Text(a), Value::Text(b)) => (**a).cmp(b),
        (Value::Bytes(a), Value::Bytes(b)) => a.cmp(b),
        (Value::Duration(a), Value::Duration(b)) => a.cmp(b),
        (Value::Time(a), Value::Time(b)) => a.cmp(b),
        _ => numbers(a, b).ok_or_else(Failure::no_overload)?,
    })
}

/// How much may be looked at where costs do not count it: one is a value that is compared, or a few dozen bytes that are
/// read. What is deep costs no more than what is flat, but takes longer.
pub(crate) const COMPARISONS: usize = 5_000_000;

/// Whether two values are the same. `left` is how many more may be compared.
pub(crate) fn equal(a: &Value<'_>, b: &Value<'_>, left: &mut usize) -> Result<bool, Failure> {
    *left = left.checked_sub(1).ok_or(Failure::TooExpensive)?;
    Ok(match (a, b) {
        (Value::Null, _) | (_, Value::Null) => matches!((a, b), (Value::Null, Value::Null)),
        (Value::Text(a), Value::Text(b)) => {
            let read = a.len().min(b.len()) / 64;
            *left = left.checked_sub(read).ok_or(Failure::TooExpensive)?;
            **a == **b
        }
        (Value::List(a), Value::List(b)) => equal_lists(a, b, left)?,
        (Value::Map(a), Value::Map(b)) => equal_maps(a, b, left)?,
        (Value::Struct(a), Value::Struct(b)) => a.0 == b.0 && equal_maps(&a.1, &b.1, left)?,
        (Value::Type(a), Value::Type(b)) | (Value::Format(a), Value::Format(b)) => a == b,
        (Value::Optional(Some(a)), Value::Optional(Some(b))) => equal(a, b, left)?,
        (Value::Optional(a), Value::Optional(b)) => a.is_none() && b.is_none(),
        (Value::Ip(a), Value::Ip(b)) => a == b,
        (Value::Cidr(a), Value::Cidr(b)) => a == b,
        (Value::Quantity(a), Value::Quantity(b)) => a == b,
        (Value::Url(a), Value::Url(b)) => a == b,
        (Value::Semver(a), Value::Semver(b)) => a.cmp_precedence(b) == Ordering::Equal,
        // What is of Kubernetes' own can be compared with its like alone.
        (
            Value::Ip(_)
            | Value::Cidr(_)
            | Value::Quantity(_)
            | Value::Url(_)
            | Value::Semver(_)
            | Value::Format(_)
            | Value::List(List { kind: Some(_), .. })
            | Value::Map(Map::Json(..) | Map::Object(..)),
            _,
        ) => return Err(Failure::no_overload()),
        (Value::Double(value), _) | (_, Value::Double(value)) if value.is_nan() => false,
        _ => match numbers(a, b) {
            Some(order) => order == Ordering::Equal,
            None => compare(a, b).is_ok_and(|order| order == Ordering::Equal),
        },
    })
}

fn equal_lists(a: &List<'_>, b: &List<'_>, left: &mut usize) -> Result<bool, Failure> {
    if a.items.len() != b.items.len() {
        return Ok(false);
    }
    match a.kind {
        Some(kind @ ListKind::Set) => {
            let own: BTreeSet<String> =
                a.items.iter().map(|item| identity(kind, &item?)).collect::<Result<_, _>>()?;
            for item in b.items.iter() {
                if !own.contains(&identity(kind, &item?)?) {
                    return Ok(false);
                }
            }
            Ok(true)
        }
        Some(kind @ ListKind::Map(_)) => {
            let mut own = BTreeMap::new();
            for item in a.items.iter() {
                let item = item?;
                own.insert(identity(kind, &item)?, item);
            }
            for item in b.items.iter() {
                let item = item?;
                let Some(same) = own.get(&identity(kind, &item)?) else { return Ok(false) };
                if !equal(same, &item, left)? {
                    return Ok(false);
                }
            }
            Ok(true)
        }
        _ => {
            for (a, b) in a.items.iter().zip(b.items.iter()) {
                if !equal(&a?, &b?, left)? {
                    return Ok(false);
                }
            }
            Ok(true)
        }
    }
}

fn equal_maps(a: &Map<'_>, b: &Map<'_>, left: &mut usize) -> Result<bool, Failure> {
    if a.len() != b.len() {
        return Ok(false);
    }
    *left = left.checked_sub(a.len() / 4).ok_or(Failure::TooExpensive)?;
    for key in a.keys() {
        let same = match (a.get(&key)?, b.get(&key)?) {
            (Some(a), Some(b)) => equal(&a, &b, left)?,
            (a, b) => a.is_none() && b.is_none(),
        };
        if !same {
            return Ok(false);
        }
    }
    Ok(true)
}

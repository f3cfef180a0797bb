//! What calls cost, by what they were given. One is about the work of looking at one value.

use crate::calls::length;
use crate::value::Value;

/// What it costs to make a list, a map, or a struct.
pub(crate) const LIST: u64 = 10;
pub(crate) const MAP: u64 = 30;
pub(crate) const STRUCT: u64 = 40;

/// What an authorization check costs: two of them fit into one expression.
const ACCESS_CHECK: u64 = 350_000;

/// Tenths of the length of a text are what it costs to go over it, and quarters of that of a pattern to use it.
pub(crate) const TEXT: f64 = 0.1;
pub(crate) const PATTERN: f64 = 0.25;

/// Multiplies, rounds up, and saturates at `u64::MAX`.
#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it stays within")]
#[expect(clippy::cast_precision_loss, reason = "it need not be exact")]
pub(crate) fn scaled(length: u64, factor: f64) -> u64 {
    (length as f64 * factor).ceil() as u64
}

fn size(of: &Value<'_>) -> u64 {
    match of {
        Value::Optional(Some(of)) => size(of),
        of => length(of).map_or(1, |length| length as u64),
    }
}

/// How much there is to see in a value, and in all that is in it.
fn whole(of: &Value<'_>) -> u64 {
    match of {
        Value::Text(text) => text.len() as u64 / 10,
        Value::Bytes(bytes) => bytes.len() as u64 / 10,
        Value::List(list) => list.items.iter().flatten().map(|item| whole(&item)).sum(),
        Value::Map(map) => {
            let value = |key: &Value<'_>| map.get(key).ok().flatten().map_or(0, |it| whole(&it));
            map.keys().iter().map(|key| whole(key) + value(key)).sum()
        }
        _ => 1,
    }
}

/// What a call cost that was given these values and gave that one.
pub(crate) fn call(
    function: &str,
    overload: &str,
    args: &[Value<'_>],
    result: Option<&Value<'_>>,
) -> u64 {
    let at = |place: usize| args.get(place).map_or(1, size);
    let text = |place: usize| scaled(at(place), TEXT);
    let pattern = || scaled(1 + at(0), TEXT) * scaled(at(1), PATTERN);
    let of_lists = |factor: u64| 1 + at(0) * at(1) * factor;
    match function {
        "isSorted" | "sum" | "max" | "min" | "indexOf" | "lastIndexOf" => {
            args.first().map_or(0, whole)
        }
        "url" | "lowerAscii" | "upperAscii" | "substring" | "trim" | "cidr" | "isIP" | "isCIDR"
        | "quantity" | "isQuantity" | "semver" | "isSemver" | "startsWith" | "endsWith"
        | "format" | "strings.quote" => text(0),
        "jsonpatch.escapeKey" => text(0),
        "check" => ACCESS_CHECK,
        "fieldSelector" | "labelSelector" => LIST + text(1) + at(1).div_ceil(2) * (LIST + STRUCT),
        "ip" if overload != "cidr_ip" => text(0),
        "string" | "bytes" if matches!(overload, "bytes_to_string" | "string_to_bytes") => text(0),
        "replace" | "split" | "ip.isCanonical" => scaled(at(0), 2.0 * TEXT),
        "join" => scaled(result.map_or(1, size), 2.0 * TEXT),
        "find" | "findAll" => pattern(),
        "matches" if overload == "matches_string" => pattern(),
        "contains" => text(0) * text(1),
        "containsIP" => {
            let other = if overload == "cidr_contains_ip_string" { text(1) } else { 0 };
            scaled(2 * at(0), TEXT) + other
        }
        "containsCIDR" => {
            let other = if overload == "cidr_contains_cidr_string" { text(1) } else { 0 };
            scaled(2 * at(0), TEXT) + text(0) + 1 + other
        }
        "validate" => scaled(1 + at(1), TEXT) * format(args.first()),
        "@in" if overload == "in_list" => at(1),
        "_==_" | "_!=_" => equality(args),
        "_<_" | "_<=_" | "_>_" | "_>=_"
            if overload.ends_with("_string") || overload.ends_with("_bytes") =>
        {
            scaled(at(0).min(at(1)), TEXT)
        }
        "_+_" if matches!(overload, "add_string" | "add_bytes") => scaled(at(0) + at(1), TEXT),
        "sets.contains" | "sets.intersects" => of_lists(1),
        "sets.equivalent" => of_lists(2),
        "slice" | "lists.range" | "reverse" => result.map_or(1, size) + 1 + LIST,
        "flatten" => {
            let depth = match args.get(1) {
                Some(Value::Int(depth)) => u64::try_from(*depth).unwrap_or(0),
                _ => 1,
            };
            at(0).saturating_mul(depth).saturating_add(1 + LIST)
        }
        "distinct" | "sort" => compared(args.first()),
        "@sortByAssociatedKeys" => compared(args.get(1)),
        _ => 1,
    }
}

fn equality(args: &[Value<'_>]) -> u64 {
    let is_own = matches!(
        args.first(),
        Some(
            Value::Ip(_)
                | Value::Cidr(_)
                | Value::Quantity(_)
                | Value::Url(_)
                | Value::Semver(_)
                | Value::Format(_)
        )
    );
    if is_own {
        return 1;
    }
    scaled(args.iter().map(size).min().unwrap_or(1), TEXT)
}

/// A list of which each item is compared with each.
fn compared(list: Option<&Value<'_>>) -> u64 {
    let Some(Value::List(list)) = list else { return 1 };
    let is_text = matches!(list.items.get(0), Some(Ok(Value::Text(_) | Value::Bytes(_))));
    let length = list.items.len() as u64;
    let factor = if is_text { 21 } else { 20 };
    length.saturating_mul(length).saturating_mul(factor) / 10 + 1 + LIST
}

/// How long the pattern of a format is, as costs count it.
fn format(of: Option<&Value<'_>>) -> u64 {
    let length = match of {
        Some(Value::Format(name)) => match *name {
            "dns1123Label" | "dns1035Label" | "dns1123LabelPrefix" | "dns1035LabelPrefix" => 30,
            "labelValue" => 40,
            "uri" => 1103,
            "uuid" => 82,
            "byte" => 84,
            "date" | "datetime" => 62,
            _ => 60,
        },
        _ => 60,
    };
    scaled(length, PATTERN)
}

//! Functions of texts. Places are counted in characters.

use kstore_objects::structural::Pattern;

use super::{LONGEST, MOST_ITEMS};
use crate::value::{Failure, Found, Text, Value};

fn outside<'a>(place: i64) -> Found<'a> {
    Err(Failure::new(format!("index out of range: {place}")))
}

/// The byte at which a character begins; that behind the last one is the end.
fn byte_of(text: &str, place: i64) -> Option<usize> {
    let place = usize::try_from(place).ok()?;
    let ends = std::iter::once(text.len());
    text.char_indices().map(|(at, _)| at).chain(ends).nth(place)
}

fn chars_before(text: &str, byte: usize) -> i64 {
    i64::try_from(text[..byte].chars().count()).unwrap_or(i64::MAX)
}

pub(super) fn call<'a>(name: &str, text: &Text<'a>, rest: &[Value<'a>]) -> Option<Found<'a>> {
    let own: &str = text;
    Some(Ok(match (name, rest) {
        ("contains", [Value::Text(part)]) => Value::Bool(own.contains(&**part)),
        ("startsWith", [Value::Text(part)]) => Value::Bool(own.starts_with(&**part)),
        ("endsWith", [Value::Text(part)]) => Value::Bool(own.ends_with(&**part)),
        ("matches" | "find" | "findAll", [Value::Text(pattern), most @ ..]) => {
            return Some(search(name, own, &Pattern::new(pattern), most));
        }
        ("charAt", [Value::Int(place)]) => match byte_of(own, *place) {
            Some(byte) => Value::text(own[byte..].chars().take(1).collect::<String>()),
            None => return Some(outside(*place)),
        },
        ("indexOf" | "lastIndexOf", [Value::Text(part), from @ ..]) => {
            let from = match from {
                [Value::Int(from)] => Some(*from),
                _ => None,
            };
            return Some(if name == "indexOf" {
                index_of(own, part, from.unwrap_or(0))
            } else {
                last_index_of(own, part, from)
            });
        }
        ("lowerAscii", []) => Value::text(own.to_ascii_lowercase()),
        ("upperAscii", []) => Value::text(own.to_ascii_uppercase()),
        ("trim", []) => Value::text(own.trim()),
        ("replace", [Value::Text(old), Value::Text(new), most @ ..]) => {
            let most = match most {
                [Value::Int(most)] => usize::try_from(*most).unwrap_or(usize::MAX),
                _ => usize::MAX,
            };
            let count = own.matches(&**old).count().min(most);
            if own.len() + count.saturating_mul(new.len()) > LONGEST {
                return Some(Err(Failure::TooExpensive));
            }
            Value::text(own.replacen(&**old, new, most))
        }
        ("split", [Value::Text(by), most @ ..]) => {
            let most = match most {
                [Value::Int(most)] => usize::try_from(*most).unwrap_or(usize::MAX),
                _ => usize::MAX,
            };
            let parts = split(own, by, most);
            if parts.len() > MOST_ITEMS {
                return Some(Err(Failure::TooExpensive));
            }
            Value::texts(parts)
        }
        ("substring", [Value::Int(begin)]) => match byte_of(own, *begin) {
            Some(byte) => Value::text(&own[byte..]),
            None => return Some(outside(*begin)),
        },
        ("substring", [Value::Int(begin), Value::Int(end)]) => {
            return Some(substring(own, *begin, *end));
        }
        ("jsonpatch.escapeKey", []) => Value::text(own.replace('~', "~0").replace('/', "~1")),
        ("strings.quote", []) => Value::text(quoted(own)),
        _ => return None,
    }))
}

fn substring<'a>(text: &str, begin: i64, end: i64) -> Found<'a> {
    if begin > end {
        let text = format!("invalid substring range. start: {begin}, end: {end}");
        return Err(Failure::new(text));
    }
    match (byte_of(text, begin), byte_of(text, end)) {
        (Some(begin), Some(end)) => Ok(Value::text(&text[begin..end])),
        (None, _) => outside(begin),
        _ => outside(end),
    }
}

fn index_of<'a>(text: &str, part: &str, from: i64) -> Found<'a> {
    if part.is_empty() {
        return Ok(Value::Int(from));
    }
    if from < 0 {
        return outside(from);
    }
    let found = byte_of(text, from).and_then(|byte| Some(byte + text[byte..].find(part)?));
    Ok(Value::Int(found.map_or(-1, |byte| chars_before(text, byte))))
}

/// The last place at which a part begins, not behind `from`.
fn last_index_of<'a>(text: &str, part: &str, from: Option<i64>) -> Found<'a> {
    let length = chars_before(text, text.len());
    if part.is_empty() {
        return Ok(Value::Int(from.unwrap_or(length)));
    }
    let from = from.unwrap_or(length - 1);
    if from < 0 {
        return if length == 0 { Ok(Value::Int(-1)) } else { outside(from) };
    }
    if from >= length {
        return Ok(Value::Int(-1));
    }
    let end = byte_of(text, from).map_or(text.len(), |byte| (byte + part.len()).min(text.len()));
    let end = (0..=end).rev().find(|end| text.is_char_boundary(*end)).unwrap_or(0);
    let found = text[..end].rfind(part).map(|byte| chars_before(text, byte));
    Ok(Value::Int(found.filter(|place| *place <= from).unwrap_or(-1)))
}

fn split<'t>(text: &'t str, by: &str, most: usize) -> Vec<&'t str> {
    match (most, by) {
        (0, _) => Vec::new(),
        (_, "") => {
            let mut parts = Vec::new();
            let mut rest = text;
            while let Some(first) = rest.chars().next() {
                if parts.len() + 1 == most {
                    break;
                }
                let (part, behind) = rest.split_at(first.len_utf8());
                parts.push(part);
                rest = behind;
            }
            if !rest.is_empty() {
                parts.push(rest);
            }
            parts
        }
        _ => text.splitn(most, by).collect(),
    }
}

/// What a regular expression finds in a text.
pub(crate) fn search<'a>(
    name: &str,
    text: &str,
    pattern: &Pattern,
    most: &[Value<'a>],
) -> Found<'a> {
    if let Some(fault) = pattern.wrong() {
        let before = if name == "matches" { "" } else { "Illegal regex: " };
        return Err(Failure::new(format!("{before}error parsing regexp: {fault}")));
    }
    let most = match most {
        [Value::Int(most)] => usize::try_from(*most).unwrap_or(usize::MAX),
        _ => usize::MAX,
    };
    Ok(match name {
        "matches" => Value::Bool(pattern.is_in(text)),
        "find" => Value::text(pattern.parts_of(text, 1).concat()),
        _ => Value::texts(pattern.parts_of(text, most)),
    })
}

fn quoted(text: &str) -> String {
    let mut made = String::from("\"");
    for sign in text.chars() {
        let escaped = match sign {
            '\u{7}' => "\\a",
            '\u{8}' => "\\b",
            '\u{c}' => "\\f",
            '\n' => "\\n",
            '\r' => "\\r",
            '\t' => "\\t",
            '\u{b}' => "\\v",
            '\\' => "\\\\",
            '"' => "\\\"",
            other => {
                made.push(other);
                continue;
            }
        };
        made.push_str(escaped);
    }
    made.push('"');
    made
}

/// What stands in a list of texts, in one text.
pub(super) fn join<'a>(items: impl Iterator<Item = Found<'a>>, by: &str) -> Found<'a> {
    let mut made = String::new();
    for (place, item) in items.enumerate() {
        let item = item?;
        let Value::Text(text) = &item else {
            return Err(Failure::new(format!("join: invalid input: {item}")));
        };
        if place > 0 {
            made.push_str(by);
        }
        made.push_str(text);
        if made.len() > LONGEST {
            return Err(Failure::TooExpensive);
        }
    }
    Ok(Value::text(made))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn int(found: Found<'_>) -> i64 {
        match found {
            Ok(Value::Int(value)) => value,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn places_are_those_of_characters() {
        assert_eq!(int(index_of("äöüö", "ö", 2)), 3);
        assert_eq!(int(last_index_of("äöüö", "ö", None)), 3);
        assert_eq!(int(last_index_of("äöüö", "ö", Some(2))), 1);
        assert_eq!(int(last_index_of("éaé", "é", Some(1))), 0);
        assert_eq!(int(last_index_of("hello mellow", "ello", Some(6))), 1);
        assert_eq!(split("a,b,c", ",", 2), ["a", "b,c"]);
        assert_eq!(split("abc", "", usize::MAX), ["a", "b", "c"]);
    }
}

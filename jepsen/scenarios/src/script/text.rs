//! Splits and expands the text of scripts, respecting brackets and quotes.

use kstore_objects::schema::yaml;
use serde_json::Value;

use crate::Result;

/// The characters of `text` that are outside all brackets and quotes, with their positions. An
/// outermost closing bracket counts as outside.
pub(crate) fn outermost(text: &str) -> impl Iterator<Item = (usize, char)> {
    let (mut depth, mut quote, mut previous) = (0_usize, None, ' ');
    text.char_indices().filter(move |&(_, c)| {
        match (quote, c) {
            (Some(open), _) if c == open && previous != '\\' => quote = None,
            (None, '"' | '\'') if !previous.is_alphanumeric() => quote = Some(c),
            (None, '(' | '[' | '{') => depth += 1,
            (None, ')' | ']' | '}') => depth = depth.saturating_sub(1),
            _ => {}
        }
        previous = c;
        depth == 0 && quote.is_none()
    })
}

/// The trimmed pieces between the outermost separators, empty ones included.
pub(crate) fn split(text: &str, separator: char) -> Vec<&str> {
    let ends = outermost(text).filter(|(_, c)| *c == separator).map(|(at, _)| at);
    let mut start = 0;
    let piece = |end: usize| text[std::mem::replace(&mut start, end + 1)..end].trim();
    ends.chain([text.len()]).map(piece).collect()
}

pub(crate) fn words(text: &str) -> Vec<&str> {
    split(text, ' ').into_iter().filter(|word| !word.is_empty()).collect()
}

/// Splits `name(arguments)rest` or `name rest` into its three parts.
pub(crate) fn call(text: &str) -> Result<(&str, &str, &str)> {
    let end = text.find(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    let (name, rest) = text.split_at(end.unwrap_or(text.len()));
    if !rest.starts_with('(') {
        return Ok((name, "", rest));
    }
    let (close, _) = outermost(rest).next().ok_or(format!("unbalanced brackets after {name}"))?;
    Ok((name, &rest[1..close], &rest[close + 1..]))
}

/// Gives the replacement for a name and its expanded arguments, or `None` to leave the call alone.
type Lookup<'a> = dyn Fn(&str, &str) -> Result<Option<String>> + 'a;

/// Replaces each `$name` and `$name(arguments)`.
pub(crate) fn expand(mut text: &str, lookup: &Lookup<'_>) -> Result<String> {
    let mut out = String::new();
    while let Some((before, after)) = text.split_once('$') {
        let (name, arguments, rest) = call(after)?;
        let replacement = lookup(name, &expand(arguments, lookup)?)?;
        out.push_str(before);
        out.push_str(replacement.as_deref().unwrap_or("$"));
        text = if replacement.is_some() { rest } else { after };
    }
    Ok(out + text)
}

/// Merges pieces of flow YAML. Nulls are kept, since the result may be a patch.
pub(crate) fn body(pieces: &[&str]) -> Result<Value> {
    let mut body = serde_json::json!({});
    for piece in pieces {
        let parsed = yaml::parse(format!("body: {piece}").as_bytes());
        let (mut document, _) = parsed.map_err(|why| format!("{why} in {piece}"))?;
        match document["body"].take() {
            value @ (Value::Object(_) | Value::Array(_)) => merge(&mut body, value),
            _ => return Err(format!("{piece} is neither a map nor a list")),
        }
    }
    Ok(body)
}

pub(crate) fn merge(into: &mut Value, more: Value) {
    match (into, more) {
        (Value::Object(into), Value::Object(more)) => {
            for (name, value) in more {
                merge(into.entry(name).or_insert(Value::Null), value);
            }
        }
        (into, more) => *into = more,
    }
}

//! What rules may know of an object: the types of its members, and how large they can be.
//!
//! It is read from the schema of a custom resource. Names that the language cannot write are escaped:
//! `a-b` is `a__dash__b`.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use crate::types::Type;

/// The most bytes that a request may have; what no schema bounds is bounded by this.
pub(crate) const REQUEST: u64 = 3 * 1024 * 1024;

/// The members of an object.
#[derive(Debug)]
pub(crate) struct Members {
    pub(crate) name: String,
    /// By their names as they are written in rules.
    pub(crate) all: BTreeMap<String, Shape>,
}

impl Members {
    /// A member by its name in an expression. A reserved word need not be escaped behind a dot.
    pub(crate) fn named(&self, name: &str) -> Option<&Shape> {
        if RESERVED.contains(&name) { self.all.get(&escape(name)?) } else { self.all.get(name) }
    }
}

/// The shape of values that have no schema.
pub(crate) static UNTYPED: Shape =
    Shape { of: Of::Untyped, most: REQUEST, least_text: 1, is_nullable: true };

impl PartialEq for Members {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

/// What a value may be.
#[derive(Debug, Clone)]
pub struct Shape {
    pub(crate) of: Of,
    /// How many characters, items or members there may be.
    pub(crate) most: u64,
    /// How short its text can be.
    least_text: u64,
    pub(crate) is_nullable: bool,
}

/// The kind of a value.
#[derive(Debug, Clone)]
pub(crate) enum Of {
    Untyped,
    IntOrText,
    Bool,
    Int,
    Double,
    Text,
    Bytes,
    Duration,
    Date,
    DateTime,
    List(Arc<Shape>, Arc<ListKind>),
    Map(Arc<Shape>),
    Object(Arc<Members>),
}

/// How the items of a list belong together.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ListKind {
    Atomic,
    Set,
    /// Items with the same values of these members are one.
    Map(Vec<String>),
}

/// Whether a value is a whole object, with a kind and metadata of its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Place {
    /// It is an object.
    Root,
    /// It is a part of one.
    Within,
}

impl Shape {
    /// What a schema says of values; `None` if it does not name their type.
    #[must_use]
    pub fn read(schema: &Value, place: Place) -> Option<Self> {
        Self::named(schema, place, "selfType")
    }

    pub(crate) fn plain(of: Of, most: u64, least_text: u64) -> Self {
        Self { of, most, least_text, is_nullable: false }
    }

    /// The same with a name for its type, which error messages show.
    #[must_use]
    pub fn named(schema: &Value, place: Place, name: &str) -> Option<Self> {
        let mut shape = Self::typed(schema, place, name)?;
        shape.is_nullable = schema["nullable"] == true;
        Some(shape)
    }

    fn typed(schema: &Value, place: Place, name: &str) -> Option<Self> {
        let most =
            |field: &str| schema[field].as_i64().map(|most| u64::try_from(most).unwrap_or(0));
        if schema["x-kubernetes-int-or-string"] == true {
            let most = most("maxLength").map_or(REQUEST - 2, |most| most.saturating_mul(4));
            return Some(Self::plain(Of::IntOrText, most, 1));
        }
        match schema["type"].as_str()? {
            "array" => {
                let items = &schema["items"];
                let items = Self::named(items, place_of(items), &format!("{name}.@idx"))?;
                let most = most("maxItems").unwrap_or((REQUEST - 2) / (items.least_text + 1));
                let kind = match schema["x-kubernetes-list-type"].as_str() {
                    Some("set") => ListKind::Set,
                    Some("map") => ListKind::Map(texts(&schema["x-kubernetes-list-map-keys"])),
                    _ => ListKind::Atomic,
                };
                Some(Self::plain(Of::List(items.into(), kind.into()), most, 2))
            }
            "object" if schema["additionalProperties"].is_object() && place == Place::Within => {
                let values = &schema["additionalProperties"];
                let values = Self::named(values, place_of(values), &format!("{name}.@elem"))?;
                let most = most("maxProperties").unwrap_or((REQUEST - 2) / (values.least_text + 6));
                Some(Self::plain(Of::Map(values.into()), most, 2))
            }
            "object" => Some(Self::object(schema, place, name)),
            "string" => Some(Self::text(schema, most("maxLength"))),
            "boolean" => Some(Self::plain(Of::Bool, 0, 4)),
            "number" => Some(Self::plain(Of::Double, 0, 1)),
            "integer" => Some(Self::plain(Of::Int, 0, 1)),
            _ => None,
        }
    }

    fn object(schema: &Value, place: Place, name: &str) -> Self {
        let required = texts(&schema["required"]);
        let mut all = BTreeMap::new();
        let mut least_text = 2;
        for (member, of) in schema["properties"].as_object().into_iter().flatten() {
            let escaped = escape(member);
            let path = format!("{name}.{}", escaped.as_deref().unwrap_or(member));
            let Some(shape) = Self::named(of, place_of(of), &path) else { continue };
            let is_sure = required.contains(member) && of.get("default").is_none_or(Value::is_null);
            if is_sure {
                least_text += member.len() as u64 + shape.least_text + 4;
            }
            if let Some(escaped) = escaped {
                all.insert(escaped, shape);
            }
        }
        if place == Place::Root {
            let text = || Self::text(&Value::Null, None);
            let names = ["name", "generateName"].map(|name| (name.to_owned(), text()));
            let metadata = Members { name: format!("{name}.metadata"), all: names.into() };
            all.insert("kind".to_owned(), text());
            all.insert("apiVersion".to_owned(), text());
            let metadata = Self::plain(Of::Object(metadata.into()), 0, 2);
            all.insert("metadata".to_owned(), metadata);
        }
        let members = Members { name: name.to_owned(), all };
        Self::plain(Of::Object(members.into()), 0, least_text)
    }

    fn text(schema: &Value, most: Option<u64>) -> Self {
        match schema["format"].as_str() {
            Some("byte") => Self::plain(Of::Bytes, most.unwrap_or(REQUEST - 2), 2),
            Some("duration") => Self::plain(Of::Duration, 32, 3),
            Some("date") => Self::plain(Of::Date, 12, 12),
            Some("date-time") => Self::plain(Of::DateTime, 32, 21),
            _ => {
                let values = schema["enum"].as_array().filter(|values| !values.is_empty());
                let longest = values.map(|values| {
                    let lengths = values.iter().filter_map(Value::as_str).map(str::len);
                    lengths.max().unwrap_or(0) as u64
                });
                let most = most.map(|most| most.saturating_mul(4)).or(longest);
                Self::plain(Of::Text, most.unwrap_or(REQUEST - 2), 2)
            }
        }
    }

    /// The type of its values.
    pub(crate) fn to_type(&self) -> Type {
        match &self.of {
            Of::Untyped | Of::IntOrText => Type::Dyn,
            Of::Bool => Type::Bool,
            Of::Int => Type::Int,
            Of::Double => Type::Double,
            Of::Text => Type::Text,
            Of::Bytes => Type::Bytes,
            Of::Duration => Type::Duration,
            Of::Date | Of::DateTime => Type::Time,
            Of::List(items, _) => Type::list(items.to_type()),
            Of::Map(values) => Type::map(Type::Text, values.to_type()),
            Of::Object(members) => Type::Object(Arc::clone(members)),
        }
    }

    /// The shape of a member, an item or a value of a map.
    #[must_use]
    pub fn below(&self, step: Step<'_>) -> Option<&Self> {
        match (&self.of, step) {
            (Of::List(items, _), Step::Items) => Some(items),
            (Of::Map(values), Step::Values) => Some(values),
            (Of::Object(members), Step::Member(name)) => members.all.get(&escape(name)?),
            _ => None,
        }
    }

    /// How often values of this shape fit into a request.
    #[must_use]
    pub fn most_in_request(&self) -> u64 {
        REQUEST / (self.least_text + 1)
    }
}

/// A step from a value to one within it.
#[derive(Debug, Clone, Copy)]
pub enum Step<'a> {
    /// To the items of a list.
    Items,
    /// To the values of a map.
    Values,
    /// To a member of an object.
    Member(&'a str),
}

fn place_of(schema: &Value) -> Place {
    if schema["x-kubernetes-embedded-resource"] == true { Place::Root } else { Place::Within }
}

fn texts(list: &Value) -> Vec<String> {
    list.as_array().into_iter().flatten().filter_map(Value::as_str).map(str::to_owned).collect()
}

/// Words that mean something in expressions, or may one day.
pub const RESERVED: [&str; 21] = [
    "true",
    "false",
    "null",
    "in",
    "as",
    "break",
    "const",
    "continue",
    "else",
    "for",
    "function",
    "if",
    "import",
    "let",
    "loop",
    "package",
    "namespace",
    "return",
    "var",
    "void",
    "while",
];
const SIGNS: [(&str, &str); 4] =
    [("__", "underscores"), (".", "dot"), ("-", "dash"), ("/", "slash")];

/// A member's name as it is written in rules; `None` if there is no way.
pub(crate) fn escape(name: &str) -> Option<String> {
    if RESERVED.contains(&name) {
        return Some(format!("__{name}__"));
    }
    if name.is_empty() || name.starts_with(|first: char| first.is_ascii_digit()) {
        return None;
    }
    let mut made = String::new();
    let mut rest = name;
    while let Some(first) = rest.chars().next() {
        if let Some((sign, word)) = SIGNS.iter().find(|(sign, _)| rest.starts_with(sign)) {
            made.extend(["__", word, "__"]);
            rest = &rest[sign.len()..];
        } else if first.is_ascii_alphanumeric() || first == '_' {
            made.push(first);
            rest = &rest[1..];
        } else {
            return None;
        }
    }
    Some(made)
}

/// The member that is meant by a name in a rule.
pub(crate) fn unescape(name: &str) -> Option<String> {
    let mut made = String::new();
    let mut rest = name;
    while let Some(begin) = rest.find("__") {
        let inside = &rest[begin + 2..];
        let length = inside.find('_').unwrap_or(inside.len());
        if length == 0 || !inside[length..].starts_with("__") {
            // Not of the form that is escaped.
            let (kept, after) = rest.split_at(begin + 1);
            made.push_str(kept);
            rest = after;
            continue;
        }
        let word = &inside[..length];
        made.push_str(&rest[..begin]);
        match SIGNS.iter().find(|(_, own)| *own == word) {
            Some((sign, _)) => made.push_str(sign),
            None if RESERVED.contains(&word) && name.len() == length + 4 => made.push_str(word),
            None => return None,
        }
        rest = &inside[length + 2..];
    }
    made.push_str(rest);
    Some(made)
}

//! Values of expressions. Those of objects are looked at where they lie.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::ops::Deref;
use std::sync::Arc;

use kstore_objects::schema::{quantity::Quantity, time};
use serde_json::Value as Json;

use crate::calls::{authorizer::Authorization, net::Cidr, url::Url};
use crate::shape::{ListKind, Members, Of, Shape, UNTYPED, unescape};
use crate::types::Own;

/// A value.
#[derive(Debug, Clone)]
pub(crate) enum Value<'a> {
    Null,
    Bool(bool),
    Int(i64),
    Uint(u64),
    Double(f64),
    Text(Text<'a>),
    Bytes(Arc<[u8]>),
    /// In nanoseconds.
    Duration(i64),
    Time(Time),
    List(List<'a>),
    Map(Map<'a>),
    /// The name of a type.
    Type(&'static str),
    Optional(Option<Arc<Self>>),
    Ip(IpAddr),
    Cidr(Cidr),
    Quantity(Arc<Quantity>),
    Url(Arc<Url>),
    Semver(Arc<semver::Version>),
    /// One of [`crate::functions::FORMATS`].
    Format(&'static str),
    /// The `authorizer`, or what its functions give.
    Authorization(Arc<Authorization>),
    /// What a struct literal gives: the name of its type, and its fields.
    Struct(Arc<(&'a str, Map<'a>)>),
    /// The `variables` of a policy; [`crate::run::Host`] has their values.
    Variables,
}

/// Seconds since 1970, and nanoseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Time {
    pub(crate) seconds: i64,
    pub(crate) nanos: u32,
}

/// A text of an object, or one that was made.
#[derive(Debug, Clone)]
pub(crate) enum Text<'a> {
    Borrowed(&'a str),
    Made(Arc<str>),
}

impl Deref for Text<'_> {
    type Target = str;

    fn deref(&self) -> &str {
        match self {
            Self::Borrowed(text) => text,
            Self::Made(text) => text,
        }
    }
}

/// A list.
#[derive(Debug, Clone)]
pub(crate) struct List<'a> {
    pub(crate) items: Items<'a>,
    pub(crate) kind: Option<&'a ListKind>,
}

/// The items of a list.
#[derive(Debug, Clone)]
pub(crate) enum Items<'a> {
    Made(Arc<Vec<Value<'a>>>),
    Json(&'a [Json], &'a Shape),
    /// One list behind another; the number is that of all items.
    Joined(Arc<(Self, Self)>, usize),
}

/// A map or an object.
#[derive(Debug, Clone)]
pub(crate) enum Map<'a> {
    Made(Arc<BTreeMap<Key, (Value<'a>, Value<'a>)>>),
    /// Maps by domain; an unknown domain has an empty one.
    Domains(Arc<Self>),
    /// A map of an object, and the shape of its values.
    Json(&'a serde_json::Map<String, Json>, &'a Shape),
    Object(&'a serde_json::Map<String, Json>, &'a Members),
    /// A JSON object without a schema.
    Untyped(&'a serde_json::Map<String, Json>),
}

/// A key of a map; numbers are equal whatever their types are.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Key {
    Bool(bool),
    Number(i128),
    Text(Box<str>),
}

/// Why an expression has no value.
#[derive(Debug, Clone)]
pub(crate) enum Failure {
    Text(Arc<str>),
    /// It costs more than it may.
    TooExpensive,
}

pub(crate) type Found<'a> = Result<Value<'a>, Failure>;

impl Failure {
    pub(crate) fn new(text: impl AsRef<str>) -> Self {
        Self::Text(text.as_ref().into())
    }

    pub(crate) fn no_overload() -> Self {
        Self::new("no such overload")
    }

    pub(crate) fn no_key(key: &Value<'_>) -> Self {
        Self::new(format!("no such key: {key}"))
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(text) => f.write_str(text),
            Self::TooExpensive => f.write_str("operation cancelled: actual cost limit exceeded"),
        }
    }
}

/// As Go shows it in messages.
impl fmt::Display for Value<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Null => f.write_str("NULL_VALUE"),
            Self::Bool(value) => write!(f, "{value}"),
            Self::Int(value) => write!(f, "{value}"),
            Self::Uint(value) => write!(f, "{value}"),
            Self::Double(value) => f.write_str(&crate::convert::double(*value)),
            Self::Text(value) => f.write_str(value),
            Self::Duration(value) => f.write_str(&time::format_duration(*value)),
            other => f.write_str(other.type_name()),
        }
    }
}

impl<'a> Value<'a> {
    pub(crate) fn text(text: impl AsRef<str>) -> Self {
        Self::Text(Text::Made(text.as_ref().into()))
    }

    pub(crate) fn list(items: Vec<Self>) -> Self {
        Self::List(List { items: Items::Made(items.into()), kind: None })
    }

    pub(crate) fn texts<T: AsRef<str>>(texts: impl IntoIterator<Item = T>) -> Self {
        Self::list(texts.into_iter().map(Self::text).collect())
    }

    pub(crate) fn some(value: Self) -> Self {
        Self::Optional(Some(value.into()))
    }

    pub(crate) fn type_name(&self) -> &'static str {
        match self {
            Self::Null => "null_type",
            Self::Bool(_) => "bool",
            Self::Int(_) => "int",
            Self::Uint(_) => "uint",
            Self::Double(_) => "double",
            Self::Text(_) => "string",
            Self::Bytes(_) => "bytes",
            Self::Duration(_) => "google.protobuf.Duration",
            Self::Time(_) => "google.protobuf.Timestamp",
            Self::List(_) => "list",
            Self::Map(_) => "map",
            Self::Type(_) => "type",
            Self::Optional(_) => "optional_type",
            Self::Ip(_) => "net.IP",
            Self::Cidr(_) => "net.CIDR",
            Self::Quantity(_) => "kubernetes.Quantity",
            Self::Url(_) => "kubernetes.URL",
            Self::Semver(_) => "kubernetes.Semver",
            Self::Format(_) => "kubernetes.NamedFormat",
            Self::Authorization(value) => value.stage.name(),
            Self::Struct(value) if value.0 == "JSONPatch" => "JSONPatch",
            Self::Struct(_) => "Object",
            Self::Variables => Own::Variables.name(),
        }
    }

    /// A JSON value without a schema.
    fn untyped(json: &'a Json) -> Self {
        match json {
            Json::Null => Self::Null,
            Json::Bool(value) => Self::Bool(*value),
            Json::Number(number) => match number.as_i64() {
                Some(whole) => Self::Int(whole),
                None => Self::Double(number.as_f64().unwrap_or(f64::NAN)),
            },
            Json::String(text) => Self::Text(Text::Borrowed(text)),
            Json::Array(items) => {
                Self::List(List { items: Items::Json(items, &UNTYPED), kind: None })
            }
            Json::Object(members) => Self::Map(Map::Untyped(members)),
        }
    }

    /// A value of an object.
    pub(crate) fn of(json: &'a Json, shape: &'a Shape) -> Found<'a> {
        let wrong = |wanted: &str| {
            let found = match json {
                Json::String(_) => "string",
                Json::Bool(_) => "bool",
                Json::Number(number) if number.is_f64() => "float64",
                Json::Number(_) => "int64",
                Json::Array(_) => "[]interface {}",
                _ => "map[string]interface {}",
            };
            Failure::new(format!("invalid data, expected {wanted}, got {found}"))
        };
        if json.is_null() {
            let text = "invalid data, got null for schema with nullable=false";
            return if shape.is_nullable { Ok(Self::Null) } else { Err(Failure::new(text)) };
        }
        match &shape.of {
            Of::Untyped => Ok(Self::untyped(json)),
            Of::IntOrText => match json {
                Json::String(text) => Ok(Self::Text(Text::Borrowed(text))),
                json => json.as_i64().map(Self::Int).ok_or_else(|| {
                    let text = "invalid data, expected XIntOrString value to be either a string \
                                or integer";
                    Failure::new(text)
                }),
            },
            Of::Bool => json.as_bool().map(Self::Bool).ok_or_else(|| wrong("bool")),
            Of::Int => json.as_i64().map(Self::Int).ok_or_else(|| wrong("int")),
            Of::Double => json.as_f64().map(Self::Double).ok_or_else(|| wrong("float")),
            Of::List(items, kind) => match json {
                Json::Array(list) => {
                    Ok(Self::List(List { items: Items::Json(list, items), kind: Some(kind) }))
                }
                _ => Err(Failure::new(
                    "invalid data, expected an array for the provided schema with type=array",
                )),
            },
            Of::Map(_) | Of::Object(_) => match (json, &shape.of) {
                (Json::Object(map), Of::Map(values)) => Ok(Self::Map(Map::Json(map, values))),
                (Json::Object(map), Of::Object(members)) => {
                    Ok(Self::Map(Map::Object(map, members)))
                }
                _ => Err(Failure::new(
                    "invalid data, expected a map for the provided schema with type=object",
                )),
            },
            _ => match json {
                Json::String(text) => crate::convert::formatted(text, &shape.of),
                _ => Err(wrong("string")),
            },
        }
    }
}

impl<'a> Items<'a> {
    pub(crate) fn len(&self) -> usize {
        match self {
            Self::Made(items) => items.len(),
            Self::Json(items, _) => items.len(),
            Self::Joined(_, length) => *length,
        }
    }

    pub(crate) fn get(&self, at: usize) -> Option<Found<'a>> {
        match self {
            Self::Made(items) => items.get(at).cloned().map(Ok),
            Self::Json(items, shape) => items.get(at).map(|item| Value::of(item, shape)),
            Self::Joined(parts, _) => {
                let before = parts.0.len();
                if at < before { parts.0.get(at) } else { parts.1.get(at - before) }
            }
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = Found<'a>> + '_ {
        (0..self.len()).filter_map(|at| self.get(at))
    }

    /// All items of both.
    pub(crate) fn and(self, other: Self) -> Self {
        let length = self.len() + other.len();
        match (self.len(), other.len()) {
            (0, _) => other,
            (_, 0) => self,
            _ => Self::Joined(Arc::new((self, other)), length),
        }
    }
}

impl Key {
    pub(crate) fn of(value: &Value<'_>) -> Option<Self> {
        Some(match value {
            Value::Bool(value) => Self::Bool(*value),
            Value::Int(value) => Self::Number((*value).into()),
            Value::Uint(value) => Self::Number((*value).into()),
            #[expect(clippy::cast_possible_truncation, reason = "it is whole and of that size")]
            Value::Double(value) if value.fract() == 0.0 && value.abs() < 2e19 => {
                Self::Number(*value as i128)
            }
            Value::Text(value) => Self::Text((**value).into()),
            _ => return None,
        })
    }
}

impl<'a> Map<'a> {
    pub(crate) fn len(&self) -> usize {
        match self {
            Self::Made(entries) => entries.len(),
            Self::Domains(known) => known.len(),
            Self::Json(members, _) | Self::Object(members, _) | Self::Untyped(members) => {
                members.len()
            }
        }
    }

    pub(crate) fn get(&self, key: &Value<'a>) -> Result<Option<Value<'a>>, Failure> {
        let text = |key: &Value<'a>| match key {
            Value::Text(text) => Ok(text.clone()),
            _ => Err(Failure::no_overload()),
        };
        match self {
            Self::Made(entries) => {
                let found =
                    Key::of(key).and_then(|key| entries.get(&key).map(|(_, it)| it.clone()));
                Ok(found)
            }
            Self::Domains(known) => {
                Ok(known.get(key)?.or_else(|| Some(Value::Map(Self::Made(Arc::default())))))
            }
            Self::Untyped(members) => {
                Ok(text(key).ok().and_then(|key| members.get(&*key)).map(Value::untyped))
            }
            Self::Json(members, shape) => {
                members.get(&*text(key)?).map(|value| Value::of(value, shape)).transpose()
            }
            Self::Object(members, of) => {
                let name = text(key)?;
                let value = unescape(&name).and_then(|name| members.get(&name));
                let value = value.filter(|value| !value.is_null());
                let found = value.zip(of.named(&name));
                found.map(|(value, shape)| Value::of(value, shape)).transpose()
            }
        }
    }

    pub(crate) fn keys(&self) -> Vec<Value<'a>> {
        match self {
            Self::Domains(known) => known.keys(),
            Self::Made(entries) => entries.values().map(|(key, _)| key.clone()).collect(),
            Self::Json(members, _) | Self::Untyped(members) => {
                members.keys().map(|key| Value::Text(Text::Borrowed(key))).collect()
            }
            Self::Object(members, of) => {
                let names = members.keys().filter_map(|name| crate::shape::escape(name));
                names.filter(|name| of.all.contains_key(name)).map(Value::text).collect()
            }
        }
    }
}

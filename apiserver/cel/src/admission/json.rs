//! The result of an expression as JSON.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Number, Value as Json};

use crate::calls::LONGEST;
use crate::convert;
use crate::value::{Failure, Map, Value};

/// How deep a result may nest; a deeper one is refused.
const DEPTH: usize = 100;
/// What a value counts towards the size of a result, beside its text.
const NODE: usize = 16;

/// Converts a result of at most [`LONGEST`] bytes, and takes that from the `work` that is left.
pub(super) fn of_result(value: &Value<'_>, work: &mut usize) -> Result<Json, Failure> {
    // A single scalar always fits.
    let room = LONGEST.min((*work + 1) * NODE);
    let mut writer = Writer { room };
    let json = writer.value(value, struct_name(value), 0);
    *work = work.saturating_sub((room - writer.room) / NODE);
    json
}

fn struct_name<'a>(value: &Value<'a>) -> Option<&'a str> {
    match value {
        Value::Struct(value) => Some(value.0),
        _ => None,
    }
}

struct Writer {
    /// How many more bytes may be written.
    room: usize,
}

impl Writer {
    fn take(&mut self, bytes: usize) -> Result<(), Failure> {
        self.room = self
            .room
            .checked_sub(bytes)
            .ok_or_else(|| Failure::new("the result of the expression is too large"))?;
        Ok(())
    }

    /// `expected` is the type name that a struct must have here: `Object.spec` in the field `spec` of an `Object`.
    fn value(
        &mut self,
        value: &Value<'_>,
        expected: Option<&str>,
        depth: usize,
    ) -> Result<Json, Failure> {
        self.take(NODE)?;
        if depth > DEPTH {
            return Err(Failure::new("the result of the expression is nested too deeply"));
        }
        Ok(match value {
            Value::Null => Json::Null,
            Value::Bool(value) => (*value).into(),
            Value::Int(value) => (*value).into(),
            Value::Uint(value) => (*value).into(),
            Value::Double(number) => double(*number).ok_or_else(|| no_json(value))?.into(),
            Value::Text(text) => self.take(text.len()).map(|()| (**text).into())?,
            Value::Bytes(bytes) => {
                self.take(bytes.len()).map(|()| STANDARD.encode(bytes).into())?
            }
            Value::Duration(nanos) => convert::seconds(*nanos).into(),
            Value::Time(time) => convert::shown(*time).into(),
            Value::Optional(Some(value)) => self.value(value, expected, depth + 1)?,
            Value::List(list) => {
                let items = list.items.iter().map(|item| self.value(&item?, expected, depth + 1));
                Json::Array(items.collect::<Result<_, _>>()?)
            }
            Value::Map(map) => self.members(map, depth, &|_, _| expected.map(str::to_owned))?,
            Value::Struct(value) => self.fields(value, expected, depth)?,
            other => return Err(no_json(other)),
        })
    }

    fn fields(
        &mut self,
        (name, fields): &(&str, Map<'_>),
        expected: Option<&str>,
        depth: usize,
    ) -> Result<Json, Failure> {
        match expected {
            Some(expected) if expected != *name => Err(Failure::new(format!(
                "type mismatch: unexpected type name {name:?}, expected {expected:?}, which \
                 matches field name path from root Object type"
            ))),
            // The value of a patch may be any part of an object.
            _ if *name == "JSONPatch" => {
                self.members(fields, depth, &|_, value| struct_name(value).map(str::to_owned))
            }
            _ => self.members(fields, depth, &|field, _| Some(format!("{}.{field}", expected?))),
        }
    }

    fn members(
        &mut self,
        map: &Map<'_>,
        depth: usize,
        expected: &dyn Fn(&str, &Value<'_>) -> Option<String>,
    ) -> Result<Json, Failure> {
        let mut members = serde_json::Map::new();
        for key in map.keys() {
            let Value::Text(name) = &key else {
                let of = key.type_name();
                return Err(Failure::new(format!("map key {key} is of type {of}, not string")));
            };
            let value = map.get(&key)?.unwrap_or(Value::Null);
            let expected = expected(name, &value);
            self.take(NODE + name.len() + expected.as_ref().map_or(0, String::len))?;
            members.insert(name.to_string(), self.value(&value, expected.as_deref(), depth + 1)?);
        }
        Ok(members.into())
    }
}

/// A whole number loses its fraction, as in Go's JSON; so it fits a field of integers.
fn double(number: f64) -> Option<Number> {
    number.to_string().parse::<i64>().ok().map(Number::from).or_else(|| Number::from_f64(number))
}

fn no_json(value: &Value<'_>) -> Failure {
    Failure::new(format!("type conversion error from '{}' to JSON", value.type_name()))
}

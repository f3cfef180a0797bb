//! A struct as a list of named fields, and what is done with every one of them.

use std::borrow::Cow;
use std::fmt;
use std::sync::Arc;

use serde_json::Value;
use serde_json::value::RawValue;

use crate::Field;
use crate::field::{is_null, write_name};
use crate::json::{self, Mismatch};

/// A struct that `record!` or `object!` declared.
pub trait Record: Field {
    /// The field of this JSON name.
    fn field(&mut self, name: &str) -> Option<&mut dyn Field>;

    /// Shows each field with its JSON name, in the order of the declaration.
    fn each(&self, see: &mut dyn FnMut(&'static str, &dyn Field));

    /// The fields that are not declared.
    fn rest(&self) -> &Rest;

    /// The same, to be set.
    fn rest_mut(&mut self) -> &mut Rest;

    /// `apiVersion` and `kind` of an object that has them.
    fn type_meta(&self) -> Option<(String, &'static str)> {
        None
    }
}

/// Fields of an object that its struct does not declare, as JSON text.
#[derive(Clone, Default)]
pub struct Rest(Option<Arc<str>>);

impl Rest {
    fn of(fields: &[(Cow<'_, str>, &str)]) -> Self {
        if fields.is_empty() {
            return Self(None);
        }
        let mut text = Vec::new();
        text.push(b'{');
        for (name, value) in fields {
            write_name(name, &mut text);
            text.extend(value.as_bytes());
        }
        let text = String::from_utf8(text).expect("names and values are texts");
        Self(Some(text["{".len()..].into()))
    }

    /// Whether a text stands anywhere in them: a quick look before they are read.
    #[must_use]
    pub fn mention(&self, text: &str) -> bool {
        self.0.as_deref().is_some_and(|rest| rest.contains(text))
    }

    /// The fields as a record that declares some of them, parsed on each call.
    ///
    /// # Errors
    /// When a field is of another type.
    pub fn parse<T: Field + Default>(&self) -> Result<T, Mismatch> {
        json::parse(&format!("{{{}}}", self.0.as_deref().unwrap_or_default()))
    }

    /// The fields as a JSON object, parsed on each call: for fields that are rarely needed.
    #[must_use]
    pub fn value(&self) -> Value {
        let text = format!("{{{}}}", self.0.as_deref().unwrap_or_default());
        serde_json::from_str(&text).unwrap_or_default()
    }
}

/// The order of fields, and blanks between them, mean nothing.
impl PartialEq for Rest {
    fn eq(&self, other: &Self) -> bool {
        self.0 == other.0 || self.0.is_some() && other.0.is_some() && self.value() == other.value()
    }
}

impl fmt::Debug for Rest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{{{}}}", self.0.as_deref().unwrap_or_default())
    }
}

/// Reads a record that is as new.
pub fn read(record: &mut dyn Record, text: &str) -> Result<(), Mismatch> {
    let has_type = record.type_meta().is_some();
    let mut rest = Vec::new();
    for (name, value) in json::fields(text)? {
        if is_null(value) || has_type && matches!(&*name, "apiVersion" | "kind") {
            continue;
        }
        match record.field(&name) {
            Some(field) => field.read(value).map_err(|why| why.within(&name))?,
            None => rest.push((name, value)),
        }
    }
    *record.rest_mut() = Rest::of(&rest);
    Ok(())
}

/// Appends a record as JSON.
pub fn write(record: &dyn Record, out: &mut Vec<u8>) {
    out.push(b'{');
    if let Some((api_version, kind)) = record.type_meta() {
        write_name("apiVersion", out);
        api_version.write(out);
        write_name("kind", out);
        kind.to_owned().write(out);
    }
    record.each(&mut |name, field| {
        if !field.is_absent() {
            write_name(name, out);
            field.write(out);
        }
    });
    if let Some(rest) = &record.rest().0 {
        if out.last() != Some(&b'{') {
            out.push(b',');
        }
        out.extend(rest.as_bytes());
    }
    out.push(b'}');
}

/// What serde is given in place of the record: its finished text.
#[must_use]
pub fn raw(record: &dyn Field) -> Box<RawValue> {
    RawValue::from_string(json::text(record)).expect("what fields write is JSON")
}

/// Declares structs with named fields: `name: Type = "jsonName"`. They are public unless each says otherwise.
#[macro_export]
macro_rules! record {
    ($($(#[$about:meta])* $name:ident { $($fields:tt)* })*) => {
        $crate::record! { $($(#[$about])* pub $name { $($fields)* })* }
    };
    ($(
        $(#[$about:meta])*
        $visible:vis $name:ident { $($field:ident: $type:ty = $json:literal),* $(,)? }
    )*) => { $(
        $(#[$about])*
        #[derive(Clone, Debug, Default, PartialEq)]
        $visible struct $name {
            $(
                #[doc = concat!("`", $json, "`")]
                pub $field: $type,
            )*
            /// All other fields.
            pub rest: $crate::Rest,
        }

        $crate::record_fields!($name, $($field = $json),*; None);
    )* };
}

/// Declares kinds: `Name in "group/version", "plural" { fields }`; `metadata` is always there.
#[macro_export]
macro_rules! object {
    ($(
        $(#[$about:meta])*
        $name:ident in $group:literal $version:literal, $plural:literal
        { $($field:ident: $type:ty = $json:literal),* $(,)? }
    )*) => { $(
        $(#[$about])*
        #[derive(Clone, Debug, Default, PartialEq)]
        pub struct $name {
            /// What all objects have.
            pub metadata: $crate::meta::ObjectMeta,
            $(
                #[doc = concat!("`", $json, "`")]
                pub $field: $type,
            )*
            /// All other fields.
            pub rest: $crate::Rest,
        }

        $crate::record_fields!($name, metadata = "metadata" $(, $field = $json)*;
            Some(($crate::meta::api_version($group, $version), stringify!($name))));

        impl $crate::Object for $name {
            const GROUP: &'static str = $group;
            const VERSION: &'static str = $version;
            const KIND: &'static str = stringify!($name);
            const PLURAL: &'static str = $plural;

            fn metadata(&self) -> &$crate::meta::ObjectMeta {
                &self.metadata
            }
        }
    )* };
}

#[doc(hidden)]
#[macro_export]
macro_rules! record_fields {
    ($name:ident, $($field:ident = $json:literal),* ; $type_meta:expr) => {
        impl $crate::Record for $name {
            fn field(&mut self, name: &str) -> Option<&mut dyn $crate::Field> {
                match name {
                    $($json => Some(&mut self.$field),)*
                    _ => None,
                }
            }

            fn each(&self, see: &mut dyn FnMut(&'static str, &dyn $crate::Field)) {
                $(see($json, &self.$field);)*
            }

            fn rest(&self) -> &$crate::Rest {
                &self.rest
            }

            fn rest_mut(&mut self) -> &mut $crate::Rest {
                &mut self.rest
            }

            fn type_meta(&self) -> Option<(String, &'static str)> {
                $type_meta
            }
        }

        impl $crate::Field for $name {
            fn read(&mut self, text: &str) -> Result<(), $crate::json::Mismatch> {
                $crate::macros::read(self, text)
            }

            fn write(&self, out: &mut Vec<u8>) {
                $crate::macros::write(self, out);
            }
        }

        /// For `json!`, and whoever else speaks serde.
        impl $crate::macros::serde::Serialize for $name {
            fn serialize<S: $crate::macros::serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                $crate::macros::raw(self).serialize(serializer)
            }
        }

        impl<'de> $crate::macros::serde::Deserialize<'de> for $name {
            fn deserialize<D: $crate::macros::serde::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
                let text = Box::<$crate::macros::RawValue>::deserialize(from)?;
                $crate::json::parse(text.get()).map_err($crate::macros::serde::de::Error::custom)
            }
        }
    };
}

pub(crate) use {object, record};

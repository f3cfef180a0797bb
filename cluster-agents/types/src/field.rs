//! What a field can hold, and how each of these is read and written.

use std::collections::BTreeMap;

use crate::json::{self, Mismatch};

/// The value of a field. `null` is never read: it means that the field is absent.
pub trait Field {
    /// Takes the value that a JSON text gives.
    ///
    /// # Errors
    /// When the text is of another type.
    fn read(&mut self, text: &str) -> Result<(), Mismatch>;

    /// Appends the value as JSON.
    fn write(&self, out: &mut Vec<u8>);

    /// Whether the field is left out of its object.
    fn is_absent(&self) -> bool {
        false
    }
}

const NULL: &str = "null";

pub(crate) fn is_null(text: &str) -> bool {
    text == NULL
}

/// Writes anything that serde knows as one JSON value.
pub(crate) fn write_plain<T: serde::Serialize + ?Sized>(value: &T, out: &mut Vec<u8>) {
    serde_json::to_writer(out, value).expect("numbers and texts can be written to memory");
}

macro_rules! plain {
    ($($type:ty),*) => { $(
        impl Field for $type {
            fn read(&mut self, text: &str) -> Result<(), Mismatch> {
                *self = json::plain(text)?;
                Ok(())
            }

            fn write(&self, out: &mut Vec<u8>) {
                write_plain(self, out);
            }
        }
    )* };
}

plain!(String, bool, i32, i64);

impl<T: Field + Default> Field for Option<T> {
    fn read(&mut self, text: &str) -> Result<(), Mismatch> {
        self.insert(T::default()).read(text)
    }

    fn write(&self, out: &mut Vec<u8>) {
        match self {
            Some(value) => value.write(out),
            None => out.extend(NULL.as_bytes()),
        }
    }

    fn is_absent(&self) -> bool {
        self.is_none()
    }
}

impl<T: Field> Field for Box<T> {
    fn read(&mut self, text: &str) -> Result<(), Mismatch> {
        (**self).read(text)
    }

    fn write(&self, out: &mut Vec<u8>) {
        (**self).write(out);
    }
}

impl<T: Field + Default> Field for Vec<T> {
    fn read(&mut self, text: &str) -> Result<(), Mismatch> {
        self.clear();
        let items = json::items(text)?;
        // Most lists have one item, and caches keep them for long.
        self.reserve_exact(items.size_hint().0);
        for (at, item) in items.enumerate() {
            let mut value = T::default();
            if !is_null(item) {
                value.read(item).map_err(|why| why.within(&at.to_string()))?;
            }
            self.push(value);
        }
        // Most lists have one item, and a vector starts with room for four.
        self.shrink_to_fit();
        Ok(())
    }

    fn write(&self, out: &mut Vec<u8>) {
        out.push(b'[');
        for item in self {
            separate(out);
            item.write(out);
        }
        out.push(b']');
    }
}

impl<T: Field + Default> Field for BTreeMap<String, T> {
    fn read(&mut self, text: &str) -> Result<(), Mismatch> {
        self.clear();
        for (name, text) in json::fields(text)? {
            let mut value = T::default();
            if !is_null(text) {
                value.read(text).map_err(|why| why.within(&name))?;
            }
            self.insert(name.into_owned(), value);
        }
        Ok(())
    }

    fn write(&self, out: &mut Vec<u8>) {
        out.push(b'{');
        for (name, value) in self {
            write_name(name, out);
            value.write(out);
        }
        out.push(b'}');
    }
}

/// A comma, unless this is the first item of its array or object.
fn separate(out: &mut Vec<u8>) {
    if !matches!(out.last(), Some(b'[' | b'{')) {
        out.push(b',');
    }
}

/// Begins the next field of an object.
pub(crate) fn write_name(name: &str, out: &mut Vec<u8>) {
    separate(out);
    write_plain(name, out);
    out.push(b':');
}

/// A field that is read by nobody and written by nobody: its content is dropped.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Dropped;

impl Field for Dropped {
    fn read(&mut self, _: &str) -> Result<(), Mismatch> {
        Ok(())
    }

    fn write(&self, out: &mut Vec<u8>) {
        out.extend(NULL.as_bytes());
    }

    fn is_absent(&self) -> bool {
        true
    }
}

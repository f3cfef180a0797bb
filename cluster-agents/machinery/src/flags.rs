//! Flags of an agent as a table beside its options. The binary parses command lines, reads files and prints help by it.

use std::fmt::Display;
use std::str::FromStr;
use std::time::Duration;

use kstore_objects::schema::time::parse_duration;

/// The [`Flag::value`] of a flag that names a file; `set` is given the file's text.
pub const FILE: &str = "FILE";

/// The [`Flag::value`] of a flag that means `true` when it stands alone.
pub const BOOL: &str = "BOOL";

/// A flag that sets options of type `O`.
#[derive(Debug)]
pub struct Flag<O> {
    /// Without dashes in front.
    pub name: &'static str,
    /// What stands for its value in the help.
    pub value: &'static str,
    /// One short line, with the default in parentheses.
    pub help: &'static str,
    /// Takes the value, or says what is wrong with it.
    pub set: fn(&mut O, &str) -> Result<(), String>,
}

/// Sets a number, a truth value, an address or a text.
pub fn parsed<T: FromStr<Err: Display>>(option: &mut T, text: &str) -> Result<(), String> {
    *option = text.parse().map_err(|why: T::Err| why.to_string())?;
    Ok(())
}

/// Sets an option that is absent by default.
pub fn optional<T: FromStr<Err: Display>>(
    option: &mut Option<T>,
    text: &str,
) -> Result<(), String> {
    *option = Some(text.parse().map_err(|why: T::Err| why.to_string())?);
    Ok(())
}

/// Sets a duration that is written as in Go: `1m30s`.
pub fn duration(option: &mut Duration, text: &str) -> Result<(), String> {
    let nanos = u64::try_from(parse_duration(text)?).map_err(|_| "must not be negative")?;
    *option = Duration::from_nanos(nanos);
    Ok(())
}

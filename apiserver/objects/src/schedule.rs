//! Schedules as cron writes them, with what upstream's reader says of mistakes.
//!
//! ```text
//!   minute hour day month weekday        each `*`, `5`, `1-5`, `*/10`, `1-30/2`, or several with commas
//!   @hourly @daily @weekly …             the same by a name
//!   @every 1h30m                         from the beginning on
//! ```

use crate::schema::time::parse_duration;

/// The names of time zones; the first line says where they are from.
const ZONES: &str = include_str!("zones.txt");

/// A field: the least and the greatest number, and the names of numbers from the least on.
struct Bounds(u32, u32, &'static [&'static str]);

const FIELDS: [Bounds; 5] = [
    Bounds(0, 59, &[]),
    Bounds(0, 23, &[]),
    Bounds(1, 31, &[]),
    Bounds(
        1,
        12,
        &["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"],
    ),
    Bounds(0, 6, &["sun", "mon", "tue", "wed", "thu", "fri", "sat"]),
];

const DESCRIPTORS: [(&str, &str); 7] = [
    ("@yearly", "0 0 1 1 *"),
    ("@annually", "0 0 1 1 *"),
    ("@monthly", "0 0 1 * *"),
    ("@weekly", "0 0 * * 0"),
    ("@daily", "0 0 * * *"),
    ("@midnight", "0 0 * * *"),
    ("@hourly", "0 * * * *"),
];

/// A parsed schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Schedule<'a> {
    /// The time zone of a `TZ=` or `CRON_TZ=` prefix.
    pub zone: Option<&'a str>,
    /// When it is due.
    pub rule: Rule,
}

/// When a schedule is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rule {
    /// At certain readings of the wall clock.
    Calendar(Calendar),
    /// This many seconds, at least one, after it was last due.
    Every(i64),
}

/// The five fields of a schedule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Calendar([Numbers; 5]);

impl Calendar {
    /// Whether the schedule is due on a date; weekday 0 is Sunday. If both the days of the month
    /// and the weekdays are restricted, one of the two has to match.
    #[must_use]
    pub fn has_date(&self, month: i8, day: i8, weekday: i8) -> bool {
        let [_, _, days, months, weekdays] = self.0;
        let has_day = if days.is_wildcard || weekdays.is_wildcard {
            days.has(day) && weekdays.has(weekday)
        } else {
            days.has(day) || weekdays.has(weekday)
        };
        months.has(month) && has_day
    }

    /// The hours and minutes at which it is due on such a date, in order.
    pub fn times_of_day(&self) -> impl Iterator<Item = (i8, i8)> {
        let [minutes, hours, ..] = self.0;
        hours.all().flat_map(move |hour| minutes.all().map(move |minute| (hour, minute)))
    }
}

/// The numbers that one field allows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Numbers {
    bits: u64,
    /// Written as `*` or `?`.
    is_wildcard: bool,
}

impl Numbers {
    fn has(self, number: i8) -> bool {
        (0..60).contains(&number) && (self.bits >> number) & 1 == 1
    }

    fn all(self) -> impl Iterator<Item = i8> {
        (0..60).filter(move |number| self.has(*number))
    }
}

/// Whether there is a time zone of this name.
#[must_use]
pub fn is_zone(name: &str) -> bool {
    name == "UTC" || ZONES.lines().skip(1).any(|line| line.split(' ').any(|zone| zone == name))
}

/// Reads a schedule.
///
/// # Errors
/// Says what is wrong with it, in upstream's words.
pub fn read(text: &str) -> Result<Schedule<'_>, String> {
    let Some(rest) = text.strip_prefix("TZ=").or_else(|| text.strip_prefix("CRON_TZ=")) else {
        return Ok(Schedule { zone: None, rule: read_rule(text)? });
    };
    let Some((zone, after)) = rest.split_once(' ') else {
        let why = "runtime error: slice bounds out of range [:-1]";
        return Err(format!("invalid schedule format: {why}"));
    };
    if !zone.is_empty() && zone != "Local" && !is_zone(zone) {
        return Err(format!("provided bad location {zone}: unknown time zone {zone}"));
    }
    Ok(Schedule { zone: Some(zone), rule: read_rule(after.trim())? })
}

fn read_rule(text: &str) -> Result<Rule, String> {
    if !text.starts_with('@') {
        return read_fields(text);
    }
    if let Some((_, fields)) = DESCRIPTORS.iter().find(|(name, _)| *name == text) {
        return read_fields(fields);
    }
    let span =
        text.strip_prefix("@every ").ok_or_else(|| format!("unrecognized descriptor: {text}"))?;
    let nanos =
        parse_duration(span).map_err(|why| format!("failed to parse duration {text}: {why}"))?;
    Ok(Rule::Every((nanos / 1_000_000_000).max(1)))
}

fn read_fields(text: &str) -> Result<Rule, String> {
    let fields: Vec<&str> = text.split_whitespace().collect();
    if fields.len() != FIELDS.len() {
        let (found, all) = (fields.len(), fields.join(" "));
        return Err(format!("expected exactly 5 fields, found {found}: [{all}]"));
    }
    let mut calendar = [Numbers::default(); 5];
    for ((field, bounds), numbers) in fields.iter().zip(&FIELDS).zip(&mut calendar) {
        for range in field.split(',').filter(|range| !range.is_empty()) {
            let more = read_range(range, bounds)?;
            numbers.bits |= more.bits;
            numbers.is_wildcard |= more.is_wildcard;
        }
    }
    Ok(Rule::Calendar(Calendar(calendar)))
}

fn read_range(text: &str, Bounds(least, greatest, names): &Bounds) -> Result<Numbers, String> {
    let (range, step) = match text.split('/').collect::<Vec<_>>().as_slice() {
        [range] => (*range, None),
        [range, step] => (*range, Some(*step)),
        [range, ..] => (*range, None),
        [] => return Ok(Numbers::default()),
    };
    let named = |text: &str| {
        let place = names.iter().position(|name| name.eq_ignore_ascii_case(text));
        match place.and_then(|place| u32::try_from(place).ok()) {
            Some(place) => Ok(i64::from(least + place)),
            None => number(text),
        }
    };
    let ends: Vec<&str> = range.split('-').collect();
    let (from, mut to) = match ends.as_slice() {
        ["*" | "?", ..] => (i64::from(*least), i64::from(*greatest)),
        [one] => named(one).map(|one| (one, one))?,
        [from, to] => (named(from)?, named(to)?),
        [from, ..] => {
            named(from)?;
            return Err(format!("too many hyphens: {text}"));
        }
        [] => return Ok(Numbers::default()),
    };
    let mut every = 1;
    if let Some(step) = step {
        every = number(step)?;
        if ends.len() == 1 {
            to = i64::from(*greatest);
        }
    } else if text.contains('/') {
        return Err(format!("too many slashes: {text}"));
    }
    if from < i64::from(*least) {
        return Err(format!("beginning of range ({from}) below minimum ({least}): {text}"));
    }
    if to > i64::from(*greatest) {
        return Err(format!("end of range ({to}) above maximum ({greatest}): {text}"));
    }
    if from > to {
        return Err(format!("beginning of range ({from}) beyond end of range ({to}): {text}"));
    }
    if every == 0 {
        return Err(format!("step of range should be a positive number: {text}"));
    }
    let numbers = (from..=to).filter(|number| (number - from) % every == 0);
    Ok(Numbers {
        bits: numbers.fold(0, |bits, number| bits | (1_u64 << number)),
        is_wildcard: matches!(ends[0], "*" | "?") && every == 1,
    })
}

fn number(text: &str) -> Result<i64, String> {
    let digits = text.strip_prefix(['-', '+']).unwrap_or(text);
    let is_number = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
    let why = if is_number { "value out of range" } else { "invalid syntax" };
    let number: i64 = text.parse().map_err(|_| {
        format!("failed to parse int from {text}: strconv.Atoi: parsing {text:?}: {why}")
    })?;
    if number < 0 {
        return Err(format!("negative number ({number}) not allowed: {text}"));
    }
    Ok(number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn schedules_are_read_as_upstream_reads_them() {
        for right in
            ["* * * * *", "*/5 1-3/2 ? JAN sun,MON", "@hourly", "@every 1h30m", "TZ=UTC @daily"]
        {
            assert_eq!(read(right).err(), None, "{right}");
        }
        for (wrong, why) in [
            ("@every 5", "failed to parse duration @every 5: time: missing unit in duration \"5\""),
            ("* * * * 7", "end of range (7) above maximum (6): 7"),
            ("* 1--2 * * *", "too many hyphens: 1--2"),
        ] {
            assert_eq!(read(wrong).unwrap_err(), why);
        }
        assert!(is_zone("Europe/Berlin") && !is_zone("Europe") && !is_zone("europe/berlin"));
    }
}

//! Text forms of keys, durations and tables.

use std::time::Duration;

/// Bytes as lower-case hexadecimal digits.
pub(super) fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Reads a key or a digest of 256 bits.
pub(super) fn parse_hex(text: &str) -> Result<[u8; 32], String> {
    let byte = |at: usize| u8::from_str_radix(text.get(at..at + 2)?, 16).ok();
    let bytes: Option<Vec<u8>> = (0..text.len()).step_by(2).map(byte).collect();
    bytes
        .and_then(|bytes| bytes.try_into().ok())
        .ok_or_else(|| "expected 64 hexadecimal digits".to_owned())
}

/// Reads a duration such as `1h30m`.
pub(super) fn parse_duration(text: &str) -> Result<Duration, String> {
    let mut duration = Duration::ZERO;
    kstore_cluster_agents::flags::duration(&mut duration, text)?;
    Ok(duration)
}

/// A remaining lifetime in its largest unit, such as `364d`.
pub(super) fn remaining(seconds: i64) -> String {
    const UNITS: [(i64, char); 5] =
        [(365 * 86_400, 'y'), (86_400, 'd'), (3_600, 'h'), (60, 'm'), (1, 's')];
    match UNITS.iter().find(|(length, _)| seconds >= *length) {
        Some((length, unit)) => format!("{}{unit}", seconds / length),
        None => "<invalid>".to_owned(),
    }
}

/// Aligns the columns of lines whose cells are separated by tabs.
pub(super) fn table(lines: &[String]) -> String {
    let mut widths: Vec<usize> = Vec::new();
    for (column, cell) in lines.iter().flat_map(|line| line.split('\t').enumerate()) {
        widths.resize(widths.len().max(column + 1), 0);
        widths[column] = widths[column].max(cell.chars().count());
    }
    let aligned = |line: &String| {
        let cells = line.split('\t').zip(&widths);
        let padded = cells
            .map(|(cell, width)| cell.to_owned() + &" ".repeat(width + 3 - cell.chars().count()));
        format!("{}\n", padded.collect::<String>().trim_end())
    };
    lines.iter().map(aligned).collect()
}

/// Writes to standard output. A machine goes on running if nobody reads that.
pub(super) fn say(text: &str) {
    let _unheard = crate::print(text);
}

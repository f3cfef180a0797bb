//! Numbers that may be given as a share of another.

use kstore_kubernetes_types::meta::IntOrString;

/// What becomes of a fraction.
#[derive(Clone, Copy, Debug)]
pub enum Round {
    /// To the next higher number.
    Up,
    /// To the next lower number.
    Down,
}

/// A number, or a share of `total`. What cannot be read counts as 0; the server does not let it in.
pub fn scaled(value: Option<&IntOrString>, total: i32, round: Round) -> i32 {
    match value {
        None => 0,
        Some(IntOrString::Int(number)) => *number,
        Some(IntOrString::String(text)) => {
            let percent = text.strip_suffix('%').and_then(|text| text.parse::<i64>().ok());
            let product = percent.unwrap_or(0).saturating_mul(i64::from(total));
            let number = match round {
                Round::Up => product.saturating_add(99).div_euclid(100),
                Round::Down => product.div_euclid(100),
            };
            i32::try_from(number).unwrap_or(i32::MAX)
        }
    }
}

//! Amounts of resources: what `500m`, `1.5Gi` or `2e3` mean, in thousandths.

use std::collections::BTreeMap;

use kstore_kubernetes_types::meta::Quantity;

/// Thousandths of a unit: exact for every amount that a cluster can have.
pub type Milli = i128;

/// Amounts by resource name.
pub type Amounts = BTreeMap<String, Milli>;

/// Reads a quantity; what is finer than a thousandth is rounded up, and what is beyond 64 bits is cut. `None` if it is not one.
pub fn parse(text: &str) -> Option<Milli> {
    let amount = kstore_objects::schema::quantity::Quantity::parse(text).ok()?;
    Some(match amount.milli_value() {
        i64::MAX => Milli::from(amount.value()) * 1000,
        milli => Milli::from(milli),
    })
}

/// What a list of quantities says. Amounts are capped at 2^63 units, so that sums cannot overflow. The server has
/// validated them, so one that cannot be read is too large.
pub fn amounts(list: Option<&BTreeMap<String, Quantity>>) -> Amounts {
    let read = list.into_iter().flatten();
    let most = Milli::from(i64::MAX) * 1000;
    let capped = |text| parse(text).unwrap_or(most).clamp(-most, most);
    read.map(|(name, quantity)| (name.clone(), capped(&quantity.0))).collect()
}

/// Adds, resource by resource.
pub fn add(to: &mut Amounts, more: &Amounts) {
    for (name, amount) in more {
        *to.entry(name.clone()).or_default() += amount;
    }
}

/// Takes the larger amount of each resource.
pub fn raise(to: &mut Amounts, other: &Amounts) {
    for (name, amount) in other {
        let entry = to.entry(name.clone()).or_default();
        *entry = (*entry).max(*amount);
    }
}

/// Writes an amount: `cpu` in thousandths where it needs them, memory in powers of two where that
/// is exact.
pub fn print(name: &str, amount: Milli) -> String {
    if amount % 1000 != 0 {
        return format!("{amount}m");
    }
    let units = amount / 1000;
    let binary = name.ends_with("memory") || name.contains("storage");
    if binary && units != 0 {
        for (shift, suffix) in [(40, "Ti"), (30, "Gi"), (20, "Mi"), (10, "Ki")] {
            if units % (1_i128 << shift) == 0 {
                return format!("{}{suffix}", units >> shift);
            }
        }
    }
    units.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantities_are_read_in_every_notation() {
        let cases = [
            ("1", Some(1_000)),
            ("500m", Some(500)),
            ("0.1", Some(100)),
            ("1.5Gi", Some(1_610_612_736_000)),
            ("2e3", Some(2_000_000)),
            ("1E", Some(1_000_000_000_000_000_000_000)),
            ("100n", Some(1)),
            ("-3", Some(-3_000)),
            ("12Mi", Some(12_582_912_000)),
            ("", None),
            ("abc", None),
            ("1Q", None),
        ];
        for (text, amount) in cases {
            assert_eq!(parse(text), amount, "{text}");
        }
    }

    #[test]
    fn amounts_are_written_the_short_way() {
        assert_eq!(print("cpu", 1_500), "1500m");
        assert_eq!(print("cpu", 2_000), "2");
        assert_eq!(print("memory", 1_073_741_824_000), "1Gi");
        assert_eq!(print("pods", 0), "0");
    }

    #[test]
    fn huge_requests_neither_overflow_nor_count_as_nothing() {
        for text in ["100e33", "1e99"] {
            let one = amounts(Some(&[("cpu".to_owned(), Quantity(text.to_owned()))].into()));
            let mut sum = one.clone();
            add(&mut sum, &one);
            assert!(sum["cpu"] > parse("9E").unwrap());
        }
    }
}

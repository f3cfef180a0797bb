//! Device selectors of dynamic resource allocation: `device.attributes["gpu.example.com"].model == "a100"`.
//!
//! This is what the scheduler needs to evaluate them. `device` has no static type here, so a misspelt field is
//! an error at run time.

use std::collections::BTreeMap;
use std::sync::Arc;

use kstore_objects::schema::quantity::Quantity;

use crate::check::Declarations;
use crate::compile::compile;
use crate::operators::COMPARISONS;
use crate::parser::Dialect;
use crate::plan::Plan;
use crate::run::run;
use crate::types::Type;
use crate::value::{Key, Map, Value};

/// The most that one evaluation may cost, as upstream.
const COST_LIMIT: u64 = 1_000_000;

/// The value of an attribute.
#[derive(Debug, Clone, Copy)]
pub enum Attribute<'a> {
    /// A number.
    Int(i64),
    /// A flag.
    Bool(bool),
    /// A string.
    Text(&'a str),
    /// A semantic version.
    Version(&'a str),
}

/// A device as its driver publishes it. Names without a domain belong to the driver's.
#[derive(Debug, Default)]
pub struct Description<'a> {
    /// The name of the driver.
    pub driver: &'a str,
    /// Whether several claims can share the device.
    pub allows_multiple_allocations: bool,
    /// The attributes by name.
    pub attributes: Vec<(&'a str, Attribute<'a>)>,
    /// The capacities by name.
    pub capacity: Vec<(&'a str, Quantity)>,
}

/// The value of the variable `device`.
#[derive(Debug)]
pub struct Device(Value<'static>);

impl From<Description<'_>> for Device {
    fn from(device: Description<'_>) -> Self {
        let attributes = device.attributes.into_iter().filter_map(|(name, attribute)| {
            let value = match attribute {
                Attribute::Int(number) => Value::Int(number),
                Attribute::Bool(flag) => Value::Bool(flag),
                Attribute::Text(text) => Value::text(text),
                Attribute::Version(text) => Value::Semver(Arc::new(text.parse().ok()?)),
            };
            Some((name, value))
        });
        let capacity = device.capacity.into_iter();
        let capacity = capacity.map(|(name, amount)| (name, Value::Quantity(amount.into())));
        Self(Value::Map(map(vec![
            ("driver", Value::text(device.driver)),
            ("allowMultipleAllocations", Value::Bool(device.allows_multiple_allocations)),
            ("attributes", by_domain(attributes.collect(), device.driver)),
            ("capacity", by_domain(capacity.collect(), device.driver)),
        ])))
    }
}

type Entries<'a> = Vec<(&'a str, Value<'static>)>;

fn map(entries: Entries<'_>) -> Map<'static> {
    let entry = |(name, value): (&str, _)| (Key::Text(name.into()), (Value::text(name), value));
    Map::Made(Arc::new(entries.into_iter().map(entry).collect()))
}

fn by_domain(entries: Entries<'_>, driver: &str) -> Value<'static> {
    let mut domains: BTreeMap<&str, Entries<'_>> = BTreeMap::new();
    for (name, value) in entries {
        let (domain, name) = name.split_once('/').unwrap_or((driver, name));
        domains.entry(domain).or_default().push((name, value));
    }
    let domains = domains.into_iter().map(|(domain, entries)| (domain, Value::Map(map(entries))));
    Value::Map(Map::Domains(map(domains.collect()).into()))
}

/// A compiled selector.
#[derive(Debug)]
pub struct Selector(Plan);

impl Selector {
    /// Compiles an expression.
    ///
    /// # Errors
    /// What is wrong with it, in upstream's words.
    pub fn compile(text: &str) -> Result<Self, String> {
        let declarations = Declarations {
            globals: vec![("device", Type::Dyn)],
            dialect: Dialect::WithBindings,
            ..Declarations::default()
        };
        let compiled = compile(text, &declarations)
            .map_err(|faults| format!("compilation failed: {faults}"))?;
        let plan = Plan::of(&compiled.expr, &compiled.checked);
        plan.map(Self).map_err(|failure| format!("program instantiation failed: {failure}"))
    }

    /// Whether it selects a device, and the effort that this took: CEL's cost plus the work that CEL does not charge.
    ///
    /// # Errors
    /// When the evaluation fails, costs too much or gives no bool.
    pub fn matches(&self, device: &Device) -> Result<(bool, u64), String> {
        let mut work = COMPARISONS;
        let ran = run(&self.0, vec![("device", Ok(device.0.clone()))], None, COST_LIMIT, &mut work);
        match ran.found.map_err(|failure| failure.to_string())? {
            Value::Bool(is_selected) => Ok((is_selected, ran.cost + (COMPARISONS - work) as u64)),
            other => Err(format!(
                "CEL result of type {} could not be converted to bool",
                other.type_name()
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn selects(expression: &str) -> Result<bool, String> {
        let device = Device::from(Description {
            driver: "gpu.io",
            attributes: vec![("cores", Attribute::Int(8)), ("a.io/v", Attribute::Version("1.2.3"))],
            capacity: vec![("memory", Quantity::parse("4Gi").unwrap())],
            ..Description::default()
        });
        Ok(Selector::compile(expression)?.matches(&device)?.0)
    }

    #[test]
    fn selectors_see_attributes_and_capacities_by_domain() {
        for expression in [
            "device.driver == 'gpu.io' && !device.allowMultipleAllocations",
            "cel.bind(own, device.attributes['gpu.io'], own.cores > 4 && own.cores < 9)",
            "device.attributes['a.io'].v.isGreaterThan(semver('1.0.0'))",
            "device.capacity['gpu.io'].memory.compareTo(quantity('4096Mi')) == 0",
            "!has(device.attributes['unknown.io'].cores)",
            "'a.io' in device.attributes && !('unknown.io' in device.attributes)",
        ] {
            assert_eq!(selects(expression), Ok(true), "{expression}");
        }
    }

    #[test]
    fn a_missing_attribute_is_an_error() {
        assert_eq!(selects("device.attributes['b.io'].x"), Err("no such key: x".to_owned()));
    }
}

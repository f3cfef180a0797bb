//! CEL selectors, each compiled once in a cycle and evaluated once for a device.

use std::collections::BTreeMap;

use kstore_cel::device::{Attribute, Description, Device, Selector};
use kstore_kubernetes_types::resource::DeviceSelector;
use kstore_objects::schema::quantity::Quantity;

use super::inventory::Offer;
use super::{Effort, Fault};

/// The effort of compiling one byte of an expression.
const COMPILING: u64 = 10;
/// The effort of an evaluation besides its cost.
const EVALUATING: u64 = 20;

/// By expression.
#[derive(Default)]
pub(super) struct Selectors(BTreeMap<String, Compiled>);

struct Compiled {
    selector: Selector,
    /// By device id.
    answers: BTreeMap<String, bool>,
}

impl Selectors {
    /// Whether a device meets all selectors of a class or a claim, which `owner` names in errors.
    pub(super) fn select(
        &mut self,
        selectors: Option<&[DeviceSelector]>,
        offer: &Offer<'_>,
        effort: &mut Effort,
        owner: impl Fn() -> String,
    ) -> Result<bool, Fault> {
        for (at, selector) in selectors.unwrap_or_default().iter().enumerate() {
            let fault = |stage, why| {
                Fault::Invalid(format!("{}: selector #{at}: CEL {stage} error: {why}", owner()))
            };
            let text = selector.cel.as_ref().map_or("", |cel| &cel.expression);
            effort.add(1 + text.len() as u64 / 256)?;
            let compiled = match self.0.get_mut(text) {
                Some(compiled) => compiled,
                None => {
                    effort.add(COMPILING * text.len() as u64)?;
                    let selector = Selector::compile(text).map_err(|why| fault("compile", why))?;
                    self.0
                        .entry(text.to_owned())
                        .or_insert(Compiled { selector, answers: BTreeMap::new() })
                }
            };
            if !compiled.answers.contains_key(&offer.id) {
                let (answer, cost) = compiled
                    .selector
                    .matches(&described(offer))
                    .map_err(|why| fault("runtime", why))?;
                effort.add(EVALUATING + cost)?;
                compiled.answers.insert(offer.id.clone(), answer);
            }
            if !compiled.answers[&offer.id] {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

fn described(offer: &Offer<'_>) -> Device {
    let attributes = offer.device.attributes.iter().flatten().filter_map(|(name, value)| {
        let scalar = value.int.map(Attribute::Int).or(value.bool.map(Attribute::Bool));
        let text = value.string.as_deref().map(Attribute::Text);
        Some((name.as_str(), scalar.or(text).or(value.version.as_deref().map(Attribute::Version))?))
    });
    let capacity = offer.device.capacity.iter().flatten().filter_map(|(name, capacity)| {
        Some((name.as_str(), Quantity::parse(&capacity.value.0).ok()?))
    });
    Device::from(Description {
        driver: &offer.slice.spec.driver,
        allows_multiple_allocations: offer.is_shareable(),
        attributes: attributes.collect(),
        capacity: capacity.collect(),
    })
}

//! Tells kubelets by an annotation how long they may cache secrets and config maps: the more nodes, the longer.
//!
//! When the cluster crosses a boundary, a node gets the new value with its next change, which spreads the writes.

use std::ops::RangeInclusive;

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, Part};
use kstore_agent_machinery::world::kinds::{Key, Kind, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys, Logic};
use serde_json::json;

const ANNOTATION: &str = "node.alpha.kubernetes.io/ttl";

/// Numbers of nodes and their seconds. The ranges overlap, so that a cluster near a boundary does not flap.
const TIERS: [(RangeInclusive<usize>, &str); 5] = [
    (0..=100, "0"),
    (90..=500, "15"),
    (450..=1000, "30"),
    (900..=2000, "60"),
    (1800..=usize::MAX, "300"),
];

pub(super) fn controller() -> Controller {
    Controller::with_state("ttl-controller", Ttl { tier: 0 }).watching(&[Kind::Node])
}

struct Ttl {
    tier: usize,
}

impl Logic for Ttl {
    fn keys(&mut self, world: &World, change: &Change, out: &mut Keys) {
        let fits = |tier: &usize| TIERS[*tier].0.contains(&world.tables.nodes.len());
        if !fits(&self.tier) {
            self.tier = (0..TIERS.len()).find(fits).expect("the tiers cover all sizes");
        }
        out.extend(change.either().map(|node| Key::of(node.meta())));
    }

    fn decide(&mut self, world: &World, key: &Key, _: Timestamp) -> Decision {
        let seconds = TIERS[self.tier].1;
        match world.tables.nodes.find(key) {
            Some(node) if node.annotation(ANNOTATION) != Some(seconds) => {
                let patch = json!({"metadata": {"annotations": {ANNOTATION: seconds}}});
                Decision::one(Action::patch(&**node, Part::Whole, patch))
            }
            _ => Decision::nothing(),
        }
    }
}

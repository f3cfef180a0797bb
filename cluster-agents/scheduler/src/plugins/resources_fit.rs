//! `NodeResourcesFit`: a node must have room for a pod's requests.

use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::Object;
use serde::Deserialize;
use serde_json::Value;

use super::Built;
use super::dynamic_resources::extended;
use super::resource_scores::Strategy;
use crate::config;
use crate::plugin::{Cycle, Event, Hint, Plugin, PreFilter, Rejection};
use crate::rejection::{Code, Reasons, insufficient};
use crate::snapshot::resources::{PODS, Resources};
use crate::snapshot::{NodeInfo, PodInfo, node};

/// The resources that one rejection names. A pod may request thousands, and every node is rejected.
const REASONS_MOST: usize = 32;

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename_all = "camelCase")]
struct Args {
    ignored_resources: Vec<String>,
    ignored_resource_groups: Vec<String>,
    scoring_strategy: Strategy,
}

struct NodeResourcesFit {
    args: Args,
    /// The requests of this cycle's pod, without the ignored ones.
    wanted: Resources,
}

pub(super) fn build(args: &Value) -> Built {
    let mut args: Args = config::parse(args)?;
    args.scoring_strategy.complete()?;
    Ok(Box::new(NodeResourcesFit { args, wanted: Resources::default() }))
}

impl NodeResourcesFit {
    fn wanted_by(&self, pod: &PodInfo) -> Resources {
        let mut wanted = pod.requests.clone();
        wanted.scalars.retain(|name, _| !self.ignores(name));
        wanted
    }

    #[inline]
    fn check_basic(&self, node: &NodeInfo) -> Result<(), Rejection> {
        let (wanted, has, used) = (self.wanted.basic, node.allocatable.basic, node.requested.basic);
        let short = std::array::from_fn(|at| wanted[at] > (has[at] - used[at]).max(0));
        if short == [false; _] {
            return Ok(());
        }
        let is_too_small = (0..PODS).any(|at| wanted[at] > has[at]);
        let code = if is_too_small { Code::Unresolvable } else { Code::Unschedulable };
        Err(Rejection { code, reasons: Reasons::Insufficient(short) })
    }

    #[cold]
    fn check_all(&self, world: &World, node: &NodeInfo) -> Result<(), Rejection> {
        let (mut code, mut texts) = match self.check_basic(node) {
            Ok(()) => (Code::Unschedulable, Vec::new()),
            Err(basic) => (basic.code, basic.reasons.texts()),
        };
        for (name, &amount) in &self.wanted.scalars {
            let has = node.allocatable.scalar(name);
            if amount > has - node.requested.scalar(name)
                && extended::provider(world, name, node).is_none()
            {
                texts.push(insufficient(name));
                if amount > has {
                    code = Code::Unresolvable;
                }
                if texts.len() == REASONS_MOST {
                    break;
                }
            }
        }
        if texts.is_empty() { Ok(()) } else { Err(Rejection { code, reasons: texts.into() }) }
    }

    /// Only extended resources can be ignored.
    fn ignores(&self, resource: &str) -> bool {
        let Some((group, _)) = resource.split_once('/') else { return false };
        !group.ends_with("kubernetes.io")
            && (self.args.ignored_resources.iter().any(|ignored| ignored == resource)
                || self.args.ignored_resource_groups.iter().any(|ignored| ignored == group))
    }
}

impl Plugin for NodeResourcesFit {
    fn hint<'a>(&'a self, world: &'a World, event: Event<'a>) -> Hint<'a> {
        match event {
            Event::Pod { new: None, .. } => Hint::Everybody,
            Event::Pod { old: Some(old), new: Some(new) } if old.requests != new.requests => {
                Hint::those(|pod| old.requests.exceeds(&new.requests, &pod.requests))
            }
            Event::Node { old, new: Some(new) } => {
                let before = old.map(node::allocatable).unwrap_or_default();
                Hint::those(move |pod| {
                    let mut wanted = self.wanted_by(pod);
                    wanted.scalars.retain(|name, _| extended::provider(world, name, new).is_none());
                    new.allocatable.exceeds(&before, &wanted)
                        && !wanted.exceeds(&new.allocatable, &wanted)
                })
            }
            Event::Object(change) if matches!(change.either(), Some(Object::DeviceClass(_))) => {
                Hint::those(|pod| !pod.requests.scalars.is_empty())
            }
            _ => Hint::Nobody,
        }
    }

    fn pre_filter(&mut self, cycle: &Cycle<'_>) -> PreFilter {
        self.wanted = self.wanted_by(cycle.pod);
        PreFilter::Filter
    }

    #[inline]
    fn filter(&mut self, cycle: &Cycle<'_>, node: &NodeInfo) -> Result<(), Rejection> {
        if self.wanted.scalars.is_empty() {
            self.check_basic(node)
        } else {
            self.check_all(cycle.world, node)
        }
    }

    fn score(&mut self, cycle: &Cycle<'_>, nodes: &[&NodeInfo]) -> Vec<i64> {
        self.args.scoring_strategy.scores(&cycle.pod.requests, nodes)
    }
}

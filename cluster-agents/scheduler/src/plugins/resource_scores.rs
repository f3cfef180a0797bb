//! Scores by how full nodes are: the strategies of `NodeResourcesFit`, and
//! `NodeResourcesBalancedAllocation`.

use serde::Deserialize;
use serde_json::Value;

use super::Built;
use crate::config::{self, require};
use crate::plugin::{Cycle, MAX_SCORE, Plugin, truncated};
use crate::snapshot::NodeInfo;
use crate::snapshot::resources::{BASIC, PODS, Resources};

/// A resource that is scored.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Scored {
    name: String,
    weight: i64,
    /// Its position among the basic resources.
    #[serde(skip)]
    basic: Option<usize>,
}

impl Scored {
    fn amount(&self, of: &Resources) -> i64 {
        self.basic.map_or_else(|| of.scalar(&self.name), |at| of.basic[at])
    }

    fn non_zero_amount(&self, of: &Resources) -> i64 {
        self.basic.and_then(|at| of.non_zero.get(at).copied()).unwrap_or_else(|| self.amount(of))
    }
}

/// Fills in the defaults of a list, and checks it.
fn complete(resources: &mut Vec<Scored>) -> Result<(), String> {
    if resources.is_empty() {
        let named = |name: &str| Scored { name: name.to_owned(), ..Scored::default() };
        resources.extend(["cpu", "memory"].map(named));
    }
    for resource in resources {
        require((0..=100).contains(&resource.weight), "weights must be from 1 to 100")?;
        resource.weight = resource.weight.max(1);
        resource.basic = BASIC[..PODS].iter().position(|name| *name == resource.name);
    }
    Ok(())
}

/// An extended resource counts only for pods that request it.
fn relevant<'a>(resources: &'a [Scored], pod: &Resources) -> Vec<&'a Scored> {
    resources.iter().filter(|scored| scored.basic.is_some() || scored.amount(pod) > 0).collect()
}

#[derive(Clone, Copy, Default, Deserialize, PartialEq, Eq)]
enum StrategyType {
    #[default]
    LeastAllocated,
    MostAllocated,
    RequestedToCapacityRatio,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Ratio {
    shape: Vec<ShapePoint>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct ShapePoint {
    utilization: i64,
    /// From 0 to 10.
    score: i64,
}

impl Ratio {
    fn is_valid(&self) -> bool {
        let in_range = |point: &ShapePoint| {
            (0..=100).contains(&point.utilization) && (0..=10).contains(&point.score)
        };
        !self.shape.is_empty()
            && self.shape.iter().all(in_range)
            && self.shape.is_sorted_by(|left, right| left.utilization < right.utilization)
    }

    /// Interpolates between the points, and is level outside of them.
    fn score(&self, utilization: i64) -> i64 {
        let at = self.shape.partition_point(|point| point.utilization < utilization);
        let left = &self.shape[at.saturating_sub(1)];
        let right = self.shape.get(at).unwrap_or(left);
        let rise = 10 * (right.score - left.score) * (utilization - left.utilization);
        10 * left.score + rise.checked_div(right.utilization - left.utilization).unwrap_or(0)
    }
}

/// `scoringStrategy` in the arguments of `NodeResourcesFit`.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Strategy {
    #[serde(rename = "type")]
    type_: StrategyType,
    resources: Vec<Scored>,
    #[serde(rename = "requestedToCapacityRatio")]
    ratio: Ratio,
}

impl Strategy {
    pub(super) fn complete(&mut self) -> Result<(), String> {
        require(
            self.type_ != StrategyType::RequestedToCapacityRatio || self.ratio.is_valid(),
            "shape needs rising utilizations from 0 to 100, with scores from 0 to 10",
        )?;
        complete(&mut self.resources)
    }

    pub(super) fn scores(&self, pod: &Resources, nodes: &[&NodeInfo]) -> Vec<i64> {
        let resources = relevant(&self.resources, pod);
        nodes.iter().map(|node| self.score(&resources, pod, node)).collect()
    }

    /// The weighted mean over the resources that the node has. With a shape, zeros are left out of
    /// it and it is rounded to the nearest.
    fn score(&self, resources: &[&Scored], pod: &Resources, node: &NodeInfo) -> i64 {
        let has_shape = self.type_ == StrategyType::RequestedToCapacityRatio;
        let (mut sum, mut weights) = (0, 0);
        for resource in resources {
            let whole = resource.amount(&node.allocatable);
            if whole == 0 {
                continue;
            }
            let used = resource.non_zero_amount(&node.requested);
            let used = used.saturating_add(resource.non_zero_amount(pod)).min(whole);
            let score = match self.type_ {
                StrategyType::LeastAllocated => percent(whole - used, whole),
                StrategyType::MostAllocated => percent(used, whole),
                StrategyType::RequestedToCapacityRatio => self.ratio.score(percent(used, whole)),
            };
            if score > 0 || !has_shape {
                sum += score * resource.weight;
                weights += resource.weight;
            }
        }
        (sum + if has_shape { weights / 2 } else { 0 }) / weights.max(1)
    }
}

/// `part` is at most `whole`.
fn percent(part: i64, whole: i64) -> i64 {
    part.checked_mul(100).map_or_else(|| part / (whole / 100), |scaled| scaled / whole)
}

/// Prefers the nodes whose resources a pod leaves more evenly used than it finds them.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct BalancedAllocation {
    resources: Vec<Scored>,
}

pub(super) fn build_balanced(args: &Value) -> Built {
    let mut plugin: BalancedAllocation = config::parse(args)?;
    complete(&mut plugin.resources)?;
    Ok(Box::new(plugin))
}

/// 100 for equal shares, less by their standard deviation.
fn balance(shares: &[f64]) -> i64 {
    let deviation = match shares {
        [] | [_] => 0.0,
        [one, other] => (one - other).abs() / 2.0,
        _ => {
            let count = shares.len() as f64;
            let mean = shares.iter().sum::<f64>() / count;
            (shares.iter().map(|share| (share - mean).powi(2)).sum::<f64>() / count).sqrt()
        }
    };
    truncated((1.0 - deviation) * MAX_SCORE as f64)
}

impl Plugin for BalancedAllocation {
    fn score(&mut self, cycle: &Cycle<'_>, nodes: &[&NodeInfo]) -> Vec<i64> {
        let pod = &cycle.pod.requests;
        let resources = relevant(&self.resources, pod);
        if resources.iter().all(|resource| resource.amount(pod) == 0) {
            return Vec::new();
        }
        let (mut before, mut after) = (Vec::new(), Vec::new());
        let scores = nodes.iter().map(|node| {
            before.clear();
            after.clear();
            for resource in &resources {
                let whole = resource.amount(&node.allocatable);
                let share = |part: i64| part.min(whole) as f64 / whole as f64;
                if whole > 0 {
                    let used = resource.amount(&node.requested);
                    before.push(share(used));
                    after.push(share(used.saturating_add(resource.amount(pod))));
                }
            }
            (MAX_SCORE * 3 / 2 + balance(&after) - balance(&before)) / 2
        });
        scores.collect()
    }
}

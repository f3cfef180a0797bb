//! `ImageLocality`: prefers nodes that have a pod's images, the more the larger and the more
//! widespread those are.

use std::collections::BTreeMap;

use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_agent_machinery::world::{Change, World};
use kstore_kubernetes_types::core::Node;
use serde_json::json;

use crate::plugin::{Cycle, MAX_SCORE, Plugin, sides};
use crate::snapshot::{Columns, NodeInfo, PodInfo, node};

/// Fewer bytes than these make no difference.
const BYTES_LEAST: i64 = 23 << 20;
/// Nor do more than these for each container.
const BYTES_MOST: i64 = 1000 << 20;

#[derive(Default)]
pub(super) struct ImageLocality {
    /// For each name of an image, the nodes that have it and the size that they report.
    holders: BTreeMap<String, BTreeMap<String, i64>>,
    sizes: Columns<i64>,
}

fn pulled(node: &Node) -> impl Iterator<Item = (&String, i64)> {
    node::images(node).iter().flat_map(|image| {
        image.names.iter().flatten().map(|name| (name, image.size_bytes.unwrap_or(0)))
    })
}

/// The images of containers and volumes, each with a tag.
fn needed(pod: &PodInfo) -> impl Iterator<Item = String> {
    let volumes = pod.spec().volumes.iter().flatten();
    let mounted = volumes
        .filter(|volume| volume.rest.mention("\"image\""))
        .filter_map(|volume| json!(volume)["image"]["reference"].as_str().map(str::to_owned));
    let images = pod.containers().filter_map(|container| container.image.clone()).chain(mounted);
    images.map(|name| if name.rfind(':') > name.rfind('/') { name } else { name + ":latest" })
}

fn signed(count: usize) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

impl Plugin for ImageLocality {
    fn observe(&mut self, _world: &World, change: &Change) {
        let Some((old, new)) = sides::<Node>(change) else { return };
        if old.map(|node| node::images(node)) == new.map(|node| node::images(node)) {
            return;
        }
        if let Some(old) = old {
            for (image, _) in pulled(old) {
                let Some(holders) = self.holders.get_mut(image) else { continue };
                holders.remove(old.name());
                if holders.is_empty() {
                    self.holders.remove(image);
                }
            }
        }
        if let Some(new) = new {
            for (image, size) in pulled(new) {
                self.holders.entry(image.clone()).or_default().insert(new.name().to_owned(), size);
            }
        }
    }

    fn score(&mut self, cycle: &Cycle<'_>, nodes: &[&NodeInfo]) -> Vec<i64> {
        let mut sums: Vec<i64> = Vec::new();
        let all = signed(cycle.snapshot.nodes().len());
        for image in needed(cycle.pod) {
            let Some(holders) = self.holders.get(&image) else { continue };
            let size_on = |node: &NodeInfo| holders.get(node.name()).copied().unwrap_or(0);
            let sizes = self.sizes.answer(cycle.snapshot, &image, size_on);
            sums.resize(nodes.len(), 0);
            for (sum, node) in sums.iter_mut().zip(nodes) {
                let scaled = sizes[node.id].saturating_mul(signed(holders.len())) / all;
                *sum = sum.saturating_add(scaled);
            }
        }
        let most = BYTES_MOST * signed(cycle.pod.containers().count().max(1));
        let above_least = sums.into_iter().map(|sum| sum.clamp(BYTES_LEAST, most) - BYTES_LEAST);
        above_least.map(|bytes| MAX_SCORE * bytes / (most - BYTES_LEAST)).collect()
    }
}

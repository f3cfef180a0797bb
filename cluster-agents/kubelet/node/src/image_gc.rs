//! Removes unused images when their file system fills up, the least recently used first.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use kstore_agent_machinery::action::Mood;
use kstore_cri::v1::{ContainerFilter, Image};
use kstore_cri::{Code, Error};
use kstore_kubernetes_types::core::Pod;
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

use crate::resources::pod::containers;
use crate::stats::FileSystem;
use crate::{Kubelet, NodeManager, NodeOptions};

const PERIOD: Duration = Duration::from_secs(300);

/// In the order in which images are removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Record {
    last_used: Option<Instant>,
    first_seen: Instant,
}

/// What was seen of each image, by its id, since the kubelet started.
#[derive(Debug, Default)]
pub(crate) struct ImageHistory(BTreeMap<String, Record>);

impl ImageHistory {
    /// Notes which images exist and are used, and returns those that may be removed, in order.
    fn removable(
        &mut self,
        mut images: Vec<Image>,
        used: &BTreeSet<String>,
        min_age: Duration,
        now: Instant,
    ) -> Vec<Image> {
        let before = std::mem::take(&mut self.0);
        images.retain(|image| {
            let mut names = image.repo_digests.iter().chain([&image.id]);
            let is_used = image.pinned || names.any(|name| used.contains(name));
            let new = Record { last_used: None, first_seen: now };
            let mut record = before.get(&image.id).copied().unwrap_or(new);
            record.last_used = is_used.then_some(now).or(record.last_used);
            self.0.insert(image.id.clone(), record);
            !is_used && now - record.first_seen >= min_age
        });
        images.sort_by_key(|image| self.0.get(&image.id));
        images
    }
}

fn percent_used(disk: &FileSystem) -> u64 {
    let free = disk.available.saturating_mul(100).checked_div(disk.capacity);
    100_u64.saturating_sub(free.unwrap_or(100))
}

fn bytes_to_free(options: &NodeOptions, disk: &FileSystem) -> u64 {
    let (low, high) = (options.image_gc_low_threshold, options.image_gc_high_threshold);
    if high == 100 || percent_used(disk) < high.into() {
        return 0;
    }
    (disk.capacity / 100 * u64::from(100 - low)).saturating_sub(disk.available)
}

/// The images of a pod's containers and image volumes.
fn images_of(pod: &Pod) -> Vec<String> {
    let volumes = pod.spec.iter().flat_map(|spec| spec.volumes.iter().flatten());
    let mounted =
        volumes.filter_map(|it| Some(it.rest.value()["image"]["reference"].as_str()?.to_owned()));
    containers(pod).filter_map(|container| container.image.clone()).chain(mounted).collect()
}

impl NodeManager {
    pub(crate) async fn collect_images(&self, kubelet: &dyn Kubelet) {
        // Images have their minimum age from here.
        self.free_images(kubelet, 0).await;
        loop {
            sleep(PERIOD).await;
            let disk = self.node_stats().await.imagefs.unwrap_or_default();
            let wanted = bytes_to_free(&self.options, &disk);
            let freed = self.free_images(kubelet, wanted).await;
            if freed < wanted {
                let (percent, size) =
                    (percent_used(&disk), disk.capacity as f64 / f64::from(1 << 30));
                let message = format!(
                    "Insufficient free disk space on the node's image filesystem \
                     ({percent}% of {size:.1} GiB used). \
                     Failed to free sufficient space by deleting unused images (freed {freed} bytes)."
                );
                kubelet.record(self.note(Mood::Warning, "FreeDiskSpaceFailed", message));
            }
        }
    }

    /// Removes unused images until their sizes add up to `wanted`, and returns that sum.
    pub(crate) async fn free_images(&self, kubelet: &dyn Kubelet, wanted: u64) -> u64 {
        let removable = self.removable_images(kubelet).await;
        let removable = removable.inspect_err(|error| warn!(%error, "cannot find unused images"));
        let mut freed = 0_u64;
        for image in removable.unwrap_or_default() {
            if freed >= wanted {
                break;
            }
            info!(image = image.id, bytes = image.size, "removing an unused image");
            match self.runtime.remove_image(&image.id).await {
                Ok(()) => freed = freed.saturating_add(image.size),
                Err(error) => warn!(image = image.id, %error, "cannot remove an image"),
            }
        }
        freed
    }

    async fn removable_images(&self, kubelet: &dyn Kubelet) -> Result<Vec<Image>, Error> {
        let images = self.runtime.list_images().await?;
        let containers = self.runtime.list_containers(ContainerFilter::default()).await?;
        let mut used: BTreeSet<String> =
            containers.into_iter().flat_map(|it| [it.image_id, it.image_ref]).collect();
        let mut names: BTreeSet<String> =
            kubelet.active_pods().iter().flat_map(|pod| images_of(pod)).collect();
        names.extend(self.options.sandbox_image.clone());
        for name in names {
            match self.runtime.image_status(&name).await {
                Ok(image) => used.extend(image.map(|image| image.id)),
                Err(error) if matches!(error.code, Code::Unavailable | Code::DeadlineExceeded) => {
                    return Err(error);
                }
                // A pod with an invalid image name must not stop the collection.
                Err(_) => {}
            }
        }
        let min_age = self.options.minimum_image_ttl;
        Ok(self.images.lock().await.removable(images, &used, min_age, Instant::now()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_least_recently_used_image_goes_first_and_used_pinned_and_new_ones_stay() {
        let (mut history, start) = (ImageHistory::default(), Instant::now());
        let mut removable = |round: u32, present: &str, used: &str| -> Vec<String> {
            let image =
                |id: &str| Image { id: id.into(), pinned: id == "pause", ..Image::default() };
            let images = present.split(' ').map(image).collect();
            let found =
                history.removable(images, &[used.into()].into(), PERIOD, start + PERIOD * round);
            found.into_iter().map(|image| image.id).collect()
        };
        assert!(removable(0, "pause a b c d", "b").is_empty());
        assert_eq!(removable(1, "pause a b c d", "a"), ["c", "d", "b"]);
        assert_eq!(removable(2, "pause a b c d new", "d"), ["c", "b", "a"]);
    }

    #[test]
    fn space_is_freed_from_the_high_threshold_down_to_the_low_one() {
        let disk = |available| FileSystem { capacity: 1000, available, ..FileSystem::default() };
        assert_eq!(bytes_to_free(&NodeOptions::default(), &disk(160)), 0);
        assert_eq!(bytes_to_free(&NodeOptions::default(), &disk(150)), 50);
        assert_eq!(bytes_to_free(&NodeOptions::default(), &FileSystem::default()), 0);
    }
}

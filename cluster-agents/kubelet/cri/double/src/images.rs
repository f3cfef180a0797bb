//! The images that are present, and those that a registry has.

use std::collections::BTreeMap;

use kstore_cri::Error;
use kstore_cri::v1::Image;

use crate::state::not_found;

const SIZE: u64 = 1 << 20;

#[derive(Debug, Default)]
pub(crate) struct Images {
    published: Vec<Image>,
    /// By id.
    pub present: BTreeMap<String, Image>,
}

impl Images {
    pub(crate) fn publish(&mut self, name: &str) {
        let (tag, id) = (tagged(name), format!("sha256:{:064x}", self.published.len() + 1));
        let repository = tag.rsplit_once(':').map_or(name, |(repository, _)| repository);
        let repo_digests = vec![format!("{repository}@{id}")];
        self.published.push(Image {
            id,
            repo_digests,
            repo_tags: vec![tag],
            size: SIZE,
            ..Image::default()
        });
    }

    pub(crate) fn pull(&mut self, name: &str) -> Result<String, Error> {
        let image = self.published.iter().find(|image| is_named(image, name));
        let image = image.ok_or_else(|| not_found("failed to pull and unpack image", name))?;
        self.present.insert(image.id.clone(), image.clone());
        Ok(image.id.clone())
    }

    pub(crate) fn find(&self, name: &str) -> Option<Image> {
        self.present.values().find(|image| is_named(image, name)).cloned()
    }

    pub(crate) fn remove(&mut self, name: &str) {
        self.present.retain(|_, image| !is_named(image, name));
    }
}

fn tagged(name: &str) -> String {
    let has_tag = name.rsplit('/').next().is_some_and(|last| last.contains(':'));
    if has_tag { name.to_owned() } else { format!("{name}:latest") }
}

fn is_named(image: &Image, name: &str) -> bool {
    let name = tagged(name);
    image.id == name || image.repo_tags.contains(&name) || image.repo_digests.contains(&name)
}

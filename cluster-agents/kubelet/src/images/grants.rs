//! Keeps an image that was pulled with credentials from pods that have none for it.
//!
//! ```text
//!   image_grants/pulling/NAME        a pull with credentials has begun, and its image is not known yet
//!   image_grants/pulled/IMAGE/GRANT  the registry has given this image to these credentials, or to none
//! ```
//!
//! All are empty directories named by hashes. An image without any was preloaded or pulled anonymously, and is open to
//! all pods. A pod without a grant is not refused: it has to pull, and the registry decides.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use kstore_cri::v1::{AuthConfig, Image};
use kstore_kubelet_volumes::hashed_name;
use tokio::fs;

use super::reference::Reference;

#[derive(Debug)]
pub(super) struct Grants(PathBuf);

impl Grants {
    pub(super) fn below(root: &Path) -> Self {
        Self(root.join("image_grants"))
    }

    /// Whether a pod with these credentials may use an image that is present.
    pub(super) async fn allow(
        &self,
        image: &Image,
        name: &Reference<'_>,
        credentials: &[AuthConfig],
    ) -> io::Result<bool> {
        if !self.is_guarded(image).await? {
            return Ok(true);
        }
        let mut is_granted = fs::try_exists(self.grant(image, name, None)).await?;
        for credentials in credentials {
            is_granted |= fs::try_exists(self.grant(image, name, Some(credentials))).await?;
        }
        Ok(is_granted)
    }

    /// Guards whatever a pull with credentials is going to bring, even if the kubelet dies meanwhile. Returns the
    /// marker to be removed afterwards, unless another pull has left it.
    pub(super) async fn begin(&self, name: &Reference<'_>) -> io::Result<Option<PathBuf>> {
        let marker = self.marker(name);
        if fs::try_exists(&marker).await? {
            return Ok(None);
        }
        create_durably(&marker).await?;
        Ok(Some(marker))
    }

    /// Removes the marker of a pull. One that stays only costs other pods a pull.
    pub(super) async fn end(&self, marker: Option<PathBuf>) {
        if let Some(marker) = marker {
            drop(fs::remove_dir(marker).await);
        }
    }

    /// Notes a successful pull.
    pub(super) async fn add(
        &self,
        image: &Image,
        name: &Reference<'_>,
        credentials: Option<&AuthConfig>,
    ) -> io::Result<()> {
        if credentials.is_some() || self.is_guarded(image).await? {
            create_durably(&self.grant(image, name, credentials)).await?;
        }
        Ok(())
    }

    /// Forgets the images that are gone. No pull may be running.
    pub(super) async fn retain(&self, present: &[Image]) -> io::Result<()> {
        let kept: BTreeSet<PathBuf> = present.iter().flat_map(|image| self.guards(image)).collect();
        for directory in ["pulling", "pulled"] {
            let mut entries = fs::read_dir(self.0.join(directory)).await?;
            while let Some(entry) = entries.next_entry().await? {
                if !kept.contains(&entry.path()) {
                    fs::remove_dir_all(entry.path()).await?;
                }
            }
        }
        Ok(())
    }

    async fn is_guarded(&self, image: &Image) -> io::Result<bool> {
        for guard in self.guards(image) {
            if fs::try_exists(guard).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn guards(&self, image: &Image) -> BTreeSet<PathBuf> {
        let names = image
            .repo_tags
            .iter()
            .chain(&image.repo_digests)
            .flat_map(|name| Reference::parse(name));
        names.map(|name| self.marker(&name)).chain([self.of_image(image)]).collect()
    }

    /// Runtimes complete short names in ways of their own, but keep the last element.
    fn marker(&self, name: &Reference<'_>) -> PathBuf {
        self.0
            .join("pulling")
            .join(hashed_name(name.repository.rsplit('/').next().unwrap_or_default()))
    }

    fn of_image(&self, image: &Image) -> PathBuf {
        self.0.join("pulled").join(hashed_name(&image.id))
    }

    fn grant(
        &self,
        image: &Image,
        name: &Reference<'_>,
        credentials: Option<&AuthConfig>,
    ) -> PathBuf {
        let login = credentials.map(|credentials| [&credentials.username, &credentials.password]);
        let grant = serde_json::json!([name.registry, name.repository, login]);
        self.of_image(image).join(hashed_name(&grant.to_string()))
    }
}

async fn create_durably(path: &Path) -> io::Result<()> {
    fs::DirBuilder::new().recursive(true).mode(0o700).create(path).await?;
    fs::File::open(path).await?.sync_all().await
}

//! Volumes whose files come from the API. A `configMap`, `secret` or `downwardAPI` volume is treated as a `projected`
//! one with a single source.

pub(crate) mod cache;
pub(crate) mod tokens;

use std::sync::Arc;

use kstore_agent_machinery::world::kinds::{Key, Watched as _};
use kstore_kubernetes_types::Rest;

use self::cache::SourceKind;
use crate::disk::atomic_writer::{Content, Payload};
use crate::disk::{Plugin, blocking};
use crate::empty_dir::Medium;
use crate::set_up::{Place, Prepared, Refresh, SetUp};
use crate::spec::{Files, Item, Projected, Projection, TokenSource, VolumeSource};
use crate::usage::Meter;
use crate::{downward, locked};

const DEFAULT_MODE: i32 = 0o644;

impl VolumeSource {
    /// The volume as a projected one, if its files come from the API.
    pub(crate) fn as_projected(&self) -> Option<(Plugin, Projected)> {
        let (plugin, files) = match self {
            Self { projected: Some(projected), .. } => {
                return Some((Plugin::Projected, projected.clone()));
            }
            Self { config_map: Some(files), .. } => (Plugin::ConfigMap, files),
            Self { secret: Some(files), .. } => (Plugin::Secret, files),
            Self { downward_api: Some(files), .. } => (Plugin::DownwardApi, files),
            _ => return None,
        };
        let Self { config_map, secret, downward_api, .. } = self.clone();
        let sources = vec![Projection { config_map, secret, downward_api, ..Default::default() }];
        Some((
            plugin,
            Projected { sources, default_mode: files.default_mode, ..Default::default() },
        ))
    }
}

impl Projection {
    /// The secret or config map that it shows.
    pub(crate) fn object(&self) -> Option<(SourceKind, &Files)> {
        let secret = self.secret.as_ref().map(|files| (SourceKind::Secret, files));
        secret.or(self.config_map.as_ref().map(|files| (SourceKind::ConfigMap, files)))
    }
}

impl SetUp<'_> {
    /// Creates the volume, or brings its files up to date. After a failure the old files stay.
    pub(crate) async fn projected(
        &self,
        name: &str,
        plugin: Plugin,
        projected: &Projected,
    ) -> Result<Prepared, String> {
        let default_mode = projected.default_mode.unwrap_or(DEFAULT_MODE);
        let of_others = locked(self.projected_bytes)
            .iter()
            .filter(|(other, _)| *other != name)
            .map(|(_, bytes)| bytes)
            .sum();
        let mut collector =
            Collector { set_up: self, default_mode, payload: Payload::beside(of_others) };
        for projection in &projected.sources {
            collector.add(projection).await?;
        }
        let (medium, meter) = match plugin {
            Plugin::ConfigMap => (Medium::Disk, Meter::EphemeralStorage),
            _ => (Medium::Memory { size: None }, Meter::Files),
        };
        let path = self.dir.volume(plugin, name)?;
        let (node, volume, group) = (Arc::clone(self.node), path.clone(), self.spec.fs_group());
        let payload = collector.payload;
        locked(self.projected_bytes).insert(name.to_owned(), payload.bytes());
        blocking(move || {
            medium.provide(&*node.mounter, &volume, group)?;
            payload.write(&volume, group, node.clock.now())
        })
        .await?;
        let prepared = Prepared::new(Place::Managed(path), meter);
        Ok(Prepared { read_only: true, refresh: Refresh::OnChange, ..prepared })
    }
}

/// Collects the files of one volume.
struct Collector<'a> {
    set_up: &'a SetUp<'a>,
    default_mode: i32,
    payload: Payload,
}

impl Collector<'_> {
    async fn add(&mut self, projection: &Projection) -> Result<(), String> {
        if let Some((kind, files)) = projection.object() {
            self.add_object(kind, files).await
        } else if let Some(files) = &projection.downward_api {
            files.items.iter().try_for_each(|item| self.add_downward(item))
        } else if let Some(source) = &projection.service_account_token {
            self.add_token(source).await
        } else if projection.rest == Rest::default() {
            Ok(())
        } else {
            Err(format!("unsupported projection: {:?}", projection.rest))
        }
    }

    fn add_file(&mut self, path: &str, mode: Option<i32>, data: Vec<u8>) -> Result<(), String> {
        let mode = mode.unwrap_or(self.default_mode).cast_unsigned();
        self.payload.add(path, Content { data, mode, owner: None })
    }

    async fn add_object(&mut self, kind: SourceKind, files: &Files) -> Result<(), String> {
        let (noun, no_key) = match kind {
            SourceKind::Secret => ("secret", "references non-existent secret key"),
            SourceKind::ConfigMap => ("configmap", "configmap references non-existent config key"),
        };
        let key = Key::new(self.set_up.pod.namespace(), files.object_name());
        let data = match self.set_up.node.cache.find(kind, &key).await?.data()? {
            Some(data) => data,
            None if files.optional => return Ok(()),
            None => return Err(format!("{noun} {:?} not found", key.name)),
        };
        if files.items.is_empty() {
            return data.into_iter().try_for_each(|(key, value)| self.add_file(&key, None, value));
        }
        files.items.iter().try_for_each(|item| match data.get(&item.key) {
            Some(value) => self.add_file(&item.path, item.mode, value.clone()),
            None if files.optional => Ok(()),
            None => Err(format!("{no_key}: {}", item.key)),
        })
    }

    fn add_downward(&mut self, item: &Item) -> Result<(), String> {
        let value = match &item.resource_field_ref {
            Some(selector) => downward::resource(
                self.set_up.pod,
                &selector.container_name,
                &selector.resource,
                selector.divisor.as_ref(),
                &locked(&self.set_up.node.allocatable),
            ),
            None => downward::field(self.set_up.pod, &item.field_ref.field_path),
        };
        self.add_file(&item.path, item.mode, value?.into_bytes())
    }

    /// A token is hidden from other users when it is known who has to read it.
    async fn add_token(&mut self, source: &TokenSource) -> Result<(), String> {
        let status = self.set_up.token(source).await?;
        let data = status["token"].as_str().ok_or("the server sent no token")?.into();
        let owner = self.set_up.spec.only_user();
        let is_private = owner.is_some() || self.set_up.spec.fs_group().is_some();
        let mode = if is_private { 0o600 } else { self.default_mode.cast_unsigned() };
        self.payload.add(&source.path, Content { data, mode, owner })
    }
}

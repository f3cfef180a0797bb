//! Stages a CSI volume and publishes it for a pod.

use std::collections::BTreeMap;
use std::fs::File;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use kstore_agent_machinery::objects::volumes::Terms;
use kstore_agent_machinery::world::kinds::{Key, Watched as _};
use kstore_kubernetes_types::storage::CSIDriver;
use kstore_kubernetes_types::{json, record};
use serde_json::{Map, Value};

use super::driver::{Capability, Driver};
use super::ledger::{Record, VolumeData};
use super::{attachment, wire};
use crate::disk::ownership::FsGroup;
use crate::disk::{blocking, create_private, hashed_name};
use crate::persistent::Binding;
use crate::projection::cache::SourceKind;
use crate::set_up::{Place, Prepared, Refresh, SetUp, failed};
use crate::spec::{CsiSource, Reference, TokenSource};
use crate::usage::Meter;

/// Begins the attributes that the kubelet vouches for.
const RESERVED: &str = "csi.storage.k8s.io/";

record! {
    /// The spec of a CSIDriver.
    pub(crate) Needs {
        attach_required: Option<bool> = "attachRequired",
        pod_info_on_mount: bool = "podInfoOnMount",
        lifecycles: Option<Vec<String>> = "volumeLifecycleModes",
        fs_group_policy: String = "fsGroupPolicy",
        token_requests: Vec<TokenSource> = "tokenRequests",
        tokens_in_secrets: bool = "serviceAccountTokenInSecrets",
        requires_republish: bool = "requiresRepublish",
    }
}

impl SetUp<'_> {
    pub(crate) async fn inline_csi(
        &self,
        name: &str,
        mut source: CsiSource,
    ) -> Result<Prepared, String> {
        source.volume_handle = format!("csi-{}", hashed_name(&[self.pod.uid(), name].concat()));
        source.volume_attributes.retain(|key, _| !key.starts_with(RESERVED));
        if let Some(secret) = &mut source.node_publish_secret_ref {
            self.pod.namespace().clone_into(&mut secret.namespace);
        }
        let publication = Publication::begin(self, name, &source, None).await;
        publication.map_err(failed("MountVolume.SetUp", name))?.run().await
    }

    pub(crate) async fn persistent_csi(
        &self,
        binding: &Binding,
        source: &CsiSource,
    ) -> Result<Prepared, String> {
        let name = binding.volume.name();
        let publication = Publication::begin(self, name, source, Some(binding)).await;
        publication.map_err(failed("MountVolume.MountDevice", name))?.run().await
    }
}

/// One attempt to make a volume available to a pod.
pub(super) struct Publication<'a> {
    pub(super) set_up: &'a SetUp<'a>,
    pub(super) source: &'a CsiSource,
    pub(super) driver: Arc<Driver>,
    pub(super) record: Arc<Record>,
    /// `None` for an inline volume.
    binding: Option<&'a Binding>,
    needs: Needs,
}

impl<'a> Publication<'a> {
    /// Checks that the driver can serve the volume, and records that the pod uses it.
    async fn begin(
        set_up: &'a SetUp<'a>,
        name: &str,
        source: &'a CsiSource,
        binding: Option<&'a Binding>,
    ) -> Result<Self, String> {
        let node = set_up.node;
        let driver = node.csi.driver(&source.driver)?;
        let object: CSIDriver = node.find("", &source.driver).await?.unwrap_or_default();
        let needs: Needs = json::parse(&json::text(&object.spec)).map_err(|why| why.to_string())?;
        let lifecycle = if binding.is_some() { "Persistent" } else { "Ephemeral" }.to_owned();
        if !needs.lifecycles.as_ref().map_or(binding.is_some(), |all| all.contains(&lifecycle)) {
            return Err(format!(
                "volume mode {lifecycle:?} not supported by driver {}",
                driver.name
            ));
        }
        let terms = binding.map(Binding::terms).unwrap_or_default();
        let is_attachable = binding.is_some() && needs.attach_required != Some(false);
        let attachment =
            hashed_name(&[&*source.volume_handle, &source.driver, &node.name].concat());
        let data = VolumeData {
            name: name.to_owned(),
            driver: source.driver.clone(),
            handle: source.volume_handle.clone(),
            lifecycle,
            attachment: is_attachable.then(|| format!("csi-{attachment}")),
            mode: if terms.is_block { "Block" } else { "Filesystem" }.to_owned(),
            ..VolumeData::default()
        };
        let mut record = Record::new(&node.layout, set_up.pod.uid(), data)?;
        record.is_exclusive = terms.has_mode("ReadWriteOncePod");
        let record = node.csi.ledger.add(record)?;
        let record = blocking(move || record.save().map(|()| record)).await?;
        Ok(Self { set_up, source, driver, record, binding, needs })
    }

    async fn run(&self) -> Result<Prepared, String> {
        let Record { data, is_staged, is_published, .. } = &*self.record;
        let (staging, publishing) = if data.is_block() {
            ("MapVolume.SetUpDevice", "MapVolume.MapPodDevice")
        } else {
            ("MountVolume.MountDevice", "MountVolume.SetUp")
        };
        if self.needs.requires_republish || !is_published.load(Relaxed) {
            let attachment = attachment::wait(self.set_up.node, data).await;
            let attachment = attachment.map_err(failed("MountVolume.WaitForAttach", &data.name))?;
            let mut is_staged = is_staged.lock().await;
            if !*is_staged {
                self.stage(attachment.clone()).await.map_err(failed(staging, &data.name))?;
                *is_staged = true;
            }
            self.publish(attachment).await.map_err(failed(publishing, &data.name))?;
            is_published.store(true, Relaxed);
        }
        if let Some(binding) = self.resizable() {
            self.resize(binding).await;
        }
        Ok(self.prepared())
    }

    fn prepared(&self) -> Prepared {
        let place = if self.record.data.is_block() { Place::Device } else { Place::Host };
        let mut prepared = Prepared::new(place(self.record.target.clone()), Meter::None);
        prepared.read_only = self.is_read_only();
        if self.driver.can(Capability::Stats) {
            prepared.meter = Meter::Driver(Arc::clone(&self.record));
        }
        if self.needs.requires_republish || self.resizable().is_some() {
            prepared.refresh = Refresh::Periodically;
        }
        prepared
    }

    async fn stage(&self, attachment: BTreeMap<String, String>) -> Result<(), String> {
        let Some(staging_path) = self.staging_path() else { return Ok(()) };
        let request = wire::Stage {
            handle: self.source.volume_handle.clone(),
            attachment,
            staging_path,
            access: Some(self.access()),
            secrets: self.secrets(self.source.node_stage_secret_ref.as_ref()).await?,
            attributes: self.source.volume_attributes.clone(),
        };
        let directory = self.record.staging.clone();
        blocking(move || create_private(&directory)).await?;
        self.driver.stage(&request).await
    }

    async fn publish(&self, attachment: BTreeMap<String, String>) -> Result<(), String> {
        let mut request = wire::Publish {
            handle: self.source.volume_handle.clone(),
            attachment,
            staging_path: self.staging_path().unwrap_or_default(),
            path: self.record.target.display().to_string(),
            access: Some(self.access()),
            read_only: self.is_read_only(),
            secrets: self.secrets(self.source.node_publish_secret_ref.as_ref()).await?,
            attributes: self.source.volume_attributes.clone(),
        };
        if self.needs.pod_info_on_mount {
            request.attributes.extend(self.pod_info());
        }
        let mut tokens = Map::new();
        for source in &self.needs.token_requests {
            tokens.insert(source.audience.clone(), self.set_up.token(source).await?);
        }
        if !tokens.is_empty() {
            let place = if self.needs.tokens_in_secrets {
                &mut request.secrets
            } else {
                &mut request.attributes
            };
            place.insert(
                format!("{RESERVED}serviceAccount.tokens"),
                Value::from(tokens).to_string(),
            );
        }
        let record = Arc::clone(&self.record);
        blocking(move || create_private(&record.target.with_file_name(""))).await?;
        self.driver.publish(&request).await?;
        self.apply_fs_group().await
    }

    /// A persistent volume is changed once for each pod: a kubelet that restarts leaves a running program's files alone.
    async fn apply_fs_group(&self) -> Result<(), String> {
        let Some(group) = self.group_to_apply() else { return Ok(()) };
        let record = Arc::clone(&self.record);
        blocking(move || {
            let marker = record.directory.join("fs_group_applied");
            if record.data.is_inline() || !marker.exists() {
                group.apply(&record.target)?;
                File::create(marker)?;
            }
            Ok(())
        })
        .await
    }

    fn group_to_apply(&self) -> Option<FsGroup> {
        let terms = self.terms();
        let has_one_writer = self.binding.is_none()
            || terms.has_mode("ReadWriteOnce")
            || terms.has_mode("ReadWriteOncePod");
        let applies = match self.needs.fs_group_policy.as_str() {
            _ if terms.is_block
                || self.is_read_only()
                || self.driver.can(Capability::MountGroup) =>
            {
                false
            }
            "None" => false,
            "File" => true,
            _ => has_one_writer && !self.source.fs_type.is_empty(),
        };
        self.set_up.spec.fs_group().filter(|_| applies)
    }

    fn pod_info(&self) -> [(String, String); 5] {
        let SetUp { pod, spec, .. } = self.set_up;
        let info = [
            ("pod.name", pod.name()),
            ("pod.namespace", pod.namespace()),
            ("pod.uid", pod.uid()),
            ("serviceAccount.name", &spec.pod.service_account_name),
            ("ephemeral", if self.binding.is_some() { "false" } else { "true" }),
        ];
        info.map(|(key, value)| (format!("{RESERVED}{key}"), value.to_owned()))
    }

    pub(super) fn access(&self) -> wire::Access {
        let mode = Some(wire::Number { value: self.access_mode() as i64 });
        if self.record.data.is_block() {
            return wire::Access { block: Some(wire::Block {}), mount: None, mode };
        }
        let group = self.set_up.spec.fs_group().filter(|_| self.driver.can(Capability::MountGroup));
        let mount = wire::Mount {
            fs_type: self.source.fs_type.clone(),
            options: self
                .binding
                .map(|binding| binding.source.mount_options.clone())
                .unwrap_or_default(),
            group: group.map(|group| group.id.to_string()).unwrap_or_default(),
        };
        wire::Access { block: None, mount: Some(mount), mode }
    }

    fn access_mode(&self) -> AccessMode {
        match self.terms().access_modes.first().map(String::as_str) {
            Some("ReadOnlyMany") => AccessMode::MultiNodeReaderOnly,
            Some("ReadWriteMany") => AccessMode::MultiNodeMultiWriter,
            _ if !self.driver.can(Capability::SingleNodeMultiWriter) => {
                AccessMode::SingleNodeWriter
            }
            Some("ReadWriteOncePod") => AccessMode::SingleNodeSingleWriter,
            _ => AccessMode::SingleNodeMultiWriter,
        }
    }

    pub(super) async fn secrets(
        &self,
        reference: Option<&Reference>,
    ) -> Result<BTreeMap<String, String>, String> {
        let Some(reference) = reference else { return Ok(BTreeMap::new()) };
        let key = Key::new(&reference.namespace, &reference.name);
        let data = self.set_up.node.cache.find(SourceKind::Secret, &key).await?.data()?;
        let data = data.ok_or_else(|| format!("secret {key} not found"))?.into_iter();
        let text =
            |value| String::from_utf8(value).map_err(|_| format!("secret {key} is not UTF-8"));
        data.map(|(name, value)| Ok((name, text(value)?))).collect()
    }

    pub(super) fn staging_path(&self) -> Option<String> {
        let stages = self.binding.is_some() && self.driver.can(Capability::Stage);
        stages.then(|| self.record.staging.display().to_string())
    }

    fn resizable(&self) -> Option<&Binding> {
        self.binding.filter(|binding| !binding.read_only && self.driver.can(Capability::Expand))
    }

    fn terms(&self) -> Terms<'_> {
        self.binding.map(Binding::terms).unwrap_or_default()
    }

    fn is_read_only(&self) -> bool {
        self.binding.map_or(self.source.read_only, |binding| binding.read_only)
    }
}

/// With their numbers in CSI.
enum AccessMode {
    SingleNodeWriter = 1,
    MultiNodeReaderOnly = 3,
    MultiNodeMultiWriter = 5,
    SingleNodeSingleWriter = 6,
    SingleNodeMultiWriter = 7,
}

//! The fields of a pod that concern its volumes. Only a node reads them, so the shared types keep them as text.

use std::collections::{BTreeMap, BTreeSet};

use kstore_kubernetes_types::core::{Container, Pod};
use kstore_kubernetes_types::meta::Quantity;
use kstore_kubernetes_types::{Field, Rest, record};

use crate::disk::ownership::FsGroup;
use crate::projection::cache::SourceKind;

record! {
    pub(crate) PodFields {
        service_account_name: String = "serviceAccountName",
        security_context: SecurityContext = "securityContext",
        image_pull_secrets: Vec<Reference> = "imagePullSecrets",
        ephemeral_containers: Vec<Container> = "ephemeralContainers",
    }

    /// Of a pod or of a container.
    pub(crate) SecurityContext {
        run_as_user: Option<i32> = "runAsUser",
        fs_group: Option<i32> = "fsGroup",
        fs_group_change_policy: String = "fsGroupChangePolicy",
    }

    /// A secret or a config map.
    pub(crate) Reference {
        namespace: String = "namespace",
        name: String = "name",
    }

    pub(crate) ContainerFields {
        volume_mounts: Vec<VolumeMount> = "volumeMounts",
        volume_devices: Vec<VolumeDevice> = "volumeDevices",
        security_context: SecurityContext = "securityContext",
    }

    pub(crate) VolumeMount {
        name: String = "name",
        mount_path: String = "mountPath",
        read_only: bool = "readOnly",
        recursive_read_only: String = "recursiveReadOnly",
        mount_propagation: String = "mountPropagation",
        sub_path: String = "subPath",
        sub_path_expr: String = "subPathExpr",
    }

    pub(crate) VolumeDevice {
        name: String = "name",
        device_path: String = "devicePath",
    }

    /// The sources other than claims. Those that are not supported stay in `rest`.
    pub(crate) VolumeSource {
        empty_dir: Option<EmptyDir> = "emptyDir",
        host_path: Option<HostPath> = "hostPath",
        config_map: Option<Files> = "configMap",
        secret: Option<Files> = "secret",
        downward_api: Option<Files> = "downwardAPI",
        projected: Option<Projected> = "projected",
        image: Option<Image> = "image",
        csi: Option<CsiSource> = "csi",
    }

    pub(crate) EmptyDir {
        medium: String = "medium",
        size_limit: Option<Quantity> = "sizeLimit",
    }

    /// A `hostPath` source, or a `local` one.
    pub(crate) HostPath {
        path: String = "path",
        type_: String = "type",
    }

    pub(crate) Image {
        reference: String = "reference",
    }

    pub(crate) Projected {
        sources: Vec<Projection> = "sources",
        default_mode: Option<i32> = "defaultMode",
    }

    pub(crate) Projection {
        config_map: Option<Files> = "configMap",
        secret: Option<Files> = "secret",
        downward_api: Option<Files> = "downwardAPI",
        service_account_token: Option<TokenSource> = "serviceAccountToken",
    }

    /// Files from a config map, a secret or the downward API, as a volume or as a projection.
    pub(crate) Files {
        name: String = "name",
        secret_name: Option<String> = "secretName",
        items: Vec<Item> = "items",
        default_mode: Option<i32> = "defaultMode",
        optional: bool = "optional",
    }

    pub(crate) Item {
        path: String = "path",
        mode: Option<i32> = "mode",
        key: String = "key",
        field_ref: FieldSelector = "fieldRef",
        resource_field_ref: Option<ResourceSelector> = "resourceFieldRef",
    }

    pub(crate) FieldSelector {
        field_path: String = "fieldPath",
    }

    pub(crate) ResourceSelector {
        container_name: String = "containerName",
        resource: String = "resource",
        divisor: Option<Quantity> = "divisor",
    }

    /// A projected token, or one of a CSI driver's `tokenRequests`.
    pub(crate) TokenSource {
        audience: String = "audience",
        expiration_seconds: Option<i64> = "expirationSeconds",
        path: String = "path",
    }

    /// A CSI volume, inline or persistent.
    pub(crate) CsiSource {
        driver: String = "driver",
        volume_handle: String = "volumeHandle",
        read_only: bool = "readOnly",
        fs_type: String = "fsType",
        volume_attributes: BTreeMap<String, String> = "volumeAttributes",
        node_stage_secret_ref: Option<Reference> = "nodeStageSecretRef",
        node_publish_secret_ref: Option<Reference> = "nodePublishSecretRef",
        node_expand_secret_ref: Option<Reference> = "nodeExpandSecretRef",
    }
}

impl Files {
    /// The name of the secret or config map.
    pub(crate) fn object_name(&self) -> &str {
        self.secret_name.as_ref().unwrap_or(&self.name)
    }
}

/// Reads fields that the shared types keep as text.
pub(crate) fn parse<T: Field + Default>(rest: &Rest) -> Result<T, String> {
    rest.parse().map_err(|mismatch| mismatch.to_string())
}

/// A pod's spec as volumes see it.
#[derive(Debug)]
pub(crate) struct Spec {
    pub(crate) pod: PodFields,
    /// Containers of all three kinds, by name.
    pub(crate) containers: BTreeMap<String, ContainerFields>,
}

impl Spec {
    pub(crate) fn of(pod: &Pod) -> Result<Self, String> {
        let fields: PodFields = parse(&pod.spec.as_ref().ok_or("the pod has no spec")?.rest)?;
        let mut by_name = BTreeMap::new();
        for container in containers(pod).chain(&fields.ephemeral_containers) {
            by_name.insert(container.name.clone(), parse(&container.rest)?);
        }
        Ok(Self { pod: fields, containers: by_name })
    }

    /// The volumes that some container mounts.
    pub(crate) fn mounted(&self) -> impl Iterator<Item = &str> {
        let mounts = self.containers.values().flat_map(|container| &container.volume_mounts);
        mounts.map(|mount| mount.name.as_str())
    }

    /// The volumes that some container has as a device.
    pub(crate) fn mapped(&self) -> impl Iterator<Item = &str> {
        let devices = self.containers.values().flat_map(|container| &container.volume_devices);
        devices.map(|device| device.name.as_str())
    }

    pub(crate) fn fs_group(&self) -> Option<FsGroup> {
        let context = &self.pod.security_context;
        Some(FsGroup {
            id: context.fs_group?.try_into().ok()?,
            only_on_root_mismatch: context.fs_group_change_policy == "OnRootMismatch",
        })
    }

    /// The user of all containers, if they name the same.
    pub(crate) fn only_user(&self) -> Option<u32> {
        let default = self.pod.security_context.run_as_user;
        let mut users = self
            .containers
            .values()
            .map(|container| container.security_context.run_as_user.or(default));
        let first = users.next()??;
        users.all(|user| user == Some(first)).then_some(first)?.try_into().ok()
    }

    /// The secrets and config maps that are named for environments and for pulling images.
    pub(crate) fn sources_outside_volumes(&self) -> BTreeSet<(SourceKind, String)> {
        const PLACES: [(SourceKind, &str, &str); 4] = [
            (SourceKind::Secret, "env", "/valueFrom/secretKeyRef/name"),
            (SourceKind::Secret, "envFrom", "/secretRef/name"),
            (SourceKind::ConfigMap, "env", "/valueFrom/configMapKeyRef/name"),
            (SourceKind::ConfigMap, "envFrom", "/configMapRef/name"),
        ];
        let for_images = self.pod.image_pull_secrets.iter();
        let mut sources: BTreeSet<_> =
            for_images.map(|secret| (SourceKind::Secret, secret.name.clone())).collect();
        for container in self.containers.values().map(|container| container.rest.value()) {
            for (kind, list, pointer) in PLACES {
                let entries = container[list].as_array().into_iter().flatten();
                let names = entries.filter_map(|entry| entry.pointer(pointer)?.as_str());
                sources.extend(names.map(|name| (kind, name.to_owned())));
            }
        }
        sources
    }
}

/// The init containers and the regular ones.
pub(crate) fn containers(pod: &Pod) -> impl Iterator<Item = &Container> {
    pod.spec.iter().flat_map(|spec| spec.init_containers.iter().flatten().chain(&spec.containers))
}

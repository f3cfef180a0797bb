//! Volumes of pods, persistent volumes and their claims.

use std::collections::BTreeMap;

use super::{NodeSelector, ObjectReference, ResourceRequirements};
use crate::meta::{LabelSelector, ObjectMeta, Quantity};
use crate::record::{object, record};

object! {
    /// A request for storage.
    PersistentVolumeClaim in "" "v1", "persistentvolumeclaims" {
        spec: Option<PersistentVolumeClaimSpec> = "spec",
        status: Option<PersistentVolumeClaimStatus> = "status",
    }

    /// A piece of storage.
    PersistentVolume in "" "v1", "persistentvolumes" {
        spec: Option<PersistentVolumeSpec> = "spec",
        status: Option<PersistentVolumeStatus> = "status",
    }
}

record! {
    /// A volume of a pod. Nearly every pod has a projected one, so other sources are boxed.
    Volume {
        name: String = "name",
        persistent_volume_claim: Option<Box<PersistentVolumeClaimVolumeSource>>
            = "persistentVolumeClaim",
        ephemeral: Option<Box<EphemeralVolumeSource>> = "ephemeral",
    }

    /// A claim in the pod's namespace.
    PersistentVolumeClaimVolumeSource {
        claim_name: String = "claimName",
        read_only: Option<bool> = "readOnly",
    }

    /// A claim that is created for a pod and deleted with it.
    EphemeralVolumeSource {
        volume_claim_template: Option<PersistentVolumeClaimTemplate> = "volumeClaimTemplate",
    }

    /// What the claim of an ephemeral volume is made from.
    PersistentVolumeClaimTemplate {
        metadata: Option<ObjectMeta> = "metadata",
        spec: PersistentVolumeClaimSpec = "spec",
    }

    /// The storage that a claim requests.
    PersistentVolumeClaimSpec {
        access_modes: Option<Vec<String>> = "accessModes",
        selector: Option<LabelSelector> = "selector",
        resources: Option<ResourceRequirements> = "resources",
        volume_name: Option<String> = "volumeName",
        storage_class_name: Option<String> = "storageClassName",
        volume_mode: Option<String> = "volumeMode",
        volume_attributes_class_name: Option<String> = "volumeAttributesClassName",
    }

    /// The storage that a claim was given.
    PersistentVolumeClaimStatus {
        phase: Option<String> = "phase",
        access_modes: Option<Vec<String>> = "accessModes",
        capacity: Option<BTreeMap<String, Quantity>> = "capacity",
        current_volume_attributes_class_name: Option<String> = "currentVolumeAttributesClassName",
        modify_volume_status: Option<ModifyVolumeStatus> = "modifyVolumeStatus",
    }

    /// The attributes class that a volume is being changed to.
    ModifyVolumeStatus {
        target_volume_attributes_class_name: Option<String> = "targetVolumeAttributesClassName",
    }

    /// What a persistent volume offers, where, and to which claim.
    PersistentVolumeSpec {
        capacity: Option<BTreeMap<String, Quantity>> = "capacity",
        csi: Option<CSIPersistentVolumeSource> = "csi",
        access_modes: Option<Vec<String>> = "accessModes",
        claim_ref: Option<ObjectReference> = "claimRef",
        persistent_volume_reclaim_policy: Option<String> = "persistentVolumeReclaimPolicy",
        storage_class_name: Option<String> = "storageClassName",
        volume_mode: Option<String> = "volumeMode",
        node_affinity: Option<VolumeNodeAffinity> = "nodeAffinity",
        volume_attributes_class_name: Option<String> = "volumeAttributesClassName",
    }

    /// A volume of a CSI driver.
    CSIPersistentVolumeSource {
        driver: String = "driver",
        volume_handle: String = "volumeHandle",
    }

    /// The nodes that can reach a volume.
    VolumeNodeAffinity {
        required: Option<NodeSelector> = "required",
    }

    /// Whether a volume is available, bound, released or failed.
    PersistentVolumeStatus {
        phase: Option<String> = "phase",
        message: Option<String> = "message",
    }

    /// A volume that is attached to a node.
    AttachedVolume {
        name: String = "name",
        device_path: String = "devicePath",
    }
}

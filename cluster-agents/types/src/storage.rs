//! Group `storage.k8s.io`: storage classes and CSI drivers.

use crate::meta::{LabelSelector, Quantity};
use crate::record::{object, record};

object! {
    /// Who provisions the volumes of a class, when and where.
    StorageClass in "storage.k8s.io" "v1", "storageclasses" {
        provisioner: String = "provisioner",
        volume_binding_mode: Option<String> = "volumeBindingMode",
        allowed_topologies: Option<Vec<TopologySelectorTerm>> = "allowedTopologies",
    }

    /// What can be changed about a volume while it is used.
    VolumeAttributesClass in "storage.k8s.io" "v1", "volumeattributesclasses" {}

    /// Asks a CSI driver to attach a volume to a node.
    VolumeAttachment in "storage.k8s.io" "v1", "volumeattachments" {
        spec: VolumeAttachmentSpec = "spec",
        status: Option<VolumeAttachmentStatus> = "status",
    }

    /// The capabilities of a CSI driver.
    CSIDriver in "storage.k8s.io" "v1", "csidrivers" {
        spec: CSIDriverSpec = "spec",
    }

    /// The CSI drivers on the node of the same name.
    CSINode in "storage.k8s.io" "v1", "csinodes" {
        spec: CSINodeSpec = "spec",
    }

    /// How much a class can provision for some nodes.
    CSIStorageCapacity in "storage.k8s.io" "v1", "csistoragecapacities" {
        node_topology: Option<LabelSelector> = "nodeTopology",
        storage_class_name: String = "storageClassName",
        capacity: Option<Quantity> = "capacity",
        maximum_volume_size: Option<Quantity> = "maximumVolumeSize",
    }
}

record! {
    /// Selects the nodes that meet all of its requirements.
    TopologySelectorTerm {
        match_label_expressions: Option<Vec<TopologySelectorLabelRequirement>>
            = "matchLabelExpressions",
    }

    /// The values that a label may have.
    TopologySelectorLabelRequirement {
        key: String = "key",
        values: Vec<String> = "values",
    }

    /// Which volume is attached to which node.
    VolumeAttachmentSpec {
        attacher: String = "attacher",
        source: VolumeAttachmentSource = "source",
        node_name: String = "nodeName",
    }

    /// The volume of an attachment.
    VolumeAttachmentSource {
        persistent_volume_name: Option<String> = "persistentVolumeName",
    }

    /// What the attacher reports.
    VolumeAttachmentStatus {
        attached: bool = "attached",
        attach_error: Option<VolumeError> = "attachError",
        detach_error: Option<VolumeError> = "detachError",
    }

    /// Why attaching or detaching failed.
    VolumeError {
        message: Option<String> = "message",
    }

    /// What a CSI driver needs and supports.
    CSIDriverSpec {
        attach_required: Option<bool> = "attachRequired",
        storage_capacity: Option<bool> = "storageCapacity",
        selinux_mount: Option<bool> = "seLinuxMount",
    }

    /// The drivers of a node.
    CSINodeSpec {
        drivers: Vec<CSINodeDriver> = "drivers",
    }

    /// One driver on a node.
    CSINodeDriver {
        name: String = "name",
        allocatable: Option<VolumeNodeResources> = "allocatable",
    }

    /// How many volumes of a driver a node can use.
    VolumeNodeResources {
        count: Option<i32> = "count",
    }
}

/// What the folder provisioner and kubelets agree on.
pub mod folders {
    /// The provisioner of the storage class, and the CSI driver of its volumes, which is built into the kubelet.
    pub const DRIVER: &str = "folders.kstore.local";
    /// The volume attribute that names the node with the folder.
    pub const NODE_ATTRIBUTE: &str = "node";
    /// Followed by the name of a folder, an annotation of its Node.
    pub const PREFIX: &str = "folders.kstore.local/";
    /// The value by which the provisioner asks for the folder's deletion.
    pub const DELETE: &str = "delete";
    /// The value by which the kubelet answers.
    pub const DELETED: &str = "deleted";
}

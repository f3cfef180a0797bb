//! The in-tree volume plugins that CSI drivers have replaced.

use kstore_agent_machinery::objects::volumes;
use kstore_kubernetes_types::core::PersistentVolume;
use kstore_kubernetes_types::meta::ObjectMeta;

/// Annotates a claim or a volume with the driver that is responsible for it now.
pub(super) const MIGRATED_TO: &str = "pv.kubernetes.io/migrated-to";

/// The field of the volume source, the plugin, and the driver.
const MIGRATED: [(&str, &str, &str); 7] = [
    ("awsElasticBlockStore", "kubernetes.io/aws-ebs", "ebs.csi.aws.com"),
    ("azureDisk", "kubernetes.io/azure-disk", "disk.csi.azure.com"),
    ("azureFile", "kubernetes.io/azure-file", "file.csi.azure.com"),
    ("cinder", "kubernetes.io/cinder", "cinder.csi.openstack.org"),
    ("gcePersistentDisk", "kubernetes.io/gce-pd", "pd.csi.storage.gke.io"),
    ("portworxVolume", "kubernetes.io/portworx-volume", "pxd.portworx.com"),
    ("vsphereVolume", "kubernetes.io/vsphere-volume", "csi.vsphere.vmware.com"),
];

/// The driver that replaces a plugin.
pub(super) fn driver(plugin: &str) -> Option<&'static str> {
    MIGRATED.iter().find(|(_, name, _)| *name == plugin).map(|(.., driver)| *driver)
}

/// The plugin of a volume and its driver, if it has been replaced.
pub(super) fn of_volume(volume: &PersistentVolume) -> Option<(&'static str, &'static str)> {
    let sources = super::sources(volume);
    let found = MIGRATED.iter().find(|(field, ..)| sources.get(field).is_some());
    found.map(|(_, plugin, driver)| (*plugin, *driver))
}

/// Metadata with the [`MIGRATED_TO`] that fits its provisioner.
pub(super) fn annotated(metadata: &ObjectMeta, provisioner: &str) -> ObjectMeta {
    let mut metadata = metadata.clone();
    if let Some(driver) = driver(provisioner) {
        volumes::annotate(&mut metadata, MIGRATED_TO, driver);
    } else if let Some(annotations) = &mut metadata.annotations {
        annotations.remove(MIGRATED_TO);
    }
    metadata
}

//! What persistent volume claims and resource claims use of a quota.

use serde_json::Value;

use crate::amounts::{Amounts, add, count, raise, read};
use crate::object::{self, Object, objects};

/// Stands between a storage class and what is limited for it.
pub(super) const STORAGE_CLASS: &str = ".storageclass.storage.k8s.io/";

/// Follows a device class whose devices are limited.
pub const DEVICES_OF_CLASS: &str = ".deviceclass.resource.k8s.io/devices";

/// A request for all devices counts as the largest allocation that there can be.
const ALL_DEVICES: usize = 32;

pub(super) fn of_volume_claim(claim: &Object) -> Amounts {
    let size = |path: &[&str]| object::at(claim, path).and_then(read);
    let requested = size(&["spec", "resources", "requests", "storage"]);
    let size = size(&["status", "allocatedResources", "storage"]).max(requested);
    let mut usage = Amounts::from([("persistentvolumeclaims".to_owned(), count(1))]);
    usage.extend(size.map(|size| ("requests.storage".to_owned(), size)));
    let annotation = ["metadata", "annotations", "volume.beta.kubernetes.io/storage-class"];
    let class = object::at(claim, &annotation).and_then(Value::as_str);
    let class = class.unwrap_or(object::text(claim, &["spec", "storageClassName"]));
    if !class.is_empty() {
        for (name, amount) in usage.clone() {
            usage.insert(format!("{class}{STORAGE_CLASS}{name}"), amount);
        }
    }
    usage
}

/// The volume attributes classes that a claim asks for, has, or is being moved to.
pub(super) fn attributes_classes(claim: &Object) -> [&str; 3] {
    [
        object::text(claim, &["spec", "volumeAttributesClassName"]),
        object::text(claim, &["status", "currentVolumeAttributesClassName"]),
        object::text(claim, &["status", "modifyVolumeStatus", "targetVolumeAttributesClassName"]),
    ]
}

/// Of the alternatives of a request, the largest one of each class counts.
pub(super) fn of_resource_claim(claim: &Object) -> Amounts {
    let mut usage = Amounts::new();
    for request in objects(claim, &["spec", "devices", "requests"]) {
        let mut most = Amounts::new();
        for choice in
            objects(request, &["firstAvailable"]).chain(object::map(request, &["exactly"]))
        {
            let devices = match object::text(choice, &["allocationMode"]) {
                "All" => ALL_DEVICES,
                _ => usize::try_from(object::number(choice, &["count"]).unwrap_or(1)).unwrap_or(0),
            };
            let name = format!("{}{DEVICES_OF_CLASS}", object::text(choice, &["deviceClassName"]));
            raise(&mut most, &Amounts::from([(name, count(devices))]));
        }
        add(&mut usage, &most);
    }
    usage
}

//! Controllers of volumes and their claims.

pub(crate) mod protection;

use crate::catalogue::Entry;

pub(crate) const CONTROLLERS: &[Entry] = &[
    Entry::new("persistentvolumeclaim-protection-controller", |_| {
        Ok(vec![protection::of_claims()])
    })
    .alias("pvc-protection")
    .account("pvc-protection-controller"),
    Entry::new("persistentvolume-protection-controller", |_| Ok(vec![protection::of_volumes()]))
        .alias("pv-protection")
        .account("pv-protection-controller"),
    Entry::new("volumeattributesclass-protection-controller", |_| {
        Ok(vec![protection::of_classes()])
    })
    .account("volumeattributesclass-protection-controller"),
];

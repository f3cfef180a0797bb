//! Controllers of endpoints and service addresses.

pub(crate) mod endpoints;
pub(crate) mod endpointslice;

use crate::catalogue::Entry;

pub(crate) const CONTROLLERS: &[Entry] = &[
    Entry::new("endpoints-controller", |_| Ok(vec![endpoints::controller()]))
        .alias("endpoint")
        .account("endpoint-controller"),
    Entry::new("endpointslice-controller", |_| Ok(vec![endpointslice::controller()]))
        .alias("endpointslice")
        .account("endpointslice-controller"),
];

//! Controllers of endpoints and service addresses.

mod endpoints;
mod endpointslice;
mod mirroring;
mod service_cidr;
mod services;
mod slices;
mod subsets;
#[cfg(test)]
mod tests;

use crate::catalogue::Entry;

pub(crate) const CONTROLLERS: &[Entry] = &[
    Entry::new("endpoints-controller", |_| Ok(vec![endpoints::controller()]))
        .alias("endpoint")
        .account("endpoint-controller"),
    Entry::new("endpointslice-controller", |options| {
        Ok(vec![endpointslice::controller(slice_capacity(options.endpoints_per_slice)?)])
    })
    .alias("endpointslice")
    .account("endpointslice-controller"),
    Entry::new("endpointslice-mirroring-controller", |options| {
        Ok(vec![mirroring::controller(slice_capacity(options.mirrored_per_subset)?)])
    })
    .alias("endpointslicemirroring")
    .account("endpointslicemirroring-controller"),
    Entry::new("service-cidr-controller", |_| Ok(vec![service_cidr::controller()]))
        .account("service-cidrs-controller"),
];

fn slice_capacity(endpoints: usize) -> Result<usize, String> {
    match endpoints {
        1..=1000 => Ok(endpoints),
        _ => Err(format!("a slice holds 1 to 1000 endpoints, not {endpoints}")),
    }
}

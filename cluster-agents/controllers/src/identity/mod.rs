//! Controllers of service accounts, tokens and certificates.

pub(crate) mod root_ca;
pub(crate) mod serviceaccount;

use crate::catalogue::Entry;

pub(crate) const CONTROLLERS: &[Entry] = &[
    Entry::new("serviceaccount-controller", |_| Ok(vec![serviceaccount::controller()]))
        .alias("serviceaccount")
        .account("service-account-controller"),
    Entry::new("root-ca-certificate-publisher-controller", |options| {
        Ok(options.root_ca.iter().cloned().map(root_ca::controller).collect())
    })
    .alias("root-ca-cert-publisher")
    .account("root-ca-cert-publisher"),
];

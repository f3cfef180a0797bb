//! Controllers of service accounts, tokens and certificates.

mod bootstrap;
mod certificates;
mod legacy_tokens;
pub(crate) mod root_ca;
mod secrets;
pub(crate) mod serviceaccount;
mod tokens;

use kstore_agent_machinery::Keys;
use kstore_agent_machinery::world::kinds::Key;
use kstore_agent_machinery::world::{Change, World};

pub use certificates::signers::Signer;

use crate::catalogue::Entry;
use certificates::{approving, cleaner, signing};

pub(crate) const CONTROLLERS: &[Entry] = &[
    Entry::new("serviceaccount-controller", |_| Ok(vec![serviceaccount::controller()]))
        .alias("serviceaccount")
        .account("service-account-controller"),
    Entry::new("root-ca-certificate-publisher-controller", |options| {
        Ok(options.root_ca.iter().cloned().map(root_ca::controller).collect())
    })
    .alias("root-ca-cert-publisher")
    .account("root-ca-cert-publisher"),
    Entry::new("serviceaccount-token-controller", |options| {
        Ok(Vec::from_iter(tokens::controller(options)))
    })
    .alias("serviceaccount-token"),
    Entry::new("legacy-serviceaccount-token-cleaner-controller", |options| {
        if options.legacy_token_clean_up_period.is_zero() {
            return Err("the clean-up period must be positive".to_owned());
        }
        Ok(vec![legacy_tokens::controller(options.legacy_token_clean_up_period)])
    })
    .alias("legacy-service-account-token-cleaner")
    .account("legacy-service-account-token-cleaner"),
    Entry::new("certificatesigningrequest-signing-controller", |options| {
        signing::controller(options).map(Vec::from_iter)
    })
    .alias("csrsigning")
    .account("certificate-controller"),
    Entry::new("certificatesigningrequest-approving-controller", |_| {
        Ok(vec![approving::controller()])
    })
    .alias("csrapproving")
    .account("certificate-controller"),
    Entry::new("certificatesigningrequest-cleaner-controller", |_| Ok(vec![cleaner::controller()]))
        .alias("csrcleaner")
        .account("certificate-controller"),
    Entry::new("bootstrap-signer-controller", |_| Ok(vec![bootstrap::signer()]))
        .alias("bootstrapsigner")
        .account("bootstrap-signer")
        .off_by_default(),
    Entry::new("token-cleaner-controller", |_| Ok(vec![bootstrap::cleaner()]))
        .alias("tokencleaner")
        .account("token-cleaner")
        .off_by_default(),
];

/// The keys of a controller that watches one kind and decides about each object by itself.
fn own_key(_: &World, change: &Change, out: &mut Keys) {
    out.extend(change.either().map(|object| Key::of(object.meta())));
}

#[cfg(test)]
mod tests;

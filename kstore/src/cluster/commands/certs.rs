//! `kstore certs`: shows and renews a machine's certificates, and uploads the authorities for a new control plane.

use clap::Subcommand;
use kstore_objects::schema::time;
use kstore_pki::Certificate;

use crate::cluster::certificates::{self, CLUSTER_CA, LEAVES, Leaf, STORE_CA};
use crate::cluster::directory::{Directory, KUBELET_CONF, PKI};
use crate::cluster::machine::identity;
use crate::cluster::state::State;
use crate::cluster::text::{remaining, say, table};
use crate::cluster::uploaded_certs::{self, CertificateKey};
use crate::cluster::{block_on, now};

const ABOUT: &str = "\
The certificates of a machine that kstore init or kstore join has made. They last a year. A node
rotates its own; a control plane renews the others when it starts in their last three months.";

#[derive(Subcommand)]
#[command(before_help = ABOUT, after_help = "kstore certs check-expiration")]
pub(super) enum CertsCommand {
    /// show when they expire
    #[command(after_help = "kstore certs check-expiration")]
    CheckExpiration(Directory),
    /// renew one certificate of a control plane, or all
    #[command(after_help = "kstore certs renew all")]
    Renew {
        #[arg(value_name = "NAME|all")]
        name: String,
        #[command(flatten)]
        directory: Directory,
    },
    /// let control planes join for two hours; prints their --certificate-key
    #[command(after_help = "kstore certs upload")]
    Upload(Directory),
    /// print a random key for kstore init --certificate-key
    #[command(after_help = "kstore certs certificate-key")]
    CertificateKey,
}

impl CertsCommand {
    pub(super) fn run(self) -> Result<(), String> {
        match self {
            Self::CheckExpiration(directory) => say(&expirations(&directory)?),
            Self::Renew { name, directory } => renew(&directory, &name)?,
            Self::Upload(directory) => say(&format!("{}\n", upload(&directory)?)),
            Self::CertificateKey => say(&format!("{}\n", CertificateKey::generate())),
        }
        Ok(())
    }
}

fn expirations(directory: &Directory) -> Result<String, String> {
    let state = State::load(directory)?;
    let (leaves, authorities): (&[Leaf], &[&str]) = match state.control_plane {
        Some(_) => (LEAVES, &[CLUSTER_CA, STORE_CA]),
        None => (&[], &[CLUSTER_CA]),
    };
    let mut issued = vec!["CERTIFICATE\tEXPIRES\tRESIDUAL TIME\tCERTIFICATE AUTHORITY".to_owned()];
    issued.extend(leaves.iter().map(|leaf| row(&leaf.name(), leaf.read(directory), leaf.issuer())));
    issued.push(row(KUBELET_CONF, identity(directory, &state).certificate(), CLUSTER_CA));
    let mut issuers = vec!["CERTIFICATE AUTHORITY\tEXPIRES\tRESIDUAL TIME".to_owned()];
    for stem in authorities {
        let text = directory.find(&format!("{PKI}/{stem}.crt"))?;
        issuers.push(row(stem, text.as_deref().and_then(certificates::parse), ""));
    }
    Ok(format!("{}\n{}", table(&issued), table(&issuers)))
}

fn row(name: &str, certificate: Option<Certificate>, issuer: &str) -> String {
    let [name, issuer] = [name, issuer].map(|stem| stem.replace('/', "-"));
    let Some(Certificate { not_after, .. }) = certificate else {
        return format!("!MISSING! {name}");
    };
    let expires = time::format(not_after).unwrap_or_default();
    format!("{name}\t{expires}\t{}\t{issuer}", remaining(not_after - now()))
}

fn renew(directory: &Directory, name: &str) -> Result<(), String> {
    let state = State::load(directory)?;
    state.plane()?;
    let chosen: Vec<&Leaf> =
        LEAVES.iter().filter(|leaf| name == "all" || name == leaf.name()).collect();
    if chosen.is_empty() {
        let names: Vec<String> = LEAVES.iter().map(Leaf::name).collect();
        return Err(format!("{name:?} is none of all, {}", names.join(", ")));
    }
    for leaf in chosen {
        leaf.renew(directory, &state)?;
        say(&format!("certificate {} renewed\n", leaf.name()));
    }
    say("The API server takes a new certificate when kstore is started again.\n");
    Ok(())
}

fn upload(directory: &Directory) -> Result<CertificateKey, String> {
    let admin = certificates::super_admin(directory, &State::load(directory)?.plane()?.api_url())?;
    let key = CertificateKey::generate();
    block_on(uploaded_certs::upload(&admin, directory, &key))?;
    Ok(key)
}

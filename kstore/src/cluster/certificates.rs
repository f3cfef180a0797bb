//! The authorities of a control plane, and the certificates that it issues to itself.

use kstore_kubernetes_client::{Client, Config};
use kstore_pki::kubeconfig::Kubeconfig;
use kstore_pki::{
    Authority, Certificate, Pair, PkiError, SigningKey, SigningRequest, SubjectNames, pem,
};

use super::directory::{ADMIN_CONF, Directory, PKI, SUPER_ADMIN_CONF};
use super::machine::identity;
use super::state::State;
use super::{kubeconfig, now, rbac};
use crate::kubernetes::config_of;

pub(super) const CLUSTER_CA: &str = "ca";
pub(super) const STORE_CA: &str = "etcd/ca";
pub(super) const STORE_CLIENT: &str = "etcd/healthcheck-client";

const SUPER_ADMIN: &str = "kubernetes-super-admin";
const MASTERS: &str = "system:masters";

/// Seconds for which a member's certificate is valid before and after it is issued.
const CLOCK_SKEW: i64 = 300;
const LIFETIME: i64 = 365 * 86_400;

/// A certificate that an authority signs.
#[derive(Debug)]
pub(super) struct Leaf {
    /// The name of its kubeconfig, or else the stem of its files in `pki`.
    file: &'static str,
    subject: Subject,
}

#[derive(Debug, Clone, Copy)]
enum Subject {
    Administrator { user: &'static str, group: &'static str },
    ApiServer,
    Member,
    StoreClient,
}

pub(super) const LEAVES: &[Leaf] = &[
    Leaf {
        file: ADMIN_CONF,
        subject: Subject::Administrator { user: "kubernetes-admin", group: rbac::ADMINS },
    },
    Leaf { file: "apiserver", subject: Subject::ApiServer },
    Leaf { file: STORE_CLIENT, subject: Subject::StoreClient },
    Leaf { file: "etcd/peer", subject: Subject::Member },
    Leaf { file: "etcd/server", subject: Subject::Member },
    Leaf {
        file: SUPER_ADMIN_CONF,
        subject: Subject::Administrator { user: SUPER_ADMIN, group: MASTERS },
    },
];

impl Leaf {
    /// What `kstore certs` calls it.
    pub(super) fn name(&self) -> String {
        self.file.replace('/', "-")
    }

    pub(super) fn issuer(&self) -> &'static str {
        match self.subject {
            Subject::Administrator { .. } | Subject::ApiServer => CLUSTER_CA,
            Subject::Member | Subject::StoreClient => STORE_CA,
        }
    }

    /// `None` if it is missing or damaged, or if a renewal was interrupted between its two files.
    pub(super) fn read(&self, directory: &Directory) -> Option<Certificate> {
        let pair = if let Subject::Administrator { .. } = self.subject {
            let (certificate, key) = config_of(&directory.path(self.file)).ok()?.identity?;
            Pair { certificate, key }
        } else {
            directory.read_pair(self.file).ok()?
        };
        matching(pair)
    }

    /// Replaces it and its key.
    pub(super) fn renew(&self, directory: &Directory, state: &State) -> Result<(), String> {
        let authority = authority(directory, self.issuer())?;
        let issued = match self.subject {
            Subject::Administrator { user, group } => authority.client(user, &[group], now()),
            Subject::ApiServer => authority.serving(&api_server_names(state)?, now()),
            Subject::Member => issue_to_member(&authority, &state.name, &member_names(state)?),
            Subject::StoreClient => authority.client("kube-etcd-healthcheck-client", &[], now()),
        };
        let pair = issued.map_err(|why| format!("issue {}: {why}", self.name()))?;
        let Subject::Administrator { user, .. } = self.subject else {
            return directory.write_pair(self.file, &pair);
        };
        let (server, authority) = (&state.public_url()?, &authority.pair().certificate);
        let kubeconfig =
            Kubeconfig { cluster: "kubernetes", user, server, authority, client: &pair };
        directory.write(self.file, &kubeconfig.to_yaml())
    }
}

/// The first certificate in a PEM text.
pub(super) fn parse(text: &str) -> Option<Certificate> {
    Certificate::parse(&pem::certificate(text)?)
}

/// The certificate of a pair, if the key belongs to it.
pub(super) fn matching(pair: Pair) -> Option<Certificate> {
    parse(&Authority::load(pair).ok()?.pair().certificate)
}

/// Creates both authorities and the key for service accounts, except those that the operator has provided.
pub(super) fn create_authorities(directory: &Directory) -> Result<(), String> {
    for (stem, name) in [(CLUSTER_CA, "kubernetes"), (STORE_CA, "etcd-ca")] {
        if directory.find(&format!("{PKI}/{stem}.crt"))?.is_none() {
            let created = Authority::create_named(name, now()).map_err(|why| why.to_string())?;
            directory.write_pair(stem, created.pair())?;
        }
    }
    let key_of =
        |stem| directory.read_pair(stem).map(|pair| matching(pair).map(|it| it.public_key_info));
    if key_of(CLUSTER_CA)?.zip(key_of(STORE_CA)?).is_some_and(|(cluster, store)| cluster == store) {
        return Err(
            "pki/etcd/ca must differ from pki/ca, or every node could read the store".to_owned()
        );
    }
    let account_key = format!("{PKI}/sa.key");
    if directory.find(&account_key)?.is_none() {
        directory.write(&account_key, &SigningKey::generate().map_err(|why| why.to_string())?)?;
    }
    Ok(())
}

/// Issues all certificates of a new control plane, whatever an interrupted attempt has left.
pub(super) fn issue_all(directory: &Directory, state: &State) -> Result<(), String> {
    LEAVES.iter().try_for_each(|leaf| leaf.renew(directory, state))?;
    issue_to_node(directory, state)
}

/// Issues the certificates that are missing, or in the last quarter of their lives.
pub(super) fn renew_due(directory: &Directory, state: &State) -> Result<(), String> {
    let is_due = |leaf: &&Leaf| leaf.read(directory).is_none_or(|it| it.is_due(now()));
    LEAVES.iter().filter(is_due).try_for_each(|leaf| leaf.renew(directory, state))?;
    if identity(directory, state).is_valid() { Ok(()) } else { issue_to_node(directory, state) }
}

fn issue_to_node(directory: &Directory, state: &State) -> Result<(), String> {
    identity(directory, state).issue(&authority(directory, CLUSTER_CA)?, &state.plane()?.api_url())
}

fn authority(directory: &Directory, stem: &str) -> Result<Authority, String> {
    Authority::load(directory.read_pair(stem)?)
        .map_err(|why| format!("{directory}/{PKI}/{stem}.crt: {why}"))
}

/// A client that may do everything, with a certificate that is never written down.
pub(super) fn super_admin(directory: &Directory, server: &str) -> Result<Client, String> {
    let authority = authority(directory, CLUSTER_CA)?;
    let pair = authority.client(SUPER_ADMIN, &[MASTERS], now()).map_err(|why| why.to_string())?;
    let cluster = kubeconfig::anonymous(server, &authority.pair().certificate);
    Client::new(&Config { identity: Some((pair.certificate, pair.key)), ..cluster })
}

fn api_server_names(state: &State) -> Result<SubjectNames, String> {
    let cluster = &state.cluster;
    let mut names = SubjectNames::of_api_server(cluster.service_address(1)?.into());
    names.add(&state.name);
    names.add(&state.plane()?.address.to_string());
    if let Some(endpoint) = &cluster.control_plane_endpoint {
        names.add(endpoint.host().trim_matches(['[', ']']));
    }
    for name in &cluster.apiserver_cert_extra_sans {
        names.add(name);
    }
    Ok(names)
}

fn member_names(state: &State) -> Result<SubjectNames, String> {
    Ok(SubjectNames {
        dns: vec![state.name.clone()],
        addresses: vec![state.plane()?.address.into()],
    })
}

/// A member both serves and calls with its certificate.
fn issue_to_member(
    authority: &Authority,
    name: &str,
    names: &SubjectNames,
) -> Result<Pair, PkiError> {
    let (request, key) = SigningRequest::create(name, &[], names)?;
    let request = SigningRequest::parse(&request).expect("a request of our own is well-formed");
    let usages = ["digital signature", "server auth", "client auth"].map(str::to_owned);
    let certificate = authority.grant(&request, &usages, now() - CLOCK_SKEW..=now() + LIFETIME)?;
    Ok(Pair { certificate, key })
}

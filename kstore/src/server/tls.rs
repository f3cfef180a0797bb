//! TLS of a member: the certificates that it makes for itself, and how it calls other members.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use kstore_etcd_api::urls::MemberUrl;
use kstore_etcd_api::{Allowed, Protocol, TlsOptions, TlsVersion, verifier_of_servers};
use kstore_host::Clock;
use kstore_host::os::SYSTEM_AUTHORITIES;
use kstore_host::{Disk, read_file};
use kstore_kubernetes_client::TrustAnyone;
use kstore_pki::SubjectNames;
use kstore_raft::peer::tonic_net::Secure;
use rustls::client::danger::ServerCertVerifier;
use rustls::pki_types::ServerName;
use tonic::transport::{ClientTlsConfig, Endpoint, Identity};

use super::config::Config;
use super::flags::Given;
use crate::kubernetes::Maker;

/// Certificates and keys are far smaller.
const LARGEST: u64 = 4 << 20;

/// TLS as the flags want it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Tls {
    /// What clients see of the member.
    pub(crate) client: Option<TlsOptions>,
    pub(crate) peer: Option<PeerTls>,
    /// The certificates that the member makes for itself.
    self_signed: Vec<SelfSigned>,
    /// What is to be said about flags that have no effect beside the others.
    pub(crate) notes: Vec<String>,
}

/// The files of TLS between members: the same certificate serves and calls.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PeerTls {
    pub(crate) options: TlsOptions,
    /// Who vouches for the members that are called.
    pub(crate) trusted: Trusted,
}

/// Who vouches for a member that is called.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Trusted {
    /// The authorities that are given, or those of the system.
    Authorities,
    /// Nobody: each member has made its own certificate.
    Anyone,
}

/// A certificate that the member makes for itself (`--auto-tls`, `--peer-auto-tls`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SelfSigned {
    Client,
    Peer,
}

/// Whose flags they are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Side {
    /// What their names begin with.
    prefix: &'static str,
    /// The flags for the certificate with which others are called.
    caller: Option<[&'static str; 2]>,
    /// The flags that say who is let in, by common name and by host.
    allowed: [&'static str; 2],
    revoked: &'static str,
}

const CLIENTS: Side = Side {
    prefix: "",
    // A member calls no member by the port for clients.
    caller: None,
    allowed: ["client-cert-allowed-cn", "client-cert-allowed-hostname"],
    revoked: "client-crl-file",
};

const PEERS: Side = Side {
    prefix: "peer-",
    caller: Some(["peer-client-cert-file", "peer-client-key-file"]),
    allowed: ["peer-cert-allowed-cn", "peer-cert-allowed-hostname"],
    revoked: "peer-crl-file",
};

impl Tls {
    /// Certificates that are given win over those that would be made.
    pub(crate) fn of(given: &Given, data_dir: &Path) -> Result<Self, String> {
        let mut tls = Self::default();
        let protocol = protocol(given, &mut tls.notes)?;
        tls.client = CLIENTS.options(given, &protocol)?;
        if tls.client.is_none() && given.switch("auto-tls")? {
            tls.client = Some(tls.make(SelfSigned::Client, data_dir, &protocol));
        }
        let peer = PEERS.options(given, &protocol)?;
        tls.peer = peer.map(|options| PeerTls { options, trusted: Trusted::Authorities });
        if tls.peer.is_none() && given.switch("peer-auto-tls")? {
            let options = tls.make(SelfSigned::Peer, data_dir, &protocol);
            tls.peer = Some(PeerTls { options, trusted: Trusted::Anyone });
        }
        let peer = tls.peer.as_ref().map(|peer| &peer.options);
        for (side, options) in [(CLIENTS, tls.client.as_ref()), (PEERS, peer)] {
            let asks = options.is_some_and(|options| options.client_authorities.is_some());
            let idle = side.allowed.into_iter().chain([side.revoked]);
            for flag in idle.filter(|flag| !asks && given.value(flag).is_some()) {
                let authorities = format!("--{}trusted-ca-file", side.prefix);
                tls.notes.push(format!(
                    "--{flag} turns nobody away: without {authorities} nobody is asked for a certificate"
                ));
            }
        }
        Ok(tls)
    }

    fn make(&mut self, kind: SelfSigned, data_dir: &Path, protocol: &Protocol) -> TlsOptions {
        self.self_signed.push(kind);
        let (certificate, key) = kind.files(data_dir);
        TlsOptions { certificate, key, protocol: protocol.clone(), ..TlsOptions::default() }
    }
}

impl Side {
    fn options(self, given: &Given, protocol: &Protocol) -> Result<Option<TlsOptions>, String> {
        let Self { prefix, .. } = self;
        let file = |flag: &str| given.value(&format!("{prefix}{flag}")).map(PathBuf::from);
        // Whoever names authorities wants certificates of theirs. The switch says besides that the name in one is a
        // user's.
        let client_authorities = file("trusted-ca-file");
        let has_users = given.switch(&format!("{prefix}client-cert-auth"))?;
        if has_users && client_authorities.is_none() {
            return Err(format!("--{prefix}client-cert-auth needs --{prefix}trusted-ca-file"));
        }
        let (certificate, key) = match (file("cert-file"), file("key-file")) {
            (Some(certificate), Some(key)) => (certificate, key),
            (None, None) if has_users => {
                return Err(format!("--{prefix}client-cert-auth needs --{prefix}cert-file"));
            }
            (None, None) => return Ok(None),
            _ => return Err(format!("--{prefix}cert-file and --{prefix}key-file go together")),
        };
        Ok(Some(TlsOptions {
            certificate,
            key,
            client_authorities,
            revoked: given.value(self.revoked).map(PathBuf::from),
            allowed: self.allowed(given)?,
            caller: self.caller(given)?,
            has_users,
            protocol: protocol.clone(),
        }))
    }

    fn caller(self, given: &Given) -> Result<Option<(PathBuf, PathBuf)>, String> {
        let Some([certificate, key]) = self.caller else { return Ok(None) };
        match [certificate, key].map(|flag| given.value(flag).map(PathBuf::from)) {
            [Some(certificate), Some(key)] => Ok(Some((certificate, key))),
            [None, None] => Ok(None),
            _ => Err(format!("--{certificate} and --{key} go together")),
        }
    }

    fn allowed(self, given: &Given) -> Result<Allowed, String> {
        let [by_name, by_host] = self.allowed;
        let host = |host: &str| {
            ServerName::try_from(host.to_owned())
                .map_err(|_| format!("invalid value \"{host}\" for --{by_host}"))
        };
        match [by_name, by_host].map(|flag| list(given, flag)) {
            [names, hosts] if names.is_empty() && hosts.is_empty() => Ok(Allowed::Anybody),
            [names, hosts] if hosts.is_empty() => {
                Ok(Allowed::Names(names.into_iter().map(str::to_owned).collect()))
            }
            [names, hosts] if names.is_empty() => {
                hosts.into_iter().map(host).collect::<Result<_, _>>().map(Allowed::Hosts)
            }
            _ => Err(format!("--{by_name} and --{by_host} exclude each other")),
        }
    }
}

fn list<'a>(given: &'a Given, flag: &str) -> Vec<&'a str> {
    let text = given.value(flag).unwrap_or_default();
    text.split(',').map(str::trim).filter(|word| !word.is_empty()).collect()
}

fn protocol(given: &Given, notes: &mut Vec<String>) -> Result<Protocol, String> {
    let version = |flag: &str, default| match given.value(flag) {
        None => Ok(default),
        Some("TLS1.2") => Ok(TlsVersion::Tls12),
        Some("TLS1.3") => Ok(TlsVersion::Tls13),
        Some(other) => Err(format!("invalid value \"{other}\" for --{flag}: TLS1.2 or TLS1.3")),
    };
    let oldest = version("tls-min-version", TlsVersion::Tls12)?;
    let newest = version("tls-max-version", TlsVersion::Tls13)?;
    if oldest > newest {
        return Err("--tls-min-version is above --tls-max-version".to_owned());
    }
    let named = list(given, "cipher-suites");
    if oldest == TlsVersion::Tls13 && !named.is_empty() {
        return Err("--cipher-suites chooses among those of TLS 1.2, which is off".to_owned());
    }
    let (known, unknown): (Vec<&str>, Vec<&str>) =
        named.iter().copied().partition(|name| Protocol::has_cipher(name));
    if known.is_empty() && !named.is_empty() && newest == TlsVersion::Tls12 {
        return Err("--cipher-suites names none that is spoken here".to_owned());
    }
    notes.extend(unknown.iter().map(|name| format!("--cipher-suites: {name} is not spoken here")));
    Ok(Protocol { oldest, newest, ciphers: named.into_iter().map(str::to_owned).collect() })
}

impl SelfSigned {
    fn name(self) -> &'static str {
        match self {
            Self::Client => "client",
            Self::Peer => "peer",
        }
    }

    /// Where it lies.
    fn files(self, data_dir: &Path) -> (PathBuf, PathBuf) {
        let file = |ending: &str| directory(data_dir).join(format!("{}.{ending}", self.name()));
        (file("crt"), file("key"))
    }

    fn urls(self, config: &Config) -> &[MemberUrl] {
        match self {
            Self::Client => &config.listen_client,
            Self::Peer => &config.listen_peer,
        }
    }
}

fn directory(data_dir: &Path) -> PathBuf {
    data_dir.join("self-signed")
}

/// Makes the certificates that are to be made, unless those of an earlier start will do.
pub(crate) fn make_self_signed(
    config: &Config,
    disk: &Arc<dyn Disk>,
    clock: &dyn Clock,
) -> Result<(), String> {
    for kind in &config.tls.self_signed {
        let now = i64::try_from(clock.wall().as_secs()).unwrap_or(i64::MAX);
        let maker = Maker { disk, dir: directory(&config.data_dir), now };
        let mut names = SubjectNames::default();
        for url in kind.urls(config) {
            let host = url.address.rsplit_once(':').map_or("", |(host, _)| host);
            names.add(host.trim_matches(['[', ']']));
        }
        maker.make_dir()?;
        maker.self_signed(kind.name(), &names)?;
    }
    Ok(())
}

/// How this member calls others over TLS; `own` is what it shows of itself.
pub(crate) fn to_peers(
    config: &Config,
    own: Option<Arc<kstore_etcd_api::Tls>>,
    disk: &dyn Disk,
) -> Secure {
    let system = SYSTEM_AUTHORITIES.iter().find_map(|path| {
        // Nobody needs them all; who does is told that there are none.
        read_file(disk, Path::new(path), LARGEST).ok()
    });
    let trusted = config.tls.peer.as_ref().map_or(Trusted::Authorities, |peer| peer.trusted);
    let others = move || -> Result<Arc<dyn ServerCertVerifier>, String> {
        match trusted {
            Trusted::Anyone => Ok(Arc::new(TrustAnyone::default())),
            Trusted::Authorities => verifier_of_servers(system.as_deref().unwrap_or_default()),
        }
    };
    let encrypt = |endpoint: Endpoint, tls, verifier| {
        endpoint.tls_config_with_verifier(tls, verifier).map_err(|error| error.to_string())
    };
    Box::new(move |endpoint| {
        let tls = ClientTlsConfig::new();
        let Some(own) = &own else { return encrypt(endpoint, tls, others()?) };
        // As the files are now: certificates are renewed while members serve.
        let calling = own.calling();
        let (certificate, key) = calling.identity();
        let tls = tls.identity(Identity::from_pem(certificate, key));
        encrypt(endpoint, tls, calling.verifier(&others)?)
    })
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;

    use super::*;

    fn tls(flags: &[&str]) -> Result<Tls, String> {
        let own = ["--cert-file=c", "--key-file=k", "--peer-cert-file=c", "--peer-key-file=k"];
        let words: Vec<OsString> = own.iter().chain(flags).map(OsString::from).collect();
        Tls::of(&Given::read(&words, std::iter::empty())?, Path::new("d"))
    }

    #[test]
    fn who_names_authorities_asks_for_certificates_and_the_switch_makes_users_of_names() {
        let asks = |flags: &[&str]| {
            let client = tls(flags).unwrap().client.unwrap();
            (client.client_authorities.is_some(), client.has_users)
        };
        assert_eq!(asks(&[]), (false, false));
        assert_eq!(asks(&["--trusted-ca-file=a"]), (true, false));
        assert_eq!(asks(&["--trusted-ca-file=a", "--client-cert-auth"]), (true, true));
        assert!(tls(&["--client-cert-auth"]).unwrap_err().contains("needs --trusted-ca-file"));
    }

    #[test]
    fn what_keeps_somebody_out_counts_or_it_is_said_that_it_does_not() {
        let flags = ["--peer-crl-file=l", "--peer-cert-allowed-cn=a, b"];
        assert_eq!(tls(&flags).unwrap().notes.len(), 2);
        let all = tls(&[flags[0], flags[1], "--peer-trusted-ca-file=a"]).unwrap();
        let peer = all.peer.unwrap().options;
        assert_eq!(peer.allowed, Allowed::Names(vec!["a".to_owned(), "b".to_owned()]));
        assert_eq!((peer.revoked, all.notes.len()), (Some("l".into()), 0));
        let both = ["--peer-cert-allowed-cn=a", "--peer-cert-allowed-hostname=b"];
        assert!(tls(&both).unwrap_err().contains("exclude each other"));
    }

    #[test]
    fn versions_and_ciphers_are_checked() {
        let protocol = |flags: &[&str]| tls(flags).map(|tls| tls.client.unwrap().protocol);
        assert_eq!(protocol(&["--tls-min-version=TLS1.3"]).unwrap().oldest, TlsVersion::Tls13);
        assert!(protocol(&["--tls-min-version=TLS1.1"]).is_err());
        assert!(protocol(&["--tls-min-version=TLS1.3", "--tls-max-version=TLS1.2"]).is_err());
        let old = "--cipher-suites=TLS_RSA_WITH_RC4_128_SHA";
        assert_eq!(tls(&[old]).unwrap().notes.len(), 1);
        assert!(protocol(&[old, "--tls-max-version=TLS1.2"]).is_err());
    }
}

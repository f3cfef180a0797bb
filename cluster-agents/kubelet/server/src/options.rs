//! The server's options and flags. Defaults are those of upstream's configuration file, which let no stranger in.

use std::net::{IpAddr, Ipv4Addr};
use std::str::FromStr;
use std::time::Duration;

use kstore_agent_machinery::flags::{BOOL, FILE, Flag, duration, optional, parsed};

/// Where the server listens, and whom it serves.
#[derive(Clone)]
pub struct ServerOptions {
    /// The address that the kubelet's API listens on.
    pub address: IpAddr,
    /// The port of the kubelet's API.
    pub port: u16,
    /// The address of /healthz without TLS.
    pub healthz_bind_address: IpAddr,
    /// The port of /healthz without TLS, or 0 for none.
    pub healthz_port: u16,
    /// The serving certificate, as PEM.
    pub tls_certificate: Option<String>,
    /// The key of the serving certificate, as PEM.
    pub tls_private_key: Option<String>,
    /// The authorities of client certificates, as PEM.
    pub client_ca: Option<String>,
    /// Whether clients without credentials are system:anonymous.
    pub anonymous_auth: bool,
    /// Whether bearer tokens are checked by TokenReview.
    pub token_webhook: bool,
    /// How long the review of a token is cached.
    pub token_ttl: Duration,
    /// Who authorises requests: Webhook or AlwaysAllow.
    pub authorization_mode: AuthorizationMode,
    /// How long a permission is cached.
    pub authorized_ttl: Duration,
    /// How long a refusal is cached.
    pub unauthorized_ttl: Duration,
}

impl Default for ServerOptions {
    fn default() -> Self {
        Self {
            address: Ipv4Addr::UNSPECIFIED.into(),
            port: 10250,
            healthz_bind_address: Ipv4Addr::LOCALHOST.into(),
            healthz_port: 10248,
            tls_certificate: None,
            tls_private_key: None,
            client_ca: None,
            anonymous_auth: false,
            token_webhook: true,
            token_ttl: Duration::from_secs(120),
            authorization_mode: AuthorizationMode::Webhook,
            authorized_ttl: Duration::from_secs(300),
            unauthorized_ttl: Duration::from_secs(30),
        }
    }
}

impl std::fmt::Debug for ServerOptions {
    /// Without the private key.
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ServerOptions").field("port", &self.port).finish_non_exhaustive()
    }
}

/// Who decides whether a request is allowed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AuthorizationMode {
    /// The API server, by a `SubjectAccessReview`.
    Webhook,
    /// Whoever is authenticated may do everything.
    AlwaysAllow,
}

impl FromStr for AuthorizationMode {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "Webhook" => Ok(Self::Webhook),
            "AlwaysAllow" => Ok(Self::AlwaysAllow),
            _ => Err("must be Webhook or AlwaysAllow"),
        }
    }
}

/// The server's flags, for options that contain the server's.
#[must_use]
pub fn flags<O: AsMut<ServerOptions>>() -> Vec<Flag<O>> {
    listener_flags().into_iter().chain(access_flags()).collect()
}

fn listener_flags<O: AsMut<ServerOptions>>() -> [Flag<O>; 6] {
    [
        Flag {
            name: "address",
            value: "IP",
            help: "the address that the kubelet's API listens on (0.0.0.0)",
            set: |options, text| parsed(&mut options.as_mut().address, text),
        },
        Flag {
            name: "port",
            value: "PORT",
            help: "the port of the kubelet's API (10250)",
            set: |options, text| parsed(&mut options.as_mut().port, text),
        },
        Flag {
            name: "healthz-bind-address",
            value: "IP",
            help: "the address of /healthz without TLS (127.0.0.1)",
            set: |options, text| parsed(&mut options.as_mut().healthz_bind_address, text),
        },
        Flag {
            name: "healthz-port",
            value: "PORT",
            help: "the port of /healthz without TLS, or 0 for none (10248)",
            set: |options, text| parsed(&mut options.as_mut().healthz_port, text),
        },
        Flag {
            name: "tls-cert-file",
            value: FILE,
            help: "the serving certificate, as PEM (self-signed)",
            set: |options, text| optional(&mut options.as_mut().tls_certificate, text),
        },
        Flag {
            name: "tls-private-key-file",
            value: FILE,
            help: "the key of the serving certificate, as PEM",
            set: |options, text| optional(&mut options.as_mut().tls_private_key, text),
        },
    ]
}

fn access_flags<O: AsMut<ServerOptions>>() -> [Flag<O>; 7] {
    [
        Flag {
            name: "client-ca-file",
            value: FILE,
            help: "the authorities of client certificates, as PEM",
            set: |options, text| optional(&mut options.as_mut().client_ca, text),
        },
        Flag {
            name: "anonymous-auth",
            value: BOOL,
            help: "whether clients without credentials are system:anonymous (false)",
            set: |options, text| parsed(&mut options.as_mut().anonymous_auth, text),
        },
        Flag {
            name: "authentication-token-webhook",
            value: BOOL,
            help: "whether bearer tokens are checked by TokenReview (true)",
            set: |options, text| parsed(&mut options.as_mut().token_webhook, text),
        },
        Flag {
            name: "authentication-token-webhook-cache-ttl",
            value: "DURATION",
            help: "how long the review of a token is cached (2m)",
            set: |options, text| duration(&mut options.as_mut().token_ttl, text),
        },
        Flag {
            name: "authorization-mode",
            value: "MODE",
            help: "who authorises requests: Webhook or AlwaysAllow (Webhook)",
            set: |options, text| parsed(&mut options.as_mut().authorization_mode, text),
        },
        Flag {
            name: "authorization-webhook-cache-authorized-ttl",
            value: "DURATION",
            help: "how long a permission is cached (5m)",
            set: |options, text| duration(&mut options.as_mut().authorized_ttl, text),
        },
        Flag {
            name: "authorization-webhook-cache-unauthorized-ttl",
            value: "DURATION",
            help: "how long a refusal is cached (30s)",
            set: |options, text| duration(&mut options.as_mut().unauthorized_ttl, text),
        },
    ]
}

//! The flags with which `kstore kubelet` gets and renews its own client certificate.

use std::path::{Path, PathBuf};

use kstore_cluster_agents::flags::{BOOL, Flag, optional, parsed};
use kstore_kubernetes_client::Client;

use super::{Connection, NodeIdentity};
use crate::kubernetes::config_of;

#[derive(Debug, Default)]
pub(crate) struct TlsBootstrap {
    bootstrap_kubeconfig: Option<PathBuf>,
    cert_dir: Option<PathBuf>,
    rotates: bool,
}

impl TlsBootstrap {
    pub(crate) const FLAGS: &[Flag<Self>] = &[
        Flag {
            name: "bootstrap-kubeconfig",
            value: "PATH",
            help: "asks for a certificate as this user if --kubeconfig has no valid one, and writes that file",
            set: |options, text| optional(&mut options.bootstrap_kubeconfig, text),
        },
        Flag {
            name: "cert-dir",
            value: "DIR",
            help: "where that certificate and the list of API servers are kept (pki in --root-dir)",
            set: |options, text| optional(&mut options.cert_dir, text),
        },
        Flag {
            name: "rotate-certificates",
            value: BOOL,
            help: "asks for a new client certificate before the old one expires (false)",
            set: |options, text| parsed(&mut options.rotates, text),
        },
    ];

    /// The client of the node `name`. It may have to wait until its certificate is approved.
    pub(crate) async fn connect(
        &self,
        name: String,
        kubeconfig: &Path,
        root_dir: &Path,
    ) -> Result<Client, String> {
        let cert_dir = self.cert_dir.clone().unwrap_or_else(|| root_dir.join("pki"));
        let identity = NodeIdentity { name, kubeconfig: kubeconfig.to_owned(), cert_dir };
        if let Some(bootstrap) = self.bootstrap_kubeconfig.as_ref().filter(|_| !identity.is_valid())
        {
            identity.bootstrap(&config_of(bootstrap)?).await?;
        }
        let connection = Connection::open(config_of(kubeconfig)?, Some(&identity.cert_dir))?;
        Ok(if self.rotates { connection.rotating(identity) } else { connection }.into_client())
    }
}

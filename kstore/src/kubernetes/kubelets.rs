//! How the API server reaches kubelets: with the operator's certificate, or else one from the cluster's authority.

use std::path::{Path, PathBuf};

use kstore_apiserver::bootstrap::KUBELET_CLIENT;
use kstore_apiserver::server::KubeletOptions;
use kstore_pki::{Authority, Pair};

use super::files::{Maker, read_named};

/// What `--kubelet-*` say.
#[derive(Debug, Clone, Default)]
pub(crate) struct KubeletFlags {
    pub(crate) client: Option<(PathBuf, PathBuf)>,
    pub(crate) authorities: Option<PathBuf>,
    pub(crate) address_types: Vec<String>,
    pub(crate) port: Option<u16>,
}

impl KubeletFlags {
    /// Our own client certificate is made at each start and lies in no file.
    pub(super) fn load(
        &self,
        maker: &Maker<'_>,
        authority: Option<&Authority>,
    ) -> Result<KubeletOptions, String> {
        let read = |path: &Path| read_named(&**maker.disk, path);
        let client = match &self.client {
            Some((certificate, key)) => {
                Some(Pair { certificate: read(certificate)?, key: read(key)? })
            }
            None => {
                let issued = authority.map(|it| it.client(KUBELET_CLIENT, &[], maker.now));
                issued.transpose().map_err(|why| format!("the certificate for kubelets: {why}"))?
            }
        };
        let authorities = self.authorities.as_deref().map(read).transpose()?;
        Ok(KubeletOptions {
            client,
            authorities,
            address_types: self.address_types.clone(),
            port: self.port,
        })
    }
}

//! The front proxy's certificates: the operator's, or else one from the cluster's own front-proxy authority.

use std::path::{Path, PathBuf};

use kstore_apiserver::auth::front_proxy::{FrontProxy, RequestHeaders};
use kstore_pki::{Authority, Pair, PkiError};

use super::files::{Maker, read_named};

/// The common name of our own client certificate, as upstream's tools choose it.
const CLIENT: &str = "front-proxy-client";

/// What `--proxy-client-*` and `--requestheader-*` say.
#[derive(Debug, Clone, Default)]
pub(crate) struct FrontProxyFlags {
    pub(crate) client: Option<(PathBuf, PathBuf)>,
    pub(crate) authorities: Option<PathBuf>,
    pub(crate) allowed_names: Vec<String>,
    pub(crate) headers: RequestHeaders,
}

impl FrontProxyFlags {
    /// If the operator names any file, the flags alone count, as on upstream; else the `shared` authority does.
    pub(super) fn load(
        &self,
        maker: &Maker<'_>,
        shared: Option<Pair>,
    ) -> Result<FrontProxy, String> {
        if let (None, None, Some(shared)) = (&self.client, &self.authorities, shared) {
            let issued = issued_by(shared, maker.now);
            return issued.map_err(|why| format!("the front-proxy authority: {why}"));
        }
        let read = |path: &Path| read_named(&**maker.disk, path);
        let client = match &self.client {
            Some((certificate, key)) => {
                Some(Pair { certificate: read(certificate)?, key: read(key)? })
            }
            None => None,
        };
        Ok(FrontProxy {
            client,
            authorities: self.authorities.as_deref().map(read).transpose()?.unwrap_or_default(),
            allowed_names: self.allowed_names.clone(),
            headers: self.headers.clone(),
        })
    }
}

/// The client certificate is made at each start and lies in no file.
fn issued_by(authority: Pair, now: i64) -> Result<FrontProxy, PkiError> {
    let authority = Authority::load(authority)?;
    Ok(FrontProxy {
        client: Some(authority.client(CLIENT, &[], now)?),
        authorities: authority.pair().certificate.clone(),
        allowed_names: vec![CLIENT.to_owned()],
        headers: RequestHeaders::standard(),
    })
}

//! Who the certificate of a connection says is there: a user, or a front proxy that speaks for users.
//!
//! Invariant: a certificate counts only for what its own authority is trusted with.

use std::sync::Arc;

use http::HeaderMap;
use rustls::server::danger::ClientCertVerifier;
use rustls_pki_types::{CertificateDer, UnixTime};

use crate::auth::authentication::{PeerUser, peer_user};
use crate::auth::front_proxy::FrontProxy;

/// Tells users from front proxies, where TLS accepts the certificates of both.
#[derive(Debug, Clone)]
pub struct Verifiers {
    /// Accepts certificates of users.
    pub users: Arc<dyn ClientCertVerifier>,
    /// Accepts certificates of front proxies.
    pub proxies: Arc<dyn ClientCertVerifier>,
}

/// Who a connection's certificate says is there.
#[derive(Debug, Clone, Default)]
pub struct PeerChain {
    user: Option<Arc<PeerUser>>,
    proxy: Option<Arc<PeerUser>>,
}

impl PeerChain {
    /// Of a chain that TLS has accepted. Without `verifiers` it accepts users only.
    pub(super) fn of(
        chain: &[CertificateDer<'_>],
        verifiers: Option<&Verifiers>,
        now: UnixTime,
    ) -> Self {
        let Some((leaf, intermediates)) = chain.split_first() else { return Self::default() };
        let subject = peer_user(leaf).map(Arc::new);
        let Some(Verifiers { users, proxies }) = verifiers else {
            return Self { user: subject, proxy: None };
        };
        let [user, proxy] = [users, proxies].map(|verifier| {
            verifier.verify_client_cert(leaf, intermediates, now).ok().and(subject.clone())
        });
        Self { user, proxy }
    }

    /// The user of one request on the connection.
    pub(super) fn user(
        &self,
        front_proxy: &FrontProxy,
        headers: &HeaderMap,
    ) -> Option<Arc<PeerUser>> {
        let named = self.proxy.as_ref().and_then(|proxy| {
            let user = front_proxy.user(&proxy.user.name, headers)?;
            Some(Arc::new(PeerUser { user, expires: proxy.expires }))
        });
        named.or_else(|| self.user.clone())
    }
}

//! Linked agents impersonate the users that they are under `kstore up`, so a request beyond a role fails its scenario.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::Request;
use kstore_kubernetes_client::{Actor, Answer, Client, Error, Transport};

pub(crate) fn impersonating(administrator: Client) -> Client {
    Client::over(Arc::new(Impersonating(administrator)))
}

struct Impersonating(Client);

impl Transport for Impersonating {
    fn send(&self, mut request: Request<Bytes>) -> BoxFuture<'_, Result<Answer, Error>> {
        let user = match request.extensions().get() {
            Some(Actor { account: Some(account), .. }) => {
                format!("system:serviceaccount:kube-system:{account}")
            }
            Some(Actor { program, .. }) => format!("system:{program}"),
            None => "system:kube-controller-manager".to_owned(),
        };
        Box::pin(async move {
            let header = user.parse().map_err(|_| Error::Broken(format!("impersonate {user}")))?;
            request.headers_mut().insert("impersonate-user", header);
            self.0.transport().send(request).await
        })
    }

    fn multiplexed(&self) -> Option<Arc<dyn Transport>> {
        Some(Arc::new(Self(Client::over(self.0.transport().multiplexed()?))))
    }
}

//! `pods/proxy`, `services/proxy` and `nodes/proxy`: any HTTP request, passed on.

use axum::body::Body;
use axum::response::Response;
use http::header::{ACCEPT_ENCODING, COOKIE, HOST, LOCATION};
use http::{HeaderMap, HeaderValue, Method, Request};
use kstore_objects::object::{self, Object};
use kstore_objects::status::Status;
use kstore_streams::Bridge;
use kstore_streams::query::percent_encoded_path;

use super::links::Links;
use super::locate::{self, ProxyName};
use super::{Connect, bad_request};
use crate::auth::lookup::Answer;
use crate::http::answer;
use crate::outbound::{Endpoint, relay};

impl Connect<'_> {
    pub(super) async fn proxy(&self, body: Body) -> Answer<Response> {
        let options = self.admitted(self.proxy_options()).await?;
        let permit = self.permit()?;
        let backend = self.backend().await?;
        let (method, bridge) = (&self.request.method, Bridge::of(self.request));
        let query = self.request.uri.query().map(|it| format!("?{it}")).unwrap_or_default();
        let path = percent_encoded_path(object::text(&options, &["path"]));
        if path.is_empty() && bridge.is_none() && matches!(*method, Method::GET | Method::HEAD) {
            // Without the slash a page's relative links would lead out of the proxy.
            return moved_to(&format!("{}/{query}", self.prefix()));
        }

        let target = format!("/{}{query}", path.trim_start_matches('/'));
        let mut request =
            Request::builder().method(method).uri(target).body(body).map_err(bad_request)?;
        *request.headers_mut() = self.proxied_headers(bridge.as_ref());
        let response = backend.send(request).await;
        let response = response
            .and_then(|response| relay::response(response, bridge, permit))
            .map_err(|why| Status::unavailable(format!("error trying to reach service: {why}")))?;
        let hosts = [backend.authority, self.host().unwrap_or_default().to_owned()];
        Ok(Links { prefix: self.prefix(), hosts }.rewrite_response(response))
    }

    /// The options' one member is the path behind `/proxy`, without dot segments.
    fn proxy_options(&self) -> Object {
        let mut segments = Vec::new();
        for segment in self.info.rest.split('/') {
            match segment {
                "" | "." => {}
                ".." => drop(segments.pop()),
                _ => segments.push(segment),
            }
        }
        if self.info.path.ends_with('/') {
            segments.push("");
        }
        let path = format!("/{}", segments.join("/"));
        Object::from_iter((!segments.is_empty()).then(|| ("path".to_owned(), path.into())))
    }

    async fn backend(&self) -> Answer<Endpoint> {
        let (registry, connector) = (&*self.server.registry, &self.server.connector);
        let (namespace, id) = (&self.info.namespace, &self.info.name);
        let named = ProxyName::parse(id)
            .ok_or_else(|| bad_request(format!("invalid {} request {id:?}", self.kind.singular)))?;
        let mut tls = named.is_https.then_some(&connector.anonymous_tls);
        let (host, port) = match &*self.info.resource {
            "pods" => locate::pod(registry, namespace, &named).await?,
            "services" => {
                locate::service(registry, namespace, &named, registry.random.next_u64()).await?
            }
            _ => {
                let node = locate::existing(registry, "nodes", "", named.name).await?;
                let (host, kubelet_port) = connector.kubelet_address(&node)?;
                let port = named.port_number()?.unwrap_or(kubelet_port);
                if port == kubelet_port {
                    tls = Some(&connector.kubelet_tls);
                }
                (host.to_owned(), port)
            }
        };
        let backend = Endpoint::resolve(&host, port, tls).await.map_err(bad_request)?;
        if !backend.addresses.iter().all(|address| locate::is_allowed(address.ip())) {
            return Err(locate::not_allowed());
        }
        Ok(backend)
    }

    fn proxied_headers(&self, bridge: Option<&Bridge<'_>>) -> HeaderMap {
        let identity = &self.server.front_proxy.headers;
        let mut headers = relay::request_headers(&self.request.headers, identity, bridge);
        // Links in a compressed page could not be rewritten.
        headers.remove(ACCEPT_ENCODING);
        // HTTP/2 may split what HTTP/1.1 wants in one line.
        let cookies: Vec<&str> =
            headers.get_all(COOKIE).iter().filter_map(|it| it.to_str().ok()).collect();
        let cookies = (cookies.len() > 1).then(|| cookies.join("; "));
        for (name, value) in [
            ("cookie", cookies.as_deref()),
            ("host", self.host()),
            ("x-forwarded-uri", Some(self.request.uri.path())),
        ] {
            if let Some(Ok(value)) = value.map(HeaderValue::from_str) {
                headers.insert(name, value);
            }
        }
        headers
    }

    /// What the client calls this server.
    fn host(&self) -> Option<&str> {
        let in_uri = self.request.uri.authority().map(http::uri::Authority::as_str);
        in_uri.or_else(|| self.request.headers.get(HOST)?.to_str().ok())
    }

    /// The path at which the backend's root is served.
    fn prefix(&self) -> String {
        let (resource, name) = (&self.info.resource, &self.info.name);
        percent_encoded_path(&match self.info.namespace.as_str() {
            "" => format!("/api/v1/{resource}/{name}/proxy"),
            namespace => format!("/api/v1/namespaces/{namespace}/{resource}/{name}/proxy"),
        })
    }
}

fn moved_to(location: &str) -> Answer<Response> {
    let mut response = answer::bytes(301, "text/plain", "");
    response.headers_mut().insert(LOCATION, HeaderValue::from_str(location).map_err(bad_request)?);
    Ok(response)
}

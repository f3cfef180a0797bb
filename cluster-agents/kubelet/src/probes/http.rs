//! One HTTP GET to a container. Certificates are not verified, and redirects are followed on the same host only.

use std::error::Error;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use http::header::{ACCEPT, CONNECTION, HOST, HeaderName, LOCATION, USER_AGENT};
use http::response::Parts;
use http::{HeaderMap, Request, Uri};
use http_body_util::{BodyExt as _, Limited};
use hyper_util::rt::TokioIo;
use kstore_kubernetes_client::TrustAnyone;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::{TlsConnector, rustls};

use crate::spec::fields::NetworkAction;

const REDIRECTS_MOST: usize = 10;

/// How much of a body is read before the connection is closed.
const BODY_MOST: usize = 10 << 10;

const NOT_IN_A_PATH: &AsciiSet = &CONTROLS.add(b' ').add(b'"').add(b'<').add(b'>').add(b'`');

static TLS: LazyLock<TlsConnector> = LazyLock::new(|| {
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = rustls::ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .expect("ring supports the default versions")
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(TrustAnyone::default()));
    Arc::new(config.with_no_client_auth()).into()
});

type Failure = Box<dyn Error + Send + Sync>;

trait Socket: AsyncRead + AsyncWrite + Unpin + Send {}

impl<S: AsyncRead + AsyncWrite + Unpin + Send> Socket for S {}

pub(super) async fn dial(address: &str) -> Result<TcpStream, String> {
    TcpStream::connect(address).await.map_err(|error| {
        let text = error.to_string().to_lowercase();
        format!(
            "dial tcp {address}: connect: {}",
            text.split(" (os error").next().unwrap_or_default()
        )
    })
}

/// The status code of the last response.
pub(super) async fn get(
    address: &str,
    action: &NetworkAction,
    agent: &str,
    limit: Duration,
) -> Result<u16, String> {
    let scheme = if action.scheme == "HTTPS" { "https" } else { "http" };
    let path =
        utf8_percent_encode(action.path.strip_prefix('/').unwrap_or(&action.path), NOT_IN_A_PATH);
    let url = format!("{scheme}://{address}/{path}");
    let late = |_| {
        Err("context deadline exceeded (Client.Timeout exceeded while awaiting headers)".into())
    };
    let result = tokio::time::timeout(limit, Box::pin(follow(&url, action, agent))).await;
    result.unwrap_or_else(late).map_err(|error| format!("Get {url:?}: {error}"))
}

async fn follow(url: &str, action: &NetworkAction, agent: &str) -> Result<u16, Failure> {
    let mut url: Uri = url.parse()?;
    for _ in 0..REDIRECTS_MOST {
        let response = exchange(&url, headers(&url, action, agent)?).await?;
        let location = response.headers.get(LOCATION).filter(|_| response.status.is_redirection());
        let next = location.and_then(|location| resolve(&url, location.to_str().ok()?));
        match next.filter(|next| next.host() == url.host()) {
            Some(next) => url = next,
            None => return Ok(response.status.as_u16()),
        }
    }
    Err(format!("stopped after {REDIRECTS_MOST} redirects").into())
}

fn resolve(base: &Uri, location: &str) -> Option<Uri> {
    let (scheme, authority) = (base.scheme()?, base.authority()?);
    let url = if location.starts_with("http://") || location.starts_with("https://") {
        location.to_owned()
    } else if location.starts_with("//") {
        format!("{scheme}:{location}")
    } else if location.starts_with('/') {
        format!("{scheme}://{authority}{location}")
    } else {
        let folder = base.path().rsplit_once('/')?.0;
        format!("{scheme}://{authority}{folder}/{}", location.trim_start_matches("./"))
    };
    url.parse().ok()
}

/// The pod's headers replace the defaults; an empty one removes its default.
fn headers(url: &Uri, action: &NetworkAction, agent: &str) -> Result<HeaderMap, Failure> {
    let mut headers = HeaderMap::new();
    for header in &action.http_headers {
        headers.try_append(header.name.parse::<HeaderName>()?, header.value.parse()?)?;
    }
    let host = url.authority().map_or("", |authority| authority.as_str());
    let agent = format!("{agent}/1.36");
    for (name, default) in
        [(HOST, host), (USER_AGENT, &agent), (ACCEPT, "*/*"), (CONNECTION, "close")]
    {
        match headers.get(&name).map(http::HeaderValue::is_empty) {
            Some(false) => {}
            Some(true) if name != HOST => drop(headers.remove(name)),
            _ => drop(headers.try_insert(name, default.parse()?)?),
        }
    }
    Ok(headers)
}

async fn exchange(url: &Uri, headers: HeaderMap) -> Result<Parts, Failure> {
    let (host, is_secure) = (url.host().unwrap_or_default(), url.scheme_str() == Some("https"));
    let port = url.port_u16().unwrap_or(if is_secure { 443 } else { 80 });
    let stream = dial(&format!("{host}:{port}")).await?;
    let socket: Box<dyn Socket> = if is_secure {
        let name = host.trim_matches(['[', ']']).to_owned().try_into()?;
        Box::new(TLS.connect(name, stream).await?)
    } else {
        Box::new(stream)
    };
    let (mut sender, connection) = hyper::client::conn::http1::Builder::new()
        .title_case_headers(true)
        .handshake(TokioIo::new(socket))
        .await?;
    let mut request =
        Request::get(url.path_and_query().map_or("/", |path| path.as_str())).body(String::new())?;
    *request.headers_mut() = headers;
    let response = async move {
        let (head, body) = sender.send_request(request).await?.into_parts();
        drop(Limited::new(body, BODY_MOST).collect().await);
        Ok(head)
    };
    // The connection ends when the sender and the body are dropped.
    tokio::join!(response, connection).0
}

#[cfg(test)]
mod tests {
    use super::resolve;

    #[test]
    fn a_location_is_resolved_against_the_request() {
        let base = "http://pod:80/a/b?c".parse().unwrap();
        assert_eq!(resolve(&base, "./d").unwrap(), "http://pod:80/a/d");
        assert_eq!(resolve(&base, "/d").unwrap(), "http://pod:80/d");
        assert_eq!(resolve(&base, "//other/d").unwrap().host(), Some("other"));
        assert_eq!(resolve(&base, "https://pod@other/").unwrap().host(), Some("other"));
    }
}

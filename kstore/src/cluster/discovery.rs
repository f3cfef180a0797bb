//! How a new machine comes to trust a cluster. It reads the public config map `cluster-info` from a server that it
//! cannot verify yet, and accepts the authority in it if the token has signed it and its key is the pinned one.
//!
//! Invariant: the token is sent only to a server that the accepted authority vouches for.

use std::str::FromStr;
use std::time::Duration;

use kstore_kubernetes_client::{Client, Config};
use kstore_objects::schema::yaml;
use kstore_pki::{Certificate, jwt, pem};
use ring::digest::{SHA256, digest};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use serde_json::Value;

use super::configuration::config_map;
use super::text::{hex, parse_hex};
use super::token::Token;
use super::{api, kubeconfig};

const CLUSTER_INFO: &str = "/api/v1/namespaces/kube-public/configmaps/cluster-info";

/// The hash of an authority's public key: `sha256:HEX`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Pin(String);

impl Pin {
    fn of(der: &[u8]) -> Option<Self> {
        let key = Certificate::parse(der)?.public_key_info;
        Some(Self(format!("sha256:{}", hex(digest(&SHA256, &key).as_ref()))))
    }
}

impl FromStr for Pin {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        parse_hex(text.strip_prefix("sha256:").ok_or("expected sha256:HEX")?)?;
        Ok(Self(text.to_lowercase()))
    }
}

/// The config map; the bootstrap signer adds a signature for each token.
pub(super) fn cluster_info(cluster: &Config) -> Value {
    config_map("kube-public", "cluster-info", "kubeconfig", &kubeconfig::without_user(cluster))
}

/// The line that makes a machine a worker.
pub(super) fn join_command(cluster: &Config, token: &Token) -> Result<String, String> {
    let authority = cluster.authorities.as_deref().and_then(pem::certificate);
    let Pin(pin) = authority
        .and_then(|der| Pin::of(&der))
        .ok_or("the kubeconfig names no certificate authority")?;
    let endpoint = cluster.server.trim_start_matches("https://").trim_end_matches('/');
    Ok(format!("kstore join {endpoint} --token {token} --discovery-token-ca-cert-hash {pin}"))
}

/// The verified authority of the cluster at `server`, as PEM.
pub(super) async fn discover(
    server: &str,
    token: &Token,
    pins: &[Pin],
    limit: Duration,
) -> Result<String, String> {
    let unverified =
        Client::new(&Config { trust_anyone: true, ..kubeconfig::anonymous(server, "") })?;
    let info = api::retry("read cluster-info", limit, async || {
        let info = api::get(&unverified, CLUSTER_INFO).await?;
        // A new token's signature takes a moment to appear.
        signature(&info, token)?;
        Ok(info)
    })
    .await?;
    let authority = verify(&info, token, pins)?;
    let verified = Client::new(&kubeconfig::anonymous(server, &authority))?;
    let again = api::get(&verified, CLUSTER_INFO).await;
    let again = again.map_err(|why| format!("read cluster-info over verified TLS: {why}"))?;
    if again["data"]["kubeconfig"] != info["data"]["kubeconfig"] {
        return Err("cluster-info is different when it is read over verified TLS".to_owned());
    }
    Ok(authority)
}

fn signature<'a>(info: &'a Value, Token { id, .. }: &Token) -> Result<&'a str, String> {
    info["data"][format!("jws-kubeconfig-{id}")].as_str().ok_or_else(|| {
        format!(
            "token id {id:?} is invalid for this cluster or it has expired: \
             kstore token create makes a new one"
        )
    })
}

fn verify(info: &Value, token: &Token, pins: &[Pin]) -> Result<String, String> {
    let text = api::text(&info["data"]["kubeconfig"]).as_bytes();
    if signature(info, token)? != jwt::detached_signature(text, &token.id, token.secret.as_bytes())
    {
        return Err(
            "failed to verify JWS signature of cluster-info: the token is wrong, or the server is"
                .to_owned(),
        );
    }
    let (file, _) = yaml::parse(text)?;
    pinned(&api::decoded(&file["clusters"][0]["cluster"]["certificate-authority-data"]), pins)
}

/// The pinned certificates of a bundle; all of them if there is no pin. The others are dropped, or any holder of the
/// token could put an authority of their own beside the real one.
pub(super) fn pinned(bundle: &str, pins: &[Pin]) -> Result<String, String> {
    let accepted: String = CertificateDer::pem_slice_iter(bundle.as_bytes())
        .map_while(Result::ok)
        .filter(|der| Pin::of(der).is_some_and(|pin| pins.is_empty() || pins.contains(&pin)))
        .map(|der| pem::write("CERTIFICATE", &der))
        .collect();
    if accepted.is_empty() {
        return Err("the cluster's CA does not match --discovery-token-ca-cert-hash".to_owned());
    }
    Ok(accepted)
}

#[cfg(test)]
mod tests {
    use kstore_pki::Authority;

    use super::*;

    fn authority() -> (String, Pin) {
        let text = Authority::create(0).unwrap().pair().certificate.clone();
        let pin = Pin::of(&pem::certificate(&text).unwrap()).unwrap();
        (text, pin)
    }

    fn signed(bundle: &str, token: &Token) -> Value {
        let mut info = cluster_info(&kubeconfig::anonymous("https://a:6443", bundle));
        let text = api::text(&info["data"]["kubeconfig"]).as_bytes();
        let signature = jwt::detached_signature(text, &token.id, token.secret.as_bytes());
        info["data"][format!("jws-kubeconfig-{}", token.id)] = signature.into();
        info
    }

    #[test]
    fn an_authority_needs_both_the_signature_and_the_pin() {
        let (token, (real, pin), (_, other_pin)) = (Token::generate(), authority(), authority());
        let info = signed(&real, &token);
        let guessed = Token { secret: "0".repeat(16), ..token.clone() };
        assert!(verify(&info, &guessed, &[]).unwrap_err().contains("JWS"));
        assert!(verify(&info, &token, &[other_pin]).unwrap_err().contains("does not match"));
        assert_eq!(verify(&info, &token, &[pin]), Ok(real));
    }

    #[test]
    fn an_authority_beside_the_pinned_one_is_not_trusted() {
        let (token, (real, pin), (smuggled, _)) = (Token::generate(), authority(), authority());
        assert_eq!(verify(&signed(&(smuggled + &real), &token), &token, &[pin]), Ok(real));
    }
}

//! The secret `kubeadm-certs`, which carries the authorities to a new control plane. Each file in it is encrypted with
//! AES-256-GCM under the certificate key, which the cluster never sees.

use std::str::FromStr;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use kstore_host::Random as _;
use kstore_host::os::OsRandom;
use kstore_kubernetes_client::Client;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use serde_json::json;

use super::directory::{Directory, PKI};
use super::text::{hex, parse_hex};
use super::token::{Grant, Token};
use super::{api, now};

const SECRET: &str = "kubeadm-certs";
const FILES: [&str; 5] = ["ca.crt", "ca.key", "sa.key", "etcd/ca.crt", "etcd/ca.key"];
const LIFETIME: Duration = Duration::from_secs(2 * 3600);

#[derive(Clone)]
pub(super) struct CertificateKey([u8; 32]);

impl CertificateKey {
    pub(super) fn generate() -> Self {
        let mut key = [0; 32];
        OsRandom.fill(&mut key);
        Self(key)
    }

    fn cipher(&self) -> LessSafeKey {
        LessSafeKey::new(UnboundKey::new(&AES_256_GCM, &self.0).expect("the key has 256 bits"))
    }

    /// Nonce, cipher text and tag, in base64.
    fn seal(&self, text: String) -> String {
        let (mut nonce, mut bytes) = ([0; NONCE_LEN], text.into_bytes());
        OsRandom.fill(&mut nonce);
        self.cipher()
            .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut bytes)
            .expect("a key file is far below the cipher's limit");
        STANDARD.encode([&nonce[..], &bytes].concat())
    }

    fn open(&self, sealed: &str) -> Option<String> {
        let mut bytes = STANDARD.decode(sealed).ok()?;
        let (nonce, rest) = bytes.split_first_chunk_mut()?;
        let plain =
            self.cipher().open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::empty(), rest);
        String::from_utf8(plain.ok()?.to_vec()).ok()
    }
}

impl FromStr for CertificateKey {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        parse_hex(text).map(Self)
    }
}

impl std::fmt::Display for CertificateKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&hex(&self.0))
    }
}

/// The secret is owned by a token without usages, so it is collected when that token expires.
pub(super) async fn upload(
    admin: &Client,
    directory: &Directory,
    key: &CertificateKey,
) -> Result<(), String> {
    let mut data = json!({});
    for file in FILES {
        data[file.replace('/', "-")] = key.seal(directory.read(&format!("{PKI}/{file}"))?).into();
    }
    let grant = Grant {
        ttl: LIFETIME,
        description: format!("limits the life of {SECRET}"),
        ..Grant::default()
    };
    let token = api::put(admin, &Token::generate().to_secret(&grant, now())).await?;
    let (name, uid) = (&token["metadata"]["name"], &token["metadata"]["uid"]);
    let owner = json!({"apiVersion": "v1", "kind": "Secret", "name": name, "uid": uid});
    let secret = json!({
        "apiVersion": "v1", "kind": "Secret",
        "metadata": {"namespace": "kube-system", "name": SECRET, "ownerReferences": [owner]},
        "data": data,
    });
    api::put(admin, &secret).await.map(drop)
}

pub(super) async fn download(
    client: &Client,
    directory: &Directory,
    key: &CertificateKey,
) -> Result<(), String> {
    let secret = api::find(client, &format!("{}/{SECRET}", api::SECRETS)).await?;
    let secret =
        secret.ok_or("no certificates are uploaded: run kstore certs upload on a control plane")?;
    for file in FILES {
        let text = key.open(api::text(&secret["data"][file.replace('/', "-")]));
        let text =
            text.ok_or_else(|| format!("--certificate-key does not decrypt {file} in {SECRET}"))?;
        directory.write(&format!("{PKI}/{file}"), &text)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_printed_key_opens_what_was_sealed() {
        let key = CertificateKey::generate();
        let sealed = key.seal("private".to_owned());
        let typed: CertificateKey = key.to_string().parse().unwrap();
        assert_eq!(typed.open(&sealed).as_deref(), Some("private"));
        assert_eq!(typed.open(&sealed[..8]), None);
        assert_eq!(CertificateKey::generate().open(&sealed), None);
    }
}

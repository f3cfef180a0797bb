//! A node's client certificate: the first one for a bootstrap token, each later one for its predecessor.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use kstore_kubernetes_client::{Client, Config};
use kstore_pki::{Authority, Certificate, Pair, SigningRequest, SubjectNames};
use serde_json::{Value, json};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

use super::Router;
use crate::cluster::{api, certificates, directory, kubeconfig, now, rbac};
use crate::kubernetes::config_of;

const REQUESTS: &str = "/apis/certificates.k8s.io/v1/certificatesigningrequests";

/// Certificate and key lie in one file, so that they are replaced together.
const CURRENT: &str = "kubelet-client-current.pem";

/// How long a request may wait for its approval.
const APPROVAL_TIMEOUT: Duration = Duration::from_secs(15 * 60);

/// The pause between two looks at a request grows from the first to the second.
const POLL_LEAST: Duration = Duration::from_millis(50);
const POLL_MOST: Duration = Duration::from_secs(5);

/// How often the calendar is read, since it may jump; and how soon a failed rotation is repeated.
const CHECK_PERIOD: Duration = Duration::from_secs(30);

/// A node's name, and where its credentials lie.
#[derive(Debug, Clone)]
pub(crate) struct NodeIdentity {
    pub(crate) name: String,
    pub(crate) kubeconfig: PathBuf,
    pub(crate) cert_dir: PathBuf,
}

impl NodeIdentity {
    /// The certificate that its kubeconfig names.
    pub(crate) fn certificate(&self) -> Option<Certificate> {
        certificate_of(&config_of(&self.kubeconfig).ok()?)
    }

    /// Whether it has a certificate that has not expired.
    pub(crate) fn is_valid(&self) -> bool {
        self.certificate().is_some_and(|certificate| now() < certificate.not_after)
    }

    /// Gets a certificate with the credentials of `bootstrap`, and writes the kubeconfig.
    pub(crate) async fn bootstrap(&self, bootstrap: &Config) -> Result<(), String> {
        self.save(bootstrap, &self.request(&Client::new(bootstrap)?).await?)
    }

    /// The same on a control plane, which has the authority.
    pub(crate) fn issue(&self, authority: &Authority, server: &str) -> Result<(), String> {
        let pair =
            authority.client(&self.user(), &[rbac::NODES], now()).map_err(|why| why.to_string())?;
        self.save(&kubeconfig::anonymous(server, &authority.pair().certificate), &pair)
    }

    fn user(&self) -> String {
        format!("system:node:{}", self.name)
    }

    fn save(&self, cluster: &Config, pair: &Pair) -> Result<(), String> {
        let file =
            std::path::absolute(self.cert_dir.join(CURRENT)).map_err(|error| error.to_string())?;
        directory::write(&file, &format!("{}\n{}", pair.certificate.trim_end(), pair.key))?;
        directory::write(&self.kubeconfig, &kubeconfig::with_identity_file(cluster, &file))
    }

    /// Asks for a certificate for a new key, and waits until it is issued.
    async fn request(&self, client: &Client) -> Result<Pair, String> {
        let created =
            SigningRequest::create(&self.user(), &[rbac::NODES], &SubjectNames::default());
        let (request, key) = created.map_err(|why| why.to_string())?;
        let object = json!({
            "apiVersion": "certificates.k8s.io/v1", "kind": "CertificateSigningRequest",
            "metadata": {"generateName": "csr-"},
            "spec": {
                "request": STANDARD.encode(request),
                "signerName": "kubernetes.io/kube-apiserver-client-kubelet",
                "usages": ["digital signature", "client auth"],
            },
        });
        let created = api::call(client, "POST", REQUESTS, &object).await;
        let created =
            created.map_err(|why| format!("create a certificate signing request: {why}"))?;
        let name = api::text(&created["metadata"]["name"]);
        let issued = await_certificate(client, name).await;
        let certificate =
            issued.map_err(|why| format!("certificate signing request {name}: {why}"))?;
        let pair = Pair { certificate, key };
        certificates::matching(pair.clone()).ok_or("the issued certificate is for another key")?;
        Ok(pair)
    }
}

async fn await_certificate(client: &Client, name: &str) -> Result<String, String> {
    let (path, begun) = (format!("{REQUESTS}/{name}"), Instant::now());
    let mut is_reported = false;
    while begun.elapsed() < APPROVAL_TIMEOUT {
        sleep((begun.elapsed() / 2).clamp(POLL_LEAST, POLL_MOST)).await;
        if let Some(certificate) = outcome(&api::get(client, &path).await?["status"])? {
            return Ok(certificate);
        }
        if !is_reported && begun.elapsed() > POLL_MOST {
            tracing::warn!(
                name,
                "waiting for the approval of this node's certificate signing request"
            );
            is_reported = true;
        }
    }
    Err("it was not approved in time".to_owned())
}

/// The certificate in a request's status; `None` while it is pending.
fn outcome(status: &Value) -> Result<Option<String>, String> {
    for condition in api::items(&status["conditions"]) {
        if let end @ ("Denied" | "Failed") = api::text(&condition["type"]) {
            return Err(format!("{end}: {}", api::text(&condition["message"])));
        }
    }
    Ok(Some(api::decoded(&status["certificate"])).filter(|text| !text.is_empty()))
}

fn certificate_of(config: &Config) -> Option<Certificate> {
    certificates::parse(&config.identity.as_ref()?.0)
}

/// After 70 to 90 percent of its life. The random serial number spreads nodes that joined together.
fn rotation_time(certificate: &Certificate) -> i64 {
    let percent = 70 + i64::from(certificate.serial.last().unwrap_or(&0) % 21);
    certificate.not_before + (certificate.not_after - certificate.not_before) * percent / 100
}

pub(super) async fn run(router: Arc<Router>, identity: NodeIdentity) {
    let configured = router.current().config;
    while let Some(certificate) = certificate_of(&router.current().config) {
        if now() >= rotation_time(&certificate) {
            match rotate(&router, identity.clone(), configured.clone()).await {
                Ok(()) => tracing::info!("the node's client certificate is rotated"),
                Err(why) if now() > certificate.not_after => {
                    tracing::error!(
                        why,
                        "the node's certificate has expired: join again with a new token"
                    );
                }
                Err(why) => tracing::error!(why, "the node's client certificate is not rotated"),
            }
        }
        sleep(CHECK_PERIOD).await;
    }
}

async fn rotate(router: &Router, identity: NodeIdentity, cluster: Config) -> Result<(), String> {
    let pair = identity.request(&router.current().client).await?;
    let saved = spawn_blocking(move || identity.save(&cluster, &pair).map(|()| pair)).await;
    let Pair { certificate, key } = saved.map_err(|error| error.to_string())??;
    router.reroute(|config| config.identity = Some((certificate, key)));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_is_rotated_after_70_to_90_percent_of_its_life() {
        let year = Certificate { not_before: 1000, not_after: 2000, ..Certificate::default() };
        let times = (0..=255)
            .map(|last| rotation_time(&Certificate { serial: vec![last], ..year.clone() }));
        assert_eq!((times.clone().min(), times.max()), (Some(1700), Some(1900)));
    }

    #[test]
    fn a_denied_request_is_not_waited_for() {
        assert_eq!(outcome(&json!({"conditions": [{"type": "Approved"}]})), Ok(None));
        let denied = json!({"conditions": [{"type": "Denied", "message": "who?"}]});
        assert_eq!(outcome(&denied), Err("Denied: who?".to_owned()));
    }
}

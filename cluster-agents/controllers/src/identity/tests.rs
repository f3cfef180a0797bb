//! What scenarios cannot show of tokens and certificates: long waits, lagging caches, and what is signed.

use std::sync::Arc;

use kstore_agent_machinery::world::kinds::Watched;
use kstore_agent_testing::{Server, begin};
use kstore_pki::{Authority, Certificate, SigningKey, jwt, pem};
use serde_json::{Value, json};

use super::*;
use crate::ControllerOptions;

const HOUR: i64 = 3600;
const DAY: i64 = 24 * HOUR;

/// For O=dev, CN=ada.
const REQUEST: &str = "-----BEGIN CERTIFICATE REQUEST-----
MIGbME8CAQAwHDEMMAoGA1UECgwDZGV2MQwwCgYDVQQDDANhZGEwKjAFBgMrZXAD
IQAyAtruS1IBBm9ikVCOOTnVaJjb8Z9fbTT+eM+VIFhJfqAAMAUGAytlcANBAFYz
EpQbVZ4OI8ZHMi+vn0mdhDAMIFefOL8Sbh+nKyCYJKhPRnq0WAmoKdWyID0ocM7C
oUr94GKaNSigReBRWws=
-----END CERTIFICATE REQUEST-----";

fn request(name: &str, verdict: Option<&str>) -> Value {
    let condition =
        verdict.map(|name| json!([{"type": name, "lastUpdateTime": begin().to_string()}]));
    json!({
        "kind": "CertificateSigningRequest", "metadata": {"name": name},
        "spec": {"request": secrets::encode(REQUEST), "usages": ["client auth"],
                 "signerName": "kubernetes.io/kube-apiserver-client"},
        "status": {"conditions": condition},
    })
}

fn token_secret(name: &str) -> Value {
    json!({
        "kind": "Secret", "type": "kubernetes.io/service-account-token",
        "metadata": {"name": name, "annotations": {"kubernetes.io/service-account.name": "robot"}},
    })
}

fn robot() -> Value {
    json!({
        "kind": "ServiceAccount", "metadata": {"name": "robot"},
        "secrets": [{"name": "idle"}, {"name": "mounted"}, {"name": "used"}],
    })
}

/// For how many more seconds a certificate is valid that an authority of this age issues.
fn lifetime(requested: Option<i64>, authority_age: i64) -> Option<i64> {
    let now = begin().as_second();
    let mut options = ControllerOptions::default();
    options
        .signing_authorities
        .insert(None, Authority::create(now - authority_age).unwrap().pair().clone());
    let mut approved = request("a", Some("Approved"));
    approved["spec"]["expirationSeconds"] = json!(requested);
    let mut server = Server::with([approved]);
    server.settle(&mut [signing::controller(&options).unwrap().unwrap()]);
    let issued = server.find("CertificateSigningRequest", "a")?;
    let text = secrets::decode(issued["status"]["certificate"].as_str()?)?;
    Some(Certificate::parse(&pem::certificate(&text)?)?.not_after - now)
}

#[test]
fn a_lifetime_is_bounded_by_the_request_the_flag_and_the_authority() {
    assert_eq!(lifetime(Some(600), 0), Some(600));
    assert_eq!(lifetime(Some(999 * DAY), 0), Some(365 * DAY - 300));
    assert_eq!(lifetime(None, 3652 * DAY), Some(DAY));
    assert_eq!(lifetime(None, 3654 * DAY), None);
}

#[test]
fn answered_requests_are_kept_for_an_hour_and_others_for_a_day() {
    let mut server = Server::with([
        request("a", None),
        request("b", Some("Approved")),
        request("c", Some("Denied")),
    ]);
    for (wait, left) in [(HOUR - 1, 3), (1, 2), (23 * HOUR - 1, 2), (1, 0)] {
        server.advance(wait);
        server.settle(&mut [cleaner::controller()]);
        assert_eq!(server.world.tables.signing_requests.len(), left);
    }
}

#[test]
fn a_token_secret_waits_for_an_account_that_only_the_server_knows() {
    let key = Arc::new(SigningKey::from_pem(&SigningKey::generate().unwrap()).unwrap());
    let options =
        ControllerOptions { service_account_key: Some(key.clone()), ..Default::default() };
    let controllers = &mut [tokens::controller(&options).unwrap()];
    let mut server = Server::with([token_secret("key")]);
    server.answers.insert("/api/v1/namespaces/default/serviceaccounts/robot".to_owned(), robot());
    server.settle(controllers);
    server.put(robot());
    server.settle(controllers);
    let secret = server.world.tables.account_tokens.named("default", "key").unwrap();
    let text = secrets::value(secret, "token").unwrap();
    let token = jwt::Token::parse(&text).unwrap();
    assert!(token.is_signed_with(key.public()));
    assert_eq!(token.claims["sub"], "system:serviceaccount:default:robot");
}

#[test]
fn an_idle_generated_token_is_invalidated_and_later_deleted() {
    let mut server = Server::with(["idle", "manual", "mounted", "used"].map(token_secret));
    server.put(robot());
    server.put(json!({
        "kind": "Pod", "metadata": {"name": "p"},
        "spec": {"volumes": [{"name": "v", "secret": {"secretName": "mounted"}}]},
    }));
    server.put(json!({
        "kind": "ConfigMap", "data": {"since": "2020-01-01"},
        "metadata": {"namespace": "kube-system", "name": "kube-apiserver-legacy-service-account-token-tracking"},
    }));
    let used = json!({"kubernetes.io/legacy-token-last-used": "2099-01-01"});
    server.patch("Secret", "used", &json!({"metadata": {"labels": used}}));
    let period = ControllerOptions::default().legacy_token_clean_up_period;
    for (days, invalid, left) in [(364, 0, 4), (2, 1, 4), (365, 1, 4), (1, 0, 3)] {
        server.advance(days * DAY);
        server.settle(&mut [legacy_tokens::controller(period)]);
        let all = &server.world.tables.account_tokens;
        let labelled =
            all.all().filter(|secret| secret.label(legacy_tokens::INVALID_SINCE).is_some());
        assert_eq!((labelled.count(), all.len()), (invalid, left));
    }
    assert!(server.find("Secret", "idle").is_none());
}

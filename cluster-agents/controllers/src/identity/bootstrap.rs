//! Bootstrap tokens, with which nodes join: the signer signs the kubeconfig in the config map `cluster-info` with each
//! of them, so that a node can trust it, and the cleaner deletes those that have expired.

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, Deletion, Next};
use kstore_agent_machinery::world::kinds::{Key, Kind, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys};
use kstore_kubernetes_types::core::{ConfigMap, Secret};
use kstore_pki::jwt;

use super::{own_key, secrets};

const TOKEN_NAMESPACE: &str = "kube-system";
const SIGNATURE_PREFIX: &str = "jws-kubeconfig-";

pub(super) fn signer() -> Controller {
    let keys = |_: &World, _: &Change, out: &mut Keys| {
        out.extend([Key::new("kube-public", "cluster-info")])
    };
    Controller::new("bootstrap-signer-controller", keys, sign)
        .watching(&[Kind::ClusterInfo, Kind::BootstrapToken])
}

pub(super) fn cleaner() -> Controller {
    Controller::new("token-cleaner-controller", own_key, clean).watching(&[Kind::BootstrapToken])
}

fn sign(world: &World, key: &Key, now: Timestamp) -> Decision {
    let Some(info) = world.tables.cluster_infos.find(key) else { return Decision::nothing() };
    let mut data = info.data.clone().unwrap_or_default();
    let Some(kubeconfig) = data.get("kubeconfig").cloned() else { return Decision::nothing() };
    data.retain(|key, _| !key.starts_with(SIGNATURE_PREFIX));
    let tokens = world.tables.bootstrap_tokens.within(TOKEN_NAMESPACE);
    let valid = tokens.filter(|token| expiration(token).is_none_or(|end| now < end));
    data.extend(valid.filter_map(|token| signature(token, &kubeconfig)));
    if info.data.as_ref() == Some(&data) {
        return Decision::nothing();
    }
    Decision::one(Action::replace(&ConfigMap { data: Some(data), ..(**info).clone() }))
}

/// The entry of `cluster-info` for a token that is well-formed and may sign.
fn signature(token: &Secret, kubeconfig: &str) -> Option<(String, String)> {
    let id = token.name().strip_prefix("bootstrap-token-")?;
    let secret = secrets::value(token, "token-secret")?;
    let may_sign = id.len() == 6
        && id.bytes().all(|byte| byte.is_ascii_alphanumeric())
        && secrets::value(token, "token-id")? == id
        && secrets::value(token, "usage-bootstrap-signing")? == "true";
    let signature =
        may_sign.then(|| jwt::detached_signature(kubeconfig.as_bytes(), id, secret.as_bytes()))?;
    Some((format!("{SIGNATURE_PREFIX}{id}"), signature))
}

fn clean(world: &World, key: &Key, now: Timestamp) -> Decision {
    let token = world.tables.bootstrap_tokens.find(key).filter(|token| !token.is_deleting());
    let Some(token) = token.filter(|_| key.namespace == TOKEN_NAMESPACE) else {
        return Decision::nothing();
    };
    match expiration(token) {
        Some(end) if end <= now => {
            let version = token.metadata.resource_version.clone();
            Decision::one(Action::delete_with(
                &**token,
                Deletion { version, ..Deletion::default() },
            ))
        }
        Some(end) => Decision::nothing().then(Next::at(end, now)),
        None => Decision::nothing(),
    }
}

/// A token whose expiration cannot be read has expired. The end of the year 9999 is beyond `Timestamp`, and means never.
fn expiration(token: &Secret) -> Option<Timestamp> {
    let text = secrets::value(token, "expiration").filter(|text| !text.starts_with("9999-"))?;
    Some(text.parse().unwrap_or(Timestamp::MIN))
}

//! Fills secrets of the type `kubernetes.io/service-account-token`, and deletes them with their service account.
//!
//! Invariant: a secret is deleted only after the server itself has said that its account does not exist.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision, Next, Task};
use kstore_agent_machinery::rest::{self, Failure};
use kstore_agent_machinery::world::index::Index;
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys, Logic};
use kstore_kubernetes_client::Client;
use kstore_kubernetes_types::core::{Secret, ServiceAccount};
use kstore_kubernetes_types::meta::ObjectMeta;
use kstore_pki::{PkiError, SigningKey, jwt};
use serde_json::json;

use super::secrets;
use crate::ControllerOptions;

const ACCOUNT_NAME: &str = "kubernetes.io/service-account.name";
const ACCOUNT_UID: &str = "kubernetes.io/service-account.uid";

static BY_ACCOUNT: Index<Secret> = Index {
    name: "token secrets by account",
    kind: Kind::AccountToken,
    entries: |secret| vec![account_key(secret).to_string()],
};

/// None without a key to sign with.
pub(super) fn controller(options: &ControllerOptions) -> Option<Controller> {
    let key = options.service_account_key.clone()?;
    let tokens = Tokens { key, root_ca: options.root_ca.clone(), deleted: BTreeMap::new() };
    let controller = Controller::with_state("serviceaccount-token-controller", tokens);
    Some(controller.watching(&[Kind::ServiceAccount]).indexing(&BY_ACCOUNT))
}

struct Tokens {
    key: Arc<SigningKey>,
    root_ca: Option<String>,
    /// Deleted secrets, until their accounts no longer refer to them.
    deleted: BTreeMap<Key, Arc<Secret>>,
}

impl Logic for Tokens {
    fn keys(&mut self, world: &World, change: &Change, out: &mut Keys) {
        if let Change::Object { old: Some(Object::AccountToken(secret)), new: None } = change {
            self.deleted.insert(secret.key(), secret.clone());
        }
        match change.either() {
            Some(Object::AccountToken(secret)) => out.extend([secret.key()]),
            Some(Object::ServiceAccount(account)) => {
                out.extend(
                    world
                        .indexed(&BY_ACCOUNT, &account.key().to_string())
                        .map(|secret| secret.key()),
                );
            }
            _ => {}
        }
    }

    fn decide(&mut self, world: &World, key: &Key, now: Timestamp) -> Decision {
        if let Some(update) =
            self.deleted.get(key).and_then(|secret| remove_reference(world, secret))
        {
            return Decision::one(update).then(Next::at(now, now));
        }
        self.deleted.remove(key);
        let secret = world.tables.account_tokens.find(key).filter(|secret| !secret.is_deleting());
        let Some(secret) = secret else { return Decision::nothing() };
        let Some(account) = account_of(world, secret) else {
            let check = Task::new("require no account", secret.clone(), require_no_account);
            return Decision::all(vec![Action::Run(check), Action::delete(&**secret)]);
        };
        match self.filled(secret, account) {
            Ok(filled) if filled.data == secret.data => Decision::nothing(),
            Ok(filled) => Decision::one(Action::replace(&filled)),
            Err(_) => Decision::nothing().then(Next::Failed),
        }
    }
}

impl Tokens {
    fn filled(&self, secret: &Secret, account: &ServiceAccount) -> Result<Secret, PkiError> {
        let mut filled = secret.clone();
        let data = filled.data.get_or_insert_default();
        if let Some(root_ca) = &self.root_ca {
            data.insert("ca.crt".to_owned(), secrets::encode(root_ca));
        }
        if secrets::value(secret, "namespace").is_none() {
            data.insert("namespace".to_owned(), secrets::encode(secret.namespace()));
        }
        if secrets::value(secret, "token").is_none() {
            data.insert("token".to_owned(), secrets::encode(&self.token(secret, account)?));
        }
        let annotations = filled.metadata.annotations.get_or_insert_default();
        annotations.insert(ACCOUNT_UID.to_owned(), account.uid().to_owned());
        Ok(filled)
    }

    fn token(&self, secret: &Secret, account: &ServiceAccount) -> Result<String, PkiError> {
        let public = self.key.public();
        let head = json!({"alg": public.algorithm().name(), "kid": public.id()});
        let claims = json!({
            "iss": "kubernetes/serviceaccount",
            "kubernetes.io/serviceaccount/namespace": account.namespace(),
            "kubernetes.io/serviceaccount/secret.name": secret.name(),
            "kubernetes.io/serviceaccount/service-account.name": account.name(),
            "kubernetes.io/serviceaccount/service-account.uid": account.uid(),
            "sub": format!("system:serviceaccount:{}:{}", account.namespace(), account.name()),
        });
        jwt::sign(&head, &claims, &self.key)
    }
}

fn account_key(secret: &Secret) -> Key {
    Key::new(secret.namespace(), secret.annotation(ACCOUNT_NAME).unwrap_or_default())
}

/// A secret that names no uid fits any account of its name.
fn fits(secret: &Secret, account: &ObjectMeta) -> bool {
    let uid = secret.annotation(ACCOUNT_UID).filter(|uid| !uid.is_empty());
    uid.is_none() || uid == account.uid.as_deref()
}

fn account_of<'a>(world: &'a World, secret: &Secret) -> Option<&'a ServiceAccount> {
    let account = world.tables.service_accounts.find(&account_key(secret))?;
    fits(secret, &account.metadata).then_some(&**account)
}

/// The account of a secret, if it lists that secret, as it did for generated ones before 1.24.
pub(super) fn referring_account<'a>(
    world: &'a World,
    secret: &Secret,
) -> Option<&'a ServiceAccount> {
    let account = account_of(world, secret)?;
    account
        .secrets
        .iter()
        .flatten()
        .any(|listed| listed.name == secret.metadata.name)
        .then_some(account)
}

fn remove_reference(world: &World, secret: &Secret) -> Option<Action> {
    let mut account = referring_account(world, secret)?.clone();
    account.secrets.as_mut()?.retain(|listed| listed.name != secret.metadata.name);
    Some(Action::replace(&account))
}

async fn require_no_account(client: Client, secret: Arc<Secret>) -> Result<(), Failure> {
    let path = ServiceAccount::resource().path_of(&account_key(&secret));
    match rest::metadata(&client, &path).await? {
        Some(account) if fits(&secret, &account) => {
            Err(Failure::conflict(format!("{path} exists")))
        }
        _ => Ok(()),
    }
}

//! Publishes the server's certificate authority to every namespace, as `kube-root-ca.crt`.

use std::collections::{BTreeMap, BTreeSet};

use kstore_kubernetes_types::core::ConfigMap;
use kstore_kubernetes_types::meta::ObjectMeta;

use crate::identity::serviceaccount::is_active;
use kstore_agent_machinery::Controller;
use kstore_agent_machinery::action::{Action, Decision};
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};

const NAME: &str = "kube-root-ca.crt";
const ENTRY: &str = "ca.crt";
const DESCRIPTION: &str = "kubernetes.io/description";
const WORDS: &str = "Contains a CA bundle that can be used to verify the kube-apiserver when using \
    internal endpoints such as the internal service IP or kubernetes.default.svc. No other usage \
    is guaranteed across distributions of Kubernetes clusters.";

pub(crate) fn controller(pem: String) -> Controller {
    Controller::new("root-ca-cert-publisher", keys, move |world, key, _| decide(&pem, world, key))
        .watching(&[Kind::Namespace, Kind::RootCa])
}

fn keys(_: &World, change: &Change, out: &mut BTreeSet<Key>) {
    for side in change.sides() {
        match side {
            Object::Namespace(namespace) => out.insert(namespace.key()),
            Object::RootCa(map) => out.insert(Key::new("", map.namespace())),
            _ => false,
        };
    }
}

fn decide(pem: &str, world: &World, key: &Key) -> Decision {
    if !world.tables.namespaces.find(key).is_some_and(|namespace| is_active(namespace)) {
        return Decision::nothing();
    }
    let data = BTreeMap::from([(ENTRY.to_owned(), pem.to_owned())]);
    let Some(known) = world.tables.root_cas.named(&key.name, NAME) else {
        return Decision::one(Action::create(&ConfigMap {
            metadata: ObjectMeta {
                name: Some(NAME.to_owned()),
                namespace: Some(key.name.clone()),
                annotations: Some(described(BTreeMap::new())),
                ..ObjectMeta::default()
            },
            data: Some(data),
            ..ConfigMap::default()
        }));
    };
    let annotations = known.metadata.annotations.clone().unwrap_or_default();
    if known.data.as_ref() == Some(&data)
        && annotations.get(DESCRIPTION).is_some_and(|text| !text.is_empty())
    {
        return Decision::nothing();
    }
    let mut changed = (**known).clone();
    changed.data = Some(data);
    changed.metadata.annotations = Some(described(annotations));
    Decision::one(Action::replace(&changed))
}

fn described(mut annotations: BTreeMap<String, String>) -> BTreeMap<String, String> {
    annotations.insert(DESCRIPTION.to_owned(), WORDS.to_owned());
    annotations
}

//! Publishes the API server's certificate authority as the one cluster trust bundle of its signer.

use jiff::Timestamp;
use kstore_agent_machinery::action::{Action, Decision};
use kstore_agent_machinery::world::kinds::{Key, Kind, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys, Logic};
use kstore_kubernetes_types::gated::ClusterTrustBundle;
use ring::digest::{SHA256, digest};

pub(super) const NAME: &str = "kube-apiserver-serving-clustertrustbundle-publisher-controller";
const SIGNER: &str = "kubernetes.io/kube-apiserver-serving";

/// How many bytes of the certificates' digest go into the name.
const DIGEST_BYTES: usize = 12;

pub(super) fn controller(pem: &str) -> Controller {
    let digest = digest(&SHA256, pem.as_bytes());
    let mut name = SIGNER.replace('/', ":") + ":";
    name.extend(digest.as_ref()[..DIGEST_BYTES].iter().map(|byte| format!("{byte:02x}")));
    let mut wanted = ClusterTrustBundle::default();
    wanted.metadata.name = Some(name);
    (wanted.spec.signer_name, wanted.spec.trust_bundle) = (SIGNER.to_owned(), pem.to_owned());
    Controller::with_state(NAME, Publisher { wanted }).watching(&[Kind::ClusterTrustBundle])
}

struct Publisher {
    wanted: ClusterTrustBundle,
}

impl Logic for Publisher {
    fn started(&mut self, _: &World, _: Timestamp, out: &mut Keys) {
        out.insert(self.wanted.key());
    }

    fn keys(&mut self, _: &World, _: &Change, out: &mut Keys) {
        out.insert(self.wanted.key());
    }

    fn decide(&mut self, world: &World, key: &Key, _: Timestamp) -> Decision {
        let bundles = &world.tables.trust_bundles;
        let publish = match bundles.find(key) {
            None => Some(Action::create(&self.wanted)),
            Some(known) if known.spec.trust_bundle == self.wanted.spec.trust_bundle => None,
            Some(known) => {
                let spec = self.wanted.spec.clone();
                Some(Action::replace(&ClusterTrustBundle { spec, ..(**known).clone() }))
            }
        };
        let outdated = bundles.all().filter(|bundle| {
            bundle.spec.signer_name == SIGNER && bundle.name() != key.name && !bundle.is_deleting()
        });
        let deletions = outdated.map(|bundle| Action::delete(&**bundle));
        Decision::all(publish.into_iter().chain(deletions).collect())
    }
}

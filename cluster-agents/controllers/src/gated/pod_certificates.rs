//! Deletes old pod certificate requests, whether they were answered or not.

use jiff::{SignedDuration, Timestamp};
use kstore_agent_machinery::action::Decision;
use kstore_agent_machinery::world::kinds::{Key, Kind};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys};

pub(super) const NAME: &str = "podcertificaterequest-cleaner-controller";
const LIFE: SignedDuration = SignedDuration::from_mins(15);

pub(super) fn controller() -> Controller {
    Controller::new(NAME, keys, decide).watching(&[Kind::PodCertificateRequest])
}

fn keys(_: &World, change: &Change, out: &mut Keys) {
    out.extend(change.either().map(|request| Key::of(request.meta())));
}

fn decide(world: &World, key: &Key, now: Timestamp) -> Decision {
    let request = world.tables.pod_certificate_requests.find(key);
    request.map_or(Decision::nothing(), |request| super::expire(&**request, None, LIFE, now))
}

#[cfg(test)]
mod tests {
    use kstore_agent_testing::Server;
    use serde_json::json;

    #[test]
    fn a_request_is_deleted_after_fifteen_minutes() {
        let request = json!({"kind": "PodCertificateRequest", "metadata": {"name": "a"}});
        let (mut server, mut controllers) = (Server::with([request]), [super::controller()]);
        for (seconds, left) in [(890, 1), (20, 0)] {
            server.advance(seconds);
            server.settle(&mut controllers);
            assert_eq!(server.world.tables.pod_certificate_requests.len(), left);
        }
    }
}

//! Deletes requests an hour after they were answered, after a day without an answer, or when their certificate expires.

use jiff::{SignedDuration, Timestamp};
use kstore_agent_machinery::Controller;
use kstore_agent_machinery::action::{Action, Decision, Next};
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::{Key, Kind, Watched};
use kstore_kubernetes_types::certificates::CertificateSigningRequest;
use kstore_pki::{Certificate, pem};

use super::has_condition;
use crate::identity::{own_key, secrets};

const ANSWERED: SignedDuration = SignedDuration::from_hours(1);
const UNANSWERED: SignedDuration = SignedDuration::from_hours(24);

pub(in crate::identity) fn controller() -> Controller {
    Controller::new("certificatesigningrequest-cleaner-controller", own_key, decide)
        .watching(&[Kind::CertificateSigningRequest])
}

fn decide(world: &World, key: &Key, now: Timestamp) -> Decision {
    let request = world.tables.signing_requests.find(key).filter(|request| !request.is_deleting());
    match request.and_then(|request| Some((request, deadline(request)?))) {
        Some((request, deadline)) if deadline <= now => Decision::one(Action::delete(&**request)),
        Some((_, deadline)) => Decision::nothing().then(Next::at(deadline, now)),
        None => Decision::nothing(),
    }
}

fn deadline(request: &CertificateSigningRequest) -> Option<Timestamp> {
    let (created, status) = (pods::created(request)?, &request.status);
    if status.conditions.is_empty() {
        return created.checked_add(UNANSWERED).ok();
    }
    let by_conditions = status.conditions.iter().filter_map(|condition| {
        let kept = match condition.type_.as_str() {
            "Approved" if status.certificate.is_none() => UNANSWERED,
            "Approved" | "Denied" | "Failed" => ANSWERED,
            _ => return None,
        };
        condition.last_update_time.as_ref()?.0.checked_add(kept).ok()
    });
    let expiry = expiry(request).filter(|_| has_condition(request, "Approved"));
    // Upstream looks once an hour, so clients can read back even a certificate that has expired already.
    Some(by_conditions.chain(expiry).min()?.max(created.checked_add(ANSWERED).ok()?))
}

fn expiry(request: &CertificateSigningRequest) -> Option<Timestamp> {
    let text = secrets::decode(request.status.certificate.as_ref()?)?;
    Timestamp::from_second(Certificate::parse(&pem::certificate(&text)?)?.not_after).ok()
}

//! Issues the certificates of approved requests to the built-in signers.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use jiff::Timestamp;
use kstore_agent_machinery::Controller;
use kstore_agent_machinery::action::{Action, Decision, Task};
use kstore_agent_machinery::rest::Failure;
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::{Key, Kind};
use kstore_kubernetes_types::certificates::CertificateSigningRequest;
use kstore_pki::Authority;

use super::signers::Signer;
use super::{content, has_condition, is_open, with_condition};
use crate::ControllerOptions;
use crate::identity::{own_key, secrets};

/// In seconds. A certificate is valid from a little earlier, because clocks differ.
const BACKDATE: i64 = 5 * 60;
/// From this lifetime on, the backdating counts as a part of it.
const LONG_LIFETIME: i64 = 8 * 60 * 60;

struct Signing {
    authorities: BTreeMap<Option<Signer>, Authority>,
    longest_lifetime: i64,
}

/// None without an authority.
pub(in crate::identity) fn controller(
    options: &ControllerOptions,
) -> Result<Option<Controller>, String> {
    let mut authorities = BTreeMap::new();
    for (signer, pair) in &options.signing_authorities {
        authorities.insert(*signer, Authority::load(pair.clone()).map_err(|why| why.0)?);
    }
    if authorities.is_empty() {
        return Ok(None);
    }
    if authorities.len() > 1 && authorities.contains_key(&None) {
        return Err("cannot specify default and per controller certs at the same time".to_owned());
    }
    let longest_lifetime = i64::try_from(options.signing_duration.as_secs()).unwrap_or(i64::MAX);
    let signing = Signing { authorities, longest_lifetime };
    let decide = move |world: &World, key: &Key, now| {
        let answer = world
            .tables
            .signing_requests
            .find(key)
            .and_then(|request| signing.answer(request, now));
        answer.map_or(Decision::nothing(), Decision::one)
    };
    let controller =
        Controller::new("certificatesigningrequest-signing-controller", own_key, decide);
    Ok(Some(controller.watching(&[Kind::CertificateSigningRequest])))
}

impl Signing {
    fn answer(&self, request: &CertificateSigningRequest, now: Timestamp) -> Option<Action> {
        if !is_open(request) || !has_condition(request, "Approved") {
            return None;
        }
        let (spec, now) = (&request.spec, now.as_second());
        let signer = Signer::named(&spec.signer_name)?;
        let authority = self.authorities.get(&Some(signer)).or(self.authorities.get(&None))?;
        let content =
            content(request).ok_or_else(|| "unable to parse certificate request".to_owned());
        let content = match content
            .and_then(|content| signer.check(&content, &spec.usages).map(|()| content))
        {
            Ok(content) => content,
            Err(why) => {
                let failed = with_condition(request, "Failed", "SignerValidationFailure", why);
                return Some(Action::replace_status(&failed));
            }
        };
        if authority.not_after() <= now {
            return Some(retry("the signer has expired".to_owned()));
        }
        let granted =
            authority.grant(&content, &spec.usages, self.validity(spec.expiration_seconds, now));
        Some(granted.map_or_else(|why| retry(why.0), |certificate| issue(request, &certificate)))
    }

    fn validity(&self, requested: Option<i32>, now: i64) -> RangeInclusive<i64> {
        let lifetime = requested.map_or(i64::MAX, i64::from).min(self.longest_lifetime);
        let counted_from = if lifetime < LONG_LIFETIME { now } else { now - BACKDATE };
        now - BACKDATE..=counted_from.saturating_add(lifetime)
    }
}

fn issue(request: &CertificateSigningRequest, certificate: &str) -> Action {
    let mut issued = request.clone();
    issued.status.certificate = Some(secrets::encode(certificate));
    Action::replace_status(&issued)
}

/// Has the engine log a fault of the signer's own and try again; the request stays open.
fn retry(why: String) -> Action {
    Action::Run(Task::new("sign", why, |_, why| async { Err::<(), _>(Failure::other(why)) }))
}

//! Approves requests for the client certificate of a kubelet if the requester is authorised to have one.

use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use kstore_agent_machinery::action::{self, Action, Decision, Part, Target, Task};
use kstore_agent_machinery::rest::{self, Failure};
use kstore_agent_machinery::world::World;
use kstore_agent_machinery::world::kinds::{Key, Kind};
use kstore_agent_machinery::{BackOff, Controller};
use kstore_kubernetes_client::Client;
use kstore_kubernetes_types::certificates::{
    CertificateSigningRequest, CertificateSigningRequestSpec,
};
use serde_json::json;

use super::signers::Signer;
use super::{content, has_condition, is_open, with_condition};
use crate::identity::own_key;

/// The right to create a subresource of requests, and what the approval calls such a certificate.
struct Permission {
    subresource: &'static str,
    certificate: &'static str,
}

const OWN_NODE: Permission =
    Permission { subresource: "selfnodeclient", certificate: "self kubelet" };
const ANY_NODE: Permission = Permission { subresource: "nodeclient", certificate: "kubelet" };

pub(in crate::identity) fn controller() -> Controller {
    // A requester may be authorised later, so a refusal is tried again, ever more rarely.
    Controller::new("certificatesigningrequest-approving-controller", own_key, decide)
        .watching(&[Kind::CertificateSigningRequest])
        .back_off(BackOff { first: Duration::from_millis(200), most: Duration::from_secs(1000) })
}

fn decide(world: &World, key: &Key, _: Timestamp) -> Decision {
    let Some(request) = world.tables.signing_requests.find(key) else { return Decision::nothing() };
    let Some(permissions) = sufficient_permissions(request) else { return Decision::nothing() };
    let work = move |client, request| approve(client, request, permissions);
    Decision::one(Action::Run(Task::new("approve", request.clone(), work)))
}

/// `None` unless it is a pending, valid request of a kubelet.
fn sufficient_permissions(request: &CertificateSigningRequest) -> Option<&'static [Permission]> {
    let signer = Signer::named(&request.spec.signer_name)?;
    if signer != Signer::KubeletClient || !is_open(request) || has_condition(request, "Approved") {
        return None;
    }
    let content = content(request)?;
    signer.check(&content, &request.spec.usages).ok()?;
    Some(if content.common_name == request.spec.username {
        &[OWN_NODE, ANY_NODE]
    } else {
        &[ANY_NODE]
    })
}

async fn approve(
    client: Client,
    request: Arc<CertificateSigningRequest>,
    permissions: &[Permission],
) -> Result<(), Failure> {
    for Permission { subresource, certificate } in permissions {
        if may_create(&client, &request.spec, subresource).await? {
            let message = format!(
                "Auto approving {certificate} client certificate after SubjectAccessReview."
            );
            let approved = with_condition(&request, "Approved", "AutoApproved", message);
            let path = Target::of(&approved).path(Part::Approval);
            return rest::exchange(&client, "PUT", &path, &action::value(&approved))
                .await
                .map(drop);
        }
    }
    Err(Failure::conflict("the requester is not authorised to have a kubelet's certificate"))
}

async fn may_create(
    client: &Client,
    requester: &CertificateSigningRequestSpec,
    subresource: &str,
) -> Result<bool, Failure> {
    let review = json!({
        "apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview",
        "spec": {
            "user": requester.username, "uid": requester.uid,
            "groups": requester.groups, "extra": requester.extra,
            "resourceAttributes": {
                "verb": "create", "group": "certificates.k8s.io", "version": "*",
                "resource": "certificatesigningrequests", "subresource": subresource,
            },
        },
    });
    let path = "/apis/authorization.k8s.io/v1/subjectaccessreviews";
    Ok(rest::exchange(client, "POST", path, &review).await?["status"]["allowed"] == true)
}

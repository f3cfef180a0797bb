//! `AdmissionReview`: what a webhook is sent, and what its response means.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use kstore_objects::object::{self, Object, objects};
use kstore_objects::patch::JsonPatch;
use kstore_objects::status::{Cause, Details, Status};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::View;
use crate::outbound::webhook::{Envelope, Reply, ReviewVersion, unreadable};

/// So many warnings of one response are passed on; the headers of an answer have no room for more.
const WARNINGS: usize = 256;

/// Details of a denial that are longer are left out.
const DETAILS_BYTES: usize = 256 << 10;

/// In which phase of admission a webhook is called.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    Mutating,
    Validating,
}

/// What a webhook has decided.
pub(super) enum Verdict {
    Allowed(Option<JsonPatch>),
    Denied(Denial),
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Request<'a> {
    uid: &'a str,
    #[serde(flatten)]
    attributes: Object,
    object: Option<&'a Object>,
    old_object: Option<&'a Object>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Response {
    uid: Option<String>,
    allowed: Option<bool>,
    status: Option<Denial>,
    patch: Option<String>,
    patch_type: Option<String>,
    warnings: Option<Vec<String>>,
}

/// The status with which a webhook denies a request.
#[derive(Default, Deserialize)]
pub(super) struct Denial {
    code: Option<i32>,
    reason: Option<String>,
    message: Option<String>,
    details: Option<Box<RawValue>>,
}

/// The review of a request.
pub(super) fn request(envelope: &Envelope, view: &View<'_>) -> Result<Vec<u8>, String> {
    let (object, old_object) = (view.object.as_deref(), view.old.as_deref());
    let request = Request { uid: &envelope.uid, attributes: view.attributes(), object, old_object };
    Ok(envelope.around(&serde_json::to_string(&request).map_err(|why| why.to_string())?))
}

/// Reads a reply and passes its warnings on. An error is a failed call.
pub(super) fn verdict(
    envelope: &Envelope,
    reply: &Reply,
    phase: Phase,
    warn: &dyn Fn(String),
) -> Result<Verdict, String> {
    let invalid = |why: &str| format!("received invalid webhook response: {why}");
    let response = reply.response.as_ref().ok_or_else(|| invalid("webhook response was absent"))?;
    let response: Response = serde_json::from_str(response.get())
        .map_err(|why| format!("failed to call webhook: {}", unreadable(&why)))?;
    envelope.check(reply, response.uid.as_deref()).map_err(|why| invalid(&why))?;
    let patch = response.patch.filter(|patch| !patch.is_empty());
    let patch_type = match envelope.version {
        ReviewVersion::V1 => {
            patch_type(phase, patch.as_deref(), response.patch_type.as_deref()).map_err(invalid)?
        }
        ReviewVersion::V1Beta1 => "JSONPatch",
    };
    let warnings = response.warnings.into_iter().flatten();
    warnings.filter(|text| !text.is_empty()).take(WARNINGS).for_each(warn);
    if response.allowed != Some(true) {
        return Ok(Verdict::Denied(response.status.unwrap_or_default()));
    }
    match patch.filter(|_| phase == Phase::Mutating) {
        Some(patch) => decode(&patch, patch_type).map(Verdict::Allowed),
        None => Ok(Verdict::Allowed(None)),
    }
}

/// The type of a response's patch: both or neither must be there, and neither in the validating phase.
fn patch_type<'a>(
    phase: Phase,
    patch: Option<&str>,
    named: Option<&'a str>,
) -> Result<&'a str, &'static str> {
    match (phase, patch, named) {
        (_, None, None) => Ok(""),
        (Phase::Validating, Some(_), _) => Err("validating webhook may not return response.patch"),
        (Phase::Validating, None, _) => Err("validating webhook may not return response.patchType"),
        (_, Some(_), None) => Err("webhook returned response.patch but not response.patchType"),
        (_, None, Some(_)) => Err("webhook returned response.patchType but not response.patch"),
        (_, Some(_), Some("")) => Err("webhook returned invalid response.patchType of \"\""),
        (_, Some(_), Some(named)) => Ok(named),
    }
}

/// A patch from its base64; `None` if it has no operations.
fn decode(patch: &str, patch_type: &str) -> Result<Option<JsonPatch>, String> {
    let undecodable = |why| format!("received undecodable patch in webhook response: {why}");
    // Go skips line ends, which some encoders write.
    let bytes = STANDARD.decode(patch.replace(['\r', '\n'], ""));
    let bytes = bytes.map_err(|why| undecodable(why.to_string()))?;
    let (patch, _) = JsonPatch::parse(&bytes).map_err(|status| undecodable(status.message))?;
    match patch_type {
        _ if patch.is_empty() => Ok(None),
        "JSONPatch" => Ok(Some(patch)),
        other => Err(format!("unsupported patch type {other:?}")),
    }
}

impl Denial {
    /// What the client is told.
    pub(super) fn into_status(self, webhook: &str) -> Status {
        let (message, reason) = (self.message.unwrap_or_default(), self.reason.unwrap_or_default());
        let denied = format!("admission webhook {webhook:?} denied the request");
        let message = match [&message, &reason].into_iter().find(|text| !text.is_empty()) {
            Some(why) => format!("{denied}: {why}"),
            None => format!("{denied} without explanation"),
        };
        let code = u16::try_from(self.code.unwrap_or(0).max(400)).ok().filter(|code| *code < 1000);
        let text = self.details.filter(|text| text.get().len() <= DETAILS_BYTES);
        let details =
            text.and_then(|text| serde_json::from_str(text.get()).ok().as_ref().map(details));
        Status { code: code.unwrap_or(500), reason: reason.into(), message, details, next: None }
    }
}

fn details(given: &Object) -> Details {
    let text = |of: &Object, member: &str| object::text(of, &[member]).to_owned();
    let cause = |of| Cause {
        reason: text(of, "reason"),
        message: text(of, "message"),
        field: text(of, "field"),
    };
    let seconds = object::number(given, &["retryAfterSeconds"]).unwrap_or(0);
    Details {
        name: text(given, "name"),
        group: text(given, "group"),
        kind: text(given, "kind"),
        uid: text(given, "uid"),
        causes: objects(given, &["causes"]).map(cause).collect(),
        retry_after_seconds: seconds.try_into().unwrap_or(0),
    }
}

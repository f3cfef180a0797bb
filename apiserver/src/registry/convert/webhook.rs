//! `ConversionReview`: what a conversion webhook is sent, and what of its response is believed.
//!
//! Invariant: of an object's metadata a webhook changes labels and annotations only.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use kstore_kinds::custom::Definition;
use kstore_kinds::meta;
use kstore_objects::field::{FieldErrors, Path};
use kstore_objects::object::{self, Object};
use kstore_objects::schema::json::{MAX_DEPTH, height};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use serde_json::value::RawValue;

use crate::auth::lookup::Lookup;
use crate::outbound::webhook::{Endpoint, Envelope, Reply, ReviewVersion, unreadable};

/// How long a call may take (upstream's number).
const TIMEOUT: Duration = Duration::from_secs(30);

/// The webhooks in use, by their configuration: the definitions of one operator share their connections.
#[derive(Default)]
pub(crate) struct Converters(Mutex<BTreeMap<String, Arc<Converter>>>);

impl Converters {
    pub(super) fn of(&self, definition: &Definition) -> Arc<Converter> {
        let text = definition.webhook.as_deref().unwrap_or_default();
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(all.entry(text.to_owned()).or_insert_with(|| Arc::new(Converter::read(text))))
    }

    /// Forgets all, so that replaced configurations do not add up.
    pub(crate) fn clear(&self) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clear();
    }
}

/// A conversion webhook.
pub(super) struct Converter {
    endpoint: Result<Endpoint, String>,
    version: Option<ReviewVersion>,
}

#[derive(Serialize)]
struct Request<'a> {
    uid: &'a str,
    #[serde(rename = "desiredAPIVersion")]
    api_version: &'a str,
    objects: &'a [&'a mut Object],
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Response<'a> {
    uid: Option<String>,
    result: Option<Outcome>,
    #[serde(borrow)]
    converted_objects: Option<Vec<&'a RawValue>>,
}

#[derive(Default, Deserialize)]
struct Outcome {
    status: Option<String>,
    message: Option<String>,
}

impl Converter {
    fn read(text: &str) -> Self {
        let webhook: Object = serde_json::from_str(text).unwrap_or_default();
        Self {
            endpoint: Endpoint::of(object::map(&webhook, &["clientConfig"])),
            version: ReviewVersion::first_of(object::list(&webhook, &["conversionReviewVersions"])),
        }
    }

    /// Converts objects in place. An error goes on from "conversion webhook for KIND".
    pub(super) async fn convert(
        &self,
        lookup: &dyn Lookup,
        uid: String,
        objects: &mut [&mut Object],
        api_version: &str,
    ) -> Result<(), String> {
        let failed = |why: String| format!("failed: {why}");
        let version = self.version.ok_or("failed: no supported conversion review versions")?;
        let endpoint = self.endpoint.as_ref().map_err(|why| failed(why.clone()))?;
        let request = serde_json::to_string(&Request { uid: &uid, api_version, objects });
        let envelope =
            Envelope { group: "apiextensions.k8s.io", version, kind: "ConversionReview", uid };
        let review = envelope.around(&request.map_err(|why| failed(why.to_string()))?);
        let reply = endpoint.post(lookup, review, TIMEOUT).await.map_err(failed)?;
        let converted = converted_objects(&envelope, &reply).map_err(failed)?;
        if converted.len() != objects.len() {
            return Err(format!(
                "returned {} objects, expected {}",
                converted.len(),
                objects.len()
            ));
        }
        for (index, (object, text)) in objects.iter_mut().zip(converted).enumerate() {
            let at_index = |why| format!("returned invalid object at index {index}: {why}");
            let mut new: Object =
                serde_json::from_str(text.get()).map_err(|why| at_index(unreadable(&why)))?;
            if new.values().any(|member| height(member) >= MAX_DEPTH) {
                return Err(at_index("it is nested deeper than a request may be".to_owned()));
            }
            check_kind(&new, object, api_version).map_err(at_index)?;
            check_same(&new, object).map_err(|why| format!("returned invalid object: {why}"))?;
            restore_metadata(&mut new, object)
                .map_err(|why| format!("returned invalid metadata: {why}"))?;
            **object = new;
        }
        Ok(())
    }
}

fn converted_objects<'a>(
    envelope: &Envelope,
    reply: &'a Reply,
) -> Result<Vec<&'a RawValue>, String> {
    let text = reply.response.as_ref().ok_or("no response provided")?;
    let response: Response<'_> =
        serde_json::from_str(text.get()).map_err(|why| unreadable(&why))?;
    envelope.check(reply, response.uid.as_deref())?;
    let Outcome { status, message } = response.result.unwrap_or_default();
    match (status.unwrap_or_default().as_str(), message.unwrap_or_default().as_str()) {
        ("Success", _) => Ok(response.converted_objects.unwrap_or_default()),
        (status, "") => Err(format!("response.result.status was '{status}', not 'Success'")),
        (_, message) => Err(message.to_owned()),
    }
}

fn check_kind(new: &Object, old: &Object, api_version: &str) -> Result<(), String> {
    let kind = object::text(old, &["kind"]);
    for (what, member, wanted) in
        [("groupVersion", "apiVersion", api_version), ("kind", "kind", kind)]
    {
        let got = object::text(new, &[member]);
        if got != wanted {
            return Err(format!("invalid {what} (expected {wanted}, received {got})"));
        }
    }
    Ok(())
}

fn check_same(new: &Object, old: &Object) -> Result<(), String> {
    for (what, member) in [("name", "name"), ("namespace", "namespace"), ("UID", "uid")] {
        let [wanted, got] = [old, new].map(|of| object::text(of, &["metadata", member]));
        if got != wanted {
            return Err(format!("must have the same {what}: {wanted} != {got}"));
        }
    }
    Ok(())
}

/// Gives a converted object the metadata of the original, with its own labels and annotations.
fn restore_metadata(new: &mut Object, old: &Object) -> Result<(), String> {
    let returned = object::map(new, &["metadata"]).ok_or("missing metadata in converted object")?;
    let mut metadata = object::map(old, &["metadata"]).cloned().unwrap_or_default();
    for member in ["labels", "annotations"] {
        match returned.get(member) {
            None | Some(Value::Null) => metadata.shift_remove(member),
            Some(Value::Object(all)) if all.is_empty() => metadata.shift_remove(member),
            Some(Value::Object(all)) if all.values().all(Value::is_string) => {
                metadata.insert(member.to_owned(), all.clone().into())
            }
            Some(_) => {
                return Err(format!("metadata.{member} must be strings in converted object"));
            }
        };
    }
    new.insert("metadata".to_owned(), metadata.into());
    let mut errors = FieldErrors::default();
    if new.get("metadata") != old.get("metadata") {
        meta::check_labels_of(new, &Path::new("metadata"), &mut errors);
    }
    if errors.is_empty() { Ok(()) } else { Err(errors.joined()) }
}

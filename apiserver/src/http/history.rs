//! What an object was: a `GET` of it with `?history=N`, which answers its last N states, newest first.
//!
//! It is a read of that object, also for authorisation, and works as well when the object is gone. Other
//! servers pass the word over and answer the object itself; clients tell by the kind.
//!
//! ```text
//!   {"kind":"ObjectHistory","apiVersion":"kstore/v1",
//!    "items":[{"revision":"812","time":"2026-12-17T15:04:05Z","user":"ada","object":{...}},   the newest
//!             {"revision":"640","time":"...","user":"bob","object":null},                    deleted
//!             ...],
//!    "forgotten":false}                                            whether there was more before
//! ```

use axum::response::Response;
use kstore_objects::schema::time;
use kstore_objects::status::Status;
use serde_json::{Value, json};

use super::resource::Incoming;
use crate::auth::lookup::Answer;
use crate::registry::Call;
use crate::storage::PastState;

/// States that one answer holds at most, whatever is asked.
const STATES_MAX: usize = 500;

impl Incoming<'_> {
    pub(super) async fn history(&self, call: &Call<'_>, count: &str) -> Answer<Response> {
        let asked: usize = count.parse().ok().filter(|count| *count > 0).ok_or_else(|| {
            Box::new(Status::bad_request(format!("history must be a number, not \"{count}\"")))
        })?;
        let registry = &self.server.registry;
        let past = registry.history(call, asked.min(STATES_MAX)).await?;
        let mut items = Vec::new();
        for PastState { revision, time, value, writer } in past.states {
            let object = match value {
                Some(value) => Some(registry.decode(call.kind, &value, revision).await?),
                None => None,
            };
            let seconds = time.and_then(|time| i64::try_from(time.as_secs()).ok());
            let time = seconds.and_then(time::format);
            items.push(json!({
                "revision": revision.to_string(), "time": time, "user": writer, "object": object,
            }));
        }
        let answer = json!({
            "kind": "ObjectHistory",
            "apiVersion": "kstore/v1",
            "items": items,
            "forgotten": past.forgotten,
        });
        let Value::Object(answer) = answer else { return Err(Box::new(Status::no_such_path())) };
        Ok(self.other_answer(200, answer))
    }
}

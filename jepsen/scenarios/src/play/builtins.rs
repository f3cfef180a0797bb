//! The macros whose values are known only when a step is played.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::{SignedDuration, Timestamp};
use serde_json::Value;

use super::Play;
use crate::Result;
use crate::cluster::eventually;
use crate::path::{Path, name_of, plain, uid_of};
use crate::script::step::Target;
use crate::script::text::{body, expand, split, words};

impl Play<'_> {
    /// Expands a step, waiting for the objects that it refers to.
    pub(super) async fn expand(&self, text: &str) -> Result<String> {
        let attempt = || expand(text, &|name, arguments| self.builtin(name, arguments));
        eventually(self.rules.pace.timeout / 4, attempt).await
    }

    fn builtin(&self, name: &str, arguments: &str) -> Result<Option<String>> {
        Ok(Some(match (name, split(arguments, ',').as_slice()) {
            ("ns", _) => self.namespace.to_owned(),
            ("now", _) => format!("\"{:.0}\"", self.time(arguments)?),
            ("micronow", _) => format!("\"{:.6}\"", self.time(arguments)?),
            ("base64", _) => STANDARD.encode(arguments),
            ("merge", _) => body(&words(arguments))?.to_string(),
            ("uid", [resource, target]) => uid_of(&*self.first(resource, target)?).to_owned(),
            ("field", [resource, target, path]) => {
                let object = self.first(resource, target)?;
                plain(Path::parse(path).find(&object).ok_or(format!("{target} has no {path}"))?)
            }
            ("owner", [resource, target]) => {
                let object = self.first(resource, target)?;
                let resource = self.cluster.observer.lock().resource(resource);
                let resource = resource.ok_or("the owner's resource is not served")?;
                let (version, kind) = (&resource.api_version, &resource.kind);
                let (name, uid) = (name_of(&object), uid_of(&object));
                format!("apiVersion: {version}, kind: {kind}, name: {name:?}, uid: {uid}")
            }
            // Such as `$patch` in a strategic merge patch.
            _ => return Ok(None),
        }))
    }

    fn first(&self, resource: &str, target: &str) -> Result<Arc<Value>> {
        let text = format!("{resource} {target}");
        let (target, _) = Target::parse(&words(&text))?;
        self.select(&target).into_iter().next().ok_or(format!("there is no {text}"))
    }

    fn time(&self, offset: &str) -> Result<Timestamp> {
        let days = offset.strip_suffix('d').and_then(|days| days.parse::<i32>().ok());
        let offset = match days {
            Some(days) => SignedDuration::from_hours(i64::from(days) * 24),
            None if offset.is_empty() => SignedDuration::ZERO,
            None => offset.parse().map_err(|_| format!("{offset} is no duration"))?,
        };
        self.cluster.clock.now().checked_add(offset).map_err(|why| why.to_string())
    }
}

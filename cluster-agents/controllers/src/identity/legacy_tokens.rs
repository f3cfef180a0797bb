//! Invalidates generated token secrets that have been unused for the clean-up period, and deletes them after another.
//!
//! A secret is looked at once an hour and not when it changes: who removes the label to revive a token needs time to use it.

use std::time::Duration;

use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::Offset;
use kstore_agent_machinery::action::{self, Action, Decision, Deletion, Next, Part};
use kstore_agent_machinery::objects::pods;
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{Controller, Keys};
use kstore_kubernetes_types::core::Secret;
use kstore_objects::pod_refs;
use serde_json::json;

use super::tokens::referring_account;

const LAST_USED: &str = "kubernetes.io/legacy-token-last-used";
pub(super) const INVALID_SINCE: &str = "kubernetes.io/legacy-token-invalid-since";
const INTERVAL: Duration = Duration::from_secs(60 * 60);

pub(super) fn controller(period: Duration) -> Controller {
    let decide = move |world: &World, key: &Key, now| match world.tables.account_tokens.find(key) {
        Some(secret) => Decision::all(Vec::from_iter(clean(world, secret, period, now)))
            .then(Next::After(INTERVAL)),
        None => Decision::nothing(),
    };
    Controller::new("legacy-serviceaccount-token-cleaner-controller", keys, decide).watching(&[
        Kind::AccountToken,
        Kind::TokenTracking,
        Kind::ServiceAccount,
        Kind::Pod,
    ])
}

fn keys(_: &World, change: &Change, out: &mut Keys) {
    let has_come_or_gone = change.sides().count() == 1;
    if let Some(Object::AccountToken(secret)) = change.either().filter(|_| has_come_or_gone) {
        out.insert(secret.key());
    }
}

fn clean(world: &World, secret: &Secret, period: Duration, now: Timestamp) -> Option<Action> {
    let horizon = now.checked_sub(period).ok()?;
    let is_long_ago = |day: &str| day.parse::<Date>().is_ok_and(|day| day < day_of(horizon));
    // The API server notes since when it has been recording the use of tokens.
    let tracking = world.tables.token_trackings.within("kube-system").next()?;
    let is_unused = is_long_ago(tracking.data.as_ref()?.get("since")?)
        && pods::created(secret)? < horizon
        && secret.label(LAST_USED).is_none_or(is_long_ago);
    if !is_unused
        || secret.is_deleting()
        || referring_account(world, secret).is_none()
        || is_mounted(world, secret)
    {
        return None;
    }
    let Some(since) = secret.label(INVALID_SINCE).filter(|day| day.parse::<Date>().is_ok()) else {
        let labels = json!({INVALID_SINCE: day_of(now).to_string()});
        return Some(Action::patch(secret, Part::Whole, json!({"metadata": {"labels": labels}})));
    };
    let unchanged =
        Deletion { version: secret.metadata.resource_version.clone(), ..Deletion::default() };
    is_long_ago(since).then(|| Action::delete_with(secret, unchanged))
}

fn day_of(time: Timestamp) -> Date {
    Offset::UTC.to_datetime(time).date()
}

fn is_mounted(world: &World, secret: &Secret) -> bool {
    let pods = world.tables.pods.within(secret.namespace()).map(|pod| action::value(&**pod));
    let references =
        pods.filter_map(|pod| Some(pod_refs::references(pod.as_object()?, secret.namespace())));
    references.flatten().any(|used| used.resource == "secrets" && used.name == secret.name())
}

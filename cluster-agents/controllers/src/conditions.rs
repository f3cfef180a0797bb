//! Lists of the standard conditions of `meta/v1`.

use jiff::Timestamp;
use kstore_kubernetes_types::meta::{Condition, Time};

pub(crate) fn new(
    type_: &str,
    status: &str,
    reason: &str,
    message: &str,
    now: Timestamp,
) -> Condition {
    Condition {
        type_: type_.to_owned(),
        status: status.to_owned(),
        reason: reason.to_owned(),
        message: message.to_owned(),
        last_transition_time: Some(Time(now)),
        ..Condition::default()
    }
}

/// Adds a condition or replaces the one of its type, whose time stays unless the status changes.
pub(crate) fn set(conditions: &mut Vec<Condition>, mut new: Condition) {
    let Some(known) = conditions.iter_mut().find(|known| known.type_ == new.type_) else {
        return conditions.push(new);
    };
    if known.status == new.status {
        new.last_transition_time = known.last_transition_time.take();
    }
    *known = new;
}

pub(crate) fn is_true(conditions: &[Condition], type_: &str) -> bool {
    conditions.iter().any(|condition| condition.type_ == type_ && condition.status == "True")
}

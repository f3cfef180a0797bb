//! Which names a definition gets: those that no other of its group has.

use std::collections::BTreeSet;

use kstore_objects::object::{self, Object};
use serde_json::{Value, json};

use super::change;
use super::summary::Summary;
use crate::auth::lookup::Answer;
use crate::registry::{Part, metadata};
use crate::server::Server;

/// The names that other definitions of a group have.
#[derive(Debug, Default)]
pub(super) struct Taken {
    resources: BTreeSet<String>,
    kinds: BTreeSet<String>,
}

impl Taken {
    pub(super) fn by<'a>(others: impl Iterator<Item = &'a Summary>, group: &str) -> Self {
        let mut taken = Self::default();
        for other in others.filter(|other| other.group == group) {
            taken.resources.extend(other.accepted.resources.iter().cloned());
            taken.kinds.extend(other.accepted.kinds.iter().cloned());
        }
        taken
    }
}

/// Accepts the names of a definition as far as they are free, and says so.
pub(super) async fn settle(server: &Server, name: &str, taken: &Taken) -> Answer<Option<Object>> {
    let now = metadata::timestamp(server.registry.now());
    let settle = |definition: &mut Object| {
        accept(definition, taken, &now);
        approve(definition, &now);
    };
    change(server, name, Part::Status, settle).await
}

/// Says whether a definition in a group of Kubernetes' own is approved.
fn approve(definition: &mut Object, now: &str) {
    if let Some((state, reason, message)) = kstore_kinds::approval(definition) {
        note(definition, ("KubernetesAPIApprovalPolicyConformant", state, reason, &message), now);
    }
}

fn accept(definition: &mut Object, taken: &Taken, now: &str) {
    let wanted = object::at(definition, &["spec", "names"]).cloned().unwrap_or_default();
    let mut names = object::at(definition, &["status", "acceptedNames"]).cloned();
    let names = names.get_or_insert_with(|| json!({}));
    if wanted == *names && holds(definition, "NamesAccepted") {
        return;
    }
    let mut fault: Option<(&str, String)> = None;
    let fields = [
        ("plural", &taken.resources, "PluralConflict"),
        ("singular", &taken.resources, "SingularConflict"),
        ("kind", &taken.kinds, "KindConflict"),
        ("listKind", &taken.kinds, "ListKindConflict"),
    ];
    for (field, used, reason) in fields {
        let name = wanted[field].as_str().unwrap_or_default();
        if names[field] != *name && used.contains(name) {
            fault = Some((reason, format!("{name:?} is already in use")));
        } else {
            names[field] = name.into();
        }
    }
    let short = wanted["shortNames"].as_array().into_iter().flatten().filter_map(Value::as_str);
    match short.into_iter().find(|name| taken.resources.contains(*name)) {
        Some(name) => fault = Some(("ShortNamesConflict", format!("{name:?} is already in use"))),
        None => copy(&wanted, names, "shortNames"),
    }
    copy(&wanted, names, "categories");
    object::set(definition, &["status", "acceptedNames"], names.clone());
    let is_free = fault.is_none();
    let (reason, message) = fault.unwrap_or(("NoConflicts", "no conflicts found".to_owned()));
    let state = if is_free { "True" } else { "False" };
    note(definition, ("NamesAccepted", state, reason, &message), now);
    if is_free {
        let message = "the initial names have been accepted";
        note(definition, ("Established", "True", "InitialNamesAccepted", message), now);
    } else if !has(definition, "Established") {
        let message = "not all names are accepted";
        note(definition, ("Established", "False", "NotAccepted", message), now);
    }
}

fn copy(from: &Value, to: &mut Value, field: &str) {
    let Some(members) = to.as_object_mut() else { return };
    match from.get(field) {
        Some(value) => members.insert(field.to_owned(), value.clone()),
        None => members.remove(field),
    };
}

fn has(definition: &Object, condition: &str) -> bool {
    state_of(definition, condition).is_some()
}

fn holds(definition: &Object, condition: &str) -> bool {
    state_of(definition, condition) == Some("True")
}

pub(super) fn state_of<'a>(definition: &'a Object, condition: &str) -> Option<&'a str> {
    let mut conditions = object::objects(definition, &["status", "conditions"]);
    let found = conditions.find(|one| object::text(one, &["type"]) == condition);
    found.map(|one| object::text(one, &["status"]))
}

/// Notes a condition: its type, its state, why, and in words.
pub(super) fn note(definition: &mut Object, condition: (&str, &str, &str, &str), now: &str) {
    let (of, state, reason, message) = condition;
    object::set_condition(
        definition,
        json!({
            "type": of, "status": state, "lastTransitionTime": now, "reason": reason,
            "message": message,
        }),
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    fn definition(plural: &str, kind: &str) -> Object {
        let names = json!({"plural": plural, "singular": plural, "kind": kind, "listKind": format!("{kind}List")});
        json!({"spec": {"group": "a.b", "names": names}, "status": {}}).as_object().unwrap().clone()
    }

    #[test]
    fn names_are_accepted_once() {
        let mut first = definition("widgets", "Widget");
        accept(&mut first, &Taken::default(), "now");
        assert_eq!(first["status"]["acceptedNames"], first["spec"]["names"]);
        assert_eq!(first["status"]["conditions"][1]["reason"], "InitialNamesAccepted");

        let mut second = definition("gadgets", "Widget");
        let taken = Taken::by([Summary::of(&first)].iter(), "a.b");
        accept(&mut second, &taken, "now");
        let conditions = &second["status"]["conditions"];
        assert_eq!(conditions[0]["reason"], "ListKindConflict");
        assert_eq!(conditions[1]["status"], "False");
        assert_eq!(second["status"]["acceptedNames"]["plural"], "gadgets");
        second["spec"]["names"] = second["status"]["acceptedNames"].clone();
        accept(&mut second, &taken, "now");
        assert_eq!(second["status"]["conditions"][0]["status"], "True", "what it has it may keep");
    }
}

//! Deletions: nothing is collected that has an owner, and nothing goes before what it has to wait for.

use super::history::LAG;
use super::{Check, History, Write};
use crate::objects::{Object, count};
use crate::process::Role;

const FOREGROUND: &str = "foregroundDeletion";

pub(super) struct Ownership;

impl Check for Ownership {
    fn check(&mut self, write: &Write<'_>, _: &History) {
        let object = write.object;
        if object.kind() == "ConfigMap" && write.deletes() && write.is_by(Role::Controllers) {
            check_collected(write);
        }
        if write.after.is_some() {
            return;
        }
        if object.kind() == "Namespace" {
            let left =
                count(write.objects.all().filter(|other| other.namespace() == object.name()));
            write.require(
                "a namespace goes last",
                left == 0,
                format_args!("{object} leaves {left} objects"),
            );
        } else if (object.has_finalizer(FOREGROUND) || object.has_finalizer("orphan"))
            && write.is_by(Role::Controllers)
            && !is_in_deleted_namespace(write)
        {
            check_dependents(write);
        }
    }
}

fn is_in_deleted_namespace(write: &Write<'_>) -> bool {
    write.objects.named("Namespace", "", write.object.namespace()).is_none_or(Object::is_deleting)
}

/// No controller but the garbage collector has a reason to delete a single ConfigMap.
fn check_collected(write: &Write<'_>) {
    let object = write.object;
    if write.origin.path.ends_with(object.name()) {
        let owner = write.objects.owner_of(object);
        let is_garbage = object.owner().is_some() && owner.is_none_or(Object::is_deleting);
        write.require("only garbage is collected", is_garbage, format_args!("{object} was none"));
    }
}

/// Dependents are excused that the collector may not have seen yet.
fn check_dependents(write: &Write<'_>) {
    let owner = write.object;
    let left: Vec<&Object> =
        write.objects.all().filter(|other| other.owner() == Some(owner.uid())).collect();
    write.limit(
        "an owner waits for its dependents",
        count(&left),
        count(left.iter().filter(|dependent| dependent.created.elapsed() < LAG)),
        format_args!("{owner} leaves {}", left.len()),
    );
}

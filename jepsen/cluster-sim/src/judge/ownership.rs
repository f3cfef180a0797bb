//! Deletions: nothing is collected that has an owner, and nothing goes before what it has to wait for.

use super::history::LAG;
use super::{Check, History, Write};
use crate::objects::{Object, count};

const FOREGROUND: &str = "foregroundDeletion";

pub(super) struct Ownership;

impl Check for Ownership {
    fn check(&mut self, write: &Write<'_>, _: &History) {
        let object = write.object;
        if object.kind() == "Namespace" && write.after.is_none() {
            let left =
                count(write.objects.all().filter(|other| other.namespace() == object.name()));
            write.require(
                "a namespace goes last",
                left == 0,
                format_args!("{object} leaves {left} objects"),
            );
        }
        // The API server removes an IPAddress in the commit that removes its Service.
        if !write.is_by_account("generic-garbage-collector") || object.kind() == "IPAddress" {
            return;
        }
        if write.deletes() {
            let owner = write.objects.owner_of(object);
            let is_garbage = object.owner().is_some()
                && owner.is_none_or(|owner| owner.has_finalizer(FOREGROUND));
            write.require(
                "only garbage is collected",
                is_garbage,
                format_args!("{object} was none"),
            );
        } else if write
            .ends(|owner| owner.has_finalizer(FOREGROUND) || owner.has_finalizer("orphan"))
        {
            check_dependents(write);
        }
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
        count(left.iter().filter(|dependent| dependent.created.max(owner.created).elapsed() < LAG)),
        format_args!("{owner} leaves {}", left.len()),
    );
}

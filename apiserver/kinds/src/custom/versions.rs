//! The order of versions: `v2`, `v1`, `v2beta1`, `v1alpha1`, and then the others by their names.

use std::cmp::Reverse;

use kstore_objects::object::{self, Object, objects};

/// Where a version stands among others; the first is preferred.
#[must_use]
pub fn rank(version: &str) -> (Reverse<u8>, Reverse<u64>, Reverse<u64>, String) {
    let numbers = version.strip_prefix('v').and_then(|rest| {
        let end = rest.find(|character: char| !character.is_ascii_digit()).unwrap_or(rest.len());
        let major: u64 = rest[..end].parse().ok()?;
        let (level, minor) = match &rest[end..] {
            "" => return Some((3, major, 0)),
            rest => rest.split_at_checked(rest.find(|it: char| it.is_ascii_digit())?)?,
        };
        let level = match level {
            "beta" => 2,
            "alpha" => 1,
            _ => return None,
        };
        Some((level, major, minor.parse().ok()?))
    });
    match numbers {
        Some((level, major, minor)) => {
            (Reverse(level), Reverse(major), Reverse(minor), String::new())
        }
        None => (Reverse(0), Reverse(0), Reverse(0), version.to_owned()),
    }
}

/// What everybody is told who asks for a version that will go.
pub(super) fn deprecation(of: &Object, version: &Object) -> String {
    if !object::flag(version, &["deprecated"]) {
        return String::new();
    }
    if let Some(own) = version.get("deprecationWarning").and_then(|it| it.as_str()) {
        return own.to_owned();
    }
    let group = object::text(of, &["spec", "group"]);
    let kind = object::text(of, &["spec", "names", "kind"]);
    let name = |version| object::text(version, &["name"]);
    let stays =
        |other: &&Object| object::flag(other, &["served"]) && !object::flag(other, &["deprecated"]);
    let newer = objects(of, &["spec", "versions"])
        .filter(stays)
        .map(name)
        .filter(|other| rank(other) < rank(name(version)))
        .min_by_key(|other| rank(other));
    let text = format!("{group}/{} {kind} is deprecated", name(version));
    newer.map_or_else(|| text.clone(), |newer| format!("{text}; use {group}/{newer} {kind}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stable_versions_come_first_and_the_newest_before_the_others() {
        let sorted = [
            "v10",
            "v2",
            "v1",
            "v11beta2",
            "v10beta3",
            "v3beta1",
            "v12alpha1",
            "v11alpha2",
            "foo1",
            "foo10",
        ];
        let mut versions = sorted;
        versions.reverse();
        versions.sort_by_key(|version| rank(version));
        assert_eq!(versions, sorted);
    }
}

//! A write as one line of a trace: the fields that it changed, without times and bookkeeping.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::objects::{Object, list, text};

/// Fields that say nothing about a decision.
const LEFT_OUT: [&str; 9] = [
    "managedFields",
    "containerStatuses",
    "hostIP",
    "hostIPs",
    "podIPs",
    "qosClass",
    "renewTime",
    "startTime",
    "uid",
];

/// What is shown of a new object.
const OF_NEW: [&str; 9] = [
    "replicas",
    "priority",
    "completions",
    "parallelism",
    "maxSurge",
    "maxUnavailable",
    "minAvailable",
    "cpu",
    "holderIdentity",
];

/// `None` if nothing of interest has changed.
pub(crate) fn describe(before: Option<&Object>, after: Option<&Object>) -> Option<String> {
    let Some(after) = after else { return Some(format!("removes {}", before?)) };
    if after.kind() == "Event" {
        let (about, message) = (after.text("involvedObject.name"), after.text("message"));
        return Some(format!("event {} on {about}: {message}", after.text("reason")));
    }
    let (old, mut new) = (before.map(fields).unwrap_or_default(), fields(after));
    for path in old.keys() {
        new.entry(path.clone()).or_insert_with(|| "-".to_owned());
    }
    let changes = new.iter().filter(|(path, value)| old.get(*path) != Some(value)).filter_map(
        |(path, value)| {
            let name = path.rsplit('/').next()?;
            (before.is_some() || OF_NEW.contains(&name)).then(|| format!(" {name}={value}"))
        },
    );
    let changes: String = changes.collect();
    match before {
        None => Some(format!("creates {after}{changes}")),
        Some(_) => (!changes.is_empty()).then(|| format!("changes {after}{changes}")),
    }
}

fn fields(object: &Object) -> BTreeMap<String, String> {
    let mut fields = BTreeMap::new();
    flatten("", &object.json, &mut fields);
    fields
}

fn flatten(path: &str, value: &Value, fields: &mut BTreeMap<String, String>) {
    let shown = match (path.rsplit('/').next().unwrap_or_default(), value) {
        (name, _) if LEFT_OUT.contains(&name) => return,
        ("endpoints" | "subsets", _) => list(value).len().to_string(),
        ("ownerReferences", _) => text(&value[0]["name"]).to_owned(),
        ("containers", _) => return flatten(&format!("{path}/0"), &value[0], fields),
        ("conditions", Value::Array(conditions)) => {
            return conditions.iter().for_each(|condition| {
                flatten(
                    &format!("{path}/{}", text(&condition["type"])),
                    &condition["status"],
                    fields,
                );
            });
        }
        (_, Value::Object(members)) => {
            return members
                .iter()
                .for_each(|(name, value)| flatten(&format!("{path}/{name}"), value, fields));
        }
        _ => value.to_string().replace('"', ""),
    };
    fields.insert(path.to_owned(), shown);
}

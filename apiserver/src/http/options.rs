//! Options of a request: what stands in its query, and in the body of a delete.

use std::time::Duration;

use http::HeaderMap;
use http::header::USER_AGENT;
use kstore_kinds::Kind;
use kstore_objects::field::{FieldErrors, Path};
use kstore_objects::object::{self, Object};
use kstore_objects::selector::{fields, labels};
use kstore_objects::status::Status;
use serde_json::Value;

use super::body;
use super::info::Query;
use super::resource::APPLY;
use super::route::Action;
use crate::auth::lookup::Answer;
use crate::registry::{DeleteOptions, DryRun, Filter, ListOptions, Propagation, WatchOptions};
use crate::storage::Content;

/// How long a watch lasts at least if nobody says otherwise; at most twice that (upstream's
/// numbers). It differs, so that clients do not all come back at once.
const WATCH: Duration = Duration::from_secs(1800);

/// No watch lasts longer, whatever the client says.
const LONGEST_WATCH: Duration = Duration::from_secs(24 * 3600);

/// `dryRun`.
pub(crate) fn dry_run(query: &Query) -> Answer<DryRun> {
    let mut found = DryRun::No;
    for value in query.all("dryRun") {
        match value {
            "" => {}
            "All" => found = DryRun::Yes,
            other => {
                let mut errors = FieldErrors::default();
                let given = Value::from(vec![other]);
                errors.add(
                    kstore_objects::field::Fault::NotSupported,
                    &Path::new("dryRun"),
                    given,
                    "supported values: \"All\"",
                );
                return Err(Box::new(Status::invalid("meta.k8s.io", "CreateOptions", "", &errors)));
            }
        }
    }
    Ok(found)
}

/// A manager's name has so many bytes at most (upstream's number).
const MANAGER_BYTES: usize = 128;

/// Who is noted as the writer: as the client says, or the name of its program.
pub(crate) fn manager(query: &Query, headers: &HeaderMap, action: Action) -> Answer<String> {
    let told = query.get("fieldManager");
    let mut errors = FieldErrors::default();
    let path = Path::new("fieldManager");
    let is_patch = matches!(action, Action::Patch(_) | Action::PatchScale);
    if is_patch && body::media_type(headers) == APPLY {
        if told.is_empty() {
            errors.required(&path, "is required for apply patch");
        }
    } else if is_patch && query.all("force").next().is_some() {
        errors.forbidden(&Path::new("force"), "may not be specified for non-apply patch");
    }
    if told.len() > MANAGER_BYTES {
        errors.too_long(&path, MANAGER_BYTES);
    }
    for (place, letter) in told.char_indices().filter(|(_, letter)| letter.is_control()) {
        let code = u32::from(letter);
        let why = format!("invalid character U+{code:04X} (at position {place})");
        errors.invalid(&path, told, why);
    }
    if !errors.is_empty() {
        let kind = match action {
            Action::Update(_) | Action::UpdateScale | Action::Finalize => "UpdateOptions",
            _ if is_patch => "PatchOptions",
            _ => "CreateOptions",
        };
        return Err(Box::new(Status::invalid("meta.k8s.io", kind, "", &errors)));
    }
    if !told.is_empty() {
        return Ok(told.to_owned());
    }
    let agent = headers.get(USER_AGENT).map(|value| String::from_utf8_lossy(value.as_bytes()));
    let program = agent.as_deref().and_then(|agent| agent.split('/').next()).unwrap_or_default();
    let mut name = String::new();
    for letter in program.chars().filter(|letter| !letter.is_control()) {
        if name.len() + letter.len_utf8() > MANAGER_BYTES {
            break;
        }
        name.push(letter);
    }
    Ok(name)
}

/// The selectors.
pub(crate) fn filter(kind: &Kind, query: &Query) -> Answer<Filter> {
    let bad = |why: String| Box::new(Status::bad_request(why));
    let labels =
        labels::Selector::parse(query.get("labelSelector")).map_err(|why| bad(why.to_string()))?;
    let text = query.get("fieldSelector");
    let fields = fields::Selector::parse(text).map_err(|why| bad(why.to_string()))?;
    for field in fields.terms().iter().map(|term| term.field.as_str()) {
        if !is_selectable(kind, field) {
            return Err(bad(unknown_field(kind, field)));
        }
    }
    Ok(Filter { labels, fields })
}

fn is_selectable(kind: &Kind, field: &str) -> bool {
    field == "metadata.name"
        || (field == "metadata.namespace" && kind.is_namespaced())
        || kind.selectable.iter().any(|known| known == field)
}

/// Kinds with selectable fields of their own say it in one way, the others in another.
fn unknown_field(kind: &Kind, field: &str) -> String {
    if kind.selectable.is_empty() { fields::not_known(field) } else { fields::not_supported(field) }
}

/// What to list.
pub(crate) fn list(kind: &Kind, query: &Query) -> Answer<ListOptions> {
    if query.all("sendInitialEvents").next().is_some() {
        let mut errors = FieldErrors::default();
        let why = "sendInitialEvents is forbidden for list";
        errors.forbidden(&Path::new("sendInitialEvents"), why);
        return Err(Box::new(Status::invalid("meta.k8s.io", "ListOptions", "", &errors)));
    }
    Ok(ListOptions {
        filter: filter(kind, query)?,
        limit: usize::try_from(whole(query, "limit")?.max(0)).unwrap_or(usize::MAX),
        next: query.get("continue").to_owned(),
        resource_version: query.get("resourceVersion").to_owned(),
        version_match: query.get("resourceVersionMatch").to_owned(),
        content: Content::Values,
    })
}

/// What to watch. `random` spreads the ends of watches.
pub(crate) fn watch(kind: &Kind, query: &Query, random: u64) -> Answer<WatchOptions> {
    let asked = query.all("sendInitialEvents").next();
    let initial_events = asked.map(|_| query.is_on("sendInitialEvents"));
    let timeout = match whole(query, "timeoutSeconds")? {
        seconds if seconds > 0 => Duration::from_secs(seconds.unsigned_abs()).min(LONGEST_WATCH),
        _ => WATCH + Duration::from_millis(random % 1_800_000),
    };
    Ok(WatchOptions {
        filter: filter(kind, query)?,
        resource_version: query.get("resourceVersion").to_owned(),
        version_match: query.get("resourceVersionMatch").to_owned(),
        initial_events,
        bookmarks: query.is_on("allowWatchBookmarks"),
        timeout,
    })
}

fn whole(query: &Query, name: &str) -> Answer<i64> {
    match query.get(name) {
        "" => Ok(0),
        text => text.parse().map_err(|_| {
            Box::new(Status::bad_request(format!(
                "strconv.ParseInt: parsing \"{text}\": invalid syntax"
            )))
        }),
    }
}

/// How to delete, from the query and the body.
pub(crate) fn delete(query: &Query, body: Option<&Object>) -> Answer<(DeleteOptions, DryRun)> {
    let empty = Object::new();
    let body = body.unwrap_or(&empty);
    let text =
        |path: &[&str]| Some(object::text(body, path).to_owned()).filter(|text| !text.is_empty());
    let grace = match object::number(body, &["gracePeriodSeconds"]) {
        Some(seconds) => Some(seconds),
        None if query.get("gracePeriodSeconds").is_empty() => None,
        None => Some(whole(query, "gracePeriodSeconds")?),
    };
    let in_body = object::text(body, &["propagationPolicy"]);
    let policy = if in_body.is_empty() { query.get("propagationPolicy") } else { in_body };
    let orphan = object::at(body, &["orphanDependents"]).and_then(Value::as_bool);
    let asked = query.all("orphanDependents").next();
    let orphan = orphan.or_else(|| asked.map(|_| query.is_on("orphanDependents")));
    let propagation = match (policy, orphan) {
        ("", None) => None,
        ("", Some(true)) | ("Orphan", None) => Some(Propagation::Orphan),
        ("", Some(false)) | ("Background", None) => Some(Propagation::Background),
        ("Foreground", None) => Some(Propagation::Foreground),
        (policy, orphan) => return Err(wrong_propagation(policy, orphan)),
    };
    let mut dry = dry_run(query)?;
    if !object::list(body, &["dryRun"]).is_empty() {
        dry = DryRun::Yes;
    }
    let options = DeleteOptions {
        grace,
        uid: text(&["preconditions", "uid"]),
        resource_version: text(&["preconditions", "resourceVersion"]),
        propagation,
    };
    Ok((options, dry))
}

/// The options of a creation or an update, as webhooks and policies see them.
pub(crate) fn of_write(query: &Query) -> Object {
    let given =
        ["fieldManager", "fieldValidation"].into_iter().filter(|name| !query.get(name).is_empty());
    given.map(|name| (name.to_owned(), query.get(name).into())).collect()
}

/// The same for a deletion: its body, and what the query has added.
pub(crate) fn of_deletion(options: &DeleteOptions, body: Option<Object>) -> Object {
    let mut shown = body.unwrap_or_default();
    if let Some(grace) = options.grace {
        shown.insert("gracePeriodSeconds".to_owned(), grace.into());
    }
    if let Some(policy) = options.propagation.filter(|_| !shown.contains_key("orphanDependents")) {
        shown.insert("propagationPolicy".to_owned(), format!("{policy:?}").into());
    }
    shown
}

fn wrong_propagation(policy: &str, orphan: Option<bool>) -> Box<Status> {
    let mut errors = FieldErrors::default();
    let path = Path::new("propagationPolicy");
    if orphan.is_some() {
        let why = "orphanDependents and deletionPropagation cannot be both set";
        errors.invalid(&path, policy, why);
    } else {
        errors.not_supported(&path, policy, &["Foreground", "Background", "Orphan", "nil"]);
    }
    Box::new(Status::invalid("meta.k8s.io", "DeleteOptions", "", &errors))
}

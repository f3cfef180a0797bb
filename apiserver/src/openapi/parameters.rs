//! The parameters of operations: what may stand in a path and in a query.

use kstore_objects::object::Object;
use serde_json::{Value, json};

use super::texts::Texts;

/// What a parameter is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Of {
    Text,
    Number,
    Truth,
}

/// A parameter of a query.
pub(super) type Parameter = (&'static str, Of);

/// What may be asked of whatever has an answer.
pub(super) const PRETTY: Parameter = ("pretty", Of::Text);

/// Of lists and watches.
pub(super) const LIST: &[Parameter] = &[
    ("allowWatchBookmarks", Of::Truth),
    ("continue", Of::Text),
    ("fieldSelector", Of::Text),
    ("labelSelector", Of::Text),
    ("limit", Of::Number),
    ("resourceVersion", Of::Text),
    ("resourceVersionMatch", Of::Text),
    ("sendInitialEvents", Of::Truth),
    ("shardSelector", Of::Text),
    ("timeoutSeconds", Of::Number),
    ("watch", Of::Truth),
];

/// Of whatever writes an object. Clients look for `fieldValidation` here to learn whether the
/// server checks fields, or whether they have to do it themselves.
pub(super) const WRITE: &[Parameter] =
    &[("dryRun", Of::Text), ("fieldManager", Of::Text), ("fieldValidation", Of::Text)];

/// Of patches.
pub(super) const PATCH: &[Parameter] = &[
    ("dryRun", Of::Text),
    ("fieldManager", Of::Text),
    ("fieldValidation", Of::Text),
    ("force", Of::Truth),
];

/// Of deleting one object.
pub(super) const DELETE: &[Parameter] = &[
    ("dryRun", Of::Text),
    ("gracePeriodSeconds", Of::Number),
    ("ignoreStoreReadErrorWithClusterBreakingPotential", Of::Truth),
    ("orphanDependents", Of::Truth),
    ("propagationPolicy", Of::Text),
];

/// Of deleting many.
pub(super) const DELETE_MANY: &[Parameter] = &[
    ("continue", Of::Text),
    ("dryRun", Of::Text),
    ("fieldSelector", Of::Text),
    ("gracePeriodSeconds", Of::Number),
    ("ignoreStoreReadErrorWithClusterBreakingPotential", Of::Truth),
    ("labelSelector", Of::Text),
    ("limit", Of::Number),
    ("orphanDependents", Of::Truth),
    ("propagationPolicy", Of::Text),
    ("resourceVersion", Of::Text),
    ("resourceVersionMatch", Of::Text),
    ("sendInitialEvents", Of::Truth),
    ("shardSelector", Of::Text),
    ("timeoutSeconds", Of::Number),
];

/// Of reading a log.
pub(super) const LOG: &[Parameter] = &[
    ("container", Of::Text),
    ("follow", Of::Truth),
    ("insecureSkipTLSVerifyBackend", Of::Truth),
    ("limitBytes", Of::Number),
    ("previous", Of::Truth),
    ("sinceSeconds", Of::Number),
    ("stream", Of::Text),
    ("tailLines", Of::Number),
    ("timestamps", Of::Truth),
];

/// Of a subresource that connects to another server.
pub(super) fn of_connection(subresource: &str) -> &'static [Parameter] {
    const EXEC: &[Parameter] = &[
        ("command", Of::Text),
        ("container", Of::Text),
        ("stderr", Of::Truth),
        ("stdin", Of::Truth),
        ("stdout", Of::Truth),
        ("tty", Of::Truth),
    ];
    match subresource {
        "exec" => EXEC,
        "attach" => &EXEC[1..],
        "portforward" => &[("ports", Of::Number)],
        _ => &[("path", Of::Text)],
    }
}

/// A parameter of a query, as a document says it of an action.
pub(super) fn in_query(texts: &Texts, action: &str, (name, of): Parameter) -> Value {
    let of = match of {
        Of::Text => "string",
        Of::Number => "integer",
        Of::Truth => "boolean",
    };
    let mut parameter = placed(name, "query", texts.of_parameter(action, name));
    parameter.insert("schema".to_owned(), json!({"type": of, "uniqueItems": true}));
    parameter.into()
}

/// A part of a path, as a document says it.
pub(super) fn in_path(name: &str, description: String) -> Value {
    let mut parameter = placed(name, "path", description);
    parameter.insert("required".to_owned(), true.into());
    parameter.insert("schema".to_owned(), json!({"type": "string", "uniqueItems": true}));
    parameter.into()
}

fn placed(name: &str, place: &str, description: String) -> Object {
    let mut parameter = Object::new();
    parameter.insert("name".to_owned(), name.into());
    parameter.insert("in".to_owned(), place.into());
    if !description.is_empty() {
        parameter.insert("description".to_owned(), description.into());
    }
    parameter
}

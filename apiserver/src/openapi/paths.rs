//! The operations of a document: what can be done at which path, from the rows of the kinds.
//!
//! ```text
//!   row ─┬─ /api/v1/pods                                 list of all namespaces
//!        ├─ /api/v1/namespaces/{namespace}/pods          list, create, delete many
//!        ├─ …/pods/{name}                                get, put, patch, delete
//!        └─ …/pods/{name}/status                         what its row says
//! ```
//!
//! kubectl finds a kind's `patch` here by its group, version and kind, and learns from it which
//! patches the server takes and whether it checks fields.

use kstore_kinds::{Kind, Subresource, Verb};
use kstore_objects::object::Object;
use kstore_objects::schema::conversion::Kinded;
use serde_json::{Value, json};

use super::parameters::{self, Parameter};
use super::schemas::{Schemas, Special};
use super::texts::Texts;
use crate::http::reviews::{Namespaced, Review};

const JSON: &str = "application/json";
const YAML: &str = "application/yaml";
const PROTOBUF: &str = "application/vnd.kubernetes.protobuf";

/// What pages about the API are given as.
pub(super) const PAGE: [&str; 3] = [JSON, PROTOBUF, YAML];

/// The methods of a path, in the order in which they are written.
const METHODS: [&str; 5] = ["get", "put", "post", "delete", "patch"];

/// Patches that are taken.
const PATCHES: [&str; 4] = [
    "application/apply-patch+yaml",
    "application/json-patch+json",
    "application/merge-patch+json",
    "application/strategic-merge-patch+json",
];

/// A version of a group, and how its operations are called.
#[derive(Debug, Clone, Copy)]
pub(super) struct Version<'a> {
    pub(super) group: &'a str,
    pub(super) version: &'a str,
}

impl Version<'_> {
    /// Where its resources are: `/api/v1`, `/apis/apps/v1`.
    pub(super) fn root(self) -> String {
        match self.group {
            "" => format!("/api/{}", self.version),
            group => format!("/apis/{group}/{}", self.version),
        }
    }

    /// The group in names: `core`, `apps`, `rbacAuthorization`.
    fn group_name(self) -> String {
        if self.group.is_empty() {
            return "core".to_owned();
        }
        let words = self.group.strip_suffix(".k8s.io").unwrap_or(self.group).split('.');
        words
            .enumerate()
            .map(|(at, word)| if at == 0 { word.to_owned() } else { big(word) })
            .collect()
    }

    /// What its operations are filed under: `apps_v1`.
    fn tag(self) -> String {
        format!("{}_{}", self.group_name(), self.version)
    }

    /// Group and version in the names of operations: `AppsV1`.
    fn name(self) -> String {
        format!("{}{}", big(&self.group_name()), big(self.version))
    }
}

/// A word with its first letter in upper case.
fn big(word: &str) -> String {
    let mut letters = word.chars();
    letters.next().map_or_else(String::new, |first| first.to_uppercase().chain(letters).collect())
}

/// Group, version and kind of what an operation is about.
type About<'a> = (&'a str, &'a str, &'a str);

/// What operations are done to: a resource, or a part of it.
#[derive(Clone, Copy)]
struct Subject<'a, 'n> {
    /// What is sent and answered.
    about: About<'a>,
    /// The end of the names of its operations: `NamespacedDeploymentScale`.
    name: &'n str,
    /// The kind of the resource.
    kind: &'a str,
    /// Which part; empty for the whole.
    part: &'a str,
}

impl Subject<'_, '_> {
    /// `read scale of the specified Deployment`, for verbs that need an object.
    fn specified(&self, verb: &str) -> String {
        match self.part {
            "" => format!("{verb} the specified {}", self.kind),
            part => format!("{verb} {part} of the specified {}", self.kind),
        }
    }

    /// `create an Event`, `create binding of a Pod`.
    fn any(&self, verb: &str) -> String {
        let kind = with_article(self.kind);
        match self.part {
            "" => format!("{verb} {kind}"),
            part => format!("{verb} {part} of {kind}"),
        }
    }
}

/// Upstream's grammar: what ends in one `s` is many.
fn with_article(kind: &str) -> String {
    if kind.ends_with('s') && !kind.ends_with("ss") {
        return kind.to_owned();
    }
    let article = if kind.starts_with(['A', 'E', 'I', 'O', 'U']) { "an" } else { "a" };
    format!("{article} {kind}")
}

/// An operation to be.
struct Operation<'a> {
    id: String,
    description: String,
    action: &'static str,
    about: About<'a>,
    parameters: Vec<Parameter>,
    body: Option<Value>,
    /// What it gives, with each of these codes.
    gives: Value,
    codes: &'static [(&'static str, &'static str)],
}

const OK: (&str, &str) = ("200", "OK");
const CREATED: (&str, &str) = ("201", "Created");
const ACCEPTED: (&str, &str) = ("202", "Accepted");

/// Writes the paths of a version of a group.
pub(super) struct Paths<'a, 's> {
    of: Version<'a>,
    schemas: &'s mut Schemas<'a>,
    paths: Object,
}

impl<'a, 's> Paths<'a, 's> {
    pub(super) fn new(of: Version<'a>, schemas: &'s mut Schemas<'a>) -> Self {
        let mut paths = Object::new();
        let list = schemas.kind("", "v1", "APIResourceList");
        let id = format!("get{}APIResources", of.name());
        let about = ("get available resources", id.as_str());
        paths.insert(format!("{}/", of.root()), page(&of.tag(), about, &PAGE, &list));
        Self { of, schemas, paths }
    }

    pub(super) fn finish(self) -> Object {
        self.paths
    }

    /// The paths of a kind.
    pub(super) fn kind(&mut self, kind: &'a Kind) {
        self.schemas.know(kind);
        let root = self.of.root();
        let place = if kind.is_namespaced() { "/namespaces/{namespace}" } else { "" };
        let own = format!("{root}{place}/{}", kind.resource);
        if kind.is_namespaced() && kind.verbs.contains(&Verb::List) {
            let all = self.list(kind, &format!("{}ForAllNamespaces", kind.kind));
            self.add(&format!("{root}/{}", kind.resource), vec![("get", all)]);
        }
        let name = format!("{}{}", namespaced(kind), kind.kind);
        let many: Vec<_> =
            kind.verbs.iter().filter_map(|verb| self.of_many(kind, *verb, &name)).collect();
        self.add(&own, many);
        let whole = Subject { about: names(kind), name: &name, kind: &kind.kind, part: "" };
        let mut one: Vec<_> =
            kind.verbs.iter().filter_map(|verb| self.of_one(whole, *verb)).collect();
        if kind.returns_deleted {
            let object = object(&self.schemas.kind(&kind.group, &kind.version, &kind.kind));
            for (_, operation) in one.iter_mut().filter(|(method, _)| *method == "delete") {
                operation.gives = object.clone();
            }
        }
        self.add(&format!("{own}/{{name}}"), one);
        for sub in &kind.subresources {
            let operations = self.part(kind, sub);
            self.add(&format!("{own}/{{name}}/{}", sub.name), operations);
        }
    }

    /// The path of a question.
    pub(super) fn review(&mut self, review: &'static Review) {
        let (place, namespaced) = match review.namespaced {
            Namespaced::Yes => ("/namespaces/{namespace}", "Namespaced"),
            Namespaced::No => ("", ""),
        };
        let about = (review.group, "v1", review.kind);
        let name = format!("{namespaced}{}", review.kind);
        let post = self.create(Subject { about, name: &name, kind: review.kind, part: "" });
        let path = format!("{}{place}/{}", self.of.root(), review.resource);
        self.add(&path, vec![("post", post)]);
    }

    fn of_many(
        &mut self,
        kind: &'a Kind,
        verb: Verb,
        name: &str,
    ) -> Option<(&'static str, Operation<'a>)> {
        let whole = Subject { about: names(kind), name, kind: &kind.kind, part: "" };
        Some(match verb {
            Verb::List => ("get", self.list(kind, name)),
            Verb::Create => ("post", self.create(whole)),
            Verb::DeleteCollection => {
                let id = format!("delete{}Collection{name}", self.of.name());
                let many = Operation {
                    id,
                    description: format!("delete collection of {}", kind.kind),
                    action: "deletecollection",
                    parameters: parameters::DELETE_MANY.to_vec(),
                    codes: &[OK],
                    ..self.delete(whole)
                };
                ("delete", many)
            }
            _ => return None,
        })
    }

    fn of_one(
        &mut self,
        subject: Subject<'a, '_>,
        verb: Verb,
    ) -> Option<(&'static str, Operation<'a>)> {
        Some(match verb {
            Verb::Get => ("get", self.read(subject)),
            Verb::Update => ("put", self.replace(subject)),
            Verb::Patch => ("patch", self.patch(subject)),
            Verb::Delete => ("delete", self.delete(subject)),
            _ => return None,
        })
    }

    fn part(&mut self, kind: &'a Kind, sub: &Subresource) -> Vec<(&'static str, Operation<'a>)> {
        let name = format!("{}{}{}", namespaced(kind), kind.kind, big(sub.name));
        let Kinded { group, version, kind: of } = kind.kinded_part(sub);
        let about = (group, version, of);
        let subject = Subject { about, name: &name, kind: &kind.kind, part: sub.name };
        if sub.name == "log" {
            return vec![("get", self.log(subject))];
        }
        if sub.connects() {
            let methods = if sub.name == "proxy" { &METHODS[..] } else { &["get", "post"] };
            return methods.iter().map(|method| (*method, self.connect(subject, method))).collect();
        }
        let mut all = Vec::new();
        for verb in sub.verbs {
            match verb {
                Verb::Create => all.push(("post", self.create(subject))),
                verb => all.extend(self.of_one(subject, *verb)),
            }
        }
        all
    }

    fn id(&self, verb: &str, name: &str) -> String {
        format!("{verb}{}{name}", self.of.name())
    }

    fn list(&mut self, kind: &'a Kind, name: &str) -> Operation<'a> {
        let list = self.schemas.kind(&kind.group, &kind.version, &kind.list_kind);
        Operation {
            id: self.id("list", name),
            description: format!("list or watch objects of kind {}", kind.kind),
            action: "list",
            about: names(kind),
            parameters: parameters::LIST.to_vec(),
            body: None,
            gives: content(
                &[
                    JSON,
                    "application/json;stream=watch",
                    PROTOBUF,
                    "application/vnd.kubernetes.protobuf;stream=watch",
                    YAML,
                ],
                &list,
            ),
            codes: &[OK],
        }
    }

    fn read(&mut self, subject: Subject<'a, '_>) -> Operation<'a> {
        let (group, version, kind) = subject.about;
        Operation {
            id: self.id("read", subject.name),
            description: subject.specified("read"),
            action: "get",
            about: subject.about,
            parameters: Vec::new(),
            body: None,
            gives: object(&self.schemas.kind(group, version, kind)),
            codes: &[OK],
        }
    }

    fn log(&mut self, subject: Subject<'a, '_>) -> Operation<'a> {
        let text = content(&[JSON, PROTOBUF, YAML, "text/plain"], &json!({"type": "string"}));
        let parameters = parameters::LOG.to_vec();
        Operation { parameters, gives: text, ..self.read(subject) }
    }

    fn connect(&self, subject: Subject<'a, '_>, method: &str) -> Operation<'a> {
        let Subject { about, name, kind, part } = subject;
        Operation {
            id: self.id("connect", &format!("{}{name}", big(method))),
            description: format!("connect {} requests to {part} of {kind}", method.to_uppercase()),
            action: "connect",
            about,
            parameters: parameters::of_connection(part).to_vec(),
            body: None,
            gives: content(&["*/*"], &json!({"type": "string"})),
            codes: &[OK],
        }
    }

    fn create(&mut self, subject: Subject<'a, '_>) -> Operation<'a> {
        Operation {
            id: self.id("create", subject.name),
            description: subject.any("create"),
            action: "post",
            codes: &[OK, CREATED, ACCEPTED],
            ..self.replace(subject)
        }
    }

    fn replace(&mut self, subject: Subject<'a, '_>) -> Operation<'a> {
        let (group, version, kind) = subject.about;
        let kind = self.schemas.kind(group, version, kind);
        Operation {
            id: self.id("replace", subject.name),
            description: subject.specified("replace"),
            action: "put",
            about: subject.about,
            parameters: parameters::WRITE.to_vec(),
            body: Some(json!({"content": content(&["*/*"], &kind), "required": true})),
            gives: object(&kind),
            codes: &[OK, CREATED],
        }
    }

    fn patch(&mut self, subject: Subject<'a, '_>) -> Operation<'a> {
        let patch = self.schemas.special(Special::Patch);
        // kubectl sends strategic patches wherever they are named here.
        let is_custom = self.schemas.is_custom(subject.about.2);
        let forms = PATCHES.into_iter().filter(|form| !is_custom || !form.contains("strategic"));
        let forms: Vec<&str> = forms.collect();
        Operation {
            id: self.id("patch", subject.name),
            description: subject.specified("partially update"),
            action: "patch",
            parameters: parameters::PATCH.to_vec(),
            body: Some(json!({"content": content(&forms, &patch), "required": true})),
            ..self.replace(subject)
        }
    }

    fn delete(&mut self, subject: Subject<'a, '_>) -> Operation<'a> {
        let options = self.schemas.kind("", "v1", "DeleteOptions");
        let status = self.schemas.kind("", "v1", "Status");
        Operation {
            id: self.id("delete", subject.name),
            description: subject.any("delete"),
            action: "delete",
            about: subject.about,
            parameters: parameters::DELETE.to_vec(),
            body: Some(json!({"content": content(&["*/*"], &options)})),
            gives: object(&status),
            codes: &[OK, ACCEPTED],
        }
    }

    /// Adds a path. Parameters that all of its operations have are the path's.
    fn add(&mut self, path: &str, mut operations: Vec<(&'static str, Operation<'a>)>) {
        if operations.is_empty() {
            return;
        }
        operations.sort_by_key(|(method, _)| METHODS.iter().position(|one| one == method));
        let everywhere = |own: &Parameter| {
            operations.iter().all(|(_, operation)| operation.parameters.contains(own))
        };
        let mut shared: Vec<Parameter> =
            operations[0].1.parameters.iter().filter(|own| everywhere(own)).copied().collect();
        let texts = self.schemas.texts();
        let first = &operations[0].1;
        let described_by = if first.action == "connect" {
            first.about.2
        } else {
            shared.push(parameters::PRETTY);
            first.action
        };
        let in_query = |one: &Parameter| parameters::in_query(texts, described_by, *one);
        let mut written: Vec<Value> = shared.iter().map(in_query).collect();
        if path.contains("{name}") {
            written.push(parameters::in_path("name", format!("name of the {}", first.about.2)));
        }
        if path.contains("{namespace}") {
            let what = "object name and auth scope, such as for teams and projects";
            written.push(parameters::in_path("namespace", what.to_owned()));
        }
        written.sort_by(|one, other| one["name"].as_str().cmp(&other["name"].as_str()));
        let tag = self.of.tag();
        let mut item = Object::new();
        for (method, operation) in operations {
            item.insert(method.to_owned(), operation.written(texts, &tag, &shared));
        }
        item.insert("parameters".to_owned(), written.into());
        self.paths.insert(path.to_owned(), item.into());
    }
}

impl Operation<'_> {
    fn written(self, texts: &Texts, tag: &str, shared: &[Parameter]) -> Value {
        let mut responses = Object::new();
        for (code, description) in self.codes {
            let response = json!({"description": description, "content": self.gives});
            responses.insert((*code).to_owned(), response);
        }
        responses.insert("401".to_owned(), json!({"description": "Unauthorized"}));
        let (group, version, kind) = self.about;
        let mut operation = Object::new();
        operation.insert("tags".to_owned(), json!([tag]));
        operation.insert("description".to_owned(), self.description.into());
        operation.insert("operationId".to_owned(), self.id.into());
        let own = self.parameters.into_iter().filter(|own| !shared.contains(own));
        let in_query = |one| parameters::in_query(texts, self.action, one);
        let own: Vec<Value> = own.map(in_query).collect();
        if !own.is_empty() {
            operation.insert("parameters".to_owned(), own.into());
        }
        if let Some(body) = self.body {
            operation.insert("requestBody".to_owned(), body);
        }
        operation.insert("responses".to_owned(), responses.into());
        operation.insert("x-kubernetes-action".to_owned(), self.action.into());
        operation.insert(
            "x-kubernetes-group-version-kind".to_owned(),
            json!({"group": group, "version": version, "kind": kind}),
        );
        operation.into()
    }
}

fn names(kind: &Kind) -> About<'_> {
    (&kind.group, &kind.version, &kind.kind)
}

fn namespaced(kind: &Kind) -> &'static str {
    if kind.is_namespaced() { "Namespaced" } else { "" }
}

fn content(media_types: &[&str], schema: &Value) -> Value {
    let all = media_types.iter().map(|one| ((*one).to_owned(), json!({"schema": schema})));
    Value::Object(all.collect())
}

/// What an object is given as.
fn object(schema: &Value) -> Value {
    content(&[JSON, PROTOBUF, YAML], schema)
}

/// A path with nothing but a page to get.
pub(super) fn page(
    tag: &str,
    (description, id): (&str, &str),
    media_types: &[&str],
    schema: &Value,
) -> Value {
    json!({"get": {
        "tags": [tag],
        "description": description,
        "operationId": id,
        "responses": {
            "200": {"description": "OK", "content": content(media_types, schema)},
            "401": {"description": "Unauthorized"},
        },
    }})
}

/// The page of a group, `/apis/<group>/`, and what it is called.
pub(super) fn group_page(group: &str, schemas: &mut Schemas<'_>) -> Value {
    let name = Version { group, version: "" }.group_name();
    let schema = schemas.kind("", "v1", "APIGroup");
    let id = format!("get{}APIGroup", big(&name));
    page(&name, ("get information of a group", &id), &PAGE, &schema)
}

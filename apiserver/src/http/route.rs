//! What a request does, decided once from its method and path, before anything is read.
//!
//! ```text
//!   Info ─► Route ─┬─ Document                    health, discovery, schemas, or nothing
//!                  ├─ Review                      a question that is answered and forgotten
//!                  ├─ Connect                     logs, streams and proxies: another server answers
//!                  └─ Resource: kind, part, Action
//! ```
//!
//! Invariant: a route says nothing about objects, so it may be found before it is known who asks; what
//! there is at a path is told to nobody who may not ask.

use std::sync::Arc;

use http::Method;
use kstore_kinds::{Catalogue, Kind, Of, Scope, Subresource, Verb};
use kstore_objects::status::Status;

use super::info::Info;
use super::negotiate::Offer;
use super::reviews::{self, Review};
use crate::auth::lookup::Answer;
use crate::registry::Part;

/// What a request does.
#[derive(Debug, Clone)]
pub(crate) enum Route {
    /// It reads what is no resource.
    Document,
    /// It asks a question.
    Review(&'static Review),
    /// It is answered by a kubelet, a pod or a service.
    Connect(Arc<Kind>, Subresource),
    /// It does something with a resource.
    Resource(Target),
}

/// What is done to which resource.
#[derive(Debug, Clone)]
pub(crate) struct Target {
    pub(crate) kind: Arc<Kind>,
    pub(crate) part: Option<Subresource>,
    pub(crate) action: Action,
}

/// What is done.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Action {
    Create,
    Get,
    List,
    Watch,
    Update(Part),
    Patch(Part),
    Delete,
    DeleteMany,
    /// The scale of an object, by itself.
    GetScale,
    UpdateScale,
    PatchScale,
    /// The finalizers of a namespace.
    Finalize,
    /// A pod gets its node.
    Bind,
    /// The same by the old path, where the name is the binding's.
    BindNamed,
    /// How a part of the control plane does, or all parts.
    GetComponent,
    ListComponents,
    Evict,
    MakeToken,
}

/// How long a request may take, and which others it stands in line with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Class {
    Reading,
    Writing,
    /// It goes on for as long as the client likes.
    Long,
}

impl Route {
    /// The route of a request.
    pub(crate) fn of(catalogue: &Catalogue, info: &Info, method: &Method) -> Answer<Self> {
        if info.path.starts_with("//") {
            return Err(no_such_path());
        }
        if !info.is_resource {
            return Ok(Self::Document);
        }
        if let Some((kind, part)) = connecting_part(catalogue, info) {
            if !connects_by(&part, info, method) {
                return Err(not_allowed());
            }
            return Ok(Self::Connect(Arc::clone(kind), part));
        }
        if method == Method::HEAD {
            return Err(not_allowed());
        }
        if let Some(review) = reviews::find(&info.group, &info.version, &info.resource) {
            return Ok(Self::Review(review));
        }
        target(catalogue, info).map(Self::Resource)
    }

    /// In which forms it answers.
    pub(crate) fn offer(&self) -> Offer {
        match self {
            Self::Document | Self::Review(_) | Self::Connect(..) => Offer::Plain,
            Self::Resource(target) => match target.action {
                _ if target.kind.custom().is_some()
                    && target.part.is_none_or(|it| it.of == Of::Own) =>
                {
                    Offer::Custom
                }
                Action::List | Action::ListComponents | Action::Watch => Offer::Many,
                _ => Offer::Shapes,
            },
        }
    }
}

impl Class {
    /// That of a request whose route may not be known.
    pub(crate) fn of(route: Option<&Route>, method: &Method) -> Self {
        match route {
            Some(Route::Connect(..) | Route::Resource(Target { action: Action::Watch, .. })) => {
                Self::Long
            }
            _ if matches!(*method, Method::GET | Method::HEAD | Method::OPTIONS) => Self::Reading,
            _ => Self::Writing,
        }
    }
}

/// The subresource at a path, if another server answers for it.
fn connecting_part<'a>(
    catalogue: &'a Catalogue,
    info: &Info,
) -> Option<(&'a Arc<Kind>, Subresource)> {
    if info.subresource.is_empty() || !(info.rest.is_empty() || info.subresource == "proxy") {
        return None;
    }
    let kind = catalogue.resource(&info.group, &info.version, &info.resource)?;
    let part =
        kind.subresource(&info.subresource).filter(|it| it.connects() || it.name == "log")?;
    let names_one = !matches!(&*info.name, "" | "." | "..")
        && kind.is_namespaced() != info.namespace.is_empty();
    names_one.then_some((kind, *part))
}

/// Whether such a subresource takes a request's method.
fn connects_by(part: &Subresource, info: &Info, method: &Method) -> bool {
    let has_verb = Verb::named(&info.verb).is_some_and(|verb| part.verbs.contains(&verb));
    match part.name {
        "proxy" => has_verb || method == Method::OPTIONS,
        _ => has_verb && method != Method::HEAD,
    }
}

fn target(catalogue: &Catalogue, info: &Info) -> Answer<Target> {
    let kind = catalogue.resource(&info.group, &info.version, &info.resource);
    let kind = kind.ok_or_else(no_such_path)?;
    // In paths a namespace lies in itself, and in no other: whoever may do something to the namespaces in
    // `mine` may not do it to another one.
    let is_itself = info.resource == "namespaces" && info.name == info.namespace;
    let is_inside = !info.namespace.is_empty() && !is_itself;
    if is_inside && kind.scope == Scope::Cluster {
        return Err(no_such_path());
    }
    let part = match info.subresource.as_str() {
        "" => None,
        name => {
            let found = kind.subresource(name).filter(|_| info.rest.is_empty());
            Some(*found.ok_or_else(no_such_path)?)
        }
    };
    for name in [&info.name, &info.namespace] {
        if matches!(name.as_str(), "." | "..") {
            let why = format!("Name parameter invalid: \"{name}\": may not be '{name}'");
            return Err(Box::new(Status::bad_request(why)));
        }
    }
    let verbs = part.map_or(kind.verbs, |part| part.verbs);
    let verb = Verb::named(&info.verb).filter(|verb| verbs.contains(verb));
    let verb = verb.ok_or_else(not_allowed)?;
    let is_of_one =
        matches!(verb, Verb::Create | Verb::Get | Verb::Update | Verb::Patch | Verb::Delete);
    let is_misplaced = kind.is_namespaced() && info.namespace.is_empty() && is_of_one;
    let names_none = info.name.is_empty() && matches!(verb, Verb::Update | Verb::Patch);
    let names_new = verb == Verb::Create && !info.name.is_empty() && part.is_none();
    if is_misplaced || names_none || names_new {
        return Err(not_allowed());
    }
    let action = match part {
        None => of_whole(kind, verb),
        Some(part) => of_part(part.name, verb).ok_or_else(no_such_path)?,
    };
    Ok(Target { kind: Arc::clone(kind), part, action })
}

fn of_whole(kind: &Kind, verb: Verb) -> Action {
    match verb {
        Verb::Create if kind.stored_under.is_empty() => Action::BindNamed,
        Verb::Get if kind.stored_under.is_empty() => Action::GetComponent,
        Verb::List if kind.stored_under.is_empty() => Action::ListComponents,
        Verb::Create => Action::Create,
        Verb::Get => Action::Get,
        Verb::List => Action::List,
        Verb::Watch => Action::Watch,
        Verb::Update => Action::Update(Part::Main),
        Verb::Patch => Action::Patch(Part::Main),
        Verb::Delete => Action::Delete,
        Verb::DeleteCollection => Action::DeleteMany,
    }
}

fn of_part(part: &'static str, verb: Verb) -> Option<Action> {
    Some(match (part, verb) {
        ("status", Verb::Get) => Action::Get,
        ("status", Verb::Update) => Action::Update(Part::Status),
        ("status", Verb::Patch) => Action::Patch(Part::Status),
        ("approval" | "ephemeralcontainers" | "resize", Verb::Get) => Action::Get,
        ("approval" | "ephemeralcontainers" | "resize", Verb::Update) => {
            Action::Update(Part::Named(part))
        }
        ("approval" | "ephemeralcontainers" | "resize", Verb::Patch) => {
            Action::Patch(Part::Named(part))
        }
        ("scale", Verb::Get) => Action::GetScale,
        ("scale", Verb::Update) => Action::UpdateScale,
        ("scale", Verb::Patch) => Action::PatchScale,
        ("finalize", Verb::Update) => Action::Finalize,
        ("binding", Verb::Create) => Action::Bind,
        ("eviction", Verb::Create) => Action::Evict,
        ("token", Verb::Create) => Action::MakeToken,
        _ => return None,
    })
}

fn no_such_path() -> Box<Status> {
    Box::new(Status::no_such_path())
}

/// 405 as upstream says it for methods that a path does not have.
pub(crate) fn not_allowed() -> Box<Status> {
    let text = "the server does not allow this method on the requested resource";
    let mut status = Status::new(405, "MethodNotAllowed", text);
    status.details = Some(kstore_objects::status::Details::default());
    Box::new(status)
}

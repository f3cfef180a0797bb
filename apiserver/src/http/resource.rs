//! Requests about resources: from verb and body to what the registry does, and back.

use std::sync::{Arc, Mutex, PoisonError};

use axum::body::{Body, HttpBody as _};
use axum::response::Response;
use http::HeaderMap;
use kstore_kinds::Kind;
use kstore_objects::object::{self, Object};
use kstore_objects::patch::{JsonPatch, parse_merge_patch, parse_strategic_patch};
use kstore_objects::schema::conversion::Kinded;
use kstore_objects::status::Status;
use kstore_ownership::Force;
use serde_json::Value;

use super::answer::{self, Asked};
use super::body::{self, BODY_BYTES, Decoded, FieldValidation};
use super::budget::Room;
use super::info::{Info, Query};
use super::negotiate::{Form, Shape};
use super::route::{Action, Target};
use super::{options, watch};
use crate::auth::User;
use crate::auth::lookup::Answer;
use crate::registry::{Call, Deleted, Noted, Part, Patch, Updated, Wish, revision};
use crate::server::Server;
use crate::storage::Freshness;

/// A request that passed the gates.
pub(crate) struct Incoming<'a> {
    pub(crate) server: &'a Arc<Server>,
    pub(crate) user: &'a User,
    pub(crate) info: &'a Info,
    pub(crate) query: &'a Query,
    pub(crate) headers: &'a HeaderMap,
    pub(crate) asked: Asked,
    /// Who is noted as the writer of what is written.
    pub(crate) manager: String,
    /// What the client shall be warned of.
    pub(crate) warnings: Mutex<Vec<String>>,
    /// What the trees of its bodies may take; given back when it is over.
    pub(crate) room: Mutex<Vec<Room<'a>>>,
}

/// An answer and what to warn of.
pub(crate) struct Outgoing {
    pub(crate) response: Response,
    pub(crate) warnings: Vec<String>,
}

impl From<Response> for Outgoing {
    fn from(response: Response) -> Self {
        Self { response, warnings: Vec::new() }
    }
}

/// Does what a request wants of a resource; `failed` makes the answer to a refusal.
pub(crate) async fn handle(
    mut it: Incoming<'_>,
    target: &Target,
    body: Body,
    failed: &(dyn Fn(&Status) -> Response + Sync),
) -> Answer<Outgoing> {
    it.manager = options::manager(it.query, it.headers, target.action)?;
    let options = options::of_write(it.query);
    let call = Call { options: Some(&options), ..it.call(target)? };
    if !target.kind.deprecation.is_empty() {
        call.warn(target.kind.deprecation.to_string());
    }
    // A refusal has warnings, too: webhooks explain themselves in them.
    let response = match it.act(&call, target.action, body).await {
        Ok(response) => response,
        Err(status) => failed(&status),
    };
    let warnings = std::mem::take(&mut *it.warnings.lock().unwrap_or_else(PoisonError::into_inner));
    Ok(Outgoing { response, warnings })
}

impl Incoming<'_> {
    fn call<'a>(&'a self, target: &'a Target) -> Answer<Call<'a>> {
        let kind = &target.kind;
        Ok(Call {
            user: self.user,
            kind,
            subresource: target.part.map_or("", |part| part.name),
            is_admitted: false,
            namespace: if kind.is_namespaced() { &self.info.namespace } else { "" },
            name: &self.info.name,
            dry_run: options::dry_run(self.query)?,
            warnings: Some(&self.warnings),
            options: None,
            noted: Noted::Manager(&self.manager),
        })
    }

    async fn act(&self, call: &Call<'_>, action: Action, body: Body) -> Answer<Response> {
        match action {
            Action::Create => self.create(call, body).await,
            Action::Get => self.get(call).await,
            Action::List => self.list(call).await,
            Action::Watch => self.watch(call).await,
            Action::Update(part) => self.update(call, part, body).await,
            Action::Patch(part) => self.patch(call, part, body).await,
            Action::Delete => self.delete(call, body).await,
            Action::DeleteMany => self.delete_all(call, body).await,
            Action::GetScale => self.scale(call).await,
            Action::UpdateScale => self.update_scale(call, body).await,
            Action::PatchScale => self.patch_scale(call, body).await,
            Action::Finalize => self.finalize(call, body).await,
            Action::Bind => self.bind(call, body).await,
            Action::BindNamed => self.bind_named(call, body).await,
            Action::GetComponent => self.component(call).await,
            Action::ListComponents => self.components(call).await,
            Action::Evict => self.evict(call, body).await,
            Action::MakeToken => self.token(call, body).await,
        }
    }

    /// Reads a body, once there is room for it and for its tree.
    pub(super) async fn read(&self, body: Body) -> Answer<Vec<u8>> {
        let budget = &self.server.requests.budget;
        let most = body.size_hint().upper().map_or(BODY_BYTES, |bytes| {
            usize::try_from(bytes).map_or(BODY_BYTES, |bytes| bytes.min(BODY_BYTES))
        });
        let room = budget.body(most).await;
        let bytes = body::read(body).await?;
        let tree = budget.tree(&bytes).await;
        self.room.lock().unwrap_or_else(PoisonError::into_inner).extend([room, tree]);
        Ok(bytes)
    }

    /// Reads a body that is an object of a kind, and sees to what it should not say.
    pub(crate) async fn object(
        &self,
        call: &Call<'_>,
        kind: Kinded<'_>,
        body: Body,
    ) -> Answer<Object> {
        let bytes = self.read(body).await?;
        self.judged(call, kind, body::decode(self.headers, &bytes, kind)?)
    }

    fn judged(&self, call: &Call<'_>, kind: Kinded<'_>, decoded: Decoded) -> Answer<Object> {
        let validation = FieldValidation::of(self.query)?;
        for text in validation.judge(decoded.complaints, kind)? {
            call.warn(text);
        }
        Ok(decoded.object)
    }

    /// The same for the resource's own kind: it must lie where the path says.
    async fn own_object(&self, call: &Call<'_>, body: Body) -> Answer<Object> {
        let kind = call.kind;
        let mut object = match kind.custom() {
            None => self.object(call, kind.kinded(), body).await?,
            Some(_) => {
                let bytes = self.read(body).await?;
                let decoded = body::decode_custom(self.headers, &bytes, kind)?;
                self.judged(call, kind.kinded(), decoded)?
            }
        };
        call.place(&mut object)?;
        Ok(object)
    }

    pub(super) fn object_answer(&self, call: &Call<'_>, code: u16, object: Object) -> Response {
        answer::object(&self.asked, call.kind, code, object)
    }

    /// An answer of another kind than the resource's.
    pub(super) fn other_answer(&self, code: u16, object: Object) -> Response {
        let form = Form { shape: Shape::Object, ..self.asked.form };
        answer::value(&Asked { form, ..self.asked }, code, &Value::Object(object))
    }

    async fn create(&self, call: &Call<'_>, body: Body) -> Answer<Response> {
        let object = self.own_object(call, body).await?;
        let made = self.server.registry.create(call, object).await?;
        Ok(self.object_answer(call, 201, made))
    }

    async fn get(&self, call: &Call<'_>) -> Answer<Response> {
        let registry = &self.server.registry;
        if let Some(count) = self.query.all("history").next() {
            return self.history(call, count).await;
        }
        let freshness = match self.query.get("resourceVersion") {
            "" => Freshness::Latest,
            text => Freshness::NotOlderThan(revision::of_read(text)?),
        };
        if let Freshness::NotOlderThan(revision) = freshness
            && revision > 0
            && !registry.reaches(revision).await
        {
            return Err(registry.too_large(revision).await);
        }
        let mut stored = registry.stored_at(call, freshness).await?;
        stored.value = registry.converted(call.kind, stored.value, stored.mod_revision).await?;
        answer::stored(&self.asked, call.kind, &stored)
    }

    async fn list(&self, call: &Call<'_>) -> Answer<Response> {
        let mut options = options::list(call.kind, self.query)?;
        if call.kind.converted_by_webhook().is_none() {
            options.content = answer::read_for_list(&self.asked);
        }
        let page = self.server.registry.list(call, &options).await?;
        answer::list(&self.asked, &self.server.registry, call.kind, page).await
    }

    async fn watch(&self, call: &Call<'_>) -> Answer<Response> {
        let registry = &self.server.registry;
        let mut options = options::watch(call.kind, self.query, registry.random.next_u64())?;
        if !call.name.is_empty() {
            // Who may watch one object by the old path sees no other.
            let fields = std::mem::take(&mut options.filter.fields);
            options.filter.fields = fields.and("metadata.name", call.name);
        }
        let watcher = registry.watch(call, options).await?;
        Ok(watch::response(self.asked, call.kind, watcher))
    }

    async fn update(&self, call: &Call<'_>, part: Part, body: Body) -> Answer<Response> {
        let object = self.own_object(call, body).await?;
        call.check_name(&object)?;
        match self.server.registry.update(call, part, object).await? {
            Updated::Changed(object) => Ok(self.object_answer(call, 200, object)),
            Updated::Created(object) => Ok(self.object_answer(call, 201, object)),
        }
    }

    async fn patch(&self, call: &Call<'_>, part: Part, body: Body) -> Answer<Response> {
        let (patch, complaints) = self.read_patch(call.kind, body).await?;
        let validation = FieldValidation::of(self.query)?;
        let judge = |more: Vec<String>| {
            let all: Vec<String> = complaints.iter().cloned().chain(more).collect();
            match validation {
                FieldValidation::Ignore => {}
                FieldValidation::Warn => all.into_iter().for_each(|text| call.warn(text)),
                FieldValidation::Strict if all.is_empty() => {}
                FieldValidation::Strict => {
                    return Err(format!("strict decoding error: {}", all.join(", ")));
                }
            }
            Ok(())
        };
        let made = match &patch {
            Patch::Apply(wish) => {
                // Before anything is written: what is refused must leave nothing behind.
                judge(Vec::new())
                    .map_err(|why| Box::new(Status::bad_request(format!("error {why}"))))?;
                self.server.registry.apply(call, part, &self.wish(wish)).await?
            }
            patch => {
                let made = self.server.registry.patch(call, part, patch, &judge).await?;
                Updated::Changed(made)
            }
        };
        match made {
            Updated::Changed(object) => Ok(self.object_answer(call, 200, object)),
            Updated::Created(object) => Ok(self.object_answer(call, 201, object)),
        }
    }

    pub(super) async fn read_patch(&self, kind: &Kind, body: Body) -> Answer<(Patch, Vec<String>)> {
        let media = body::media_type(self.headers);
        // Nobody knows by what the items of lists of custom resources are told apart.
        let known = if kind.custom().is_some() { &PATCH_TYPES[..3] } else { &PATCH_TYPES };
        if !known.contains(&media) {
            return Err(Box::new(Status::unsupported_media_type(known)));
        }
        let bytes = self.read(body).await?;
        Ok(match media {
            "application/json-patch+json" => {
                let (patch, complaints) = JsonPatch::parse(&bytes)?;
                (Patch::Json(patch), complaints)
            }
            "application/merge-patch+json" => {
                let (patch, complaints) = parse_merge_patch(&bytes)?;
                (Patch::Merge(patch), complaints)
            }
            APPLY => {
                let (wish, complaints) = body::applied(&bytes)?;
                (Patch::Apply(wish), complaints)
            }
            _ => {
                let (patch, complaints) = parse_strategic_patch(&bytes)?;
                (Patch::Strategic(patch), complaints)
            }
        })
    }

    /// What is applied, and how.
    pub(super) fn wish(&self, object: &Object) -> Wish<'_> {
        let force = if self.query.is_on("force") { Force::Yes } else { Force::No };
        Wish { manager: &self.manager, object: object.clone(), force }
    }

    async fn read_options(&self, body: Body) -> Answer<Option<Object>> {
        let bytes = self.read(body).await?;
        if bytes.is_empty() {
            return Ok(None);
        }
        body::decode_options(self.headers, &bytes).map(Some)
    }

    async fn delete(&self, call: &Call<'_>, body: Body) -> Answer<Response> {
        let sent = self.read_options(body).await?;
        let (options, dry_run) = options::delete(self.query, sent.as_ref())?;
        let shown = options::of_deletion(&options, sent);
        let call = Call { dry_run, options: Some(&shown), ..*call };
        match self.server.registry.delete(&call, &options).await? {
            Deleted::Leaving(object) => Ok(self.object_answer(&call, 200, object)),
            Deleted::Gone(object) if call.kind.returns_deleted => {
                Ok(self.object_answer(&call, 200, object))
            }
            Deleted::Gone(object) => Ok(self.other_answer(200, success(&call, &object))),
        }
    }

    async fn delete_all(&self, call: &Call<'_>, body: Body) -> Answer<Response> {
        let sent = self.read_options(body).await?;
        let (options, dry_run) = options::delete(self.query, sent.as_ref())?;
        let registry = &self.server.registry;
        let shown = options::of_deletion(&options, sent);
        let listed = options::list(call.kind, self.query)?;
        let page = registry.list(call, &listed).await?;
        let mut deleted = page;
        let mut next = std::mem::take(&mut deleted.items);
        while !next.is_empty() {
            for stored in &next {
                let found = registry.object_of(call.kind, stored)?;
                let one = Call {
                    namespace: object::namespace(&found),
                    name: object::name(&found),
                    dry_run,
                    options: Some(&shown),
                    ..*call
                };
                match registry.delete(&one, &options).await {
                    Err(status) if status.code != 404 => return Err(status),
                    _ => {}
                }
            }
            deleted.items.append(&mut next);
            if let Some(rest) = &mut deleted.rest {
                next = registry.more(rest).await?;
            }
        }
        deleted.rest = None;
        answer::list(&self.asked, registry, call.kind, deleted).await
    }
}

/// The form of what is applied.
pub(super) const APPLY: &str = "application/apply-patch+yaml";

/// The forms that a patch may come in.
const PATCH_TYPES: [&str; 4] = [
    "application/json-patch+json",
    "application/merge-patch+json",
    APPLY,
    "application/strategic-merge-patch+json",
];

/// What a client is told of an object that is gone.
pub(crate) fn success(call: &Call<'_>, object: &Object) -> Object {
    let mut details = Object::new();
    details.insert("name".to_owned(), Value::from(object::name(object)));
    if !call.kind.group.is_empty() {
        details.insert("group".to_owned(), Value::from(&*call.kind.group));
    }
    details.insert("kind".to_owned(), Value::from(&*call.kind.resource));
    details.insert("uid".to_owned(), Value::from(object::uid(object)));
    let mut status = success_status();
    status.insert("details".to_owned(), Value::Object(details));
    status
}

/// A Status that says nothing but success.
pub(crate) fn success_status() -> Object {
    let mut status = Object::new();
    status.insert("kind".to_owned(), Value::from("Status"));
    status.insert("apiVersion".to_owned(), Value::from("v1"));
    status.insert("metadata".to_owned(), Value::Object(Object::new()));
    status.insert("status".to_owned(), Value::from("Success"));
    status
}

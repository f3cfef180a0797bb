//! Server-side apply, and noting who wrote what.

use kstore_objects::object::{self, Object};
use kstore_objects::schema;
use kstore_objects::status::{Cause, Details, Status};
use kstore_ownership::{Apply, Conflict, Failure, Force, Tracker};

use super::create::already_exists;
use super::patch::check_same;
use super::update::{Edit, Part, Updated};
use super::{ATTEMPTS, Call, Noted, Registry, metadata};
use crate::auth::lookup::Answer;
use crate::managers::Conversions;

/// How many conversions by webhook the managers of one write may need, about five for each version; then it fails.
const CONVERSIONS: usize = 64;

/// What somebody applies.
pub(crate) struct Wish<'a> {
    pub(crate) manager: &'a str,
    pub(crate) object: Object,
    /// Whether to take fields from others.
    pub(crate) force: Force,
}

impl Registry {
    /// Notes in an object who wrote it.
    pub(super) async fn note(&self, call: &Call<'_>, old: Option<&Object>, new: &mut Object) {
        let Noted::Manager(manager) = call.noted else { return };
        let now = metadata::timestamp(self.now());
        let sent = call.kind.converted_by_webhook().map(|_| new.clone());
        let mut run = |tracker: Tracker<'_>| {
            if let Some(sent) = &sent {
                new.clone_from(sent);
            }
            tracker.updated(old, new, manager, &now);
        };
        // As upstream, the write goes on without `managedFields`: finalizers can be removed when the webhook is gone.
        if let Err(status) = self.track(call, &mut run).await {
            tracing::warn!(why = %status, name = call.name, "failed to update managedFields");
        }
    }

    /// Runs the tracker of fields: once, and again after each call of a conversion webhook that it needs.
    async fn track<T: Send>(
        &self,
        call: &Call<'_>,
        run: &mut (dyn FnMut(Tracker<'_>) -> T + Send),
    ) -> Answer<T> {
        let tracked = self.trackers.of(&self.catalogue(), call.kind, call.subresource);
        let Some(definition) = call.kind.converted_by_webhook() else {
            return Ok(run(tracked.tracker()));
        };
        let mut conversions = Conversions::new(&tracked);
        for _ in 0..CONVERSIONS {
            let outcome = run(conversions.tracker());
            let Some((object, version)) = conversions.take_missing() else { return Ok(outcome) };
            let converted = self.convert_one(definition, object.clone(), &version).await?;
            conversions.add((object, version), converted);
        }
        Err(Box::new(Status::internal("the managers of this object use too many versions")))
    }

    /// Makes an object what somebody wants of it; creates it if there is none.
    pub(crate) async fn apply(
        &self,
        call: &Call<'_>,
        part: Part,
        wish: &Wish<'_>,
    ) -> Answer<Updated> {
        // Whoever merges sees to the managers.
        let own = Call { noted: Noted::Nobody, ..*call };
        for _ in 0..ATTEMPTS {
            match self.edit(&own, part, Edit::Apply(wish)).await {
                Err(status) if status == call.not_found() && part == Part::Main => {}
                changed => return changed.map(Updated::Changed),
            }
            self.check_may_create(call)?;
            let mut new = self.applied(call, None, wish).await?;
            if !object::uid(&new).is_empty() {
                let uid = object::uid(&new);
                let why = format!(
                    "uid mismatch: the provided object specified uid {uid}, and no existing \
                     object was found"
                );
                return Err(Box::new(Status::conflict(call.kind.named(), call.name, &why)));
            }
            object::remove(&mut new, &["metadata", "resourceVersion"]);
            metadata::wipe(&mut new);
            call.kind.default(&mut new);
            match self.create_noted(&own, new).await {
                // Somebody else was faster: it is there now.
                Err(status) if status == already_exists(call.kind, call.name) => {}
                made => return made.map(Updated::Created),
            }
        }
        Err(call.modified())
    }

    pub(super) async fn applied(
        &self,
        call: &Call<'_>,
        old: Option<&Object>,
        wish: &Wish<'_>,
    ) -> Answer<Object> {
        let kind = call.kind;
        let now = metadata::timestamp(self.now());
        let apply = Apply { manager: wish.manager, force: wish.force, now: &now };
        let merged =
            self.track(call, &mut |tracker| tracker.applied(old, &wish.object, &apply)).await?;
        let mut new = merged.map_err(refused)?;
        kind.settle(&mut new, Vec::new()).map_err(|why| Box::new(Status::new(500, "", why)))?;
        schema::proto::name_kind(&mut new, &kind.api_version(), &kind.kind);
        match old {
            Some(old) => check_same(call, &new, old)?,
            None => place_new(call, &mut new)?,
        }
        Ok(new)
    }
}

/// A new object lies where the path says.
fn place_new(call: &Call<'_>, new: &mut Object) -> Answer<()> {
    let bad = |why: String| Err(Box::new(Status::bad_request(why)));
    if object::name(new) != call.name {
        let name = object::name(new);
        let url = call.name;
        return bad(format!(
            "the name of the object ({name}) does not match the name on the URL ({url})"
        ));
    }
    match object::namespace(new) {
        "" if call.kind.is_namespaced() => {
            object::set(new, &["metadata", "namespace"], call.namespace);
            Ok(())
        }
        told if told == call.namespace => Ok(()),
        _ => bad("the namespace of the provided object does not match the namespace sent on the \
                  request"
            .to_owned()),
    }
}

/// What the client is told if nothing was applied.
pub(super) fn refused(failure: Failure) -> Box<Status> {
    let message = failure.to_string();
    Box::new(match failure {
        Failure::BadRequest(_) => Status::bad_request(message),
        // Upstream makes no reason of it.
        Failure::Internal(_) => Status::new(500, "", message),
        Failure::Conflict(conflicts) => {
            let cause = |conflict: &Conflict| Cause {
                reason: Conflict::CAUSE.to_owned(),
                message: conflict.message(),
                field: conflict.field.clone(),
            };
            let causes = conflicts.0.iter().map(cause).collect();
            let mut status = Status::new(409, "Conflict", message);
            status.details = Some(Details { causes, ..Details::default() });
            status
        }
    })
}

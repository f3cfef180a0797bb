//! A request in the version that a webhook or a policy has matched, and the way back for what it changes.

use std::borrow::Cow;
use std::sync::Arc;

use kstore_kinds::{Kind, Of};
use kstore_objects::object::{self, Object};
use kstore_objects::schema::conversion::Kinded;
use kstore_objects::schema::{self, types};
use kstore_objects::status::Status;
use serde_json::{Value, json};

use super::{Context, keep_managers};
use crate::admission::{DryRun, Operation, Request};
use crate::auth::lookup::Answer;
use crate::auth::review::user_info;

/// A mutation that makes an object longer than any request may be is refused.
const OBJECT_BYTES: usize = 3 << 20;

/// A request in a version of its resource.
pub(super) struct View<'a> {
    pub(super) request: &'a Request<'a>,
    pub(super) context: Context<'a>,
    /// The resource in the matched version.
    pub(super) kind: Arc<Kind>,
    pub(super) object: Option<Cow<'a, Object>>,
    pub(super) old: Option<Cow<'a, Object>>,
}

impl<'a> View<'a> {
    /// Converts the objects of a request, if `kind` is not its own version.
    pub(super) async fn of(
        request: &'a Request<'a>,
        context: Context<'a>,
        kind: Arc<Kind>,
    ) -> Answer<Self> {
        let object = request.object.as_deref().map(Cow::Borrowed);
        let mut view = Self { request, context, kind, object, old: request.old.map(Cow::Borrowed) };
        if view.is_converted() {
            for object in [&mut view.object, &mut view.old] {
                if let Some(own) = object {
                    let converted = context.cluster.in_version(context.kind, &view.kind, own).await;
                    *object = Some(Cow::Owned(converted.map_err(Status::internal)?));
                }
            }
        }
        Ok(view)
    }

    /// The kind of the objects, if it is not the resource's own: a `Scale` or an `Eviction`, say.
    pub(super) fn kind_of_part(&self) -> Option<Kinded<'static>> {
        match self.kind.subresource(self.request.subresource)?.of {
            Of::Own => None,
            Of::Other(kind) => Some(kind),
        }
    }

    fn is_converted(&self) -> bool {
        self.kind_of_part().is_none() && !Arc::ptr_eq(&self.kind, self.context.kind)
    }

    /// The kind of the objects.
    pub(super) fn kinded(&self) -> Kinded<'_> {
        self.kind_of_part().unwrap_or_else(|| self.kind.kinded())
    }

    /// The members of an `AdmissionRequest`, without its uid and objects.
    pub(super) fn attributes(&self) -> Object {
        let (request, own) = (self.request, self.context.kind);
        let kind =
            |of: Kinded<'_>| json!({"group": of.group, "version": of.version, "kind": of.kind});
        let resource =
            |of: &Kind| json!({"group": of.group, "version": of.version, "resource": of.resource});
        let name = request.object_name();
        let members = [
            ("kind", kind(self.kinded())),
            ("resource", resource(&self.kind)),
            ("subResource", request.subresource.into()),
            ("requestKind", kind(self.kind_of_part().unwrap_or_else(|| own.kinded()))),
            ("requestResource", resource(own)),
            ("requestSubResource", request.subresource.into()),
            ("name", name.into()),
            (
                "namespace",
                if request.is_about_namespace() { name } else { request.namespace }.into(),
            ),
            ("operation", request.operation.name().into()),
            ("userInfo", user_info(request.user)),
            ("dryRun", (request.dry_run == DryRun::Only).into()),
            ("options", self.options()),
        ];
        let given = members.into_iter().filter(|(_, value)| value != "");
        given.map(|(name, value)| (name.to_owned(), value)).collect()
    }

    fn options(&self) -> Value {
        let kind = match self.request.operation {
            Operation::Create => "CreateOptions",
            Operation::Update => "UpdateOptions",
            Operation::Delete => "DeleteOptions",
            Operation::Connect => return Value::Null,
        };
        let mut options = self.context.options.cloned().unwrap_or_default();
        schema::proto::name_kind(&mut options, "meta.k8s.io/v1", kind);
        if self.request.dry_run == DryRun::Only {
            options.insert("dryRun".to_owned(), json!(["All"]));
        }
        options.into()
    }

    /// The request's new object, from what a mutator made of this view's; `None` if nothing has changed.
    pub(super) async fn mutated(&self, mut made: Object) -> Answer<Option<Object>> {
        if object::least_bytes(&made) > OBJECT_BYTES {
            let why = format!("Request entity too large: limit is {OBJECT_BYTES}");
            return Err(Box::new(Status::too_large(why)));
        }
        self.settle(&mut made).map_err(Status::internal)?;
        if Some(&made) == self.object.as_deref() {
            return Ok(None);
        }
        keep_managers(&mut made, self.request.sent(), self.context);
        if self.is_converted() {
            made = self.context.cluster.in_version(&self.kind, self.context.kind, &made).await?;
        }
        Ok(Some(made))
    }

    /// Decodes and defaults a mutator's output as if a client had sent it.
    fn settle(&self, made: &mut Object) -> Result<(), String> {
        let kinded = self.kinded();
        schema::proto::name_kind(made, &kinded.api_version(), kinded.kind);
        if self.request.operation == Operation::Connect {
            // Options have no schema and are not stored: what is read of them is checked then.
            return Ok(());
        }
        if self.kind_of_part().is_some() {
            let id = types().kind(kinded.group, kinded.version, kinded.kind);
            return schema::decode::check(id.ok_or("the kind has no schema")?, made).map(drop);
        }
        self.kind.settle(made, Vec::new())?;
        self.kind.default(made);
        Ok(())
    }
}

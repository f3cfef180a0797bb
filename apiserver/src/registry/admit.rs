//! Where admission stands in a write.
//!
//! Invariant: webhooks see a write once for each stored state that it is made from. When only a quota, an address or
//! the namespace has changed under it, the write is tried again without them.

use std::sync::Arc;

use kstore_kinds::{Catalogue, Kind, Subresource};
use kstore_objects::object::{self, Object};
use kstore_objects::status::Status;

use super::{Call, DryRun, Registry};
use crate::admission::dynamic::{self, Cluster, Context};
use crate::admission::{self, Operation, Request};
use crate::auth::escalation::{self, PolicyWrite};
use crate::auth::lookup::{Answer, AnswerFuture};
use crate::auth::rbac::PolicyKind;
use crate::auth::{Attributes, Decision, User};
use crate::managers::Tracked;
use crate::registry::stored;
use crate::storage::Guarded;

/// A step of admission.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Step {
    /// Changes the object, or refuses it at once.
    Mutate,
    /// Refuses the object as it would be stored.
    Validate,
    /// Refuses it if its namespace has begun to end meanwhile.
    CheckNamespace,
}

impl Registry {
    /// Admits what is sent to act on an object and is not stored itself: a binding, an eviction, a
    /// request for a token, the options of a connection.
    pub(crate) async fn admit_act(&self, call: &Call<'_>, sent: &mut Object) -> Answer<()> {
        self.admit(call, Step::Mutate, Some(sent), None).await?;
        self.admit(call, Step::Validate, Some(sent), None).await
    }

    /// Whether an object may be deleted.
    pub(super) async fn admit_deletion(&self, call: &Call<'_>, old: &Object) -> Answer<()> {
        self.admit(call, Step::Mutate, None, Some(old)).await?;
        self.admit(call, Step::Validate, None, Some(old)).await
    }

    /// One step for a creation (no old object), a deletion (no new one) or an update.
    pub(super) async fn admit(
        &self,
        call: &Call<'_>,
        step: Step,
        new: Option<&mut Object>,
        old: Option<&Object>,
    ) -> Answer<()> {
        if call.is_admitted {
            return Ok(());
        }
        if let (Step::Validate, Some(new)) = (step, &new) {
            self.check_escalation(call, new, old)?;
        }
        let suffix = if step == Step::Mutate { self.suffix() } else { String::new() };
        let authorise = |asked: &Attributes| self.access.authorise(call.user, asked);
        let mut request = request(call, new, old, &suffix, self.now(), &authorise);
        let context = Context {
            cluster: self,
            configuration: &self.admission,
            left_out: &self.left_out,
            throttle: &self.throttle,
            kind: call.kind,
            options: call.options,
            warn: &|text| call.warn(text),
        };
        match step {
            Step::Mutate => dynamic::mutate(&mut request, context).await,
            Step::Validate => dynamic::validate(&request, context).await,
            Step::CheckNamespace => {
                admission::check_namespace(&request, self, &self.left_out).await
            }
        }
    }

    /// Charges quotas; the answer is what must be written together with the object.
    pub(super) async fn charge(
        &self,
        call: &Call<'_>,
        new: &mut Object,
        old: Option<&Object>,
    ) -> Answer<Vec<Guarded>> {
        if call.is_admitted {
            return Ok(Vec::new());
        }
        let authorise = |asked: &Attributes| self.access.authorise(call.user, asked);
        let request = request(call, Some(new), old, "", self.now(), &authorise);
        let quotas = admission::charge(&request, self, &self.left_out).await?;
        let catalogue = self.catalogue();
        let kind = catalogue.preferred("", "resourcequotas");
        let kind = kind.ok_or_else(|| Status::internal("there are no quotas"))?;
        quotas.into_iter().map(|quota| quota_write(kind, quota)).collect()
    }

    /// Nobody gives by roles what they do not have.
    fn check_escalation(&self, call: &Call<'_>, new: &Object, old: Option<&Object>) -> Answer<()> {
        let kind = PolicyKind::of_resource(&call.kind.resource).filter(|_| call.kind.grants);
        let Some(kind) = kind else { return Ok(()) };
        let (user, namespace) = (call.user, call.namespace);
        let write = PolicyWrite { user, kind, namespace, object: new, old };
        self.access.with_policy(|policy| {
            escalation::check(&write, policy, |asked| policy.authorise(user, asked))
        })
    }

    /// The lease that a new object hangs on: events go after an hour.
    pub(super) async fn lease_of(&self, kind: &Kind, _new: &Object) -> Answer<i64> {
        if !kind.expires {
            return Ok(0);
        }
        self.event_leases.lease(self).await
    }
}

impl Cluster for Registry {
    fn served(&self) -> Arc<Catalogue> {
        self.catalogue()
    }

    fn in_version<'a>(
        &'a self,
        from: &'a Kind,
        to: &'a Kind,
        object: &'a Object,
    ) -> AnswerFuture<'a, Object> {
        Box::pin(self.convert(from, to, object))
    }

    fn authorise(&self, user: &User, asked: &Attributes) -> Decision {
        self.access.authorise(user, asked)
    }

    fn tracked(&self, kind: &Arc<Kind>) -> Arc<Tracked> {
        self.trackers.of(&self.catalogue(), kind, "")
    }

    fn unique_id(&self) -> String {
        self.uuid()
    }
}

fn request<'a>(
    call: &'a Call<'_>,
    object: Option<&'a mut Object>,
    old: Option<&'a Object>,
    suffix: &'a str,
    now: i64,
    authorise: &'a (dyn Fn(&Attributes) -> Decision + Send + Sync),
) -> Request<'a> {
    Request {
        user: call.user,
        operation: match (&object, old) {
            (None, _) => Operation::Delete,
            _ if call.kind.subresource(call.subresource).is_some_and(Subresource::connects) => {
                Operation::Connect
            }
            (Some(_), None) => Operation::Create,
            (Some(_), Some(_)) => Operation::Update,
        },
        group: &call.kind.group,
        resource: &call.kind.resource,
        subresource: call.subresource,
        namespace: call.namespace,
        name: call.name,
        object,
        old,
        dry_run: match call.dry_run {
            DryRun::Yes => admission::DryRun::Only,
            DryRun::No => admission::DryRun::No,
        },
        now,
        suffix,
        authorise,
    }
}

/// A quota's new use is written together with what uses it.
fn quota_write(kind: &Kind, quota: Object) -> Answer<Guarded> {
    let key = stored::key(kind, object::namespace(&quota), object::name(&quota));
    let version = object::text(&quota, &["metadata", "resourceVersion"]);
    let expected = version.parse().unwrap_or(0);
    Ok(Guarded { key, expected, value: Some(stored::encode(&quota)?), lease: 0 })
}

//! An extension API server as one APIService names it: how it is reached, and what is known of it.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use axum::body::Body;
use http::{Request, Response};
use hyper::body::Incoming;
use kstore_kinds::api_service;
use kstore_objects::object::{self, Object};
use serde_json::Value;
use tokio::sync::{Notify, Semaphore};

use super::group_and_version;
use crate::auth::User;
use crate::auth::front_proxy::name_user;
use crate::openapi::RemoteSchemas;
use crate::outbound::{Client, Destination, Trust};
use crate::server::Server;

/// So many requests may wait for the head of a backend's response; further ones get 429.
const UNANSWERED: usize = 200;

/// The server behind a remote APIService. Another takes its place when the way to it changes.
pub(crate) struct Backend {
    /// Of the APIService.
    pub(super) name: String,
    uid: String,
    /// `spec.service`.
    pub(super) service: Object,
    trust: Trust,
    client: OnceLock<Result<Client, String>>,
    findings: Mutex<Findings>,
    /// What the stored `Available` condition says, whoever wrote it.
    is_said_available: AtomicBool,
    /// A notice when that condition contradicts this server's last check.
    pub(super) contradicted: Notify,
    pub(super) unanswered: Semaphore,
}

/// What this server's last availability check found.
#[derive(Debug, Clone, Default)]
pub(crate) struct Findings {
    pub(super) has_passed: bool,
    /// The resources as aggregated discovery lists them; `None` makes the version `Stale`.
    pub(crate) resources: Option<Arc<[Value]>>,
    pub(super) schemas: Option<Arc<RemoteSchemas>>,
}

impl Backend {
    /// The backend of an APIService that is new or has changed.
    pub(super) fn of(api_service: &Object, before: Option<Arc<Self>>) -> Arc<Self> {
        let backend = match before {
            Some(before) if before.is_of(api_service) => before,
            // A new `caBundle` must not interrupt discovery.
            before => Arc::new(Self {
                name: object::name(api_service).to_owned(),
                uid: object::uid(api_service).to_owned(),
                service: object::map(api_service, &["spec", "service"])
                    .cloned()
                    .unwrap_or_default(),
                trust: trust_of(api_service),
                client: OnceLock::new(),
                findings: Mutex::new(before.map(|it| it.findings()).unwrap_or_default()),
                is_said_available: AtomicBool::new(false),
                contradicted: Notify::new(),
                unanswered: Semaphore::new(UNANSWERED),
            }),
        };
        let is_said_available = api_service::availability(api_service).0 == "True";
        backend.is_said_available.store(is_said_available, Ordering::Relaxed);
        if is_said_available != backend.findings().has_passed {
            backend.contradicted.notify_one();
        }
        backend
    }

    /// Whether an APIService still names this backend.
    pub(super) fn is_of(&self, api_service: &Object) -> bool {
        object::uid(api_service) == self.uid
            && object::map(api_service, &["spec", "service"]) == Some(&self.service)
            && trust_of(api_service) == self.trust
    }

    /// `apis/<group>/<version>`.
    pub(super) fn path(&self) -> String {
        let (group, version) = group_and_version(&self.name);
        format!("apis/{group}/{version}")
    }

    /// Namespace and name of its service.
    pub(super) fn service_name(&self) -> [&str; 2] {
        ["namespace", "name"].map(|field| object::text(&self.service, &[field]))
    }

    pub(crate) fn findings(&self) -> Findings {
        self.findings.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(super) fn set_findings(&self, findings: Findings) {
        *self.findings.lock().unwrap_or_else(PoisonError::into_inner) = findings;
    }

    /// Whether requests are proxied. A server that cannot reach the backend does not take it from the others.
    pub(super) fn is_available(&self) -> bool {
        self.is_said_available.load(Ordering::Relaxed) || self.findings().has_passed
    }

    pub(super) fn client(&self, server: &Server) -> Result<&Client, String> {
        let identity = server.front_proxy.client.as_ref();
        let make = || Client::new(Destination::service(&self.service), &self.trust, identity);
        self.client.get_or_init(make).as_ref().map_err(String::clone)
    }

    /// Sends a request in the name of a user. The caller bounds the time and the response's size.
    pub(super) async fn send(
        &self,
        server: &Server,
        user: &User,
        mut request: Request<Body>,
    ) -> Result<Response<Incoming>, String> {
        name_user(user, request.headers_mut())?;
        self.client(server)?.send(server.registry.as_ref(), request).await
    }
}

fn trust_of(api_service: &Object) -> Trust {
    object::map(api_service, &["spec"]).map_or(Trust::System, Trust::of)
}

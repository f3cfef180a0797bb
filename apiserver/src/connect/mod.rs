//! Subresources that another server answers: `log`, `exec`, `attach`, `portforward` and `proxy`.
//!
//! ```text
//!   query ─► options ─► admission (CONNECT; not for logs) ─► where is it? ─► one connection, relayed
//! ```
//!
//! Invariant: what is sent on is made from the options that admission has seen.
//! Invariant: no backend sees the client's credentials, and only a kubelet's port sees the server's certificate.
//! Invariant: the server follows no redirect.

mod connector;
mod links;
mod locate;
mod logs;
mod permits;
mod proxy;
mod streams;

use std::sync::{Arc, Mutex};

use axum::body::Body;
use axum::response::Response;
use http::request::Parts;
use kstore_kinds::{Kind, Subresource};
use kstore_objects::object::{self, Object, objects};
use kstore_objects::schema::proto::name_kind;
use kstore_objects::status::Status;

use crate::auth::User;
use crate::auth::lookup::Answer;
use crate::http::info::{Info, Query};
use crate::registry::Call;
use crate::server::Server;

pub(crate) use connector::Connector;
pub use connector::KubeletOptions;

/// An authorised request for such a subresource.
pub(crate) struct Connect<'a> {
    pub(crate) server: &'a Server,
    pub(crate) user: &'a User,
    pub(crate) request: &'a Parts,
    pub(crate) query: &'a Query,
    pub(crate) info: &'a Info,
    pub(crate) kind: &'a Arc<Kind>,
    pub(crate) part: Subresource,
    pub(crate) warnings: &'a Mutex<Vec<String>>,
}

impl Connect<'_> {
    pub(crate) async fn answer(&self, body: Body) -> Answer<Response> {
        match self.part.name {
            "log" => self.log().await,
            "proxy" => self.proxy(body).await,
            _ => self.stream().await,
        }
    }

    fn permit(&self) -> Answer<permits::Permit> {
        let permit = self.server.connector.permits.take(self.user, &self.info.namespace);
        Ok(permit.ok_or_else(|| {
            Status::too_many_requests("Too many requests, please try again later.", 1)
        })?)
    }

    fn call(&self) -> Call<'_> {
        Call {
            user: self.user,
            subresource: self.part.name,
            warnings: Some(self.warnings),
            ..Call::of_server(self.kind, &self.info.namespace, &self.info.name)
        }
    }

    /// The options as admission leaves them.
    async fn admitted(&self, mut options: Object) -> Answer<Object> {
        if self.query.all("dryRun").next().is_some() {
            return Err(bad_request("dryRun is not supported"));
        }
        name_kind(&mut options, "v1", self.kind.kinded_part(&self.part).kind);
        self.server.registry.admit_act(&self.call(), &mut options).await?;
        Ok(options)
    }
}

fn bad_request(why: impl ToString) -> Box<Status> {
    Box::new(Status::bad_request(why.to_string()))
}

/// An error that upstream passes on without a reason.
fn failure(why: String) -> Box<Status> {
    Box::new(Status::new(500, "", why))
}

/// The container that is asked for, or the pod's only one.
fn chosen_container<'a>(pod: &'a Object, asked: &'a str) -> Answer<&'a str> {
    let names = |list: &str| -> Vec<&'a str> {
        objects(pod, &["spec", list]).map(|it| object::text(it, &["name"])).collect()
    };
    let all = ["initContainers", "containers", "ephemeralContainers"].map(names).concat();
    let pod = object::name(pod);
    match (asked, names("containers").as_slice()) {
        ("", [only]) => Ok(only),
        ("", _) => Err(bad_request(format!(
            "a container name must be specified for pod {pod}, choose one of: [{}]",
            all.join(" ")
        ))),
        _ if all.contains(&asked) => Ok(asked),
        _ => Err(bad_request(format!("container {asked} is not valid for pod {pod}"))),
    }
}

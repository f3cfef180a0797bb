//! The stages of a request, in order, and what every answer has.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::body::{Body, HttpBody as _};
use axum::response::Response;
use http::header::{AUTHORIZATION, CACHE_CONTROL, WARNING};
use http::request::Parts;
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request};
use kstore_kinds::{Catalogue, Kind, Subresource};
use kstore_objects::status::Status;
use kstore_streams::{LONGEST_SESSION, handshake};
use tokio::time::timeout;

use super::answer::{self, Asked, Gzip};
use super::guard::{Panicked, Sent, contained};
use super::info::{self, Info, Query};
use super::negotiate::{self, Form, Offer};
use super::pages;
use super::resource::{self, Incoming, Outgoing};
use super::route::{Class, Route, not_allowed};
use super::table::Include;
use super::watch::Lasts;
use crate::aggregation::{Backend, proxy};
use crate::auth::authentication::{PeerUser, authenticate};
use crate::auth::lookup::Answer;
use crate::auth::{self, Attributes, User, impersonation};
use crate::connect::Connect;
use crate::server::Server;
use crate::{EmbeddedApi, definitions, discovery};

/// How many requests are worked on at once, beyond watches: reads, and writes. What comes then is
/// told to come again (upstream's numbers).
const READS: u64 = 400;
const WRITES: u64 = 200;

/// So many of these places are for those who run the cluster: whoever may log in can take the others.
const KEPT_BACK: u64 = 50;

/// How long a request may take, if it is no watch (upstream's number).
const REQUEST: Duration = Duration::from_secs(60);

/// Answers of so many bytes are left to the connection.
const SHORT: u64 = 64 << 10;

/// Answers a request; `peer` is who the connection's certificate says is there.
pub async fn answer(
    server: &Arc<Server>,
    peer: Option<&PeerUser>,
    request: Request<Body>,
) -> Response {
    let (parts, body) = request.into_parts();
    let query = Query::parse(parts.uri.query().unwrap_or_default());
    let info = Info::of(&parts.method, parts.uri.path(), &query);
    let catalogue = server.registry.catalogue();
    let stages =
        Stages { server, catalogue: &catalogue, peer, parts: &parts, query: &query, info: &info };
    let mut response = if info::is_well_formed(parts.uri.path()) {
        match contained(stages.respond(body)).await {
            Ok(response) => response,
            Err(Panicked) => {
                stages.failed(&Status::internal("the handler of this request panicked"))
            }
        }
    } else {
        // Go's server says it before there is a request.
        answer::bytes(400, "text/plain; charset=utf-8", "400 Bad Request")
    };
    server.requests.answered.fetch_add(1, Ordering::Relaxed);
    server.requests.by_resource.count(&catalogue, &info, response.status().as_u16());
    finish(server, &parts.headers, response.headers_mut());
    response
}

struct Stages<'a> {
    server: &'a Arc<Server>,
    catalogue: &'a Arc<Catalogue>,
    peer: Option<&'a PeerUser>,
    parts: &'a Parts,
    query: &'a Query,
    info: &'a Info,
}

impl Stages<'_> {
    async fn respond(&self, body: Body) -> Response {
        match self.run(body).await {
            Ok(outgoing) => with_warnings(outgoing),
            Err(status) => self.failed(&status),
        }
    }

    fn failed(&self, status: &Status) -> Response {
        self.server.requests.failed.fetch_add(1, Ordering::Relaxed);
        if *status == Status::no_such_path()
            && !discovery::is_above(self.catalogue, &self.info.path)
        {
            // Clients make a text of their own from this, which says what they asked for.
            return answer::bytes(404, "text/plain; charset=utf-8", "404 page not found\n");
        }
        let form = negotiate::form(&self.parts.headers, self.query, Offer::Shapes);
        answer::failure(form.unwrap_or(Form::PLAIN), status)
    }

    async fn run(&self, body: Body) -> Answer<Outgoing> {
        let user = self.who().await?;
        let user = self.as_whom(user)?;
        self.may(&user)?;
        if let Some(backend) = self.server.aggregator.backend_at(&self.info.path) {
            return Box::pin(self.proxied(&backend, &user, body)).await;
        }
        if let Some(api) = self.server.aggregator.embedded_at(&self.info.path) {
            return Box::pin(self.embedded(&api, &user)).await;
        }
        let mut route = Route::of(self.catalogue, self.info, &self.parts.method);
        if let Err(status) = &route
            && **status == Status::no_such_path()
            && self.info.group.contains('.')
        {
            // Another member may have a custom resource a moment earlier.
            let _place = Place::among(self.server, Class::Reading, &user)?;
            let resource = (&*self.info.group, &*self.info.version, &*self.info.resource);
            if let Some(catalogue) = definitions::wait_until_served(self.server, resource).await? {
                route = Route::of(&catalogue, self.info, &self.parts.method);
            }
        }
        let class = Class::of(route.as_ref().ok(), &self.parts.method);
        let place = Place::among(self.server, class, &user)?;
        let route = route?;
        if class == Class::Long {
            return Ok(self.work(&user, &route, body).await?.keeping(place));
        }
        match timeout(REQUEST, self.work(&user, &route, body)).await {
            Ok(answer) => Ok(answer?.keeping(place)),
            Err(_) => Err(timed_out()),
        }
    }

    /// A request for an extension API server. It takes no place among reads and writes: the backend may hang,
    /// and it needs such places itself to have the request authorised.
    async fn proxied(&self, backend: &Backend, user: &User, body: Body) -> Answer<Outgoing> {
        let place = Place::among(self.server, Class::Long, user)?;
        let forwarded = proxy::forward(self.server, backend, user, self.parts, self.query, body);
        let mut response = timeout(REQUEST, forwarded).await.map_err(|_| timed_out())??;
        if proxy::is_long_running(self.info) {
            response.extensions_mut().insert(Lasts(LONGEST_SESSION));
        }
        Ok(Outgoing::from(response).keeping(place))
    }

    async fn connect(
        &self,
        user: &User,
        kind: &Arc<Kind>,
        part: Subresource,
        body: Body,
    ) -> Outgoing {
        let Self { server, parts: request, query, info, .. } = *self;
        let warnings = Mutex::default();
        let connect =
            Connect { server, user, request, query, info, kind, part, warnings: &warnings };
        let mut response = connect.answer(body).await.unwrap_or_else(|status| self.failed(&status));
        response.extensions_mut().insert(Lasts(LONGEST_SESSION));
        Outgoing { response, warnings: warnings.into_inner().unwrap_or_default() }
    }

    /// A request for an extension API of this process, with the query as it was authorised.
    async fn embedded(&self, api: &EmbeddedApi, user: &User) -> Answer<Outgoing> {
        let place = Place::among(self.server, Class::Long, user)?;
        let target = format!("{}{}", self.parts.uri.path(), self.query.encoded());
        let request = Request::builder().method(&self.parts.method).uri(target).body(());
        let request = request.map_err(|why| Status::bad_request(why.to_string()))?;
        let response = timeout(REQUEST, api.answer(request)).await.map_err(|_| timed_out())?;
        Ok(Outgoing::from(response.map(Body::from)).keeping(place))
    }

    async fn who(&self) -> Answer<User> {
        let server = self.server;
        // A token that is no text is one that nobody has.
        let header = self.parts.headers.get(AUTHORIZATION);
        let header = header.map(|value| String::from_utf8_lossy(value.as_bytes()));
        let header = header.or_else(|| {
            handshake::bearer_token(&self.parts.headers)
                .map(|token| format!("Bearer {token}").into())
        });
        let (tokens, now) = (&server.tokens, server.registry.now());
        let registry = server.registry.as_ref();
        authenticate(self.peer, header.as_deref(), server.anonymous, tokens, now, registry).await
    }

    fn as_whom(&self, user: User) -> Answer<User> {
        let mut headers = Vec::new();
        for (name, value) in &self.parts.headers {
            if name.as_str().starts_with("impersonate-") {
                let value = std::str::from_utf8(value.as_bytes()).map_err(|_| {
                    Box::new(Status::bad_request(format!("the header {name} is not UTF-8")))
                })?;
                headers.push((name.as_str(), value));
            }
        }
        let wish = impersonation::requested(headers.iter().copied())?;
        let Some(wish) = wish else { return Ok(user) };
        let authorise = |user: &User, asked: &Attributes| self.server.access.authorise(user, asked);
        impersonation::impersonate(&wish, &user, &self.info.attributes(), authorise)
    }

    fn may(&self, user: &User) -> Answer<()> {
        let asked = self.info.attributes();
        let decision = self.server.access.authorise(user, &asked);
        if decision.is_allowed() {
            return Ok(());
        }
        Err(Box::new(auth::forbidden(user, &asked, decision.reason())))
    }

    async fn work(&self, user: &User, route: &Route, body: Body) -> Answer<Outgoing> {
        let asked = match route {
            Route::Document => return self.document().await.map(Outgoing::from),
            Route::Connect(kind, part) => {
                return Ok(Box::pin(self.connect(user, kind, *part, body)).await);
            }
            route => self.asked(route.offer())?,
        };
        let incoming = Incoming {
            server: self.server,
            user,
            info: self.info,
            query: self.query,
            headers: &self.parts.headers,
            asked,
            manager: String::new(),
            warnings: Mutex::default(),
            room: Mutex::default(),
        };
        match route {
            Route::Document | Route::Connect(..) => Err(Box::new(Status::no_such_path())),
            Route::Review(review) => incoming.review(review, body).await,
            Route::Resource(target) => {
                resource::handle(incoming, target, body, &|status| self.failed(status)).await
            }
        }
    }

    fn asked(&self, offer: Offer) -> Answer<Asked> {
        Ok(self.asked_with(negotiate::form(&self.parts.headers, self.query, offer)?))
    }

    fn asked_with(&self, form: Form) -> Asked {
        Asked {
            form,
            include: Include::of(self.query.get("includeObject")),
            gzip: Gzip::of(&self.parts.headers),
            now: self.server.registry.now(),
        }
    }

    /// Whatever is no resource.
    async fn document(&self) -> Answer<Response> {
        let (path, catalogue) = (self.info.path.as_str(), self.catalogue);
        let aggregator = &self.server.aggregator;
        let is_read_only =
            || pages::is_read_only(path) || discovery::is_at(catalogue, aggregator, path);
        if self.parts.method != Method::GET && is_read_only() {
            return Err(not_allowed());
        }
        if let Some(page) = pages::page(self.server, path, self.query).await {
            return Ok(page);
        }
        let (documents, remote) = (&self.server.schemas, aggregator.schemas());
        let found =
            documents.document(catalogue, remote, path, self.query, &self.parts.headers).await;
        if let Some(found) = found {
            return found;
        }
        if let Some(value) = discovery::aggregated(catalogue, aggregator, path, &self.parts.headers)
        {
            let asked = self.asked_with(Form::PLAIN);
            let mut response = answer::value(&asked, 200, &value);
            let content_type = HeaderValue::from_static(discovery::AGGREGATED);
            response.headers_mut().insert(http::header::CONTENT_TYPE, content_type);
            return Ok(response);
        }
        let found = discovery::document(catalogue, aggregator, path);
        let (value, offer) = found.ok_or_else(|| Box::new(Status::no_such_path()))?;
        Ok(answer::value(&self.asked(offer)?, 200, &value))
    }
}

fn timed_out() -> Box<Status> {
    Box::new(Status::timeout("Timeout: request did not complete within the allotted timeout", 0))
}

/// A place among the requests of a class that are worked on.
pub(super) struct Place {
    server: Arc<Server>,
    class: Class,
}

impl Place {
    /// One of the places; 429 if there is none.
    fn among(server: &Arc<Server>, class: Class, user: &User) -> Answer<Self> {
        let place = Self { server: Arc::clone(server), class };
        let kept_back = if user.runs_cluster() { 0 } else { KEPT_BACK };
        let most = match class {
            Class::Reading => READS - kept_back,
            Class::Writing => WRITES - kept_back,
            Class::Long => u64::MAX,
        };
        if place.counter().fetch_add(1, Ordering::Relaxed) < most {
            return Ok(place);
        }
        let why = "the server has received too many requests and has asked us to try again later";
        Err(Box::new(Status::too_many_requests(why, 1)))
    }

    fn counter(&self) -> &AtomicU64 {
        let requests = &self.server.requests;
        match self.class {
            Class::Reading => &requests.reading,
            Class::Writing => &requests.writing,
            Class::Long => &requests.watching,
        }
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.counter().fetch_sub(1, Ordering::Relaxed);
    }
}

impl Outgoing {
    /// An answer that is long, or made while it is sent, keeps its place until the client has it.
    fn keeping(mut self, place: Place) -> Self {
        let length = self.response.body().size_hint().exact();
        if length.is_none_or(|length| length > SHORT) {
            // A client that has stopped reading holds what was not sent, until then.
            let lasts = self.response.extensions().get::<Lasts>().map_or(Duration::ZERO, |it| it.0);
            let limit = lasts + REQUEST;
            let body = std::mem::take(self.response.body_mut());
            *self.response.body_mut() = Body::new(Sent::new(body, place, limit));
        }
        self
    }
}

/// How many characters all warnings may have; beyond that each is cut, and what is too much left out
/// (upstream's numbers). A field's name can be as long as a body.
const WARNINGS: usize = 4096;
const WARNING_CUT: usize = 256;

/// Warnings are headers, in the form of RFC 7234 that clients expect; each is told once.
fn with_warnings(outgoing: Outgoing) -> Response {
    let mut response = outgoing.response;
    let mut told = BTreeSet::new();
    let texts: Vec<String> =
        outgoing.warnings.into_iter().filter(|text| told.insert(text.clone())).collect();
    let all: usize = texts.iter().map(|text| text.chars().count()).sum();
    let most = if all > WARNINGS { WARNING_CUT } else { WARNINGS };
    let mut written = 0;
    for text in texts {
        if written >= WARNINGS {
            break;
        }
        let text: String = text.chars().take(most).collect();
        written += text.chars().count();
        let quoted = text.replace('\\', "\\\\").replace('"', "\\\"");
        if let Ok(value) = HeaderValue::from_bytes(format!("299 - \"{quoted}\"").as_bytes()) {
            response.headers_mut().append(WARNING, value);
        }
    }
    response
}

/// What every answer has.
fn finish(server: &Server, asked: &HeaderMap, headers: &mut HeaderMap) {
    const AUDIT: HeaderName = HeaderName::from_static("audit-id");
    let id = asked.get(AUDIT).cloned();
    let id = id.or_else(|| HeaderValue::from_str(&server.registry.uuid()).ok());
    if let Some(id) = id {
        headers.insert(AUDIT, id);
    }
    headers.entry(CACHE_CONTROL).or_insert_with(|| HeaderValue::from_static("no-cache, private"));
}

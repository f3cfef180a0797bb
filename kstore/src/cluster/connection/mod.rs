//! A client that outlives any one API server, and its own certificate.
//!
//! ```text
//!   agents ─► Client ─► the current Route ─► an API server
//!                            ▲       ▲
//!                      failover     rotation
//!                 another server     another certificate
//! ```
//!
//! Invariant: a new route fails every request and watch on the old one, so that nobody waits for a silent server. No
//! request is sent twice: agents retry by themselves.

mod failover;
mod kubelet;
mod rotation;
#[cfg(test)]
mod tests;

use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{StreamExt as _, stream};
use http::Request;
use kstore_kubernetes_client::{Answer, Body, Client, Config, Error, Transport};
use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;

pub(crate) use kubelet::TlsBootstrap;
pub(crate) use rotation::NodeIdentity;

/// The file that remembers the API servers, a URL in each line.
const SERVERS_FILE: &str = "api-servers";

const REROUTED: &str = "the connection to the API server was replaced";

/// A client with the tasks that maintain it.
pub(crate) struct Connection {
    router: Arc<Router>,
    tasks: JoinSet<()>,
}

impl Connection {
    /// Starts with the server of `config`, and remembers the others in `dir`.
    pub(crate) fn open(config: Config, dir: Option<&Path>) -> Result<Self, String> {
        Self::through(Box::new(Client::new), config, dir)
    }

    fn through(dial: Dial, config: Config, dir: Option<&Path>) -> Result<Self, String> {
        // Credentials go to no other address unless the cluster's own authority vouches for it.
        let may_switch = config.authorities.is_some() && !config.trust_anyone;
        let route = watch::Sender::new(Route { client: dial(&config)?, config });
        let router = Arc::new(Router { dial, route, failed: Notify::new() });
        let mut tasks = JoinSet::new();
        if may_switch {
            tasks.spawn(failover::run(Arc::clone(&router), dir.map(|dir| dir.join(SERVERS_FILE))));
        }
        Ok(Self { router, tasks })
    }

    /// Renews the node's certificate before it expires.
    pub(crate) fn rotating(mut self, identity: NodeIdentity) -> Self {
        self.tasks.spawn(rotation::run(Arc::clone(&self.router), identity));
        self
    }

    /// The tasks end with the last clone of this client.
    pub(crate) fn into_client(self) -> Client {
        Client::over(Arc::new(Routed { connection: Arc::new(self), multiplexed: None }))
    }
}

type Dial = Box<dyn Fn(&Config) -> Result<Client, String> + Send + Sync>;

/// One server with one identity.
#[derive(Clone)]
struct Route {
    config: Config,
    client: Client,
}

struct Router {
    dial: Dial,
    route: watch::Sender<Route>,
    /// Wakes the failover when a request gets no answer.
    failed: Notify,
}

impl Router {
    fn current(&self) -> Route {
        self.route.borrow().clone()
    }

    fn reroute(&self, change: impl FnOnce(&mut Config)) {
        self.route.send_if_modified(|route| {
            let mut config = route.config.clone();
            change(&mut config);
            let client =
                (self.dial)(&config).inspect_err(|why| tracing::error!(why, "cannot reconnect"));
            client.map(|client| *route = Route { config, client }).is_ok()
        });
    }
}

/// Sends each request on the route that is current.
struct Routed {
    connection: Arc<Connection>,
    multiplexed: Option<Mutex<Multiplexed>>,
}

/// A connection of HTTP/2, and the route's transport that it was made from.
struct Multiplexed {
    origin: Arc<dyn Transport>,
    transport: Arc<dyn Transport>,
}

impl Multiplexed {
    fn on(route: &Route) -> Self {
        let origin = Arc::clone(route.client.transport());
        Self { transport: origin.multiplexed().unwrap_or_else(|| Arc::clone(&origin)), origin }
    }
}

impl Routed {
    fn transport(&self, route: &Route) -> Arc<dyn Transport> {
        let Some(multiplexed) = &self.multiplexed else {
            return Arc::clone(route.client.transport());
        };
        let mut multiplexed = multiplexed.lock().unwrap_or_else(PoisonError::into_inner);
        if !Arc::ptr_eq(&multiplexed.origin, route.client.transport()) {
            *multiplexed = Multiplexed::on(route);
        }
        Arc::clone(&multiplexed.transport)
    }
}

impl Transport for Routed {
    fn send(&self, request: Request<Bytes>) -> BoxFuture<'_, Result<Answer, Error>> {
        let router = &self.connection.router;
        let mut route = router.route.subscribe();
        let transport = self.transport(&route.borrow_and_update());
        Box::pin(async move {
            let Answer { code, body } = tokio::select! {
                answer = transport.send(request) => answer.inspect_err(|_| router.failed.notify_one())?,
                Ok(()) = route.changed() => return Err(Error::Broken(REROUTED.to_owned())),
            };
            Ok(Answer { code, body: until_rerouted(body, route) })
        })
    }

    fn multiplexed(&self) -> Option<Arc<dyn Transport>> {
        let multiplexed = Some(Mutex::new(Multiplexed::on(&self.connection.router.current())));
        Some(Arc::new(Self { connection: Arc::clone(&self.connection), multiplexed }))
    }
}

fn until_rerouted(body: Body, route: watch::Receiver<Route>) -> Body {
    let chunks = stream::try_unfold((body, route), |(mut body, mut route)| async move {
        let chunk = tokio::select! {
            chunk = body.next() => chunk.transpose()?,
            Ok(()) = route.changed() => return Err(io::Error::other(REROUTED)),
        };
        Ok(chunk.map(|chunk| (chunk, (body, route))))
    });
    chunks.boxed()
}

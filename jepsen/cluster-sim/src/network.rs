//! From a client to the API servers: each request goes to any server that is ready, as behind a load balancer.

use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use http::{Method, Request};
use kstore_apiserver::auth::authentication::PeerUser;
use kstore_apiserver::auth::{User, service_account_user};
use kstore_apiserver::server::Server;
use kstore_kubernetes_client::{Actor, Answer, Body, Client, Error, Transport};
use tokio::time::Instant;

use crate::faults::Fault;
use crate::process::{Broken, Process, Role};
use crate::simulation::lock;

/// An agent that sends more requests than this is in a loop, which fails the run.
const REQUESTS_MOST: u64 = 20_000;

tokio::task_local! {
    static ORIGIN: Arc<Origin>;
}

/// The request behind a write.
pub(crate) struct Origin {
    pub(crate) process: Arc<Process>,
    /// The service account of the controller that sent it.
    pub(crate) account: Option<&'static str>,
    pub(crate) path: String,
    pub(crate) sent: Instant,
    has_failed: AtomicBool,
}

impl Origin {
    /// The request that the calling task works on; `None` in a server's own loops.
    pub(crate) fn current() -> Option<Arc<Self>> {
        ORIGIN.try_with(Arc::clone).ok()
    }

    /// Whether its sender was told of a failure, so that it cannot know of the write.
    pub(crate) fn has_failed(&self) -> bool {
        self.has_failed.load(Ordering::Relaxed)
    }
}

/// The sender, as a column of the trace.
impl std::fmt::Display for Origin {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:16}", self.process.identity)?;
        self.account
            .map_or(Ok(()), |account| write!(f, " [{}]", account.trim_end_matches("-controller")))
    }
}

#[derive(Default)]
pub(crate) struct Network {
    servers: Mutex<Vec<(Arc<Process>, Arc<Server>)>>,
}

impl Network {
    pub(crate) fn listen(&self, process: &Arc<Process>, server: &Arc<Server>) {
        let mut servers = lock(&self.servers);
        servers.retain(|(process, _)| process.is_alive());
        servers.push((Arc::clone(process), Arc::clone(server)));
    }

    pub(crate) fn ready_servers(&self) -> Vec<(Arc<Process>, Arc<Server>)> {
        let mut servers = lock(&self.servers).clone();
        servers.retain(|(process, server)| process.is_alive() && server.is_ready());
        servers
    }

    pub(crate) fn client(self: &Arc<Self>, process: &Arc<Process>) -> Client {
        let (network, process) = (Arc::clone(self), Arc::clone(process));
        Client::over(Arc::new(Connection { network, process, requests: AtomicU64::new(0) }))
    }

    /// The server's side of a request.
    async fn serve(
        self: Arc<Self>,
        origin: Arc<Origin>,
        request: Request<Bytes>,
    ) -> Result<Answer, Broken> {
        let client = Arc::clone(&origin.process);
        let is_watch = request.uri().query().is_some_and(|query| query.contains("watch=true"));
        if is_watch && client.is_hit(Fault::ExpiredWatch, 2) {
            // What happens meanwhile only a new list can tell.
            client.simulation.delay(5000).await;
            return Ok(Answer { code: 410, body: stream::empty().boxed() });
        }
        let (process, server) = client.simulation.pick(self.ready_servers()).ok_or(Broken)?;
        let peer = PeerUser { user: user_of(&client, origin.account), expires: i64::MAX };
        let answer = kstore_apiserver::http::answer(&server, Some(&peer), request.map(Into::into));
        let response = process.execute(ORIGIN.scope(origin, Box::pin(answer))).await?;
        let code = response.status().as_u16();
        let body = response.into_body().into_data_stream().map_err(io::Error::other).boxed();
        let body = match code {
            403 if client.role != Role::User => {
                body.inspect_ok(move |status| check_authorised(&client, status)).boxed()
            }
            200 if is_watch => watch_events(body, process, client),
            _ => body,
        };
        Ok(Answer { code, body })
    }
}

/// The scheduler and each controller have the rights that upstream gives them; all others have all rights.
fn user_of(client: &Process, account: Option<&str>) -> User {
    let (name, group) = match (client.role, account) {
        (Role::Scheduler, _) => ("system:kube-scheduler".to_owned(), None),
        (_, Some(account)) => {
            (service_account_user("kube-system", account), Some("system:serviceaccounts"))
        }
        (Role::Controllers, None) => ("system:kube-controller-manager".to_owned(), None),
        (_, None) => (client.name.clone(), Some("system:masters")),
    };
    let groups = group.into_iter().chain(["system:authenticated"]).map(str::to_owned).collect();
    User { name, groups, ..User::default() }
}

/// Admission may refuse an agent, but RBAC must not.
fn check_authorised(agent: &Process, status: &[u8]) {
    let status = String::from_utf8_lossy(status);
    if status.contains("is forbidden: User") {
        agent.simulation.violated(format!("agents keep to their roles: {status}"));
    }
}

/// The body of a watch as its client receives it.
fn watch_events(body: Body, server: Arc<Process>, client: Arc<Process>) -> Body {
    let events = stream::unfold(Some((body, server, client)), |open| async move {
        let (mut body, server, client) = open?;
        let Ok(chunk) = server.execute(body.next()).await else {
            return Some((Err(io::ErrorKind::ConnectionReset.into()), None));
        };
        let chunk = chunk?;
        Some(match client.receive_event().await {
            Ok(()) => (chunk, Some((body, server, client))),
            Err(Broken) => (chunk.map(|whole| whole.slice(..whole.len() / 2)), None),
        })
    });
    events.fuse().boxed()
}

struct Connection {
    network: Arc<Network>,
    process: Arc<Process>,
    requests: AtomicU64,
}

impl Connection {
    async fn exchange(&self, request: Request<Bytes>) -> Result<Answer, Error> {
        let Process { simulation, identity, role, .. } = &*self.process;
        let origin = Arc::new(Origin {
            process: Arc::clone(&self.process),
            account: request.extensions().get::<Actor>().and_then(|actor| actor.account),
            path: request.uri().path().to_owned(),
            sent: Instant::now(),
            has_failed: AtomicBool::new(false),
        });
        let (method, path) = (request.method().clone(), &origin.path);
        if *role != Role::User && self.requests.fetch_add(1, Ordering::Relaxed) > REQUESTS_MOST {
            simulation.violated(format!("{identity} sends requests without end: {method} {path}"));
            return std::future::pending().await;
        }
        if role.lease().is_some_and(|lease| path.ends_with(lease)) {
            self.process.outlast(Fault::TwoLeaders).await;
        }
        let served = Arc::clone(&self.network).serve(Arc::clone(&origin), request);
        let answer = self.process.call(Box::pin(served)).await.flatten();
        let code = answer.as_ref().map(|answer| answer.code);
        if method != Method::GET && !code.is_ok_and(|code| code < 400) {
            origin.has_failed.store(true, Ordering::Relaxed);
            let outcome = code.map_or("no answer".to_owned(), |code| code.to_string());
            simulation.note(format_args!("{origin} {method} {path}: {outcome}"));
        }
        answer.map_err(|Broken| Error::Broken("the connection broke".to_owned()))
    }
}

impl Transport for Connection {
    fn send(&self, request: Request<Bytes>) -> BoxFuture<'_, Result<Answer, Error>> {
        Box::pin(self.exchange(request))
    }
}

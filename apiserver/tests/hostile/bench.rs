//! A server on a model of a store, and people who ask it things: admins, nobodies and strangers.

#![allow(dead_code, reason = "each test uses a part of it")]

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use axum::body::Body;
use bytes::Bytes;
use http::{HeaderMap, Request};
use http_body_util::BodyExt as _;
use kstore_apiserver::auth::User;
use kstore_apiserver::auth::authentication::{Anonymous, PeerUser, Tokens};
use kstore_apiserver::housekeeping;
use kstore_apiserver::http::answer;
use kstore_apiserver::server::{KubeletOptions, Parts, Rules, Server};
use kstore_apiserver::storage::{
    Condition, Freshness, Got, Guarded, ListQuery, Listed, Storage, StorageFuture, WatchStream,
    Written,
};
use kstore_host::os::{OsClock, OsRandom};
use kstore_pki::SigningKey;
use serde_json::Value;
use tokio::task::JoinHandle;

use crate::memory::MemoryStorage;

/// The issuer of the bench's tokens.
pub(crate) const ISSUER: &str = "https://kubernetes.default.svc";

/// A store that counts how often it is asked for anything.
#[derive(Debug, Default)]
pub(crate) struct Counted {
    store: MemoryStorage,
    asked: AtomicU64,
    /// The revision behind which this member is, until it asks the others; 0 if it is not.
    behind: AtomicU64,
}

impl Counted {
    /// How often it was asked.
    pub(crate) fn asked(&self) -> u64 {
        self.asked.load(Ordering::SeqCst)
    }

    /// It does not know yet what came after a revision.
    pub(crate) fn fall_behind(&self, revision: u64) {
        self.behind.store(revision, Ordering::SeqCst);
    }

    fn count(&self) -> &MemoryStorage {
        self.asked.fetch_add(1, Ordering::SeqCst);
        &self.store
    }
}

/// An object of this name cannot be read without a panic.
pub(crate) const PANICS: &str = "panics";

impl Storage for Counted {
    fn get(&self, key: Bytes, freshness: Freshness) -> StorageFuture<'_, Got> {
        assert!(!key.ends_with(PANICS.as_bytes()), "as the test wants it");
        let freshness = match (freshness, self.behind.load(Ordering::SeqCst)) {
            (Freshness::NotOlderThan(0), known @ 1..) => Freshness::Exactly(known),
            (Freshness::Latest, _) => {
                self.fall_behind(0);
                freshness
            }
            _ => freshness,
        };
        self.count().get(key, freshness)
    }

    fn list(&self, query: ListQuery) -> StorageFuture<'_, Listed> {
        self.count().list(query)
    }

    fn write_if(
        &self,
        conditions: Vec<Condition>,
        writes: Vec<Guarded>,
    ) -> StorageFuture<'_, Written> {
        self.count().write_if(conditions, writes)
    }

    fn watch(&self, start: Bytes, end: Bytes, from: u64) -> StorageFuture<'_, WatchStream> {
        self.count().watch(start, end, from)
    }

    fn current_revision(&self) -> StorageFuture<'_, u64> {
        self.count().current_revision()
    }

    fn compact(&self, revision: u64) -> StorageFuture<'_, ()> {
        self.count().compact(revision)
    }

    fn grant_lease(&self, seconds: i64) -> StorageFuture<'_, i64> {
        self.count().grant_lease(seconds)
    }
}

/// A server whose house is in order and no longer kept, so that nobody but the tests asks its store.
pub(crate) struct Bench {
    pub(crate) server: Arc<Server>,
    pub(crate) store: Arc<Counted>,
    /// Keeps the house, if somebody does.
    housekeeping: Option<AbortOnDrop>,
}

/// A task that ends with whoever has this.
struct AbortOnDrop(JoinHandle<()>);

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// An answer, read to its end.
#[derive(Debug)]
pub(crate) struct Answered {
    pub(crate) code: u16,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
}

impl Answered {
    /// The body as JSON; null if it is something else.
    pub(crate) fn json(&self) -> Value {
        serde_json::from_slice(&self.body).unwrap_or(Value::Null)
    }

    /// The media type without its parameters.
    pub(crate) fn media_type(&self) -> &str {
        let text = self.headers.get("content-type").and_then(|text| text.to_str().ok());
        text.unwrap_or("").split(';').next().unwrap_or("")
    }
}

impl Bench {
    pub(crate) async fn new() -> Self {
        let mut bench = Self::kept().await;
        if let Some(mut task) = bench.housekeeping.take() {
            task.0.abort();
            drop((&mut task.0).await);
        }
        bench
    }

    /// The same with a house that goes on being kept: roles that are made count.
    pub(crate) async fn kept() -> Self {
        Self::with_rules(Rules::default()).await
    }

    pub(crate) async fn with_rules(rules: Rules) -> Self {
        let store = Arc::new(Counted::default());
        let key = SigningKey::from_pem(&SigningKey::generate().unwrap()).unwrap();
        let parts = Parts {
            storage: Arc::clone(&store) as Arc<dyn Storage>,
            clock: Arc::new(OsClock::start()),
            random: Arc::new(OsRandom),
            tokens: Tokens::new(ISSUER, key, Vec::new()),
            client_authorities: String::new(),
            front_proxy: Default::default(),
            anonymous: Anonymous::Allowed,
            kubelets: KubeletOptions::default(),
            service_network: "10.96.0.0/12".to_owned(),
            advertised: (Ipv4Addr::new(192, 0, 2, 1), 6443),
        };
        let server = Server::with_rules(parts, rules).unwrap();
        let housekeeping = tokio::spawn(housekeeping::run(Arc::clone(&server)));
        while !server.is_ready() {
            tokio::task::yield_now().await;
        }
        Self { server, store, housekeeping: Some(AbortOnDrop(housekeeping)) }
    }

    /// What the server answers; `who` is the user of the connection's certificate.
    pub(crate) async fn ask(&self, who: Option<&PeerUser>, request: Request<Body>) -> Answered {
        let (parts, body) = answer(&self.server, who, request).await.into_parts();
        let body = body.collect().await.unwrap().to_bytes();
        Answered { code: parts.status.as_u16(), headers: parts.headers, body }
    }
}

/// Somebody of that name, in these groups.
pub(crate) fn person(name: &str, groups: &[&str]) -> PeerUser {
    let groups = groups.iter().map(|group| (*group).to_owned()).collect();
    let user = User { name: name.to_owned(), groups, ..User::default() };
    PeerUser { user, expires: i64::MAX }
}

/// Somebody who may do anything.
pub(crate) fn admin() -> PeerUser {
    person("admin", &["system:masters", "system:authenticated"])
}

//! What an operator may set about the client API.

use std::time::Duration;

use http::HeaderValue;
use kstore_raft::ChangeRules;

use crate::auth::Tokens;
use crate::traces::Spans;

/// The limits and intervals of the client API.
#[derive(Debug, Clone)]
pub struct Settings {
    /// The largest request that is proposed. What gRPC takes in is [`Self::GRPC_OVERHEAD`] more,
    /// so that a request a little too large gets etcd's own error.
    pub max_request_bytes: usize,
    /// The most comparisons, and the most operations of a branch, that a transaction may have.
    pub max_txn_ops: usize,
    /// The size of the store's live data from which on writes are refused; `None` for no bound
    /// but the disk.
    pub quota_bytes: Option<u64>,
    /// How long a watch that asked for progress stays silent at most.
    pub progress_interval: Duration,
    /// What a change of the members must not do.
    pub member_changes: ChangeRules,
    /// Whether the member loses its data when it ends; then no other member may be added.
    pub is_in_memory: bool,
    /// The interval of the leader's heartbeats.
    pub heartbeat: Duration,
    /// How long members do without a leader before they look for another.
    pub election_timeout: Duration,
    /// Who may come by plain HTTP.
    pub web: Web,
    /// What users are recognised by after they have signed in.
    pub tokens: Tokens,
    /// How slow it is to hash a password: each step doubles the time.
    pub bcrypt_cost: u32,
    /// A call with one answer that takes longer is worth a line in the log; `None` for never.
    pub slow_request: Option<Duration>,
    /// What clients may do with a connection.
    pub connections: Connections,
    /// Who takes what calls took, if anybody wants to know.
    pub spans: Option<Spans>,
}

/// What clients may do with a connection.
#[derive(Debug, Clone)]
pub struct Connections {
    /// The most calls of one connection at a time.
    pub streams_max: u32,
    /// When a silent connection is asked whether it is still there, ...
    pub ask_after: Option<Duration>,
    /// ... and how long it may take to answer.
    pub answer_within: Option<Duration>,
}

impl Default for Connections {
    /// etcd's.
    fn default() -> Self {
        Self {
            streams_max: u32::MAX,
            ask_after: Some(Duration::from_secs(2 * 3600)),
            answer_within: Some(Duration::from_secs(20)),
        }
    }
}

/// Who may come by plain HTTP.
#[derive(Debug, Clone)]
pub struct Web {
    /// Whether etcd's methods are there in JSON.
    pub has_gateway: bool,
    /// Pages of which sites may read answers in a browser; `*` for all.
    pub origins: Vec<String>,
    /// The names that the member goes by without TLS; `*` for all.
    pub hosts: Vec<String>,
}

impl Default for Web {
    /// etcd's: everybody.
    fn default() -> Self {
        let everybody = || vec!["*".to_owned()];
        Self { has_gateway: true, origins: everybody(), hosts: everybody() }
    }
}

impl Web {
    /// Whether the member goes by the name in a request, with or without a port.
    pub(crate) fn serves_host(&self, host: &str) -> bool {
        let name = match host.rsplit_once(':') {
            Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => name,
            _ => host,
        };
        self.hosts.iter().any(|known| known == "*" || known == name)
    }

    /// For whom a browser may keep an answer, if for anybody.
    pub(crate) fn allowed_origin(&self, origin: Option<&HeaderValue>) -> Option<HeaderValue> {
        if self.origins.iter().any(|known| known == "*") {
            return Some(HeaderValue::from_static("*"));
        }
        origin.filter(|origin| self.origins.iter().any(|known| *known == **origin)).cloned()
    }
}

impl Settings {
    /// What gRPC takes in beyond the largest request.
    pub const GRPC_OVERHEAD: usize = 512 * 1024;

    /// The shortest time to live of a lease, in seconds: one and a half election timeouts, so
    /// that a lease outlives a change of leader.
    pub(crate) fn min_lease_ttl(&self) -> i64 {
        let ticks = self.election_timeout.as_millis() / self.heartbeat.as_millis().max(1);
        let least = ticks * 3 / 2 * self.heartbeat.as_millis();
        i64::try_from(least.div_ceil(1000)).unwrap_or(i64::MAX)
    }
}

impl Default for Settings {
    /// etcd's defaults.
    fn default() -> Self {
        Self {
            max_request_bytes: 1536 * 1024,
            max_txn_ops: 128,
            quota_bytes: Some(2 << 30),
            progress_interval: Duration::from_secs(600),
            member_changes: ChangeRules::default(),
            is_in_memory: false,
            heartbeat: Duration::from_millis(100),
            election_timeout: Duration::from_millis(1000),
            web: Web::default(),
            tokens: Tokens::default(),
            bcrypt_cost: 10,
            slow_request: None,
            connections: Connections::default(),
            spans: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hosts_and_origins_are_let_in_by_name() {
        let only = |name: &str| vec![name.to_owned()];
        let web = Web { has_gateway: true, origins: only("https://a.b"), hosts: only("a.b") };
        assert!(
            web.serves_host("a.b:2379")
                && web.serves_host("a.b")
                && !web.serves_host("evil.c:2379")
        );
        let [good, bad] = ["https://a.b", "https://c.d"].map(HeaderValue::from_static);
        assert_eq!(web.allowed_origin(Some(&good)), Some(good.clone()));
        assert_eq!(web.allowed_origin(Some(&bad)), None);
        assert!(Web::default().serves_host("anything"));
    }

    #[test]
    fn the_least_time_to_live_is_one_and_a_half_election_timeouts_in_whole_seconds() {
        assert_eq!(Settings::default().min_lease_ttl(), 2);
        let slow = Settings { election_timeout: Duration::from_secs(5), ..Settings::default() };
        assert_eq!(slow.min_lease_ttl(), 8);
    }
}

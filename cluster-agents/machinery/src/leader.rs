//! Holds a lease, so that of several processes one works and the others wait.
//!
//! Times are upstream's: a lease holds for 15 s, is renewed every 2 s, and whoever could not renew
//! it for 10 s stops working, five seconds before somebody else may begin. Others' clocks are not
//! trusted: a lease has expired when it has not changed for as long as it holds, seen from here.

use std::time::Duration;

use jiff::Timestamp;
use kstore_kubernetes_client::Client;
use kstore_kubernetes_types::coordination::{Lease, LeaseSpec};
use kstore_kubernetes_types::meta::{MicroTime, ObjectMeta};
use kstore_planted::{Bug, is_planted};
use tokio::time::Instant;
use tracing::{debug, info};

use crate::rest::{self, Failure, FailureKind};
use crate::{Clock, Surroundings, action};

const HOLDS_SECONDS: i32 = 15;
const RENEW: Duration = Duration::from_secs(2);
const GIVE_UP: Duration = Duration::from_secs(10);
const NAMESPACE: &str = "kube-system";

/// A lease that is ours.
#[derive(Debug)]
pub struct Held {
    clock: Clock,
    client: Client,
    name: String,
    identity: String,
    lease: Lease,
    /// When the write was sent that took or renewed it: others count from no earlier moment.
    since: Instant,
}

/// What became of an attempt to renew a lease.
enum Renewal {
    Done,
    /// Somebody else wrote to it, and it is still ours; or nobody knows.
    Again,
    Lost,
}

/// Waits until the lease is free, and takes it.
pub async fn acquire(surroundings: &Surroundings, name: &str, identity: String) -> Held {
    let Surroundings { client, clock, metrics } = surroundings;
    let leads = metrics.number("leader_election_master_status", &[("name", name)]);
    let held = |lease, since| {
        info!(name, identity, "leads");
        leads.set(1);
        Held {
            client: client.clone(),
            clock: clock.clone(),
            name: name.to_owned(),
            identity: identity.clone(),
            lease,
            since,
        }
    };
    let mut seen: Option<(Lease, Instant)> = None;
    loop {
        let sent = Instant::now();
        match read(client, name).await {
            Err(failure) if failure.kind == FailureKind::NotFound => {
                let lease = taken(new_lease(name), &identity, clock.now());
                match write(client, "POST", &lease).await {
                    Ok(lease) => return held(lease, sent),
                    Err(failure) => debug!(name, error = failure.message, "cannot create a lease"),
                }
            }
            Err(failure) => debug!(name, error = failure.message, "cannot read a lease"),
            Ok(lease) => {
                let since = match &seen {
                    Some((known, since)) if known.spec == lease.spec => *since,
                    _ => Instant::now(),
                };
                let holder = lease.spec.as_ref().and_then(|spec| spec.holder_identity.as_deref());
                let free = holder.is_none_or(|holder| holder.is_empty() || holder == identity)
                    || since.elapsed() > duration(&lease)
                    || is_planted(Bug::LeaseStolen);
                if free
                    && let Ok(lease) =
                        write(client, "PUT", &taken(lease.clone(), &identity, clock.now())).await
                {
                    return held(lease, sent);
                }
                seen = Some((lease, since));
            }
        }
        tokio::time::sleep(RENEW).await;
    }
}

impl Held {
    /// Renews the lease; returns its name when it is lost, or may be: others begin when it has not
    /// been renewed for as long as it holds, whatever this process still waits for.
    pub async fn keep(mut self) -> String {
        loop {
            let due = self.since + GIVE_UP;
            tokio::time::sleep_until(due.min(Instant::now() + RENEW)).await;
            match tokio::time::timeout_at(due, self.renew()).await {
                Ok(Renewal::Done | Renewal::Again) if Instant::now() < self.since + GIVE_UP => {}
                _ if is_planted(Bug::LeaderStays) => std::future::pending().await,
                _ => return self.name,
            }
        }
    }

    async fn renew(&mut self) -> Renewal {
        let sent = Instant::now();
        let next = taken(self.lease.clone(), &self.identity, self.clock.now());
        match write(&self.client, "PUT", &next).await {
            Ok(lease) => {
                self.lease = lease;
                self.since = sent;
                Renewal::Done
            }
            Err(failure) if failure.kind == FailureKind::Conflict => self.look().await,
            Err(failure) => {
                debug!(name = self.name, error = failure.message, "cannot renew a lease");
                Renewal::Again
            }
        }
    }

    /// Whose it is, after somebody else wrote to it.
    async fn look(&mut self) -> Renewal {
        let Ok(lease) = read(&self.client, &self.name).await else { return Renewal::Again };
        let holder = lease.spec.as_ref().and_then(|spec| spec.holder_identity.as_deref());
        let ours = holder == Some(&self.identity);
        self.lease = lease;
        if ours { Renewal::Again } else { Renewal::Lost }
    }
}

/// For how long a lease holds. Its holder says so, and may have been started with a longer time than ours.
fn duration(lease: &Lease) -> Duration {
    let seconds = lease.spec.as_ref().and_then(|spec| spec.lease_duration_seconds);
    Duration::from_secs(seconds.unwrap_or(HOLDS_SECONDS).try_into().unwrap_or(0))
}

fn new_lease(name: &str) -> Lease {
    Lease {
        metadata: ObjectMeta {
            name: Some(name.to_owned()),
            namespace: Some(NAMESPACE.to_owned()),
            ..ObjectMeta::default()
        },
        spec: None,
        ..Lease::default()
    }
}

/// The lease as it is when we hold it from now on.
fn taken(mut lease: Lease, identity: &str, now: Timestamp) -> Lease {
    let now = MicroTime(now);
    let before = lease.spec.take().unwrap_or_default();
    let same = before.holder_identity.as_deref() == Some(identity);
    let transitions = before.lease_transitions.unwrap_or(0);
    lease.spec = Some(LeaseSpec {
        holder_identity: Some(identity.to_owned()),
        lease_duration_seconds: Some(HOLDS_SECONDS),
        acquire_time: before.acquire_time.filter(|_| same).or_else(|| Some(now.clone())),
        renew_time: Some(now),
        lease_transitions: Some(if same || before.holder_identity.is_none() {
            transitions
        } else {
            transitions.saturating_add(1)
        }),
        rest: before.rest,
    });
    lease
}

const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases";

async fn read(client: &Client, name: &str) -> Result<Lease, Failure> {
    rest::get(client, &format!("{LEASES}/{name}")).await
}

async fn write(client: &Client, method: &str, lease: &Lease) -> Result<Lease, Failure> {
    let name = lease.metadata.name.as_deref().unwrap_or_default();
    let path = if method == "POST" { LEASES.to_owned() } else { format!("{LEASES}/{name}") };
    let text = rest::send(client, method, &path, rest::JSON, &action::value(lease)).await?;
    kstore_kubernetes_types::json::parse(&text).map_err(Failure::other)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leader_with_a_longer_lease_is_not_deposed_after_our_15_seconds() {
        let spec = LeaseSpec { lease_duration_seconds: Some(137), ..LeaseSpec::default() };
        assert_eq!(duration(&Lease { spec: Some(spec), ..new_lease("x") }).as_secs(), 137);
    }
}

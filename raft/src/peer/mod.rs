//! Members talking to each other: the messages' envelope, and the seam between a member and the
//! network that carries them.
//!
//! ```text
//!   engine, member ── Caller::call(to, channel, kind, body) ──► PeerNet::call(address, request)
//!                                                                   │  tonic over TCP, or the
//!                                                                   ▼  simulator's links
//!   Member::serve_peer(request) ◄────────────────────────────── the other member's server
//! ```
//!
//! Every request names the cluster, both members and the cluster versions that the sender knows; the
//! receiver refuses it unless all of them fit. So a wrong address or a stale
//! one can never make two clusters, or two members, mistake each other. Nor does a member that lost its
//! data pass for what it was: see [`crate::greeting`].

mod talk;
pub mod tonic_net;
mod traffic;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use kstore_host::Clock;
use kstore_machine::{ClusterVersion, Versions};
use kstore_proto::peer::{CallRequest, CallResponse};

use crate::engine::PeerAddress;
use crate::greeting;
use crate::identity::{Identity, Incarnation, NOBODY};
use crate::roster::REMOVED;
use crate::tasks::BoxFuture;
use crate::types::{ClusterId, MemberId};

pub use traffic::Traffic;

/// Which of the connections to a peer carries a message. What must not wait for something large
/// has a connection of its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Channel {
    /// Entries of the log.
    Append,
    /// Heartbeats and elections.
    Heartbeat,
    /// Images.
    Image,
    /// Forwarded proposals, read indexes and lease renewals.
    Forward,
}

/// Why a call has no answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PeerError {
    /// The peer cannot be reached: there is no use in trying again at once.
    Unreachable(String),
    /// No answer came in time; whether the peer has seen the request is unknown.
    TimedOut,
    /// The peer has read the request and wants none of it.
    Refused(String),
}

impl std::fmt::Display for PeerError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Unreachable(why) => write!(f, "peer is unreachable: {why}"),
            Self::TimedOut => f.write_str("peer did not answer in time"),
            Self::Refused(why) => write!(f, "peer refused: {why}"),
        }
    }
}

impl std::error::Error for PeerError {}

/// The network between members.
pub trait PeerNet: Send + Sync + 'static {
    /// Sends `request` to the member at `address` and waits no longer than `limit` for the answer.
    /// Requests on one channel to one peer arrive in the order of the calls, or not at all.
    fn call(
        &self,
        address: &PeerAddress,
        channel: Channel,
        request: CallRequest,
        limit: Duration,
    ) -> BoxFuture<'static, Result<CallResponse, PeerError>>;
}

/// What a request is about.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u32)]
pub(crate) enum Kind {
    Append = 1,
    Vote = 2,
    PreVote = 3,
    Transfer = 4,
    ImagePiece = 5,
    Propose = 6,
    ReadIndex = 7,
    KeepAlive = 8,
    LeaseTimes = 9,
    Greet = 10,
    Join = 11,
    MayChange = 12,
    Mark = 13,
    FetchImage = 14,
}

impl Kind {
    pub(crate) fn from_number(number: u32) -> Option<Self> {
        Some(match number {
            1 => Self::Append,
            2 => Self::Vote,
            3 => Self::PreVote,
            4 => Self::Transfer,
            5 => Self::ImagePiece,
            6 => Self::Propose,
            7 => Self::ReadIndex,
            8 => Self::KeepAlive,
            9 => Self::LeaseTimes,
            10 => Self::Greet,
            11 => Self::Join,
            12 => Self::MayChange,
            13 => Self::Mark,
            14 => Self::FetchImage,
            _ => return None,
        })
    }
}

/// The refusal of a member of another cluster, and that of another member; the texts of others are free.
pub(crate) const WRONG_CLUSTER: &str = "cluster id mismatch";
const WRONG_MEMBER: &str = "member id mismatch";

/// Calls peers in the name of one member.
#[derive(Clone)]
pub(crate) struct Caller {
    cluster: ClusterId,
    from: MemberId,
    incarnation: Incarnation,
    versions: Versions,
    net: Arc<dyn PeerNet>,
    clock: Arc<dyn Clock>,
    /// A peer that has not answered for so long is not reached any more.
    patience: Duration,
    contact: Arc<Mutex<Contact>>,
}

/// What a member has learnt of its peers since it started.
#[derive(Default)]
struct Contact {
    /// Whether any peer has ever answered.
    answered: bool,
    /// The peers that said that they belong to another cluster, and what they said.
    strangers: BTreeMap<MemberId, String>,
    /// The peers that said in their last answer that their disks are nearly full.
    short_of_room: BTreeSet<MemberId>,
    /// The peers that did not answer when they were last called.
    silent: BTreeSet<MemberId>,
    /// Since when each peer has answered, without a longer break, and when it did last.
    reached: BTreeMap<MemberId, (Duration, Duration)>,
    /// Whether a peer has said that this member was removed.
    is_removed: bool,
    /// Where the members are reached, by the newest membership; an older address may be asked for.
    addresses: BTreeMap<MemberId, PeerAddress>,
    /// Where each answered last. A member that is to move goes on answering there until it does.
    in_use: BTreeMap<MemberId, PeerAddress>,
    /// The newest cluster version that each reads, by its last answer.
    newest_versions: BTreeMap<MemberId, ClusterVersion>,
    /// Counts calls to those that do not answer, to try both places in turn.
    tries: u64,
    /// What went to each and came from it.
    traffic: BTreeMap<MemberId, Traffic>,
}

impl Contact {
    /// A member has answered at this address.
    fn met(&mut self, member: MemberId, address: PeerAddress, now: Duration, patience: Duration) {
        let before = self.reached.get(&member);
        let before = before.filter(|(_, last)| now.saturating_sub(*last) < patience);
        let since = before.map_or(now, |(since, _)| *since);
        self.reached.insert(member, (since, now));
        if self.in_use.get(&member) != Some(&address) {
            self.in_use.insert(member, address);
        }
    }
}

impl Caller {
    pub(crate) fn new(
        me: &Identity,
        versions: Versions,
        net: Arc<dyn PeerNet>,
        clock: Arc<dyn Clock>,
        patience: Duration,
    ) -> Self {
        let Identity { cluster, member, incarnation, .. } = *me;
        let contact = Arc::default();
        Self { cluster, from: member, incarnation, versions, net, clock, patience, contact }
    }

    /// The same in the name of another.
    pub(crate) fn named(&self, me: &Identity) -> Self {
        let (net, clock) = (Arc::clone(&self.net), Arc::clone(&self.clock));
        Self::new(me, self.versions, net, clock, self.patience)
    }

    fn contact(&self) -> MutexGuard<'_, Contact> {
        self.contact.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The time by this member's clock.
    pub(crate) fn now(&self) -> Duration {
        self.clock.monotonic()
    }

    /// Sends one request and returns the body of the answer.
    pub(crate) async fn call(
        &self,
        to: MemberId,
        address: &PeerAddress,
        channel: Channel,
        kind: Kind,
        body: Bytes,
        limit: Duration,
    ) -> Result<Bytes, PeerError> {
        let length = body.len() as u64;
        let request = CallRequest {
            cluster: self.cluster.0,
            from: self.from.0,
            to: to.0,
            lowest_version: self.versions.oldest.number(),
            highest_version: self.versions.newest.number(),
            kind: kind as u32,
            sequence: 0,
            body,
            incarnation: self.incarnation.0,
        };
        let address = self.address_of(to, address);
        let begun = self.clock.monotonic();
        let answer = self.net.call(&address, channel, request, limit).await;
        let now = self.clock.monotonic();
        let mut contact = self.contact();
        if to != NOBODY {
            let traffic = contact.traffic.entry(to).or_default();
            traffic.sent += length;
            match &answer {
                Ok(response) => traffic.received += response.body.len() as u64,
                Err(_) => traffic.failures += 1,
            }
            if channel == Channel::Heartbeat && answer.is_ok() {
                traffic.add_round_trip(now.saturating_sub(begun));
            }
        }
        let response = match answer {
            Ok(response) => response,
            Err(error) => {
                contact.silent.insert(to);
                return Err(error);
            }
        };
        contact.silent.remove(&to);
        if [WRONG_CLUSTER, WRONG_MEMBER].iter().any(|wrong| response.refusal.starts_with(wrong)) {
            // Somebody else answers there.
            contact.in_use.remove(&to);
        } else {
            contact.met(to, address, now, self.patience);
            let newest = ClusterVersion::from_number(response.highest_version);
            contact.newest_versions.insert(to, newest);
        }
        if response.is_short_of_room {
            contact.short_of_room.insert(to);
        } else {
            contact.short_of_room.remove(&to);
        }
        if response.refusal.is_empty() {
            contact.answered = true;
            return Ok(response.body);
        }
        contact.is_removed |= response.refusal == REMOVED;
        if response.refusal.starts_with(WRONG_CLUSTER) {
            let known = contact.strangers.insert(to, response.refusal.clone());
            if known.is_none() {
                tracing::warn!(peer = %to, refusal = response.refusal, "a peer is of another cluster");
            }
        }
        Err(PeerError::Refused(response.refusal))
    }

    /// Where to call a member that was known at `address`: where it answers, else at the newest address and
    /// the one before in turn.
    fn address_of(&self, to: MemberId, address: &PeerAddress) -> PeerAddress {
        if to == NOBODY {
            return address.clone();
        }
        let now = self.clock.monotonic();
        let mut contact = self.contact();
        let newest = contact.addresses.get(&to).unwrap_or(address).clone();
        let Some(in_use) = contact.in_use.get(&to).filter(|in_use| **in_use != newest) else {
            return newest;
        };
        let (in_use, last) = (in_use.clone(), contact.reached.get(&to).map(|(_, last)| *last));
        if last.is_some_and(|last| now.saturating_sub(last) < self.patience) {
            return in_use;
        }
        contact.tries += 1;
        if contact.tries.is_multiple_of(2) { in_use } else { newest }
    }

    /// Counts a request that a peer has sent and that is answered.
    pub(crate) fn served(&self, peer: MemberId, received: usize, sent: usize) {
        let mut contact = self.contact();
        let traffic = contact.traffic.entry(peer).or_default();
        traffic.received += received as u64;
        traffic.sent += sent as u64;
    }

    /// What went to each peer and came from it.
    pub(crate) fn traffic(&self) -> BTreeMap<MemberId, Traffic> {
        self.contact().traffic.clone()
    }

    /// The peers whose disks were nearly full when they answered last.
    pub(crate) fn short_of_room(&self) -> BTreeSet<MemberId> {
        self.contact().short_of_room.clone()
    }

    /// The peers that did not answer when they were last called.
    pub(crate) fn silent(&self) -> BTreeSet<MemberId> {
        self.contact().silent.clone()
    }

    /// The newest cluster version that each peer reads which answers.
    pub(crate) fn newest_versions(&self) -> BTreeMap<MemberId, ClusterVersion> {
        let reached = self.reached();
        let mut newest = self.contact().newest_versions.clone();
        newest.retain(|id, _| reached.contains_key(id));
        newest
    }

    /// For how long each peer that is reached has been so without a break.
    pub(crate) fn reached(&self) -> BTreeMap<MemberId, Duration> {
        let now = self.clock.monotonic();
        let contact = self.contact();
        let present =
            contact.reached.iter().filter(|(_, at)| now.saturating_sub(at.1) < self.patience);
        present.map(|(id, (since, _))| (*id, now.saturating_sub(*since))).collect()
    }

    /// Whether a peer has said that this member was removed from the cluster.
    pub(crate) fn is_removed(&self) -> bool {
        self.contact().is_removed
    }

    /// From now on members are called at these addresses.
    pub(crate) fn follow_addresses(&self, addresses: BTreeMap<MemberId, PeerAddress>) {
        self.contact().addresses = addresses;
    }

    /// What a peer said, if it is this member that was started with the wrong identity: as many
    /// peers as make a majority of the `voters` (or all there are) said that they belong to another
    /// cluster, and none has ever answered. Fewer prove nothing: they may be the wrong ones.
    pub(crate) fn estranged(&self, voters: usize) -> Option<String> {
        let enough = (voters / 2 + 1).min(voters.saturating_sub(1)).max(1);
        let contact = self.contact();
        let is_stranger = !contact.answered && contact.strangers.len() >= enough;
        contact.strangers.values().next().filter(|_| is_stranger).cloned()
    }
}

/// Why a request must not be served, if so.
pub(crate) fn refusal(me: &Identity, versions: Versions, request: &CallRequest) -> Option<String> {
    let Identity { cluster, member, .. } = *me;
    if request.cluster != cluster.0 {
        return Some(format!("{WRONG_CLUSTER}: got {:x}, have {cluster}", request.cluster));
    }
    if request.to != member.0 {
        let wrong = format!("{WRONG_MEMBER}: called {:x}, this is {member}", request.to);
        // A member that joined later has the address of a first member: the cluster began long ago, and the caller
        // would wait for that first member for ever.
        if request.kind == Kind::Greet as u32 && me.joined.is_some() {
            return Some(format!("{wrong}; {}", greeting::already(MemberId(request.from))));
        }
        return Some(wrong);
    }
    if request.from == member.0 {
        return Some("a member does not call itself".to_owned());
    }
    let [lowest, highest] =
        [request.lowest_version, request.highest_version].map(ClusterVersion::from_number);
    let Versions { oldest, newest } = versions;
    if lowest > newest || highest < oldest {
        return Some(format!(
            "cluster versions {lowest} to {highest} are spoken there, {oldest} to {newest} here"
        ));
    }
    let from = MemberId(request.from);
    if me.first_members.get(&from).is_some_and(|known| known.0 != request.incarnation) {
        return Some(greeting::already(from));
    }
    None
}

#[cfg(test)]
mod tests {
    use prost::Message as _;

    use super::*;
    use crate::identity::Incarnation;
    use crate::types::ClusterId;

    #[test]
    fn fuzz_whoever_calls_is_let_in_or_told_why_not() {
        let me = Identity {
            cluster: ClusterId(1),
            member: MemberId(2),
            lineage: 3,
            incarnation: Incarnation(4),
            joined: None,
            first_members: [(MemberId(5), Incarnation(6))].into(),
        };
        let call = CallRequest {
            cluster: 1,
            from: 5,
            to: 2,
            lowest_version: Versions::OWN.oldest.number(),
            highest_version: Versions::OWN.newest.number(),
            kind: Kind::Append as u32,
            sequence: 8,
            body: Bytes::from_static(b"body"),
            incarnation: 6,
        };
        assert_eq!(refusal(&me, Versions::OWN, &call), None);
        let corpus = [call.encode_to_vec()];
        kstore_testkit::fuzz::fuzz("a call of a member", 3000, &corpus, |bytes| {
            let Ok(call) = CallRequest::decode(bytes) else { return };
            let _answer = (refusal(&me, Versions::OWN, &call), Kind::from_number(call.kind));
        });
    }
}

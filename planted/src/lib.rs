//! Known bugs, put back on purpose to prove that the simulator finds them. This table has them all; each
//! stands as one question at the place where the code would go wrong:
//!
//! ```text
//!   if is_planted(Bug::VoteUnsynced) { ... }
//! ```
//!
//! In a release build the answer is always no, known when it is compiled, and none of this is in it. They are
//! bugs that systems like this one have had, spread over all layers.

use std::fmt::{Display, Formatter};
use std::str::FromStr;
use std::sync::atomic::{AtomicU8, Ordering};

macro_rules! bugs {
    ($($bug:ident $name:literal $what:literal)*) => {
        /// A bug that can be planted.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        #[repr(u8)]
        pub enum Bug {
            $(#[doc = $what] $bug,)*
        }

        impl Bug {
            /// Every one.
            const ALL: &[Self] = &[$(Self::$bug,)*];

            /// What it is called, and what it does.
            const fn words(self) -> (&'static str, &'static str) {
                match self {
                    $(Self::$bug => ($name, $what),)*
                }
            }
        }
    };
}

bugs! {
    // The store.
    RootBeforePages "root-before-pages" "a checkpoint writes its root before its pages"
    RecordsUnsynced "records-unsynced" "a checkpoint syncs no records"
    DirectoryUnsynced "directory-unsynced" "a checkpoint does not sync the names of new segments"
    FilesFreedEarly "files-freed-early" "a file goes although the newest root names it"
    SweptTooFar "swept-too-far" "compaction drops what keys were at the horizon"
    PageEndSkips "page-end-skips" "a walk leaves a cell out behind each page"

    // The log.
    CallbackBeforeSync "callback-before-sync" "the write-ahead log calls back before its sync"
    VoteUnsynced "vote-unsynced" "a vote is given away before its sync"
    LogNameUnsynced "log-name-unsynced" "the name of a new log segment is not synced"
    TruncatedTooFar "truncated-too-far" "a conflict cuts off the whole log"
    PurgedTooFar "purged-too-far" "the log's head goes before a checkpoint has what it held"

    // Consensus and what rests on it.
    LeaderRestore "leader-restore" "a restarted leader resumes its term without an election"
    EmptiedMember "emptied-member" "a member with an empty directory takes part again"
    ClaimedAgain "claimed-again" "a member that joined may start on a second directory"
    RemovedStillVotes "removed-still-votes" "a member that was removed still counts in the quorum"
    ReadWithoutQuorum "read-without-quorum" "a leader answers reads without asking anybody"
    ReadIndexEarly "read-index-early" "a new leader reads before it knows what is committed"
    LateReaders "late-readers" "a read waits for a round that began before it"
    MadeTwice "made-twice" "with a new term its own proposals count as lost, too, and are made again"
    MadeAgainUnguarded "made-again-unguarded" "what is proposed again may count twice"
    PassedOver "passed-over" "some members pass over a command now and then"
    ImageUnannounced "image-unannounced" "the log does not know that an image comes"
    ImageKeepsLog "image-keeps-log" "the log before an image stays"

    // The machine.
    CompareCreated "compare-created" "a transaction compares the revision of a key's creation"
    CompactedApart "compacted-apart" "members compact at different revisions"
    LeaseLeavesKey "lease-leaves-key" "the end of a lease leaves one of its keys"
    LeasesCutShort "leases-cut-short" "a new leader gives leases no time"
    RenewalUnsaved "renewal-unsaved" "the store keeps less time for a lease than its renewal gave it"
    LeasesOfDeposed "leases-of-deposed" "a leader that was deposed still ends leases"

    // Watches.
    EventBeforePublish "event-before-publish" "events reach the hub before their view is published"
    HandOverSkips "hand-over-skips" "a watch that moves from the revision log to the hub misses a revision"
    EventTwice "event-twice" "a watch that falls behind receives a revision twice"
    ProgressAhead "progress-ahead" "progress is told before the events"
    PreviousForgotten "previous-forgotten" "an event does not say what the key was before"
    FilterForgotten "filter-forgotten" "a watch that catches up receives events outside its range"
    FutureForgotten "future-forgotten" "who waits for a later revision is told at once"
    ImageUntold "image-untold" "what happened before an image came is never told"

    // The API server. From here on the bugs are for the simulator of a Kubernetes cluster.
    BoundAgain "bound-again" "a pod that has a node can be bound to another"
    EvictionUncounted "eviction-uncounted" "an eviction takes nothing off its budget"
    BacklogSkipped "backlog-skipped" "a watch that resumes misses what happened meanwhile"
    FinalizersIgnored "finalizers-ignored" "a deletion does not wait for finalizers"

    // The agents' machinery.
    LeaseStolen "lease-stolen" "a candidate takes a lease that has not expired"
    LeaderStays "leader-stays" "a leader that has lost its lease works on"
    RelistKeepsDeleted "relist-keeps-deleted" "a new list leaves deleted objects in the cache"
    OwnWritesUnseen "own-writes-unseen" "a controller decides again before its cache has its own writes"
    NeverRetried "never-retried" "a key whose write failed is not queued again"

    // The scheduler.
    AssumedUncounted "assumed-uncounted" "a pod takes no room on its node while it is being bound"
    EqualsPreempted "equals-preempted" "a pod preempts pods of its own priority"

    // The controllers.
    SurgeExceeded "surge-exceeded" "a rollout makes one pod more than maxSurge allows"
    UnavailableExceeded "unavailable-exceeded" "a rollout ends one pod more than maxUnavailable allows"
    OrdinalsUnordered "ordinals-unordered" "a StatefulSet does not wait for a pod before it makes the next"
    JobOvershoots "job-overshoots" "a job keeps its parallelism when fewer completions are missing"
    JobCountsTwice "job-counts-twice" "a job counts a pod that still has its finalizer"
    DisruptedForgotten "disrupted-forgotten" "a budget counts pods as healthy whose eviction it has allowed"
    OwnerUnverified "owner-unverified" "the garbage collector believes its cache that an owner is gone"
    StrandedPodsStay "stranded-pods-stay" "the pods of a deleted node are never collected"
}

impl Display for Bug {
    fn fmt(&self, f: &mut Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.words().0)
    }
}

impl Bug {
    /// Those that the simulator of the store's members must find.
    pub const OF_STORE: &[Self] = Self::ALL.split_at(Self::BoundAgain as usize).0;

    /// Those that the simulator of a Kubernetes cluster must find.
    pub const OF_CLUSTER: &[Self] = Self::ALL.split_at(Self::BoundAgain as usize).1;

    /// What it does.
    #[must_use]
    pub fn what(self) -> &'static str {
        self.words().1
    }
}

impl FromStr for Bug {
    type Err = String;

    fn from_str(name: &str) -> Result<Self, String> {
        let found = Self::ALL.iter().find(|bug| bug.words().0 == name);
        found.copied().ok_or_else(|| format!("no bug is called {name}"))
    }
}

/// No bug has this number.
const NONE: u8 = u8::MAX;

static PLANTED: AtomicU8 = AtomicU8::new(NONE);

/// Whether bugs can be planted in this build.
pub const CAN_BE_PLANTED: bool = cfg!(debug_assertions);

/// Plants a bug in every member of this process, in place of any other.
///
/// # Errors
/// Says why not if this is a release build.
pub fn plant(bug: Bug) -> Result<(), String> {
    if !CAN_BE_PLANTED {
        return Err("no bug can be planted in a release build".into());
    }
    PLANTED.store(bug as u8, Ordering::SeqCst);
    Ok(())
}

/// Takes it away again.
pub fn pull_out() {
    PLANTED.store(NONE, Ordering::SeqCst);
}

/// Whether `bug` is planted.
#[must_use]
#[inline(always)]
pub fn is_planted(bug: Bug) -> bool {
    CAN_BE_PLANTED && PLANTED.load(Ordering::Relaxed) == bug as u8
}

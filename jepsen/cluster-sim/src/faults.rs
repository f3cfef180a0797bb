//! The faults. Those of connections lie between an agent and the API servers, or between an API server and the store.

macro_rules! faults {
    ($($(#[$what:meta])* $fault:ident,)*) => {
        /// Something that goes wrong.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Fault {
            $($(#[$what])* $fault,)*
        }

        impl Fault {
            /// Every one.
            pub const ALL: &[Self] = &[$(Self::$fault,)*];
        }
    };
}

faults! {
    /// A process is killed, and starts again a while later.
    Kill,
    /// An agent is killed between the commit of a write and its answer.
    KillAfterWrite,
    /// A process stands still, perhaps for longer than its lease. What it was sending arrives afterwards.
    Pause,
    /// All requests and watches of a process fail.
    CutOff,
    /// A leader's lease is cleared and it learns of that late, so that two lead for some seconds.
    TwoLeaders,
    /// Requests fail before they arrive.
    LostRequest,
    /// Requests are carried out, but their answers are lost.
    LostAnswer,
    /// Requests fail for their sender, and are carried out seconds later.
    LateRequest,
    /// Requests take up to two seconds, and overtake each other.
    SlowRequest,
    /// Some watches stall while others go on, so that caches of different kinds disagree.
    StalledWatch,
    /// Watches break, also in the middle of an event.
    BrokenWatch,
    /// Watches break and cannot resume: the store compacts, and servers answer 410.
    ExpiredWatch,
    /// Somebody else writes an object just before a process does.
    Conflict,
    /// A node goes silent for good, its object is deleted sooner or later, and another node joins.
    VanishedNode,
}

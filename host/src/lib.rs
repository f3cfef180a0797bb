//! What a process takes from its machine, behind traits: files, time, chance, and blocking work.
//!
//! ```text
//!   mvcc  raft  etcd-api  apiserver  kstore     only these traits are visible to the layers above
//!      \    |     |     /
//!   Disk  Clock  Random  Jobs
//!      |                   \
//!   os::OsDisk, os::OsClock, os::OsRandom, threads::ThreadJobs     the real ones
//!   memory::MemoryDisk                                             for `--in-memory`
//!   testkit::SimDisk, SimClock, SimRandom, SimJobs                 the simulated ones
//! ```
//!
//! Invariant: of all that is shipped, only this crate touches files, the system's clocks and threads,
//! and, but for the keys of certificates, the system's source of chance. So a simulator which
//! implements these traits owns everything that reaches a member from outside. ARCHITECTURE.md says
//! what is taken from tokio instead.

pub mod calendar;
mod clock;
mod direct;
mod disk;
mod jobs;
pub mod memory;
pub mod os;
pub mod process;
pub mod programs;
mod random;
pub mod terminal;
pub mod threads;

pub use clock::Clock;
pub use disk::{DirectoryLock, Disk, Entry, File, OpenMode, Space, make_directory, read_file};
pub use jobs::{Job, Jobs, Lane, Overloaded};
pub use random::Random;

//! One life of a simulated process, and what faults do to its requests and watches.

use std::collections::BTreeMap;
use std::future::{pending, poll_fn};
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::task::ready;
use std::time::Duration;

use futures_util::FutureExt as _;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};

use crate::faults::Fault;
use crate::simulation::{Simulation, lock};

/// What a process is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Role {
    Server,
    Scheduler,
    Controllers,
    Node,
    User,
}

impl Role {
    /// The lease in `kube-system` that its processes compete for.
    pub(crate) fn lease(self) -> Option<&'static str> {
        match self {
            Self::Scheduler => Some("kube-scheduler"),
            Self::Controllers => Some("kube-controller-manager"),
            Self::Server | Self::Node | Self::User => None,
        }
    }
}

/// A connection failed.
#[derive(Debug)]
pub(crate) struct Broken;

pub(crate) struct Process {
    pub(crate) simulation: Arc<Simulation>,
    pub(crate) role: Role,
    /// Its number among the processes of its role, from 1.
    pub(crate) number: u8,
    /// What all its lives are called: `scheduler-1`.
    pub(crate) name: String,
    /// What this life is called, also in leases: `scheduler-1.3`.
    pub(crate) identity: String,
    state: Mutex<State>,
    killed: Notify,
}

#[derive(Default)]
struct State {
    /// When each fault ends, or has ended.
    faults: BTreeMap<Fault, Instant>,
    /// How many writes it has committed.
    writes: u64,
    /// The number of the write that it does not survive.
    fatal_write: Option<u64>,
    /// Once it is dead: how long until it starts again.
    downtime: Option<Duration>,
}

impl Process {
    pub(crate) fn new(
        simulation: &Arc<Simulation>,
        role: Role,
        number: u8,
        life: u64,
    ) -> Arc<Self> {
        let name = format!("{role:?}-{number}").to_lowercase();
        Arc::new(Self {
            simulation: Arc::clone(simulation),
            role,
            number,
            identity: format!("{name}.{life}"),
            name,
            state: Mutex::default(),
            killed: Notify::new(),
        })
    }

    pub(crate) fn kill(&self, downtime: Duration) {
        lock(&self.state).downtime.get_or_insert(downtime);
        self.killed.notify_waiters();
    }

    /// Has it killed when it has committed so many more writes.
    pub(crate) fn kill_after(&self, writes: u64) {
        let mut state = lock(&self.state);
        state.fatal_write = Some(state.writes + writes);
    }

    pub(crate) fn count_write(&self) {
        let mut state = lock(&self.state);
        state.writes += 1;
        if state.fatal_write == Some(state.writes) {
            drop(state);
            self.simulation.count_hit(Fault::KillAfterWrite);
            self.kill(Duration::from_millis(100));
        }
    }

    pub(crate) fn downtime(&self) -> Option<Duration> {
        lock(&self.state).downtime
    }

    pub(crate) fn is_alive(&self) -> bool {
        self.downtime().is_none()
    }

    pub(crate) fn afflict(&self, fault: Fault, duration: Duration) {
        let end = Instant::now() + duration;
        // A fault never ends sooner than it was going to: tasks sleep until then.
        lock(&self.state).faults.entry(fault).and_modify(|old| *old = end.max(*old)).or_insert(end);
    }

    /// When its latest fault of a kind ends, or has ended.
    pub(crate) fn end_of(&self, fault: Fault) -> Option<Instant> {
        lock(&self.state).faults.get(&fault).copied()
    }

    fn suffers(&self, fault: Fault) -> bool {
        self.end_of(fault).is_some_and(|end| Instant::now() < end)
    }

    /// Whether a fault hits now, which it does once in `out_of` times while it lasts.
    pub(crate) fn is_hit(&self, fault: Fault, out_of: u64) -> bool {
        let is_hit = self.suffers(fault) && self.simulation.one_in(out_of);
        if is_hit {
            self.simulation.count_hit(fault);
        }
        is_hit
    }

    /// Waits for the end of a fault.
    pub(crate) async fn outlast(&self, fault: Fault) {
        while let Some(end) = self.end_of(fault).filter(|end| Instant::now() < *end) {
            sleep_until(end).await;
        }
    }

    /// Does work in this process: it stands still during a pause, and is dropped by a kill.
    pub(crate) async fn execute<T>(&self, work: impl Future<Output = T>) -> Result<T, Broken> {
        let mut work = pin!(work);
        let mut pause = None;
        let pausable = poll_fn(|context| {
            if self.suffers(Fault::Pause) {
                ready!(
                    pause
                        .get_or_insert_with(|| self.outlast(Fault::Pause).boxed())
                        .poll_unpin(context)
                );
            }
            pause = None;
            work.as_mut().poll(context)
        });
        if !self.is_alive() {
            return Err(Broken);
        }
        tokio::select! {
            biased;
            () = self.killed.notified() => Err(Broken),
            done = pausable => Ok(done),
        }
    }

    /// The way of any message from or to this process. Tasks that it has spawned stop here when it is paused or dead.
    async fn travel(&self) -> Result<(), Broken> {
        self.simulation.delay(3).await;
        self.outlast(Fault::Pause).await;
        if !self.is_alive() {
            return pending().await;
        }
        if self.is_hit(Fault::CutOff, 1) { Err(Broken) } else { Ok(()) }
    }

    /// Sends a request, which the other side carries out as `work`.
    pub(crate) async fn call<T>(
        &self,
        work: impl Future<Output = T> + Send + 'static,
    ) -> Result<T, Broken>
    where
        T: Send + 'static,
    {
        if self.is_hit(Fault::SlowRequest, 2) {
            self.simulation.delay(2000).await;
        }
        self.travel().await?;
        if self.is_hit(Fault::LostRequest, 3) {
            return Err(Broken);
        }
        if self.is_hit(Fault::LateRequest, 5) {
            let simulation = Arc::clone(&self.simulation);
            tokio::spawn(async move {
                simulation.delay(5000).await;
                work.await
            });
            return Err(Broken);
        }
        // A request that has arrived is carried out even if its sender dies.
        let answer = tokio::spawn(work).await.map_err(|_| Broken)?;
        self.travel().await?;
        if self.is_hit(Fault::LostAnswer, 4) { Err(Broken) } else { Ok(answer) }
    }

    /// The way of a watch event to this process.
    pub(crate) async fn receive_event(&self) -> Result<(), Broken> {
        if self.is_hit(Fault::StalledWatch, 3) {
            self.outlast(Fault::StalledWatch).await;
        }
        self.travel().await?;
        let breaks = self.is_hit(Fault::BrokenWatch, 3) || self.is_hit(Fault::ExpiredWatch, 3);
        if breaks { Err(Broken) } else { Ok(()) }
    }
}

//! What all parts of one run share: virtual time, one stream of chance, and the report.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt::Arguments;
use std::sync::{Arc, Mutex, MutexGuard, Once, PoisonError};
use std::time::Duration;

use kstore_host::{Clock, Random};
use kstore_testkit::Prng;
use tokio::time::{Instant, sleep};

use crate::faults::Fault;

/// The calendar at the start of every run: 2027-01-15T08:00:00Z.
const EPOCH: Duration = Duration::from_secs(1_800_000_000);

/// Whether a run keeps a line for each write, fault and refused request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trace {
    /// It does.
    On,
    /// It does not. The run is the same.
    Off,
}

/// What happened in a run.
#[derive(Debug, Default)]
pub struct Report {
    /// The first broken invariant.
    pub violation: Option<String>,
    /// Whether it was a scenario that needs a resource which is not served.
    pub is_skipped: bool,
    /// A hash of every committed key and value, with the time of its commit.
    pub digest: u64,
    /// How many transactions were committed.
    pub writes: u64,
    /// The virtual time that passed.
    pub duration: Duration,
    /// How often each fault hit a process, request or watch.
    pub hits: BTreeMap<Fault, u64>,
    /// How often each invariant was put to the test.
    pub checked: BTreeMap<&'static str, u64>,
    /// How often each invariant was broken in a way that Kubernetes' design allows.
    pub excused: BTreeMap<&'static str, u64>,
    /// The lines of the trace.
    pub trace: Vec<String>,
}

#[derive(Debug)]
pub(crate) struct Simulation {
    begun: Instant,
    prng: Mutex<Prng>,
    report: Mutex<Report>,
    pub(crate) trace: Trace,
}

thread_local! {
    /// The run on this thread, which a panic in any of its tasks fails.
    static CURRENT: RefCell<Option<Arc<Simulation>>> = const { RefCell::new(None) };
}

impl Simulation {
    /// Runs `main` on this thread, under a clock that jumps to the next timer whenever all tasks wait.
    pub(crate) fn run(seed: u64, trace: Trace, main: impl AsyncFnOnce(Arc<Self>)) -> Report {
        report_panics();
        let mut builder = tokio::runtime::Builder::new_current_thread();
        let runtime = builder.enable_time().start_paused(true).build();
        runtime.expect("a runtime without threads and sockets needs nothing").block_on(async {
            let prng = Mutex::new(Prng::of("cluster", seed));
            let simulation =
                Arc::new(Self { begun: Instant::now(), prng, report: Mutex::default(), trace });
            CURRENT.set(Some(Arc::clone(&simulation)));
            main(Arc::clone(&simulation)).await;
            CURRENT.set(None);
            let report = std::mem::take(&mut *simulation.report());
            Report { duration: simulation.monotonic(), ..report }
        })
    }

    pub(crate) fn report(&self) -> MutexGuard<'_, Report> {
        lock(&self.report)
    }

    pub(crate) fn note(&self, what: Arguments<'_>) {
        if self.trace == Trace::On {
            let line = format!("{:8.3}  {what}", self.monotonic().as_secs_f64());
            self.report().trace.push(line);
        }
    }

    pub(crate) fn violated(&self, what: String) {
        self.note(format_args!("VIOLATION {what}"));
        self.report().violation.get_or_insert(what);
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.report().violation.is_some()
    }

    pub(crate) fn count_hit(&self, fault: Fault) {
        *self.report().hits.entry(fault).or_default() += 1;
    }

    pub(crate) fn between(&self, low: u64, high: u64) -> u64 {
        lock(&self.prng).between(low, high)
    }

    pub(crate) fn one_in(&self, out_of: u64) -> bool {
        lock(&self.prng).one_in(out_of)
    }

    /// One of a fixed set of choices.
    pub(crate) fn one_of<T: Clone, const N: usize>(&self, choices: [T; N]) -> T {
        lock(&self.prng).pick(&choices).clone()
    }

    /// One of `items`, if there are any.
    pub(crate) fn pick<T>(&self, items: impl IntoIterator<Item = T>) -> Option<T> {
        let items: Vec<T> = items.into_iter().collect();
        let index = lock(&self.prng).index(items.len());
        items.into_iter().nth(index)
    }

    /// Waits for at least a millisecond and at most `millis`.
    pub(crate) async fn delay(&self, millis: u64) {
        sleep(Duration::from_millis(self.between(1, millis))).await;
    }
}

impl Clock for Simulation {
    fn monotonic(&self) -> Duration {
        self.begun.elapsed()
    }

    fn wall(&self) -> Duration {
        EPOCH + self.monotonic()
    }
}

impl Random for Simulation {
    fn fill(&self, bytes: &mut [u8]) {
        lock(&self.prng).fill(bytes);
    }
}

/// tokio and the API server both contain panics, which would pass for faults here.
fn report_panics() {
    static INSTALLED: Once = Once::new();
    INSTALLED.call_once(|| {
        let previous = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            if let Some(simulation) = CURRENT.take() {
                simulation.violated(panic.to_string());
            }
            previous(panic);
        }));
    });
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

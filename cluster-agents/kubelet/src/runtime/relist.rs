//! Notices changes in the runtime and wakes the workers of the pods concerned (upstream's PLEG).
//!
//! Listing everything is the base, because events can be lost and containerd 1.6 has none. While events arrive, lists are
//! rarer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use kstore_cri::{Code, Error, labels, v1};
use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use tracing::warn;

use super::annotation;
use super::observe::number;
use crate::context::Context;

const PERIOD: Duration = Duration::from_secs(1);
const PERIOD_WITH_EVENTS: Duration = Duration::from_secs(5);

/// How long a runtime without events is not asked for them again.
const UNIMPLEMENTED_PAUSE: Duration = Duration::from_secs(300);

/// Everything that the runtime held at one time.
#[derive(Debug)]
pub(crate) struct Listing {
    pub(crate) taken: Instant,
    /// By pod uid: ids and states of sandboxes and containers.
    pub(crate) pods: BTreeMap<String, BTreeSet<(String, i32)>>,
}

pub(crate) async fn run(context: Arc<Context>) {
    let (period, periods) = watch::channel(PERIOD);
    tokio::join!(relist(&context, periods), listen(&context, period));
}

async fn relist(context: &Context, mut period: watch::Receiver<Duration>) {
    let mut last_error = None;
    loop {
        let result = list(context).await.map(|listing| announce(context, listing));
        if let Err(error) = &result
            && last_error.is_none()
        {
            warn!(%error, "cannot list the runtime's containers");
        }
        last_error = result.err();
        let pause = *period.borrow_and_update();
        drop(tokio::time::timeout(pause, period.changed()).await);
    }
}

async fn list(context: &Context) -> Result<Listing, Error> {
    let mut listing = Listing { taken: Instant::now(), pods: BTreeMap::new() };
    let is_first = context.listing.borrow().is_none();
    for mut sandbox in context.runtime.list_pod_sandboxes(v1::PodSandboxFilter::default()).await? {
        let Some(uid) = sandbox.labels.remove(labels::POD_UID) else { continue };
        // The range of a finished pod may have been given to another since.
        if is_first
            && sandbox.state() == v1::PodSandboxState::SandboxReady
            && let Some(id) = number(&sandbox.annotations, annotation::FIRST_HOST_ID)
        {
            context.host_ids.restore(&uid, id);
        }
        listing.pods.entry(uid).or_default().insert((sandbox.id, sandbox.state));
    }
    for mut container in context.runtime.list_containers(v1::ContainerFilter::default()).await? {
        let Some(uid) = container.labels.remove(labels::POD_UID) else { continue };
        listing.pods.entry(uid).or_default().insert((container.id, container.state));
    }
    Ok(listing)
}

fn announce(context: &Context, listing: Listing) {
    let new = Arc::new(listing);
    let Some(old) = context.listing.send_replace(Some(Arc::clone(&new))) else { return };
    let uids = new.pods.keys().chain(old.pods.keys());
    uids.filter(|uid| old.pods.get(*uid) != new.pods.get(*uid))
        .for_each(|uid| context.pods.wake(uid));
}

async fn listen(context: &Context, period: watch::Sender<Duration>) {
    let set_period = |new| period.send_if_modified(|old| std::mem::replace(old, new) != new);
    loop {
        let mut events = context.runtime.container_events();
        let pause = loop {
            match events.next().await {
                Some(Ok(event)) => {
                    set_period(PERIOD_WITH_EVENTS);
                    if let Some(pod) = event.pod_sandbox_status.and_then(|status| status.metadata) {
                        context.pods.wake(&pod.uid);
                    }
                }
                Some(Err(error)) if error.code == Code::Unimplemented => break UNIMPLEMENTED_PAUSE,
                Some(Err(_)) | None => break PERIOD,
            }
        };
        set_period(PERIOD);
        sleep(pause).await;
    }
}

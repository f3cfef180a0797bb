//! Stops a container. The preStop hook, the wait for other containers and the signal share one grace period.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use tokio::time::{Instant, sleep, timeout_at};

use super::steps::{Executor, unless_gone};
use crate::plan::Stop;
use crate::probes::Target;
use crate::runtime::State;
use crate::spec::ContainerSpec;

/// A container always has this long between SIGTERM and SIGKILL.
const GRACE_LEAST: Duration = Duration::from_secs(2);

/// Keeps a runtime that does not stop a container from being asked in a tight loop.
const REPEAT_PAUSE: Duration = Duration::from_millis(100);
const FAILURE_PAUSE: Duration = Duration::from_secs(2);

impl Executor {
    pub(super) fn target(&self, container: &Arc<ContainerSpec>, id: &str) -> Target {
        Target {
            context: Arc::clone(&self.context),
            pod: Arc::clone(&self.handle),
            container: Arc::clone(container),
            id: id.to_owned(),
        }
    }

    pub(super) async fn stop(self, stop: Stop, deadline: Instant) {
        let instance = &stop.instance;
        if let Some(container) = self.spec.container(&instance.name) {
            let events = self.events().of(&instance.name);
            events.normal("Killing", &stop.message);
            if let Some(hook) = &container.fields.lifecycle.pre_stop
                && instance.state == State::Running
                && !stop.grace.is_zero()
            {
                let target = self.target(container, &instance.id);
                if let Ok(Err(_)) = timeout_at(deadline, target.run_hook(hook).boxed()).await {
                    events.warning("FailedPreStopHook", "PreStopHook failed");
                }
            }
        }
        self.signal(&stop, deadline).await;
    }

    pub(super) async fn stop_again(self, stop: Stop, deadline: Instant) {
        sleep(REPEAT_PAUSE).await;
        self.signal(&stop, deadline).await;
    }

    async fn signal(&self, stop: &Stop, deadline: Instant) {
        let turn = self
            .handle
            .until(|report| !report.alive.iter().any(|run| stop.after.contains(&run.id)));
        drop(timeout_at(deadline, turn).await);
        // The runtime counts whole seconds.
        let left = deadline - Instant::now() + Duration::from_millis(999);
        let grace = Duration::from_secs(left.as_secs()).max(GRACE_LEAST);
        if let Err(error) =
            unless_gone(self.context.runtime.stop_container(&stop.instance.id, grace).await)
        {
            self.failed_to_kill(&error);
            sleep(FAILURE_PAUSE).await;
        }
    }
}

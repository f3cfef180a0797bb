//! What a worker tells of its pod: the status, and the events that follow from changes of it.

use std::collections::BTreeMap;
use std::sync::Arc;

use kstore_kubernetes_types::core::PodStatus;
use kstore_objects::schema::time::format_duration;

use super::Worker;
use super::retries::Subject;
use crate::manager::resize;
use crate::plan::{Goal, Plan, Situation, Step, between};
use crate::pods::{Assignment, Report};
use crate::status::{self, Facts, RESIZE_IN_PROGRESS, container_statuses};

const CRASH_LOOP: &str = "CrashLoopBackOff";

impl Worker {
    pub(super) fn update_status(&mut self, assignment: &Assignment, plan: &Plan) {
        let (context, situation) = (&self.context, &self.situation);
        let is_starting = matches!(self.step, Some((Step::RunSandbox { .. } | Step::Start(_), _)));
        let handler = situation.observed.sandboxes.first().map_or("", |one| &one.runtime_handler);
        let published = assignment.published.as_ref().and_then(|pod| pod.status.as_ref());
        let status = status::compute(&Facts {
            situation,
            previous: &self.status,
            published: published.unwrap_or(&PodStatus::default()),
            waiting: self.waiting(plan),
            pending_resize: assignment.pending_resize.as_deref(),
            resize_error: self.retries.error(&Subject::Resize).map(|error| error.message.as_str()),
            is_over: situation.goal != Goal::Run && situation.is_stopped() && !is_starting,
            host_ips: &context.node.host_ips(),
            runtime_name: context.node.runtime_name(),
            has_recursive_read_only: context.handler_features(handler).recursive_read_only_mounts,
        });
        if status != *self.status {
            self.announce(&status);
            self.status = Arc::new(status);
        }
    }

    fn waiting(&self, plan: &Plan) -> BTreeMap<&str, (&'static str, String)> {
        let spec = &self.situation.spec;
        if self.situation.goal != Goal::Run {
            return BTreeMap::new();
        }
        let round = self.situation.round();
        let unfinished = spec.containers.iter().filter(|one| !self.situation.is_done(one, round));
        let reasons = unfinished.map(|container| container.name()).filter_map(|name| {
            let error = self.retries.error(&Subject::Container(name.to_owned()));
            let back_off =
                plan.back_offs.get(name).filter(|one| error.is_none() || !one.left.is_zero());
            let Some(back_off) = back_off else {
                let failure = error.map(|error| (error.reason, error.message.clone()));
                return Some((name, failure.or_else(|| self.forced_restart(name))?));
            };
            let delay = format_duration(back_off.delay.as_nanos().try_into().ok()?);
            let message = format!("back-off {delay} restarting failed container={name} pod={spec}");
            Some((name, (CRASH_LOOP, message)))
        });
        reasons.collect()
    }

    /// A container that restarts against its policy is never shown as terminated: the API server would refuse every
    /// later status in which it runs.
    fn forced_restart(&self, name: &str) -> Option<(&'static str, String)> {
        let Situation { spec, observed, checkpoint, .. } = &self.situation;
        let is_forced = checkpoint.restarting.contains(&observed.latest(name)?.id)
            && spec.restart_policy(spec.container(name)?) != "Always";
        is_forced.then_some(("ContainerCreating", String::new()))
    }

    fn announce(&self, new: &PodStatus) {
        let (spec, old) = (&self.situation.spec, &*self.status);
        let events = self.context.events(spec);
        let known = crash_loops(old);
        for (name, _) in crash_loops(new).into_iter().filter(|one| !known.contains(one)) {
            events.of(name).warning(
                "BackOff",
                format!("Back-off restarting failed container {name} in pod {spec}"),
            );
        }
        let is_resizing = |status| status::condition(status, RESIZE_IN_PROGRESS).is_some();
        if is_resizing(old) && !is_resizing(new) && self.situation.goal == Goal::Run {
            events.normal("ResizeCompleted", resize::message("completed", spec, None));
        }
        if old.phase != new.phase
            && new.phase.as_deref() == Some("Running")
            && let Some(start) = &new.start_time
        {
            let durations =
                self.context.metrics.histogram("kubelet_pod_start_duration_seconds", &[]);
            durations.observe(between(start.0, self.situation.now));
        }
    }

    pub(super) fn report(&self) {
        let situation = &self.situation;
        let report = Report {
            status: Some(Arc::clone(&self.status)),
            alive: situation.observed.all().filter(|run| run.is_alive()).cloned().collect(),
            is_terminating: situation.goal != Goal::Run,
            is_released: situation.progress.is_released,
        };
        let is_terminal = report.is_terminal();
        if self.handle.report.send_replace(report).is_terminal() != is_terminal {
            self.context.pods.freed.notify_one();
        }
    }
}

/// Names and restart counts of the containers that wait for their back-off.
fn crash_loops(status: &PodStatus) -> Vec<(&str, i32)> {
    let looping = container_statuses(status).filter_map(|one| {
        let reason = one.state.as_ref()?.waiting.as_ref()?.reason.as_deref()?;
        (reason == CRASH_LOOP).then_some((one.name.as_str(), one.restart_count))
    });
    looping.collect()
}

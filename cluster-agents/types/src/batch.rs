//! Group `batch`: jobs and cron jobs.

use crate::core::{ObjectReference, PodTemplateSpec};
use crate::meta::{LabelSelector, ObjectMeta, Time};
use crate::record::{object, record};

object! {
    /// Pods that run to completion.
    Job in "batch" "v1", "jobs" {
        spec: JobSpec = "spec",
        status: JobStatus = "status",
    }

    /// Creates jobs on a schedule.
    CronJob in "batch" "v1", "cronjobs" {
        spec: CronJobSpec = "spec",
        status: CronJobStatus = "status",
    }
}

record! {
    /// How many pods a job runs, and when it has succeeded or failed.
    JobSpec {
        parallelism: Option<i32> = "parallelism",
        completions: Option<i32> = "completions",
        active_deadline_seconds: Option<i64> = "activeDeadlineSeconds",
        pod_failure_policy: Option<PodFailurePolicy> = "podFailurePolicy",
        success_policy: Option<SuccessPolicy> = "successPolicy",
        backoff_limit: Option<i32> = "backoffLimit",
        backoff_limit_per_index: Option<i32> = "backoffLimitPerIndex",
        max_failed_indexes: Option<i32> = "maxFailedIndexes",
        selector: Option<LabelSelector> = "selector",
        template: PodTemplateSpec = "template",
        ttl_seconds_after_finished: Option<i32> = "ttlSecondsAfterFinished",
        completion_mode: Option<String> = "completionMode",
        suspend: Option<bool> = "suspend",
        pod_replacement_policy: Option<String> = "podReplacementPolicy",
        managed_by: Option<String> = "managedBy",
    }

    /// What a failed pod means for its job: the first matching rule decides.
    PodFailurePolicy {
        rules: Vec<PodFailurePolicyRule> = "rules",
    }

    /// An action, and the failed pods that it applies to.
    PodFailurePolicyRule {
        action: String = "action",
        on_exit_codes: Option<OnExitCodes> = "onExitCodes",
        on_pod_conditions: Option<Vec<OnPodCondition>> = "onPodConditions",
    }

    /// Matches pods by the exit codes of their containers.
    OnExitCodes {
        container_name: Option<String> = "containerName",
        operator: String = "operator",
        values: Vec<i32> = "values",
    }

    /// Matches pods by a condition.
    OnPodCondition {
        type_: String = "type",
        status: String = "status",
    }

    /// Lets an indexed job succeed before all of its indexes have.
    SuccessPolicy {
        rules: Vec<SuccessPolicyRule> = "rules",
    }

    /// Which indexes have to succeed, or how many.
    SuccessPolicyRule {
        succeeded_indexes: Option<String> = "succeededIndexes",
        succeeded_count: Option<i32> = "succeededCount",
    }

    /// The progress of a job.
    JobStatus {
        conditions: Vec<JobCondition> = "conditions",
        start_time: Option<Time> = "startTime",
        completion_time: Option<Time> = "completionTime",
        active: i32 = "active",
        succeeded: i32 = "succeeded",
        failed: i32 = "failed",
        terminating: Option<i32> = "terminating",
        completed_indexes: String = "completedIndexes",
        failed_indexes: Option<String> = "failedIndexes",
        uncounted_terminated_pods: Option<UncountedTerminatedPods> = "uncountedTerminatedPods",
        ready: Option<i32> = "ready",
    }

    /// UIDs of finished pods that are not yet part of the job's counters.
    UncountedTerminatedPods {
        succeeded: Vec<String> = "succeeded",
        failed: Vec<String> = "failed",
    }

    /// A condition of a job.
    JobCondition {
        type_: String = "type",
        status: String = "status",
        last_probe_time: Option<Time> = "lastProbeTime",
        last_transition_time: Option<Time> = "lastTransitionTime",
        reason: String = "reason",
        message: String = "message",
    }

    /// When a cron job runs, and what.
    CronJobSpec {
        schedule: String = "schedule",
        time_zone: Option<String> = "timeZone",
        starting_deadline_seconds: Option<i64> = "startingDeadlineSeconds",
        concurrency_policy: Option<String> = "concurrencyPolicy",
        suspend: Option<bool> = "suspend",
        job_template: JobTemplateSpec = "jobTemplate",
        successful_jobs_history_limit: Option<i32> = "successfulJobsHistoryLimit",
        failed_jobs_history_limit: Option<i32> = "failedJobsHistoryLimit",
    }

    /// What the jobs of a cron job are made from.
    JobTemplateSpec {
        metadata: ObjectMeta = "metadata",
        spec: JobSpec = "spec",
    }

    /// The running jobs of a cron job, and its last runs.
    CronJobStatus {
        active: Vec<ObjectReference> = "active",
        last_schedule_time: Option<Time> = "lastScheduleTime",
        last_successful_time: Option<Time> = "lastSuccessfulTime",
    }
}

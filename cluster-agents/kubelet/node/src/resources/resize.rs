//! Resizes a pod in place.
//!
//! Invariant: the pod's limits are never below those of a container. So they are raised first and lowered last.

use futures_util::TryFutureExt as _;
use kstore_cri::v1::{ContainerStatsFilter, LinuxContainerResources};
use kstore_kubernetes_types::core::Pod;

use super::pod::containers;
use crate::NodeManager;
use crate::cgroups::with_retries;
use crate::machine::blocking;

/// A container whose limits differ from its spec.
struct Update<'a> {
    name: &'a str,
    id: &'a str,
    actual: LinuxContainerResources,
    desired: LinuxContainerResources,
}

impl Update<'_> {
    /// The new memory limit, if it is tighter than the old one.
    fn lowered_memory(&self) -> Option<u64> {
        let (old, new) = (self.actual.memory_limit_in_bytes, self.desired.memory_limit_in_bytes);
        (new > 0 && (old <= 0 || new < old)).then_some(new.unsigned_abs())
    }
}

impl NodeManager {
    /// Brings a pod's cgroup and its `running` containers (name and id) to the resources of its spec. Idempotent.
    ///
    /// # Errors
    /// Nothing is changed if a memory limit would fall below the present usage.
    pub async fn resize(&self, pod: &Pod, running: &[(String, String)]) -> Result<(), String> {
        let updates = self.updates(pod, running).await?;
        self.check_memory(pod, &updates).await?;
        self.ensure_pod_cgroup(pod).await?;
        for Update { id, desired, .. } in updates {
            self.runtime
                .update_container_resources(id, desired)
                .await
                .map_err(|it| it.to_string())?;
        }
        let Some((cgroups, cgroup)) = self.pod_cgroup(pod) else { return Ok(()) };
        let limits = self.policy().pod(pod);
        with_retries(move || cgroups.apply(&cgroup, &limits)).await
    }

    /// Containers that give up memory come first.
    async fn updates<'a>(
        &self,
        pod: &Pod,
        running: &'a [(String, String)],
    ) -> Result<Vec<Update<'a>>, String> {
        let size =
            |of: &LinuxContainerResources| (of.cpu_shares, of.cpu_quota, of.memory_limit_in_bytes);
        let mut updates = Vec::new();
        for (name, id) in running {
            let own =
                containers(pod).find(|it| it.name == *name).and_then(|it| it.resources.as_ref());
            let desired = self.container_resources(pod, own, name);
            let status = self.runtime.container_status(id).await.map_err(|it| it.to_string())?;
            let actual = status.resources.and_then(|it| it.linux).unwrap_or_default();
            if size(&actual) != size(&desired) {
                updates.push(Update { name, id, actual, desired });
            }
        }
        updates.sort_by_key(|update| update.lowered_memory().is_none());
        Ok(updates)
    }

    async fn check_memory(&self, pod: &Pod, updates: &[Update<'_>]) -> Result<(), String> {
        let mut problems = Vec::new();
        if let Some((cgroups, cgroup)) = self.pod_cgroup(pod)
            && let Some(limit) = self.policy().pod(pod).memory
            && let Some(usage) = blocking(move || cgroups.hierarchy.usage(&cgroup)).await
            && usage.memory_limit.is_none_or(|old| limit < old)
        {
            problems.extend(below_usage("pod", limit, usage.memory));
        }
        for update in updates {
            let Some(limit) = update.lowered_memory() else { continue };
            let subject = format!("container {:?}", update.name);
            match self.memory_usage(update.id).await? {
                Some(usage) => problems.extend(below_usage(&subject, limit, usage)),
                None => problems.push(format!("missing {subject} memory usage")),
            }
        }
        match problems.as_slice() {
            [] => Ok(()),
            [one] => Err(format!("cannot decrease memory limits: {one}")),
            several => Err(format!("cannot decrease memory limits: [{}]", several.join(", "))),
        }
    }

    async fn memory_usage(&self, id: &str) -> Result<Option<u64>, String> {
        let filter = ContainerStatsFilter { id: id.to_owned(), ..Default::default() };
        let stats = self.runtime.list_container_stats(filter).map_err(|it| it.to_string()).await?;
        Ok(stats.first().and_then(|stats| Some(stats.memory?.usage_bytes?.value)))
    }
}

fn below_usage(subject: &str, limit: u64, usage: u64) -> Option<String> {
    (usage >= limit).then(|| {
        format!("attempting to set {subject} memory limit ({limit}) below current usage ({usage})")
    })
}

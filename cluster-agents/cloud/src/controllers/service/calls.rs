//! The calls to the cloud for one service, with the writes and events around them.

use std::sync::Arc;

use kstore_agent_machinery::action::{Action, ERROR, Note, Part, Task};
use kstore_agent_machinery::rest::FailureKind;
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_types::core::{LoadBalancerIngress, Service};
use serde_json::json;

use super::Hosts;
use crate::provider::{LoadBalancer, ingress};

pub(super) const FINALIZER: &str = "service.kubernetes.io/load-balancer-cleanup";
const SOURCE: &str = "service-controller";

/// Node names in an event; the others are counted.
const NAMES_MOST: usize = 20;

#[derive(Clone)]
pub(super) struct Calls {
    pub(super) cloud: Arc<dyn LoadBalancer>,
    pub(super) service: Arc<Service>,
}

impl Calls {
    pub(super) fn ensure(&self, hosts: Hosts) -> Vec<Action> {
        let mut actions = vec![self.event("EnsuringLoadBalancer", "Ensuring load balancer").into()];
        if !self.service.has_finalizer(FINALIZER) {
            let failed = sync_failed(&self.service, "add load balancer cleanup finalizer");
            actions.push(self.patch_finalizer("finalizers").on_failure(failed));
        }
        actions.extend(hosts.is_empty().then(|| self.no_hosts().into()));
        let task = Task::new("ensure", (self.clone(), hosts), |_, (calls, hosts)| async move {
            calls.cloud.ensure(&calls.service, &hosts).await
        });
        let ensured = self.event("EnsuredLoadBalancer", "Ensured load balancer");
        let failed = sync_failed(&self.service, "ensure load balancer");
        actions.push(Action::Run(task).on_success(ensured).on_failure(failed));
        actions
    }

    pub(super) fn update_hosts(&self, hosts: Hosts) -> Action {
        let count = hosts.len();
        let mut names =
            Vec::from_iter(hosts.iter().take(NAMES_MOST).map(|node| node.name())).join(" ");
        if count > NAMES_MOST {
            names += &format!(" <{} more>", count - NAMES_MOST);
        }
        let failed = format!(
            "Error updating load balancer with new hosts [{names}] \
             [node names limited, total number of nodes: {count}], error: {ERROR}"
        );
        let updated = match count {
            0 => self.no_hosts(),
            _ => self.event("UpdatedLoadBalancer", "Updated load balancer with new hosts"),
        };
        let task =
            Task::new("update hosts", (self.clone(), hosts), |_, (calls, hosts)| async move {
                calls.cloud.update_hosts(&calls.service, &hosts).await
            });
        Action::Run(task)
            .on_success(updated)
            .on_failure(self.warning("UpdateLoadBalancerFailed", &failed))
    }

    /// For a service that is being deleted or has changed its type.
    pub(super) fn clean_up(&self) -> Vec<Action> {
        let service = &*self.service;
        let mut actions =
            Vec::from_iter((!ingress(service).is_empty()).then(|| publish(service, &[])));
        actions.extend(self.delete(sync_failed(service, "delete load balancer")));
        if service.has_finalizer(FINALIZER) {
            let failed = sync_failed(service, "remove load balancer cleanup finalizer");
            let patch = self.patch_finalizer("$deleteFromPrimitiveList/finalizers");
            actions.push(patch.ignoring(FailureKind::NotFound).on_failure(failed));
        }
        actions
    }

    /// For a service that has gone because somebody else removed the finalizer.
    pub(super) fn delete_orphan(&self) -> Vec<Action> {
        let message = format!("Error deleting load balancer: {ERROR}");
        self.delete(self.warning("DeleteLoadBalancerFailed", &message))
    }

    fn delete(&self, failed: Note) -> Vec<Action> {
        let task = Task::new("delete", self.clone(), |_, calls| async move {
            calls.cloud.ensure_deleted(&calls.service).await
        });
        vec![
            self.event("DeletingLoadBalancer", "Deleting load balancer").into(),
            Action::Run(task).on_failure(failed),
            self.event("DeletedLoadBalancer", "Deleted load balancer").into(),
        ]
    }

    /// Goes through the status subresource, which is all that the controller's role may write.
    fn patch_finalizer(&self, field: &str) -> Action {
        Action::patch(&*self.service, Part::Status, json!({"metadata": {field: [FINALIZER]}}))
    }

    fn no_hosts(&self) -> Note {
        self.warning("UnAvailableLoadBalancer", "There are no available nodes for LoadBalancer")
    }

    fn event(&self, reason: &str, message: &str) -> Note {
        Note::normal(&*self.service, SOURCE, reason, message)
    }

    fn warning(&self, reason: &str, message: &str) -> Note {
        Note::warning(&*self.service, SOURCE, reason, message)
    }
}

/// Writes the addresses of the load balancer into the status.
pub(super) fn publish(service: &Service, addresses: &[LoadBalancerIngress]) -> Action {
    let addresses = (!addresses.is_empty()).then_some(addresses);
    Action::patch(
        service,
        Part::Status,
        json!({"status": {"loadBalancer": {"ingress": addresses}}}),
    )
    .on_failure(sync_failed(service, "update load balancer status"))
}

fn sync_failed(service: &Service, what: &str) -> Note {
    let message = format!("Error syncing load balancer: failed to {what}: {ERROR}");
    Note::warning(service, SOURCE, "SyncLoadBalancerFailed", message)
}

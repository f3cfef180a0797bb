//! Keeps a load balancer for each service of that type which names no `loadBalancerClass`.
//!
//! The cloud is called when a service's spec or annotations change, when the set of nodes changes, and once after a start.
//!
//! Invariant: a service has the finalizer from before its load balancer is created until after that is deleted.
//! Invariant: an address leaves the status before it is given back to the cloud.

mod calls;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use kstore_agent_machinery::action::{Decision, Next, Outcome};
use kstore_agent_machinery::objects::nodes;
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched};
use kstore_agent_machinery::world::{Change, World};
use kstore_agent_machinery::{BackOff, Controller, Keys, Logic};
use kstore_kubernetes_types::core::{LoadBalancerIngress, Node, Service};

use super::{BATCH_PERIOD, remaining};
use crate::CloudOptions;
use crate::provider::{LoadBalancer, Provider, ingress};
use calls::{Calls, FINALIZER};

pub(super) const NAME: &str = "service-lb-controller";

pub(super) fn controller(provider: &Provider, _: &CloudOptions) -> Option<Controller> {
    let cloud = provider.load_balancer.clone()?;
    let logic = Balancers { cloud, known: BTreeMap::new(), hosts: None, hosts_listed: None };
    let back_off = BackOff { first: Duration::from_secs(5), most: Duration::from_secs(300) };
    Some(
        Controller::with_state(NAME, logic)
            .watching(&[Kind::Service, Kind::Node])
            .writers(1)
            .back_off(back_off),
    )
}

/// The nodes that receive traffic. All services share one list, so its identity says whether they are up to date.
type Hosts = Arc<Vec<Arc<Node>>>;

struct Balancers {
    cloud: Arc<dyn LoadBalancer>,
    known: BTreeMap<Key, Balancer>,
    /// `None` when nodes have changed since they were listed.
    hosts: Option<Hosts>,
    hosts_listed: Option<Timestamp>,
}

/// A load balancer that may exist, and the service as the cloud was last told of it.
struct Balancer {
    service: Arc<Service>,
    phase: Phase,
}

enum Phase {
    /// The cloud has been told of these hosts. The addresses that it answered with wait here to be written.
    Ensured {
        hosts: Hosts,
        unpublished: Option<Vec<LoadBalancerIngress>>,
    },
    Failed,
    Deleting,
}

impl Logic for Balancers {
    fn keys(&mut self, _: &World, change: &Change, out: &mut Keys) {
        let Change::Object { old, new } = change else { return };
        if let Some(Object::Service(service)) = change.either() {
            out.insert(service.key());
        }
        let [old, new] = [old, new].map(|side| {
            let host = side.as_ref()?.downcast::<Node>().filter(|node| is_host(node))?;
            Some(host.spec.as_ref().and_then(|spec| spec.provider_id.as_ref()))
        });
        if old != new && self.hosts.take().is_some() {
            out.extend(self.known.keys().cloned());
        }
    }

    fn decide(&mut self, world: &World, key: &Key, now: Timestamp) -> Decision {
        let service = world.tables.services.find(key);
        let last = self.known.get(key).map(|known| Arc::clone(&known.service));
        let actions = match (service, last) {
            (_, Some(last)) if service.is_none_or(|service| service.uid() != last.uid()) => {
                self.enter(&last, Phase::Deleting).delete_orphan()
            }
            (Some(service), _) if wants_balancer(service) => return self.keep(world, service, now),
            (Some(service), last) if last.is_some() || needs_cleanup(service) => {
                self.enter(service, Phase::Deleting).clean_up()
            }
            _ => Vec::new(),
        };
        Decision::all(actions)
    }

    fn finished(&mut self, _: &World, key: &Key, mut outcome: Outcome, out: &mut Keys) {
        let Some(known) = self.known.get_mut(key) else { return };
        if outcome.failure.is_some() {
            known.phase = Phase::Failed;
            return;
        }
        match &mut known.phase {
            Phase::Ensured { unpublished, .. } => *unpublished = outcome.take(),
            Phase::Deleting => drop(self.known.remove(key)),
            Phase::Failed => {}
        }
        out.insert(key.clone());
    }
}

impl Balancers {
    fn enter(&mut self, service: &Arc<Service>, phase: Phase) -> Calls {
        self.known.insert(service.key(), Balancer { service: Arc::clone(service), phase });
        Calls { cloud: Arc::clone(&self.cloud), service: Arc::clone(service) }
    }

    fn keep(&mut self, world: &World, service: &Arc<Service>, now: Timestamp) -> Decision {
        let mut told = None;
        if let Some(known) = self.known.get_mut(&service.key())
            && let Phase::Ensured { hosts, unpublished } = &mut known.phase
            && !needs_ensuring(&known.service, service)
        {
            if let Some(addresses) = unpublished.take().filter(|new| new != ingress(service)) {
                return Decision::one(calls::publish(service, &addresses));
            }
            told = Some(Arc::clone(hosts));
        }
        let hosts = match self.hosts(world, now) {
            Ok(hosts) => hosts,
            Err(wait) => return Decision::nothing().then(Next::After(wait)),
        };
        let calls =
            self.enter(service, Phase::Ensured { hosts: Arc::clone(&hosts), unpublished: None });
        match told {
            None => Decision::all(calls.ensure(hosts)),
            Some(told) if Arc::ptr_eq(&told, &hosts) => Decision::nothing(),
            Some(_) => Decision::one(calls.update_hosts(hosts)),
        }
    }

    /// The present hosts, or how long to wait until they are listed again.
    fn hosts(&mut self, world: &World, now: Timestamp) -> Result<Hosts, Duration> {
        if let Some(hosts) = &self.hosts {
            return Ok(Arc::clone(hosts));
        }
        if let Some(wait) = remaining(BATCH_PERIOD, self.hosts_listed, now) {
            return Err(wait);
        }
        self.hosts_listed = Some(now);
        let hosts = world.tables.nodes.all().filter(|node| is_host(node));
        Ok(Arc::clone(self.hosts.insert(Arc::new(hosts.cloned().collect()))))
    }
}

fn is_of_balancer_type(service: &Service) -> bool {
    service.spec.as_ref().is_some_and(|spec| spec.type_.as_deref() == Some("LoadBalancer"))
}

fn has_class(service: &Service) -> bool {
    service.spec.as_ref().is_some_and(|spec| spec.load_balancer_class.is_some())
}

fn wants_balancer(service: &Service) -> bool {
    is_of_balancer_type(service) && !has_class(service) && !service.is_deleting()
}

fn needs_cleanup(service: &Service) -> bool {
    service.has_finalizer(FINALIZER) && (service.is_deleting() || !is_of_balancer_type(service))
}

/// The cloud also hears when published addresses have changed, so that it can release the old ones.
fn needs_ensuring(told: &Service, service: &Service) -> bool {
    told.spec != service.spec
        || told.metadata.annotations != service.metadata.annotations
        || !ingress(told).is_empty() && ingress(told) != ingress(service)
}

/// Readiness does not count: load balancers have health checks of their own.
fn is_host(node: &Node) -> bool {
    let excluded = node.label("node.kubernetes.io/exclude-from-external-load-balancers");
    matches!(excluded, None | Some("0" | "f" | "F" | "false" | "False" | "FALSE"))
        && !node.is_deleting()
        && nodes::taints(node).iter().all(|taint| taint.key != "ToBeDeletedByClusterAutoscaler")
}

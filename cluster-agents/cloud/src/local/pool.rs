//! Load balancer addresses from a pool. Nothing listens on them: the proxy of a node forwards what is sent there.
//!
//! Invariant: an address is given out only after an IPAddress object of that name has been created for the service. The
//! API server lets one such creation succeed, so neither a restart nor a second leader gives an address twice.

use std::collections::BTreeSet;
use std::iter::successors;
use std::net::IpAddr;
use std::sync::Arc;

use futures_util::future::ok;
use kstore_agent_machinery::rest::{self, Failure, FailureKind};
use kstore_agent_machinery::world::kinds::Watched;
use kstore_kubernetes_client::Client;
use kstore_kubernetes_types::cidr::{self, Cidr};
use kstore_kubernetes_types::core::{LoadBalancerIngress, Node, Service};
use kstore_kubernetes_types::networking::IPAddress;
use serde_json::json;

use crate::provider::{Call, LoadBalancer, ingress};

/// The label of a claim that holds the uid of its service.
const SERVICE_UID: &str = "cloud.kstore.io/service-uid";

#[derive(Debug)]
pub(super) struct Pool {
    pub(super) client: Client,
    pub(super) ranges: Vec<Cidr>,
}

impl LoadBalancer for Pool {
    fn ensure<'a>(
        &'a self,
        service: &'a Service,
        _: &'a [Arc<Node>],
    ) -> Call<'a, Vec<LoadBalancerIngress>> {
        Box::pin(self.assign(service))
    }

    fn update_hosts<'a>(&'a self, _: &'a Service, _: &'a [Arc<Node>]) -> Call<'a, ()> {
        // An address is tied to no node.
        Box::pin(ok(()))
    }

    fn ensure_deleted<'a>(&'a self, service: &'a Service) -> Call<'a, ()> {
        Box::pin(async move { self.release(self.claims_of(service).await?).await })
    }
}

impl Pool {
    /// One address for each IP family of the service.
    async fn assign(&self, service: &Service) -> Result<Vec<LoadBalancerIngress>, Failure> {
        let spec = service.spec.clone().unwrap_or_default();
        let families = spec.ip_families.unwrap_or_default();
        let requested = spec.load_balancer_ip.map(|text| self.member(&text)).transpose()?;
        let mut claims = self.claims_of(service).await?;
        claims.sort_by_key(|claim| !is_listed(claim, ingress(service)));
        let mut assigned = Vec::new();
        for family in &families {
            let requested = requested.filter(|ip| cidr::family(*ip) == family);
            let fits =
                |ip: &IpAddr| cidr::family(*ip) == family && requested.is_none_or(|own| own == *ip);
            let held = claims.iter().filter_map(address).find(fits);
            let ip = match held {
                Some(ip) => ip,
                None => self.allocate(service, family, requested).await?,
            };
            let (ip, ip_mode) = (Some(ip.to_string()), Some("VIP".to_owned()));
            assigned.push(LoadBalancerIngress { ip, ip_mode, ..LoadBalancerIngress::default() });
        }
        // An address that the status still shows is released by the call that follows the change of the status.
        claims.retain(|claim| !is_listed(claim, &assigned) && !is_listed(claim, ingress(service)));
        self.release(claims).await?;
        Ok(assigned)
    }

    fn member(&self, text: &str) -> Result<IpAddr, Failure> {
        let is_member =
            |ip: &IpAddr| self.ranges.iter().any(|range| range.contains(Cidr::host(*ip)));
        text.parse()
            .ok()
            .filter(is_member)
            .ok_or_else(|| Failure::other(format!("{text} is not in the pool")))
    }

    async fn allocate(
        &self,
        service: &Service,
        family: &str,
        requested: Option<IpAddr>,
    ) -> Result<IpAddr, Failure> {
        let ranges = requested.map_or_else(|| self.ranges.clone(), |ip| vec![Cidr::host(ip)]);
        let claims = self.claims("").await?;
        let taken: BTreeSet<IpAddr> = claims.iter().filter_map(address).collect();
        let of_family = ranges.into_iter().filter(|range| cidr::family(range.first()) == family);
        let Some(ip) = of_family.flat_map(hosts).find(|ip| !taken.contains(ip)) else {
            self.release_abandoned(claims).await?;
            return Err(Failure::other(match requested {
                Some(ip) => format!("{ip} is in use"),
                None => format!("the pool has no free {family} address"),
            }));
        };
        let labels = json!({"ipaddress.kubernetes.io/managed-by": "cloud.kstore.io", SERVICE_UID: service.uid()});
        let parent = json!({"resource": "services", "namespace": service.namespace(), "name": service.name()});
        let claim = json!({
            "apiVersion": "networking.k8s.io/v1", "kind": "IPAddress",
            "metadata": {"name": ip, "labels": labels}, "spec": {"parentRef": parent},
        });
        rest::exchange(&self.client, "POST", &IPAddress::resource().path(""), &claim).await?;
        Ok(ip)
    }

    /// Releases the claims of services whose finalizer somebody removed. The claims were listed before the services are,
    /// so a new service is not missed.
    async fn release_abandoned(&self, mut claims: Vec<IPAddress>) -> Result<(), Failure> {
        let path = Service::resource().path("") + "?fieldSelector=spec.type%3DLoadBalancer";
        let services: Vec<Service> = rest::list(&self.client, &path).await?;
        let alive: BTreeSet<&str> = services.iter().map(Watched::uid).collect();
        claims.retain(|claim| claim.label(SERVICE_UID).is_some_and(|uid| !alive.contains(uid)));
        self.release(claims).await
    }

    async fn claims(&self, query: &str) -> Result<Vec<IPAddress>, Failure> {
        rest::list(&self.client, &(IPAddress::resource().path("") + query)).await
    }

    async fn claims_of(&self, service: &Service) -> Result<Vec<IPAddress>, Failure> {
        self.claims(&format!("?labelSelector={SERVICE_UID}%3D{}", service.uid())).await
    }

    async fn release(&self, claims: Vec<IPAddress>) -> Result<(), Failure> {
        for claim in claims {
            let path = IPAddress::resource().path_of(&claim.key());
            let options = json!({"preconditions": {"uid": claim.uid()}});
            match rest::exchange(&self.client, "DELETE", &path, &options).await {
                Err(failure) if failure.kind != FailureKind::NotFound => return Err(failure),
                _ => {}
            }
        }
        Ok(())
    }
}

fn address(claim: &IPAddress) -> Option<IpAddr> {
    claim.name().parse().ok()
}

fn is_listed(claim: &IPAddress, addresses: &[LoadBalancerIngress]) -> bool {
    addresses.iter().any(|listed| listed.ip == claim.metadata.name)
}

/// The addresses of a range; if it has more than two, without the network and broadcast addresses.
fn hosts(range: Cidr) -> impl Iterator<Item = IpAddr> {
    let first = Cidr::host(range.first());
    let is_tiny = first.prefix() - range.prefix() < 2;
    successors(Some(first), |host| host.following())
        .take_while(move |host| range.contains(*host))
        .map(Cidr::first)
        .filter(move |ip| is_tiny || ![range.first(), range.last()].contains(ip))
}

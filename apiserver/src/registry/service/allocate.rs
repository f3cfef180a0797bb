//! Chooses the cluster IPs and node ports that a service leaves open.

use std::collections::{BTreeMap, BTreeSet};

use kstore_kinds::Kind;
use kstore_objects::object::{self, Object, objects};
use kstore_objects::status::Status;
use serde_json::Value;

use super::families::{self, MEMBERS, texts};
use super::ranges::{ServiceRange, candidates};
use super::{Claim, HEALTH_PORT, NODE_PORTS, port_at};
use crate::auth::lookup::Answer;
use crate::registry::Registry;
use crate::registry::create::invalid_if;

/// So many of the lowest node ports are given out last (upstream's number).
const PORTS_CHOSEN_BY_HAND: u32 = 86;

impl Registry {
    pub(super) async fn allocate(
        &self,
        kind: &Kind,
        new: &mut Object,
        old: Option<&Object>,
    ) -> Answer<()> {
        let old_spec =
            old.filter(|old| has_cluster_ip(old)).and_then(|old| object::map(old, &["spec"]));
        let is_kept =
            |old: &Object| MEMBERS.iter().all(|it| old.get(*it) == object::at(new, &["spec", it]));
        if !has_cluster_ip(new) {
            object::map_mut(new, &["spec"]).retain(|member, _| !MEMBERS.contains(&member.as_str()));
        } else if !old_spec.is_some_and(is_kept) {
            let errors = families::settle(object::map_mut(new, &["spec"]), old_spec, &self.network);
            invalid_if(kind, new, &errors)?;
            self.allocate_cluster_ips(object::map_mut(new, &["spec"])).await?;
        }
        self.allocate_node_ports(new, old).await
    }

    async fn allocate_cluster_ips(&self, spec: &mut Object) -> Answer<()> {
        if object::text(spec, &["clusterIP"]) == "None" {
            return Ok(());
        }
        let mut ips = texts(spec, "clusterIPs");
        for family in texts(spec, "ipFamilies").iter().take(2).skip(ips.len()) {
            // Validation refuses an unknown family.
            let Some(range) = self.network.range(family) else { break };
            ips.push(self.free_cluster_ip(range).await?);
            object::set(spec, &["clusterIP"], ips[0].as_str());
            object::set(spec, &["clusterIPs"], ips.as_slice());
        }
        Ok(())
    }

    async fn free_cluster_ip(&self, range: ServiceRange) -> Answer<String> {
        for ip in range.candidates(self.random.next_u64()) {
            if !self.is_taken(Claim::ClusterIp(ip)).await? {
                return Ok(ip.to_string());
            }
        }
        Err(Box::new(Status::internal("failed to allocate a serviceIP: range is full")))
    }

    async fn allocate_node_ports(&self, new: &mut Object, old: Option<&Object>) -> Answer<()> {
        let mut own = Claim::all_of(new);
        if has_node_ports(new) {
            // The protocols of one port share its node port.
            let mut shared: BTreeMap<_, _> = objects(new, &["spec", "ports"])
                .filter_map(|it| Some((object::number(it, &["port"]), port_at(it, &["nodePort"])?)))
                .collect();
            for port in open_ports(new) {
                let number = object::number(port, &["port"]);
                let node_port = match shared.get(&number) {
                    Some(node_port) => *node_port,
                    None => self.free_node_port(&mut own).await?,
                };
                shared.insert(number, node_port);
                object::set(port, &["nodePort"], node_port);
            }
        } else if old.is_some_and(has_node_ports) {
            ports_mut(new).for_each(|port| drop(port.remove("nodePort")));
        }
        let is_open = object::number(new, &HEALTH_PORT).unwrap_or(0) == 0;
        if is_open && has_health_port(new) && !old.is_some_and(has_health_port) {
            let port = self.free_node_port(&mut own).await?;
            object::set(new, &HEALTH_PORT, port);
        }
        Ok(())
    }

    /// A port that is not in `seen`, to which all that are tried are added.
    async fn free_node_port(&self, seen: &mut BTreeSet<Claim>) -> Answer<u32> {
        for port in candidates(NODE_PORTS, PORTS_CHOSEN_BY_HAND, self.random.next_u64()) {
            if seen.insert(Claim::NodePort(port)) && !self.is_taken(Claim::NodePort(port)).await? {
                return Ok(port);
            }
        }
        Err(Box::new(Status::internal("failed to allocate a nodePort: range is full")))
    }
}

fn ports_mut(service: &mut Object) -> impl Iterator<Item = &mut Object> {
    let ports = object::map_mut(service, &["spec"]).get_mut("ports").and_then(Value::as_array_mut);
    ports.into_iter().flatten().filter_map(Value::as_object_mut)
}

/// The ports that name no node port.
fn open_ports(service: &mut Object) -> Vec<&mut Object> {
    ports_mut(service)
        .filter(|port| object::number(port, &["nodePort"]).unwrap_or(0) == 0)
        .collect()
}

fn has_cluster_ip(service: &Object) -> bool {
    object::text(service, &["spec", "type"]) != "ExternalName"
}

fn has_node_ports(service: &Object) -> bool {
    match object::text(service, &["spec", "type"]) {
        "NodePort" => true,
        "LoadBalancer" => object::at(service, &["spec", "allocateLoadBalancerNodePorts"])
            .is_none_or(|value| value.as_bool() != Some(false)),
        _ => false,
    }
}

fn has_health_port(service: &Object) -> bool {
    object::text(service, &["spec", "type"]) == "LoadBalancer"
        && object::text(service, &["spec", "externalTrafficPolicy"]) == "Local"
}

//! The pod network's table: masquerading of what leaves the cluster, and guards against forged packets.

use kstore_kubernetes_types::cidr::Cidr;

use super::plan::Plan;
use super::{BRIDGE, VXLAN_PORT};
use crate::netfilter::{Family, Item};

pub(super) fn items(plan: &Plan) -> Vec<Item> {
    let all_pods: Vec<Cidr> = plan.paths.keys().chain(&plan.pod_cidrs).copied().collect();
    let (mut leaving, mut forward, mut input) = (Vec::new(), Vec::new(), Vec::new());
    for ip in Family::BOTH {
        let Some((own, all)) = ip.ranges(&plan.pod_cidrs).zip(ip.ranges(&all_pods)) else {
            continue;
        };
        leaving.push(format!(
            "{ip} saddr {own} {ip} daddr != {all} fib daddr type unicast masquerade fully-random"
        ));
    }
    // VXLAN has no authentication: whoever reaches its port can send packets in the name of any pod.
    let ip = Family::of(plan.address);
    if let Some(peers) = ip.ranges(&Vec::from_iter(plan.tunnel_peers().map(Cidr::host))) {
        let vxlan = format!("udp dport {VXLAN_PORT}");
        let between_nodes = format!("{ip} saddr {peers} {ip} daddr {}", plan.address);
        input.push(format!("{vxlan} iifname != \"{BRIDGE}\" {between_nodes} accept"));
        input.push(format!("{vxlan} drop"));
        // Masquerading would give these packets the address of this node.
        forward.push(format!("{vxlan} {ip} daddr {peers} drop"));
    }
    // For host ports `portmap` sets `route_localnet`, which would open the node's loopback ports (CVE-2020-8558).
    input.push("ct status dnat accept".to_owned());
    input.push(
        "iifname != \"lo\" ip daddr 127.0.0.0/8 ct state invalid,new,untracked drop".to_owned(),
    );
    vec![
        Item::hooked("nat-postrouting", "nat hook postrouting priority 110", leaving),
        Item::hooked("filter-forward", "filter hook forward priority -5", forward),
        Item::hooked("filter-input", "filter hook input priority -5", input),
    ]
}

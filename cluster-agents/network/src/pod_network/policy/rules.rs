//! The table that enforces NetworkPolicies for the pods of one node.
//!
//! ```text
//!   first packet ─► @egress by source, ──► chain of the pod ──► chain of each policy ──► chain of a rule's ports ─► accept
//!                   @ingress by destination       └─► drop            (peers)
//! ```
//!
//! Egress and ingress are two base chains, so a connection has to pass both. They see addresses after the proxy has
//! translated the destination and before it masquerades the source.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use kstore_agent_machinery::objects::labels::select;
use kstore_agent_machinery::world::kinds::Key;
use tracing::warn;

use super::budget::Budget;
use super::matching::{Block, Cluster, within};
use super::objects::{NetworkPolicy, Peer, PodInfo, Port, Rule};
use crate::cluster::node_dns;
use crate::netfilter::{Family, Item, identifier};
use crate::pod_network::BRIDGE;

const ESTABLISHED: &str = "ct state established,related accept";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Direction {
    Ingress,
    Egress,
}

impl Direction {
    const fn name(self) -> &'static str {
        match self {
            Self::Ingress => "ingress",
            Self::Egress => "egress",
        }
    }

    /// The fields of a packet that hold the address of the isolated pod, and that of its peer.
    const fn fields(self) -> (&'static str, &'static str) {
        match self {
            Self::Ingress => ("daddr", "saddr"),
            Self::Egress => ("saddr", "daddr"),
        }
    }

    fn isolates(self, policy: &NetworkPolicy, pod: &PodInfo) -> bool {
        policy.spec.policy_types.iter().any(|type_| type_.eq_ignore_ascii_case(self.name()))
            && select(&policy.spec.pod_selector, Some(&pod.labels))
    }

    fn rules(self, policy: &NetworkPolicy) -> Vec<(&Rule, &[Peer])> {
        match self {
            Self::Ingress => {
                policy.spec.ingress.iter().map(|rule| (rule, &rule.from[..])).collect()
            }
            Self::Egress => policy.spec.egress.iter().map(|rule| (rule, &rule.to[..])).collect(),
        }
    }
}

/// The whole table; empty if no pod of the node is isolated.
pub(super) fn items(cluster: &Cluster<'_>) -> Vec<Item> {
    let mut local =
        Vec::from_iter(cluster.pods.iter().filter(|(_, pod)| pod.node == cluster.node.name));
    local.sort_by_key(|(_, pod)| pod.created);
    let of_direction =
        |direction| Builder { cluster, local: &local, direction, items: Vec::new() }.build();
    [Direction::Ingress, Direction::Egress].into_iter().flat_map(of_direction).collect()
}

struct Builder<'a> {
    cluster: &'a Cluster<'a>,
    /// The pods of this node, oldest first.
    local: &'a [(&'a Key, &'a PodInfo)],
    direction: Direction,
    items: Vec<Item>,
}

impl Builder<'_> {
    fn build(mut self) -> Vec<Item> {
        let direction = self.direction;
        let mut chains: BTreeMap<&Key, Option<String>> = BTreeMap::new();
        let mut budgets: BTreeMap<&str, Budget> = BTreeMap::new();
        // If two pods report one address, the younger has it.
        let mut jumps_by_address = BTreeMap::new();
        for (key, pod) in self.local {
            let budget = budgets.entry(&key.namespace).or_default();
            let mut jumps: Option<Vec<String>> = None;
            for (key, policy) in within(self.cluster.policies, &key.namespace) {
                if direction.isolates(policy, pod) {
                    let chain =
                        chains.entry(key).or_insert_with(|| self.policy_chain(key, policy, budget));
                    jumps
                        .get_or_insert_default()
                        .extend(chain.iter().map(|chain| format!("jump {chain}")));
                }
            }
            jumps_by_address.extend(pod.ips.iter().map(|ip| (*ip, jumps.clone())));
        }
        for (namespace, _) in budgets.iter().filter(|(_, budget)| budget.is_exceeded()) {
            warn!(namespace, "the NetworkPolicies are too large; their last rules allow nothing");
        }
        if !chains.is_empty() {
            self.base_chains();
            for (address, jumps) in jumps_by_address {
                self.pod(address, jumps);
            }
        }
        self.items
    }

    fn base_chains(&mut self) {
        let (name, (own, _)) = (self.direction.name(), self.direction.fields());
        let discovery =
            "icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert } ip6 hoplimit 255 accept";
        let mut rules = vec![ESTABLISHED.to_owned(), discovery.to_owned()];
        for ip in Family::BOTH {
            let map = format!("{name}-{ip}");
            // A pod must not pass for a peer on another node.
            let pods = ip.ranges(&self.cluster.node.pod_cidrs);
            rules
                .extend(pods.map(|pods| format!("iifname \"{BRIDGE}\" {ip} saddr != {pods} drop")));
            rules.push(format!("{ip} {own} vmap @{map}"));
            self.items.push(Item::map(&map, format!("type {} : verdict", ip.address_type())));
        }
        // Any other address on the bridge may be an isolated pod's: not yet reported, link-local, or a broadcast.
        let side = if self.direction == Direction::Ingress { "oifname" } else { "iifname" };
        rules.push(format!("{side} \"{BRIDGE}\" drop"));
        let chain = format!("check-{name}");
        self.items.push(Item::chain(&chain, rules));
        let forward = vec![format!("goto {chain}")];
        self.items.push(Item::hooked(
            &format!("forward-{name}"),
            "filter hook forward priority 0",
            forward,
        ));
        if self.direction == Direction::Egress {
            let dns =
                format!("meta l4proto {{ tcp, udp }} th dport {} goto {chain}", node_dns::PORT);
            self.items.push(Item::hooked("input-dns", "filter hook input priority 0", vec![dns]));
        }
    }

    /// `jumps` is `None` for a pod that is not isolated.
    fn pod(&mut self, address: IpAddr, jumps: Option<Vec<String>>) {
        let (name, (_, peer), ip) =
            (self.direction.name(), self.direction.fields(), Family::of(address));
        let verdict = if let Some(mut jumps) = jumps {
            let chain = identifier(&format!("{name}-pod/{address}"));
            // A pod always reaches itself, through a Service too.
            jumps.extend([format!("{ip} {peer} {address} accept"), "drop".to_owned()]);
            self.items.push(Item::chain(&chain, jumps));
            format!("goto {chain}")
        } else {
            "accept".to_owned()
        };
        self.items.push(Item::element(&format!("{name}-{ip}"), format!("{address} : {verdict}")));
    }

    /// Returns the name of the chain that accepts what a policy allows, unless that is nothing.
    fn policy_chain(
        &mut self,
        key: &Key,
        policy: &NetworkPolicy,
        budget: &mut Budget,
    ) -> Option<String> {
        let uid = identifier(policy.metadata.uid.as_deref().unwrap_or_default());
        let chain = format!("{}/{}/{uid:.36}", self.direction.name(), identifier(&key.to_string()));
        let mut lines = Vec::new();
        for (number, (rule, peers)) in self.direction.rules(policy).into_iter().enumerate() {
            budget.charge_rule(rule, peers);
            if budget.is_exceeded() {
                break;
            }
            let items_before = self.items.len();
            let name = format!("{chain}/{number}");
            let verdict = self.ports_verdict(&name, &rule.ports);
            let matches = self.peer_matches(&name, peers, &key.namespace);
            budget.charge_elements(self.items.len() - items_before);
            lines.extend(matches.iter().map(|peer| format!("{peer} {verdict}")));
            if self.direction == Direction::Egress {
                let to_dns = |protocol| {
                    format!("{protocol} dport {} fib daddr type local accept", node_dns::PORT)
                };
                lines.extend(
                    self.cluster.dns_protocols(rule, &key.namespace).into_iter().map(to_dns),
                );
            }
        }
        if lines.is_empty() {
            return None;
        }
        self.items.push(Item::chain(&chain, lines));
        Some(chain)
    }

    /// Matches of which a packet has to meet one.
    fn peer_matches(&mut self, name: &str, peers: &[Peer], home: &str) -> Vec<String> {
        if peers.is_empty() {
            return vec![String::new()];
        }
        let (_, field) = self.direction.fields();
        let mut matches = block_matches(peers, field);
        let mut addresses = BTreeSet::<IpAddr>::new();
        for peer in peers {
            addresses.extend(self.cluster.pods_of(peer, home).iter().flat_map(|pod| &pod.ips));
        }
        for ip in Family::BOTH {
            let set = format!("{name}/peers-{ip}");
            let entries = addresses
                .iter()
                .filter(|address| Family::of(**address) == ip)
                .map(IpAddr::to_string);
            if self.fill_set(&set, ip.address_type(), entries.collect()) {
                matches.push(format!("{ip} {field} @{set}"));
            }
        }
        matches
    }

    /// The verdict that accepts packets to one of `ports`.
    fn ports_verdict(&mut self, name: &str, ports: &[Port]) -> String {
        if ports.is_empty() {
            return "accept".to_owned();
        }
        let (mut lines, mut named) = (Vec::new(), Vec::new());
        for port in ports {
            match port.numbers().map(|(protocol, range)| (protocol, range.into_inner())) {
                Some((protocol, (first, last))) if first == last => {
                    lines.push(format!("{protocol} dport {first} accept"))
                }
                Some((protocol, (first, last))) => {
                    lines.push(format!("{protocol} dport {first}-{last} accept"))
                }
                None => named.push(port),
            }
        }
        for ip in Family::BOTH.into_iter().filter(|_| !named.is_empty()) {
            let set = format!("{name}/ports-{ip}");
            let type_ = format!("{} . inet_proto . inet_service", ip.address_type());
            if self.fill_set(&set, &type_, self.resolve(&named, ip)) {
                lines.push(format!("{ip} daddr . meta l4proto . th dport @{set} accept"));
            }
        }
        self.items.push(Item::chain(name, lines));
        format!("jump {name}")
    }

    /// The destinations that named ports stand for: each receiving pod has its own numbers.
    fn resolve(&self, named: &[&Port], ip: Family) -> Vec<String> {
        let receivers: Vec<&PodInfo> = match self.direction {
            Direction::Ingress => self.local.iter().map(|(_, pod)| *pod).collect(),
            Direction::Egress => self.cluster.pods.values().collect(),
        };
        let mut entries = Vec::new();
        for pod in receivers {
            let Some(address) = pod.ips.iter().find(|address| Family::of(**address) == ip) else {
                continue;
            };
            let ports = pod.ports.iter().filter(|port| named.iter().any(|name| name.names(port)));
            entries.extend(
                ports.map(|port| format!("{address} . {} . {}", port.protocol, port.number)),
            );
        }
        entries
    }

    /// Adds a set unless it would be empty, and says whether it did.
    fn fill_set(&mut self, name: &str, type_: &str, entries: Vec<String>) -> bool {
        if entries.is_empty() {
            return false;
        }
        self.items.push(Item::set(name, format!("type {type_}")));
        self.items.extend(entries.into_iter().map(|entry| Item::element(name, entry)));
        true
    }
}

/// A match for each block with exceptions, and one for all other blocks of a family.
fn block_matches(peers: &[Peer], field: &str) -> Vec<String> {
    let (mut matches, mut whole) = (Vec::new(), Vec::new());
    for block in peers.iter().filter_map(|peer| Block::parse(peer.ip_block.as_ref()?)) {
        let ip = Family::of(block.range.first());
        match ip.ranges(&block.except) {
            Some(holes) => {
                matches.push(format!("{ip} {field} {} {ip} {field} != {holes}", block.range))
            }
            None => whole.push(block.range),
        }
    }
    for ip in Family::BOTH {
        matches.extend(ip.ranges(&whole).map(|ranges| format!("{ip} {field} {ranges}")));
    }
    matches
}

//! The proxy's table. Each name ends in its family, `ip` or `ip6`.
//!
//! ```text
//!   address . protocol . port ─► @firewall ─► drop unless the source is allowed
//!        │  from outside ──────► @external ─► chain external-N ─► @external-N ─► a local endpoint
//!        └─────────────────────► @services ─► chain services-N ─► @services-N ─► an endpoint
//! ```
//!
//! All frontends with N endpoints share a chain, which draws a number below N, and a map from frontend and number to
//! endpoint. So a Service is a few map elements; chains for each Service would make loading quadratic. Only session
//! affinity and source ranges need chains of their own.
//!
//! Masquerading is decided by the connection's original destination, not by a mark.

use std::net::SocketAddr;

use kstore_kubernetes_types::cidr::Cidr;

use super::frontends::{Affinity, Frontend, Kind, Route, TrafficPolicy};
use crate::netfilter::{Family, Item, identifier};

/// `nft` reads and translates ports only behind a match of protocols that have some.
const HAS_PORTS: &str = "meta l4proto { tcp, udp, sctp }";

const MASQUERADE: &str = "masquerade fully-random";

/// The client and peer ports of the store, which runs beside each API server.
const STORE_PORTS: [u16; 2] = [2379, 2380];

/// What the fixed part of the table depends on.
#[derive(Debug, Default)]
pub(super) struct Networks {
    pub(super) pods: Vec<Cidr>,
    pub(super) services: Vec<Cidr>,
    pub(super) masquerade_all: bool,
}

/// The part of the table that belongs to no Service.
pub(super) fn skeleton(networks: &Networks) -> Vec<Item> {
    let both = |rules: fn(Family, &Networks) -> Vec<String>| {
        Family::BOTH.map(|ip| rules(ip, networks)).concat()
    };
    let check_new = || vec!["ct state new jump unserved".to_owned()];
    let refuse = ["meta l4proto tcp reject with tcp reset", "reject"].map(str::to_owned);
    let mut items = vec![
        Item::hooked("nat-prerouting", "nat hook prerouting priority -100", both(arriving)),
        Item::hooked("nat-output", "nat hook output priority -100", both(|ip, _| from_node(ip))),
        Item::hooked(
            "nat-postrouting",
            "nat hook postrouting priority 100",
            vec!["ct status dnat jump masquerading".to_owned()],
        ),
        Item::chain("masquerading", both(masquerading)),
        Item::hooked("filter-input", "filter hook input priority -10", check_new()),
        Item::hooked("filter-forward", "filter hook forward priority -10", check_new()),
        Item::hooked("filter-output", "filter hook output priority -10", check_new()),
        Item::chain("unserved", both(unserved)),
        Item::chain("refuse", refuse.to_vec()),
    ];
    for ip in Family::BOTH {
        let address = ip.address_type();
        let frontend = format!("type {address} . inet_proto . inet_service");
        for name in ["firewall", "external", "services"] {
            items.push(Item::map(&format!("{name}-{ip}"), format!("{frontend} : verdict")));
        }
        for name in ["control-plane", "no-endpoints", "masquerade-all", "masquerade-node"] {
            items.push(Item::set(&format!("{name}-{ip}"), frontend.clone()));
        }
        items.push(Item::set(&format!("cluster-ips-{ip}"), format!("type {address}")));
        items.push(Item::set(&format!("hairpin-{ip}"), format!("type {address} . {address}")));
    }
    items
}

fn destination(ip: Family) -> String {
    format!("{ip} daddr . meta l4proto . th dport")
}

fn dispatch(ip: Family, map: &str) -> String {
    format!("{} vmap @{map}-{ip}", destination(ip))
}

/// A Service whose external IP took over the API server's address could never be deleted again.
fn spare_control_plane(ip: Family) -> String {
    format!("{} @control-plane-{ip} accept", destination(ip))
}

fn not_from_pod(ip: Family, networks: &Networks) -> Option<String> {
    ip.ranges(&networks.pods).map(|pods| format!("{ip} saddr != {pods}"))
}

fn arriving(ip: Family, networks: &Networks) -> Vec<String> {
    let from_outside = not_from_pod(ip, networks).unwrap_or_default();
    let external = format!("{from_outside} {}", dispatch(ip, "external"));
    vec![spare_control_plane(ip), dispatch(ip, "firewall"), external, dispatch(ip, "services")]
}

fn from_node(ip: Family) -> Vec<String> {
    vec![spare_control_plane(ip), dispatch(ip, "firewall"), dispatch(ip, "services")]
}

/// Masquerades the connections whose replies would otherwise not come back through this node.
fn masquerading(ip: Family, networks: &Networks) -> Vec<String> {
    let frontend =
        format!("{HAS_PORTS} ct original {ip} daddr . meta l4proto . ct original proto-dst");
    let mut rules = vec![
        format!("{ip} saddr . {ip} daddr @hairpin-{ip} {MASQUERADE}"),
        format!("{frontend} @masquerade-all-{ip} {MASQUERADE}"),
        format!("{frontend} @masquerade-node-{ip} fib saddr type local {MASQUERADE}"),
    ];
    let to_cluster_ip = format!("ct original {ip} daddr @cluster-ips-{ip} {MASQUERADE}");
    if networks.masquerade_all {
        rules.push(to_cluster_ip);
    } else if let Some(source) = not_from_pod(ip, networks) {
        rules.push(format!("{source} {to_cluster_ip}"));
    }
    rules
}

/// For packets that still have the address of a Service after translation.
fn unserved(ip: Family, networks: &Networks) -> Vec<String> {
    let mut rules = vec![
        spare_control_plane(ip),
        format!("{} @no-endpoints-{ip} goto refuse", destination(ip)),
        format!("{ip} daddr @cluster-ips-{ip} goto refuse"),
    ];
    rules.extend(ip.ranges(&networks.services).map(|ranges| format!("{ip} daddr {ranges} drop")));
    rules
}

/// What the table holds for one route.
pub(super) fn items(route: &Route) -> Vec<Item> {
    let Frontend { address, protocol } = route.frontend;
    let key = format!("{} . {protocol} . {}", address.ip(), address.port());
    let mut out = RouteItems { route, ip: Family::of(address.ip()), key, items: Vec::new() };
    if route.kind == Kind::ClusterIp {
        out.element("cluster-ips", address.ip().to_string());
        for endpoint in &route.endpoints.hairpin {
            out.element("hairpin", format!("{0} . {0}", endpoint.ip()));
        }
    }
    if route.service.namespace == "default" && route.service.name == "kubernetes" {
        for server in &route.endpoints.serving {
            for port in STORE_PORTS.into_iter().chain([server.port()]) {
                out.element("control-plane", format!("{} . tcp . {port}", server.ip()));
            }
        }
    }
    if let Some(sources) = &route.sources {
        out.firewall(sources);
    }
    match (route.kind, route.policy) {
        _ if route.endpoints.cluster.is_empty() => out.list_in("no-endpoints"),
        (Kind::ClusterIp, policy) => out.balance("services", policy),
        (_, TrafficPolicy::Cluster) => {
            out.balance("services", TrafficPolicy::Cluster);
            out.list_in("masquerade-all");
        }
        // The external traffic policy binds neither pods nor the node.
        (_, TrafficPolicy::Local) => {
            out.balance("external", TrafficPolicy::Local);
            out.balance("services", TrafficPolicy::Cluster);
            out.list_in("masquerade-node");
        }
    }
    out.items
}

struct RouteItems<'a> {
    route: &'a Route,
    ip: Family,
    /// The frontend as a key of sets and maps.
    key: String,
    items: Vec<Item>,
}

impl RouteItems<'_> {
    fn element(&mut self, set: &str, entry: String) {
        self.items.push(Item::element(&format!("{set}-{}", self.ip), entry));
    }

    fn list_in(&mut self, set: &str) {
        self.element(set, self.key.clone());
    }

    fn firewall(&mut self, sources: &[Cidr]) {
        let (ip, Frontend { address, protocol }) = (self.ip, self.route.frontend);
        let chain = identifier(&format!("firewall/{address}/{protocol}"));
        let others = ip.ranges(sources).map(|allowed| format!("{ip} saddr != {allowed}"));
        self.items.push(Item::chain(&chain, vec![format!("{} drop", others.unwrap_or_default())]));
        self.element("firewall", format!("{} : jump {chain}", self.key));
    }

    /// Enters the frontend in the verdict map `map`, leading to the endpoints of a traffic policy.
    fn balance(&mut self, map: &str, policy: TrafficPolicy) {
        let (pool, endpoints) = match policy {
            TrafficPolicy::Cluster => ("cluster", &self.route.endpoints.cluster),
            TrafficPolicy::Local => ("local", &self.route.endpoints.local),
        };
        if endpoints.is_empty() {
            return self.element(map, format!("{} : drop", self.key));
        }
        let mut chain = self.random_chain(map, endpoints);
        if let Some(affinity) = self.route.affinity {
            let mut rules = self.affinity_rules(endpoints, affinity);
            // Reached when the sets of clients are full.
            rules.push(format!("goto {chain}"));
            chain = self.affinity_name(&format!("{map}-{pool}-{}", self.ip));
            self.items.push(Item::chain(&chain, rules));
        }
        self.element(map, format!("{} : goto {chain}", self.key));
    }

    /// Returns the name of the chain that picks one of `endpoints`.
    ///
    /// Each such chain has its own map: nft 1.0.6 takes this rule only in the transaction that declares the map.
    fn random_chain(&mut self, map: &str, endpoints: &[SocketAddr]) -> String {
        let (ip, count) = (self.ip, endpoints.len());
        let name = format!("{map}-{count}-{ip}");
        let draw = format!("{} . numgen random mod {count}", destination(ip));
        let translate = format!("{HAS_PORTS} dnat {ip} to {draw} map @{name}");
        self.items.push(Item::map(&name, format!("typeof {draw} : {ip} daddr . th dport")));
        self.items.push(Item::chain(&name, vec![translate]));
        for (slot, endpoint) in endpoints.iter().enumerate() {
            let entry = format!("{} . {slot} : {} . {}", self.key, endpoint.ip(), endpoint.port());
            self.items.push(Item::element(&name, entry));
        }
        name
    }

    /// Each endpoint has a set of its clients, which the kernel fills. It outlasts changes of other endpoints.
    fn affinity_rules(&mut self, endpoints: &[SocketAddr], affinity: Affinity) -> Vec<String> {
        let Affinity { seconds, endpoints_most } = affinity;
        let (ip, protocol) = (self.ip, self.route.frontend.protocol);
        let count = endpoints.len().min(endpoints_most);
        let (mut known_clients, mut new_clients) = (Vec::new(), Vec::new());
        for (slot, endpoint) in endpoints[..count].iter().enumerate() {
            let set = self.affinity_name(&endpoint.to_string());
            let declaration = format!("type {}; flags dynamic,timeout", ip.address_type());
            self.items.push(Item::set(&set, declaration));
            let remember = format!("update @{set} {{ {ip} saddr timeout {seconds}s }}");
            let take = format!("{remember} meta l4proto {protocol} dnat {ip} to {endpoint}");
            known_clients.push(format!("{ip} saddr @{set} {take}"));
            new_clients.push(format!("numgen random mod {} == 0 {take}", count - slot));
        }
        [known_clients, new_clients].concat()
    }

    /// A name that all frontends of the Service port share.
    fn affinity_name(&self, last: &str) -> String {
        let Route { service, service_port, frontend, .. } = self.route;
        let service = identifier(&service.to_string());
        format!("affinity/{service}/{}/{service_port}/{}", frontend.protocol, identifier(last))
    }
}

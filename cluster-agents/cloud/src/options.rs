//! The settings of the cloud controllers and of the local provider, and the flags that set them.

use std::fmt::Display;
use std::str::FromStr;
use std::time::Duration;

use kstore_agent_machinery::flags::{BOOL, Flag, duration, parsed};
use kstore_kubernetes_types::cidr::Cidr;

/// What the cloud controller manager needs to be told.
#[derive(Clone, Debug)]
pub struct CloudOptions {
    /// Which controllers run: `*`, `name`, `-name`.
    pub controllers: Vec<String>,
    /// The name of the cluster in its cloud.
    pub cluster_name: String,
    /// The ranges of pod CIDRs. No route outside of them is touched.
    pub cluster_cidrs: Vec<Cidr>,
    /// Whether the route controller runs.
    pub configure_routes: bool,
    /// How often routes are checked while no node changes.
    pub route_period: Duration,
    /// How often the cloud is asked about nodes that are not ready.
    pub node_monitor_period: Duration,
    /// How often the addresses of nodes are refreshed.
    pub node_status_period: Duration,
    /// For the provider for one machine.
    pub local: LocalOptions,
}

/// The settings of the provider for one machine.
#[derive(Clone, Debug)]
pub struct LocalOptions {
    /// The ranges from which load balancers get addresses.
    pub pool: Vec<Cidr>,
    /// The zones over which nodes without a zone label are spread.
    pub zones: Vec<String>,
    /// Whether routes go into the kernel, rather than into a table in memory.
    pub install_routes: bool,
}

impl Default for CloudOptions {
    fn default() -> Self {
        Self {
            controllers: vec!["*".to_owned()],
            cluster_name: "kubernetes".to_owned(),
            cluster_cidrs: Vec::new(),
            configure_routes: true,
            route_period: Duration::from_secs(10),
            node_monitor_period: Duration::from_secs(5),
            node_status_period: Duration::from_secs(300),
            local: LocalOptions {
                pool: vec!["198.18.0.0/20".parse().expect("it is a range")],
                zones: vec!["local-a".to_owned()],
                install_routes: false,
            },
        }
    }
}

fn list<T: FromStr<Err: Display>>(option: &mut Vec<T>, text: &str) -> Result<(), String> {
    let items: Result<_, T::Err> = text.split_terminator(',').map(str::parse).collect();
    *option = items.map_err(|why| why.to_string())?;
    Ok(())
}

/// The flags that set the options. Those that begin with `local-` are kstore's own.
pub const FLAGS: &[Flag<CloudOptions>] = &[
    Flag {
        name: "cloud-provider",
        value: "NAME",
        help: "only one is built in (local)",
        set: |_, text| match text {
            "local" => Ok(()),
            _ => Err(format!("unknown cloud provider {text:?}")),
        },
    },
    Flag {
        name: "controllers",
        value: "LIST",
        help: "which run: * for all, NAME, -NAME (*)",
        set: |options, text| list(&mut options.controllers, text),
    },
    Flag {
        name: "cluster-name",
        value: "NAME",
        help: "the name of the cluster in its cloud (kubernetes)",
        set: |options, text| parsed(&mut options.cluster_name, text),
    },
    Flag {
        name: "cluster-cidr",
        value: "CIDRS",
        help: "the ranges of pod CIDRs; without them no routes are made",
        set: |options, text| list(&mut options.cluster_cidrs, text),
    },
    Flag {
        name: "configure-cloud-routes",
        value: BOOL,
        help: "route pod CIDRs to their nodes (true)",
        set: |options, text| parsed(&mut options.configure_routes, text),
    },
    Flag {
        name: "route-reconciliation-period",
        value: "DURATION",
        help: "how often routes are checked (10s)",
        set: |options, text| duration(&mut options.route_period, text),
    },
    Flag {
        name: "node-monitor-period",
        value: "DURATION",
        help: "how often nodes that are not ready are checked (5s)",
        set: |options, text| duration(&mut options.node_monitor_period, text),
    },
    Flag {
        name: "node-status-update-frequency",
        value: "DURATION",
        help: "how often addresses of nodes are refreshed (5m)",
        set: |options, text| duration(&mut options.node_status_period, text),
    },
    Flag {
        name: "local-load-balancer-pool",
        value: "CIDRS",
        help: "addresses for load balancers (198.18.0.0/20)",
        set: |options, text| list(&mut options.local.pool, text),
    },
    Flag {
        name: "local-zones",
        value: "LIST",
        help: "zones for nodes that name none (local-a)",
        set: |options, text| list(&mut options.local.zones, text),
    },
    Flag {
        name: "local-install-routes",
        value: BOOL,
        help: "change this machine's routes with `ip route` (false)",
        set: |options, text| parsed(&mut options.local.install_routes, text),
    },
];

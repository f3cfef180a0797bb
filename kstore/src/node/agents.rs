//! The node's four agents, configured to fit each other.

use std::net::IpAddr;
use std::time::Duration;

use futures_util::future::join_all;
use kstore_cluster_agents::Surroundings;
use kstore_kubelet::KubeletOptions;
use kstore_kubernetes_client::Client;
use kstore_network::{pod_network, proxy};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::flags::Part;
use super::{Settings, addons};
use crate::kubernetes::{NodeAgent, set_flag};

const RETRY: Duration = Duration::from_secs(2);

/// Runs them until the future is dropped.
pub(super) async fn run(
    client: Client,
    settings: &Settings,
    mut kubelet: KubeletOptions,
) -> Result<(), String> {
    if kubelet.cluster_dns.is_empty() {
        kubelet.cluster_dns.extend(dns_address(&client).await);
    }
    let agents = all(settings, kubelet)?.map(|agent| supervise(&client, agent));
    join_all(agents).await;
    Ok(())
}

pub(super) fn kubelet_options(
    settings: &Settings,
    runtime: &str,
) -> Result<KubeletOptions, String> {
    let mut options = KubeletOptions {
        node_name: settings.name.clone(),
        node_ips: vec![settings.address],
        root_dir: settings.dir.join("kubelet"),
        container_runtime_endpoint: runtime.to_owned(),
        ..KubeletOptions::default()
    };
    options.node.cgroup_root = settings.flags.cgroup_root().to_owned();
    options.node.sandbox_image = Some(super::pause::IMAGE.to_owned());
    options.server.client_ca = Some(settings.authority.clone());
    for argument in &settings.flags.kubelet_arg {
        let argument = argument.trim_start_matches('-');
        let (name, value) = argument.split_once('=').unwrap_or((argument, "true"));
        if ["container-runtime-endpoint", "cgroup-root", "hostname-override"].contains(&name) {
            return Err(format!("--kubelet-arg {name}: the node has a flag of its own for that"));
        }
        let flag = kstore_kubelet::FLAGS.iter().find(|flag| flag.name == name);
        set_flag(
            flag.ok_or_else(|| format!("the kubelet has no flag --{name}"))?,
            &mut options,
            value,
        )?;
    }
    Ok(options)
}

fn all(
    settings: &Settings,
    kubelet: KubeletOptions,
) -> Result<impl Iterator<Item = NodeAgent>, String> {
    let Settings { name, flags, .. } = settings;
    let proxy = proxy::Options { node_name: name.clone(), ..Default::default() };
    let range = |text: &str| text.parse().map_err(|_| format!("{text:?} is no range of addresses"));
    let network = pod_network::Options {
        node_name: name.clone(),
        cluster_cidrs: settings
            .pod_ranges
            .split_terminator(',')
            .map(range)
            .collect::<Result<_, _>>()?,
        ipam_dir: settings.dir.join("ipam"),
        cni_conf_dir: flags.cni_conf_dir().to_owned(),
        ..Default::default()
    };
    let dns = kstore_dns::Options {
        node_name: name.clone(),
        cluster_domain: kubelet.cluster_domain.clone(),
        resolv_conf: kubelet.resolv_conf.clone(),
        ..Default::default()
    };
    let agents = [
        Some(NodeAgent::Kubelet(Box::new(kubelet))),
        flags.runs(Part::Proxy).then_some(NodeAgent::Proxy(proxy)),
        flags.runs(Part::PodNetwork).then_some(NodeAgent::PodNetwork(network)),
        flags.runs(Part::Dns).then_some(NodeAgent::Dns(dns)),
    ];
    Ok(agents.into_iter().flatten())
}

/// The address of the Service kube-dns, as soon as an API server answers.
async fn dns_address(client: &Client) -> Option<IpAddr> {
    loop {
        match addons::find(client, addons::DNS_SERVICE).await {
            Ok(service) => return service?["spec"]["clusterIP"].as_str()?.parse().ok(),
            Err(error) => tracing::warn!(%error, "the node waits for the API server"),
        }
        sleep(RETRY).await;
    }
}

/// Starts an agent again whenever it fails. A control plane in the same process goes on, so the cause can be deleted.
async fn supervise(client: &Client, agent: NodeAgent) {
    let mut running = JoinSet::new();
    loop {
        running.spawn(agent.clone().run(Surroundings::of(client.clone())));
        let why = match running.join_next().await {
            Some(Ok(Err(why))) => why,
            other => format!("{other:?}"),
        };
        tracing::error!(why, "an agent of the node has ended, and will start again");
        sleep(RETRY).await;
    }
}

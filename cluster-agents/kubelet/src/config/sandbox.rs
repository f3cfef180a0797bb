//! The configuration of a pod's sandbox.

use std::collections::BTreeSet;

use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_cri::v1;

use super::{names, pod_labels, security};
use crate::context::Context;
use crate::manager::sysctls;
use crate::runtime::annotation::FIRST_HOST_ID;
use crate::spec::{Role, Spec};
use crate::{files, logs};

pub(crate) async fn sandbox(
    context: &Context,
    spec: &Spec,
    attempt: u32,
    first_host_id: Option<u32>,
) -> Result<v1::PodSandboxConfig, String> {
    let (options, pod) = (&context.options, &*spec.pod);
    let path = options.resolv_conf.clone();
    let of_node = files::blocking(move || files::unless_missing(std::fs::read_to_string(path)));
    let (dns, warnings) = names::resolver(spec, options, &of_node.await?.unwrap_or_default());
    for (reason, message) in warnings {
        context.events(spec).warning(reason, message);
    }
    let mut labels = pod.metadata.labels.clone().unwrap_or_default();
    labels.extend(pod_labels(spec));
    // A pod must not choose its own ids.
    let mut annotations = pod.metadata.annotations.clone().unwrap_or_default();
    annotations.remove(FIRST_HOST_ID);
    annotations.extend(first_host_id.map(|id| (FIRST_HOST_ID.to_owned(), id.to_string())));
    Ok(v1::PodSandboxConfig {
        metadata: Some(v1::PodSandboxMetadata {
            name: pod.name().to_owned(),
            uid: pod.uid().to_owned(),
            namespace: pod.namespace().to_owned(),
            attempt,
        }),
        hostname: names::kernel_host_name(spec, &options.cluster_domain)?,
        log_directory: logs::pod_folder(options, spec).display().to_string(),
        dns_config: Some(dns),
        port_mappings: port_mappings(spec),
        labels,
        annotations,
        linux: Some(v1::LinuxPodSandboxConfig {
            cgroup_parent: context.node.cgroup_parent(pod),
            security_context: Some(security::of_sandbox(spec, first_host_id)),
            sysctls: sysctls::allowed(spec, &options.allowed_unsafe_sysctls)?,
            overhead: Some(context.node.sandbox_overhead(pod)),
            resources: Some(context.node.sandbox_resources(pod)),
        }),
    })
}

fn port_mappings(spec: &Spec) -> Vec<v1::PortMapping> {
    let serving = spec.with_role(Role::Regular).chain(spec.with_role(Role::Sidecar));
    let mut seen = BTreeSet::new();
    serving
        .flat_map(|container| container.base.ports.iter().flatten())
        .filter(|port| {
            seen.insert((&port.protocol, &port.host_ip, port.host_port, port.container_port))
        })
        .map(|port| v1::PortMapping {
            protocol: port
                .protocol
                .as_deref()
                .and_then(v1::Protocol::from_str_name)
                .unwrap_or_default()
                .into(),
            container_port: port.container_port,
            host_port: port.host_port.unwrap_or(0),
            host_ip: port.host_ip.clone().unwrap_or_default(),
        })
        .collect()
}

//! Which sysctls a pod may set: those of its own namespaces that are safe, or that the node's owner has allowed.

use std::collections::BTreeMap;

use crate::spec::Spec;

const SAFE: [&str; 12] = [
    "kernel.shm_rmid_forced",
    "net.ipv4.ip_local_port_range",
    "net.ipv4.ip_local_reserved_ports",
    "net.ipv4.ip_unprivileged_port_start",
    "net.ipv4.ping_group_range",
    "net.ipv4.tcp_fin_timeout",
    "net.ipv4.tcp_keepalive_intvl",
    "net.ipv4.tcp_keepalive_probes",
    "net.ipv4.tcp_keepalive_time",
    "net.ipv4.tcp_rmem",
    "net.ipv4.tcp_syncookies",
    "net.ipv4.tcp_wmem",
];

const IPC_PREFIXES: [&str; 4] = ["kernel.sem", "kernel.shm", "kernel.msg", "fs.mqueue."];

/// The pod's sysctls by their dotted names. `patterns` are names, or prefixes with a `*` behind them.
pub(crate) fn allowed(
    spec: &Spec,
    patterns: &[String],
) -> Result<BTreeMap<String, String>, String> {
    let sysctls = spec.fields.security_context.sysctls.iter().map(|sysctl| {
        let name = dotted(&sysctl.name);
        let matches = |pattern: String| {
            pattern.strip_suffix('*').map_or(pattern == name, |prefix| name.starts_with(prefix))
        };
        let is_listed =
            SAFE.contains(&name.as_str()) || patterns.iter().map(|one| dotted(one)).any(matches);
        let (is_net, is_ipc) =
            (name.starts_with("net."), IPC_PREFIXES.iter().any(|one| name.starts_with(one)));
        let problem = if !(is_listed && (is_net || is_ipc)) {
            "not allowlisted"
        } else if is_net && spec.has_host_network() {
            "not allowed with host net enabled"
        } else if is_ipc && spec.fields.host_ipc {
            "not allowed with host ipc enabled"
        } else {
            return Ok((name, sysctl.value.clone()));
        };
        Err(format!("forbidden sysctl: {name:?} {problem}"))
    });
    sysctls.collect()
}

/// In a name whose first separator is a slash, slashes and dots have changed roles.
fn dotted(name: &str) -> String {
    if name.matches(['.', '/']).next() != Some("/") {
        return name.to_owned();
    }
    name.split('/').map(|part| part.replace('.', "/")).collect::<Vec<_>>().join(".")
}

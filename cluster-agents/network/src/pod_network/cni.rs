//! What the container runtime and the CNI plugins need of the machine: a configuration file and sysctls.

use std::fs;
use std::io::{self, Write as _};
use std::path::Path;
use std::process::Command;

use kstore_kubernetes_types::cidr::Cidr;
use serde_json::{Value, json};
use tracing::warn;

use super::BRIDGE;

/// The name of the configuration file. The runtime reports its network as ready when the file is there.
pub const CONFLIST: &str = "10-kstore.conflist";

/// The CNI plugins that have to be installed.
pub const PLUGINS: &[&str] = &["bandwidth", "bridge", "host-local", "loopback", "portmap"];

pub(super) fn conflist(pod_cidrs: &[Cidr], mtu: u32, ipam_dir: &Path) -> String {
    let ranges: Value =
        pod_cidrs.iter().map(|cidr| json!([{"subnet": cidr.to_string()}])).collect();
    let everywhere = pod_cidrs.iter().filter_map(|cidr| Cidr::new(cidr.first(), 0));
    let routes: Value = everywhere.map(|all| json!({"dst": all.to_string()})).collect();
    let bridge = json!({
        "type": "bridge",
        "bridge": BRIDGE,
        "isGateway": true,
        "forceAddress": true,
        "hairpinMode": true,
        "ipMasq": false,
        "mtu": mtu,
        "ipam": {
            "type": "host-local",
            "dataDir": ipam_dir.to_string_lossy(),
            "ranges": ranges,
            "routes": routes,
        },
    });
    let plugins = json!([
        bridge,
        {"type": "portmap", "capabilities": {"portMappings": true}},
        {"type": "bandwidth", "capabilities": {"bandwidth": true}},
    ]);
    format!("{:#}\n", json!({"cniVersion": "1.0.0", "name": "kstore", "plugins": plugins}))
}

/// Replaces the file atomically, and only if it differs: the runtime reloads at each write. Blocks.
pub(super) fn write_conflist(dir: &Path, text: &str) -> io::Result<()> {
    let path = dir.join(CONFLIST);
    if fs::read(&path).is_ok_and(|present| present == text.as_bytes()) {
        return Ok(());
    }
    fs::create_dir_all(dir)?;
    let draft = path.with_extension("draft");
    let mut file = fs::File::create(&draft)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()?;
    fs::rename(draft, path)
}

/// Loads what pods need, and warns of a firewall that no table of ours can overrule, such as Docker's. Blocks.
pub(super) fn prepare_kernel() -> io::Result<()> {
    if let Ok(listed) = Command::new("iptables").args(["-S", "FORWARD"]).output() {
        let rules = String::from_utf8_lossy(&listed.stdout);
        if rules.contains("-P FORWARD DROP") && !rules.contains(BRIDGE) {
            warn!(
                "the firewall drops forwarded packets, so pods cannot talk; to allow them: \
                 iptables -A FORWARD -i {BRIDGE} -j ACCEPT; iptables -A FORWARD -o {BRIDGE} -j ACCEPT; \
                 iptables -A FORWARD -m conntrack --ctstate DNAT -j ACCEPT"
            );
        }
    }
    load_bridge_netfilter()
}

/// Without this module packets between the pods of a node would bypass Services and NetworkPolicies.
fn load_bridge_netfilter() -> io::Result<()> {
    let sysctls = Path::new("/proc/sys/net/bridge");
    if !sysctls.exists() {
        Command::new("modprobe").arg("br_netfilter").output()?;
    }
    fs::metadata(sysctls).map(drop)
}

/// Switches on the filtering of bridged packets, and forwarding in the families of the pods. Blocks.
pub(super) fn set_sysctls(pod_cidrs: &[Cidr]) -> io::Result<()> {
    let forwarding = pod_cidrs.iter().map(|cidr| {
        if cidr.first().is_ipv4() { "ipv4/ip_forward" } else { "ipv6/conf/all/forwarding" }
    });
    for name in
        forwarding.chain(["bridge/bridge-nf-call-iptables", "bridge/bridge-nf-call-ip6tables"])
    {
        let path = Path::new("/proc/sys/net").join(name);
        if !fs::read(&path).is_ok_and(|value| value == b"1\n") {
            fs::write(path, "1").map_err(|error| io::Error::other(format!("{name}: {error}")))?;
        }
    }
    Ok(())
}

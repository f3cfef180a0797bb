//! What a machine needs to run pods. Nothing here changes the machine.

use std::fs;

use rustix::thread::{CapabilitySet, capabilities};

use super::flags::{Flags, Part, has_plugins};

/// One thing that a node needs.
pub(super) struct Need {
    pub(super) what: &'static str,
    pub(super) is_met: bool,
    /// What to do if it is not met.
    pub(super) remedy: &'static str,
}

/// What this machine lacks for a node, each as a few words.
pub(crate) fn lacks(flags: &Flags) -> Vec<String> {
    needs(flags).into_iter().filter(|need| !need.is_met).map(|need| need.what.to_owned()).collect()
}

/// Fails with one line that names all that this machine lacks.
pub(crate) fn require(flags: &Flags) -> Result<(), String> {
    match lacks(flags).join(", ").as_str() {
        "" => Ok(()),
        missing => Err(format!("real pods need {missing} (see kstore check node)")),
    }
}

pub(super) fn needs(flags: &Flags) -> Vec<Need> {
    let need = |what, is_met, remedy| Need { what, is_met, remedy };
    let is_root = rustix::process::geteuid().is_root()
        && has_capabilities(CapabilitySet::SYS_ADMIN | CapabilitySet::NET_ADMIN);
    let mounts = fs::read_to_string("/proc/self/mounts").unwrap_or_default();
    let is_alone = std::net::TcpListener::bind("0.0.0.0:10250").is_ok();
    let mut needs = vec![
        need("root", is_root, "use sudo; a container must be privileged"),
        need("writable cgroups", has_cgroups(&mounts), "mount them on /sys/fs/cgroup"),
        need("a network address", flags.address().is_ok(), "add a default route"),
        need("a free port 10250", is_alone, "stop the kubelet that runs here"),
    ];
    if flags.container_runtime_endpoint.is_none() {
        let programs = ["containerd", "containerd-shim-runc-v2", "ctr"];
        let is_there = programs.into_iter().all(is_installed);
        needs.push(need("containerd", is_there, "install the package containerd, 1.6 or newer"));
        needs.push(need("runc", is_installed("runc"), "install the package runc"));
    }
    if flags.runs(Part::PodNetwork) {
        let remedy = "install the package containernetworking-plugins, or give --cni-bin-dir";
        needs.push(need("CNI plugins", has_plugins(flags.cni_bin_dir()), remedy));
    }
    if flags.runs(Part::PodNetwork) || flags.runs(Part::Proxy) {
        needs.push(need("nft", is_installed("nft"), "install the package nftables"));
    }
    needs
}

/// What only some pods need.
pub(super) fn extras() -> [Need; 3] {
    let mounts = fs::read_to_string("/proc/self/mountinfo").unwrap_or_default();
    let is_shared =
        mounts.lines().any(|line| line.split(' ').nth(4) == Some("/") && line.contains(" shared:"));
    [
        ("iptables, for host ports", is_installed("iptables"), "install the package iptables"),
        ("a shared root, for CSI drivers", is_shared, "mount --make-rshared /"),
        ("CAP_SYS_RESOURCE, for OOM scores below 0", may_lower_oom_scores(), "grant it"),
    ]
    .map(|(what, is_met, remedy)| Need { what, is_met, remedy })
}

pub(super) fn may_lower_oom_scores() -> bool {
    has_capabilities(CapabilitySet::SYS_RESOURCE)
}

fn has_capabilities(wanted: CapabilitySet) -> bool {
    capabilities(None).is_ok_and(|sets| sets.effective.contains(wanted))
}

fn has_cgroups(mounts: &str) -> bool {
    [" /sys/fs/cgroup cgroup2 rw", " /sys/fs/cgroup/memory cgroup rw"]
        .iter()
        .any(|mount| mounts.contains(mount))
}

fn is_installed(program: &str) -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path).any(|dir| dir.join(program).is_file())
}

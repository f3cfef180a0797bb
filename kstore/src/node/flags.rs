//! The flags that every command with a node has.

use std::ffi::OsString;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use clap::{Args, Command, FromArgMatches as _, ValueEnum};
use kstore_network::pod_network::PLUGINS;

/// Where runtimes look for the CNI configuration.
pub(super) const CNI_CONF_USUAL: &str = "/etc/cni/net.d";

/// Where the node's own containerd does. A reboot empties it, so no pod starts before network policies hold again.
pub(super) const CNI_CONF_OWN: &str = "/run/kstore/cni";

/// Where CNI plugins are installed by their makers, by Debian and by Fedora.
const CNI_BIN_DIRS: [&str; 3] = ["/opt/cni/bin", "/usr/lib/cni", "/usr/libexec/cni"];

pub(super) const HELP: &str = "  \
  --node-name NAME                   the name of the Node (the host name)
  --node-ip IP                       its address (that of the default route)
  --container-runtime-endpoint URL   a running CRI runtime that holds no pods yet (a containerd of its own)
  --registry-mirror URL              its own containerd pulls every image from there
  --cni-bin-dir DIR                  the CNI plugins (/opt/cni/bin, or the distribution's)
  --cgroup-root PATH                 the cgroup above all pods (/kstore)
  --disable PART,...                 leaves proxy, pod-network or dns to another program
  --kubelet-arg NAME=VALUE           a flag of kstore kubelet; may be repeated
";

/// A part of the node that another program can stand in for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Part {
    Proxy,
    PodNetwork,
    Dns,
}

/// See [`HELP`].
#[derive(Clone, Debug, Default, Args)]
#[group(skip)]
pub(crate) struct Flags {
    #[arg(long)]
    pub(crate) node_name: Option<String>,
    #[arg(long)]
    pub(crate) node_ip: Option<IpAddr>,
    #[arg(long)]
    pub(crate) container_runtime_endpoint: Option<String>,
    #[arg(long, conflicts_with = "container_runtime_endpoint")]
    pub(crate) registry_mirror: Option<String>,
    #[arg(long)]
    pub(crate) cni_bin_dir: Option<PathBuf>,
    #[arg(long)]
    pub(crate) cgroup_root: Option<String>,
    #[arg(long, value_delimiter = ',')]
    pub(crate) disable: Vec<Part>,
    #[arg(long, allow_hyphen_values = true)]
    pub(crate) kubelet_arg: Vec<String>,
}

impl Flags {
    /// Takes these flags out of a command line that another parser reads, and returns the other words.
    pub(crate) fn extract(words: &[OsString]) -> Result<(Self, Vec<OsString>), clap::Error> {
        let command = Self::augment_args(Command::new("kstore").no_binary_name(true));
        let (mut own, mut others) = (Vec::new(), Vec::new());
        let mut words = words.iter();
        while let Some(word) = words.next() {
            let flag = word.to_str().and_then(|word| word.strip_prefix("--")).unwrap_or_default();
            if command.get_arguments().all(|known| known.get_long() != flag.split('=').next()) {
                others.push(word.clone());
                continue;
            }
            own.push(word);
            if !flag.contains('=') {
                own.extend(words.next());
            }
        }
        Ok((Self::from_arg_matches(&command.try_get_matches_from(own)?)?, others))
    }

    pub(crate) fn name(&self) -> String {
        self.node_name.clone().unwrap_or_else(kstore_kubelet_node::host_name)
    }

    pub(crate) fn address(&self) -> Result<IpAddr, String> {
        let address = self.node_ip.or_else(kstore_kubelet_node::default_address);
        address.ok_or_else(|| "this machine has no default route: give --node-ip".to_owned())
    }

    pub(super) fn runs(&self, part: Part) -> bool {
        !self.disable.contains(&part)
    }

    pub(super) fn cgroup_root(&self) -> &str {
        self.cgroup_root.as_deref().unwrap_or("/kstore")
    }

    pub(super) fn cni_conf_dir(&self) -> &'static Path {
        let is_own = self.container_runtime_endpoint.is_none() && self.runs(Part::PodNetwork);
        Path::new(if is_own { CNI_CONF_OWN } else { CNI_CONF_USUAL })
    }

    /// Another pod network installs its plugins into the first of the known directories.
    pub(super) fn cni_bin_dir(&self) -> &Path {
        let known = CNI_BIN_DIRS.map(Path::new);
        let complete =
            known.into_iter().find(|dir| self.runs(Part::PodNetwork) && has_plugins(dir));
        self.cni_bin_dir.as_deref().or(complete).unwrap_or(known[0])
    }
}

pub(super) fn has_plugins(dir: &Path) -> bool {
    PLUGINS.iter().all(|plugin| dir.join(plugin).is_file())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_flags_are_taken_from_between_the_others() {
        let line = "kstore --node real --node-name a --kubelet-arg=max-pods=5 --in-memory --disable dns,proxy";
        let words: Vec<OsString> = line.split(' ').map(Into::into).collect();
        let (flags, others) = Flags::extract(&words).unwrap();
        assert_eq!(others, ["kstore", "--node", "real", "--in-memory"]);
        assert_eq!(flags.name(), "a");
        assert_eq!(flags.kubelet_arg, ["max-pods=5"]);
        assert_eq!(flags.disable, [Part::Dns, Part::Proxy]);
    }
}

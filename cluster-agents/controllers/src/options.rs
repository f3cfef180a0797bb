//! The settings of all controllers, and the flags of upstream's controller manager that set them.

use kstore_agent_machinery::flags::{FILE, Flag, optional, parsed};

/// What the controllers need to be told.
#[derive(Clone, Debug)]
pub struct ControllerOptions {
    /// Which of them run: `*` for those that are on by default, `name`, `-name`, separated by commas.
    pub controllers: String,

    // Identity.
    /// The certificates, as PEM, that are published to every namespace as those of the API server's authority.
    pub root_ca: Option<String>,

    // Nodes.
    /// How many finished pods may stay in the cluster.
    pub finished_pods_most: usize,
}

impl Default for ControllerOptions {
    fn default() -> Self {
        Self {
            controllers: "*".to_owned(),
            // Identity.
            root_ca: None,
            // Nodes.
            finished_pods_most: 12_500,
        }
    }
}

/// The flags that set the options.
pub const FLAGS: &[Flag<ControllerOptions>] = &[
    Flag {
        name: "controllers",
        value: "LIST",
        help: "which run: * for the usual ones, NAME, -NAME (*)",
        set: |options, text| parsed(&mut options.controllers, text),
    },
    Flag {
        name: "root-ca-file",
        value: FILE,
        help: "the authority that pods are told of (the kubeconfig's)",
        set: |options, text| optional(&mut options.root_ca, text),
    },
    Flag {
        name: "terminated-pod-gc-threshold",
        value: "N",
        help: "how many finished pods may stay (12500)",
        set: |options, text| parsed(&mut options.finished_pods_most, text),
    },
];

//! The flags that set [`NodeOptions`], under upstream's names.

use std::collections::BTreeMap;
use std::time::Duration;

use kstore_agent_machinery::flags::{BOOL, Flag, duration, optional, parsed};
use kstore_agent_machinery::objects::quantity::{self, Amounts};
use kstore_cri::v1::CgroupDriver;
use kstore_kubernetes_types::core::Taint;

use crate::{NodeOptions, Signal, Threshold};

/// The flags of a node, for any options that contain [`NodeOptions`].
#[must_use]
pub fn flags<O: AsMut<NodeOptions>>() -> Vec<Flag<O>> {
    [registration(), resources(), eviction(), images()].into_iter().flatten().collect()
}

fn registration<O: AsMut<NodeOptions>>() -> Vec<Flag<O>> {
    vec![
        Flag {
            name: "register-node",
            value: BOOL,
            help: "Create the Node if it does not exist (true)",
            set: |options, text| parsed(&mut options.as_mut().register_node, text),
        },
        Flag {
            name: "node-labels",
            value: "KEY=VALUE,...",
            help: "Labels of a new Node",
            set: |options, text| labels(&mut options.as_mut().labels, text),
        },
        Flag {
            name: "register-with-taints",
            value: "KEY=VALUE:EFFECT,...",
            help: "Taints of a new Node",
            set: |options, text| taints(&mut options.as_mut().taints, text),
        },
        Flag {
            name: "provider-id",
            value: "ID",
            help: "The machine's id at its cloud provider",
            set: |options, text| optional(&mut options.as_mut().provider_id, text),
        },
        Flag {
            name: "cloud-provider",
            value: "external",
            help: "Leave the Node's addresses to a cloud controller manager",
            set: |options, text| cloud_provider(options.as_mut(), text),
        },
        Flag {
            name: "node-status-report-frequency",
            value: "DURATION",
            help: "How often an unchanged status is written (5m)",
            set: |options, text| duration(&mut options.as_mut().status_report_frequency, text),
        },
    ]
}

fn resources<O: AsMut<NodeOptions>>() -> Vec<Flag<O>> {
    vec![
        Flag {
            name: "max-pods",
            value: "N",
            help: "How many pods the node takes (110)",
            set: |options, text| parsed(&mut options.as_mut().max_pods, text),
        },
        Flag {
            name: "pod-max-pids",
            value: "N",
            help: "How many processes a pod may have (-1: no limit)",
            set: |options, text| parsed(&mut options.as_mut().pod_max_pids, text),
        },
        Flag {
            name: "kube-reserved",
            value: "NAME=QUANTITY,...",
            help: "The cpu, memory, ephemeral-storage and pid kept for Kubernetes",
            set: |options, text| reserved(&mut options.as_mut().kube_reserved, text),
        },
        Flag {
            name: "system-reserved",
            value: "NAME=QUANTITY,...",
            help: "The same for the operating system",
            set: |options, text| reserved(&mut options.as_mut().system_reserved, text),
        },
        Flag {
            name: "cgroup-root",
            value: "PATH",
            help: "The cgroup below which kubepods is made (/)",
            set: |options, text| parsed(&mut options.as_mut().cgroup_root, text),
        },
        Flag {
            name: "cgroup-driver",
            value: "cgroupfs|systemd",
            help: "The runtime's cgroup driver, if it does not tell (cgroupfs)",
            set: |options, text| driver(&mut options.as_mut().cgroup_driver, text),
        },
        Flag {
            name: "cgroups-per-qos",
            value: BOOL,
            help: "Make cgroups for pods and their QoS classes (true)",
            set: |options, text| parsed(&mut options.as_mut().cgroups_per_qos, text),
        },
        Flag {
            name: "cpu-cfs-quota",
            value: BOOL,
            help: "Enforce CPU limits (true)",
            set: |options, text| parsed(&mut options.as_mut().cpu_cfs_quota, text),
        },
    ]
}

fn eviction<O: AsMut<NodeOptions>>() -> Vec<Flag<O>> {
    vec![
        Flag {
            name: "eviction-hard",
            value: "SIGNAL<AMOUNT,...",
            help: "Evict at once (memory 100Mi, nodefs 10%, imagefs 15%, inodes 5%)",
            set: |options, text| thresholds(&mut options.as_mut().eviction_hard, text, '<'),
        },
        Flag {
            name: "eviction-soft",
            value: "SIGNAL<AMOUNT,...",
            help: "Evict after a grace period",
            set: |options, text| thresholds(&mut options.as_mut().eviction_soft, text, '<'),
        },
        Flag {
            name: "eviction-soft-grace-period",
            value: "SIGNAL=DURATION,...",
            help: "How long a soft threshold may be crossed",
            set: |options, text| {
                grace_periods(&mut options.as_mut().eviction_soft_grace_period, text)
            },
        },
        Flag {
            name: "eviction-max-pod-grace-period",
            value: "SECONDS",
            help: "The longest termination of a pod at a soft threshold (0)",
            set: |options, text| parsed(&mut options.as_mut().eviction_max_pod_grace_period, text),
        },
        Flag {
            name: "eviction-minimum-reclaim",
            value: "SIGNAL=AMOUNT,...",
            help: "How much is freed beyond a threshold",
            set: |options, text| {
                thresholds(&mut options.as_mut().eviction_minimum_reclaim, text, '=')
            },
        },
        Flag {
            name: "eviction-pressure-transition-period",
            value: "DURATION",
            help: "How long a pressure condition outlasts its cause (5m)",
            set: |options, text| {
                duration(&mut options.as_mut().eviction_pressure_transition_period, text)
            },
        },
    ]
}

fn images<O: AsMut<NodeOptions>>() -> Vec<Flag<O>> {
    vec![
        Flag {
            name: "image-gc-high-threshold",
            value: "PERCENT",
            help: "Disk usage at which unused images are removed (85; 100: never)",
            set: |options, text| parsed(&mut options.as_mut().image_gc_high_threshold, text),
        },
        Flag {
            name: "image-gc-low-threshold",
            value: "PERCENT",
            help: "Disk usage down to which they are removed (80)",
            set: |options, text| parsed(&mut options.as_mut().image_gc_low_threshold, text),
        },
        Flag {
            name: "minimum-image-ttl-duration",
            value: "DURATION",
            help: "How long a new image is kept at least (2m)",
            set: |options, text| duration(&mut options.as_mut().minimum_image_ttl, text),
        },
        Flag {
            name: "pod-infra-container-image",
            value: "IMAGE",
            help: "The sandbox image, which is never removed",
            set: |options, text| optional(&mut options.as_mut().sandbox_image, text),
        },
    ]
}

/// Splits a list such as `a=1,b=2`.
fn pairs(text: &str, separator: char) -> Result<Vec<(&str, &str)>, String> {
    let items = text.split(',').map(str::trim).filter(|item| !item.is_empty());
    items
        .map(|item| item.split_once(separator).ok_or(format!("{item:?} has no {separator:?}")))
        .collect()
}

fn labels(option: &mut BTreeMap<String, String>, text: &str) -> Result<(), String> {
    option.extend(pairs(text, '=')?.into_iter().map(|(key, value)| (key.into(), value.into())));
    Ok(())
}

fn taints(option: &mut Vec<Taint>, text: &str) -> Result<(), String> {
    for (taint, effect) in pairs(text, ':')? {
        if !matches!(effect, "NoSchedule" | "PreferNoSchedule" | "NoExecute") {
            return Err(format!("invalid taint effect: {effect}"));
        }
        let (key, value) = taint.split_once('=').unwrap_or((taint, ""));
        let value = (!value.is_empty()).then(|| value.to_owned());
        option.push(Taint { key: key.into(), value, effect: effect.into(), ..Taint::default() });
    }
    Ok(())
}

fn cloud_provider(options: &mut NodeOptions, text: &str) -> Result<(), String> {
    options.external_cloud = match text {
        "" => false,
        "external" => true,
        _ => return Err("must be empty or external".to_owned()),
    };
    Ok(())
}

fn reserved(option: &mut Amounts, text: &str) -> Result<(), String> {
    for (name, text) in pairs(text, '=')? {
        if !matches!(name, "cpu" | "memory" | "ephemeral-storage" | "pid") {
            return Err(format!("cannot reserve {name:?} resource"));
        }
        let amount = quantity::parse(text).filter(|amount| *amount >= 0);
        option.insert(name.to_owned(), amount.ok_or(format!("{text:?} is not a quantity"))?);
    }
    Ok(())
}

fn driver(option: &mut CgroupDriver, text: &str) -> Result<(), String> {
    *option =
        CgroupDriver::from_str_name(&text.to_uppercase()).ok_or("must be cgroupfs or systemd")?;
    Ok(())
}

/// Replaces all defaults, as upstream does. `100%` switches a signal off.
fn thresholds(
    option: &mut BTreeMap<Signal, Threshold>,
    text: &str,
    separator: char,
) -> Result<(), String> {
    option.clear();
    for (signal, amount) in pairs(text, separator)? {
        option.insert(signal.parse()?, amount.parse()?);
    }
    option.retain(|_, threshold| *threshold != Threshold::percent(100));
    Ok(())
}

fn grace_periods(option: &mut BTreeMap<Signal, Duration>, text: &str) -> Result<(), String> {
    for (signal, period) in pairs(text, '=')? {
        duration(option.entry(signal.parse()?).or_default(), period)?;
    }
    Ok(())
}

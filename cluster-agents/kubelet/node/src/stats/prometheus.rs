//! Prints figures in Prometheus' text format, under upstream's names.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::time::Duration;

use super::{ContainerStats, NodeStats, PodStats, Sample};
use crate::machine::{KUBELET_VERSION, Machine};

/// Values by the name of their family, then by their labels as text.
#[derive(Default)]
struct Families(BTreeMap<String, BTreeMap<String, String>>);

impl Families {
    fn add(&mut self, name: &str, labels: &str, value: &dyn Display) {
        self.0.entry(name.to_owned()).or_default().insert(labels.to_owned(), value.to_string());
    }

    /// With the time of the sample: metrics-server computes rates from it.
    fn add_sample(&mut self, subject: &str, labels: &str, sample: Option<Sample>) {
        let Some(Sample { time, usage }) = sample else { return };
        let (cpu, memory) =
            (Duration::from_nanos(usage.cpu_nanos).as_secs_f64(), usage.working_set);
        let time = time.as_millisecond();
        self.add(&format!("{subject}_cpu_usage_seconds_total"), labels, &format!("{cpu} {time}"));
        self.add(
            &format!("{subject}_memory_working_set_bytes"),
            labels,
            &format!("{memory} {time}"),
        );
    }

    fn add_container(&mut self, labels: &str, container: &ContainerStats) {
        self.add_sample("container", labels, Some(container.sample));
        let started = container.started.as_duration().as_secs_f64();
        self.add("container_start_time_seconds", labels, &started);
    }

    fn text(self) -> String {
        let mut text = String::new();
        for (name, series) in self.0 {
            let kind = if name.ends_with("_total") { "counter" } else { "gauge" };
            text += &format!("# TYPE {name} {kind}\n");
            text.extend(series.iter().map(|(labels, value)| format!("{name}{labels} {value}\n")));
        }
        text
    }
}

fn labels(labels: &[(&str, &str)]) -> String {
    let escaped =
        |value: &str| value.replace('\\', r"\\").replace('"', "\\\"").replace('\n', r"\n");
    let labels = labels.iter().map(|(name, value)| format!("{name}=\"{}\"", escaped(value)));
    format!("{{{}}}", labels.collect::<Vec<_>>().join(","))
}

pub(super) fn resource(node: &NodeStats, pods: &[PodStats]) -> String {
    let mut families = Families::default();
    families.add("resource_scrape_error", "", &0);
    families.add_sample("node", "", node.machine);
    for pod in pods {
        let (namespace, name) = (("namespace", &*pod.namespace), ("pod", &*pod.name));
        families.add_sample("pod", &labels(&[namespace, name]), pod.sample);
        for container in &pod.containers {
            families.add_container(
                &labels(&[("container", &container.name), namespace, name]),
                container,
            );
        }
    }
    families.text()
}

pub(super) fn cadvisor(machine: &Machine, pods: &[PodStats]) -> String {
    let mut families = Families::default();
    families.add("machine_cpu_cores", "", &machine.cpus);
    families.add("machine_memory_bytes", "", &machine.memory);
    for pod in pods {
        for container in &pod.containers {
            let labels = labels(&[
                ("container", &container.name),
                ("image", &container.image),
                ("name", &container.id),
                ("namespace", &pod.namespace),
                ("pod", &pod.name),
            ]);
            families.add_container(&labels, container);
            families.add("container_memory_usage_bytes", &labels, &container.sample.usage.memory);
            families.add("container_memory_rss", &labels, &container.sample.usage.rss);
            families.add("container_fs_usage_bytes", &labels, &container.rootfs.bytes);
        }
    }
    families.text()
}

pub(super) fn kubelet(node: &str, pods: &[PodStats]) -> String {
    let mut families = Families::default();
    let running: usize = pods.iter().map(|pod| pod.containers.len()).sum();
    families.add("kubernetes_build_info", &labels(&[("git_version", KUBELET_VERSION)]), &1);
    families.add("kubelet_node_name", &labels(&[("node", node)]), &1);
    families.add("kubelet_running_pods", "", &pods.len());
    families.add(
        "kubelet_running_containers",
        &labels(&[("container_state", "running")]),
        &running,
    );
    for pod in pods {
        for volume in pod.volumes.iter() {
            let Some(claim) = &volume.claim else { continue };
            let labels = labels(&[("namespace", &pod.namespace), ("persistentvolumeclaim", claim)]);
            let figures = [
                ("available_bytes", volume.available_bytes),
                ("capacity_bytes", volume.capacity_bytes),
                ("used_bytes", volume.used_bytes),
                ("inodes", volume.inodes),
                ("inodes_free", volume.inodes_free),
                ("inodes_used", volume.inodes_used),
            ];
            for (name, value) in figures {
                families.add(&format!("kubelet_volume_stats_{name}"), &labels, &value);
            }
        }
    }
    families.text()
}

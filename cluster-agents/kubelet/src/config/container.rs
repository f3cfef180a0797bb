//! The configuration of a container, and the files that the kubelet mounts into it.

use std::collections::BTreeMap;
use std::fs;
use std::sync::Arc;

use kstore_cri::{annotations, labels, v1};
use kstore_kubelet_volumes::MountContext;
use kstore_kubernetes_types::json;

use super::{env, host_ids, names, pod_labels, security};
use crate::context::Context;
use crate::plan::Start;
use crate::runtime::annotation;
use crate::spec::Spec;
use crate::{files, logs, status};

const HOSTS: &str = "/etc/hosts";

/// The images that a container needs.
pub(crate) struct Pulled {
    pub(crate) image: v1::Image,
    /// Image references by volume name.
    pub(crate) volumes: BTreeMap<String, String>,
}

pub(crate) async fn container(
    context: &Context,
    spec: &Arc<Spec>,
    start: &Start,
    pulled: &Pulled,
) -> Result<v1::ContainerConfig, String> {
    let container = &start.container;
    let (name, fields) = (container.name(), &container.fields);
    let security =
        security::of_container(&context.options, &context.machine, spec, start, &pulled.image)?;
    let ips = status::addresses(spec, &start.sandbox.ips, &context.node.host_ips());
    let mut environment = env::resolve(context, spec, container, &ips).await?;
    let (command, args) =
        (environment.expand_all(&fields.command)?, environment.expand_all(&fields.args)?);
    let env = environment.into_variables();
    let features = context.handler_features(&start.sandbox.runtime_handler);
    let mount_context = MountContext {
        env: &env,
        recursive_read_only: features.recursive_read_only_mounts,
        images: &pulled.volumes,
    };
    let volumes = context.volumes.container_mounts(&spec.pod, name, mount_context).await?;
    let mut mounts = volumes.mounts;
    mounts.extend(own_files(context, spec, start, ips).await?);
    for mount in &mut mounts {
        mount.uid_mappings = host_ids::mappings(start.sandbox.first_host_id);
        mount.gid_mappings.clone_from(&mount.uid_mappings);
    }
    let mut labels = pod_labels(spec);
    labels.insert(labels::CONTAINER_NAME.to_owned(), name.to_owned());
    let resources =
        context.node.container_resources(&spec.pod, container.base.resources.as_ref(), name);
    Ok(v1::ContainerConfig {
        metadata: Some(v1::ContainerMetadata { name: name.to_owned(), attempt: start.serial }),
        image: Some(v1::ImageSpec {
            image: pulled.image.id.clone(),
            user_specified_image: container.image().to_owned(),
            ..Default::default()
        }),
        command,
        args,
        working_dir: fields.working_dir.clone(),
        envs: env
            .into_iter()
            .map(|(key, value)| v1::KeyValue { key, value: value.into() })
            .collect(),
        mounts,
        devices: volumes.devices,
        labels,
        annotations: container_annotations(spec, start),
        log_path: logs::file(name, start.attempt),
        stdin: fields.stdin,
        stdin_once: fields.stdin_once,
        tty: fields.tty,
        linux: Some(v1::LinuxContainerConfig {
            resources: Some(resources),
            security_context: Some(security),
        }),
    })
}

fn container_annotations(spec: &Spec, start: &Start) -> BTreeMap<String, String> {
    let (container, fields) = (&start.container, &start.container.fields);
    let all = [
        (annotations::CONTAINER_HASH, container.hash.clone()),
        (annotations::RESTART_COUNT, start.attempt.to_string()),
        (annotations::TERMINATION_MESSAGE_PATH, fields.termination_message_path.clone()),
        (annotations::TERMINATION_MESSAGE_POLICY, fields.termination_message_policy.clone()),
        (annotations::TERMINATION_GRACE_PERIOD, spec.grace_period().as_secs().to_string()),
        (annotation::BACK_OFF, start.next_back_off.as_secs().to_string()),
        (annotation::ROUND, start.round.to_string()),
        (annotation::SIZE, json::text(&container.size)),
    ];
    all.map(|(key, value)| (key.to_owned(), value)).into()
}

/// Makes the folder for logs, the hosts file and the file for the termination message; returns the mounts of the files.
async fn own_files(
    context: &Context,
    spec: &Arc<Spec>,
    start: &Start,
    ips: Vec<String>,
) -> Result<Vec<v1::Mount>, String> {
    let (options, spec) = (Arc::clone(&context.options), Arc::clone(spec));
    let (container, attempt) = (Arc::clone(&start.container), start.attempt);
    let written = files::blocking(move || {
        let (fields, mut written) = (&container.fields, Vec::new());
        fs::create_dir_all(logs::pod_folder(&options, &spec).join(container.name()))?;
        if !fields.volume_mounts.iter().any(|mount| mount.mount_path == HOSTS) {
            let of_node =
                if spec.has_host_network() { fs::read_to_string(HOSTS)? } else { String::new() };
            let text = names::hosts_file(&spec, &options.cluster_domain, &ips, &of_node);
            let file = options.pod_dir(spec.uid()).join("etc-hosts");
            files::write(&file, text.as_bytes(), 0o644)?;
            written.push((HOSTS.to_owned(), file));
        }
        if !fields.termination_message_path.is_empty() {
            let file = options.termination_file(spec.uid(), container.name(), attempt);
            files::write(&file, b"", 0o666)?;
            written.push((fields.termination_message_path.clone(), file));
        }
        Ok(written)
    });
    let mounts = written.await?.into_iter().map(|(container_path, file)| v1::Mount {
        container_path,
        host_path: file.display().to_string(),
        selinux_relabel: context.machine.has_se_linux,
        ..Default::default()
    });
    Ok(mounts.collect())
}

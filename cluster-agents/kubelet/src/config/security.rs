//! The security contexts of sandboxes and containers.

use std::path::{Component, Path};

use kstore_cri::v1::security_profile::ProfileType;
use kstore_cri::v1::{self, Int64Value, NamespaceMode};

use super::host_ids::mappings;
use crate::plan::Start;
use crate::spec::fields::{Profile, SecurityContext};
use crate::spec::{ContainerSpec, Spec};
use crate::{KubeletOptions, files};

const MASKED_PATHS: [&str; 12] = [
    "/proc/asound",
    "/proc/acpi",
    "/proc/interrupts",
    "/proc/kcore",
    "/proc/keys",
    "/proc/latency_stats",
    "/proc/timer_list",
    "/proc/timer_stats",
    "/proc/sched_debug",
    "/proc/scsi",
    "/sys/firmware",
    "/sys/devices/virtual/powercap",
];
const READ_ONLY_PATHS: [&str; 5] =
    ["/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger"];

/// What confining containers depends on in this machine.
#[derive(Debug)]
pub(crate) struct Machine {
    pub(crate) has_app_armor: bool,
    pub(super) has_se_linux: bool,
    masked_paths: Vec<String>,
}

impl Machine {
    /// Blocking.
    pub(crate) fn read() -> Self {
        let cpus =
            files::entries(Path::new("/sys/devices/system/cpu"), &|_| true).unwrap_or_default();
        let throttles =
            cpus.iter().map(|cpu| cpu.join("thermal_throttle")).filter(|path| path.exists());
        let mut masked_paths = Vec::from(MASKED_PATHS.map(str::to_owned));
        masked_paths.extend(throttles.map(|path| path.display().to_string()));
        let app_armor = std::fs::read("/sys/module/apparmor/parameters/enabled");
        Self {
            has_app_armor: app_armor.is_ok_and(|flag| flag.starts_with(b"Y")),
            has_se_linux: Path::new("/sys/fs/selinux/enforce").exists(),
            masked_paths,
        }
    }
}

pub(super) fn of_sandbox(
    spec: &Spec,
    first_host_id: Option<u32>,
) -> v1::LinuxSandboxSecurityContext {
    let pod = &spec.fields.security_context;
    v1::LinuxSandboxSecurityContext {
        namespace_options: Some(namespaces(spec, first_host_id)),
        selinux_options: se_linux(pod),
        run_as_user: id(pod.run_as_user),
        // Runtimes refuse a group without a user.
        run_as_group: id(pod.run_as_user.and(pod.run_as_group)),
        supplemental_groups: groups(pod),
        supplemental_groups_policy: groups_policy(pod),
        privileged: spec.containers.iter().any(|one| one.fields.security_context.privileged),
        seccomp: Some(built_in(ProfileType::RuntimeDefault)),
        ..Default::default()
    }
}

pub(super) fn of_container(
    options: &KubeletOptions,
    machine: &Machine,
    spec: &Spec,
    start: &Start,
    image: &v1::Image,
) -> Result<v1::LinuxContainerSecurityContext, String> {
    let container = &start.container;
    let (pod, own) = (&spec.fields.security_context, &container.fields.security_context);
    let user = user(spec, container, image)?;
    let mut namespaces = namespaces(spec, start.sandbox.first_host_id);
    let target = &container.fields.target_container_name;
    if !target.is_empty() {
        namespaces.set_pid(NamespaceMode::Target);
        namespaces.target_id = start
            .target
            .clone()
            .ok_or_else(|| format!("unable to find target container {target}"))?;
    }
    let (masked_paths, readonly_paths) = match own.proc_mount.as_str() {
        "Unmasked" => Default::default(),
        _ => (machine.masked_paths.clone(), READ_ONLY_PATHS.map(str::to_owned).into()),
    };
    Ok(v1::LinuxContainerSecurityContext {
        capabilities: own.capabilities.clone().map(|wanted| v1::Capability {
            add_capabilities: wanted.add,
            drop_capabilities: wanted.drop,
        }),
        privileged: own.privileged,
        namespace_options: Some(namespaces),
        selinux_options: se_linux(own).or_else(|| se_linux(pod)),
        run_as_user: id(user),
        run_as_username: if user.is_none() { image.username.clone() } else { String::new() },
        run_as_group: id(own.run_as_group.or(pod.run_as_group)),
        readonly_rootfs: own.read_only_root_filesystem,
        supplemental_groups: groups(pod),
        supplemental_groups_policy: groups_policy(pod),
        no_new_privs: own.allow_privilege_escalation == Some(false),
        masked_paths,
        readonly_paths,
        seccomp: Some(seccomp(
            options,
            own.seccomp_profile.as_ref().or(pod.seccomp_profile.as_ref()),
        )?),
        apparmor: spec.app_armor_profile(container).as_ref().map(profile).transpose()?,
    })
}

/// The user's id, or `None` for the name in the image. Enforces `runAsNonRoot`.
fn user(spec: &Spec, container: &ContainerSpec, image: &v1::Image) -> Result<Option<i64>, String> {
    let (pod, own) = (&spec.fields.security_context, &container.fields.security_context);
    let asked = own.run_as_user.or(pod.run_as_user);
    let of_image =
        image.uid.as_ref().map(|uid| uid.value).or(image.username.is_empty().then_some(0));
    let user = asked.or(of_image);
    let and_image = "container has runAsNonRoot and image";
    let problem = match user {
        _ if own.run_as_non_root.or(pod.run_as_non_root) != Some(true) => return Ok(user),
        // Larger ids could wrap around to root.
        Some(1..=0x7fff_ffff) => return Ok(user),
        _ if asked.is_some() => "container's runAsUser breaks non-root policy".to_owned(),
        Some(0) => format!("{and_image} will run as root"),
        Some(id) => format!("{and_image} has an invalid user id ({id})"),
        None => format!(
            "{and_image} has non-numeric user ({}), cannot verify user is non-root",
            image.username
        ),
    };
    Err(format!("{problem} (pod: \"{spec}\", container: {})", container.name()))
}

fn namespaces(spec: &Spec, first_host_id: Option<u32>) -> v1::NamespaceOption {
    use NamespaceMode::{Container, Node, Pod};
    let fields = &spec.fields;
    let own_processes = if fields.share_process_namespace { Pod } else { Container };
    v1::NamespaceOption {
        network: if spec.has_host_network() { Node } else { Pod }.into(),
        ipc: if fields.host_ipc { Node } else { Pod }.into(),
        pid: if fields.host_pid { Node } else { own_processes }.into(),
        target_id: String::new(),
        userns_options: Some(v1::UserNamespace {
            mode: if spec.has_user_namespace() { Pod } else { Node }.into(),
            uids: mappings(first_host_id),
            gids: mappings(first_host_id),
        }),
    }
}

fn id(number: Option<i64>) -> Option<Int64Value> {
    number.map(|value| Int64Value { value })
}

fn groups(pod: &SecurityContext) -> Vec<i64> {
    pod.fs_group.iter().chain(&pod.supplemental_groups).copied().collect()
}

fn groups_policy(pod: &SecurityContext) -> i32 {
    v1::SupplementalGroupsPolicy::from_str_name(&pod.supplemental_groups_policy)
        .unwrap_or_default()
        .into()
}

fn se_linux(context: &SecurityContext) -> Option<v1::SeLinuxOption> {
    let label = context.se_linux_options.clone()?;
    Some(v1::SeLinuxOption {
        user: label.user,
        role: label.role,
        r#type: label.type_,
        level: label.level,
    })
}

fn built_in(type_: ProfileType) -> v1::SecurityProfile {
    v1::SecurityProfile { profile_type: type_.into(), localhost_ref: String::new() }
}

fn profile(wanted: &Profile) -> Result<v1::SecurityProfile, String> {
    match ProfileType::from_str_name(&wanted.type_) {
        None => Err(format!("unknown profile type {:?}", wanted.type_)),
        Some(ProfileType::Localhost) if wanted.localhost_profile.is_empty() => {
            Err("localhostProfile must be set if the profile's type is Localhost".to_owned())
        }
        Some(type_) => Ok(v1::SecurityProfile {
            localhost_ref: wanted.localhost_profile.clone(),
            ..built_in(type_)
        }),
    }
}

fn seccomp(
    options: &KubeletOptions,
    wanted: Option<&Profile>,
) -> Result<v1::SecurityProfile, String> {
    let mut profile = match wanted {
        Some(wanted) => profile(wanted)?,
        None if options.seccomp_default => built_in(ProfileType::RuntimeDefault),
        None => built_in(ProfileType::Unconfined),
    };
    if profile.profile_type() == ProfileType::Localhost {
        let file = Path::new(&profile.localhost_ref);
        if file.components().any(|part| matches!(part, Component::RootDir | Component::ParentDir)) {
            return Err("localhostProfile must be a path below the seccomp folder".to_owned());
        }
        profile.localhost_ref = options.root_dir.join("seccomp").join(file).display().to_string();
    }
    Ok(profile)
}

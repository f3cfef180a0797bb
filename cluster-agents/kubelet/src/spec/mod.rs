//! A pod as the node runs it: parsed once, with the resources that are allocated to it, and without its status.

pub(crate) mod fields;

use std::sync::Arc;
use std::time::Duration;

use kstore_agent_machinery::objects::{pods, quantity};
use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_kubernetes_types::core::{Container, Pod, PodSpec, ResourceRequirements};
use kstore_kubernetes_types::json::Mismatch;
use kstore_kubernetes_types::{Rest, record};

use fields::{ContainerFields, PodFields, Profile, RestartRuleFields};

/// The annotation that says where the kubelet has a pod from: `api` or `file`.
pub(crate) const CONFIG_SOURCE: &str = "kubernetes.io/config.source";

/// The action of a restart rule that starts the whole pod over.
pub(crate) const RESTART_ALL: &str = "RestartAllContainers";

/// A number of seconds from a pod, capped at about 30 years so that sums of times cannot overflow.
pub(crate) fn seconds(count: i64) -> Duration {
    Duration::from_secs(count.clamp(0, 1_000_000_000).unsigned_abs())
}

#[derive(Debug)]
pub(crate) struct Spec {
    pub(crate) pod: Arc<Pod>,
    pub(crate) fields: PodFields,
    /// Init containers and sidecars, then regular ones, then ephemeral ones.
    pub(crate) containers: Vec<Arc<ContainerSpec>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    Init,
    Sidecar,
    Regular,
    Ephemeral,
}

#[derive(Debug)]
pub(crate) struct ContainerSpec {
    pub(crate) base: Container,
    pub(crate) fields: ContainerFields,
    pub(crate) role: Role,
    pub(crate) size: Size,
    pub(crate) hash: String,
}

record! {
    /// What a resize can change, in millicores and bytes; 0 where nothing is set.
    pub(crate) Size {
        cpu_request: i64 = "cpuRequest",
        cpu_limit: i64 = "cpuLimit",
        memory_request: i64 = "memoryRequest",
        memory_limit: i64 = "memoryLimit",
    }
}

impl Size {
    /// A container without a limit has that of its pod.
    fn of(own: Option<&ResourceRequirements>, pod: Option<&ResourceRequirements>) -> Self {
        let requests = quantity::amounts(own.and_then(|own| own.requests.as_ref()));
        let mut limits = quantity::amounts(pod.and_then(|pod| pod.limits.as_ref()));
        limits.extend(quantity::amounts(own.and_then(|own| own.limits.as_ref())));
        let count = |amounts: &quantity::Amounts, name: &str, unit: i128| {
            amounts.get(name).map_or(0, |milli| i64::try_from(milli / unit).unwrap_or(i64::MAX))
        };
        Self {
            cpu_request: count(&requests, "cpu", 1),
            cpu_limit: count(&limits, "cpu", 1),
            memory_request: count(&requests, "memory", 1000),
            memory_limit: count(&limits, "memory", 1000),
            rest: Rest::default(),
        }
    }
}

impl Spec {
    pub(crate) fn parse(mut pod: Pod) -> Result<Self, Mismatch> {
        pod.status = None;
        let base = &*pod.spec.get_or_insert_default();
        let mut fields: PodFields = base.rest.parse()?;
        let init = base.init_containers.iter().flatten().map(|container| {
            (container, if pods::is_sidecar(container) { Role::Sidecar } else { Role::Init })
        });
        let regular = base.containers.iter().map(|container| (container, Role::Regular));
        let ephemeral = std::mem::take(&mut fields.ephemeral_containers);
        let ephemeral = ephemeral.iter().map(|container| (container, Role::Ephemeral));
        let mut containers = Vec::new();
        for (container, role) in init.chain(regular).chain(ephemeral) {
            containers.push(Arc::new(ContainerSpec {
                base: container.clone(),
                fields: container.rest.parse()?,
                role,
                size: Size::of(container.resources.as_ref(), base.resources.as_ref()),
                hash: definition_hash(container),
            }));
        }
        Ok(Self { pod: Arc::new(pod), fields, containers })
    }

    /// A pod of which only remains are known.
    pub(crate) fn orphan(uid: &str) -> Self {
        let mut pod = Pod { spec: Some(PodSpec::default()), ..Pod::default() };
        pod.metadata.uid = Some(uid.to_owned());
        Self { pod: Arc::new(pod), fields: PodFields::default(), containers: Vec::new() }
    }

    pub(crate) fn base(&self) -> &PodSpec {
        self.pod.spec.as_ref().expect("both constructors set it")
    }

    pub(crate) fn uid(&self) -> &str {
        self.pod.uid()
    }

    pub(crate) fn is_static(&self) -> bool {
        self.pod.annotation(CONFIG_SOURCE) == Some("file")
    }

    pub(crate) fn has_host_network(&self) -> bool {
        self.base().host_network == Some(true)
    }

    pub(crate) fn has_user_namespace(&self) -> bool {
        self.base().host_users == Some(false)
    }

    pub(crate) fn with_role(&self, role: Role) -> impl Iterator<Item = &Arc<ContainerSpec>> {
        self.containers.iter().filter(move |container| container.role == role)
    }

    pub(crate) fn container(&self, name: &str) -> Option<&Arc<ContainerSpec>> {
        self.containers.iter().find(|container| container.name() == name)
    }

    pub(crate) fn restart_policy<'a>(&'a self, container: &'a ContainerSpec) -> &'a str {
        let own = container.base.restart_policy.as_deref();
        own.or(self.base().restart_policy.as_deref()).unwrap_or("Always")
    }

    pub(crate) fn grace_period(&self) -> Duration {
        let of_deletion = self.pod.metadata.deletion_grace_period_seconds;
        seconds(of_deletion.or(self.fields.termination_grace_period_seconds).unwrap_or(30))
    }

    /// The sizes of the pod and of its containers: equal unless there was a resize.
    pub(crate) fn sizes(&self) -> Vec<Size> {
        let resizable = self.containers.iter().filter(|one| one.role != Role::Ephemeral);
        let of_pod = Size::of(self.base().resources.as_ref(), None);
        resizable.map(|container| container.size.clone()).chain([of_pod]).collect()
    }

    /// The container's own profile, or that of the deprecated annotation, or the pod's.
    pub(crate) fn app_armor_profile(&self, container: &ContainerSpec) -> Option<Profile> {
        let key = format!("container.apparmor.security.beta.kubernetes.io/{}", container.name());
        let annotated = self.pod.annotation(&key).and_then(|value| match value {
            "runtime/default" => Some(("RuntimeDefault", "")),
            "unconfined" => Some(("Unconfined", "")),
            _ => Some(("Localhost", value.strip_prefix("localhost/")?)),
        });
        let annotated = annotated.map(|(type_, name)| Profile {
            type_: type_.to_owned(),
            localhost_profile: name.to_owned(),
            rest: Rest::default(),
        });
        let own = container.fields.security_context.app_armor_profile.clone();
        own.or(annotated).or_else(|| self.fields.security_context.app_armor_profile.clone())
    }
}

/// A pod as upstream's messages name it.
impl std::fmt::Display for Spec {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}_{}({})", self.pod.name(), self.pod.namespace(), self.uid())
    }
}

impl ContainerSpec {
    pub(crate) fn name(&self) -> &str {
        &self.base.name
    }

    pub(crate) fn image(&self) -> &str {
        self.base.image.as_deref().unwrap_or_default()
    }

    /// The action of the first restart rule that matches an exit code.
    pub(crate) fn rule_for(&self, exit_code: i32) -> Option<&str> {
        let rule = self.base.restart_policy_rules.iter().flatten().find(|rule| {
            let codes = rule.rest.parse::<RestartRuleFields>().unwrap_or_default().exit_codes;
            codes.values.contains(&exit_code) != (codes.operator == "NotIn")
        });
        rule.map(|rule| rule.action.as_str())
    }

    /// Whether its resize policy asks for a restart to get from `actual` to its size.
    pub(crate) fn resize_needs_restart(&self, actual: &Size) -> bool {
        let part = |size: &Size, resource: &str| match resource {
            "cpu" => (size.cpu_request, size.cpu_limit),
            _ => (size.memory_request, size.memory_limit),
        };
        self.fields.resize_policy.iter().any(|policy| {
            policy.restart_policy == "RestartContainer"
                && part(actual, &policy.resource_name) != part(&self.size, &policy.resource_name)
        })
    }
}

/// The value of `io.kubernetes.container.hash`: FNV-1a of name and image as Go prints the bytes of their JSON. It equals
/// upstream's, so that either kubelet can take over the containers of the other.
fn definition_hash(container: &Container) -> String {
    let text = serde_json::json!({"image": container.image, "name": container.name}).to_string();
    let numbers: Vec<String> = text.bytes().map(|byte| byte.to_string()).collect();
    let printed = format!("([]uint8)[{}]", numbers.join(" "));
    let step = |hash: u32, byte: u8| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
    format!("{:x}", printed.bytes().fold(0x811c_9dc5, step))
}

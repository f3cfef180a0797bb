//! The fields of a pod that only its node reads. `Pod` and `Container` keep them as JSON text.

use kstore_kubernetes_types::core::Container;
use kstore_kubernetes_types::meta::{IntOrString, Quantity};
use kstore_kubernetes_types::record;

record! {
    pub(crate) PodFields {
        ephemeral_containers: Vec<Container> = "ephemeralContainers",
        termination_grace_period_seconds: Option<i64> = "terminationGracePeriodSeconds",
        dns_policy: String = "dnsPolicy",
        dns_config: PodDnsConfig = "dnsConfig",
        host_aliases: Vec<HostAlias> = "hostAliases",
        host_pid: bool = "hostPID",
        host_ipc: bool = "hostIPC",
        share_process_namespace: bool = "shareProcessNamespace",
        set_hostname_as_fqdn: bool = "setHostnameAsFQDN",
        hostname_override: Option<String> = "hostnameOverride",
        security_context: SecurityContext = "securityContext",
        runtime_class_name: String = "runtimeClassName",
        enable_service_links: Option<bool> = "enableServiceLinks",
        os: Option<Reference> = "os",
    }

    pub(crate) PodDnsConfig {
        nameservers: Vec<String> = "nameservers",
        searches: Vec<String> = "searches",
        options: Vec<NamedValue> = "options",
    }

    pub(crate) HostAlias {
        ip: String = "ip",
        hostnames: Vec<String> = "hostnames",
    }

    /// A sysctl, a resolver option or an HTTP header.
    pub(crate) NamedValue {
        name: String = "name",
        value: String = "value",
    }

    /// The union of the security contexts of pods and containers.
    pub(crate) SecurityContext {
        run_as_user: Option<i64> = "runAsUser",
        run_as_group: Option<i64> = "runAsGroup",
        run_as_non_root: Option<bool> = "runAsNonRoot",
        se_linux_options: Option<Box<SeLinuxOptions>> = "seLinuxOptions",
        seccomp_profile: Option<Profile> = "seccompProfile",
        app_armor_profile: Option<Profile> = "appArmorProfile",
        fs_group: Option<i64> = "fsGroup",
        supplemental_groups: Vec<i64> = "supplementalGroups",
        supplemental_groups_policy: String = "supplementalGroupsPolicy",
        sysctls: Vec<NamedValue> = "sysctls",
        capabilities: Option<Capabilities> = "capabilities",
        privileged: bool = "privileged",
        read_only_root_filesystem: bool = "readOnlyRootFilesystem",
        allow_privilege_escalation: Option<bool> = "allowPrivilegeEscalation",
        proc_mount: String = "procMount",
    }

    pub(crate) SeLinuxOptions {
        user: String = "user",
        role: String = "role",
        type_: String = "type",
        level: String = "level",
    }

    /// A seccomp or AppArmor profile.
    pub(crate) Profile {
        type_: String = "type",
        localhost_profile: String = "localhostProfile",
    }

    pub(crate) Capabilities {
        add: Vec<String> = "add",
        drop: Vec<String> = "drop",
    }

    pub(crate) ContainerFields {
        command: Vec<String> = "command",
        args: Vec<String> = "args",
        working_dir: String = "workingDir",
        env_from: Vec<EnvFromSource> = "envFrom",
        env: Vec<EnvVar> = "env",
        resize_policy: Vec<ResizePolicy> = "resizePolicy",
        volume_mounts: Vec<VolumeMount> = "volumeMounts",
        liveness_probe: Option<Box<Probe>> = "livenessProbe",
        readiness_probe: Option<Box<Probe>> = "readinessProbe",
        startup_probe: Option<Box<Probe>> = "startupProbe",
        lifecycle: Lifecycle = "lifecycle",
        termination_message_path: String = "terminationMessagePath",
        termination_message_policy: String = "terminationMessagePolicy",
        image_pull_policy: String = "imagePullPolicy",
        security_context: SecurityContext = "securityContext",
        stdin: bool = "stdin",
        stdin_once: bool = "stdinOnce",
        tty: bool = "tty",
        target_container_name: String = "targetContainerName",
    }

    pub(crate) EnvFromSource {
        prefix: String = "prefix",
        config_map_ref: Option<Reference> = "configMapRef",
        secret_ref: Option<Reference> = "secretRef",
    }

    pub(crate) EnvVar {
        name: String = "name",
        value: String = "value",
        value_from: Option<Box<EnvVarSource>> = "valueFrom",
    }

    pub(crate) EnvVarSource {
        field_ref: Option<FieldSelector> = "fieldRef",
        resource_field_ref: Option<ResourceSelector> = "resourceFieldRef",
        config_map_key_ref: Option<Reference> = "configMapKeyRef",
        secret_key_ref: Option<Reference> = "secretKeyRef",
        file_key_ref: Option<FileKeySelector> = "fileKeyRef",
    }

    /// Something by its name, or one key of it.
    pub(crate) Reference {
        name: String = "name",
        key: String = "key",
        optional: bool = "optional",
    }

    pub(crate) FieldSelector {
        field_path: String = "fieldPath",
    }

    pub(crate) ResourceSelector {
        container_name: Option<String> = "containerName",
        resource: String = "resource",
        divisor: Option<Quantity> = "divisor",
    }

    pub(crate) FileKeySelector {
        volume_name: String = "volumeName",
        path: String = "path",
        key: String = "key",
        optional: bool = "optional",
    }

    pub(crate) ResizePolicy {
        resource_name: String = "resourceName",
        restart_policy: String = "restartPolicy",
    }

    pub(crate) VolumeMount {
        name: String = "name",
        mount_path: String = "mountPath",
        read_only: bool = "readOnly",
        recursive_read_only: String = "recursiveReadOnly",
    }

    pub(crate) RestartRuleFields {
        exit_codes: ExitCodes = "exitCodes",
    }

    pub(crate) ExitCodes {
        operator: String = "operator",
        values: Vec<i32> = "values",
    }

    pub(crate) Lifecycle {
        post_start: Option<Box<Hook>> = "postStart",
        pre_stop: Option<Box<Hook>> = "preStop",
    }

    pub(crate) Hook {
        exec: Option<ExecAction> = "exec",
        http_get: Option<NetworkAction> = "httpGet",
        sleep: Option<SleepAction> = "sleep",
    }

    pub(crate) Probe {
        exec: Option<ExecAction> = "exec",
        http_get: Option<NetworkAction> = "httpGet",
        tcp_socket: Option<NetworkAction> = "tcpSocket",
        grpc: Option<NetworkAction> = "grpc",
        initial_delay_seconds: i64 = "initialDelaySeconds",
        timeout_seconds: i64 = "timeoutSeconds",
        period_seconds: Option<i64> = "periodSeconds",
        success_threshold: i32 = "successThreshold",
        failure_threshold: Option<i32> = "failureThreshold",
        termination_grace_period_seconds: Option<i64> = "terminationGracePeriodSeconds",
    }

    pub(crate) ExecAction {
        command: Vec<String> = "command",
    }

    /// The union of the HTTP, TCP and gRPC actions.
    pub(crate) NetworkAction {
        host: String = "host",
        port: IntOrString = "port",
        scheme: String = "scheme",
        path: String = "path",
        http_headers: Vec<NamedValue> = "httpHeaders",
        service: String = "service",
    }

    pub(crate) SleepAction {
        seconds: i64 = "seconds",
    }
}

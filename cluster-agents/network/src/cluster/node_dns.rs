//! How the Service `kube-dns` leads to the DNS server in each node's own process, which is no pod.

use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_kubernetes_types::core::Service;

/// The port of the server on the node's internal addresses. Port 53 stays free for a resolver of the host.
pub const PORT: u16 = 10053;

/// The port of the Service.
pub const SERVICE_PORT: u16 = 53;

/// The names and protocols of the Service's ports.
pub const SERVICE_PORTS: [(&str, &str); 2] = [("dns", "UDP"), ("dns-tcp", "TCP")];

/// The namespace of the Service.
pub const NAMESPACE: &str = "kube-system";

/// The name of the Service, and the value of [`LABEL`].
pub const NAME: &str = "kube-dns";

/// The label by which NetworkPolicies usually select DNS pods.
pub const LABEL: &str = "k8s-app";

/// The annotation that asks for the node's own server, with the value `true`.
pub const ANNOTATION: &str = "kstore.io/node-dns";

/// Whether a Service leads to the node's own server. With a selector, as for CoreDNS, it is an ordinary Service.
pub(crate) fn is_served_by_node(service: &Service) -> bool {
    (service.namespace(), service.name()) == (NAMESPACE, NAME)
        && service.annotation(ANNOTATION) == Some("true")
        && service.spec.as_ref().is_some_and(|spec| spec.selector.is_none())
}

//! What all machines of a cluster agree on, and the config maps `kubeadm-config` and `kubelet-config` that publish it.

use std::net::Ipv4Addr;

use clap::Args;
use http::uri::Authority;
use kstore_kubernetes_client::Client;
use kstore_kubernetes_types::cidr::Cidr;
use kstore_objects::schema::yaml;
use serde_json::{Value, json};

use super::api;
use crate::version::KUBERNETES;

/// The place of the DNS service among the addresses of services.
const DNS_SERVICE: u32 = 10;

#[derive(Debug, Clone, PartialEq, Eq, Args)]
pub(super) struct ClusterConfiguration {
    /// the addresses of pods
    #[arg(long, value_name = "CIDR", default_value = crate::node::POD_RANGE, value_parser = ranges)]
    pub(super) pod_network_cidr: String,
    /// the addresses of services
    #[arg(long, value_name = "CIDR", default_value = "10.96.0.0/12", value_parser = ranges)]
    pub(super) service_cidr: String,
    /// a name or load balancer for all control planes; nodes need none
    #[arg(long, value_name = "HOST[:PORT]")]
    pub(super) control_plane_endpoint: Option<Authority>,
    /// more names and addresses in the API servers' certificates
    #[arg(long, value_name = "NAME,...", value_delimiter = ',')]
    pub(super) apiserver_cert_extra_sans: Vec<String>,
}

impl ClusterConfiguration {
    pub(super) async fn download(client: &Client) -> Result<Self, String> {
        let map =
            api::get(client, "/api/v1/namespaces/kube-system/configmaps/kubeadm-config").await?;
        Self::parse(api::text(&map["data"]["ClusterConfiguration"]))
    }

    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let (file, _) = yaml::parse(text.as_bytes())?;
        let names = api::items(&file["apiServer"]["certSANs"]);
        Ok(Self {
            pod_network_cidr: ranges(api::text(&file["networking"]["podSubnet"]))?,
            service_cidr: ranges(api::text(&file["networking"]["serviceSubnet"]))?,
            control_plane_endpoint: api::text(&file["controlPlaneEndpoint"]).parse().ok(),
            apiserver_cert_extra_sans: names
                .iter()
                .map(|name| api::text(name).to_owned())
                .collect(),
        })
    }

    /// The subnets have no quotes: network add-ons find them by regular expressions.
    pub(super) fn to_yaml(&self) -> String {
        let Self { pod_network_cidr, service_cidr, .. } = self;
        let names = json!(self.apiserver_cert_extra_sans);
        let endpoint = json!(self.control_plane_endpoint.as_ref().map_or("", Authority::as_str));
        format!(
            "\
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
apiServer:
  certSANs: {names}
clusterName: kubernetes
controlPlaneEndpoint: {endpoint}
encryptionAlgorithm: ECDSA-P256
kubernetesVersion: {KUBERNETES}
networking:
  dnsDomain: cluster.local
  podSubnet: {pod_network_cidr}
  serviceSubnet: {service_cidr}
"
        )
    }

    /// The address at this place in the range of services.
    pub(super) fn service_address(&self, place: u32) -> Result<Ipv4Addr, String> {
        let base = self.service_cidr.split('/').next().and_then(|base| base.parse().ok());
        let base: Ipv4Addr = base.ok_or("the range of services must be IPv4")?;
        Ok(u32::from(base).wrapping_add(place).into())
    }

    /// `kubelet-config` is for upstream's kubelets; kstore's does not read it.
    pub(super) fn config_maps(&self) -> Result<[Value; 2], String> {
        let dns = self.service_address(DNS_SERVICE)?;
        let kubelet = format!(
            "\
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication:
  anonymous:
    enabled: false
  webhook:
    enabled: true
  x509:
    clientCAFile: /etc/kubernetes/pki/ca.crt
authorization:
  mode: Webhook
clusterDNS:
- {dns}
clusterDomain: cluster.local
rotateCertificates: true
staticPodPath: /etc/kubernetes/manifests
"
        );
        Ok([
            config_map("kube-system", "kubeadm-config", "ClusterConfiguration", &self.to_yaml()),
            config_map("kube-system", "kubelet-config", "kubelet", &kubelet),
        ])
    }
}

/// A config map with one key.
pub(super) fn config_map(namespace: &str, name: &str, key: &str, text: &str) -> Value {
    json!({
        "apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"namespace": namespace, "name": name},
        "data": {key: text},
    })
}

/// Checks address ranges with commas between them.
fn ranges(text: &str) -> Result<String, String> {
    match text.split(',').find(|range| range.parse::<Cidr>().is_err()) {
        Some(wrong) => Err(format!("{wrong:?} is not a CIDR")),
        None => Ok(text.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_joining_machine_reads_what_init_has_published() {
        let published = ClusterConfiguration {
            pod_network_cidr: "10.1.0.0/16,fd00::/56".to_owned(),
            service_cidr: "10.2.0.0/16".to_owned(),
            control_plane_endpoint: "api.example:443".parse().ok(),
            apiserver_cert_extra_sans: vec!["*.example".to_owned()],
        };
        assert_eq!(ClusterConfiguration::parse(&published.to_yaml()), Ok(published));
    }
}

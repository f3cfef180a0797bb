//! Services together with their EndpointSlices.

use std::collections::BTreeSet;
use std::net::IpAddr;

use kstore_agent_machinery::world::kinds::{Key, Watched as _};
use kstore_kubernetes_client::Client;
use kstore_kubernetes_types::core::{Service, ServiceSpec};
use kstore_kubernetes_types::discovery::EndpointSlice;

use super::{Mirror, parse_valid};

const SERVICE_NAME_LABEL: &str = "kubernetes.io/service-name";

/// One Service and its slices.
#[derive(Debug)]
pub struct ServiceView<'a> {
    /// The Service.
    pub service: &'a Service,
    /// Its spec.
    pub spec: &'a ServiceSpec,
    /// Its slices of IP addresses, by name.
    pub slices: Vec<&'a EndpointSlice>,
}

impl ServiceView<'_> {
    /// Empty for headless and `ExternalName` Services.
    #[must_use]
    pub fn cluster_ips(&self) -> Vec<IpAddr> {
        parse_valid(self.spec.cluster_ips.as_deref())
    }
}

/// Follows all Services and EndpointSlices.
#[derive(Debug)]
pub struct ServiceWatch {
    services: Mirror<Service>,
    slices: Mirror<EndpointSlice>,
    /// The key of a Service and the name of one of its slices.
    slice_names: BTreeSet<(Key, String)>,
}

impl ServiceWatch {
    /// Waits until both kinds have been listed.
    pub async fn start(client: &Client) -> Self {
        let services = Mirror::start(client, None, Some).await;
        let slices: Mirror<EndpointSlice> = Mirror::start(client, None, Some).await;
        let slice_names = slices.values.values().filter_map(|slice| index_entry(slice)).collect();
        Self { services, slices, slice_names }
    }

    /// The keys of all Services.
    #[must_use]
    pub fn keys(&self) -> BTreeSet<Key> {
        self.services.values.keys().cloned().collect()
    }

    /// The Service of a key.
    #[must_use]
    pub fn find(&self, key: &Key) -> Option<ServiceView<'_>> {
        let service = self.services.values.get(key)?;
        let names = self.slice_names.range((key.clone(), String::new())..);
        let slices = names
            .take_while(|(service, _)| service == key)
            .filter_map(|(_, name)| self.slices.values.get(&Key::new(&key.namespace, name)))
            .map(AsRef::as_ref)
            .collect();
        Some(ServiceView { service, spec: service.spec.as_ref()?, slices })
    }

    /// Waits for changes, and returns the keys of the Services that they concern. Cancel-safe.
    pub async fn changed(&mut self) -> BTreeSet<Key> {
        let (services, slices) = tokio::select! {
            services = self.services.changed() => (services, self.slices.catch_up()),
            slices = self.slices.changed() => (self.services.catch_up(), slices),
        };
        let mut keys: BTreeSet<Key> = services.into_iter().map(|(key, _)| key).collect();
        for (key, previous) in slices {
            if let Some(entry) = previous.as_deref().and_then(index_entry) {
                self.slice_names.remove(&entry);
                keys.insert(entry.0);
            }
            if let Some(entry) = self.slices.values.get(&key).and_then(|slice| index_entry(slice)) {
                keys.insert(entry.0.clone());
                self.slice_names.insert(entry);
            }
        }
        keys
    }
}

/// Slices of type `FQDN` are left out: `127.0.0.1` passes their validation.
fn index_entry(slice: &EndpointSlice) -> Option<(Key, String)> {
    let service = slice.label(SERVICE_NAME_LABEL).filter(|_| slice.address_type != "FQDN")?;
    Some((Key::new(slice.namespace(), service), slice.name().to_owned()))
}

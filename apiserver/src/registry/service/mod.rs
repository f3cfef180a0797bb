//! Cluster IPs and node ports of services: each is a key, so that two services never have the same.
//!
//! ```text
//!   /registry/kstore.io/clusterips/10.96.0.10     "default/web"
//!   /registry/ipaddresses/10.96.0.10              an IPAddress, which users see and may delete
//!   /registry/kstore.io/nodeports/30080           "default/web"
//! ```
//!
//! The keys are written and deleted in the same write as the service, guarded by being absent or
//! its own: there is no bitmap that could differ from the services, and nothing to repair.

mod allocate;
mod families;
mod ranges;

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

use bytes::Bytes;
use kstore_kinds::Kind;
use kstore_objects::field::{FieldErrors, Path};
use kstore_objects::object::{self, Object, objects};
use kstore_objects::schema::proto::name_kind;
use serde_json::{Value, json};

use super::create::invalid_if;
use super::{Call, Registry, failure, metadata, object_of, stored};
use crate::auth::lookup::Answer;
use crate::storage::{Freshness, Guarded, Stored};

pub(crate) use ranges::ServiceNetwork;

/// The ports that nodes open for services.
const NODE_PORTS: std::ops::Range<u32> = 30_000..32_768;

const HEALTH_PORT: [&str; 2] = ["spec", "healthCheckNodePort"];

/// Something that only one service may have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Claim {
    ClusterIp(IpAddr),
    NodePort(u32),
}

impl Claim {
    fn all_of(service: &Object) -> BTreeSet<Self> {
        let ips = object::list(service, &["spec", "clusterIPs"]).iter().filter_map(Value::as_str);
        let ips = ips.filter_map(|ip| ip.parse().ok()).map(Self::ClusterIp);
        let ports =
            objects(service, &["spec", "ports"]).filter_map(|it| port_at(it, &["nodePort"]));
        ips.chain(ports.chain(port_at(service, &HEALTH_PORT)).map(Self::NodePort)).collect()
    }

    fn key(self) -> Bytes {
        match self {
            Self::ClusterIp(ip) => format!("/registry/kstore.io/clusterips/{ip}").into(),
            Self::NodePort(port) => format!("/registry/kstore.io/nodeports/{port}").into(),
        }
    }
}

impl Registry {
    /// Reserves what a service needs and does not have, and lets go of what it needs no more.
    pub(super) async fn reserve(
        &self,
        call: &Call<'_>,
        new: &mut Object,
        old: Option<&Object>,
    ) -> Answer<Vec<Guarded>> {
        if !call.kind.has_addresses {
            return Ok(Vec::new());
        }
        self.allocate(call.kind, new, old).await?;
        let (before, after) = (old.map(Claim::all_of).unwrap_or_default(), Claim::all_of(new));
        let mut writes = Vec::new();
        for claim in after.difference(&before) {
            invalid_if(call.kind, new, &self.objections(*claim, new).await?)?;
            writes.extend(self.writes_to_take(*claim, call.namespace, object::name(new))?);
        }
        for claim in before.difference(&after) {
            writes.extend(self.writes_to_free(*claim, call.namespace, object::name(new)).await?);
        }
        Ok(writes)
    }

    /// What goes together with a service.
    pub(super) async fn release(&self, call: &Call<'_>, old: &Object) -> Answer<Vec<Guarded>> {
        let mut writes = Vec::new();
        if call.kind.has_addresses {
            for claim in Claim::all_of(old) {
                writes.extend(self.writes_to_free(claim, call.namespace, object::name(old)).await?);
            }
        }
        Ok(writes)
    }

    fn writes_to_take(&self, claim: Claim, namespace: &str, name: &str) -> Answer<Vec<Guarded>> {
        let create = |key, value| Guarded { key, expected: 0, value: Some(value), lease: 0 };
        let mut writes = vec![create(claim.key(), format!("{namespace}/{name}").into())];
        if let (Claim::ClusterIp(ip), Some((kind, key))) = (claim, self.ip_address_key(claim)) {
            let labels = json!({
                "ipaddress.kubernetes.io/ip-family": ranges::family_of(ip),
                "ipaddress.kubernetes.io/managed-by": "ipallocator.k8s.io",
            });
            let mut address = Object::new();
            name_kind(&mut address, &kind.api_version(), &kind.kind);
            object::set(&mut address, &["metadata"], json!({"name": ip, "labels": labels}));
            object::set(&mut address, &["spec", "parentRef"], parent_ref(namespace, name));
            metadata::fill_new(&mut address, &kind, self.now(), self.uuid());
            writes.push(create(key, stored::encode(&address)?));
        }
        Ok(writes)
    }

    /// Deletes those keys of a claim that are the service's.
    async fn writes_to_free(
        &self,
        claim: Claim,
        namespace: &str,
        name: &str,
    ) -> Answer<Vec<Guarded>> {
        let owner = format!("{namespace}/{name}");
        let mut own =
            Vec::from_iter(self.latest(claim.key()).await?.filter(|it| it.value == owner));
        if let Some((kind, key)) = self.ip_address_key(claim)
            && let Some(stored) = self.latest(key).await?
        {
            let address = object_of(&kind, &stored.value, stored.mod_revision)?;
            let parent = |member| object::text(&address, &["spec", "parentRef", member]);
            if ["group", "resource", "namespace", "name"].map(parent)
                == ["", "services", namespace, name]
            {
                own.push(stored);
            }
        }
        let delete =
            |it: Stored| Guarded { key: it.key, expected: it.mod_revision, value: None, lease: 0 };
        Ok(own.into_iter().map(delete).collect())
    }

    /// Why a service cannot have what it names: it is out of range, or another's.
    async fn objections(&self, claim: Claim, service: &Object) -> Answer<FieldErrors> {
        let mut errors = FieldErrors::default();
        let why = match claim {
            Claim::ClusterIp(ip) if !self.network.contains(ip) => {
                format!(
                    "failed to allocate IP {ip}: the provided network does not match the current range"
                )
            }
            Claim::NodePort(port) if !NODE_PORTS.contains(&port) => format!(
                "provided port is not in the valid range. The range of valid ports is {}-{}",
                NODE_PORTS.start,
                NODE_PORTS.end - 1
            ),
            _ if !self.is_taken(claim).await? => return Ok(errors),
            Claim::ClusterIp(ip) => {
                format!("failed to allocate IP {ip}: provided IP is already allocated")
            }
            Claim::NodePort(_) => "provided port is already allocated".to_owned(),
        };
        match claim {
            Claim::ClusterIp(_) => {
                let ips = object::list(service, &["spec", "clusterIPs"]);
                errors.invalid(&Path::new("spec.clusterIPs"), ips, why);
            }
            Claim::NodePort(port) => errors.invalid(&port_path(service, port), port, why),
        }
        Ok(errors)
    }

    async fn is_taken(&self, claim: Claim) -> Answer<bool> {
        let address_key = self.ip_address_key(claim).map(|(_, key)| key);
        for key in [claim.key()].into_iter().chain(address_key) {
            if self.latest(key).await?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Kind and key of the IPAddress of a cluster IP, if IPAddresses are served.
    fn ip_address_key(&self, claim: Claim) -> Option<(Arc<Kind>, Bytes)> {
        let Claim::ClusterIp(ip) = claim else { return None };
        let catalogue = self.catalogue();
        let kind = catalogue.preferred("networking.k8s.io", "ipaddresses")?;
        Some((Arc::clone(kind), stored::key(kind, "", &ip.to_string())))
    }

    async fn latest(&self, key: Bytes) -> Answer<Option<Stored>> {
        Ok(self.storage.get(key, Freshness::Latest).await.map_err(failure)?.stored)
    }

    /// Five random letters, for names.
    pub(crate) fn suffix(&self) -> String {
        metadata::suffix(&*self.random)
    }
}

fn parent_ref(namespace: &str, name: &str) -> Value {
    json!({"resource": "services", "namespace": namespace, "name": name})
}

/// The port at a path, unless it is left out or no port.
fn port_at(object: &Object, path: &[&str]) -> Option<u32> {
    u16::try_from(object::number(object, path)?).ok().filter(|port| *port != 0).map(u32::from)
}

/// Where a service names a node port.
fn port_path(service: &Object, port: u32) -> Path {
    match objects(service, &["spec", "ports"])
        .position(|it| port_at(it, &["nodePort"]) == Some(port))
    {
        Some(index) => Path::new("spec.ports").index(index).child("nodePort"),
        None => Path::new(HEALTH_PORT.join(".")),
    }
}

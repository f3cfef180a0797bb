//! The kinds of object that agents watch: one list at the end makes [`Kind`], [`Object`] and [`Tables`].
//!
//! Of config maps, secrets and leases agents need only a few, so each such part is a kind of its own, with a field
//! selector. What is not listed here is known by its metadata only.

use std::any::Any;
use std::sync::Arc;

use kstore_kubernetes_types::meta::ObjectMeta;
use kstore_kubernetes_types::{
    admission, apps, autoscaling, batch, certificates, coordination, core, discovery, gated, json,
    networking, policy, rbac, resource, storage,
};

pub(crate) use super::resource::segment;
pub use super::resource::{Key, Resource, Scope, Watched, controller_reference, version_of};
use super::table::{Rows, Table};

impl Kind {
    /// The kinds that hold objects of a resource.
    pub fn of(resource: &Resource) -> impl Iterator<Item = Self> {
        Self::ALL.iter().copied().filter(|kind| kind.resource().is_of_kind(resource))
    }

    /// Whether it holds all objects of its resource.
    #[must_use]
    pub fn is_whole(self) -> bool {
        self.selector().is_none()
    }

    /// Whether an object, given as JSON, meets the field selector.
    fn selects(self, text: &str) -> bool {
        let Some((path, wanted)) = self.selector().and_then(|field| field.split_once('=')) else {
            return true;
        };
        let value = path.split('.').try_fold(text, |text, name| {
            Some(json::fields(text).ok()?.into_iter().find(|field| field.0 == name)?.1)
        });
        value.is_some_and(|value| value.trim_matches('"') == wanted)
    }
}

impl Object {
    /// Reads an object of a resource; `None` if it is of no watched kind.
    #[must_use]
    pub fn parse(resource: &Resource, text: &str) -> Option<Self> {
        let object = Kind::of(resource).find(|kind| kind.selects(text))?.read(text).ok();
        // A `Status` can be read as anything, but has no name.
        object.filter(|object| object.meta().name.is_some())
    }

    /// The object with its type, if that is `K`.
    #[must_use]
    pub fn downcast<K: Watched>(&self) -> Option<&Arc<K>> {
        self.as_any().downcast_ref()
    }

    /// Its uid.
    #[must_use]
    pub fn uid(&self) -> &str {
        self.meta().uid.as_deref().unwrap_or_default()
    }
}

/// `Kind(type) in table, Scope where "selector";` with the scope at the first mention of a type only.
macro_rules! kinds {
    ($($kind:ident($type:ty) in $table:ident $(, $scope:ident)? $(where $selector:literal)?;)*) => {
        /// A kind that is watched.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Kind { $(#[doc = stringify!($type)] $kind),* }

        /// One object of any watched kind.
        #[derive(Clone, Debug)]
        pub enum Object { $(#[doc = stringify!($type)] $kind(Arc<$type>)),* }

        /// All objects that are known, by kind.
        #[derive(Debug, Default)]
        pub struct Tables { $(#[doc = stringify!($type)] pub $table: Table<$type>),* }

        $($(impl Watched for $type { const SCOPE: Scope = Scope::$scope; })?)*

        impl Object {
            /// Its kind.
            pub fn kind(&self) -> Kind {
                match self { $(Self::$kind(_) => Kind::$kind),* }
            }

            /// Its metadata.
            pub fn meta(&self) -> &ObjectMeta {
                match self { $(Self::$kind(object) => &object.metadata),* }
            }

            /// All of it as JSON.
            pub fn text(&self) -> String {
                match self { $(Self::$kind(object) => json::text(&**object)),* }
            }

            fn as_any(&self) -> &dyn Any {
                match self { $(Self::$kind(object) => object),* }
            }
        }

        impl Kind {
            /// All kinds.
            pub const ALL: &'static [Self] = &[$(Self::$kind),*];

            /// The resource of its objects.
            pub fn resource(self) -> Resource {
                match self { $(Self::$kind => <$type>::resource()),* }
            }

            pub(crate) fn selector(self) -> Option<&'static str> {
                match self { $($(Self::$kind => Some($selector),)?)* _ => None }
            }

            pub(crate) fn read(self, text: &str) -> Result<Object, json::Mismatch> {
                Ok(match self { $(Self::$kind => Object::$kind(shared(text)?)),* })
            }
        }

        impl Tables {
            /// The table of a kind, without its type.
            pub fn rows(&self, kind: Kind) -> &Rows {
                match kind { $(Kind::$kind => &self.$table.rows),* }
            }

            pub(super) fn rows_mut(&mut self, kind: Kind) -> &mut Rows {
                match kind { $(Kind::$kind => &mut self.$table.rows),* }
            }
        }
    };
}

fn shared<K: Watched>(text: &str) -> Result<Arc<K>, json::Mismatch> {
    json::parse(text).map(Arc::new)
}

kinds! {
    Pod(core::Pod) in pods, Namespaced;
    Node(core::Node) in nodes, Cluster;
    Namespace(core::Namespace) in namespaces, Cluster;
    Service(core::Service) in services, Namespaced;
    Endpoints(core::Endpoints) in endpoints, Namespaced;
    ServiceAccount(core::ServiceAccount) in service_accounts, Namespaced;
    ReplicationController(core::ReplicationController) in replication_controllers, Namespaced;
    ResourceQuota(core::ResourceQuota) in quotas, Namespaced;
    PersistentVolumeClaim(core::PersistentVolumeClaim) in claims, Namespaced;
    PersistentVolume(core::PersistentVolume) in volumes, Cluster;
    Deployment(apps::Deployment) in deployments, Namespaced;
    ReplicaSet(apps::ReplicaSet) in replica_sets, Namespaced;
    StatefulSet(apps::StatefulSet) in stateful_sets, Namespaced;
    DaemonSet(apps::DaemonSet) in daemon_sets, Namespaced;
    ControllerRevision(apps::ControllerRevision) in revisions, Namespaced;
    Job(batch::Job) in jobs, Namespaced;
    CronJob(batch::CronJob) in cron_jobs, Namespaced;
    HorizontalPodAutoscaler(autoscaling::HorizontalPodAutoscaler) in autoscalers, Namespaced;
    PodDisruptionBudget(policy::PodDisruptionBudget) in disruption_budgets, Namespaced;
    EndpointSlice(discovery::EndpointSlice) in endpoint_slices, Namespaced;
    ServiceCIDR(networking::ServiceCIDR) in service_cidrs, Cluster;
    IPAddress(networking::IPAddress) in ip_addresses, Cluster;
    CertificateSigningRequest(certificates::CertificateSigningRequest) in signing_requests, Cluster;
    ClusterRole(rbac::ClusterRole) in cluster_roles, Cluster;
    ValidatingAdmissionPolicy(admission::ValidatingAdmissionPolicy) in validating_policies, Cluster;
    StorageClass(storage::StorageClass) in storage_classes, Cluster;
    VolumeAttributesClass(storage::VolumeAttributesClass) in attribute_classes, Cluster;
    VolumeAttachment(storage::VolumeAttachment) in volume_attachments, Cluster;
    CSIDriver(storage::CSIDriver) in csi_drivers, Cluster;
    CSINode(storage::CSINode) in csi_nodes, Cluster;
    CSIStorageCapacity(storage::CSIStorageCapacity) in storage_capacities, Namespaced;
    ResourceSlice(resource::ResourceSlice) in resource_slices, Cluster;
    DeviceClass(resource::DeviceClass) in device_classes, Cluster;
    ResourceClaim(resource::ResourceClaim) in resource_claims, Namespaced;
    ResourceClaimTemplate(resource::ResourceClaimTemplate) in claim_templates, Namespaced;
    PodCertificateRequest(gated::PodCertificateRequest) in pod_certificate_requests, Namespaced;
    ClusterTrustBundle(gated::ClusterTrustBundle) in trust_bundles, Cluster;
    PodGroup(gated::PodGroup) in pod_groups, Namespaced;
    StorageVersion(gated::StorageVersion) in storage_versions, Cluster;
    ResourcePoolStatusRequest(gated::ResourcePoolStatusRequest) in pool_status_requests, Cluster;
    StorageVersionMigration(gated::StorageVersionMigration) in migrations, Cluster;
    RootCa(core::ConfigMap) in root_cas, Namespaced where "metadata.name=kube-root-ca.crt";
    ClusterInfo(core::ConfigMap) in cluster_infos where "metadata.name=cluster-info";
    TokenTracking(core::ConfigMap) in token_trackings
        where "metadata.name=kube-apiserver-legacy-service-account-token-tracking";
    AccountToken(core::Secret) in account_tokens, Namespaced
        where "type=kubernetes.io/service-account-token";
    BootstrapToken(core::Secret) in bootstrap_tokens where "type=bootstrap.kubernetes.io/token";
    Lease(coordination::Lease) in leases, Namespaced where "metadata.namespace=kube-node-lease";
    SystemLease(coordination::Lease) in system_leases where "metadata.namespace=kube-system";
}

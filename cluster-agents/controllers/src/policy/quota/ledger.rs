//! What the objects of a namespace use of one quota: counted once, then kept up with each change.
//!
//! What one object uses is admission's knowledge (`kstore_objects::quota`), so that the two cannot disagree.

use jiff::Timestamp;
use kstore_agent_machinery::world::kinds::{self, Kind, Watched};
use kstore_agent_machinery::world::{Change, Table, World};
use kstore_kubernetes_types::core::ResourceQuota;
use kstore_kubernetes_types::json;
use kstore_kubernetes_types::resource::ResourceClaim;
use kstore_objects::amounts::{Amounts, add, amounts, count, growth, only};
use kstore_objects::object::{self, Object};
use kstore_objects::quota::{
    Counted, DEVICE_CLASS_RESOURCE, DEVICES_OF_CLASS, counted_resources, is_extended_request,
};
use kstore_objects::status::Resource;

/// The kinds whose objects count for more than their number. Those of others are counted by their metadata.
pub(super) const EVALUATED: [Kind; 4] =
    [Kind::Pod, Kind::Service, Kind::PersistentVolumeClaim, Kind::ResourceClaim];

/// Marks the claim that the scheduler has made for the extended resources of a pod.
const FOR_EXTENDED_RESOURCES: &str = "resource.kubernetes.io/extended-resource-claim";

pub(super) fn tree(object: &impl Watched) -> Object {
    serde_json::from_str(&json::text(object)).unwrap_or_default()
}

pub(super) struct Ledger {
    /// Changes are evaluated as of this time too, so that an object gives back what it was charged.
    pub(super) counted_at: Timestamp,
    quota: Object,
    hard: Amounts,
    /// The sum over the objects of the evaluated kinds.
    evaluated: Amounts,
    /// The devices of resource claims, under the names of extended resources.
    extended: Amounts,
}

impl Ledger {
    pub(super) fn count(world: &World, quota: &ResourceQuota, now: Timestamp) -> Self {
        let quota = tree(quota);
        let hard = amounts(&quota, &["spec", "hard"]);
        let (evaluated, extended) = Default::default();
        let mut ledger = Self { counted_at: now, quota, hard, evaluated, extended };
        ledger.add_all(&world.tables.pods);
        ledger.add_all(&world.tables.services);
        ledger.add_all(&world.tables.claims);
        ledger.add_all(&world.tables.resource_claims);
        ledger.extended = ledger.extended_resources(world);
        ledger
    }

    fn add_all<K: Watched>(&mut self, table: &Table<K>) {
        let counted = self.counted(K::GROUP, K::PLURAL);
        let limited = counted.of_hard(&self.hard);
        if limited.is_empty() {
            return;
        }
        let mut sum = limited.into_keys().map(|name| (name, count(0))).collect();
        for object in table.within(self.namespace()) {
            add(&mut sum, &self.charge(counted, &tree(&**object)));
        }
        add(&mut self.evaluated, &sum);
    }

    /// Takes in a change in the quota's namespace.
    pub(super) fn follow(&mut self, world: &World, change: &Change) {
        let kind = change.either().map(kinds::Object::kind).filter(|it| EVALUATED.contains(it));
        let (Some(kind), Change::Object { old, new }) = (kind, change) else { return };
        if kind == Kind::ResourceClaim {
            self.extended = self.extended_resources(world);
        }
        let resource = kind.resource();
        let counted = self.counted(&resource.group, &resource.plural);
        if counted.of_hard(&self.hard).is_empty() {
            return;
        }
        let [old, new] = [old, new].map(|side| {
            let fields =
                side.as_ref().map(|it| serde_json::from_str(&it.text()).unwrap_or_default());
            fields.map(|fields| self.charge(counted, &fields)).unwrap_or_default()
        });
        self.evaluated = growth(&self.evaluated, &old);
        add(&mut self.evaluated, &new);
    }

    /// The usage of every limit that can be counted.
    pub(super) fn usage(&self, world: &World) -> Amounts {
        let mut usage = self.evaluated.clone();
        add(&mut usage, &self.extended);
        for (group, plural) in counted_resources(&self.hard) {
            let Some(number) = world.graph.count(&group, &plural, self.namespace()) else {
                continue;
            };
            let counted = self.counted(&group, &plural);
            let number = if counted.is_in_scopes(&self.quota, &Object::new()) { number } else { 0 };
            for name in counted.of_hard(&self.hard).into_keys() {
                usage.entry(name).or_insert(count(number));
            }
        }
        usage
    }

    pub(super) fn awaits_discovery(&self, world: &World) -> bool {
        let mut resources = counted_resources(&self.hard).into_iter();
        resources.any(|(group, plural)| world.graph.count(&group, &plural, "").is_none())
    }

    fn namespace(&self) -> &str {
        object::namespace(&self.quota)
    }

    fn counted<'a>(&self, group: &'a str, name: &'a str) -> Counted<'a> {
        Counted { resource: Resource { group, name }, now: self.counted_at.as_second() }
    }

    fn charge(&self, counted: Counted<'_>, object: &Object) -> Amounts {
        let is_in_scopes = counted.is_in_scopes(&self.quota, object);
        only(&counted.usage(object), |name| is_in_scopes && self.hard.contains_key(name))
    }

    /// Devices of a class that backs an extended resource count as that resource, unless a pod is charged for them.
    fn extended_resources(&self, world: &World) -> Amounts {
        let mut sum = Amounts::new();
        let counted = self.counted("resource.k8s.io", "resourceclaims");
        let is_limited = self.hard.keys().any(|name| is_extended_request(name));
        if !is_limited || !counted.is_in_scopes(&self.quota, &Object::new()) {
            return sum;
        }
        for claim in world.tables.resource_claims.within(self.namespace()) {
            let devices = counted.usage(&tree(&**claim)).into_iter().flat_map(|(name, number)| {
                let names = extended_names(world, &name).into_iter().flatten();
                names.map(move |name| (name, number.clone()))
            });
            let charged = self.charged_to_pod(world, claim).unwrap_or_default();
            add(&mut sum, &growth(&devices.collect(), &charged));
        }
        only(&sum, |name| self.hard.contains_key(name))
    }

    /// What the pod uses for whose extended resources this is the oldest claim.
    fn charged_to_pod(&self, world: &World, claim: &ResourceClaim) -> Option<Amounts> {
        let pod = world.tables.pods.named(claim.namespace(), &claim.controller()?.name)?;
        let marked = world.tables.resource_claims.owned_by(&**pod).filter(|claim| {
            claim
                .metadata
                .annotations
                .as_ref()
                .is_some_and(|it| it.contains_key(FOR_EXTENDED_RESOURCES))
        });
        let oldest = marked.min_by_key(|claim| &claim.metadata.creation_timestamp)?;
        (oldest.uid() == claim.uid()).then(|| self.counted("", "pods").usage(&tree(&**pod)))
    }
}

/// The two other names under which a quota can limit the devices of a class.
fn extended_names(world: &World, devices: &str) -> Option<[String; 2]> {
    let class = devices.strip_suffix(DEVICES_OF_CLASS)?;
    let resource =
        world.tables.device_classes.named("", class)?.spec.extended_resource_name.as_ref()?;
    Some([format!("requests.{resource}"), format!("requests.{DEVICE_CLASS_RESOURCE}{class}")])
}

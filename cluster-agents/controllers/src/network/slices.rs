//! Packs endpoints into EndpointSlices with few writes, because every write goes to every node.
//!
//! An endpoint stays in its slice. New ones go into slices that change anyway, then into new slices; a remainder goes
//! into the fullest slice that can take all of it. A slice that is no longer needed is reused before one is created.
//!
//! Invariant: the endpoints of a slice have one address type and the same ports.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use kstore_agent_machinery::Keys;
use kstore_agent_machinery::action::Action;
use kstore_agent_machinery::objects::labels::Labels;
use kstore_agent_machinery::world::index::Index;
use kstore_agent_machinery::world::kinds::{Key, Kind, Object, Watched, controller_reference};
use kstore_agent_machinery::world::{Change, World};
use kstore_kubernetes_types::core::EndpointAddress;
use kstore_kubernetes_types::discovery::{
    Endpoint, EndpointConditions, EndpointPort, EndpointSlice,
};
use kstore_kubernetes_types::meta::ObjectMeta;

use super::subsets::{Port, Ports};

const SERVICE_NAME: &str = "kubernetes.io/service-name";
const MANAGED_BY: &str = "endpointslice.kubernetes.io/managed-by";

/// Slices that one decision writes; their changes bring the next one. Each has a copy of its owner's labels.
pub(super) const WRITES_MOST: usize = 100;

pub(super) static BY_SERVICE: Index<EndpointSlice> = Index {
    name: "slices by service",
    kind: Kind::EndpointSlice,
    entries: |slice| service_of(slice).iter().map(Key::to_string).collect(),
};

fn service_of(slice: &EndpointSlice) -> Option<Key> {
    Some(Key::new(slice.namespace(), slice.label(SERVICE_NAME)?))
}

/// Names the service of a changed slice of this manager.
pub(super) fn keys(manager: &str, change: &Change, out: &mut Keys) {
    let slices = change.sides().filter_map(Object::downcast::<EndpointSlice>);
    out.extend(
        slices
            .filter(|slice| slice.label(MANAGED_BY) == Some(manager))
            .filter_map(|slice| service_of(slice)),
    );
}

/// The slices that a manager has for a service, without those that are being deleted.
pub(super) fn existing<'a>(
    world: &'a World,
    manager: &str,
    service: &Key,
) -> Vec<&'a EndpointSlice> {
    let slices = world.indexed(&BY_SERVICE, &service.to_string()).map(|slice| &**slice);
    slices
        .filter(|slice| slice.label(MANAGED_BY) == Some(manager) && !slice.is_deleting())
        .collect()
}

/// The metadata of a new slice of a Service or of an Endpoints object.
pub(super) fn template(owner: &impl Watched, manager: &str, mut labels: Labels) -> ObjectMeta {
    labels.insert(SERVICE_NAME.to_owned(), owner.name().to_owned());
    labels.insert(MANAGED_BY.to_owned(), manager.to_owned());
    ObjectMeta {
        generate_name: Some(format!("{}-", owner.name())),
        namespace: Some(owner.namespace().to_owned()),
        labels: Some(labels),
        owner_references: Some(vec![controller_reference(owner)]),
        ..ObjectMeta::default()
    }
}

pub(super) fn endpoint(address: EndpointAddress, conditions: EndpointConditions) -> Endpoint {
    Endpoint {
        addresses: vec![address.ip],
        conditions: Some(conditions),
        hostname: address.hostname,
        node_name: address.node_name,
        target_ref: address.target_ref,
        ..Endpoint::default()
    }
}

/// An address type and ports.
type Shape<'a> = (&'a str, Ports<'a>);

/// The endpoints that slices should hold. A shape without endpoints gets one empty slice.
pub(super) type Wanted<'a> = BTreeMap<Shape<'a>, Vec<Endpoint>>;

fn shape(slice: &EndpointSlice) -> Shape<'_> {
    let ports = slice.ports.iter().flatten();
    let ports = ports.map(|port| {
        Port::new(&port.name, port.port.unwrap_or_default(), &port.protocol, &port.app_protocol)
    });
    (&slice.address_type, ports.collect())
}

/// The content that a slice will have.
struct Draft<'a> {
    existing: Option<&'a EndpointSlice>,
    endpoints: Vec<&'a Endpoint>,
}

impl Draft<'_> {
    fn is_unchanged(&self) -> bool {
        self.existing.is_some_and(|slice| {
            slice.endpoints.iter().flatten().eq(self.endpoints.iter().copied())
        })
    }
}

/// What the annotations of the template mean for existing slices.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Annotations {
    /// Slices have exactly these.
    Exact,
    /// They are added to slices that are written for another reason.
    AddedOnWrite,
}

/// How the slices of one owner are written.
pub(super) struct Packer<'a> {
    pub(super) owner: &'a ObjectMeta,
    pub(super) template: ObjectMeta,
    pub(super) annotations: Annotations,
    pub(super) capacity: usize,
}

impl Packer<'_> {
    /// The writes that turn the existing slices into the wanted ones, deletions last.
    pub(super) fn writes(&self, existing: Vec<&EndpointSlice>, wanted: &Wanted<'_>) -> Vec<Action> {
        let uid = self.owner.uid.as_deref().unwrap_or_default();
        let (owned, foreign): (Vec<_>, Vec<_>) =
            existing.into_iter().partition(|slice| slice.is_controlled_by(uid));
        let mut by_shape: BTreeMap<Shape<'_>, Vec<&EndpointSlice>> = BTreeMap::new();
        for slice in owned {
            by_shape.entry(shape(slice)).or_default().push(slice);
        }
        let (mut drafts, mut spare) = (Vec::new(), Vec::new());
        for (shape, endpoints) in wanted {
            let packed =
                self.pack(by_shape.remove(shape).unwrap_or_default(), endpoints, &mut spare);
            drafts.extend(packed.into_iter().map(|draft| (shape, draft)));
        }
        spare.extend(by_shape.into_values().flatten());
        let mut actions = Vec::new();
        for (shape, mut draft) in drafts {
            if draft.existing.is_none() {
                draft.existing = spare.extract_if(.., |slice| slice.address_type == shape.0).next();
            }
            actions.extend(self.write(shape, &draft));
            if actions.len() == WRITES_MOST {
                return actions;
            }
        }
        actions.extend(spare.into_iter().chain(foreign).map(Action::delete));
        actions
    }

    /// Distributes the endpoints of one shape. Slices that keep none of theirs become `spare`.
    fn pack<'a>(
        &self,
        existing: Vec<&'a EndpointSlice>,
        endpoints: &'a [Endpoint],
        spare: &mut Vec<&'a EndpointSlice>,
    ) -> Vec<Draft<'a>> {
        let identity = |endpoint: &'a Endpoint| {
            let target =
                endpoint.target_ref.as_ref().map(|target| (&target.namespace, &target.name));
            (target, &endpoint.addresses, &endpoint.hostname)
        };
        let mut unplaced: BTreeMap<_, _> =
            endpoints.iter().map(|new| (identity(new), new)).collect();
        let mut drafts = Vec::new();
        for slice in existing {
            let kept =
                slice.endpoints.iter().flatten().filter_map(|old| unplaced.remove(&identity(old)));
            match Vec::from_iter(kept) {
                endpoints if endpoints.is_empty() => spare.push(slice),
                endpoints => drafts.push(Draft { existing: Some(slice), endpoints }),
            }
        }
        let room = |draft: &Draft<'_>| self.capacity.saturating_sub(draft.endpoints.len());
        let mut unplaced = unplaced.into_values();
        drafts.sort_by_key(|draft| Reverse(draft.endpoints.len()));
        for draft in drafts.iter_mut().filter(|draft| !draft.is_unchanged()) {
            draft.endpoints.extend(unplaced.by_ref().take(room(draft)));
        }
        while unplaced.len() > 0 || drafts.is_empty() {
            let endpoints = Vec::from_iter(unplaced.by_ref().take(self.capacity));
            match drafts.iter_mut().find(|draft| room(draft) >= endpoints.len()) {
                Some(draft) => draft.endpoints.extend(endpoints),
                None => drafts.push(Draft { existing: None, endpoints }),
            }
        }
        drafts
    }

    fn write(&self, wanted: &Shape<'_>, draft: &Draft<'_>) -> Option<Action> {
        let Some(existing) = draft.existing else {
            let create = || Action::create(&build(self.template.clone(), wanted, draft));
            return self.owner.deletion_timestamp.is_none().then(create);
        };
        let mut metadata = existing.metadata.clone();
        metadata.labels.clone_from(&self.template.labels);
        if self.annotations == Annotations::Exact {
            metadata.annotations.clone_from(&self.template.annotations);
        }
        if metadata == existing.metadata && shape(existing) == *wanted && draft.is_unchanged() {
            return None;
        }
        if let Some(annotations) = &self.template.annotations {
            metadata.annotations.get_or_insert_default().extend(annotations.clone());
        }
        Some(Action::replace(&build(metadata, wanted, draft)))
    }
}

fn build(
    metadata: ObjectMeta,
    (address_type, ports): &Shape<'_>,
    draft: &Draft<'_>,
) -> EndpointSlice {
    let ports = ports.iter().map(|port| EndpointPort {
        name: Some(port.name.to_owned()),
        port: Some(port.number),
        protocol: Some(port.protocol.to_owned()),
        app_protocol: port.app_protocol.map(str::to_owned),
        ..EndpointPort::default()
    });
    EndpointSlice {
        metadata,
        address_type: (*address_type).to_owned(),
        endpoints: Some(draft.endpoints.iter().copied().cloned().collect()),
        ports: Some(ports.collect()),
        ..EndpointSlice::default()
    }
}

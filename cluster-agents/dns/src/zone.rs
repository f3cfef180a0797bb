//! The names of the cluster, by the Kubernetes DNS schema 1.1.0. No IO.
//!
//! ```text
//!                 SERVICE.NAMESPACE.svc.ZONE   A, AAAA, SRV; CNAME for ExternalName
//!            HOST.SERVICE.NAMESPACE.svc.ZONE   A, AAAA
//!    _PORT._PROTO.SERVICE.NAMESPACE.svc.ZONE   SRV
//!                 1-2-3-4.NAMESPACE.pod.ZONE   A, AAAA
//!                       4.3.2.1.in-addr.arpa   PTR
//! ```
//!
//! A name that exists without records of the asked type has an empty answer; only other names are NXDOMAIN.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use hickory_proto::op::{Message, OpCode, Query, ResponseCode};
use hickory_proto::rr::rdata::{CNAME, NS, PTR, SOA, SRV, TXT};
use hickory_proto::rr::{Name, RData, Record, RecordType};
use kstore_agent_machinery::world::kinds::Key;
use kstore_network::cluster::node_dns;

use crate::service::{Host, Port, ServiceNames, undashed};

const SCHEMA_VERSION: &str = "1.1.0";

/// Seconds for which answers may be cached, negative ones too.
const TTL: u32 = 5;

/// Records in an answer; more do not fit in a message of 64 KiB, and are left out.
const RECORDS_MOST: usize = 4000;

/// Records that are added to an SRV answer. A client asks for the others.
const ADDITIONALS_MOST: usize = 64;

#[derive(Debug)]
pub(crate) struct Zone {
    origin: Name,
    soa: SOA,
    services: BTreeMap<Key, ServiceNames>,
    /// The addresses that have PTR records, with their Service and label.
    addresses: BTreeSet<(IpAddr, Key, Option<String>)>,
}

impl Zone {
    pub(crate) fn new(domain: &str) -> Result<Self, String> {
        let name = |prefix: &str| {
            Name::from_ascii(format!("{prefix}{}.", domain.trim_end_matches('.')))
                .map_err(|error| format!("the cluster domain {domain:?} is no name: {error}"))
        };
        Ok(Self {
            origin: name("")?,
            soa: SOA::new(name("ns.dns.")?, name("hostmaster.")?, 1, 7200, 1800, 86400, TTL),
            services: BTreeMap::new(),
            addresses: BTreeSet::new(),
        })
    }

    pub(crate) fn set_service(&mut self, key: &Key, names: Option<ServiceNames>) {
        let entry = |host: &Host| (host.ip, key.clone(), host.label.clone());
        for host in self.services.remove(key).iter().flat_map(ServiceNames::hosts) {
            self.addresses.remove(&entry(host));
        }
        if let Some(names) = names {
            self.addresses.extend(names.hosts().iter().map(entry));
            self.services.insert(key.clone(), names);
        }
    }

    /// The answer to a query; `None` if the name is not the cluster's.
    pub(crate) fn answer(&self, query: &Query) -> Option<Message> {
        let found = if self.origin.zone_of(&query.name) {
            self.lookup(query)
        } else {
            Some(self.reverse_lookup(query)?)
        };
        let mut message = Message::response(0, OpCode::Query);
        message.metadata.authoritative = true;
        if found.is_none() {
            message.metadata.response_code = ResponseCode::NXDomain;
        }
        message.answers = records(&query.name, found);
        message
            .answers
            .retain(|record| [query.query_type, RecordType::CNAME].contains(&record.record_type()));
        if message.answers.is_empty() {
            message.authorities = records(&self.origin, Some(vec![RData::SOA(self.soa.clone())]));
        }
        message.additionals = self.addresses_of_targets(&message.answers);
        Some(message)
    }

    /// At least the records of the query's type; `None` if the name does not exist.
    fn lookup(&self, query: &Query) -> Option<Vec<RData>> {
        let name = query.name.to_lowercase();
        let below_origin = name.iter().rev().skip(self.origin.iter().len());
        let path: Vec<&str> =
            below_origin.map(|label| str::from_utf8(label).ok()).collect::<Option<_>>()?;
        match path[..] {
            [] => Some(vec![RData::SOA(self.soa.clone()), RData::NS(NS(self.soa.mname.clone()))]),
            ["dns-version"] => {
                Some(vec![RData::TXT(TXT::try_from(SCHEMA_VERSION.to_owned()).ok()?)])
            }
            ["dns", "ns"] => self.lookup_service(
                &Key::new(node_dns::NAMESPACE, node_dns::NAME),
                &[],
                query.query_type,
            ),
            ["svc" | "pod" | "dns"] | ["pod", _] => Some(Vec::new()),
            ["pod", _, address] => Some(vec![undashed(address)?.into()]),
            ["svc", namespace] => {
                let (first, _) = self.services.range(Key::new(namespace, "")..).next()?;
                (first.namespace == namespace).then(Vec::new)
            }
            ["svc", namespace, service, ref below @ ..] => {
                self.lookup_service(&Key::new(namespace, service), below, query.query_type)
            }
            _ => None,
        }
    }

    fn lookup_service(&self, key: &Key, below: &[&str], type_: RecordType) -> Option<Vec<RData>> {
        let service = self.services.get(key)?;
        if let Some(target) = &service.alias {
            return below.is_empty().then(|| vec![RData::CNAME(CNAME(Name::clone(target)))]);
        }
        let hosts = service.hosts();
        let ports =
            || hosts.iter().flat_map(|host| host.ports.iter().map(move |port| (host, port)));
        match *below {
            // Not in the schema, but the members of StatefulSets find each other by it, with or without ports.
            [] if type_ == RecordType::SRV => {
                let portless =
                    hosts.iter().filter(|host| host.ports.is_empty()).map(|host| (host, 0));
                self.srv(key, &mut ports().map(|(host, port)| (host, port.number)).chain(portless))
            }
            [] => addresses(&mut hosts.iter()),
            [protocol] if protocol.starts_with('_') => {
                ports().any(|(_, port)| port.protocol_label == protocol).then(Vec::new)
            }
            [label] => addresses(
                &mut service.endpoints.iter().filter(|host| host.label.as_deref() == Some(label)),
            ),
            [protocol, name] => {
                let is_asked = |port: &Port| {
                    port.protocol_label == protocol && port.name_label.as_deref() == Some(name)
                };
                let asked = ports().filter(|(_, port)| is_asked(port));
                self.srv(key, &mut asked.map(|(host, port)| (host, port.number)))
            }
            _ => None,
        }
    }

    fn srv(
        &self,
        key: &Key,
        targets: &mut dyn Iterator<Item = (&Host, u16)>,
    ) -> Option<Vec<RData>> {
        let targets: BTreeSet<_> =
            targets.take(RECORDS_MOST).map(|(host, port)| (host.label.as_deref(), port)).collect();
        let weight = 100_u16.checked_div(u16::try_from(targets.len()).ok()?)?.max(1);
        let record =
            |(label, port)| Some(RData::SRV(SRV::new(0, weight, port, self.name_of(key, label)?)));
        Some(targets.into_iter().filter_map(record).collect())
    }

    fn addresses_of_targets(&self, answers: &[Record]) -> Vec<Record> {
        let targets =
            answers.iter().take(ADDITIONALS_MOST).filter_map(|record| match &record.data {
                RData::SRV(srv) => Some(&srv.target),
                _ => None,
            });
        let addresses =
            |name: &Name| records(name, self.lookup(&Query::query(name.clone(), RecordType::A)));
        BTreeSet::from_iter(targets)
            .into_iter()
            .flat_map(addresses)
            .take(ADDITIONALS_MOST)
            .collect()
    }

    /// `None` for addresses that are not known here: the host's name servers may know them.
    fn reverse_lookup(&self, query: &Query) -> Option<Vec<RData>> {
        if query.query_type != RecordType::PTR {
            return None;
        }
        let network = query.name.parse_arpa_name().ok();
        let ip = network.filter(|network| network.prefix_len() == network.max_prefix_len())?.addr();
        let entries =
            self.addresses.range((ip, Key::default(), None)..).take_while(|entry| entry.0 == ip);
        let names = entries
            .take(RECORDS_MOST)
            .filter_map(|(_, key, label)| self.name_of(key, label.as_deref()));
        let pointers: Vec<RData> = names.map(|name| RData::PTR(PTR(name))).collect();
        (!pointers.is_empty()).then_some(pointers)
    }

    /// `None` if the name would be too long.
    fn name_of(&self, service: &Key, host: Option<&str>) -> Option<Name> {
        let labels = host.into_iter().chain([&*service.name, &*service.namespace, "svc"]);
        Name::from_labels(labels.map(str::as_bytes).chain(self.origin.iter())).ok()
    }
}

fn addresses(hosts: &mut dyn Iterator<Item = &Host>) -> Option<Vec<RData>> {
    let ips: BTreeSet<IpAddr> = hosts.take(RECORDS_MOST).map(|host| host.ip).collect();
    (!ips.is_empty()).then(|| ips.into_iter().map(RData::from).collect())
}

fn records(name: &Name, found: Option<Vec<RData>>) -> Vec<Record> {
    found.into_iter().flatten().map(|data| Record::from_rdata(name.clone(), TTL, data)).collect()
}

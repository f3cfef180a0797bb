//! From the bytes of a request to those of its response: checks, the zone or the forwarder, aliases, truncation.

use std::net::SocketAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};

use hickory_proto::op::{Edns, Message, MessageType, Metadata, OpCode, Query, ResponseCode};
use hickory_proto::rr::{DNSClass, RData, Record, RecordType};
use hickory_proto::serialize::binary::BinEncoder;
use hickory_server::net::xfer::Protocol;
use hickory_server::server::Request;
use hickory_server::zone_handler::MessageResponseBuilder;

use crate::forward::Forwarder;
use crate::zone::Zone;

/// The largest UDP message that is sent or asked for: it is fragmented on no usual link.
const PAYLOAD_MOST: u16 = 1232;

/// `ExternalName` Services that are followed in a row; a longer chain, or a loop, fails.
const ALIASES_MOST: usize = 8;

#[derive(Debug)]
pub(crate) struct Resolver {
    zone: Mutex<Zone>,
    pub(crate) forwarder: Forwarder,
}

impl Resolver {
    pub(crate) fn new(zone: Zone) -> Self {
        Self { zone: Mutex::new(zone), forwarder: Forwarder::default() }
    }

    pub(crate) fn zone(&self) -> MutexGuard<'_, Zone> {
        self.zone.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// `None` for what is no query. Waits for nothing but other name servers.
    pub(crate) async fn respond(
        &self,
        bytes: Vec<u8>,
        client: SocketAddr,
        protocol: Protocol,
    ) -> Option<Vec<u8>> {
        let request = Request::from_bytes(bytes, client, protocol).ok()?;
        if request.metadata.message_type != MessageType::Query {
            return None;
        }
        let answer = match question(&request) {
            Ok(query) => self.resolve(&request, query.clone()).await,
            Err(code) => failure(code),
        };
        // Additional records that do not fit are no reason to ask again by TCP.
        let whole =
            encode(&request, &answer, &answer.additionals).filter(|whole| !whole.is_truncated);
        Some(whole.or_else(|| encode(&request, &answer, &[]))?.bytes)
    }

    async fn resolve(&self, request: &Request, mut query: Query) -> Message {
        let mut aliases = Vec::new();
        while aliases.len() <= ALIASES_MOST {
            let Some(mut answer) = self.zone().answer(&query) else {
                return behind_aliases(aliases, self.forward(request, &query).await);
            };
            match answer.answers.first().map(|record| &record.data) {
                Some(RData::CNAME(target)) if query.query_type != RecordType::CNAME => {
                    query.name = target.0.clone();
                    aliases.append(&mut answer.answers);
                }
                _ => {
                    // Most clients take the first address. Their ids are random, which spreads the load.
                    let first = usize::from(request.metadata.id) % answer.answers.len().max(1);
                    answer.answers.rotate_left(first);
                    return behind_aliases(aliases, answer);
                }
            }
        }
        failure(ResponseCode::ServFail)
    }

    async fn forward(&self, request: &Request, query: &Query) -> Message {
        let mut message = Message::new(0, MessageType::Query, OpCode::Query);
        message.metadata.recursion_desired = true;
        message.metadata.checking_disabled = request.metadata.checking_disabled;
        message.add_query(Query::query(query.name.to_lowercase(), query.query_type));
        message.set_edns(edns(request));
        let answer = self.forwarder.ask(&message, request.src().ip()).await;
        let mut answer = answer.unwrap_or_else(|| failure(ResponseCode::ServFail));
        answer.metadata.authoritative = false;
        answer
    }
}

fn question(request: &Request) -> Result<&Query, ResponseCode> {
    match request.queries.queries() {
        _ if request.metadata.op_code != OpCode::Query => Err(ResponseCode::NotImp),
        _ if request.version() != 0 => Err(ResponseCode::BADVERS),
        [query] => {
            let is_transfer = matches!(query.query_type(), RecordType::AXFR | RecordType::IXFR);
            if is_transfer || query.query_class() != DNSClass::IN {
                return Err(ResponseCode::Refused);
            }
            Ok(query.original())
        }
        _ => Err(ResponseCode::FormErr),
    }
}

fn failure(code: ResponseCode) -> Message {
    Message::error_msg(0, OpCode::Query, code)
}

/// An alias is an answer even if its target cannot be resolved.
fn behind_aliases(aliases: Vec<Record>, mut answer: Message) -> Message {
    if !aliases.is_empty() {
        answer.answers.splice(..0, aliases);
        answer.metadata.response_code = ResponseCode::NoError;
        answer.metadata.authoritative = true;
        answer.metadata.authentic_data = false;
    }
    answer
}

fn edns(request: &Request) -> Edns {
    let mut edns = Edns::new();
    edns.set_max_payload(PAYLOAD_MOST);
    edns.set_dnssec_ok(request.edns.as_ref().is_some_and(|edns| edns.flags().dnssec_ok));
    edns
}

struct Encoded {
    bytes: Vec<u8>,
    is_truncated: bool,
}

fn encode(request: &Request, answer: &Message, additionals: &[Record]) -> Option<Encoded> {
    let mut metadata = Metadata::response_from_request(&request.metadata);
    metadata.response_code = answer.metadata.response_code;
    metadata.authoritative = answer.metadata.authoritative;
    metadata.authentic_data = answer.metadata.authentic_data;
    metadata.recursion_available = true;
    let edns = request.edns.as_ref().map(|_| edns(request));
    let mut bytes = Vec::new();
    let mut encoder = BinEncoder::new(&mut bytes);
    if request.protocol() == Protocol::Udp {
        encoder.set_max_size(request.max_payload().min(PAYLOAD_MOST));
    }
    let response = MessageResponseBuilder::new(&request.queries, edns.as_ref()).build(
        metadata,
        &answer.answers,
        &answer.authorities,
        [],
        additionals,
    );
    let is_truncated = response.destructive_emit(&mut encoder).ok()?.truncation;
    Some(Encoded { bytes, is_truncated })
}

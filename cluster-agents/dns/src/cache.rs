//! Recent answers of other name servers, kept in their wire form. No IO.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use hickory_proto::op::{Message, ResponseCode};
use hickory_proto::rr::RData;
use tokio::time::Instant;

/// The size of the cache; beyond it the answers go that expire first.
const BYTES_MOST: usize = 2 << 20;

/// What an entry takes besides its question and answer.
const ENTRY_OVERHEAD: usize = 200;

/// The longest that an answer is kept, as in kubeadm's CoreDNS.
const SECONDS_MOST: u32 = 30;

#[derive(Debug, Default)]
pub(crate) struct Cache {
    /// By the query in wire form, with the id 0.
    entries: BTreeMap<Vec<u8>, Entry>,
    by_expiry: BTreeSet<(Instant, Vec<u8>)>,
    bytes: usize,
}

#[derive(Debug)]
struct Entry {
    answer: Box<[u8]>,
    expiry: Instant,
}

impl Cache {
    /// The answer, with the time that is left as its TTL.
    pub(crate) fn find(&self, query: &[u8], now: Instant) -> Option<Message> {
        let entry = self.entries.get(query).filter(|entry| entry.expiry > now)?;
        let left = u32::try_from((entry.expiry - now).as_secs()).ok()?;
        let mut answer = Message::from_vec(&entry.answer).ok()?;
        for section in [&mut answer.answers, &mut answer.authorities, &mut answer.additionals] {
            section.iter_mut().for_each(|record| record.ttl = left);
        }
        Some(answer)
    }

    /// Keeps an answer, if it may be kept.
    pub(crate) fn insert(&mut self, query: Vec<u8>, answer: &Message, now: Instant) {
        let (Some(lifetime), Ok(answer)) = (lifetime(answer), answer.to_vec()) else { return };
        self.remove(query.clone());
        self.bytes += size(&query, &answer);
        self.by_expiry.insert((now + lifetime, query.clone()));
        self.entries.insert(query, Entry { answer: answer.into(), expiry: now + lifetime });
        while let Some((expiry, query)) = self.by_expiry.first()
            && (*expiry <= now || self.bytes > BYTES_MOST)
        {
            self.remove(query.clone());
        }
    }

    fn remove(&mut self, query: Vec<u8>) {
        if let Some(entry) = self.entries.remove(&query) {
            self.bytes -= size(&query, &entry.answer);
            self.by_expiry.remove(&(entry.expiry, query));
        }
    }
}

fn size(query: &[u8], answer: &[u8]) -> usize {
    2 * query.len() + answer.len() + ENTRY_OVERHEAD
}

/// Whether an answer says what there is, and is no failure of the server.
pub(crate) fn is_conclusive(answer: &Message) -> bool {
    matches!(answer.metadata.response_code, ResponseCode::NoError | ResponseCode::NXDomain)
}

/// A negative answer lasts as long as its SOA record says (RFC 2308); one without records is not kept.
fn lifetime(answer: &Message) -> Option<Duration> {
    let ttls = answer.all_sections().map(|record| match &record.data {
        RData::SOA(soa) => record.ttl.min(soa.minimum),
        _ => record.ttl,
    });
    let seconds = ttls.min()?.min(SECONDS_MOST);
    is_conclusive(answer).then(|| Duration::from_secs(seconds.into()))
}

#[cfg(test)]
mod tests {
    use hickory_proto::op::OpCode;
    use hickory_proto::rr::rdata::A;
    use hickory_proto::rr::{Name, Record};

    use super::*;

    fn answer(code: ResponseCode, ttl: u32) -> Message {
        let mut message = Message::error_msg(0, OpCode::Query, code);
        message.add_answer(Record::from_rdata(Name::root(), ttl, RData::A(A::new(192, 0, 2, 1))));
        message
    }

    #[test]
    fn answers_age_and_expire_and_failures_are_not_kept() {
        let (mut cache, now) = (Cache::default(), Instant::now());
        cache.insert(b"short".into(), &answer(ResponseCode::NoError, 10), now);
        cache.insert(b"long".into(), &answer(ResponseCode::NoError, 3600), now);
        cache.insert(b"failed".into(), &answer(ResponseCode::ServFail, 10), now);
        let ttl = |query: &[u8], age| {
            Some(cache.find(query, now + Duration::from_secs(age))?.answers[0].ttl)
        };
        assert_eq!([ttl(b"short", 4), ttl(b"short", 10)], [Some(6), None]);
        assert_eq!([ttl(b"long", 29), ttl(b"long", 30)], [Some(1), None]);
        assert_eq!(ttl(b"failed", 0), None);
    }

    #[test]
    fn a_flood_of_names_does_not_outgrow_the_bound() {
        let (mut cache, now) = (Cache::default(), Instant::now());
        for number in 0..5000 {
            cache.insert(format!("{number:250}").into(), &answer(ResponseCode::NoError, 10), now);
        }
        assert!((2000..3000).contains(&cache.entries.len()));
        assert_eq!(cache.entries.len(), cache.by_expiry.len());
    }
}

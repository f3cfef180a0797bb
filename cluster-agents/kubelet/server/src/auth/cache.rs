//! Statuses of reviews, by a digest of their specs: no token is kept.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use ring::digest::{SHA256, digest};
use serde_json::Value;
use tokio::time::Instant;

/// In a full cache, an arbitrary entry makes room.
const ENTRIES: usize = 256;

#[derive(Default)]
pub(super) struct Cache(Mutex<BTreeMap<Vec<u8>, Entry>>);

struct Entry {
    status: Value,
    expires: Instant,
}

impl Cache {
    pub(super) fn get(&self, spec: &Value) -> Option<Value> {
        let entries = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let fresh = entries.get(&key(spec)).filter(|entry| entry.expires > Instant::now());
        fresh.map(|entry| entry.status.clone())
    }

    pub(super) fn insert(&self, spec: &Value, status: Value, ttl: Duration) {
        let mut entries = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let now = Instant::now();
        entries.retain(|_, entry| entry.expires > now);
        if entries.len() >= ENTRIES {
            entries.pop_first();
        }
        entries.insert(key(spec), Entry { status, expires: now + ttl });
    }
}

fn key(spec: &Value) -> Vec<u8> {
    digest(&SHA256, spec.to_string().as_bytes()).as_ref().to_vec()
}

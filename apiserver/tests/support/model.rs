//! etcd's semantics in the plainest way: each key has all its versions, one number counts revisions, and a
//! watch reads the list of changes from where it stands. The simulator of a cluster runs on it, too.

use std::collections::BTreeMap;

use bytes::Bytes;
use kstore_apiserver::storage::{
    ANY, Change, Condition, Content, Freshness, Got, Guarded, ListQuery, Listed, StorageError,
    Stored, Written,
};

/// Everything that a store has ever held.
#[derive(Debug, Default)]
pub(crate) struct Model {
    pub(crate) revision: u64,
    pub(crate) compacted: u64,
    /// All versions of each key, oldest first; `None` where it went.
    keys: BTreeMap<Bytes, Vec<(u64, Option<Bytes>, i64)>>,
    changes: Vec<Change>,
    leases: i64,
}

impl Model {
    pub(crate) fn empty() -> Self {
        Self { revision: 1, ..Self::default() }
    }

    pub(crate) fn get(&self, key: &[u8], freshness: Freshness) -> Result<Got, StorageError> {
        Ok(Got { stored: self.at(key, self.revision_of(freshness)?), revision: self.revision })
    }

    pub(crate) fn grant_lease(&mut self) -> i64 {
        self.leases += 1;
        self.leases
    }

    fn at(&self, key: &[u8], revision: u64) -> Option<Stored> {
        let (name, versions) = self.keys.get_key_value(key)?;
        let (mod_revision, value, lease) =
            versions.iter().rev().find(|(written, _, _)| *written <= revision)?;
        let value = value.clone()?;
        Some(Stored { key: name.clone(), value, mod_revision: *mod_revision, lease: *lease })
    }

    fn revision_of(&self, freshness: Freshness) -> Result<u64, StorageError> {
        match freshness {
            Freshness::Latest => Ok(self.revision),
            Freshness::NotOlderThan(revision) if revision > self.revision => {
                Err(StorageError::Future(self.revision))
            }
            Freshness::NotOlderThan(_) => Ok(self.revision),
            Freshness::Exactly(revision) if revision > self.revision => {
                Err(StorageError::Future(self.revision))
            }
            Freshness::Exactly(revision) if revision < self.compacted => {
                Err(StorageError::Compacted(self.compacted))
            }
            Freshness::Exactly(revision) => Ok(revision),
        }
    }

    pub(crate) fn list(&self, query: &ListQuery) -> Result<Listed, StorageError> {
        let revision = self.revision_of(query.freshness)?;
        let range = query.start.clone()..query.end.clone();
        let all: Vec<Stored> =
            self.keys.range(range).filter_map(|(key, _)| self.at(key, revision)).collect();
        let count = all.len() as u64;
        let limit = if query.limit == 0 { usize::MAX } else { query.limit };
        let mut bytes = 0;
        let is_room = |stored: &Stored| {
            bytes += stored.value.len();
            query.bytes == 0 || bytes <= query.bytes || bytes == stored.value.len()
        };
        let mut items: Vec<Stored> = all.into_iter().take(limit).take_while(is_room).collect();
        if query.content == Content::Keys {
            items.iter_mut().for_each(|stored| stored.value = Bytes::new());
        }
        let more = (items.len() as u64) < count;
        Ok(Listed { items, revision: self.revision.max(revision).min(revision), more, count })
    }

    pub(crate) fn write(&mut self, conditions: &[Condition], writes: Vec<Guarded>) -> Written {
        let now = self.revision;
        let current: Vec<Option<Stored>> =
            writes.iter().map(|write| self.at(&write.key, now)).collect();
        let held = |stored: &Option<Stored>| stored.as_ref().map_or(0, |s| s.mod_revision);
        let is_other = |one: &Condition| held(&self.at(&one.key, now)) != one.revision;
        let is_else = |(write, stored): (&Guarded, &Option<Stored>)| {
            write.expected != ANY && held(stored) != write.expected
        };
        if writes.iter().zip(&current).any(is_else) || conditions.iter().any(is_other) {
            return Written::Refused { current };
        }
        self.revision += 1;
        for (write, stored) in writes.into_iter().zip(current) {
            let previous = stored.map(|stored| stored.value);
            let versions = self.keys.entry(write.key.clone()).or_default();
            versions.push((self.revision, write.value.clone(), write.lease));
            let (key, value, revision) = (write.key, write.value, self.revision);
            self.changes.push(Change { key, value, previous, revision });
        }
        Written::Done { revision: self.revision }
    }

    /// The changes of the next revision at or after `from` to keys of the range, and what comes
    /// after them.
    pub(crate) fn next(&self, range: &(Bytes, Bytes), from: u64) -> Option<(Vec<Change>, u64)> {
        let within = |change: &&Change| change.key >= range.0 && change.key < range.1;
        let later = &self.changes[self.changes.partition_point(|change| change.revision < from)..];
        let revision = later.iter().find(within)?.revision;
        let changes = later.iter().take_while(|change| change.revision <= revision).filter(within);
        Some((changes.cloned().collect(), revision + 1))
    }
}

//! A cache of what is made from stored objects (protobuf, cells of tables, labels, trees), by revision and key.
//!
//! Controllers list in protobuf, people look at tables, and each of these forms costs far more to make than to
//! send; admission reads the same few objects for each write. What is made of an object is good for as long as
//! the revision that wrote the object is its newest.
//!
//! ```text
//!   (revision, key, kind, form) ─► young ─┐ full: old goes, young becomes old
//!                                         └► old    what is found there is young again
//! ```
//!
//! Invariant: both generations together hold at most twice [`GENERATION`] bytes, by the weight of what was made,
//! and nothing of a generation in which nobody asked.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use kstore_kinds::Kind;
use kstore_objects::object::Object;

use crate::storage::Stored;

/// How much a generation weighs at most, in bytes.
const GENERATION: usize = 64 << 20;

/// What an entry weighs beside its bytes, about.
const ENTRY: usize = 200;

/// What is made of an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Form {
    /// The object in protobuf.
    Protobuf,
    /// Its metadata in protobuf.
    ProtobufMetadata,
    /// What its cells are made of, as JSON.
    Cells,
    /// The object itself.
    Tree,
    /// What selectors look at.
    Traits,
    /// Its bytes in the version of the kind, from a conversion webhook.
    Converted,
}

/// What can be kept.
pub(crate) trait Keep: Clone {
    /// How much memory it takes, about.
    fn weight(&self, of: &Stored) -> usize;
}

impl Keep for Bytes {
    fn weight(&self, _: &Stored) -> usize {
        self.len()
    }
}

impl Keep for Arc<Object> {
    /// A tree takes many times as much as its text, if its members are small.
    fn weight(&self, of: &Stored) -> usize {
        12 * of.value.len()
    }
}

#[derive(Debug, Clone)]
struct One<T> {
    /// Held, so that no other kind is taken for it.
    kind: Arc<Kind>,
    form: Form,
    key: Box<[u8]>,
    made: T,
    weight: usize,
}

impl<T: Keep> One<T> {
    fn new(kind: &Arc<Kind>, form: Form, stored: &Stored, made: T) -> Self {
        let weight = made.weight(stored) + stored.key.len() + ENTRY;
        Self { kind: Arc::clone(kind), form, key: Box::from(stored.key.as_ref()), made, weight }
    }

    fn is(&self, kind: &Arc<Kind>, form: Form, stored: &Stored) -> bool {
        self.form == form && *self.key == *stored.key && Arc::ptr_eq(&self.kind, kind)
    }
}

/// By the revision that wrote the objects: few are written together.
type Generation<T> = BTreeMap<u64, Vec<One<T>>>;

#[derive(Debug)]
struct Kept<T> {
    young: Generation<T>,
    old: Generation<T>,
    /// What `young` weighs.
    weight: usize,
}

impl<T: Keep> Kept<T> {
    fn find(&mut self, kind: &Arc<Kind>, form: Form, stored: &Stored) -> Option<T> {
        let of = |all: &[One<T>]| all.iter().position(|one| one.is(kind, form, stored));
        let revision = stored.mod_revision;
        if let Some(young) = self.young.get(&revision)
            && let Some(at) = of(young)
        {
            return Some(young[at].made.clone());
        }
        let old = self.old.get_mut(&revision)?;
        let one = old.swap_remove(of(old)?);
        let made = one.made.clone();
        self.keep(revision, one);
        Some(made)
    }

    fn keep(&mut self, revision: u64, one: One<T>) {
        self.weight += one.weight;
        self.young.entry(revision).or_default().push(one);
        if self.weight > GENERATION {
            self.age();
        }
    }

    fn age(&mut self) {
        self.old = std::mem::take(&mut self.young);
        self.weight = 0;
    }
}

/// All of one sort that is kept.
#[derive(Debug)]
pub(crate) struct Cache<T>(Mutex<Kept<T>>);

impl<T> Default for Cache<T> {
    fn default() -> Self {
        Self(Mutex::new(Kept { young: BTreeMap::new(), old: BTreeMap::new(), weight: 0 }))
    }
}

impl<T: Keep> Cache<T> {
    fn kept(&self) -> MutexGuard<'_, Kept<T>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// What the first objects are in a form, where somebody has made it lately: as many as come to some bytes.
    pub(crate) fn first(
        &self,
        kind: &Arc<Kind>,
        form: Form,
        items: &[Stored],
        most: usize,
    ) -> Vec<Option<T>> {
        let mut kept = self.kept();
        let mut bytes = 0;
        let mut found = Vec::with_capacity(items.len());
        for stored in items {
            let one = kept.find(kind, form, stored);
            bytes += one.as_ref().map_or(0, |one| one.weight(stored));
            found.push(one);
            if bytes > most {
                break;
            }
        }
        found
    }

    /// What each object is in a form; what nobody has made lately is made now.
    pub(crate) fn each<E>(
        &self,
        kind: &Arc<Kind>,
        form: Form,
        items: &[Stored],
        make: impl Fn(&Stored) -> Result<T, E>,
    ) -> Result<Vec<T>, E> {
        let mut found: Vec<Option<T>> = {
            let mut kept = self.kept();
            items.iter().map(|stored| kept.find(kind, form, stored)).collect()
        };
        let mut fresh = Vec::new();
        for (stored, place) in items.iter().zip(&mut found).filter(|(_, place)| place.is_none()) {
            let made = make(stored)?;
            *place = Some(made.clone());
            fresh.push((stored.mod_revision, One::new(kind, form, stored, made)));
        }
        if !fresh.is_empty() {
            let mut kept = self.kept();
            fresh.into_iter().for_each(|(revision, one)| kept.keep(revision, one));
        }
        Ok(found.into_iter().flatten().collect())
    }

    /// Keeps what was made of an object elsewhere.
    pub(crate) fn put(&self, kind: &Arc<Kind>, form: Form, stored: &Stored, made: T) {
        self.kept().keep(stored.mod_revision, One::new(kind, form, stored, made));
    }

    /// Forgets what nobody has asked for since the call before.
    pub(crate) fn forget_unused(&self) {
        self.kept().age();
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::convert::Infallible;

    use kstore_kinds::Catalogue;

    use super::*;

    fn stored(key: &'static str, mod_revision: u64) -> Stored {
        Stored { key: key.into(), value: Bytes::new(), mod_revision, lease: 0 }
    }

    fn kind(resource: &str) -> Arc<Kind> {
        Arc::clone(Catalogue::built_in().resource("", "v1", resource).unwrap())
    }

    #[test]
    fn a_form_is_made_once_for_each_revision_of_an_object() {
        let made = Cache::<Bytes>::default();
        let (pods, maps) = (kind("pods"), kind("configmaps"));
        let count = Cell::new(0);
        let ask = |kind: &Arc<Kind>, form, items: &[Stored]| {
            let make = |one: &Stored| {
                count.set(count.get() + 1);
                let text = [one.key.as_ref(), one.mod_revision.to_string().as_bytes()].concat();
                Ok::<_, Infallible>(Bytes::from(text))
            };
            let Ok(bytes) = made.each(kind, form, items, make);
            (bytes.concat(), count.take())
        };
        let items = [stored("a", 7), stored("b", 7), stored("c", 9)];
        assert_eq!(ask(&pods, Form::Protobuf, &items), (b"a7b7c9".to_vec(), 3));
        assert_eq!(ask(&pods, Form::Protobuf, &items), (b"a7b7c9".to_vec(), 0));
        assert_eq!(ask(&pods, Form::Cells, &items[..1]).1, 1, "another form");
        assert_eq!(ask(&maps, Form::Protobuf, &items[..1]).1, 1, "another kind");
        assert_eq!(ask(&pods, Form::Protobuf, &[stored("a", 10)]), (b"a10".to_vec(), 1));
        made.forget_unused();
        assert_eq!(ask(&pods, Form::Protobuf, &items[..1]).1, 0, "asked for in between");
        made.forget_unused();
        assert_eq!(ask(&pods, Form::Protobuf, &items[..2]).1, 1, "one was, one was not");
    }

    #[test]
    fn what_is_kept_has_a_bound() {
        let made = Cache::<Bytes>::default();
        let pods = kind("pods");
        for revision in 1..400 {
            let make = |_: &Stored| Ok::<_, Infallible>(Bytes::from(vec![0; 1 << 20]));
            let Ok(_) = made.each(&pods, Form::Protobuf, &[stored("a", revision)], make);
            let kept = made.kept();
            assert!(kept.young.len() + kept.old.len() <= 2 * (GENERATION >> 20) + 2);
        }
    }
}

//! Counts by node of things that are alike: pods with equal labels, or equal affinity terms.
//!
//! A selector is matched once against a group, however many members that has. Groups are found by
//! tags, which are hashes of labels. Tags only narrow the search, so a collision does no harm.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher as _};

use kstore_agent_machinery::objects::labels::Labels;
use kstore_kubernetes_types::meta::LabelSelector;

use super::NodeId;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Tag(u64);

impl Tag {
    /// For groups that every search has to look at.
    pub(super) const ANY: Self = Self(0);

    /// The same in every run.
    pub(crate) fn of(value: impl Hash) -> Self {
        let mut hasher = DefaultHasher::new();
        value.hash(&mut hasher);
        Self(hasher.finish())
    }

    pub(super) fn below(self, bound: usize) -> usize {
        usize::try_from(self.0 % bound as u64).unwrap_or(0)
    }

    pub(super) fn of_labels(labels: Option<&Labels>) -> impl Iterator<Item = Self> {
        labels.into_iter().flatten().map(Self::of)
    }

    /// Lists of tags. Whatever the selector matches has one tag of each list.
    pub(super) fn required_by(selector: &LabelSelector) -> impl Iterator<Item = Vec<Self>> {
        let sets = selector.match_expressions.iter().flatten().filter(|set| set.operator == "In");
        let sets = sets.map(|set| {
            set.values.iter().flatten().map(|value| Self::of((&set.key, value))).collect()
        });
        Self::of_labels(selector.match_labels.as_ref()).map(|tag| vec![tag]).chain(sets)
    }
}

#[derive(Debug)]
pub(crate) struct Group<T> {
    /// The first member, which stands for all.
    pub(crate) example: T,
    /// How many members are on each node that has any, in the order of the nodes.
    pub(crate) counts: Vec<(NodeId, i64)>,
    tags: Vec<Tag>,
}

#[derive(Debug)]
pub(super) struct Census<T> {
    ids: BTreeMap<String, u64>,
    groups: BTreeMap<u64, Group<T>>,
    tagged: BTreeMap<Tag, BTreeSet<u64>>,
}

impl<T> Default for Census<T> {
    fn default() -> Self {
        Self { ids: BTreeMap::new(), groups: BTreeMap::new(), tagged: BTreeMap::new() }
    }
}

impl<T: Clone> Census<T> {
    /// Counts a member of the group `name`. `tags` is called if it is the first.
    pub(super) fn add(
        &mut self,
        name: &str,
        member: &T,
        node: NodeId,
        tags: impl FnOnce(&Self) -> Vec<Tag>,
    ) {
        if let Some(group) = self.ids.get(name).and_then(|id| self.groups.get_mut(id)) {
            match group.counts.binary_search_by_key(&node, |(node, _)| *node) {
                Ok(at) => group.counts[at].1 += 1,
                Err(at) => group.counts.insert(at, (node, 1)),
            }
            return;
        }
        let id = self.groups.last_key_value().map_or(0, |(last, _)| last + 1);
        let tags = tags(self);
        for tag in &tags {
            self.tagged.entry(*tag).or_default().insert(id);
        }
        self.ids.insert(name.to_owned(), id);
        self.groups.insert(id, Group { example: member.clone(), counts: vec![(node, 1)], tags });
    }

    pub(super) fn remove(&mut self, name: &str, node: NodeId) {
        let Some(&id) = self.ids.get(name) else { return };
        let Some(group) = self.groups.get_mut(&id) else { return };
        let Ok(at) = group.counts.binary_search_by_key(&node, |(node, _)| *node) else { return };
        group.counts[at].1 -= 1;
        if group.counts[at].1 == 0 {
            group.counts.remove(at);
        }
        if !group.counts.is_empty() {
            return;
        }
        for tag in &group.tags {
            if self.tagged.get_mut(tag).is_some_and(|ids| ids.remove(&id) && ids.is_empty()) {
                self.tagged.remove(tag);
            }
        }
        self.groups.remove(&id);
        self.ids.remove(name);
    }

    /// The list of tags that the fewest groups have; `Tag::ANY` if there is no list.
    pub(super) fn rarest(&self, lists: impl Iterator<Item = Vec<Tag>>) -> Vec<Tag> {
        let groups = |tags: &Vec<Tag>| -> usize {
            tags.iter().filter_map(|tag| self.tagged.get(tag)).map(BTreeSet::len).sum()
        };
        lists.min_by_key(groups).unwrap_or_else(|| vec![Tag::ANY])
    }

    /// The groups that have one of the tags, each once.
    pub(super) fn find(&self, tags: impl IntoIterator<Item = Tag>) -> Vec<&Group<T>> {
        let ids = tags.into_iter().filter_map(|tag| self.tagged.get(&tag)).flatten();
        let ids: BTreeSet<&u64> = ids.collect();
        ids.into_iter().filter_map(|id| self.groups.get(id)).collect()
    }
}

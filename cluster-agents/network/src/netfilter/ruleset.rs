//! The wanted content of one table, and the `nft` scripts that bring the kernel there.
//!
//! Items are counted: one that several Services need stays until the last of them has gone. The script for a change
//! costs time in proportion to the change, not to the table.

use std::collections::{BTreeMap, BTreeSet};

/// A part of a table. The variants are in the order in which they have to be created.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Item {
    /// `kind` is `set` or `map`. The same name always has the same declaration.
    Set {
        kind: &'static str,
        name: String,
        declaration: String,
    },
    Chain {
        name: String,
        hook: Option<&'static str>,
        rules: Vec<String>,
    },
    /// `entry` is `key`, or `key : value` in a map.
    Element {
        set: String,
        entry: String,
    },
}

impl Item {
    pub(crate) fn set(name: &str, declaration: String) -> Self {
        Self::Set { kind: "set", name: name.to_owned(), declaration }
    }

    pub(crate) fn map(name: &str, declaration: String) -> Self {
        Self::Set { kind: "map", name: name.to_owned(), declaration }
    }

    pub(crate) fn chain(name: &str, rules: Vec<String>) -> Self {
        Self::Chain { name: name.to_owned(), hook: None, rules }
    }

    /// A base chain; `hook` is such as `nat hook output priority -100`.
    pub(crate) fn hooked(name: &str, hook: &'static str, rules: Vec<String>) -> Self {
        Self::Chain { name: name.to_owned(), hook: Some(hook), rules }
    }

    pub(crate) fn element(set: &str, entry: String) -> Self {
        Self::Element { set: set.to_owned(), entry }
    }
}

/// How many rules a table has, and how many elements each of its sets that we fill.
#[derive(Debug, Default)]
pub(super) struct Counts {
    pub(super) rules: usize,
    pub(super) elements: BTreeMap<String, usize>,
}

#[derive(Debug, Default)]
pub(crate) struct Ruleset {
    uses: BTreeMap<Item, usize>,
    /// The differences since the last script.
    added: BTreeSet<Item>,
    removed: BTreeSet<Item>,
}

impl Ruleset {
    pub(crate) fn add(&mut self, items: Vec<Item>) {
        for item in items {
            let uses = self.uses.entry(item.clone()).or_default();
            *uses += 1;
            if *uses == 1 && !self.removed.remove(&item) {
                self.added.insert(item);
            }
        }
    }

    /// Undoes an `add` of the same items.
    pub(crate) fn remove(&mut self, items: Vec<Item>) {
        for item in items {
            let Some(uses) = self.uses.get_mut(&item) else { continue };
            *uses -= 1;
            if *uses == 0 {
                self.uses.remove(&item);
                self.note_removed(item);
            }
        }
    }

    /// Makes these items the whole content.
    pub(crate) fn replace(&mut self, items: Vec<Item>) {
        for item in std::mem::take(&mut self.uses).into_keys() {
            self.note_removed(item);
        }
        self.add(items);
    }

    fn note_removed(&mut self, item: Item) {
        if !self.added.remove(&item) {
            self.removed.insert(item);
        }
    }

    /// The script that replaces the table, whatever it holds.
    pub(crate) fn full_script(&mut self, table: &str) -> String {
        self.added.clear();
        self.removed.clear();
        let text = format!("add table {table}\ndelete table {table}\nadd table {table}\n");
        let mut script = Script { table, text };
        script.create(&Vec::from_iter(self.uses.keys()));
        script.text
    }

    /// The script of the changes since the last script; empty if there are none.
    pub(crate) fn change_script(&mut self, table: &str) -> String {
        let (added, removed) = (std::mem::take(&mut self.added), std::mem::take(&mut self.removed));
        let (added, removed) = (Vec::from_iter(&added), Vec::from_iter(&removed));
        let mut script = Script { table, text: String::new() };
        script.elements("delete", &removed, |entry| entry.split(" : ").next().unwrap_or(entry));
        let old_chains = chain_names(&removed);
        for name in &old_chains {
            script.line("flush chain", name);
        }
        script.create(&added);
        for name in old_chains.difference(&chain_names(&added)) {
            script.line("delete chain", name);
        }
        for item in removed {
            if let Item::Set { kind, name, .. } = item {
                script.line(&format!("delete {kind}"), name);
            }
        }
        script.text
    }

    pub(super) fn counts(&self) -> Counts {
        let mut counts = Counts::default();
        for item in self.uses.keys() {
            match item {
                Item::Set { .. } => {}
                Item::Chain { rules, .. } => counts.rules += rules.len(),
                Item::Element { set, .. } => *counts.elements.entry(set.clone()).or_default() += 1,
            }
        }
        counts
    }
}

fn chain_names<'a>(items: &[&'a Item]) -> BTreeSet<&'a str> {
    let names = items.iter().filter_map(|item| match item {
        Item::Chain { name, .. } => Some(name.as_str()),
        _ => None,
    });
    names.collect()
}

struct Script<'a> {
    table: &'a str,
    text: String,
}

impl Script<'_> {
    fn line(&mut self, command: &str, arguments: &str) {
        self.text.extend([command, " ", self.table, " ", arguments, "\n"]);
    }

    /// Declares all sets and chains before the rules and elements that refer to them.
    fn create(&mut self, items: &[&Item]) {
        for item in items {
            match item {
                Item::Set { kind, name, declaration } => {
                    self.line(&format!("add {kind}"), &format!("{name} {{ {declaration}; }}"));
                }
                Item::Chain { name, hook: Some(hook), .. } => {
                    self.line("add chain", &format!("{name} {{ type {hook}; }}"));
                }
                Item::Chain { name, .. } => self.line("add chain", name),
                Item::Element { .. } => {}
            }
        }
        for item in items {
            if let Item::Chain { name, rules, .. } = item {
                rules.iter().for_each(|rule| self.line("add rule", &format!("{name} {rule}")));
            }
        }
        self.elements("add", items, |entry| entry);
    }

    /// One command for each set, which `nft` takes much faster than one for each element.
    fn elements(&mut self, verb: &str, items: &[&Item], part: fn(&str) -> &str) {
        let mut by_set: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for item in items {
            if let Item::Element { set, entry } = item {
                by_set.entry(set).or_default().push(part(entry));
            }
        }
        for (set, entries) in by_set {
            self.line(&format!("{verb} element"), &format!("{set} {{ {} }}", entries.join(", ")));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chain(name: &str, rule: &str) -> Item {
        Item::chain(name, vec![rule.to_owned()])
    }

    #[test]
    fn a_shared_item_goes_with_its_last_user() {
        let mut rules = Ruleset::default();
        rules.add(vec![chain("c", "drop"); 2]);
        rules.full_script("t");
        rules.remove(vec![chain("c", "drop")]);
        assert_eq!(rules.change_script("t"), "");
        rules.remove(vec![chain("c", "drop")]);
        assert_eq!(rules.change_script("t"), "flush chain t c\ndelete chain t c\n");
    }

    #[test]
    fn a_changed_chain_is_refilled_and_the_rest_is_left_alone() {
        let mut rules = Ruleset::default();
        rules.replace(vec![chain("c", "drop"), chain("same", "drop")]);
        rules.full_script("t");
        rules.replace(vec![chain("never-sent", "drop")]);
        rules.replace(vec![chain("c", "accept"), chain("same", "drop")]);
        assert_eq!(
            rules.change_script("t"),
            "flush chain t c\nadd chain t c\nadd rule t c accept\n"
        );
    }
}

//! All controllers by their upstream names, and which of them `--controllers` selects.

use kstore_agent_machinery::{Agent, Controller};

use crate::ControllerOptions;

const AREAS: &[&[Entry]] = &[
    crate::workloads::CONTROLLERS,
    crate::batch::CONTROLLERS,
    crate::autoscaler::CONTROLLERS,
    crate::policy::CONTROLLERS,
    crate::network::CONTROLLERS,
    crate::cleanup::CONTROLLERS,
    crate::gated::CONTROLLERS,
    crate::nodes::CONTROLLERS,
    crate::storage::CONTROLLERS,
    crate::devices::CONTROLLERS,
    crate::identity::CONTROLLERS,
];

/// Makes the queues of a controller: none if the options lack what it needs, an error if they are wrong.
type Build = fn(&ControllerOptions) -> Result<Vec<Controller>, String>;

/// One of upstream's controllers.
pub(crate) struct Entry {
    name: &'static str,
    alias: Option<&'static str>,
    account: Option<&'static str>,
    is_default: bool,
    build: Build,
}

impl Entry {
    pub(crate) const fn new(name: &'static str, build: Build) -> Self {
        Self { name, alias: None, account: None, is_default: true, build }
    }

    /// Its name in older releases.
    pub(crate) const fn alias(self, alias: &'static str) -> Self {
        Self { alias: Some(alias), ..self }
    }

    /// The service account in `kube-system` as which it writes.
    pub(crate) const fn account(self, account: &'static str) -> Self {
        Self { account: Some(account), ..self }
    }

    /// It runs only if it is named.
    pub(crate) const fn off_by_default(self) -> Self {
        Self { is_default: false, ..self }
    }

    fn is_named_by(&self, word: &str) -> bool {
        let name = word.strip_prefix('-').unwrap_or(word);
        name == self.name || Some(name) == self.alias
    }
}

fn entries() -> impl Iterator<Item = &'static Entry> {
    AREAS.iter().copied().flatten()
}

/// The controllers that a list selects. The first word that names a controller counts.
fn selected(list: &str) -> Result<Vec<&'static Entry>, String> {
    let words: Vec<&str> = list.split(',').filter(|word| !word.is_empty()).collect();
    let is_known = |word: &str| word == "*" || entries().any(|entry| entry.is_named_by(word));
    if let Some(word) = words.iter().find(|word| !is_known(word)) {
        return Err(format!("{word:?} is not in the list of known controllers"));
    }
    let runs = |entry: &&Entry| match words.iter().find(|word| entry.is_named_by(word)) {
        Some(word) => !word.starts_with('-'),
        None => entry.is_default && words.contains(&"*"),
    };
    Ok(entries().filter(runs).collect())
}

/// The controller manager, or what is wrong with its options.
pub fn agent(options: &ControllerOptions) -> Result<Agent, String> {
    let mut controllers = Vec::new();
    for entry in selected(&options.controllers)? {
        for mut controller in
            (entry.build)(options).map_err(|why| format!("{}: {why}", entry.name))?
        {
            controller.account = entry.account;
            controllers.push(controller);
        }
    }
    Ok(Agent::new("kube-controller-manager", controllers))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(list: &str) -> Result<Vec<&str>, String> {
        Ok(selected(list)?.iter().map(|entry| entry.name).collect())
    }

    #[test]
    fn controllers_are_selected_by_new_and_old_names() {
        assert_eq!(names("podgc").unwrap(), ["pod-garbage-collector-controller"]);
        assert_eq!(names("*,-deployment-controller").unwrap().len(), names("*").unwrap().len() - 1);
        assert_eq!(names("*,-x").unwrap_err(), "\"-x\" is not in the list of known controllers");
    }
}

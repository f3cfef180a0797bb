//! Turns a configuration into plugins, and into profiles that say which of them run where.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::json;

use crate::config::{self, Choice, File, Point, require};
use crate::plugin::Plugin;
use crate::plugins::{REGISTRY, Row};
use crate::preemption::{self, Preemption};

/// A position in `Framework::plugins`.
pub(crate) type PluginId = usize;

pub(crate) struct Instance {
    pub(crate) row: &'static Row,
    pub(crate) plugin: Box<dyn Plugin>,
}

/// How the pods with one `schedulerName` are scheduled.
pub(crate) struct Profile {
    /// Zero for a share that depends on the size of the cluster.
    pub(crate) percentage: usize,
    pub(crate) pre_enqueue: Vec<PluginId>,
    pub(crate) filter: Vec<PluginId>,
    /// Its other plugins. They do not filter, but their cycles begin in `pre_filter`, too.
    pub(crate) passive: Vec<PluginId>,
    pub(crate) post_filter: Vec<PluginId>,
    pub(crate) preemption: Option<Preemption>,
    pub(crate) score: Vec<(PluginId, i64)>,
    pub(crate) reserve: Vec<PluginId>,
    /// All that a binding waits for: `Permit`, then `PreBind`.
    pub(crate) before_binding: Vec<(Point, PluginId)>,
}

#[derive(Default)]
pub(crate) struct Framework {
    pub(crate) plugins: Vec<Instance>,
    pub(crate) profiles: BTreeMap<String, Arc<Profile>>,
}

impl Framework {
    pub(crate) fn new(file: &File) -> Result<Self, String> {
        let mut framework = Self::default();
        let default = file.profiles.is_empty().then(config::Profile::default);
        for written in file.profiles.iter().chain(&default) {
            let implied = (file.profiles.len() <= 1).then_some(crate::NAME);
            let name = written.scheduler_name.as_deref().or(implied);
            let name = name.ok_or("each of several profiles needs a schedulerName")?;
            let profile = framework.profile(file, written);
            let profile = profile.map_err(|why| format!("profile {name}: {why}"))?;
            if framework.profiles.insert(name.to_owned(), Arc::new(profile)).is_some() {
                return Err(format!("two profiles are named {name}"));
            }
        }
        Ok(framework)
    }

    fn profile(&mut self, file: &File, written: &config::Profile) -> Result<Profile, String> {
        let mut ids = BTreeMap::new();
        let named = written.plugins.values().flat_map(|set| &set.enabled);
        for Choice { name, .. } in everywhere(written).iter().chain(named) {
            if !ids.contains_key(name) {
                let id = self.instantiate(file, written, name);
                ids.insert(name.clone(), id.map_err(|why| format!("plugin {name}: {why}"))?);
            }
        }
        let at = |point| enabled(written, point).into_iter().map(|choice| ids[&choice.name]);
        let runs = |point, plugin| find(&enabled(written, point), plugin).is_some();
        require(runs(Point::QueueSort, "PrioritySort"), "no queue sort plugin is enabled")?;
        require(runs(Point::Bind, "DefaultBinder"), "no bind plugin is enabled")?;
        let percentage =
            written.percentage_of_nodes_to_score.unwrap_or(file.percentage_of_nodes_to_score);
        require(percentage <= 100, "percentageOfNodesToScore must be from 0 to 100")?;
        let preemption = Preemption::new(&written.args(preemption::NAME))?;
        let filter: Vec<_> = at(Point::Filter).collect();
        let weighted = |choice: Choice| (ids[&choice.name], choice.weight.max(1).into());
        let labelled = |point| at(point).map(move |id| (point, id));
        Ok(Profile {
            percentage,
            pre_enqueue: at(Point::PreEnqueue).collect(),
            passive: ids.values().copied().filter(|id| !filter.contains(id)).collect(),
            filter,
            post_filter: at(Point::PostFilter).collect(),
            preemption: runs(Point::PostFilter, preemption::NAME).then_some(preemption),
            score: enabled(written, Point::Score).into_iter().map(weighted).collect(),
            reserve: at(Point::Reserve).collect(),
            before_binding: labelled(Point::Permit).chain(labelled(Point::PreBind)).collect(),
        })
    }

    fn instantiate(
        &mut self,
        file: &File,
        written: &config::Profile,
        name: &str,
    ) -> Result<PluginId, String> {
        let row = REGISTRY.iter().find(|row| row.name == name).ok_or("it does not exist")?;
        let mut args = written.args(name);
        let ignored: Vec<_> =
            file.extenders.iter().flat_map(|one| one.ignored_resources()).collect();
        if name == "NodeResourcesFit" && !ignored.is_empty() {
            args["ignoredResources"] = json!(ignored);
        }
        let plugin = (row.build)(&args)?;
        let shared = self.plugins.iter().position(|known| row.is_shared && known.row.name == name);
        Ok(shared.unwrap_or_else(|| {
            self.plugins.push(Instance { row, plugin });
            self.plugins.len() - 1
        }))
    }
}

fn find<'a>(choices: &'a [Choice], name: &str) -> Option<&'a Choice> {
    choices.iter().find(|choice| choice.name == name)
}

/// The default plugins as `multiPoint` changes them. One that it names again keeps its place.
fn everywhere(written: &config::Profile) -> Vec<Choice> {
    let set = written.plugins.get(&Point::All).cloned().unwrap_or_default();
    let kept = REGISTRY.iter().filter(|row| !set.disables(row.name));
    let mut all: Vec<_> =
        kept.map(|row| Choice { name: row.name.into(), weight: row.weight }).collect();
    for choice in set.enabled {
        match all.iter_mut().find(|known| known.name == choice.name) {
            Some(known) => *known = choice,
            None => all.push(choice),
        }
    }
    all
}

/// The plugins of an extension point: those that it names again, the inherited ones, its own.
fn enabled(written: &config::Profile, point: Point) -> Vec<Choice> {
    let mut inherited = everywhere(written);
    let Some(set) = written.plugins.get(&point) else { return inherited };
    inherited.retain(|choice| !set.disables(&choice.name));
    let named = set.enabled.iter().cloned();
    let (again, own): (Vec<_>, _) = named.partition(|one| find(&inherited, &one.name).is_some());
    let mut all = Vec::new();
    for choice in [again, inherited, own].concat() {
        if find(&all, &choice.name).is_none() {
            all.push(choice);
        }
    }
    all
}

//! All resources that are served at a time.
//!
//! A catalogue never changes: another takes its place, and a request keeps the one that it began with.

use std::sync::{Arc, LazyLock};

use crate::custom::rank;
use crate::{Choice, Kind, ROWS, Row, beta};

/// All resources, in the order in which discovery lists them.
#[derive(Debug)]
pub struct Catalogue {
    kinds: Vec<Arc<Kind>>,
    /// Places of the kinds, sorted by the names of their paths.
    by_path: Vec<usize>,
    /// Versions of custom resources that no client may ask for. Webhooks and managers of fields may still name them.
    unserved: Vec<Arc<Kind>>,
}

impl Catalogue {
    /// The built-in resources.
    #[must_use]
    pub fn built_in() -> Arc<Self> {
        static BUILT_IN: LazyLock<Arc<Catalogue>> = LazyLock::new(|| {
            Arc::new(Catalogue::of(ROWS.iter().map(Kind::built_in).map(Arc::new).collect()))
        });
        Arc::clone(&BUILT_IN)
    }

    /// The built-in resources that an operator wants to have served.
    #[must_use]
    pub fn serving(choice: &Choice) -> Arc<Self> {
        if *choice == Choice::default() {
            return Self::built_in();
        }
        let mut rows: Vec<&'static Row> = ROWS.iter().chain(beta::ROWS).collect();
        // Discovery has all versions of a group together, the preferred one first.
        rows.sort_by_key(|row| ROWS.iter().position(|first| first.group == row.group));
        rows.retain(|row| choice.takes(row));
        Arc::new(Self::of(rows.into_iter().map(Kind::built_in).map(Arc::new).collect()))
    }

    /// The same with these custom resources in the place of the others. They come last, by their groups, and the
    /// preferred version first.
    #[must_use]
    pub fn with_custom(&self, mut custom: Vec<Arc<Kind>>) -> Arc<Self> {
        custom.sort_by_cached_key(|kind| {
            (kind.group.clone(), rank(&kind.version), kind.resource.clone())
        });
        let is_built_in = |kind: &&Arc<Kind>| kind.custom().is_none();
        let built_in: Vec<Arc<Kind>> = self.iter().filter(is_built_in).cloned().collect();
        // A definition does not take the place of what is there.
        custom.retain(|own| {
            let is_it = |kind: &Arc<Kind>| kind.group == own.group && kind.resource == own.resource;
            !built_in.iter().any(is_it)
        });
        Arc::new(Self::of(built_in.into_iter().chain(custom).collect()))
    }

    fn of(kinds: Vec<Arc<Kind>>) -> Self {
        let (kinds, unserved): (Vec<_>, _) = kinds.into_iter().partition(|kind| kind.is_served());
        let mut by_path: Vec<usize> = (0..kinds.len()).collect();
        by_path.sort_by_key(|at| path(&kinds[*at]));
        Self { kinds, by_path, unserved }
    }

    /// Every resource, in the order of discovery.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Kind>> {
        self.kinds.iter()
    }

    /// The resource of a path.
    #[must_use]
    pub fn resource(&self, group: &str, version: &str, resource: &str) -> Option<&Arc<Kind>> {
        let wanted = (group, version, resource);
        let found = self.by_path.binary_search_by(|at| path(&self.kinds[*at]).cmp(&wanted));
        found.ok().map(|place| &self.kinds[self.by_path[place]])
    }

    /// The resource whose objects are of a kind.
    #[must_use]
    pub fn kind(&self, group: &str, version: &str, kind: &str) -> Option<&Arc<Kind>> {
        let same =
            |own: &&Arc<Kind>| (&*own.group, &*own.version, &*own.kind) == (group, version, kind);
        self.kinds.iter().find(same)
    }

    /// A resource in all its versions and groups, served or not.
    #[must_use]
    pub fn versions_of(&self, kind: &Kind) -> Vec<Arc<Kind>> {
        let is_same = |other: &&Arc<Kind>| {
            other.resource == kind.resource && other.stored_under == kind.stored_under
        };
        self.kinds.iter().chain(&self.unserved).filter(is_same).cloned().collect()
    }

    /// A resource in the version that clients prefer.
    #[must_use]
    pub fn preferred(&self, group: &str, resource: &str) -> Option<&Arc<Kind>> {
        self.kinds.iter().find(|own| own.group == group && own.resource == resource)
    }
}

/// What the path of a resource names.
fn path(kind: &Kind) -> (&str, &str, &str) {
    (&kind.group, &kind.version, &kind.resource)
}

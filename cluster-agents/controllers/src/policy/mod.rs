//! Controllers of disruption budgets and quotas.

pub(crate) mod disruption;
pub(crate) mod quota;

use crate::catalogue::Entry;

pub(crate) const CONTROLLERS: &[Entry] = &[
    Entry::new("disruption-controller", |_| {
        Ok(vec![disruption::controller(), disruption::stale::controller()])
    })
    .alias("disruption")
    .account("disruption-controller"),
    Entry::new("resourcequota-controller", |_| Ok(vec![quota::controller()]))
        .alias("resourcequota")
        .account("resourcequota-controller"),
];

//! Controllers of disruption budgets, quotas, aggregated roles and admission policies.

mod aggregation;
pub(crate) mod disruption;
pub(crate) mod quota;
mod type_check;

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
    Entry::new(aggregation::NAME, |_| Ok(vec![aggregation::controller()]))
        .alias("clusterrole-aggregation")
        .account(aggregation::NAME),
    Entry::new(type_check::NAME, |_| Ok(vec![type_check::controller()])).account(type_check::NAME),
];

//! The bounds of the search. What it finds is compared with upstream by scenarios.

use kstore_agent_machinery::objects::devices::{CLAIMS_BY_DEVICE, SLICES_BY_POOL};
use kstore_agent_testing::Server;
use kstore_kubernetes_types::core::Node;
use serde_json::{Value, json};

use super::{Allocator, BUDGET, Effort, Reservations, SLICES_BY_NODE};

/// Allocates claims with one request each, with a twentieth of the budget.
fn allocate(devices: usize, counts: &[i64]) -> Result<usize, String> {
    let devices: Vec<Value> = (0..devices).map(|at| json!({"name": format!("d{at}")})).collect();
    let mut server = Server::with([
        json!({"kind": "DeviceClass", "metadata": {"name": "any"}}),
        json!({"kind": "ResourceSlice", "metadata": {"name": "s"}, "spec": {"driver": "d",
            "pool": {"name": "p", "resourceSliceCount": 1}, "allNodes": true, "devices": devices}}),
    ]);
    for count in counts {
        let request = json!({"name": "r", "exactly": {"deviceClassName": "any", "count": count}});
        server.put(json!({"kind": "ResourceClaim", "metadata": {"generateName": "c"},
            "spec": {"devices": {"requests": [request]}}}));
    }
    let world = &mut server.world;
    world.declare(&SLICES_BY_NODE);
    world.declare(&SLICES_BY_POOL);
    world.declare(&CLAIMS_BY_DEVICE);
    let claims: Vec<_> = world.tables.resource_claims.all().map(AsRef::as_ref).collect();
    let mut allocator = Allocator { effort: Effort(BUDGET - BUDGET / 20), ..Allocator::default() };
    let solution = allocator.allocate(world, &Reservations::default(), &claims, &Node::default());
    solution.map(|found| found.allocations.len()).map_err(|rejection| rejection.message())
}

#[test]
fn one_device_too_few_is_seen_without_trying_combinations() {
    assert_eq!(allocate(32, &[32]), Ok(1));
    assert_eq!(allocate(31, &[32]).unwrap_err(), "cannot allocate all claims");
}

#[test]
fn an_exponential_search_ends_with_its_budget() {
    assert!(allocate(40, &[20, 21]).unwrap_err().ends_with("timed out trying to allocate devices"));
}

#[test]
fn huge_requests_are_errors() {
    assert!(allocate(1, &[i64::MAX]).unwrap_err().ends_with("exceeds the claim limit of 32"));
    assert!(allocate(600, &[32; 17]).unwrap_err().ends_with("at most 512 devices"));
}

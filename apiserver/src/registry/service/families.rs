//! Which IP families a service gets: `ipFamilyPolicy` and `ipFamilies`, from what it asks for and what the cluster has.

use kstore_objects::field::{FieldErrors, Path};
use kstore_objects::object::{self, Object};
use serde_json::Value;

use super::ranges::{ServiceNetwork, family_of};

/// The members of a spec that are about cluster IPs.
pub(super) const MEMBERS: [&str; 4] = ["clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy"];

const SINGLE: &str = "SingleStack";
const REQUIRE: &str = "RequireDualStack";

pub(super) fn texts(spec: &Object, list: &str) -> Vec<String> {
    object::list(spec, &[list]).iter().filter_map(Value::as_str).map(str::to_owned).collect()
}

/// Fills in policy and families. What is malformed is left to validation.
pub(super) fn settle(
    spec: &mut Object,
    old: Option<&Object>,
    network: &ServiceNetwork,
) -> FieldErrors {
    let mut errors = FieldErrors::default();
    // Such a service has only the endpoints that its user writes, of whatever family.
    let is_manual = object::text(spec, &["clusterIP"]) == "None"
        && object::map(spec, &["selector"]).is_none_or(Object::is_empty);
    object::set_default(spec, &["ipFamilyPolicy"], if is_manual { REQUIRE } else { SINGLE });
    let policy = object::text(spec, &["ipFamilyPolicy"]).to_owned();
    if policy == SINGLE {
        keep_one(spec, old, &mut errors);
    }
    let has_both = is_manual || network.is_dual_stack();
    if !has_both {
        refuse_ipv6(spec, &mut errors);
    }
    let mut families = families_asked_for(spec, &mut errors);
    let count = if policy != SINGLE && has_both { 2 } else { 1 };
    for family in ["IPv4", "IPv6"].map(str::to_owned) {
        if families.len() < count && !families.contains(&family) {
            families.push(family);
        }
    }
    object::set(spec, &["ipFamilies"], families);
    errors
}

/// A service that becomes single-stack loses its second family; asking for two anew is a mistake.
fn keep_one(spec: &mut Object, old: Option<&Object>, errors: &mut FieldErrors) {
    for (list, what) in [("clusterIPs", "cluster IPs"), ("ipFamilies", "IP families")] {
        let [first, _] = object::list(spec, &[list]) else { continue };
        if old.is_some_and(|old| old.get(list) == spec.get(list)) {
            let kept = vec![first.clone()];
            object::set(spec, &[list], kept);
        } else {
            let why = format!(
                "must be 'RequireDualStack' or 'PreferDualStack' when multiple {what} are specified"
            );
            errors.invalid(&Path::new("spec.ipFamilyPolicy"), SINGLE, why);
        }
    }
}

fn refuse_ipv6(spec: &Object, errors: &mut FieldErrors) {
    if object::text(spec, &["ipFamilyPolicy"]) == REQUIRE {
        let why = "this cluster is not configured for dual-stack services";
        errors.invalid(&Path::new("spec.ipFamilyPolicy"), REQUIRE, why);
    }
    let ips = texts(spec, "clusterIPs");
    if let Some(index) = texts(spec, "ipFamilies").iter().position(|family| family == "IPv6") {
        errors.invalid(
            &Path::new("spec.ipFamilies").index(index),
            "IPv6",
            "not configured on this cluster",
        );
    } else if let Some(index) = ips.iter().position(|ip| ip.parse().map(family_of) == Ok("IPv6")) {
        errors.invalid(
            &Path::new("spec.clusterIPs").index(index),
            ips,
            "IPv6 is not configured on this cluster",
        );
    }
}

/// The families that are named, and those that follow from cluster IPs.
fn families_asked_for(spec: &Object, errors: &mut FieldErrors) -> Vec<String> {
    let mut families = texts(spec, "ipFamilies");
    for (index, ip) in texts(spec, "clusterIPs").into_iter().enumerate() {
        let Ok(family) = ip.parse().map(family_of) else { break };
        match families.get(index) {
            None => families.push(family.to_owned()),
            Some(named) if named == family => {}
            Some(named) => {
                let why =
                    format!("expected an {named} value as indicated by `ipFamilies[{index}]`");
                errors.invalid(&Path::new("spec.clusterIPs").index(index), ip, why);
            }
        }
    }
    families
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const ONE: &str = "10.96.0.0/12";
    const BOTH: &str = "10.96.0.0/12,fd00::/108";

    fn settled(network: &str, mut spec: Value, old: &Value) -> String {
        let spec = spec.as_object_mut().unwrap();
        let errors = settle(spec, old.as_object(), &network.parse().unwrap());
        if errors.is_empty() { texts(spec, "ipFamilies").join(" ") } else { errors.joined() }
    }

    #[test]
    fn a_new_service_gets_the_families_that_it_asks_for_and_the_cluster_has() {
        let prefer = json!({"ipFamilyPolicy": "PreferDualStack"});
        for (network, spec, wanted) in [
            (BOTH, json!({}), "IPv4"),
            (ONE, prefer.clone(), "IPv4"),
            (BOTH, prefer, "IPv4 IPv6"),
            (BOTH, json!({"ipFamilyPolicy": REQUIRE, "clusterIPs": ["fd00::9"]}), "IPv6 IPv4"),
            (ONE, json!({"clusterIP": "None"}), "IPv4 IPv6"),
            (ONE, json!({"ipFamilyPolicy": REQUIRE}), "not configured for dual-stack services"),
            (ONE, json!({"ipFamilies": ["IPv6"]}), "not configured on this cluster"),
        ] {
            let got = settled(network, spec, &Value::Null);
            assert!(got.ends_with(wanted), "{got}");
        }
    }

    #[test]
    fn only_an_update_to_single_stack_drops_the_second_family() {
        let spec = json!({"ipFamilyPolicy": SINGLE, "ipFamilies": ["IPv6", "IPv4"]});
        assert_eq!(settled(BOTH, spec.clone(), &spec), "IPv6");
        assert!(settled(BOTH, spec, &Value::Null).ends_with("IP families are specified"));
    }
}

//! The systemd cgroup driver: every cgroup is a slice, and systemd has to know its limits, or it resets them.

use std::process::{Command, Stdio};

use super::hierarchy::{CPU_PERIOD, Limits, Support, limit_or};
use super::v2::cpu_weight;

/// The path of a slice: `a`, `b-c` is `a.slice/a-b_c.slice`.
pub(super) fn path(names: &[&str]) -> String {
    let names: Vec<String> = names.iter().map(|name| name.replace('-', "_")).collect();
    let slices = (1..=names.len()).map(|depth| format!("{}.slice", names[..depth].join("-")));
    slices.collect::<Vec<_>>().join("/")
}

/// The last of the names from which [`path`] made a slice.
pub(super) fn last_name(slice: &str) -> Option<String> {
    Some(slice.strip_suffix(".slice")?.rsplit('-').next()?.replace('_', "-"))
}

/// Starts a slice with these limits, or changes them.
pub(super) fn apply(cgroup: &str, limits: &Limits, support: Support) -> Result<(), String> {
    systemctl("start", cgroup, &[])?;
    systemctl("set-property", cgroup, &properties(limits, support))
}

/// Stops a slice, and makes systemd forget its limits.
pub(super) fn remove(cgroup: &str) -> Result<(), String> {
    systemctl("revert", cgroup, &[])?;
    systemctl("stop", cgroup, &[])
}

fn properties(limits: &Limits, support: Support) -> [String; 4] {
    let (shares, memory) = (limits.cpu_shares, limit_or(limits.memory, "infinity"));
    let (cpu, memory) = if support.is_v2 {
        (format!("CPUWeight={}", cpu_weight(shares)), format!("MemoryMax={memory}"))
    } else {
        (format!("CPUShares={shares}"), format!("MemoryLimit={memory}"))
    };
    let quota = rounded(limits).cpu_quota.map(|quota| format!("{}%", quota / PERCENT));
    let pids = limit_or(limits.pids, "infinity");
    [cpu, memory, format!("CPUQuota={}", quota.unwrap_or_default()), format!("TasksMax={pids}")]
}

const PERCENT: u64 = CPU_PERIOD / 100;

/// systemd keeps quotas in whole percents, and runtimes round those of containers up.
pub(super) fn rounded(limits: &Limits) -> Limits {
    let cpu_quota = limits.cpu_quota.map(|quota| quota.div_ceil(PERCENT).saturating_mul(PERCENT));
    Limits { cpu_quota, ..limits.clone() }
}

fn systemctl(verb: &str, cgroup: &str, arguments: &[String]) -> Result<(), String> {
    let unit = cgroup.rsplit('/').next().unwrap_or(cgroup);
    let mut command = Command::new("systemctl");
    command.args(["--runtime", "--no-reload", "--no-ask-password", verb, "--", unit]);
    let why = match command.args(arguments).stdin(Stdio::null()).output() {
        Ok(output) if output.status.success() => return Ok(()),
        Ok(output) => String::from_utf8_lossy(&output.stderr).trim().to_owned(),
        Err(error) => error.to_string(),
    };
    Err(format!("the cgroup driver is systemd: systemctl {verb} {unit}: {why}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slice_repeats_the_names_of_its_ancestors() {
        assert_eq!(path(&["kubepods", "pod1-2"]), "kubepods.slice/kubepods-pod1_2.slice");
        assert_eq!(last_name("kubepods-pod1_2.slice").unwrap(), "pod1-2");
    }

    #[test]
    fn a_quota_is_rounded_up_to_a_percent() {
        let limits = Limits { cpu_shares: 1024, cpu_quota: Some(2500), ..Limits::default() };
        let properties = properties(&limits, Support { is_v2: true, ..Support::default() });
        assert_eq!(
            properties.join(" "),
            "CPUWeight=39 MemoryMax=infinity CPUQuota=3% TasksMax=infinity"
        );
    }
}

//! A few seeds and scenarios, through the command line. CI runs many.

use std::process::Command;

fn simulate(arguments: &str) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_cluster-sim"));
    let output = command.args(arguments.split(' ')).output().expect("the simulator was built");
    let printed = String::from_utf8_lossy(&output.stdout).into_owned();
    assert!(output.status.success(), "{printed}{}", String::from_utf8_lossy(&output.stderr));
    printed
}

#[test]
fn seeds_break_no_invariant_and_write_the_same_history_in_another_process() {
    assert_eq!(simulate("--seeds 4 --threads 1"), simulate("--seeds 4 --threads 2"));
}

#[test]
fn a_trace_does_not_change_the_run() {
    assert!(simulate("--seed 5").ends_with(&simulate("--first 5 --seeds 1")));
}

#[test]
fn scenarios_end_as_recorded_also_when_agents_are_killed() {
    simulate("scenarios garbage");
}

//! Plants known bugs, one after the other, and looks for the first seed that finds each.

use kstore_jepsen::sim::{Fixed, Settings};
use kstore_planted::{Bug, plant};

use crate::runner::{run_all, run_apart, wrong};

/// As much of a violation as fits a line.
const SHOWN: usize = 110;

/// Prints which seed finds the bug, or each one of "all"; whether none was missed.
pub(crate) fn find(name: &str, threads: u64, seeds: &[u64], fixed: &Fixed) -> Result<bool, String> {
    let bugs = match name {
        "all" => Bug::OF_STORE.to_vec(),
        name => vec![name.parse()?],
    };
    // A bug may show as a panic, which is told in the table.
    std::panic::set_hook(Box::new(|_| ()));
    println!("{:<22} {:>5}  what was violated", "bug", "seed");
    let mut missed = 0;
    for bug in &bugs {
        plant(*bug)?;
        let one = |seed, _| run_apart(&Settings::drawn(seed, fixed));
        let outcomes = run_all(threads, seeds, one, |outcome| !wrong(outcome).is_empty());
        let mut found = outcomes.iter().map(|(seed, outcome)| (seed, wrong(outcome)));
        match found.find(|(_, wrong)| !wrong.is_empty()) {
            Some((seed, wrong)) => {
                let first: String = wrong[0].replace('\n', " ").chars().take(SHOWN).collect();
                println!("{:<22} {seed:>5}  {first}", bug.to_string());
            }
            None => {
                missed += 1;
                println!("{:<22} {:>5}  MISSED: {}", bug.to_string(), "-", bug.what());
            }
        }
    }
    println!("{} planted, {missed} missed", bugs.len());
    Ok(missed == 0)
}

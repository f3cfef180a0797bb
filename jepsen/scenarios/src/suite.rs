//! The files of scripts and recordings.
#![expect(clippy::disallowed_methods, reason = "a test tool reads and writes its own files")]

use std::fs;
use std::path::{Path, PathBuf};

use crate::{Recording, Result, Scenario, recording, script};

const HEADER: &str = "# Recorded from upstream's controller manager and scheduler. Do not edit.\n";

/// A directory with `cases` and `recorded`.
#[derive(Debug)]
pub struct Suite(pub PathBuf);

/// The directory of this crate's sources.
impl Default for Suite {
    fn default() -> Self {
        Self(env!("CARGO_MANIFEST_DIR").into())
    }
}

impl Suite {
    /// All scenarios with their recordings, in the order of their files.
    ///
    /// # Errors
    /// When a file cannot be read or parsed.
    pub fn scenarios(&self) -> Result<Vec<Scenario>> {
        let cases = self.0.join("cases");
        let entries = fs::read_dir(&cases).map_err(|why| failure(&cases, &why))?;
        let names = entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
        let mut names: Vec<String> = names.collect();
        names.sort();
        let files = names.iter().filter_map(|name| name.strip_suffix(".txt"));
        Ok(files.map(|file| self.read(file)).collect::<Result<Vec<_>>>()?.concat())
    }

    /// Replaces the recording of a scenario, and drops those of scenarios that have left its file.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn save(&self, recorded: &Scenario, new: &Recording) -> Result<()> {
        // Shards record side by side.
        let cases = self.path("cases", &recorded.file);
        let lock = fs::File::open(&cases).map_err(|why| failure(&cases, &why))?;
        lock.lock().map_err(|why| failure(&cases, &why))?;
        let mut text = HEADER.to_owned();
        for Scenario { name, recording, .. } in &self.read(&recorded.file)? {
            let recording = if *name == recorded.name { Some(new) } else { recording.as_ref() };
            text.extend(recording.map(|recording| format!("\n=== {name}\n{recording}")));
        }
        let path = self.path("recorded", &recorded.file);
        fs::write(&path, text).map_err(|why| failure(&path, &why))
    }

    fn read(&self, file: &str) -> Result<Vec<Scenario>> {
        let path = self.path("cases", file);
        let text = fs::read_to_string(&path).map_err(|why| failure(&path, &why))?;
        let recorded = fs::read_to_string(self.path("recorded", file)).unwrap_or_default();
        let mut recordings = recording::parse(&recorded);
        let mut scenarios = script::parse(file, &text)?;
        for scenario in &mut scenarios {
            scenario.recording = recordings.remove(&scenario.name);
        }
        Ok(scenarios)
    }

    fn path(&self, folder: &str, file: &str) -> PathBuf {
        self.0.join(folder).join(format!("{file}.txt"))
    }
}

fn failure(path: &Path, why: &std::io::Error) -> String {
    format!("{}: {why}", path.display())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_scenario_is_recorded() {
        for scenario in Suite::default().scenarios().unwrap() {
            assert!(scenario.recording.is_some(), "{}", scenario.title());
        }
    }
}

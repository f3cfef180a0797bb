//! `kstore envtest`: lays out the programs that controller-runtime's envtest looks for.
//!
//! ```text
//!   DIR/etcd             a link to this program; with --in-memory a script that adds that flag
//!   DIR/kube-apiserver   a link to this program
//!   DIR/kubectl          a link to the kubectl on the PATH, unless DIR has one
//! ```
//!
//! Invariant: only links and this command's own script are replaced, never a real etcd or kube-apiserver.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use kstore_host::os::OsDisk;
use kstore_host::programs::{self, Launcher};
use kstore_host::{Disk as _, read_file};

use crate::server::{Medium, in_shell};
use crate::{complain, print};

pub(crate) const HELP: &str = "\
usage: kstore envtest [--in-memory] DIR

Lays out in DIR the programs that controller-runtime's envtest looks for: etcd and kube-apiserver,
which start this kstore, and kubectl, if there is one on the PATH. It prints the absolute path of
DIR, for KUBEBUILDER_ASSETS, and may be run again at any time.

  --in-memory                        that etcd keeps its data in memory, and loses them when it ends

example:
  export KUBEBUILDER_ASSETS=\"$(kstore envtest --in-memory bin/envtest)\"
  go test ./...
";

/// How the script begins; a later run recognises it by that.
const SCRIPT_HEAD: &str = "#!/bin/sh\n# Written by kstore envtest.\n";

/// A longer file is not that script.
const SCRIPT_BYTES: u64 = 32 << 10;

/// Runs the command. `words` are the program's name and what stands behind the command.
pub(crate) fn run(words: &[OsString]) -> ExitCode {
    let mut medium = Medium::Disk;
    let mut directories = Vec::new();
    for word in words.iter().skip(1) {
        match word.to_str() {
            Some("--help" | "-h") => return print(HELP),
            Some("--in-memory") => medium = Medium::Memory,
            Some(flag) if flag.starts_with('-') => return fail(&format!("unknown flag: {flag}")),
            Some(directory) => directories.push(Path::new(directory)),
            None => return fail("the name of the directory is not UTF-8"),
        }
    }
    let [directory] = directories[..] else { return fail("it takes one directory") };
    match lay_out(directory, medium) {
        Ok(directory) => print(&format!("{}\n", directory.display())),
        Err(why) => fail(&why),
    }
}

fn fail(why: &str) -> ExitCode {
    complain(&format!("kstore envtest: {why}"));
    ExitCode::FAILURE
}

/// Installs the programs; returns the absolute path of the directory.
fn lay_out(directory: &Path, medium: Medium) -> Result<PathBuf, String> {
    let made = OsDisk.create_dir(directory).and_then(|()| std::path::absolute(directory));
    let directory = made.map_err(|error| format!("make {}: {error}", directory.display()))?;
    let kstore = std::env::current_exe().map_err(|error| format!("find this program: {error}"))?;
    let etcd = match medium {
        Medium::Disk => Launcher::Link(kstore.clone()),
        Medium::Memory => {
            let kstore = in_shell(&kstore);
            Launcher::Script(format!("{SCRIPT_HEAD}exec {kstore} server --in-memory \"$@\"\n"))
        }
    };
    let mut launchers = vec![("etcd", etcd), ("kube-apiserver", Launcher::Link(kstore))];
    let kubectl = directory.join("kubectl");
    if !programs::is_executable(&kubectl) {
        launchers.extend(programs::find("kubectl").map(|found| ("kubectl", Launcher::Link(found))));
    }
    let mut paths = launchers.iter().map(|(name, _)| directory.join(name));
    if let Some(taken) = paths.find(|path| !is_replaceable(path)) {
        return Err(format!("{} exists: remove it, or name another directory", taken.display()));
    }
    for (name, launcher) in launchers {
        let path = directory.join(name);
        launcher.install(&path).map_err(|error| format!("write {}: {error}", path.display()))?;
    }
    if !programs::is_executable(&kubectl) {
        complain("kstore envtest: no kubectl on the PATH; only tests that run kubectl need one");
    }
    Ok(directory)
}

fn is_replaceable(path: &Path) -> bool {
    let is_own = |text: Vec<u8>| text.starts_with(SCRIPT_HEAD.as_bytes());
    programs::is_free_or_link(path)
        || programs::is_executable(path) && read_file(&OsDisk, path, SCRIPT_BYTES).is_ok_and(is_own)
}

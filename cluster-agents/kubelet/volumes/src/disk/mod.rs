//! Files and mounts. Everything here blocks, and is called through [`blocking`].

pub(crate) mod atomic_writer;
mod directory;
mod layout;
pub(crate) mod mounter;
pub(crate) mod ownership;
pub(crate) mod sub_path;
pub(crate) mod tree;

use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Component, Path};
use std::{fs, io};

pub(crate) use directory::Directory;
pub use layout::hashed_name;
pub(crate) use layout::{Layout, Plugin, PodDir, check_name};

/// Runs file operations off the async threads.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> Result<T, String> {
    let (sender, result) = tokio::sync::oneshot::channel();
    // Boxed, so that tokio's task is compiled once.
    let job: Box<dyn FnOnce() + Send> = Box::new(move || drop(sender.send(work())));
    tokio::task::spawn_blocking(job);
    result.await.map_err(|_| "a file operation was aborted")?.map_err(|error| error.to_string())
}

/// Creates a directory of the kubelet's own, with its parents.
pub(crate) fn create_private(path: &Path) -> io::Result<()> {
    fs::DirBuilder::new().recursive(true).mode(0o750).create(path)
}

/// `None` instead of the error that a file does not exist.
pub(crate) fn if_present<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

/// The names in a directory of the kubelet's own; none if it cannot be read.
pub(crate) fn names_in(path: &Path) -> Vec<String> {
    let entries = fs::read_dir(path).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().into_string().ok()).collect()
}

/// Whether a path has a `..` element.
pub(crate) fn has_backstep(path: &str) -> bool {
    Path::new(path).components().any(|part| part == Component::ParentDir)
}

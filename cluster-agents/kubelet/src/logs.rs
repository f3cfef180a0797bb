//! Container logs on disk: their places, rotation and removal. The runtime writes them.
//!
//! ```text
//!   POD_LOGS/NAMESPACE_POD_UID/CONTAINER/ATTEMPT.log[.TIME]  ◄──  CONTAINER_LOGS/POD_NAMESPACE_CONTAINER-ID.log
//! ```

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_cri::{Runtime, v1};
use tracing::warn;

use crate::KubeletOptions;
use crate::context::Context;
use crate::files::{blocking, entries, unless_missing};
use crate::runtime::Instance;
use crate::spec::Spec;

const ROTATION_PERIOD: Duration = Duration::from_secs(10);
const FILE_NAME_MOST: usize = 255;

/// A file name of which the first part is cut so that it fits.
fn fitting(head: &str, tail: &str) -> String {
    let room = FILE_NAME_MOST.saturating_sub(tail.len());
    format!("{}{tail}", &head[..head.floor_char_boundary(room)])
}

pub(crate) fn pod_folder(options: &KubeletOptions, spec: &Spec) -> PathBuf {
    let head = format!("{}_{}", spec.pod.namespace(), spec.pod.name());
    options.pod_logs_dir.join(fitting(&head, &format!("_{}", spec.uid())))
}

/// Relative to the pod's folder.
pub(crate) fn file(container: &str, attempt: u32) -> String {
    format!("{container}/{attempt}.log")
}

/// Makes the link by which log collectors find a container.
pub(crate) async fn link(
    options: &KubeletOptions,
    spec: &Spec,
    container: &str,
    attempt: u32,
    id: &str,
) {
    let head = format!("{}_{}_{container}", spec.pod.name(), spec.pod.namespace());
    let link = options.container_logs_dir.join(fitting(&head, &format!("-{id}.log")));
    let log = pod_folder(options, spec).join(file(container, attempt));
    let linked =
        blocking(
            move || if link.is_symlink() { Ok(()) } else { std::os::unix::fs::symlink(log, link) },
        );
    if let Err(error) = linked.await {
        warn!(pod = %spec, container, error, "cannot link to a container's log");
    }
}

/// The rotated files of a log, oldest first.
fn rotated(log: &Path) -> io::Result<Vec<PathBuf>> {
    let (Some(folder), Some(name)) = (log.parent(), log.file_name()) else { return Ok(Vec::new()) };
    let prefix = format!("{}.", name.display());
    entries(folder, &|name| name.starts_with(&prefix))
}

/// Removes the links into a pod's folder. Blocking.
fn unlink(options: &KubeletOptions, folder: &Path) -> io::Result<()> {
    for link in entries(&options.container_logs_dir, &|_| true)? {
        if fs::read_link(&link).is_ok_and(|log| log.starts_with(folder)) {
            unless_missing(fs::remove_file(link))?;
        }
    }
    Ok(())
}

/// An instance that never ran leaves its log to the next one. Blocking.
pub(crate) fn remove_of_container(options: &KubeletOptions, instance: &Instance) -> io::Result<()> {
    let (log, suffix) = (&instance.log_path, format!("-{}.log", instance.id));
    entries(&options.container_logs_dir, &|name| name.ends_with(&suffix))?
        .into_iter()
        .try_for_each(fs::remove_file)?;
    if !instance.has_ended() || !log.starts_with(&options.pod_logs_dir) {
        return Ok(());
    }
    rotated(log)?.into_iter().try_for_each(fs::remove_file)?;
    unless_missing(fs::remove_file(log)).map(drop)
}

/// Blocking.
pub(crate) fn remove_of_pod(options: &KubeletOptions, uid: &str) -> io::Result<()> {
    let suffix = format!("_{uid}");
    for folder in entries(&options.pod_logs_dir, &|name| name.ends_with(&suffix))? {
        unlink(options, &folder)?;
        fs::remove_dir_all(folder)?;
    }
    Ok(())
}

/// Log files by container id.
type Logs = BTreeMap<String, PathBuf>;

pub(crate) async fn rotate_for_ever(context: Arc<Context>) {
    let mut logs = Logs::new();
    loop {
        tokio::time::sleep(ROTATION_PERIOD).await;
        logs = of_running_containers(&context.runtime, logs).await;
        let (mut due, most) = (logs.clone(), context.options.container_log_max_size);
        due.retain(|_, log| log.starts_with(&context.options.pod_logs_dir));
        // A log is missing when the kubelet died between renaming and reopening it.
        let due = blocking(move || {
            due.retain(|_, log| !fs::metadata(log).is_ok_and(|log| log.len() < most));
            Ok(due)
        });
        for (id, log) in due.await.unwrap_or_default() {
            if let Err(error) = rotate(&context, &id, log.clone()).await {
                warn!(log = %log.display(), error, "cannot rotate a log");
            }
        }
    }
}

/// Asks the runtime, because no worker reports a container during its postStart hook, or before the API server has answered.
async fn of_running_containers(runtime: &Runtime, mut known: Logs) -> Logs {
    let running = v1::ContainerStateValue { state: v1::ContainerState::ContainerRunning.into() };
    let filter = v1::ContainerFilter { state: Some(running), ..Default::default() };
    let mut logs = Logs::new();
    for v1::Container { id, .. } in runtime.list_containers(filter).await.unwrap_or_default() {
        if let Some(log) = known.remove(&id) {
            logs.insert(id, log);
        } else if let Ok(status) = runtime.container_status(&id).await {
            logs.insert(id, status.log_path.into());
        }
    }
    logs
}

async fn rotate(context: &Context, id: &str, log: PathBuf) -> Result<(), String> {
    let aside = format!("{}.{}", log.display(), context.clock.now().strftime("%Y%m%d-%H%M%S"));
    // Two of the files are the one that is rotated now and its successor.
    let kept = context.options.container_log_max_files.saturating_sub(2);
    let (log, aside) = blocking(move || {
        if log.exists() {
            rotated(&log)?.into_iter().rev().skip(kept).try_for_each(fs::remove_file)?;
            fs::rename(&log, &aside)?;
        }
        Ok((log, aside))
    })
    .await?;
    let Err(error) = context.runtime.reopen_container_log(id).await else {
        return Ok(());
    };
    blocking(move || if log.exists() { Ok(None) } else { unless_missing(fs::rename(aside, log)) })
        .await?;
    Err(error.to_string())
}

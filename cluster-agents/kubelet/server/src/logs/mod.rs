//! Container logs, read from the files that the runtime writes.
//!
//! A followed log is polled, less often while it is quiet: inotify instances are few, and pods can use them up.

mod decode;
mod file;
mod request;
#[cfg(test)]
mod tests;

use std::io;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{TryStreamExt as _, stream};
use http_body_util::StreamBody;
use hyper::body::Frame;
use kstore_cri::v1::ContainerState;
use kstore_cri::{Code, Runtime};
use kstore_streams::Body;
use kstore_streams::query::Query;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};

use crate::reply::{Refusal, Reply, TEXT, streamed, whole};
use crate::{Server, pods};
use file::{LogFile, Progress};
use request::LogOptions;

/// The pause between two looks at a quiet log doubles from the first to the second.
const SHORTEST_PAUSE: Duration = Duration::from_millis(10);
const LONGEST_PAUSE: Duration = Duration::from_millis(250);

/// How often the runtime is asked whether the container of a quiet log still runs.
const STATUS_PERIOD: Duration = Duration::from_secs(1);

/// The last `bytes` of the last `lines` that a container wrote. It blocks.
pub fn tail(path: &Path, lines: usize, bytes: usize) -> io::Result<Vec<u8>> {
    let options = LogOptions { tail_lines: Some(lines as u64), ..LogOptions::default() };
    let (mut file, mut kept) = (LogFile::open(path, options)?, Vec::new());
    while let Progress::Text(text) = file.read()? {
        kept.extend(text);
        kept.drain(..kept.len().saturating_sub(bytes));
    }
    Ok(kept)
}

pub(crate) async fn serve(
    server: &Server,
    query: &Query,
    namespace: &str,
    name: &str,
    container: &str,
) -> Reply {
    let options = LogOptions::of(query, server.clock.now())?;
    let pod = pods::find(&*server.kubelet, namespace, name)
        .ok_or_else(|| Refusal::not_found(format!("pod {name:?} does not exist")))?;
    pods::container_spec(&pod, container).ok_or_else(|| {
        Refusal::not_found(format!("container {container:?} not found in pod {name:?}"))
    })?;
    let url = options.container_id(&pod, container).map_err(Refusal::bad_request)?;
    let id = url.split_once("://").map_or(url, |(_, id)| id).to_owned();
    let Ok(status) = server.runtime.container_status(&id).await else {
        // Upstream has sent its 200 by now, and clients look for this text.
        return Ok(whole(TEXT, format!("unable to retrieve container logs for {url}")));
    };
    let file = spawn_blocking(move || {
        let path = &status.log_path;
        LogFile::open(Path::new(path), options)
            .map_err(|why| Refusal::internal(format!("failed to open log file {path:?}: {why}")))
    });
    let file = file.await.map_err(Refusal::internal)??;
    let container = Container { runtime: server.runtime.clone(), id, next_check: Instant::now() };
    let chunks = stream::try_unfold((file, container), next_chunk);
    Ok(streamed(TEXT, Body::new(StreamBody::new(chunks.map_ok(Frame::data)))))
}

/// The container that writes a log.
struct Container {
    runtime: Runtime,
    id: String,
    next_check: Instant,
}

impl Container {
    async fn has_exited(&mut self) -> bool {
        if Instant::now() < self.next_check {
            return false;
        }
        self.next_check = Instant::now() + STATUS_PERIOD;
        match self.runtime.container_status(&self.id).await {
            Ok(status) => status.state() != ContainerState::ContainerRunning,
            // Containers outlive a restart of their runtime.
            Err(error) => error.code != Code::Unavailable,
        }
    }
}

type Reading = (LogFile, Container);

async fn next_chunk((mut file, mut container): Reading) -> io::Result<Option<(Bytes, Reading)>> {
    let mut pause = SHORTEST_PAUSE;
    loop {
        let progress;
        (progress, file) = spawn_blocking(move || (file.read(), file)).await?;
        match progress? {
            Progress::Text(text) if text.is_empty() => {}
            Progress::Text(text) => return Ok(Some((text.into(), (file, container)))),
            Progress::Done => return Ok(None),
            Progress::Waiting if container.has_exited().await => file.stop_at_end(),
            Progress::Waiting => {
                sleep(pause).await;
                pause = LONGEST_PAUSE.min(pause * 2);
            }
        }
    }
}

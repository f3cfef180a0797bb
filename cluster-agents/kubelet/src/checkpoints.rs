//! The little that neither the runtime nor the API server remembers of a pod, kept in sled by the pod's uid.
//!
//! Most pods have no checkpoint. Without theirs, the others only forget an eviction or a restart that was under way, so a
//! damaged database is replaced and a failed write is only logged. A full disk must not stop the kubelet, which frees it.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use kstore_kubernetes_types::core::{PodCondition, PodStatus};
use kstore_kubernetes_types::{json, record};
use tokio::time::timeout;
use tracing::warn;

use crate::files::blocking;
use crate::spec::Size;

/// After a failed write sled may never end a flush.
const SAVE_MOST: Duration = Duration::from_secs(10);

record! {
    /// `restarting` has the ids of containers that were stopped in order to start again, `sizes` those that were resized
    /// in place. `status` is kept for static pods.
    pub(crate) Checkpoint {
        verdict: Option<Box<Verdict>> = "verdict",
        restarting: Vec<String> = "restarting",
        sizes: BTreeMap<String, Size> = "sizes",
        status: Option<Box<PodStatus>> = "status",
    }

    /// Why the kubelet fails a pod.
    pub(crate) Verdict {
        reason: String = "reason",
        message: String = "message",
        grace_seconds: Option<i64> = "graceSeconds",
        condition: Option<PodCondition> = "condition",
    }
}

impl Verdict {
    pub(crate) fn new(reason: &str, message: impl Into<String>) -> Self {
        Self { reason: reason.to_owned(), message: message.into(), ..Self::default() }
    }
}

/// Holds nothing if no database could be made.
#[derive(Clone)]
pub(crate) struct Checkpoints(Option<sled::Db>);

impl Checkpoints {
    /// Fails if another kubelet has the folder.
    pub(crate) async fn open(folder: PathBuf) -> Result<Self, String> {
        blocking(move || {
            let config = sled::Config::new().path(&folder).flush_every_ms(None);
            let config = config.cache_capacity(256 << 10).segment_size(64 << 10);
            match config.open() {
                Ok(database) => Ok(Self(Some(database))),
                Err(error) if error.to_string().contains("could not acquire lock") => {
                    Err(error.into())
                }
                Err(error) => {
                    warn!(%error, "the checkpoints are damaged; starting without them");
                    let fresh = std::fs::remove_dir_all(&folder).and_then(|()| Ok(config.open()?));
                    Ok(Self(
                        fresh.inspect_err(|error| warn!(%error, "no checkpoints are kept")).ok(),
                    ))
                }
            }
        })
        .await
    }

    pub(crate) async fn load(&self, uid: &str) -> Checkpoint {
        let Some(database) = self.0.clone() else { return Checkpoint::default() };
        let uid = uid.to_owned();
        let stored = blocking(move || Ok(database.get(uid)?)).await.ok().flatten();
        stored.and_then(|bytes| json::parse(str::from_utf8(&bytes).ok()?).ok()).unwrap_or_default()
    }

    /// An empty checkpoint is removed.
    pub(crate) async fn save(&self, uid: &str, checkpoint: &Checkpoint) {
        let Some(database) = self.0.clone() else { return };
        let key = uid.to_owned();
        let text = (*checkpoint != Checkpoint::default()).then(|| json::text(checkpoint));
        let saved = blocking(move || {
            match text {
                Some(text) => database.insert(key, text.into_bytes())?,
                None => database.remove(key)?,
            };
            Ok(database.flush()?)
        });
        if let Err(error) =
            timeout(SAVE_MOST, saved).await.unwrap_or_else(|late| Err(late.to_string()))
        {
            warn!(uid, error, "cannot save a pod's checkpoint");
        }
    }

    pub(crate) async fn uids(&self) -> Vec<String> {
        let Some(database) = self.0.clone() else { return Vec::new() };
        let uids = blocking(move || {
            let keys = database.iter().keys().map_while(Result::ok);
            Ok(keys.map(|key| String::from_utf8_lossy(&key).into_owned()).collect())
        });
        uids.await.unwrap_or_default()
    }
}

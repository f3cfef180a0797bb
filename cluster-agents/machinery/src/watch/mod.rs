//! Lists and watches: what feeds the worlds of a process.

pub mod discovery;
mod follower;
pub(crate) mod informer;
pub(crate) mod metadata;
mod plain;

use tokio::sync::mpsc::Sender;

use crate::world::Delta;
pub use plain::{Event, Watch};

/// The reader of a watch has ended.
struct Gone;

/// The engines that read a watch. They share the objects.
#[derive(Clone, Debug, Default)]
pub(crate) struct Subscribers(pub(crate) Vec<Sender<Delta>>);

impl Subscribers {
    async fn send(&self, delta: Delta) -> Result<(), Gone> {
        for (subscriber, delta) in self.0.iter().zip(std::iter::repeat_n(delta, self.0.len())) {
            subscriber.send(delta).await.map_err(|_| Gone)?;
        }
        Ok(())
    }
}

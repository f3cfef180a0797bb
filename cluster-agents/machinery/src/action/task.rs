//! Work that is more than one write: several reads, or a call to a cloud or an extender.

use std::any::Any;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use kstore_kubernetes_client::Client;

use crate::rest::Failure;

/// What a task returned.
pub type Reply = Box<dyn Any + Send>;

type Running = BoxFuture<'static, Result<Reply, Failure>>;

/// An asynchronous function with its input. Tasks compare by name.
#[derive(Clone)]
pub struct Task {
    /// What it does.
    pub name: &'static str,
    work: Arc<dyn Fn(Client) -> Running + Send + Sync>,
}

impl Task {
    /// A task that calls `work` with the controller's client and `input`.
    pub fn new<I, T, F>(
        name: &'static str,
        input: I,
        work: impl Fn(Client, I) -> F + Send + Sync + 'static,
    ) -> Self
    where
        I: Clone + Send + Sync + 'static,
        T: Send + 'static,
        F: Future<Output = Result<T, Failure>> + Send + 'static,
    {
        let work = move |client| -> Running {
            let running = work(client, input.clone());
            Box::pin(async move { Ok(Box::new(running.await?) as Reply) })
        };
        Self { name, work: Arc::new(work) }
    }

    /// Does the work.
    #[must_use]
    pub fn run(&self, client: Client) -> Running {
        (self.work)(client)
    }
}

impl PartialEq for Task {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

impl std::fmt::Debug for Task {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Task").field(&self.name).finish()
    }
}

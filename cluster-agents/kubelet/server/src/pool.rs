//! The tasks of a bounded number of connections. When it is full, the address that has most loses its oldest.

use std::collections::{BTreeMap, VecDeque};
use std::net::IpAddr;

use tokio::task::{AbortHandle, JoinSet};

pub(crate) struct Pool<T> {
    capacity: usize,
    tasks: JoinSet<T>,
    by_peer: BTreeMap<IpAddr, VecDeque<AbortHandle>>,
}

impl<T: Send + 'static> Pool<T> {
    pub(crate) fn new(capacity: usize) -> Self {
        Self { capacity, tasks: JoinSet::new(), by_peer: BTreeMap::new() }
    }

    pub(crate) fn spawn(&mut self, peer: IpAddr, task: impl Future<Output = T> + Send + 'static) {
        self.by_peer.retain(|_, tasks| {
            tasks.retain(|task| !task.is_finished());
            !tasks.is_empty()
        });
        if self.by_peer.values().map(VecDeque::len).sum::<usize>() >= self.capacity
            && let Some(busiest) = self.by_peer.values_mut().max_by_key(|tasks| tasks.len())
            && let Some(oldest) = busiest.pop_front()
        {
            oldest.abort();
        }
        self.by_peer.entry(peer).or_default().push_back(self.tasks.spawn(task));
    }

    /// The outcome of the next task that runs to its end; `None` if there are no tasks.
    pub(crate) async fn next(&mut self) -> Option<T> {
        loop {
            if let Ok(outcome) = self.tasks.join_next().await? {
                return Some(outcome);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_flood_from_one_address_displaces_only_its_own_connections() {
        let mut pool = Pool::new(3);
        for (number, host) in [1, 2, 2, 2, 2].into_iter().enumerate() {
            pool.spawn([10, 0, 0, host].into(), async move { number });
        }
        let mut served = Vec::new();
        while let Some(number) = pool.next().await {
            served.push(number);
        }
        served.sort_unstable();
        assert_eq!(served, [0, 3, 4]);
    }
}

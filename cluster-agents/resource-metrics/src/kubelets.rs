//! Reads `/metrics/resource` of kubelets through the API server's node proxy, when somebody asks and not too often.
//!
//! Invariant: a kubelet that hangs or says too much costs a bounded time and memory, and only its own figures.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use http::Request;
use kstore_kubernetes_client::Client;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, timeout};

use crate::scrape::{Figures, Scrape};

/// How long the figures of a node, or the failure to get them, are reused.
const MAX_AGE: Duration = Duration::from_secs(10);

/// An older scrape is forgotten. Without one, a kubelet is scraped twice, [`FIRST_WINDOW`] apart.
const MAX_WINDOW: Duration = Duration::from_secs(60);
const FIRST_WINDOW: Duration = Duration::from_secs(1);

const SCRAPE_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_SCRAPE_BYTES: usize = 4 << 20;

/// How many kubelets one request asks at a time; those that have no turn within the timeout are left out.
const CONCURRENCY: usize = 64;
const TOTAL_TIMEOUT: Duration = Duration::from_secs(20);

/// What is known of one kubelet.
#[derive(Debug, Default)]
struct Kubelet {
    asked: Option<Instant>,
    last: Option<Scrape>,
    figures: Arc<Figures>,
}

/// The kubelets that were asked lately, by the name of their node. Each is locked while it is scraped.
#[derive(Debug, Default)]
pub(crate) struct Kubelets(Mutex<BTreeMap<String, Arc<Mutex<Kubelet>>>>);

impl Kubelets {
    pub(crate) async fn figures(
        &self,
        client: &Client,
        nodes: BTreeSet<String>,
    ) -> BTreeMap<String, Arc<Figures>> {
        self.0.lock().await.retain(|_, kubelet| {
            Arc::get_mut(kubelet).is_none_or(|idle| idle.get_mut().was_asked_within(MAX_WINDOW))
        });
        let of_node = |node: String| async move {
            let kubelet = Arc::clone(self.0.lock().await.entry(node.clone()).or_default());
            let mut kubelet = kubelet.lock().await;
            if !kubelet.was_asked_within(MAX_AGE) {
                kubelet.refresh(client, &node).await;
            }
            (node, Arc::clone(&kubelet.figures))
        };
        let all = stream::iter(nodes).map(of_node).buffer_unordered(CONCURRENCY);
        all.take_until(sleep(TOTAL_TIMEOUT)).collect().await
    }
}

impl Kubelet {
    fn was_asked_within(&self, time: Duration) -> bool {
        self.asked.is_some_and(|asked| asked.elapsed() < time)
    }

    async fn refresh(&mut self, client: &Client, node: &str) {
        let mut new = scrape(client, node).await;
        if self.last.is_none() && new.is_some() {
            self.last = new;
            sleep(FIRST_WINDOW).await;
            new = scrape(client, node).await;
        }
        let both = new.as_ref().zip(self.last.as_ref());
        let figures = both.map(|(new, last)| new.since(last, &self.figures)).unwrap_or_default();
        *self = Self { asked: Some(Instant::now()), last: new, figures: Arc::new(figures) };
    }
}

async fn scrape(client: &Client, node: &str) -> Option<Scrape> {
    let read = async {
        let request = Request::get(format!("/api/v1/nodes/{node}/proxy/metrics/resource"));
        let answer = client.send(request.body(Vec::new()).ok()?).await.ok();
        let (mut body, mut text) = (answer.filter(|answer| answer.code == 200)?.body, Vec::new());
        while let Some(chunk) = body.try_next().await.ok()? {
            text.extend_from_slice(&chunk);
            if text.len() > MAX_SCRAPE_BYTES {
                return None;
            }
        }
        Some(Scrape::parse(str::from_utf8(&text).ok()?))
    };
    timeout(SCRAPE_TIMEOUT, read).await.ok()?
}

//! The API on a cluster with two nodes: the kubelet of `up` answers, and that of `down` hangs.

use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{FutureExt as _, StreamExt as _, stream};
use kstore_kubernetes_client::{Answer, Client, Error, Transport};

use super::*;
use crate::scrape::{Figures, Scrape};

/// Two seconds pass from one round to the next, and the load grows.
fn page(round: u32, started: u32) -> String {
    let (cpu, time) = (round * round, round * 2000);
    let mut page = format!("# TYPE a counter\nnode_cpu_usage_seconds_total {cpu}0 {time}\n");
    for pod in ["here", "elsewhere"] {
        let labels = format!(r#"{{container="c",namespace="ns",pod="{pod}"}}"#);
        page += &format!("container_cpu_usage_seconds_total{labels} {cpu} {time}\n");
        page += &format!("container_memory_working_set_bytes{labels} 1.048576e+06 {time}\n");
        page += &format!("container_start_time_seconds{labels} {started}\n");
    }
    page + "node_memory_working_set_bytes 2048\n"
}

/// Counts the scrapes.
struct Cluster(AtomicU32);

impl Transport for Cluster {
    fn send(&self, request: Request<Bytes>) -> BoxFuture<'_, Result<Answer, Error>> {
        let node = |name| json!({"metadata": {"name": name}});
        let pod = |name, node| {
            json!({
                "metadata": {"name": name, "namespace": "ns"}, "status": {"phase": "Running"},
                "spec": {"nodeName": node, "containers": [{"name": "c"}]},
            })
        };
        let body = match request.uri().path().trim_start_matches("/api/v1/") {
            "nodes" => json!({"items": [node("down"), node("up")]}).to_string(),
            "pods" => json!({"items": [pod("elsewhere", "down"), pod("here", "up")]}).to_string(),
            "nodes/up/proxy/metrics/resource" => page(self.0.fetch_add(1, Relaxed), 0),
            _ => return std::future::pending().boxed(),
        };
        async { Ok(Answer { code: 200, body: stream::iter([Ok(body.into())]).boxed() }) }.boxed()
    }
}

#[tokio::test(start_paused = true)]
async fn usage_comes_from_two_scrapes_of_the_pods_own_kubelet() {
    let api = MetricsApi::new(Surroundings::of(Client::over(Arc::new(Cluster(0.into())))));
    let read = async |path| -> Value {
        let request = Request::get(format!("/apis/{API_VERSION}/{path}")).body(()).unwrap();
        api.answer(request).await.body().parse().unwrap()
    };
    let pods = read("pods").await["items"].take();
    assert_eq!((pods.as_array().unwrap().len(), &pods[0]["window"]), (1, &json!("2s")));
    assert_eq!(pods[0]["containers"][0]["usage"], json!({"cpu": "500m", "memory": "1Mi"}));
    assert_eq!(read("nodes/up").await["usage"]["cpu"], "5", "of the same scrapes");
    tokio::time::sleep(Duration::from_secs(15)).await;
    assert_eq!(read("nodes/up").await["usage"]["cpu"], "15");
    assert_eq!(read("nodes/down").await["code"], 404);
    assert_eq!(read("namespaces/ns%2Fsecrets/pods").await["code"], 404);
}

#[test]
fn a_restarted_container_counts_from_its_start_and_a_repeated_sample_changes_nothing() {
    let (before, after) = (Scrape::parse(&page(1, 0)), Scrape::parse(&page(2, 3)));
    let figures = after.since(&after, &after.since(&before, &Figures::new()));
    assert_eq!(figures[&["ns", "here", "c"].map(str::to_owned)].usage.nanocores, 4_000_000_000);
}

#[test]
fn fuzz_the_metrics_of_a_kubelet() {
    let before = Scrape::parse(&page(1, 0));
    kstore_testkit::fuzz::fuzz("resource metrics", 2000, &[page(2, 0).into_bytes()], |bytes| {
        let figures =
            Scrape::parse(&String::from_utf8_lossy(bytes)).since(&before, &Figures::new());
        assert!(figures.values().all(|it| it.usage.nanocores >= 0 && it.usage.bytes >= 0));
    });
}

//! Failover between two scripted servers, in virtual time.

use std::time::Duration;

use serde_json::json;
use tokio::time::{sleep, timeout};

use super::*;
use crate::cluster::{api, kubeconfig};

const FIRST: &str = "https://192.0.2.1:6443";
const SECOND: &str = "https://192.0.2.2:6443";

#[derive(Clone, Copy)]
enum Health {
    Answers(u16),
    Down,
    Silent,
}

struct Server {
    url: String,
    health_of_first: watch::Receiver<Health>,
}

impl Transport for Server {
    fn send(&self, request: Request<Bytes>) -> BoxFuture<'_, Result<Answer, Error>> {
        let health =
            if self.url == FIRST { *self.health_of_first.borrow() } else { Health::Answers(200) };
        let addresses = json!([{"ip": "192.0.2.1"}, {"ip": "192.0.2.2"}]);
        let object = json!({"url": self.url, "subsets": [{"addresses": addresses, "ports": [{"port": 6443}]}]});
        let body = match request.uri().path() {
            "/watch" => stream::pending().boxed(),
            _ => stream::iter([Ok(object.to_string().into())]).boxed(),
        };
        Box::pin(async move {
            match health {
                Health::Answers(code) => Ok(Answer { code, body }),
                Health::Down => Err(Error::Broken("connection refused".to_owned())),
                Health::Silent => std::future::pending().await,
            }
        })
    }
}

/// A client of the first server that has heard of the second, and the first one's health.
async fn connected() -> (Client, watch::Sender<Health>) {
    let (health, health_of_first) = watch::channel(Health::Answers(200));
    let dial = move |config: &Config| {
        assert_eq!(config.server_name.is_some(), config.server == SECOND);
        let server =
            Server { url: config.server.clone(), health_of_first: health_of_first.clone() };
        Ok(Client::over(Arc::new(server)))
    };
    let connection = Connection::through(Box::new(dial), kubeconfig::anonymous(FIRST, ""), None);
    sleep(Duration::from_secs(1)).await;
    (connection.unwrap().into_client().multiplexed().await, health)
}

async fn who_answers(client: &Client) -> String {
    api::text(&api::get(client, "/").await.unwrap()["url"]).to_owned()
}

#[tokio::test(start_paused = true)]
async fn a_server_that_is_down_is_left_at_the_first_failure() {
    let (client, first) = connected().await;
    first.send_replace(Health::Down);
    assert!(api::get(&client, "/").await.is_err());
    sleep(Duration::from_millis(1)).await;
    assert_eq!(who_answers(&client).await, SECOND);
}

#[tokio::test(start_paused = true)]
async fn a_watch_on_a_server_that_is_silent_or_has_no_quorum_ends_within_ten_seconds() {
    for health in [Health::Silent, Health::Answers(503)] {
        let (client, first) = connected().await;
        let mut events =
            client.lines(Request::get("/watch").body(Vec::new()).unwrap()).await.unwrap();
        first.send_replace(health);
        assert!(timeout(Duration::from_secs(10), events.next()).await.unwrap().is_err());
        assert_eq!(who_answers(&client).await, SECOND);
    }
}

#[tokio::test(start_paused = true)]
async fn a_server_that_forbids_the_probe_is_kept() {
    let (client, first) = connected().await;
    first.send_replace(Health::Answers(403));
    sleep(Duration::from_secs(60)).await;
    first.send_replace(Health::Answers(200));
    assert_eq!(who_answers(&client).await, FIRST);
}

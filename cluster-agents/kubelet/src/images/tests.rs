//! Pull policies, back-off and credentials, on the double of the runtime.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use bytes::Bytes;
use futures_util::future::{BoxFuture, ready};
use futures_util::{FutureExt as _, StreamExt as _, stream};
use jiff::Timestamp;
use kstore_agent_machinery::Surroundings;
use kstore_cri_double::Double;
use kstore_kubelet_volumes::{FakeMounter, Settings, remove_tree};
use kstore_kubernetes_client::{Answer, Client, Error, Transport};
use serde_json::json;

use super::*;

const IMAGE: &str = "registry.test/app:1";

/// An API server on which every secret is a login with a password of its own.
struct Logins;

impl Transport for Logins {
    fn send(&self, request: http::Request<Bytes>) -> BoxFuture<'_, Result<Answer, Error>> {
        let logins = json!({"registry.test": {"password": request.uri().path()}});
        let secret = json!({"data": {".dockercfg": BASE64_STANDARD.encode(logins.to_string())}});
        let body = stream::iter([Ok(secret.to_string().into())]).boxed();
        ready(Ok(Answer { code: 200, body })).boxed()
    }
}

struct Node {
    double: Double,
    images: Images,
    reasons: Arc<Mutex<Vec<String>>>,
}

impl Node {
    fn new() -> Self {
        let mut paths = (0..1000)
            .map(|n| std::env::temp_dir().join(format!("images-{}-{n}", std::process::id())));
        let root = paths.find(|path| std::fs::create_dir(path).is_ok()).unwrap();
        let reasons = Arc::<Mutex<Vec<String>>>::default();
        let noted = Arc::clone(&reasons);
        let events: Events = Arc::new(move |note| noted.lock().unwrap().push(note.reason));
        let mounter = Arc::new(FakeMounter::default());
        let settings = Settings { root, node_name: "n".into(), mounter, events: events.clone() };
        let volumes = Volumes::new(&Surroundings::of(Client::over(Arc::new(Logins))), settings);
        let double = Double::new(Timestamp::UNIX_EPOCH);
        Self { images: Images::new(double.runtime(), volumes, events, 1), double, reasons }
    }

    async fn ensure(&self, policy: &str, secret: Option<&str>) -> Result<Image, Waiting> {
        let pod = json!({"spec": {"imagePullSecrets": [{"name": secret}]}});
        let pod = &serde_json::from_str(&pod.to_string()).unwrap();
        let (about, sandbox) = (ObjectReference::default(), &PodSandboxConfig::default());
        self.images
            .ensure(Request { pod, about, image: IMAGE, policy, sandbox, runtime_handler: "" })
            .await
    }

    /// The reasons of the events of one request.
    async fn events(&self, policy: &str, secret: Option<&str>) -> Vec<String> {
        drop(self.ensure(policy, secret).await);
        std::mem::take(&mut self.reasons.lock().unwrap())
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        drop(remove_tree(self.images.volumes.root()));
    }
}

#[tokio::test(start_paused = true)]
async fn the_policy_decides_whether_an_image_is_pulled() {
    let node = Node::new();
    node.double.publish_image(IMAGE);
    assert_eq!(node.events("Never", None).await, ["ErrImageNeverPull"]);
    assert_eq!(node.events("IfNotPresent", None).await, ["Pulling", "Pulled"]);
    assert_eq!(node.events("IfNotPresent", None).await, ["Pulled"]);
    assert_eq!(node.events("Always", None).await, ["Pulling", "Pulled"]);
}

#[tokio::test(start_paused = true)]
async fn failing_pulls_back_off_up_to_five_minutes() {
    let node = Node::new();
    for seconds in [10, 20, 40, 80, 160, 300, 300] {
        assert_eq!(node.ensure("Always", None).await.unwrap_err().reason, "ErrImagePull");
        let waiting = node.ensure("Always", None).await.unwrap_err();
        assert_eq!((waiting.reason, waiting.retry_after.as_secs()), ("ImagePullBackOff", seconds));
        tokio::time::sleep(waiting.retry_after).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_private_image_is_present_only_for_pods_with_its_credentials() {
    let node = Node::new();
    node.double.publish_image(IMAGE);
    assert_eq!(node.events("IfNotPresent", Some("mine")).await, ["Pulling", "Pulled"]);
    assert_eq!(node.events("Never", Some("mine")).await, ["Pulled"]);
    assert_eq!(node.events("Never", None).await, ["ErrImageNeverPull"]);
    assert_eq!(node.events("IfNotPresent", Some("other")).await, ["Pulling", "Pulled"]);
}

#[tokio::test(start_paused = true)]
async fn an_image_whose_pull_was_cut_off_stays_private() {
    let node = Node::new();
    node.images.grants.begin(&Reference::parse(IMAGE).unwrap()).await.unwrap();
    node.double.add_image(IMAGE);
    assert_eq!(node.events("Never", None).await, ["ErrImageNeverPull"]);
}

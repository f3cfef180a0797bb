//! CSI with a driver that notes its calls.

use std::path::Path;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, ready};
use kstore_cri::grpc::{Connection, Transport};
use kstore_cri::{Code, Error};
use prost::Message as _;
use serde_json::json;

use super::support::{Machine, claim, mounts, pass_seconds, pod, pod_with};
use crate::csi::registration::{Registry, Socket};
use crate::csi::wire;
use crate::{Volumes, hashed_name, locked};

const UNIQUE_NAME: &str = "kubernetes.io/csi/d^h";

/// The driver `d` and its registrar. It stages and expands.
#[derive(Default)]
struct TestDriver {
    calls: Mutex<Vec<&'static str>>,
    published: Mutex<wire::Publish>,
    failing: Mutex<&'static str>,
}

impl Transport for TestDriver {
    fn unary(
        &self,
        path: &'static str,
        request: Bytes,
    ) -> BoxFuture<'static, Result<Bytes, Error>> {
        let method = path.rsplit('/').next().unwrap().trim_start_matches("Node");
        locked(&self.calls).extend(method.strip_suffix("Volume"));
        let answer = match method {
            _ if method == *locked(&self.failing) => {
                return ready(Err(Error::new(Code::Internal, "broken"))).boxed();
            }
            "GetInfo" if path.contains("Registration") => {
                let versions = vec!["1.0.0".into()];
                wire::Plugin {
                    kind: "CSIPlugin".into(),
                    name: "d".into(),
                    socket: "".into(),
                    versions,
                }
                .encode_to_vec()
            }
            "GetInfo" => {
                let topology =
                    Some(wire::Topology { labels: [("rack".into(), "7".into())].into() });
                wire::NodeInfo { id: "id".into(), volume_limit: 3, topology }.encode_to_vec()
            }
            "GetCapabilities" => {
                let all =
                    [1, 3].map(|value| wire::Capability { rpc: Some(wire::Number { value }) });
                wire::Capabilities { all: all.into() }.encode_to_vec()
            }
            "PublishVolume" => {
                *locked(&self.published) = wire::Publish::decode(request).unwrap();
                Vec::new()
            }
            _ => Vec::new(),
        };
        ready(Ok(answer.into())).boxed()
    }
}

impl TestDriver {
    async fn register(machine: &Machine, volumes: &Volumes) -> Arc<Self> {
        let driver = Arc::new(Self::default());
        let dial = |_: &Path| Connection::over(driver.clone());
        Registry::new(&volumes.node, &dial)
            .reconcile(&machine.node(), [Socket::default()].into())
            .await
            .unwrap();
        driver
    }

    fn take_calls(&self) -> Vec<&'static str> {
        std::mem::take(&mut locked(&self.calls))
    }
}

async fn start() -> (Machine, Volumes, Arc<TestDriver>) {
    let machine = Machine::new();
    machine.api.bind(json!({"csi": {"driver": "d", "volumeHandle": "h"}}));
    let volumes = machine.start();
    let driver = TestDriver::register(&machine, &volumes).await;
    (machine, volumes, driver)
}

fn attach(machine: &Machine) {
    let status = json!({"volumesInUse": [UNIQUE_NAME], "volumesAttached": [{"name": UNIQUE_NAME}]});
    machine.api.apply("nodes/n", json!({"status": status}));
    let status = json!({"attached": true, "attachmentMetadata": {"lun": "1"}});
    machine
        .api
        .apply(&format!("volumeattachments/csi-{}", hashed_name("hdn")), json!({"status": status}));
}

#[tokio::test(start_paused = true)]
async fn the_cluster_knows_a_driver_while_it_has_a_socket() {
    let (machine, volumes, _) = start().await;
    let drivers = || machine.api.find("csinodes/n").unwrap()["spec"]["drivers"].take();
    let entry =
        json!({"name": "d", "nodeID": "id", "topologyKeys": ["rack"], "allocatable": {"count": 3}});
    assert_eq!(drivers(), json!([entry]));
    assert_eq!(machine.node().metadata.labels.unwrap()["rack"], "7");

    Registry::new(&volumes.node, &Connection::unix)
        .reconcile(&machine.node(), [].into())
        .await
        .unwrap();
    assert_eq!(drivers(), json!([]));
}

#[tokio::test(start_paused = true)]
async fn a_volume_is_reported_and_attached_before_it_is_staged_once_for_all_pods() {
    let (machine, volumes, driver) = start().await;
    assert!(volumes.set_up(&pod("p", claim())).await.is_err());
    assert_eq!(*volumes.in_use().borrow(), [UNIQUE_NAME]);
    assert!(driver.take_calls().is_empty());

    attach(&machine);
    pass_seconds(200).await;
    volumes.set_up(&pod("q", claim())).await.unwrap();
    assert_eq!(driver.take_calls(), ["Stage", "Publish", "Publish"]);
    assert_eq!(locked(&driver.published).attachment["lun"], "1");

    tokio::try_join!(volumes.tear_down("p"), volumes.tear_down("q")).unwrap();
    assert_eq!(driver.take_calls(), ["Unpublish", "Unpublish", "Unstage"]);
    assert!(volumes.in_use().borrow().is_empty());
}

#[tokio::test(start_paused = true)]
async fn after_a_restart_a_volume_stays_in_use_until_its_driver_has_taken_it_back() {
    let (machine, volumes, driver) = start().await;
    attach(&machine);
    *locked(&driver.failing) = "PublishVolume";
    assert!(volumes.set_up(&pod("p", claim())).await.unwrap_err().ends_with("broken"));
    drop(volumes);

    let volumes = machine.start();
    assert!(volumes.remove_pod_dir("p").await.is_err(), "the driver is not back yet");
    let driver = TestDriver::register(&machine, &volumes).await;
    *locked(&driver.failing) = "UnstageVolume";
    assert!(volumes.remove_pod_dir("p").await.is_err());
    assert_eq!(*volumes.in_use().borrow(), [UNIQUE_NAME]);

    *locked(&driver.failing) = "";
    volumes.remove_pod_dir("p").await.unwrap();
    assert_eq!(driver.take_calls(), ["Unpublish", "Unstage", "Unpublish", "Unstage"]);
    assert!(machine.start().in_use().borrow().is_empty());
}

#[tokio::test(start_paused = true)]
async fn an_inline_volume_needs_the_consent_of_its_driver_and_cannot_lie_about_its_pod() {
    let (machine, volumes, driver) = start().await;
    let namespace = "csi.storage.k8s.io/pod.namespace";
    let pod = pod("p", json!({"csi": {"driver": "d", "volumeAttributes": {namespace: "other"}}}));
    assert!(volumes.set_up(&pod).await.unwrap_err().ends_with("not supported by driver d"));

    let spec = json!({"volumeLifecycleModes": ["Ephemeral"], "podInfoOnMount": true,
        "requiresRepublish": true});
    machine.api.apply("csidrivers/d", json!({"spec": spec}));
    pass_seconds(70).await;
    volumes.tear_down("p").await.unwrap();
    assert_eq!(locked(&driver.published).attributes[namespace], "default");
    assert_eq!(driver.take_calls(), ["Publish", "Publish", "Unpublish"]);
}

#[tokio::test(start_paused = true)]
async fn a_block_volume_is_a_device_and_for_one_pod_if_it_says_so() {
    let (machine, volumes, driver) = start().await;
    attach(&machine);
    machine.api.bind(json!({"volumeMode": "Block", "accessModes": ["ReadWriteOncePod"]}));
    let user =
        |uid| pod_with(uid, claim(), json!({"volumeDevices": [{"name": "v", "devicePath": "/d"}]}));
    let device = mounts(&volumes, &user("p")).await.unwrap().devices.remove(0);
    assert_eq!(device.host_path, locked(&driver.published).path);
    assert!(device.host_path.ends_with("volumeDevices/publish/disk/p"));
    assert!(volumes.set_up(&user("q")).await.unwrap_err().ends_with("in use by another pod"));
}

#[tokio::test(start_paused = true)]
async fn a_mounted_volume_is_expanded_once() {
    const CLAIM: &str = "persistentvolumeclaims/data";
    let (machine, volumes, driver) = start().await;
    attach(&machine);
    volumes.set_up(&pod("p", claim())).await.unwrap();
    volumes.set_up(&pod("q", claim())).await.unwrap();
    machine.api.bind(json!({"capacity": {"storage": "2Gi"}}));
    let status = json!({"allocatedResourceStatuses": {"storage": "NodeResizePending"}});
    machine.api.apply(CLAIM, json!({"status": status}));
    pass_seconds(200).await;
    assert_eq!(driver.take_calls(), ["Stage", "Publish", "Publish", "Expand"]);
    assert_eq!(machine.api.find(CLAIM).unwrap()["status"]["capacity"]["storage"], "2Gi");
}

//! Static pods: manifests in a folder, which run without an API server. A changed manifest is a new pod.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_kubernetes_types::core::Pod;
use kstore_kubernetes_types::json;
use kstore_objects::object::{self, Object};
use kstore_objects::schema::yaml;
use kstore_objects::{names, pod_refs};
use serde_json::{Value, json};
use tokio::sync::watch::Sender;
use tracing::warn;

use super::Source;
use crate::spec::{CONFIG_SOURCE, Spec};
use crate::{KubeletOptions, files};

/// Larger files are ignored.
const MANIFEST_BYTES_MOST: u64 = 10 << 20;

type Manifests = BTreeMap<PathBuf, Vec<u8>>;

/// A file that becomes invalid, as while it is being written, keeps the pod that it had.
pub(super) async fn follow(options: &KubeletOptions, source: &Sender<Source>) {
    let Some(path) = &options.pod_manifest_path else {
        return drop(source.send_replace(Some(BTreeMap::new())));
    };
    let (mut before, mut pods) = (None, BTreeMap::<PathBuf, Arc<Pod>>::new());
    loop {
        let folder = path.clone();
        let found = files::blocking(move || read(&folder)).await;
        match &found {
            _ if Some(&found) == before.as_ref() => {}
            Err(error) => warn!(path = %path.display(), error, "cannot read static pods"),
            Ok(manifests) => {
                pods.retain(|file, _| manifests.contains_key(file));
                for (file, text) in manifests {
                    match decode(text, &options.node_name) {
                        Ok(pod) => drop(pods.insert(file.clone(), pod)),
                        Err(error) => {
                            warn!(file = %file.display(), error, "a static pod is invalid")
                        }
                    }
                }
                // Of two files with the same pod the first counts.
                let by_name = pods.values().rev().map(|pod| (pod.key(), Arc::clone(pod)));
                source.send_replace(Some(by_name.collect()));
            }
        }
        before = Some(found);
        tokio::time::sleep(options.file_check_frequency).await;
    }
}

fn read(path: &Path) -> io::Result<Manifests> {
    let mut paths = if path.is_file() {
        vec![path.to_owned()]
    } else {
        files::entries(path, &|name| !name.starts_with('.'))?
    };
    paths.retain(|path| {
        fs::metadata(path).is_ok_and(|file| file.is_file() && file.len() <= MANIFEST_BYTES_MOST)
    });
    paths.into_iter().map(|path| fs::read(&path).map(|text| (path, text))).collect()
}

fn decode(text: &[u8], node_name: &str) -> Result<Arc<Pod>, String> {
    let (Value::Object(mut pod), _) = yaml::parse(text)? else {
        return Err("it is no object".to_owned());
    };
    if (object::text(&pod, &["apiVersion"]), object::text(&pod, &["kind"])) != ("v1", "Pod") {
        return Err("it is no v1 Pod".to_owned());
    }
    if let Some(reference) = pod_refs::references(&pod, "").first() {
        return Err(format!("static pods may not reference {}", reference.resource));
    }
    let name = format!("{}-{node_name}", object::name(&pod));
    let digest =
        ring::digest::digest(&ring::digest::SHA256, json!([name, pod]).to_string().as_bytes());
    let uid: String = digest.as_ref()[..16].iter().map(|byte| format!("{byte:02x}")).collect();
    let meta = object::map_mut(&mut pod, &["metadata"]);
    meta.retain(|field, _| ["namespace", "labels", "annotations"].contains(&field.as_str()));
    object::set_default(meta, &["namespace"], "default");
    object::set(meta, &["name"], name);
    object::set(meta, &["uid"], uid.as_str());
    object::set(meta, &["annotations", "kubernetes.io/config.hash"], uid);
    object::set(meta, &["annotations", CONFIG_SOURCE], "file");
    set_defaults(object::map_mut(&mut pod, &["spec"]), node_name);
    let spec = json::parse(&Value::from(pod).to_string())
        .and_then(Spec::parse)
        .map_err(|why| why.to_string())?;
    check_names(&spec)?;
    Ok(spec.pod)
}

/// What the API server would fill in and the kubelet does not assume by itself.
fn set_defaults(spec: &mut Object, node_name: &str) {
    object::set(spec, &["nodeName"], node_name);
    let mut tolerations = object::list(spec, &["tolerations"]).to_vec();
    tolerations.push(json!({"operator": "Exists", "effect": "NoExecute"}));
    object::set(spec, &["tolerations"], tolerations);
    let lists = spec
        .iter_mut()
        .filter(|(name, _)| ["initContainers", "containers"].contains(&name.as_str()));
    let containers = lists.filter_map(|(_, list)| list.as_array_mut()).flatten();
    for container in containers.filter_map(Value::as_object_mut) {
        let image = object::text(container, &["image"]).rsplit('/').next().unwrap_or_default();
        let is_latest = !image.contains(':') || image.ends_with(":latest");
        object::set_default(
            container,
            &["imagePullPolicy"],
            if is_latest { "Always" } else { "IfNotPresent" },
        );
        object::set_default(container, &["terminationMessagePath"], "/dev/termination-log");
        for (name, limit) in
            object::map(container, &["resources", "limits"]).cloned().unwrap_or_default()
        {
            object::set_default(container, &["resources", "requests", &name], limit);
        }
    }
}

/// Names become parts of paths.
fn check_names(spec: &Spec) -> Result<(), String> {
    let containers: std::collections::BTreeSet<_> =
        spec.containers.iter().map(|one| one.name()).collect();
    if spec.base().containers.is_empty() || containers.len() < spec.containers.len() {
        return Err("it needs containers, each with a name of its own".to_owned());
    }
    let volumes = spec.base().volumes.iter().flatten().map(|volume| volume.name.as_str());
    let labels = volumes.chain(containers).chain([spec.pod.namespace()]);
    labels
        .flat_map(names::dns_label)
        .chain(names::dns_subdomain(spec.pod.name()))
        .next()
        .map_or(Ok(()), Err)
}

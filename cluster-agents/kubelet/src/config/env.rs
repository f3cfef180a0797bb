//! A container's environment: service links, then `envFrom`, then `env`; later values replace earlier ones.

use std::collections::BTreeMap;

use kstore_agent_machinery::world::kinds::Watched as _;
use kstore_kubelet_volumes::{downward, expand};

use super::{env_file, service_links};
use crate::context::Context;
use crate::spec::fields::{EnvVarSource, FileKeySelector, Reference};
use crate::spec::{ContainerSpec, Spec};

/// Variables and arguments of one container together; the kernel takes less. Beyond it the container is not created.
const BYTES_MOST: usize = 8 << 20;

#[derive(Default)]
pub(super) struct Environment {
    variables: BTreeMap<String, String>,
    bytes: usize,
}

impl Environment {
    fn count(&mut self, text: String) -> Result<String, String> {
        self.bytes += size_of::<String>() + text.len();
        if self.bytes > BYTES_MOST {
            return Err(format!("the environment and the arguments exceed {BYTES_MOST} bytes"));
        }
        Ok(text)
    }

    fn set(&mut self, name: String, value: String) -> Result<(), String> {
        let (name, value) = (self.count(name)?, self.count(value)?);
        self.variables.insert(name, value);
        Ok(())
    }

    fn expand(&self, text: &str) -> Result<String, String> {
        expand(text, &|name| self.variables.get(name).cloned())
    }

    /// Replaces `$(NAME)` in a command line.
    pub(super) fn expand_all(&mut self, words: &[String]) -> Result<Vec<String>, String> {
        words.iter().map(|word| self.count(self.expand(word)?)).collect()
    }

    pub(super) fn into_variables(self) -> Vec<(String, String)> {
        self.variables.into_iter().collect()
    }
}

#[derive(Clone, Copy, Debug)]
enum Kind {
    ConfigMap,
    Secret,
}

struct Sources<'a> {
    context: &'a Context,
    spec: &'a Spec,
    container: &'a ContainerSpec,
    pod_ips: &'a [String],
}

pub(super) async fn resolve(
    context: &Context,
    spec: &Spec,
    container: &ContainerSpec,
    pod_ips: &[String],
) -> Result<Environment, String> {
    let sources = Sources { context, spec, container, pod_ips };
    let mut environment = Environment::default();
    for (name, value) in service_links::variables(context, spec).await? {
        environment.set(name, value)?;
    }
    for from in &container.fields.env_from {
        let data = match (&from.config_map_ref, &from.secret_ref) {
            (Some(reference), _) => sources.data(Kind::ConfigMap, reference).await?,
            (_, Some(reference)) => sources.data(Kind::Secret, reference).await?,
            (None, None) => continue,
        };
        for (key, value) in data {
            environment.set(format!("{}{key}", from.prefix), value)?;
        }
    }
    for variable in &container.fields.env {
        let value = match &variable.value_from {
            Some(source) if variable.value.is_empty() => sources.value(source).await?,
            _ => Some(environment.expand(&variable.value)?),
        };
        if let Some(value) = value {
            environment.set(variable.name.clone(), value)?;
        }
    }
    Ok(environment)
}

impl Sources<'_> {
    /// `None` if it is optional and missing.
    async fn value(&self, source: &EnvVarSource) -> Result<Option<String>, String> {
        if let Some(selector) = &source.field_ref {
            self.field(&selector.field_path).map(Some)
        } else if let Some(selector) = &source.resource_field_ref {
            let container = selector.container_name.as_deref().unwrap_or(self.container.name());
            let (divisor, allocatable) =
                (selector.divisor.as_ref(), self.context.node.allocatable());
            downward::resource(&self.spec.pod, container, &selector.resource, divisor, &allocatable)
                .map(Some)
        } else if let Some(reference) = &source.config_map_key_ref {
            self.key(Kind::ConfigMap, reference).await
        } else if let Some(reference) = &source.secret_key_ref {
            self.key(Kind::Secret, reference).await
        } else if let Some(selector) = &source.file_key_ref {
            self.file_key(selector).await
        } else {
            Ok(Some(String::new()))
        }
    }

    fn field(&self, path: &str) -> Result<String, String> {
        let host_ips: Vec<_> =
            self.context.node.host_ips().iter().map(ToString::to_string).collect();
        match path {
            "status.hostIP" => Ok(host_ips.first().cloned().unwrap_or_default()),
            "status.hostIPs" => Ok(host_ips.join(",")),
            "status.podIP" => Ok(self.pod_ips.first().cloned().unwrap_or_default()),
            "status.podIPs" => Ok(self.pod_ips.join(",")),
            _ => downward::field(&self.spec.pod, path),
        }
    }

    async fn data(
        &self,
        kind: Kind,
        reference: &Reference,
    ) -> Result<BTreeMap<String, String>, String> {
        let (cache, namespace, name) =
            (&self.context.volumes, self.spec.pod.namespace(), &reference.name);
        // A pod may refer to a large object thousands of times.
        tokio::task::yield_now().await;
        let data = match kind {
            Kind::ConfigMap => cache
                .config_map(namespace, name)
                .await?
                .map(|map| map.data.clone().unwrap_or_default()),
            Kind::Secret => cache.secret(namespace, name).await?.map(|data| {
                data.into_iter()
                    .map(|(key, bytes)| (key, String::from_utf8_lossy(&bytes).into()))
                    .collect()
            }),
        };
        data.or(reference.optional.then(BTreeMap::new))
            .ok_or_else(|| format!("{kind:?} {name:?} not found").to_lowercase())
    }

    async fn key(&self, kind: Kind, reference: &Reference) -> Result<Option<String>, String> {
        let (key, namespace, name) = (&reference.key, self.spec.pod.namespace(), &reference.name);
        match self.data(kind, reference).await?.remove(key) {
            None if !reference.optional => {
                Err(format!("couldn't find key {key} in {kind:?} {namespace}/{name}"))
            }
            value => Ok(value),
        }
    }

    async fn file_key(&self, selector: &FileKeySelector) -> Result<Option<String>, String> {
        let FileKeySelector { volume_name, path, key, .. } = selector;
        let bytes = self.context.volumes.read_file(&self.spec.pod, volume_name, path).await?;
        let text = String::from_utf8_lossy(bytes.as_deref().unwrap_or_default());
        match env_file::value(&text, key).ok_or("couldn't parse env file")? {
            "" if selector.optional => Ok(None),
            "" => Err(format!("environment variable key {key:?} not found in file {path:?}")),
            value => Ok(Some(value.to_owned())),
        }
    }
}

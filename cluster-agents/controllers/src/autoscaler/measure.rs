//! The autoscaler's requests: to the `scale` subresource of any kind, and to the three metrics APIs.
//!
//! Errors are texts in upstream's words, because they end up in conditions and events.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use kstore_agent_machinery::rest::{self, Failure, FailureKind};
use kstore_agent_machinery::world::kinds::{Kind, Watched};
use kstore_kubernetes_client::Client;
use kstore_kubernetes_types::Field;
use kstore_kubernetes_types::autoscaling::{CrossVersionObjectReference, MetricIdentifier, Scale};
use kstore_kubernetes_types::meta::{ApiGroup, ApiResourceList, api_version};
use kstore_kubernetes_types::metrics::{PodMetrics, PodMetricsList, Sample, SampleList};
use kstore_objects::schema::time::parse_duration;
use serde_json::json;

use super::Autoscaler;
use super::proposal::{Source, go_selector, milli};
use super::review::Rescale;
use crate::query::{self, escape};

const CUSTOM: &str = "custom.metrics.k8s.io";

/// How often the update of a scale is repeated after a conflict.
const CONFLICTS_MOST: usize = 4;

/// Further metrics are unusable. The server accepts thousands, and each costs a request and a value for every pod.
const METRICS_MOST: usize = 64;

pub(super) struct Measurement {
    pub(super) scale_path: String,
    pub(super) scale: Box<Scale>,
    /// One for each metric of the spec, up to the first that is too many; none if the scale alone decides.
    pub(super) readings: Vec<Result<Reading, String>>,
}

/// The values of a metric, in thousandths.
pub(super) enum Reading {
    PerPod(BTreeMap<String, PodValue>),
    Total(i64),
}

pub(super) struct PodValue {
    pub(super) value: i64,
    /// When the measurement began; only that of CPU matters.
    pub(super) since: Timestamp,
}

/// Fails if the target's scale cannot be read.
pub(super) async fn measure(
    client: &Client,
    autoscaler: &Autoscaler,
) -> Result<Measurement, String> {
    let (spec, namespace) = (&autoscaler.spec, autoscaler.namespace());
    let target = &spec.scale_target_ref;
    let (version, plural) = resolve(client, target).await?;
    let root = if version == "v1" { "api" } else { "apis" };
    let scale_path =
        format!("/{root}/{version}/namespaces/{namespace}/{plural}/{}/scale", escape(&target.name));
    let scale: Scale = rest::get(client, &scale_path).await.map_err(|why| why.message)?;

    let mut readings = Vec::new();
    let bounds = spec.min_replicas.unwrap_or(1).max(1)..=spec.max_replicas;
    if bounds.contains(&scale.spec.replicas) && !scale.status.selector.is_empty() {
        let reader = Reader { client, namespace, pod_selector: escape(&scale.status.selector) };
        for metric in spec.metrics.iter().take(METRICS_MOST) {
            readings.push(reader.read(Source::of(metric)).await);
        }
        if spec.metrics.len() > METRICS_MOST {
            readings.push(Err(format!("only the first {METRICS_MOST} metrics are read")));
        }
    }
    Ok(Measurement { scale_path, scale: Box::new(scale), readings })
}

/// Sets the replicas, unless somebody else has changed them since they were measured.
pub(super) async fn update_scale(client: Client, rescale: Rescale) -> Result<(), Failure> {
    let mut conflicts = 0;
    loop {
        let mut scale: Scale = rest::get(&client, &rescale.path).await?;
        if scale.spec.replicas != rescale.from {
            return Err(Failure::conflict("the replicas have been changed in the meantime"));
        }
        scale.spec.replicas = rescale.to;
        match rest::exchange(&client, "PUT", &rescale.path, &json!(scale)).await {
            Err(why) if why.kind == FailureKind::Conflict && conflicts < CONFLICTS_MOST => {
                conflicts += 1
            }
            answer => return answer.map(drop),
        }
    }
}

fn group(object: &CrossVersionObjectReference) -> &str {
    object.api_version.split_once('/').map_or("", |(group, _)| group)
}

/// The API version and the plural under which a kind is served. The version in the reference does not count.
async fn resolve(
    client: &Client,
    object: &CrossVersionObjectReference,
) -> Result<(String, String), String> {
    let (group, kind) = (group(object), object.kind.as_str());
    let mut built_in = Kind::ALL.iter().map(|known| known.resource());
    if let Some(known) = built_in.find(|known| known.group == group && known.kind == kind) {
        return Ok((known.api_version(), known.plural.into_owned()));
    }
    for version in versions(client, group).await? {
        let version = api_version(group, &version);
        let list: ApiResourceList =
            rest::get(client, &format!("/apis/{version}")).await.map_err(|why| why.message)?;
        if let Some(found) =
            list.resources.into_iter().find(|it| it.kind == kind && !it.name.contains('/'))
        {
            return Ok((version, found.name));
        }
    }
    Err(format!("no matches for kind {kind:?} in group {group:?}"))
}

/// The served versions of a named group, the preferred one first.
async fn versions(client: &Client, group: &str) -> Result<Vec<String>, String> {
    match rest::get::<ApiGroup>(client, &format!("/apis/{}", escape(group))).await {
        Ok(found) => Ok(found.versions.into_iter().map(|it| it.version).collect()),
        Err(why) if why.kind == FailureKind::NotFound => Ok(Vec::new()),
        Err(why) => Err(why.message),
    }
}

struct Reader<'a> {
    client: &'a Client,
    namespace: &'a str,
    pod_selector: String,
}

impl Reader<'_> {
    async fn read(&self, source: Source<'_>) -> Result<Reading, String> {
        let namespace = self.namespace;
        match source {
            Source::Resource { name, container } => {
                let reading = self.resource(name, container).await;
                reading.map_err(|why| format!("unable to get metrics for resource {name}: {why}"))
            }
            Source::Pods(metric) => {
                let reading = self.pods(metric).await;
                reading.map_err(|why| format!("unable to get metric {}: {why}", metric.name))
            }
            Source::Object(metric, object) => self.object(metric, object).await.map_err(|why| {
                let (kind, name, why) = (&object.kind, &object.name, unfetched("custom", &why));
                format!("unable to get metric {}: {kind} on {namespace} {name}/{why}", metric.name)
            }),
            Source::External(metric) => self.external(metric).await.map_err(|why| {
                let (name, selector) = (&metric.name, go_selector(metric));
                format!("unable to get external metric {namespace}/{name}/{selector}: {why}")
            }),
            Source::Unknown(type_) => Err(format!("unknown metric source type {type_:?}")),
        }
    }

    async fn resource(&self, name: &str, container: Option<&str>) -> Result<Reading, String> {
        let path = format!("pods?labelSelector={}", self.pod_selector);
        let list = self.get::<PodMetricsList>("metrics.k8s.io", "v1beta1", &path).await;
        let values =
            non_empty("resource", list.map(|list| list.items))?.into_iter().filter_map(|pod| {
                let usage = usage(&pod, name, container)?;
                Some((pod.metadata.name?, usage))
            });
        Ok(Reading::PerPod(values.collect()))
    }

    async fn pods(&self, metric: &MetricIdentifier) -> Result<Reading, String> {
        let samples = self.custom("pods/%2A", metric, &self.pod_selector).await;
        let values = non_empty("custom", samples)?.into_iter().filter_map(|sample| {
            let value = PodValue { value: milli(&sample.value), since: Timestamp::MAX };
            Some((sample.described_object.name?, value))
        });
        Ok(Reading::PerPod(values.collect()))
    }

    async fn object(
        &self,
        metric: &MetricIdentifier,
        object: &CrossVersionObjectReference,
    ) -> Result<Reading, String> {
        let (_, plural) = resolve(self.client, object).await?;
        let subject = match group(object) {
            // Whatever namespace is named, an autoscaler sees only its own.
            "" if plural == "namespaces" => "metrics".to_owned(),
            "" => format!("{plural}/{}", escape(&object.name)),
            group => format!("{plural}.{group}/{}", escape(&object.name)),
        };
        match self.custom(&subject, metric, "").await?.as_slice() {
            [sample] => Ok(Reading::Total(milli(&sample.value))),
            samples => Err(format!(
                "the custom metrics API server returned {} results when we asked for exactly one",
                samples.len()
            )),
        }
    }

    async fn custom(
        &self,
        subject: &str,
        metric: &MetricIdentifier,
        selector: &str,
    ) -> Result<Vec<Sample>, String> {
        let versions = versions(self.client, CUSTOM).await?;
        let version = versions.iter().find(|it| matches!(it.as_str(), "v1beta1" | "v1beta2"));
        let version =
            version.ok_or_else(|| format!("no custom metrics API ({CUSTOM}) registered"))?;
        let (name, series) = (escape(&metric.name), query::selector(metric.selector.as_ref())?);
        let path =
            format!("{subject}/{name}?labelSelector={selector}&metricLabelSelector={series}");
        Ok(self.get::<SampleList>(CUSTOM, version, &path).await?.items)
    }

    async fn external(&self, metric: &MetricIdentifier) -> Result<Reading, String> {
        let series = query::selector(metric.selector.as_ref())?;
        let path = format!("{}?labelSelector={series}", escape(&metric.name));
        let list = self.get::<SampleList>("external.metrics.k8s.io", "v1beta1", &path).await;
        let samples = non_empty("external", list.map(|list| list.items))?;
        Ok(Reading::Total(samples.iter().map(|it| milli(&it.value)).fold(0, i64::saturating_add)))
    }

    async fn get<T: Field + Default>(
        &self,
        group: &str,
        version: &str,
        path: &str,
    ) -> Result<T, String> {
        let whole = format!("/apis/{group}/{version}/namespaces/{}/{path}", self.namespace);
        rest::get(self.client, &whole).await.map_err(|why| {
            // A missing or unavailable API answers with plain text, for which client-go has its own words.
            let problem = match why.message.trim() {
                "404 page not found" => "could not find the requested resource",
                "service unavailable" => "is currently unable to handle the request",
                _ => return why.message,
            };
            let resource = path.split(['/', '?']).next().unwrap_or_default();
            format!("the server {problem} (get {resource}.{group})")
        })
    }
}

fn unfetched(api: &str, why: &str) -> String {
    format!("unable to fetch metrics from {api} metrics API: {why}")
}

fn non_empty<T>(api: &str, answer: Result<Vec<T>, String>) -> Result<Vec<T>, String> {
    match answer {
        Ok(items) if items.is_empty() => Err(format!("no metrics returned from {api} metrics API")),
        answer => answer.map_err(|why| unfetched(api, &why)),
    }
}

/// What one container or the whole pod uses of a resource; `None` if any part of it is unknown.
fn usage(pod: &PodMetrics, resource: &str, container: Option<&str>) -> Option<PodValue> {
    let containers =
        pod.containers.iter().filter(|it| container.is_none_or(|name| it.name == name));
    let values: Option<Vec<i64>> = containers.map(|it| it.usage.get(resource).map(milli)).collect();
    let window = SignedDuration::from_nanos(parse_duration(&pod.window).unwrap_or(0));
    Some(PodValue {
        value: values?.into_iter().reduce(i64::saturating_add)?,
        since: pod.timestamp.0.checked_sub(window).ok()?,
    })
}

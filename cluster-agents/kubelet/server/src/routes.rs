//! The paths of the kubelet's API.

use http::request::Parts;
use http::{Method, StatusCode};
use kstore_pki::Certificate;
use kstore_streams::query::Query;

use crate::reply::{JSON, PROMETHEUS, Refusal, Reply, TEXT, whole};
use crate::{Report, Server, logs, pods, streaming};

pub(crate) async fn answer(
    server: &Server,
    certificate: Option<&Certificate>,
    request: &Parts,
) -> Reply {
    // Names of pods and containers need no escapes, so the path is not decoded.
    let segments: Vec<&str> = request.uri.path().trim_matches('/').split('/').collect();
    let certificate = certificate.filter(|it| it.is_valid_at(server.clock.now().as_second()));
    let user = server.gate.authenticate(certificate, &request.headers).await?;
    server.gate.authorize(&user, &request.method, &segments).await?;

    let query = Query::parse(request.uri.query().unwrap_or_default());
    match (&request.method, segments.as_slice()) {
        (&Method::GET | &Method::POST, ["exec", pod @ .., container]) => {
            streaming::exec(server, request, &query, pod, container).await
        }
        (&Method::GET | &Method::POST, ["attach", pod @ .., container]) => {
            streaming::attach(server, request, &query, pod, container).await
        }
        (&Method::GET | &Method::POST, ["portForward", pod @ ..]) => {
            streaming::port_forward(server, request, &query, pod).await
        }
        (&Method::GET, segments) => read(server, segments, &query).await,
        _ => Err(Refusal::new(StatusCode::METHOD_NOT_ALLOWED, "405: Method Not Allowed")),
    }
}

async fn read(server: &Server, segments: &[&str], query: &Query) -> Reply {
    let report =
        |report| async move { server.kubelet.report(report).await.map_err(Refusal::internal) };
    let (content_type, text) = match segments {
        ["containerLogs", namespace, pod, container] => {
            return logs::serve(server, query, namespace, pod, container).await;
        }
        ["healthz"] | ["healthz", "syncloop"] => return health(server),
        ["healthz", "ping"] => (TEXT, "ok".to_owned()),
        ["pods"] => (JSON, pods::list(&server.kubelet.pods())),
        ["runningpods"] => (JSON, pods::running(&server.runtime).await.map_err(Refusal::internal)?),
        ["configz"] => {
            (JSON, format!(r#"{{"kubeletconfig":{}}}"#, report(Report::Configuration).await?))
        }
        ["stats", "summary"] if query.get("only_cpu_and_memory") == "true" => {
            (JSON, report(Report::CpuAndMemorySummary).await?)
        }
        ["stats", "summary"] => (JSON, report(Report::Summary).await?),
        ["metrics"] => (PROMETHEUS, report(Report::Metrics).await?),
        ["metrics", "resource"] => (PROMETHEUS, report(Report::ResourceMetrics).await?),
        ["metrics", "cadvisor"] => (PROMETHEUS, report(Report::CadvisorMetrics).await?),
        ["metrics", "probes"] => (PROMETHEUS, report(Report::ProbeMetrics).await?),
        _ => return Err(Refusal::no_such_path()),
    };
    Ok(whole(content_type, text))
}

pub(crate) fn health(server: &Server) -> Reply {
    server.kubelet.health().map_err(|why| {
        Refusal::internal(format!("[+]ping ok\n[-]syncloop failed: {why}\nhealthz check failed\n"))
    })?;
    Ok(whole(TEXT, "ok".to_owned()))
}

//! Serves `/healthz`, `/readyz` and `/metrics`, and describes the edge in the form in which SRS describes itself.

use super::{HttpResult, Services, request};
use crate::{
    cluster::{Cluster, nodes::NodeTable},
    config::AuthMode,
    error::ApiError,
    metrics::gauge,
};
use actix_web::{HttpRequest, HttpResponse, http::header, web};
use proto::srs::api::{Head, Versions};
use std::time::Duration;

const VERSIONS_TIMEOUT: Duration = Duration::from_secs(1);

const CUT_OFF: &str = "cannot reach Redis or control-api, while another edge can";

/// An entry of `/readyz`.
#[derive(Debug, serde::Serialize)]
struct Dependency {
    name: &'static str,
    ready: bool,
    detail: String,
}

/// 200 while the process runs. It asks nobody, so a dependency's failure never gets an edge restarted.
pub(super) async fn live() -> HttpResponse {
    HttpResponse::Ok().insert_header((header::CACHE_CONTROL, "no-store")).content_type("text/plain").body("ok\n")
}

/// 200 when every dependency is usable, else 503. The body lists their last known states; none is contacted.
///
/// With `?only=edge,secrets`, only these decide the status, and the others are still listed. An orchestrator that took
/// every edge out of its balancer because Redis is unavailable would interrupt streams that continue without Redis.
pub(super) async fn ready(req: HttpRequest, services: web::Data<Services>) -> HttpResult {
    let known = readiness(&services);
    let only = req.query_string().split('&').find_map(|pair| pair.strip_prefix("only="));
    let only: Option<Vec<&str>> = only.map(|names| names.split(',').collect());
    if let Some(name) = only.iter().flatten().find(|name| !known.iter().any(|dependency| dependency.name == **name)) {
        return Err(ApiError::BadRequest(format!("there is no dependency {name}")));
    }
    let counts = |name: &str| only.as_ref().is_none_or(|only| only.contains(&name));
    let ready = known.iter().filter(|dependency| counts(dependency.name)).all(|dependency| dependency.ready);
    let mut answer = if ready { HttpResponse::Ok() } else { HttpResponse::ServiceUnavailable() };
    answer.insert_header((header::CACHE_CONTROL, "no-store"));
    Ok(answer.json(serde_json::json!({ "ready": ready, "dependencies": known })))
}

/// Everything counted, in Prometheus's text format. To strangers it does not exist: the edge's port is public.
pub(super) async fn metrics(req: HttpRequest, services: web::Data<Services>) -> HttpResult {
    if request::inside(&req, &services, &services.config.metrics_from)?.is_none() {
        return Err(ApiError::RouteNotFound);
    }
    services.hls.count();
    let budget = &services.broker.upstream.budget;
    let media = &services.cluster.metrics.media;
    media.buffer_bytes.set(gauge(budget.used()));
    media.buffer_limit.set(gauge(budget.limit()));
    let (sessions, publishers) = services.cluster.replica.sessions.counts();
    services.cluster.metrics.edge.sessions.set(gauge(sessions));
    services.cluster.metrics.edge.publishers.set(gauge(publishers));
    Ok(HttpResponse::Ok()
        .content_type("text/plain; version=0.0.4; charset=utf-8")
        .body(services.cluster.metrics.registry.text()))
}

/// `GET /api/v1/versions`, SRS's own, for clients and test suites that ask an SRS what it is before they begin: the version of a node that answers, under
/// this edge's name; 503 while none does. Only with `EDGE_AUTH=open`, which is when an edge stands in for an SRS; otherwise there is no such path.
pub(super) async fn versions(services: web::Data<Services>) -> HttpResult {
    if services.config.auth != AuthMode::Open {
        return Err(ApiError::RouteNotFound);
    }
    let Versions { data, .. } = node_versions(&services).await?;
    let answer = Versions { head: srs_head(&services), data };
    Ok(HttpResponse::Ok().insert_header((header::CACHE_CONTROL, "no-store")).json(answer))
}

/// What every answer of an SRS begins with.
pub(super) fn srs_head(services: &Services) -> Head {
    let edge = services.cluster.edge.to_string();
    Head { code: 0, server: edge.clone(), service: edge, pid: std::process::id().to_string() }
}

async fn node_versions(services: &Services) -> Result<Versions, ApiError> {
    for node in services.cluster.nodes.look(NodeTable::in_use) {
        if let Ok(versions) = services.broker.upstream.srs.versions(&node.api, VERSIONS_TIMEOUT).await {
            return Ok(versions);
        }
    }
    Err(ApiError::NodeUnavailable)
}

/// The last known state of every dependency.
fn readiness(Services { config, cluster, .. }: &Services) -> Vec<Dependency> {
    let Cluster { kv, replica, nodes, drain, peers, .. } = &**cluster;
    let (up, all) = nodes.look(NodeTable::counts);
    let controls = if config.controls.is_empty() { replica.controls().len() } else { config.controls.len() };
    let entry = |name, ready, good: &str, bad: &str| Dependency {
        name,
        ready,
        detail: if ready { good } else { bad }.to_owned(),
    };
    let known = format!("{controls} known");
    let answer = format!("{up} of {all} answer");
    let none = "none: neither control-api enrolled one nor SRS_UPSTREAM names one";
    vec![
        if peers.is_cut_off() {
            Dependency { name: "edge", ready: false, detail: CUT_OFF.to_owned() }
        } else {
            entry("edge", !drain.started.is_cancelled(), "takes sessions", "is about to end")
        },
        entry("redis", kv.connected(), "connected", "not connected"),
        entry("secrets", replica.secrets().is_some(), "known", "neither EDGE_SECRET nor Redis gave them yet"),
        entry("control-api", controls > 0 && !peers.is_control_lost(), &known, &format!("{known}, none reachable")),
        entry("nodes", up > 0, &answer, if all > 0 { &answer } else { none }),
        // Like `edge`, but ready after SIGTERM. Kubernetes sends a terminating pod no new flows, and deletes its UDP flows if it is not ready.
        if peers.is_cut_off() {
            Dependency { name: "serving", ready: false, detail: CUT_OFF.to_owned() }
        } else {
            entry("serving", !drain.started.is_cancelled() || drain.is_signalled(), "serves its sessions", "is drained")
        },
    ]
}

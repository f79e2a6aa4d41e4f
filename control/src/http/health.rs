//! `/healthz` (liveness, without dependencies), `/readyz` (the state of each dependency) and `/metrics`.

use super::{Right, caller::Guard};
use crate::{
    config::Config,
    error::ApiError,
    metrics::{NodeGauges, RANKED},
    ports::Ports,
    store::pg::StoreError,
};
use actix_web::{
    HttpRequest, HttpResponse,
    http::{StatusCode, header},
    web::Data,
};
use cluster::nodes::heartbeat::version;
use kit::clock;
use proto::node::NodeState;
use serde::Serialize;
use std::time::Duration;

/// How long a scrape waits for PostgreSQL before reporting it as down.
const SCRAPE_TIMEOUT: Duration = Duration::from_secs(2);

/// Any caller, without a rate limit, which would make an orchestrator kill a healthy process.
#[derive(Debug)]
pub struct Probe;

impl Guard for Probe {
    const RIGHT: Right = Right::Anyone;
    async fn check(_: &HttpRequest) -> Result<Self, ApiError> {
        Ok(Self)
    }
}

pub async fn healthz(_: Probe) -> &'static str {
    "ok"
}

#[derive(Serialize)]
struct Readiness {
    ready: bool,
    postgres: &'static str,
    redis: &'static str,
    secrets: &'static str,
    sessions: &'static str,
}

const fn state_of(good: bool) -> &'static str {
    if good { "ok" } else { "unavailable" }
}

/// The default readiness checks. Redis is only reported, because the API works without it.
const DEFAULT_CHECKS: &str = "postgres,secrets,sessions";

/// Ready if PostgreSQL responds, the secrets are loaded, and the session table has been copied from another control-api, if any.
///
/// `?only=secrets,sessions` checks only these, and still reports the others. Otherwise an orchestrator would remove every control-api from
/// its load balancer during a PostgreSQL outage, and stop what works without the database.
pub async fn readyz(_: Probe, req: HttpRequest, ports: Data<Ports>) -> Result<HttpResponse, ApiError> {
    let (postgres, redis) = tokio::join!(ports.pg.ping(), ports.kv.ping());
    let secrets = ports.secrets.get().is_ok();
    let sessions = ports.sessions.ready();
    let known =
        [("postgres", postgres.is_ok()), ("redis", redis.is_ok()), ("secrets", secrets), ("sessions", sessions)];
    let only = req.query_string().split('&').find_map(|pair| pair.strip_prefix("only=")).unwrap_or(DEFAULT_CHECKS);
    let mut ready = true;
    for name in only.split(',') {
        let Some((_, good)) = known.iter().find(|(known, _)| *known == name) else {
            return Err(ApiError::bad_request(format!("unknown dependency {name}")));
        };
        ready &= *good;
    }
    let status = if ready { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    Ok(HttpResponse::build(status).insert_header((header::CACHE_CONTROL, "no-store")).json(Readiness {
        ready,
        postgres: state_of(postgres.is_ok()),
        redis: state_of(redis.is_ok()),
        secrets: if secrets { "ok" } else { "not read yet: has `control-api migrate` run?" },
        sessions: if sessions { "ok" } else { "loading the session table from other control-apis" },
    }))
}

pub async fn metrics(_: Probe, ports: Data<Ports>, config: Data<Config>) -> Result<HttpResponse, ApiError> {
    let asked = tokio::time::timeout(SCRAPE_TIMEOUT, ports.pg.ping()).await;
    // An exhausted pool does not mean that PostgreSQL is down.
    let up = matches!(asked, Ok(Ok(()) | Err(StoreError::Busy(_))));
    ports.metrics.api.postgres_up.set(i64::from(up));
    read_gauges(&ports, config.allow_unknown_srs);
    let text = ports.metrics.registry.text();
    Ok(HttpResponse::Ok().content_type("text/plain; version=0.0.4").body(text))
}

/// Gauges of stored state are updated at scrape time.
fn read_gauges(ports: &Ports, allow_unknown_srs: bool) {
    ports.metrics.stores(ports.pg.in_use(), ports.kv.connected());
    ports.sessions.size_at_scrape();
    let now_ms = clock::unix_ms();
    let nodes = ports.nodes.all();
    let infos = nodes.iter().filter_map(|(_, info)| info.as_ref());
    let versions: Vec<_> = infos.map(|info| version(&info.version, allow_unknown_srs).verdict).collect();
    ports.metrics.nodes.count_versions(&versions);
    let states: Vec<_> = nodes.iter().filter_map(|(node, _)| ports.health.state(node)).collect();
    ports.metrics.nodes.count_states(&states);
    let publishers = ports.sessions.publishers_by_node();
    let taking =
        nodes.iter().filter(|(node, _)| matches!(ports.health.state(node), Some(NodeState::Up | NodeState::Suspect)));
    let load = taking.map(|(node, info)| {
        let heartbeat_age_ms = info.as_ref().map_or(0, |info| now_ms.saturating_sub(info.seen_at_ms));
        NodeGauges { streams: publishers.get(node).copied().unwrap_or_default(), heartbeat_age_ms }
    });
    let membership = ports.fleet.membership();
    ports.metrics.nodes.count_accepting(&membership.members);
    let sessions = ports.sessions.open_by();
    let busiest = ports.sessions.busiest(RANKED);
    ports.metrics.cluster.set(sessions, busiest, membership.version, &load.collect::<Vec<_>>());
}

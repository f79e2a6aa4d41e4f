//! `GET /v1/cluster` and `/v1/problems`, for admins.

use super::caller::Admin;
use crate::{
    config::Config,
    domain::problems::source_failed,
    error::ApiError,
    ports::Ports,
    problems,
    store::{cache::entries, pg::sources},
};
use actix_web::web::{self, Data};
use cluster::problems::is_alive;
use proto::{
    api::{ClusterProblem, ClusterTotals, Page},
    fleet::EdgeInfo,
    keys,
    session::Role,
};
use std::time::Duration;

const NAMED_SOURCES_MAX: i64 = 20;
/// The totals are also needed while PostgreSQL hangs.
const SOURCES_TIMEOUT: Duration = Duration::from_secs(1);

/// Get the cluster's totals
///
/// Live streams, sessions, outgoing bitrate, and faults of edges and sources.
#[utoipa::path(get, path = "/v1/cluster", tag = "cluster", security(("bearer" = [])),
    responses((status = 200, description = "The current totals.", body = ClusterTotals), (status = 403, description = "forbidden")))]
pub async fn totals(_: Admin, ports: Data<Ports>) -> web::Json<ClusterTotals> {
    let edges = entries::<EdgeInfo>(&ports.kv, keys::EDGES).await.ok();
    let now_ms = kit::clock::unix_ms();
    let open = ports.sessions.open_by();
    let live_streams = ports.sessions.busiest(0).live;
    let count = |role| open.iter().filter(|sessions| sessions.role == role).map(|sessions| sessions.count as u64).sum();
    let mut problems = problems::of_services(&ports, edges.as_deref().unwrap_or_default()).await;
    if let Ok(Ok((named, count))) =
        tokio::time::timeout(SOURCES_TIMEOUT, sources::failing(&ports.pg, NAMED_SOURCES_MAX)).await
    {
        problems.extend(named.into_iter().map(source_failed));
        let more = (count > NAMED_SOURCES_MAX).then(|| format!("{count} sources are failing in all"));
        problems.extend(more.map(|detail| ClusterProblem::new("source_failed", "sources", detail)));
    }
    web::Json(ClusterTotals {
        live_streams: live_streams as u64,
        publishers: count(Role::Publish),
        viewers: count(Role::Play),
        problems,
        kbps_out: edges
            .and_then(|edges| edges.iter().filter(|edge| is_alive(edge, now_ms)).map(|edge| edge.load.kbps_out).sum()),
    })
}

/// List the current problems
///
/// Everything that needs an administrator: faults of nodes, edges, storage, encoders and cameras.
#[utoipa::path(get, path = "/v1/problems", tag = "cluster", security(("bearer" = [])),
    responses((status = 200, body = Page<ClusterProblem>), (status = 403, description = "forbidden")))]
pub async fn list_problems(
    _: Admin,
    ports: Data<Ports>,
    config: Data<Config>,
) -> Result<web::Json<Page<ClusterProblem>>, ApiError> {
    let items = problems::all(&ports, &config).await.or_else(|error| {
        // The store that refuses may be the reason why the other problems are unknown.
        let refusals = problems::of_stores(&ports);
        if refusals.is_empty() { Err(error) } else { Ok(refusals) }
    })?;
    Ok(web::Json(Page { items, next_cursor: None }))
}

//! `GET /v1/cluster`, for admins.

use super::{caller::Admin, nodes::entries};
use crate::{ports::Ports, store::pg::sources};
use actix_web::web::{self, Data};
use cluster::problems::{is_alive, packet_loss, problems, silent_controls, wrong_control_clock};
use kit::kv::Cmd;
use proto::{
    api::{ClusterProblem, ClusterTotals},
    fleet::{ControlInfo, EdgeInfo},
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
    let (edges, now_ms) = (entries::<EdgeInfo>(&ports.kv, keys::EDGES).await.ok(), kit::clock::unix_ms());
    let (open, (live_streams, _)) = (ports.sessions.open_by(), ports.sessions.busiest(0));
    let count = |wanted| open.iter().filter(|(role, ..)| *role == wanted).map(|(.., count)| *count as u64).sum();
    let mut problems = problems(edges.as_deref().unwrap_or_default(), now_ms);
    let controls = entries::<ControlInfo>(&ports.kv, keys::CONTROLS).await.unwrap_or_default();
    for (control, problem) in silent_controls(&controls, now_ms) {
        let stopped =
            ports.kv.one(Cmd::get(&keys::control_stopped(&control.id))).await.and_then(|reply| reply.json::<bool>());
        problems.extend(matches!(stopped, Ok(None)).then_some(problem));
    }
    let url = ports.health.controls.own_url();
    problems.extend(wrong_control_clock(&url, kit::clock::correction_ms()));
    problems.extend(packet_loss(&format!("the control-api at {url}"), &ports.lossy.names()));
    if let Ok(Ok((named, count))) =
        tokio::time::timeout(SOURCES_TIMEOUT, sources::failing(&ports.pg, NAMED_SOURCES_MAX)).await
    {
        let named = named.into_iter().map(|it| {
            format!("the source of {:?} ({}) is failing: {}", it.title, it.stream, it.error.unwrap_or_default())
        });
        let more = (count > NAMED_SOURCES_MAX).then(|| format!("{count} sources are failing in all"));
        problems.extend(named.chain(more).map(|detail| ClusterProblem { code: "source_failed".to_owned(), detail }));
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

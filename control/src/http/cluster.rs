//! `GET /v1/cluster`, for admins.

use super::{caller::Admin, nodes::alive};
use crate::ports::Ports;
use actix_web::web::{self, Data};
use proto::{api::ClusterTotals, fleet::EdgeInfo, keys, session::Role};

/// Get the cluster's totals
///
/// Live streams, sessions and outgoing bitrate.
#[utoipa::path(get, path = "/v1/cluster", tag = "cluster", security(("bearer" = [])),
    responses((status = 200, description = "The current totals.", body = ClusterTotals), (status = 403, description = "forbidden")))]
pub async fn totals(_: Admin, ports: Data<Ports>) -> web::Json<ClusterTotals> {
    let edges = alive(&ports.kv, keys::EDGES, |edge: &EdgeInfo| edge.seen_at_ms).await.ok();
    let (open, (live_streams, _)) = (ports.sessions.open_by(), ports.sessions.busiest(0));
    let count = |wanted| open.iter().filter(|(role, ..)| *role == wanted).map(|(.., count)| *count as u64).sum();
    web::Json(ClusterTotals {
        live_streams: live_streams as u64,
        publishers: count(Role::Publish),
        viewers: count(Role::Play),
        kbps_out: edges.and_then(|edges| edges.iter().map(|edge| edge.load.kbps_out).sum()),
    })
}

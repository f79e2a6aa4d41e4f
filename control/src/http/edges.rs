//! `/v1/edges`, for admins.

use super::{body::MaybeJson, caller::Admin, nodes::alive};
use crate::{error::ApiError, ports::Ports, store::pg::audit};
use actix_web::web::{self, Data};
use cluster::nodes::drain as rules;
use kit::kv::{Cmd, Kv};
use proto::{
    api::{DrainNode, Page},
    fleet::{EdgeInfo, EdgeState},
    keys,
};
use serde_json::json;
use std::time::Duration;
use time::format_description::well_known::Rfc3339;

/// An edge checks for a request every second, and remembers it.
const REQUEST_TTL: Duration = Duration::from_secs(60);

pub(super) async fn running(kv: &Kv) -> Result<Vec<EdgeInfo>, ApiError> {
    alive(kv, keys::EDGES, |edge: &EdgeInfo| edge.seen_at_ms).await
}

/// List running edges
#[utoipa::path(get, path = "/v1/edges", tag = "cluster", security(("bearer" = [])), responses((status = 200, body = Page<EdgeInfo>)))]
pub async fn edges(_: Admin, kv: Data<Kv>) -> Result<web::Json<Page<EdgeInfo>>, ApiError> {
    Ok(web::Json(Page { items: running(&kv).await?, next_cursor: None }))
}

/// Drain an edge
///
/// It accepts no new sessions, and exits when it is empty or at the deadline. Repeat the request to change the deadline.
#[utoipa::path(post, path = "/v1/edges/{edge}:drain", tag = "cluster", operation_id = "drain_edge", request_body = Option<DrainNode>, security(("bearer" = [])),
    params(("edge" = String, Path, description = "Edge id")),
    responses((status = 200, body = EdgeInfo), (status = 404, description = "edge-not-found"), (status = 409, description = "last-edge"),
        (status = 422, description = "invalid-value")))]
pub async fn drain(
    admin: Admin,
    path: web::Path<String>,
    body: MaybeJson<DrainNode>,
    ports: Data<Ports>,
    kv: Data<Kv>,
) -> Result<web::Json<EdgeInfo>, ApiError> {
    let deadline = rules::deadline(body.value.unwrap_or_default().deadline_seconds, crate::clock::now())?;
    let deadline_ms = u64::try_from(deadline.unix_timestamp_nanos() / 1_000_000).unwrap_or_default();
    let mut others = running(&kv).await?;
    let position = others.iter().position(|edge| edge.id.as_str() == *path).ok_or(ApiError::EdgeNotFound)?;
    let edge = others.swap_remove(position);
    if edge.state == EdgeState::Ready && !any_stays(&kv, &others).await? {
        return Err(ApiError::LastEdge);
    }
    let until = deadline.format(&Rfc3339).ok();
    audit::log(&ports.pg, &admin.by, "edge.drain", ("edge", &edge.id), json!({ "deadline": until })).await?;
    kv.one(Cmd::set(&keys::edge_drain(&edge.id), deadline_ms.to_string(), Some(REQUEST_TTL))).await?;
    Ok(web::Json(EdgeInfo { state: EdgeState::Draining, drain_deadline_ms: Some(deadline_ms), ..edge }))
}

/// Whether any of the edges is ready and has no drain request. One that was just asked to drain still reports itself
/// as ready.
async fn any_stays(kv: &Kv, edges: &[EdgeInfo]) -> Result<bool, ApiError> {
    for edge in edges.iter().filter(|edge| edge.state == EdgeState::Ready) {
        if kv.json::<u64>(&keys::edge_drain(&edge.id)).await?.is_none() {
            return Ok(true);
        }
    }
    Ok(false)
}

//! Ending a broadcast, and what edges report about publishers and standby encoders.

use super::{
    body::Json,
    caller::{Edge, Owner},
};
use crate::{
    error::ApiError,
    ports::Ports,
    store::pg::{Pg, audit, node_failures},
};
use actix_web::{
    HttpResponse,
    web::{self, Data},
};
use cluster::claims::{Claims, SessionSelector};
use proto::{
    internal::{EndedSession, NodeFailure, SilenceReport, StandbyAnswer, StandbyRequest},
    session::EndReason,
};

/// End a broadcast
///
/// Disconnects the active and standby encoders, without a reconnect window.
#[utoipa::path(post, path = "/v1/streams/{stream}:end", tag = "streams", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 204, description = "the stream is offline"), (status = 404, description = "stream-not-found")))]
pub async fn end_broadcast(owner: Owner, pg: Data<Pg>, claims: Data<Claims<Ports>>) -> Result<HttpResponse, ApiError> {
    let stream = &owner.stream.details.id;
    claims.end_sessions(&SessionSelector::Encoders(stream.clone()), EndReason::Kicked).await?;
    audit::log(&**pg, &owner.by, "stream.end", ("stream", stream), serde_json::json!({})).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// `POST /internal/v1/sessions:ending`: 204 if the caller may close the publisher's session at its node, 409 if another party does or did.
pub async fn ending(_: Edge, body: Json<EndedSession>, claims: Data<Claims<Ports>>) -> Result<HttpResponse, ApiError> {
    let granted = claims.begin_ending(body.value.id, body.value.reason).await?;
    granted.then(|| HttpResponse::NoContent().finish()).ok_or(ApiError::SessionEnding)
}

/// `POST /internal/v1/publishers:silence`: 204, also if the session does not hold the stream.
pub async fn silence(
    _: Edge,
    body: Json<SilenceReport>,
    claims: Data<Claims<Ports>>,
) -> Result<HttpResponse, ApiError> {
    claims.report_silence(&body.value).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// `POST /internal/v1/publishers:standby`.
pub async fn standby(
    edge: Edge,
    body: Json<StandbyRequest>,
    claims: Data<Claims<Ports>>,
) -> Result<web::Json<StandbyAnswer>, ApiError> {
    if body.value.edge != edge.edge {
        return Err(ApiError::bad_request("`edge` does not match the bearer token"));
    }
    Ok(web::Json(claims.standby(&body.value).await?))
}

/// `POST /internal/v1/publishers:node-failed`: records that a publisher's node failed, and logs a warning if several
/// nodes failed in succession while carrying it. 204.
pub async fn node_failed(_: Edge, body: Json<NodeFailure>, pg: Data<Pg>) -> Result<HttpResponse, ApiError> {
    let nodes = node_failures::record(&**pg, &body.value).await?;
    let NodeFailure { stream, session, .. } = &body.value;
    if !nodes.is_empty() {
        let nodes = nodes.iter().map(proto::NodeId::as_str).collect::<Vec<_>>().join(", ");
        tracing::warn!(%stream, %session, nodes, "media nodes failed in succession while carrying this stream; its media may crash them");
    }
    Ok(HttpResponse::NoContent().finish())
}

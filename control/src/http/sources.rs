//! `/v1/streams/{stream}/source`, and what edges ask about sources.

use super::{
    body::{self, Json},
    caller::{Edge, Owner},
    recordings::WORK_BYTES_MAX,
};
use crate::{config::Config, error::ApiError, sources::Sources};
use actix_web::{
    HttpResponse,
    web::{self, Data},
};
use proto::{
    StreamId,
    api::{PutSource, Source},
    internal::{Cover, SOURCES_MAX, SourceWork, SourcesRequest},
};

/// Get a stream's source
#[utoipa::path(get, path = "/v1/streams/{stream}/source", tag = "sources", operation_id = "get_source", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = Source), (status = 404, description = "stream-not-found, source-not-found")))]
pub async fn get(owner: Owner, sources: Data<Sources>) -> Result<web::Json<Source>, ApiError> {
    sources.get(&owner.stream.0.id).await.map(web::Json)
}

/// Set a stream's source
///
/// An edge pulls it and publishes it as the stream. Only administrators may, unless `SOURCES_FOR_USERS` is set.
#[utoipa::path(put, path = "/v1/streams/{stream}/source", tag = "sources", operation_id = "put_source", request_body = PutSource, security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = Source), (status = 403, description = "sources-restricted"), (status = 404, description = "stream-not-found"),
        (status = 422, description = "invalid-value")))]
pub async fn put(
    owner: Owner,
    body: Json<PutSource>,
    sources: Data<Sources>,
    config: Data<Config>,
) -> Result<web::Json<Source>, ApiError> {
    if !owner.is_admin && !config.sources_for_users {
        return Err(ApiError::SourcesRestricted);
    }
    sources.put(&owner.stream.facts(), &body.value, &owner.by).await.map(web::Json)
}

/// Delete a stream's source
///
/// Its broadcast ends.
#[utoipa::path(delete, path = "/v1/streams/{stream}/source", tag = "sources", operation_id = "delete_source", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 204), (status = 404, description = "stream-not-found, source-not-found")))]
pub async fn delete(owner: Owner, sources: Data<Sources>) -> Result<HttpResponse, ApiError> {
    sources.delete(&owner.stream.0.id, &owner.by).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// `POST /internal/v1/sources`.
pub async fn work(
    edge: Edge,
    payload: web::Payload,
    sources: Data<Sources>,
) -> Result<web::Json<Vec<SourceWork>>, ApiError> {
    let request: SourcesRequest = body::parse(&body::read(payload, WORK_BYTES_MAX).await?)?;
    if request.reports.len().max(request.awaited.len()) > SOURCES_MAX {
        return Err(ApiError::bad_request(format!("a list may have at most {SOURCES_MAX} entries")));
    }
    sources.work(&edge.edge, &request).await.map(web::Json)
}

/// `POST /internal/v1/sources:demand`: an authorized viewer waits for this stream. The response says whether a source is being started.
pub async fn demand(_: Edge, body: Json<StreamId>, sources: Data<Sources>) -> Result<web::Json<bool>, ApiError> {
    sources.demand(&body.value).await.map(web::Json)
}

/// `POST /internal/v1/slate`: the stream's cover, if it has a slate and is in its reconnect window.
pub async fn slate(
    _: Edge,
    body: Json<StreamId>,
    sources: Data<Sources>,
) -> Result<web::Json<Option<Cover>>, ApiError> {
    sources.slate(&body.value).await.map(web::Json)
}

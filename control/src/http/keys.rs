//! `/v1/streams/{stream}/keys`: create, list, revoke.

use super::{
    body::Json,
    caller::Owner,
    once::{Idempotency, StoredResponse},
};
use crate::{
    error::ApiError,
    store::pg::{Pg, stream_keys},
    streams::Streams,
};
use actix_web::{
    HttpRequest, HttpResponse,
    web::{self, Data},
};
use proto::api::{CreateKey, KeyInfo, NewKey, Page};
use uuid::Uuid;

/// Create a stream key
///
/// It is returned only once.
#[utoipa::path(post, path = "/v1/streams/{stream}/keys", tag = "keys", request_body = CreateKey, security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id"),
        ("Idempotency-Key" = Option<String>, Header, description = "A retry with the same key gets the original response.")),
    responses((status = 201, body = NewKey), (status = 404, description = "stream-not-found"),
        (status = 409, description = "too-many-keys"), (status = 422, description = "invalid-value")))]
pub async fn create(
    owner: Owner,
    req: HttpRequest,
    body: Json<CreateKey>,
    streams: Data<Streams>,
    idempotency: Data<Idempotency>,
) -> Result<HttpResponse, ApiError> {
    let work = async {
        StoredResponse::created(&streams.create_key(&owner.stream.details.id, &body.value, &owner.by).await?, None)
    };
    idempotency.once(&req, owner.by.user, &body.hash, work).await
}

/// List stream keys
///
/// The main key first, then the other valid keys, newest first.
#[utoipa::path(get, path = "/v1/streams/{stream}/keys", tag = "keys", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = Page<KeyInfo>), (status = 404, description = "stream-not-found")))]
pub async fn list(owner: Owner, pg: Data<Pg>) -> Result<web::Json<Page<KeyInfo>>, ApiError> {
    let items = stream_keys::list(&**pg, &owner.stream.details.id).await?;
    Ok(web::Json(Page { items, next_cursor: None }))
}

/// Revoke a stream key
///
/// Encoders that use it are disconnected.
#[utoipa::path(delete, path = "/v1/streams/{stream}/keys/{key}", tag = "keys", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id"), ("key" = String, Path, description = "Key id from the list")),
    responses((status = 204), (status = 404, description = "stream-not-found, key-not-found")))]
pub async fn revoke(owner: Owner, req: HttpRequest, streams: Data<Streams>) -> Result<HttpResponse, ApiError> {
    let key = Uuid::parse_str(req.match_info().query("key")).map_err(|_| ApiError::KeyNotFound)?;
    streams.revoke_key(&owner.stream.details.id, key, &owner.by).await?;
    Ok(HttpResponse::NoContent().finish())
}

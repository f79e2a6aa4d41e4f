//! `/v1/streams/{stream}/srt-passphrase`, and its lookup by edges.

use super::{
    body::MaybeJson,
    caller::{Edge, Owner},
};
use crate::{error::ApiError, streams::Streams};
use actix_web::{
    HttpResponse,
    web::{self, Data},
};
use proto::{
    StreamId,
    api::{SetSrtPassphrase, SrtPassphrase},
    internal::PassphraseAnswer,
};

/// Set a stream's SRT passphrase
///
/// SRT publishers and players then need it. It is returned only once.
#[utoipa::path(put, path = "/v1/streams/{stream}/srt-passphrase", tag = "streams", request_body = Option<SetSrtPassphrase>, security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = SrtPassphrase), (status = 404, description = "stream-not-found"), (status = 422, description = "invalid-value")))]
pub async fn set_passphrase(
    owner: Owner,
    body: MaybeJson<SetSrtPassphrase>,
    streams: Data<Streams>,
) -> Result<web::Json<SrtPassphrase>, ApiError> {
    let given = body.value.unwrap_or_default().passphrase;
    let passphrase = streams.set_srt_passphrase(&owner.stream.details.id, given.as_deref(), &owner.by).await?;
    Ok(web::Json(SrtPassphrase { passphrase }))
}

/// Remove a stream's SRT passphrase
#[utoipa::path(delete, path = "/v1/streams/{stream}/srt-passphrase", tag = "streams", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 204), (status = 404, description = "stream-not-found")))]
pub async fn remove_passphrase(owner: Owner, streams: Data<Streams>) -> Result<HttpResponse, ApiError> {
    streams.remove_srt_passphrase(&owner.stream.details.id, &owner.by).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// `GET /internal/v1/streams/{stream}/srt-passphrase`: 404 if the stream has none.
pub async fn passphrase(
    _: Edge,
    path: web::Path<String>,
    streams: Data<Streams>,
) -> Result<web::Json<PassphraseAnswer>, ApiError> {
    let stream = StreamId::parse(&path).map_err(|_| ApiError::StreamNotFound)?;
    streams.srt_passphrase(&stream).await?.map(web::Json).ok_or(ApiError::StreamNotFound)
}

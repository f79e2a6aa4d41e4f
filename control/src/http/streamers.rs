//! `/v1/streamers/{handle}`, and the caller's handle.

use super::{
    body::Json,
    caller::{Anyone, User},
};
use crate::{
    domain::stream::handle,
    error::ApiError,
    store::pg::{Pg, audit, streamers as store, streams::StreamRow},
    streams::Streams,
};
use actix_web::web::{self, Data};
use proto::api::{Handle, Streamer};
use serde_json::json;

const STREAMS_MAX: i64 = 50;
const RECENT_MAX: i64 = 10;

/// Get a streamer's public page
///
/// Live and scheduled streams, and recent broadcasts. An account without a public stream gets 404.
#[utoipa::path(get, path = "/v1/streamers/{handle}", tag = "streamers", params(("handle" = String, Path, description = "The current or previous handle, as in `/@ann`")),
    responses((status = 200, body = Streamer), (status = 404, description = "user-not-found")))]
pub async fn get(
    _: Anyone,
    path: web::Path<String>,
    pg: Data<Pg>,
    streams: Data<Streams>,
) -> Result<web::Json<Streamer>, ApiError> {
    let wanted = handle(&path).map_err(|_| ApiError::UserNotFound)?;
    let (id, streamer) = store::find(&**pg, &wanted).await?.ok_or(ApiError::UserNotFound)?;
    let present = store::present(&**pg, id, STREAMS_MAX).await?;
    let recent = store::recent(&**pg, id, RECENT_MAX).await?;
    let present = streams.with_viewers(present.into_iter().map(StreamRow::redacted).collect());
    let (live, scheduled) = present.into_iter().partition(|stream| stream.live.is_some());
    Ok(web::Json(Streamer { live, scheduled, recent, ..streamer }))
}

/// Get your handle
#[utoipa::path(get, path = "/v1/auth/handle", tag = "streamers", security(("bearer" = [])),
    responses((status = 200, body = Handle), (status = 401, description = "unauthenticated")))]
pub async fn own(user: User, pg: Data<Pg>) -> Result<web::Json<Handle>, ApiError> {
    let handle = store::handle_of(&**pg, user.identity.user).await?.ok_or(ApiError::Unauthenticated)?;
    Ok(web::Json(Handle { handle }))
}

/// Change your handle
///
/// The previous one leads to it for 90 days, and is then free for others.
#[utoipa::path(post, path = "/v1/auth/handle", tag = "streamers", request_body = Handle, security(("bearer" = [])),
    responses((status = 200, body = Handle), (status = 409, description = "handle-taken"), (status = 422, description = "invalid-value")))]
pub async fn change(user: User, body: Json<Handle>, pg: Data<Pg>) -> Result<web::Json<Handle>, ApiError> {
    let handle = handle(&body.value.handle)?;
    let transaction = pg.begin().await?;
    if !store::set_handle(&transaction, user.by.user, &handle).await? {
        return Err(ApiError::HandleTaken);
    }
    let by = &user.by;
    audit::commit(transaction, by, "user.change_handle", ("user", by.user), json!({ "handle": handle })).await?;
    Ok(web::Json(Handle { handle }))
}

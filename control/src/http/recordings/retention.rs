//! `/v1/streams/{stream}/retention`, restoring an expired recording, and resuming a paused expiry.

use super::{recording_in_path, shown};
use crate::{
    config::Config,
    domain::recordings::check_retention,
    error::ApiError,
    http::{
        body::Json,
        caller::{Admin, Owner},
    },
    store::pg::{
        Pg, audit,
        recordings::{self, expiry, retention as store},
    },
    streams::Streams,
};
use actix_web::{
    HttpRequest, HttpResponse,
    web::{self, Data},
};
use proto::{
    access::Relation,
    api::{EXPIRY_TARGET, PutRetention, Recording, Retention},
};
use serde_json::json;

/// Get a stream's retention
///
/// Also the space that its recordings take, and how many days the disk will hold.
#[utoipa::path(get, path = "/v1/streams/{stream}/retention", tag = "recordings", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = Retention), (status = 404, description = "stream-not-found")))]
pub async fn get_retention(owner: Owner, pg: Data<Pg>, config: Data<Config>) -> Result<web::Json<Retention>, ApiError> {
    Ok(web::Json(store::get(&pg, &owner.stream.details.id, &config).await?))
}

/// Set a stream's retention
///
/// Replaces both limits. Recordings beyond them expire within seconds, and expired ones within them come back.
#[utoipa::path(put, path = "/v1/streams/{stream}/retention", tag = "recordings", request_body = PutRetention, security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = Retention), (status = 404, description = "stream-not-found"),
        (status = 422, description = "invalid-value")))]
pub async fn set_retention(
    owner: Owner,
    body: Json<PutRetention>,
    pg: Data<Pg>,
    streams: Data<Streams>,
    config: Data<Config>,
) -> Result<web::Json<Retention>, ApiError> {
    check_retention(body.value)?;
    let stream = &owner.stream.details.id;
    let (transaction, locked) = streams.lock(stream, &owner.by).await?;
    store::set(&transaction, stream, body.value).await?;
    let restored = expiry::reprieve(&transaction, stream, config.recording_days, crate::clock::now()).await?;
    expiry::spare(&transaction, Some(stream)).await?;
    let mut detail = json!(body.value);
    if restored > 0 {
        detail["restored"] = restored.into();
    }
    audit::commit(transaction, &owner.by, "stream.set_retention", ("stream", stream), detail).await?;
    if restored > 0 {
        streams.cache.recording_changed(&locked.facts()).await;
    }
    get_retention(owner, pg, config).await
}

/// Restore an expired recording
///
/// It comes back as it was, and is kept from then on.
#[utoipa::path(post, path = "/v1/streams/{stream}/recordings/{recording}:restore", tag = "recordings", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id"), ("recording" = String, Path, description = "Recording id")),
    responses((status = 200, body = Recording), (status = 404, description = "stream-not-found, recording-not-found")))]
pub async fn restore_recording(
    owner: Owner,
    req: HttpRequest,
    streams: Data<Streams>,
    config: Data<Config>,
) -> Result<web::Json<Recording>, ApiError> {
    let stream = &owner.stream.details.id;
    let id = recording_in_path(&req)?;
    let (transaction, locked) = streams.lock(stream, &owner.by).await?;
    let was_expired = expiry::restore(&transaction, stream, id).await?;
    let found = recordings::get(&transaction, stream, Relation::Manager, id).await?;
    let recording = found.ok_or(ApiError::RecordingNotFound)?;
    if was_expired {
        let detail = json!({ "recording": id, "title": recording.title });
        audit::commit(transaction, &owner.by, "recording.restore", ("stream", stream), detail).await?;
        streams.cache.recording_changed(&locked.facts()).await;
    }
    Ok(web::Json(shown(recording, &req, &config)))
}

/// Resume the expiry of recordings
///
/// Ends the pause that follows a restore or a jump in time. Idempotent.
#[utoipa::path(post, path = "/v1/recordings/expiry:resume", tag = "recordings", security(("bearer" = [])),
    responses((status = 204), (status = 409, description = "clocks-disagree")))]
pub async fn resume_expiry(admin: Admin, pg: Data<Pg>) -> Result<HttpResponse, ApiError> {
    let transaction = pg.begin().await?;
    let (_, clocks) = expiry::last_check(&transaction).await?;
    if !clocks.agree() {
        return Err(ApiError::ClocksDisagree);
    }
    expiry::save_check(&transaction, None, None).await?;
    expiry::spare(&transaction, None).await?;
    audit::commit(transaction, &admin.by, "recordings.resume_expiry", EXPIRY_TARGET, json!({})).await?;
    Ok(HttpResponse::NoContent().finish())
}

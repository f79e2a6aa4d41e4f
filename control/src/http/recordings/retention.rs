//! `/v1/streams/{stream}/retention`.

use crate::{
    config::Config,
    domain::recordings::check_retention,
    error::ApiError,
    http::{body::Json, caller::Owner},
    store::pg::{Pg, audit, recordings::retention as store},
};
use actix_web::web::{self, Data};
use proto::api::{PutRetention, Retention};
use serde_json::json;

/// Get a stream's retention
///
/// Also the space that its recordings take, and how many days the disk will hold.
#[utoipa::path(get, path = "/v1/streams/{stream}/retention", tag = "recordings", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = Retention), (status = 404, description = "stream-not-found")))]
pub async fn get_retention(owner: Owner, pg: Data<Pg>, config: Data<Config>) -> Result<web::Json<Retention>, ApiError> {
    Ok(web::Json(store::get(&pg, &owner.stream.0.id, config.recording_days).await?))
}

/// Set a stream's retention
///
/// Replaces both limits. Recordings beyond them are deleted within seconds, oldest first.
#[utoipa::path(put, path = "/v1/streams/{stream}/retention", tag = "recordings", request_body = PutRetention, security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = Retention), (status = 404, description = "stream-not-found"),
        (status = 422, description = "invalid-value")))]
pub async fn set_retention(
    owner: Owner,
    body: Json<PutRetention>,
    pg: Data<Pg>,
    config: Data<Config>,
) -> Result<web::Json<Retention>, ApiError> {
    check_retention(body.value)?;
    let (stream, transaction) = (&owner.stream.0.id, pg.begin().await?);
    store::set(&transaction, stream, body.value).await?;
    audit::commit(transaction, &owner.by, "stream.set_retention", ("stream", stream), json!(body.value)).await?;
    get_retention(owner, pg, config).await
}

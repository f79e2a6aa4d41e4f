//! Stream health: edges report it, and owners read it.

use super::{
    caller::{Edge, Owner},
    upload::Upload,
};
use crate::{
    error::ApiError,
    store::pg::{Pg, periodic, stream_health as store},
};
use actix_web::{
    HttpResponse,
    web::{self, Data},
};
use proto::api::{HealthReport, StreamHealth};

/// A report with every possible warning has less than 4 KiB.
const REQUEST_BYTES_MAX: usize = HealthReport::BATCH_MAX * 4 * 1024;

/// Get a stream's health
///
/// What the encoder sends, and what to change.
#[utoipa::path(get, path = "/v1/streams/{stream}/health", tag = "streams", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = StreamHealth), (status = 404, description = "stream-not-found")))]
pub async fn stream_health(owner: Owner, pg: Data<Pg>) -> Result<web::Json<StreamHealth>, ApiError> {
    Ok(web::Json(store::get(&**pg, &owner.stream.details.id).await?))
}

/// `POST /internal/v1/health`: stores a list of reports and responds with 204.
pub async fn report(edge: Edge, upload: Upload, pg: Data<Pg>) -> Result<HttpResponse, ApiError> {
    let reports = upload.report::<Vec<HealthReport>>(&edge, REQUEST_BYTES_MAX).await?;
    periodic(store::save(&**pg, &reports.value)).await?;
    Ok(HttpResponse::NoContent().finish())
}

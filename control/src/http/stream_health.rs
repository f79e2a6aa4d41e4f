//! Stream health: edges report it, and owners read it.

use super::{
    caller::{Edge, Owner},
    upload::Upload,
};
use crate::{
    error::ApiError,
    ports::Ports,
    store::pg::{Pg, periodic, stream_health as store},
};
use actix_web::{
    HttpResponse,
    web::{self, Data},
};
use proto::{
    api::{HealthReport, StreamHealth},
    internal::HealthRequest,
};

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

/// `POST /internal/v1/health`: responds with 204.
pub async fn report(edge: Edge, upload: Upload, ports: Data<Ports>) -> Result<HttpResponse, ApiError> {
    let request = upload.report::<HealthRequest>(&edge, REQUEST_BYTES_MAX).await?;
    match &request.value {
        HealthRequest::Publishers(reports) => periodic(store::save(&ports.pg, reports)).await?,
        HealthRequest::Stores(report) => ports.refusals.lock().learn(report.clone(), kit::clock::unix_ms()),
    }
    Ok(HttpResponse::NoContent().finish())
}

//! `/v1/streams/{stream}/outputs`: other platforms that a stream is sent to.

use super::{body::Json, caller::Owner};
use crate::{
    domain::platform_rules,
    error::ApiError,
    outputs::Outputs,
    store::pg::{Pg, outputs as store, stream_health},
};
use actix_web::{
    HttpRequest, HttpResponse,
    web::{self, Data},
};
use proto::api::{CreateOutput, Output, Page, UpdateOutput};
use uuid::Uuid;

fn output_in_path(req: &HttpRequest) -> Result<Uuid, ApiError> {
    Uuid::parse_str(req.match_info().query("output")).map_err(|_| ApiError::OutputNotFound)
}

/// List a stream's outputs
///
/// Oldest first.
#[utoipa::path(get, path = "/v1/streams/{stream}/outputs", tag = "outputs", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = Page<Output>), (status = 404, description = "stream-not-found")))]
pub async fn list(owner: Owner, pg: Data<Pg>) -> Result<web::Json<Page<Output>>, ApiError> {
    let stream = &owner.stream.details.id;
    let outputs = store::list(&**pg, stream).await?;
    let health = stream_health::get(&**pg, stream).await?;
    let items =
        outputs.into_iter().map(|output| Output { warnings: platform_rules::warnings(&output, &health), ..output });
    Ok(web::Json(Page { items: items.collect(), next_cursor: None }))
}

/// Add an output
///
/// The stream is restreamed to it while it is live.
#[utoipa::path(post, path = "/v1/streams/{stream}/outputs", tag = "outputs", request_body = CreateOutput, security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 201, body = Output), (status = 404, description = "stream-not-found"), (status = 409, description = "too-many-outputs, quota-exceeded"),
        (status = 422, description = "invalid-value")))]
pub async fn create(owner: Owner, body: Json<CreateOutput>, outputs: Data<Outputs>) -> Result<HttpResponse, ApiError> {
    Ok(HttpResponse::Created().json(outputs.create(&owner.stream.details.id, &body.value, &owner.by).await?))
}

/// Update an output
///
/// Also applies while the stream is live.
#[utoipa::path(patch, path = "/v1/streams/{stream}/outputs/{output}", tag = "outputs", request_body = UpdateOutput, security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id"), ("output" = String, Path, description = "Output id")),
    responses((status = 200, body = Output), (status = 404, description = "stream-not-found, output-not-found")))]
pub async fn update(
    owner: Owner,
    req: HttpRequest,
    body: Json<UpdateOutput>,
    outputs: Data<Outputs>,
) -> Result<web::Json<Output>, ApiError> {
    outputs.update(&owner.stream.details.id, output_in_path(&req)?, &body.value, &owner.by).await.map(web::Json)
}

/// Delete an output
#[utoipa::path(delete, path = "/v1/streams/{stream}/outputs/{output}", tag = "outputs", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id"), ("output" = String, Path, description = "Output id")),
    responses((status = 204), (status = 404, description = "stream-not-found, output-not-found")))]
pub async fn delete(owner: Owner, req: HttpRequest, outputs: Data<Outputs>) -> Result<HttpResponse, ApiError> {
    outputs.delete(&owner.stream.details.id, output_in_path(&req)?, &owner.by).await?;
    Ok(HttpResponse::NoContent().finish())
}

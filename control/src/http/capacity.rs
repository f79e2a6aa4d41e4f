//! `/v1/streams/{stream}/capacity`: whether the cluster can carry a stream's expected audience.

use super::caller::Owner;
use crate::{config::Config, error::ApiError, ports::Ports, scaling};
use actix_web::web::{self, Data};
use proto::api::Capacity;

/// Check whether the cluster can carry an event
#[utoipa::path(get, path = "/v1/streams/{stream}/capacity", tag = "streams", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = Capacity), (status = 404, description = "stream-not-found")))]
pub async fn capacity(owner: Owner, ports: Data<Ports>, config: Data<Config>) -> Result<web::Json<Capacity>, ApiError> {
    scaling::capacity(&ports, &config.scaling, &owner.stream).await.map(web::Json)
}

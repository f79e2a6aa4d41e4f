//! control-api's request to test a source. Without an internal bearer, the route does not exist.

use super::{HttpResult, Services, request};
use crate::error::ApiError;
use actix_web::{HttpRequest, HttpResponse, web};
use proto::internal::open_bearer;

const BODY_BYTES_MAX: usize = 16 * 1024;

pub(super) async fn test(req: HttpRequest, payload: web::Payload, services: web::Data<Services>) -> HttpResult {
    let bearer = request::bearer(&req).ok().flatten().ok_or(ApiError::RouteNotFound)?;
    open_bearer(&bearer, &services.cluster.secrets()?.keyring, kit::clock::unix())
        .map_err(|_| ApiError::RouteNotFound)?;
    let body = request::body(&req, payload, BODY_BYTES_MAX).await?;
    let address = serde_json::from_slice(&body)
        .map_err(|_| ApiError::BadRequest("the body is not a source address".to_owned()))?;
    Ok(HttpResponse::Ok().json(services.tester.test(&address).await.ok_or(ApiError::EdgeFull)?))
}

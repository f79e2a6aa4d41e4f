//! Serves the requests of control-api. Without an internal bearer, these routes do not exist.

use super::{HttpResult, Services, request};
use crate::error::ApiError;
use actix_web::{HttpRequest, HttpResponse, web};
use proto::internal::open_bearer;

const BODY_BYTES_MAX: usize = 16 * 1024;

fn authorize(req: &HttpRequest, services: &Services) -> Result<(), ApiError> {
    let bearer = request::bearer(req).ok().flatten().ok_or(ApiError::RouteNotFound)?;
    let opened = open_bearer(&bearer, &services.cluster.secrets()?.keyring, kit::clock::unix());
    opened.map(drop).map_err(|_| ApiError::RouteNotFound)
}

/// Moves a drill's stream to another node.
pub(super) async fn move_stream(req: HttpRequest, services: web::Data<Services>) -> HttpResult {
    authorize(&req, &services)?;
    let session = request::last(&req).parse().ok().and_then(|id| services.cluster.replica.sessions.get(&id));
    session.filter(|session| session.is_on_air()).ok_or(ApiError::StreamNotLive)?.move_requested.notify_one();
    Ok(HttpResponse::Accepted().finish())
}

pub(super) async fn probe_store(req: HttpRequest, services: web::Data<Services>) -> HttpResult {
    authorize(&req, &services)?;
    let recordings = services.recordings.as_ref().ok_or(ApiError::RouteNotFound)?;
    Ok(HttpResponse::Ok().json(recordings.probe().await))
}

pub(super) async fn test_source(req: HttpRequest, payload: web::Payload, services: web::Data<Services>) -> HttpResult {
    authorize(&req, &services)?;
    let body = request::body(&req, payload, BODY_BYTES_MAX).await?;
    let address = serde_json::from_slice(&body)
        .map_err(|_| ApiError::BadRequest("the body is not a source address".to_owned()))?;
    Ok(HttpResponse::Ok().json(services.tester.test(&address).await.ok_or(ApiError::EdgeFull)?))
}

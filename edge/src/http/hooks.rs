//! Serves the routes of media nodes, and passes their requests to [`crate::coordination::hooks`].
//!
//! They are `POST /v1/hooks/srs/{node}/{secret}`, `POST /v1/hooks/heartbeat/{node}/{secret}` and
//! `POST /api/v1/srs/register`. A caller whose address is not in `EDGE_HOOKS_FROM` gets a 404.

use super::{HttpResult, Services, request};
use crate::{
    coordination::hooks::{Answer, NodeCredentials, RateClass},
    error::ApiError,
};
use actix_web::{
    HttpRequest, HttpResponse,
    http::{StatusCode, header},
    web,
};
use proto::{NodeId, srs::hook::BODY_BYTES_MAX};
use secrecy::SecretString;
use std::net::IpAddr;

/// Longest secret of a node, in characters.
const SECRET_LEN_MAX: usize = 128;

/// Handles a hook, with which SRS asks before it serves a client, and reports when that has ended.
pub(super) async fn srs(
    req: HttpRequest,
    path: web::Path<(String, String)>,
    payload: web::Payload,
    services: web::Data<Services>,
) -> HttpResult {
    let from = source(&req, &services, "unread")?;
    let credentials = credentials(path)?;
    services.hooks.limit("unread", RateClass::Hook, from)?;
    let body = request::body(&req, payload, BODY_BYTES_MAX).await?;
    services.hooks.hook(from, &credentials, body.into()).await.map(to_response)
}

/// Handles a node's heartbeat.
pub(super) async fn heartbeat(
    req: HttpRequest,
    path: web::Path<(String, String)>,
    payload: web::Payload,
    services: web::Data<Services>,
) -> HttpResult {
    let from = source(&req, &services, "heartbeat")?;
    let credentials = credentials(path)?;
    services.hooks.limit("heartbeat", RateClass::Heartbeat, from)?;
    let body = request::body(&req, payload, BODY_BYTES_MAX).await?;
    services.hooks.beat("heartbeat", from, Some(credentials), None, body.into()).await.map(to_response)
}

/// Handles the heartbeat of SRS 8, which sends its secret as a bearer token.
pub(super) async fn register(req: HttpRequest, payload: web::Payload, services: web::Data<Services>) -> HttpResult {
    let from = source(&req, &services, "register")?;
    services.hooks.limit("register", RateClass::Heartbeat, from)?;
    let bearer = request::header_text(&req, header::AUTHORIZATION);
    let bearer = bearer.map(SecretString::from);
    let body = request::body(&req, payload, BODY_BYTES_MAX).await?;
    services.hooks.beat("register", from, None, bearer, body.into()).await.map(to_response)
}

/// Responds to any other method with a 405, or with a 404 if the caller may not send hooks.
pub(super) async fn refuse(req: HttpRequest, services: web::Data<Services>) -> HttpResult {
    source(&req, &services, "unread")?;
    Err(ApiError::MethodNotAllowed { allow: "POST" })
}

/// The caller's address, if it may send hooks.
fn source(req: &HttpRequest, services: &Services, kind: &str) -> Result<IpAddr, ApiError> {
    request::inside(req, services, &services.config.hooks_from)?.ok_or_else(|| {
        services.hooks.count(kind, "unauthenticated");
        ApiError::RouteNotFound
    })
}

/// Reads the node's id and secret from the path. With a malformed one, the route does not exist.
fn credentials(path: web::Path<(String, String)>) -> Result<NodeCredentials, ApiError> {
    let (node, secret) = path.into_inner();
    let letters = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'_' | b'.' | b'~');
    let fits = !secret.is_empty() && secret.len() <= SECRET_LEN_MAX && secret.bytes().all(letters);
    let node = NodeId::parse(&node).map_err(|_| ApiError::RouteNotFound)?;
    if fits { Ok(NodeCredentials { node, secret: secret.into() }) } else { Err(ApiError::RouteNotFound) }
}

fn to_response(answer: Answer) -> HttpResponse {
    let status = StatusCode::from_u16(answer.status).unwrap_or(StatusCode::BAD_GATEWAY);
    let mut response = HttpResponse::build(status);
    if let Some(kind) = answer.kind {
        response.insert_header((header::CONTENT_TYPE, kind));
    }
    response.body(answer.body)
}

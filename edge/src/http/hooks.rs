//! `POST /v1/hooks/srs/{node}/{secret}`, `POST /v1/hooks/heartbeat/{node}/{secret}`, `POST /api/v1/srs/register`: for media nodes only.
//!
//! Whoever does not call from an address of `EDGE_HOOKS_FROM` finds no such path.

use super::{HttpResult, Services, request};
use crate::{
    coordination::hooks::{Answer, Shown},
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

/// What SRS asks before and tells after it serves a client.
pub(super) async fn srs(
    req: HttpRequest,
    path: web::Path<(String, String)>,
    payload: web::Payload,
    services: web::Data<Services>,
) -> HttpResult {
    let (from, shown) = (source(&req, &services, "unread")?, shown(path.into_inner())?);
    services.hooks.limit("unread", false, from)?;
    let body = request::body(&req, payload, BODY_BYTES_MAX).await?;
    services.hooks.hook(from, &shown, body.into()).await.map(as_it_is)
}

/// A node's sign of life.
pub(super) async fn heartbeat(
    req: HttpRequest,
    path: web::Path<(String, String)>,
    payload: web::Payload,
    services: web::Data<Services>,
) -> HttpResult {
    let (from, shown) = (source(&req, &services, "heartbeat")?, shown(path.into_inner())?);
    services.hooks.limit("heartbeat", true, from)?;
    let body = request::body(&req, payload, BODY_BYTES_MAX).await?;
    services.hooks.beat("heartbeat", from, Some(shown), None, body.into()).await.map(as_it_is)
}

/// The same, as SRS 8 sends it: its secret is a Bearer.
pub(super) async fn register(req: HttpRequest, payload: web::Payload, services: web::Data<Services>) -> HttpResult {
    let from = source(&req, &services, "register")?;
    services.hooks.limit("register", true, from)?;
    let bearer = req.headers().get(header::AUTHORIZATION).and_then(|value| value.to_str().ok());
    let bearer = bearer.map(SecretString::from);
    let body = request::body(&req, payload, BODY_BYTES_MAX).await?;
    services.hooks.beat("register", from, None, bearer, body.into()).await.map(as_it_is)
}

/// Any other method: 405, and again nothing at all for strangers.
pub(super) async fn refuse(req: HttpRequest, services: web::Data<Services>) -> HttpResult {
    source(&req, &services, "unread")?;
    Err(ApiError::MethodNotAllowed { allow: "POST" })
}

/// Whose hook it is.
fn source(req: &HttpRequest, services: &Services, kind: &str) -> Result<IpAddr, ApiError> {
    request::inside(req, services, &services.config.hooks_from)?.ok_or_else(|| {
        services.hooks.count(kind, "unauthenticated");
        ApiError::RouteNotFound
    })
}

/// Names that cannot be a node's or its secret's are nobody's.
fn shown((node, secret): (String, String)) -> Result<Shown, ApiError> {
    let letters = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'_' | b'.' | b'~');
    let fits = !secret.is_empty() && secret.len() <= SECRET_LEN_MAX && secret.bytes().all(letters);
    let node = NodeId::parse(&node).map_err(|_| ApiError::RouteNotFound)?;
    if fits { Ok(Shown { node, secret: secret.into() }) } else { Err(ApiError::RouteNotFound) }
}

fn as_it_is(answer: Answer) -> HttpResponse {
    let status = StatusCode::from_u16(answer.status).unwrap_or(StatusCode::BAD_GATEWAY);
    let mut response = HttpResponse::build(status);
    if let Some(kind) = answer.kind {
        response.insert_header((header::CONTENT_TYPE, kind));
    }
    response.body(answer.body)
}

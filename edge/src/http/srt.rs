//! The transport stream of an SRT publisher, for other edges.

use super::{HttpResult, Services, request};
use crate::error::ApiError;
use actix_web::{HttpRequest, HttpResponse, web};
use futures_util::StreamExt as _;
use std::convert::Infallible;

pub(super) async fn peer(req: HttpRequest, services: web::Data<Services>) -> HttpResult {
    let session = request::last(&req).parse().ok().filter(|_| request::is_from_peer(&req, &services.cluster.peers));
    let feed = services.srt_feeds.serve(session.ok_or(ApiError::RouteNotFound)?).ok_or(ApiError::StreamNotLive)?;
    Ok(HttpResponse::Ok().content_type("video/mp2t").streaming(feed.map(Ok::<_, Infallible>)))
}

//! Transcoding jobs and rendition feeds, for other edges.

use super::{HttpResult, Services, request};
use crate::{error::ApiError, transcode::JobQuery};
use actix_web::{HttpRequest, HttpResponse, http::Method, web};
use futures_util::StreamExt as _;
use proto::StreamId;
use std::{convert::Infallible, future::ready};

pub(super) async fn job(req: HttpRequest, body: web::Payload, services: web::Data<Services>) -> HttpResult {
    if !request::is_from_peer_by(&Method::POST, &req, &services.cluster.peers) {
        return Err(ApiError::RouteNotFound);
    }
    let query = web::Query::<JobQuery>::from_query(req.query_string())
        .map_err(|error| ApiError::BadRequest(error.to_string()))?;
    let input = body.scan((), |(), chunk| ready(chunk.ok()));
    Ok(HttpResponse::Ok().streaming(services.broker.upstream.transcoder.serve(&query, input)?.map(Ok::<_, Infallible>)))
}

pub(super) async fn feed(req: HttpRequest, services: web::Data<Services>) -> HttpResult {
    let stream =
        StreamId::parse(request::last(&req)).ok().filter(|_| request::is_from_peer(&req, &services.cluster.peers));
    let feed = services.broker.upstream.transcoder.hubs.follow(&stream.ok_or(ApiError::RouteNotFound)?);
    Ok(HttpResponse::Ok().streaming(feed.ok_or(ApiError::StreamNotLive)?.map(Ok::<_, Infallible>)))
}

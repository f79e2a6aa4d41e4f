//! Serves the requests of other edges: subscriptions, the packager's election, stand-ins and transcoding jobs.
//!
//! Without an edge's ticket, these routes do not exist.

use super::{HttpResult, Services, request};
use crate::{
    error::ApiError,
    pipeline::{
        renditions::Renditions,
        stream::StandIn,
        subscription::{BACKLOG_HEADER, Feed, PeerTrack, Query},
        upstream::{heartbeat, node},
    },
    protocols::srt,
};
use actix_web::{HttpRequest, HttpResponse, http::Method, web};
use bytes::Bytes;
use futures_util::{Stream, StreamExt as _};
use proto::StreamId;
use std::{convert::Infallible, future::ready};

const STAND_IN_BYTES_MAX: usize = 4 * 1024;

fn query<T: serde::de::DeserializeOwned>(req: &HttpRequest) -> Result<T, ApiError> {
    let query = web::Query::from_query(req.query_string());
    query.map(web::Query::into_inner).map_err(|error| ApiError::BadRequest(error.to_string()))
}

fn authorize(method: &Method, req: &HttpRequest, services: &Services) -> Result<(), ApiError> {
    if request::is_from_peer_by(method, req, &services.cluster.peers) { Ok(()) } else { Err(ApiError::RouteNotFound) }
}

fn stream(req: &HttpRequest) -> Result<StreamId, ApiError> {
    StreamId::parse(req.match_info().query("stream")).map_err(|_| ApiError::RouteNotFound)
}

/// Opens a track for another edge. As a `relay`, this edge fetches the track if it does not have it.
pub(crate) fn feed(services: &Services, id: &StreamId, track: PeerTrack, relay: bool) -> Option<Feed> {
    let streams = &services.broker.streams;
    let channels = &services.hls.channels;
    let stream = if relay { streams.get(id).ok()? } else { streams.find(id)? };
    let urgency = stream.pacing().require(track.pace());
    let feed = match track {
        PeerTrack::Pace => node::serve_pace(&stream),
        PeerTrack::Frames { resume_ms } => node::serve_frames(&services.broker.upstream, &stream, resume_ms, relay),
        PeerTrack::Hls { recorded, known } => channels.serve_events(id, recorded, known, relay),
        PeerTrack::Renditions | PeerTrack::H264 => Renditions::serve(&stream, track),
        PeerTrack::Mpegts(publisher) => srt::serve_mpegts(&stream, publisher),
        PeerTrack::Heartbeat(publisher) => heartbeat::serve(&services.broker.upstream, &stream, publisher),
        PeerTrack::Keyframe { from_ms } => {
            let keyframe = channels.keyframe(id, from_ms)?;
            Some(Feed::new(vec![keyframe], futures_util::stream::empty()))
        }
    };
    Some(feed?.with_urgency(urgency))
}

fn respond(backlog_len: usize, body: impl Stream<Item = Bytes> + 'static) -> HttpResponse {
    HttpResponse::Ok().insert_header((BACKLOG_HEADER, backlog_len)).streaming(body.map(Ok::<_, Infallible>))
}

pub(super) async fn subscribe(req: HttpRequest, services: web::Data<Services>) -> HttpResult {
    authorize(&Method::GET, &req, &services)?;
    let query: Query = query(&req)?;
    let track = PeerTrack::parse(request::last(&req), query);
    let track = track.ok_or_else(|| ApiError::BadRequest("unknown track or version".into()))?;
    let stream = stream(&req)?;
    let feed = feed(&services, &stream, track, query.relay).ok_or(ApiError::StreamNotLive)?;
    Ok(respond(feed.backlog_len, feed.into_body()))
}

/// The packager's election.
pub(super) async fn hls(req: HttpRequest, services: web::Data<Services>) -> HttpResult {
    authorize(&Method::GET, &req, &services)?;
    if request::last(&req) != "status" {
        return Err(ApiError::RouteNotFound);
    }
    let stream = stream(&req)?;
    let status = services.hls.channels.status(&stream, query(&req)?).await?;
    Ok(HttpResponse::Ok().json(status))
}

pub(super) async fn stand_in(req: HttpRequest, body: web::Payload, services: web::Data<Services>) -> HttpResult {
    authorize(&Method::POST, &req, &services)?;
    let stand_in = read_stand_in(body).await.ok_or_else(|| ApiError::BadRequest("not a stand-in".into()))?;
    // An edge without viewers needs it too, because those of the failed edge are about to come.
    services.broker.streams.get(&stand_in.placement.stream)?.stand_in(stand_in.into());
    Ok(HttpResponse::NoContent().finish())
}

async fn read_stand_in(body: web::Payload) -> Option<StandIn> {
    let Ok(Ok(bytes)) = body.to_bytes_limited(STAND_IN_BYTES_MAX).await else { return None };
    serde_json::from_slice(&bytes).ok()
}

pub(super) async fn job(req: HttpRequest, body: web::Payload, services: web::Data<Services>) -> HttpResult {
    authorize(&Method::POST, &req, &services)?;
    let input = body.scan((), |(), chunk| ready(chunk.ok()));
    let output = services.broker.upstream.transcoder.serve(&query(&req)?, input)?;
    Ok(HttpResponse::Ok().streaming(output.map(Ok::<_, Infallible>)))
}

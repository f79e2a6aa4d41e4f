//! Live HLS for players, and its replication between edges (docs/hls.md).

use super::{
    HttpResult, Services,
    file::{self, Refused},
    media::{PLAYLIST, ask},
    request,
};
use crate::{
    error::ApiError,
    hls::{Ask, Directives, Format, Freshness, SNAPSHOT_HEADER, Variant, split_rendition},
    sessions::Session,
};
use actix_web::{
    HttpRequest, HttpResponse,
    http::{
        Method,
        header::{self, HeaderValue},
    },
    web,
};
use futures_util::StreamExt as _;
use media::hls::Container;
use proto::{StreamId, api::Rendition};
use std::{convert::Infallible, str::FromStr, sync::Arc};

/// Splits `{stream}.{file}`. A stream id has no dot.
fn target(req: &HttpRequest) -> Option<(StreamId, &str)> {
    let (stream, file) = request::last(req).split_once('.')?;
    Some((StreamId::parse(stream).ok()?, file))
}

pub(super) fn format(req: &HttpRequest) -> Result<Format, ApiError> {
    let requested = match request::value(req.query_string(), "format").as_deref() {
        None => None,
        Some("fmp4") => Some(Container::Fmp4),
        Some("ts") => Some(Container::Ts),
        Some(_) => return Err(ApiError::BadRequest("format must be fmp4 or ts".into())),
    };
    // FFmpeg ignores every initialization section after the first, and GStreamer's hlsdemux waits for the first timestamp of an MP4 to come due.
    let agent = req.headers().get(header::USER_AGENT).and_then(|agent| agent.to_str().ok()).unwrap_or_default();
    let needs_ts = agent.starts_with("Lavf") || agent.contains("GStreamer");
    Ok(Format { requested, preferred: needs_ts.then_some(Container::Ts) })
}

fn number<T: FromStr>(query: &str, name: &str) -> Result<Option<T>, ApiError> {
    let parsed = request::value(query, name).map(|text| text.parse()).transpose();
    parsed.map_err(|_| ApiError::BadRequest(format!("{name} must be a non-negative integer")))
}

fn directives(query: &str) -> Result<Directives, ApiError> {
    let block_until = match (number(query, "_HLS_msn")?, number(query, "_HLS_part")?) {
        (None, Some(_)) => return Err(ApiError::BadRequest("_HLS_part needs _HLS_msn".into())),
        (msn, part) => msn.map(|msn| (msn, part)),
    };
    Ok(Directives { block_until, skip: matches!(request::value(query, "_HLS_skip").as_deref(), Some("YES" | "v2")) })
}

const fn cache_control(freshness: Freshness) -> &'static str {
    match freshness {
        Freshness::Private => "no-store",
        Freshness::Latest => "public, max-age=1",
        Freshness::Versioned => "public, max-age=6",
    }
}

/// Only the multivariant playlist takes a token. If later requests did, a private response could be marked as public.
fn ask_without_token(req: &HttpRequest, services: &Services) -> Result<Ask, ApiError> {
    let viewer = request::value(req.query_string(), proto::viewer::PARAM);
    Ok(Ask { credential: None, viewer, client: request::client(req, services)? })
}

pub(super) async fn playlist(req: HttpRequest, services: web::Data<Services>) -> Result<HttpResponse, Refused> {
    let parsed = target(&req).and_then(|(stream, file)| {
        let (rendition, file) = split_rendition(file);
        let variant =
            Variant::parse(file).filter(|variant| *variant != Variant::Legacy || rendition == Rendition::Source)?;
        Some((stream, rendition, variant))
    });
    let ((stream, rendition, variant), ask) =
        (parsed.ok_or(ApiError::StreamNotFound)?, ask_without_token(&req, &services)?);
    if variant == Variant::Legacy && ask.viewer.is_none() {
        return Ok(Box::pin(multivariant(&req, &services, &stream)).await?);
    }
    let served =
        services.hls.media_playlist(&stream, (rendition, variant), &ask, directives(req.query_string())?).await?;
    let ((playlist, freshness), compressed) = (served.content, request::accepts_gzip(&req));
    let (body, etag) = playlist.encoded(compressed);
    let (mut response, sent) = file::answer(&req, body.clone(), etag, PLAYLIST, cache_control(freshness).into());
    response.headers_mut().insert(header::VARY, HeaderValue::from_static("Accept-Encoding"));
    if compressed {
        response.headers_mut().insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    }
    count_sent(&services, served.viewer, (&stream, &ask), sent);
    Ok(response)
}

fn count_sent(services: &Services, viewer: Option<Arc<Session>>, (stream, ask): (&StreamId, &Ask), bytes: u64) {
    match viewer {
        Some(viewer) => viewer.traffic.sent(bytes),
        None if bytes > 0 => services.cluster.replica.sessions.credit(stream, ask.client, bytes),
        None => {}
    }
}

async fn multivariant(req: &HttpRequest, services: &Services, stream: &StreamId) -> HttpResult {
    if services.cluster.drain.started.is_cancelled() {
        return Err(ApiError::Leaving);
    }
    let (ask, head) = (ask(req, services)?, req.method() == Method::HEAD);
    let (text, freshness) = services.hls.multivariant(stream, &ask, format(req)?, head).await?;
    Ok(HttpResponse::Ok()
        .content_type(PLAYLIST)
        .insert_header((header::CACHE_CONTROL, cache_control(freshness)))
        .body(text))
}

pub(super) async fn segment(req: HttpRequest, services: web::Data<Services>) -> Result<HttpResponse, Refused> {
    let ((stream, name), ask) = (target(&req).ok_or(ApiError::SegmentNotFound)?, ask_without_token(&req, &services)?);
    let served = services.hls.file(&stream, name, &ask).await?;
    let cache =
        if ask.viewer.is_some() { "private, max-age=3600, immutable" } else { "public, max-age=3600, immutable" };
    // A name always has the same content, so it serves as the entity tag.
    let (body, content_type) = served.content;
    let (response, sent) = file::answer(&req, body, &format!("\"{name}\""), content_type, cache.into());
    count_sent(&services, served.viewer, (&stream, &ask), sent);
    Ok(response)
}

fn query<T: serde::de::DeserializeOwned>(req: &HttpRequest) -> Result<T, ApiError> {
    let query = web::Query::from_query(req.query_string());
    query.map(web::Query::into_inner).map_err(|error| ApiError::BadRequest(error.to_string()))
}

/// Requests of other edges.
pub(super) async fn peer(req: HttpRequest, services: web::Data<Services>) -> HttpResult {
    let is_peer = request::is_from_peer(&req, &services.cluster.peers);
    let stream =
        StreamId::parse(req.match_info().query("stream")).ok().filter(|_| is_peer).ok_or(ApiError::RouteNotFound)?;
    let channels = &services.hls.channels;
    match request::last(&req) {
        "status" => Ok(HttpResponse::Ok().json(channels.status(&stream, query(&req)?).await?)),
        "events" => {
            let (snapshot_len, events) = channels.events(&stream, query(&req)?).ok_or(ApiError::StreamNotLive)?;
            Ok(HttpResponse::Ok()
                .insert_header((SNAPSHOT_HEADER, snapshot_len))
                .streaming(events.map(Ok::<_, Infallible>)))
        }
        "keyframe" => {
            Ok(HttpResponse::Ok().body(channels.keyframe(&stream, query(&req)?).ok_or(ApiError::ThumbnailAbsent)?))
        }
        _ => Err(ApiError::RouteNotFound),
    }
}

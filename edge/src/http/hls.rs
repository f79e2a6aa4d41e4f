//! Serves live HLS to players (docs/hls.md).
//!
//! The handlers read what a player asks for from its URL and headers, get the content from [`crate::protocols::hls`], and
//! add the headers that say how it may be cached.

pub(super) mod push;

use super::{
    HttpResult, Services,
    file::{
        Refused, {self},
    },
    media::{PLAYLIST, ask},
    request,
};
use crate::{
    clients::sessions::Session,
    error::ApiError,
    protocols::hls::{Ask, Directives, Format, Freshness, Opening, parse_layout},
};
use actix_web::{
    HttpRequest, HttpResponse,
    http::{
        Method,
        header::{
            HeaderName, HeaderValue, {self},
        },
    },
    web,
};
use media::hls::{AudioRequest, CaptionRequest, Container, GapListing, Variant};
use proto::{StreamId, api::VideoMode, stream::Latency, wire::hls_push::OFFER_HEADER};
use std::{str::FromStr, sync::Arc};

/// Players that get MPEG-TS, by a part of their User-Agent. FFmpeg, the players that use it and VLC ignore every initialization section after the first.
/// GStreamer's hlsdemux waits for the first timestamp of an MP4 to come due. Roku plays no audio from an MP4 that also has video.
const TS_AGENTS: [&str; 6] = ["Lavf", "mpv", "Kodi/", "VLC/", "GStreamer", "Roku"];
/// Players that get playlists without gaps.
const GAPLESS_AGENTS: [&str; 2] = ["VLC/", "GStreamer"];

const PUSH_OFFER: HeaderName = HeaderName::from_static(OFFER_HEADER);
/// It lets a page of another site see the HTTP version, which decides how many of its players can each hold a response.
const TIMING_ALLOW_ORIGIN: HeaderName = HeaderName::from_static("timing-allow-origin");

/// Splits `{stream}.{file}`. A stream id has no dot.
fn target(req: &HttpRequest) -> Option<(StreamId, &str)> {
    let (stream, file) = request::last(req).split_once('.')?;
    Some((StreamId::parse(stream).ok()?, file))
}

pub(super) fn format(req: &HttpRequest) -> Result<Format, ApiError> {
    let query = req.query_string();
    let requested = match request::value(query, "format").as_deref() {
        None => None,
        Some("fmp4") => Some(Container::Fmp4),
        Some("ts") => Some(Container::Ts),
        Some(_) => return Err(ApiError::BadRequest("format must be fmp4 or ts".into())),
    };
    let short_segments = match request::value(query, "segments").as_deref() {
        None => false,
        Some("short") => true,
        Some(_) => return Err(ApiError::BadRequest("segments must be short".into())),
    };
    let video = match request::value(query, "video").as_deref() {
        None => None,
        Some("original") => Some(VideoMode::Original),
        Some("h264") => Some(VideoMode::H264),
        Some(_) => return Err(ApiError::BadRequest("video must be original or h264".into())),
    };
    let latency = latency(query)?;
    let audio = audio(query)?;
    let captions = captions(query)?;
    let agent = request::header_text(req, header::USER_AGENT).unwrap_or_default();
    let needs_ts = TS_AGENTS.iter().any(|name| agent.contains(name));
    Ok(Format {
        requested,
        preferred: needs_ts.then_some(Container::Ts),
        latency,
        short_segments,
        video,
        audio,
        captions,
        is_chromium: is_chromium(req),
        stops_at_gaps: GAPLESS_AGENTS.iter().any(|name| agent.contains(name)),
    })
}

/// Whether the request is from Chromium's built-in player. It asks for a range of a playlist, which players that run in a page do not.
fn is_chromium(req: &HttpRequest) -> bool {
    req.headers().contains_key(header::RANGE)
        && request::header_text(req, header::USER_AGENT).is_some_and(|agent| agent.contains("Chrome/"))
}

fn latency(query: &str) -> Result<Option<Latency>, ApiError> {
    let Some(name) = request::value(query, "latency") else { return Ok(None) };
    match Latency::parse(&name) {
        Some(latency) => Ok(Some(latency)),
        None => Err(ApiError::BadRequest("latency must be low, mobile or standard".into())),
    }
}

fn audio(query: &str) -> Result<Option<AudioRequest>, ApiError> {
    let Some(text) = request::value(query, "audio") else { return Ok(None) };
    match AudioRequest::parse(&text) {
        Some(audio) => Ok(Some(audio)),
        None => Err(ApiError::BadRequest("audio must be a language, a track's index or all".into())),
    }
}

fn captions(query: &str) -> Result<Option<CaptionRequest>, ApiError> {
    let Some(text) = request::value(query, "captions") else { return Ok(None) };
    let Some(captions) = CaptionRequest::parse(&text) else {
        let max = CaptionRequest::NAMED_MAX;
        let rule = format!("captions must be all, none, or up to {max} languages such as en,de");
        return Err(ApiError::BadRequest(rule));
    };
    Ok(Some(captions))
}

fn number<T: FromStr>(query: &str, name: &str) -> Result<Option<T>, ApiError> {
    let Some(text) = request::value(query, name) else { return Ok(None) };
    match text.parse() {
        Ok(number) => Ok(Some(number)),
        Err(_) => Err(ApiError::BadRequest(format!("{name} must be a non-negative integer"))),
    }
}

fn directives(req: &HttpRequest) -> Result<Directives, ApiError> {
    let query = req.query_string();
    let msn = number(query, "_HLS_msn")?;
    let part = number(query, "_HLS_part")?;
    let block_until = match (msn, part) {
        (Some(msn), part) => Some((msn, part)),
        (None, Some(_)) => return Err(ApiError::BadRequest("_HLS_part needs _HLS_msn".into())),
        (None, None) => None,
    };
    let skip = matches!(request::value(query, "_HLS_skip").as_deref(), Some("YES" | "v2"));
    let gaps = match number(query, "gaps")? {
        Some(counted) => GapListing::Omitted { counted },
        None => GapListing::Listed,
    };
    Ok(Directives { block_until, skip, gaps, compressed: request::accepts_gzip(req), is_chromium: is_chromium(req) })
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
    let (stream, file) = target(&req).ok_or(ApiError::StreamNotFound)?;
    let ask = ask_without_token(&req, &services)?;
    let (variant, layout) = match Variant::split(file) {
        // A viewer value must not open another session.
        (Variant::ORIGINAL, "m3u8") if ask.viewer.is_none() => {
            return Ok(Box::pin(multivariant(&req, &services, &stream)).await?);
        }
        (variant, file) => (variant, parse_layout(file).ok_or(ApiError::StreamNotFound)?),
    };
    let directives = directives(&req)?;
    let served = services.hls.media_playlist(&stream, (variant, layout), &ask, directives).await?;
    let ((body, etag), freshness) = served.content;
    let (mut response, sent) = file::answer(&req, body, &etag, PLAYLIST, cache_control(freshness).into());
    let headers = response.headers_mut();
    headers.insert(header::VARY, HeaderValue::from_static("Accept-Encoding"));
    if services.hls.check_push(variant, layout).is_ok() {
        headers.insert(PUSH_OFFER, HeaderValue::from_static("1"));
        headers.insert(TIMING_ALLOW_ORIGIN, HeaderValue::from_static("*"));
    }
    if directives.compressed {
        headers.insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    }
    count_sent(&services, served.viewer, &stream, &ask, sent);
    Ok(response)
}

fn count_sent(services: &Services, viewer: Option<Arc<Session>>, stream: &StreamId, ask: &Ask, bytes: u64) {
    match viewer {
        Some(viewer) => viewer.traffic.sent(bytes),
        None if bytes > 0 => services.cluster.replica.sessions.credit(stream, ask.client, bytes),
        None => {}
    }
}

async fn multivariant(req: &HttpRequest, services: &Services, stream: &StreamId) -> HttpResult {
    // Many players do not retry this request, and any edge can serve their next one.
    if services.cluster.drain.noticed.is_cancelled() {
        return Err(ApiError::Leaving);
    }
    let ask = ask(req, services)?;
    let head = req.method() == Method::HEAD;
    let opening =
        Opening { format: format(req)?, head, query: req.query_string().to_owned(), page: request::page(req) };
    let (text, freshness) = services.hls.multivariant(stream, &ask, &opening).await?;
    Ok(HttpResponse::Ok()
        .content_type(PLAYLIST)
        .insert_header((header::CACHE_CONTROL, cache_control(freshness)))
        .body(text))
}

pub(super) async fn segment(req: HttpRequest, services: web::Data<Services>) -> Result<HttpResponse, Refused> {
    let (stream, name) = target(&req).ok_or(ApiError::SegmentNotFound)?;
    let ask = ask_without_token(&req, &services)?;
    let served = services.hls.file(&stream, name, &ask).await?;
    let cache =
        if ask.viewer.is_some() { "private, max-age=3600, immutable" } else { "public, max-age=3600, immutable" };
    let (body, content_type) = served.content;
    let len = body.len() as u64;
    // A name always has the same content, so it serves as the entity tag.
    let etag = format!("\"{name}\"");
    let (response, sent) = file::answer(&req, body, &etag, content_type, cache.into());
    if let Some(viewer) = &served.viewer {
        services.hls.seat_sharer(viewer, name, sent, len).await?;
    }
    count_sent(&services, served.viewer, &stream, &ask, sent);
    Ok(response)
}

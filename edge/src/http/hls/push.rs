//! `{stream}.{playlist}.push`: a rendition's playlists and parts in one response (docs/hls.md).

use super::{ask_without_token, number, target};
use crate::{
    error::ApiError,
    http::{Services, file::Refused, sites},
    protocols::hls::{PushCursor, PushedUpdate, parse_layout},
};
use actix_web::{
    HttpRequest, HttpResponse,
    http::{Method, header},
    web,
};
use bytes::Bytes;
use media::hls::Variant;
use proto::wire::hls_push::{EXTENSION, RESPONSE_DURATION};
use std::{convert::Infallible, time::Instant};

/// The server copies each piece into its connection's buffer, so this is what a slow viewer can occupy. Most parts fit, and take one write.
const PIECE_BYTES_MAX: usize = 120 * 1024;

fn cursor(req: &HttpRequest, services: &Services) -> Result<PushCursor, ApiError> {
    let (stream, file) = target(req).ok_or(ApiError::StreamNotFound)?;
    let (variant, file) = Variant::split(file);
    let layout = file.strip_suffix(EXTENSION).and_then(|stem| parse_layout(&format!("{stem}m3u8")));
    let layout = layout.ok_or(ApiError::StreamNotFound)?;
    let msn = number::<u64>(req.query_string(), "_HLS_msn")?;
    let part = number::<u32>(req.query_string(), "_HLS_part")?;
    let position = msn.zip(part).ok_or(ApiError::BadRequest("_HLS_msn and _HLS_part are required".into()))?;
    Ok(PushCursor { stream, variant, layout, ask: ask_without_token(req, services)?, position, right: None })
}

pub(in crate::http) async fn serve(req: HttpRequest, services: web::Data<Services>) -> Result<HttpResponse, Refused> {
    let mut cursor = cursor(&req, &services)?;
    let mut response = HttpResponse::Ok();
    response.content_type("application/octet-stream");
    response.insert_header((header::CACHE_CONTROL, "no-store, no-transform"));
    response.insert_header(("x-accel-buffering", "no"));
    if req.method() == Method::HEAD {
        services.hls.check_push(cursor.variant, cursor.layout)?;
        services.hls.may_watch(&cursor.stream, &cursor.ask).await?;
        return Ok(response.no_chunking(0).finish());
    }
    let update = services.hls.next_update(&mut cursor).await?;
    let body = Body { req, services, cursor, update, started: Instant::now() };
    Ok(response.streaming(futures_util::stream::unfold(body, |mut body| async move {
        let piece = body.next_piece().await?;
        Some((Ok::<_, Infallible>(piece), body))
    })))
}

struct Body {
    req: HttpRequest,
    services: web::Data<Services>,
    cursor: PushCursor,
    /// What is left to send of it.
    update: PushedUpdate,
    started: Instant,
}

impl Body {
    /// A refusal ends the body. The player learns the reason from its next request.
    async fn next_piece(&mut self) -> Option<Bytes> {
        loop {
            if let Some(chunk) = self.update.chunks.iter_mut().find(|chunk| !chunk.is_empty()) {
                return Some(chunk.split_to(chunk.len().min(PIECE_BYTES_MAX)));
            }
            if self.update.is_last || self.started.elapsed() >= RESPONSE_DURATION {
                return None;
            }
            if let Err(error) = self.advance().await {
                tracing::debug!(stream.id = %self.cursor.stream, %error, "a pushed response ends");
                return None;
            }
        }
    }

    async fn advance(&mut self) -> Result<(), ApiError> {
        self.update = self.services.hls.next_update(&mut self.cursor).await?;
        sites::check(&self.req, &self.services, &self.cursor.stream).await
    }
}

//! Serves HTTP-FLV and the thumbnails of live streams (docs/hls.md).

use super::{
    Services,
    file::{
        Refused, {self},
    },
    hangup::Hangup,
    request,
};
use crate::{
    clients::{broker::SessionRequest, sessions::Lease},
    error::ApiError,
    pipeline::playback::FlvPlayback,
    protocols::hls::{Ask, KEPT_FOR},
};
use actix_web::{
    HttpRequest, HttpResponse,
    http::{Method, header},
    web,
};
use bytes::Bytes;
use proto::{
    StreamId,
    session::{Protocol, Role},
    viewer,
};
use std::{convert::Infallible, time::Duration};
use tokio::sync::mpsc;
use tokio_stream::{StreamExt as _, wrappers::ReceiverStream};

pub(super) const PLAYLIST: &str = "application/vnd.apple.mpegurl";
const FLV: &str = "video/x-flv";
/// Pieces of FLV that wait for the client.
const PIECES_MAX: usize = 4;
/// How long an HTTP-FLV request waits for its first media.
const FIRST_WITHIN: Duration = Duration::from_secs(4);
/// Some proxies notice that a viewer has left only when they write to it, so an idle FLV response gets a tag this often.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(5);
/// How long a client may read nothing before it is disconnected.
const SLOW_MAX: Duration = Duration::from_secs(8);

/// The stream of `{stream}.{extension}`, the last part of a path.
fn stream(req: &HttpRequest, extension: &str) -> Result<StreamId, ApiError> {
    let name = request::last(req).strip_suffix(extension).and_then(|rest| rest.strip_suffix('.'));
    name.and_then(|name| StreamId::parse(name).ok()).ok_or(ApiError::StreamNotFound)
}

/// What lets a viewer in: a token, or the value that its first playlist gave it (`?v=`).
pub(super) fn ask(req: &HttpRequest, services: &Services) -> Result<Ask, ApiError> {
    let viewer = request::value(req.query_string(), viewer::PARAM);
    Ok(Ask { credential: request::credential(req)?, viewer, client: request::client(req, services)? })
}

/// `{stream}.jpg`: a JPEG of the live stream, at most 10 s old; 404 `thumbnail-absent` or `thumbnails-off` where there is none.
pub(super) async fn thumbnail(req: HttpRequest, services: web::Data<Services>) -> Result<HttpResponse, Refused> {
    let stream = stream(&req, "jpg").map_err(|_| ApiError::ThumbnailAbsent)?;
    let ask = ask(&req, &services)?;
    let jpeg = services.hls.thumbnail(&stream, &ask).await?;
    let scope = if ask.credential.is_some() || ask.viewer.is_some() { "private" } else { "public" };
    let cache = format!("{scope}, max-age={}", KEPT_FOR.as_secs());
    Ok(file::answer(&req, jpeg.body.clone(), &jpeg.etag, "image/jpeg", cache).0)
}

/// `{stream}.flv`: HTTP-FLV without an end, from the newest keyframe on. A client is answered when there is media. One that falls behind goes on at a later
/// keyframe, and is cut when it has not taken anything for a while.
pub(super) async fn flv(req: HttpRequest, services: web::Data<Services>) -> Result<HttpResponse, Refused> {
    let stream = stream(&req, "flv")?;
    let ask = ask(&req, &services)?;
    let mut answer = HttpResponse::Ok();
    answer.insert_header((header::CONTENT_TYPE, FLV)).insert_header((header::CACHE_CONTROL, "no-store"));
    if req.method() == Method::HEAD {
        services.hls.may_watch(&stream, &ask).await?;
        return Ok(answer.no_chunking(0).finish());
    }
    let hangup = Hangup::of(&req).map_err(|error| {
        tracing::warn!(%error, "cannot duplicate a viewer's socket");
        ApiError::EdgeFull
    })?;
    let wanted = SessionRequest::new(Role::Play, Protocol::HttpFlv, stream, ask.credential, ask.client)
        .with_tracks(|name| request::value(req.query_string(), name));
    let wanted = SessionRequest { query: req.query_string().to_owned(), page: request::page(&req), ..wanted };
    let (lease, watched) = crate::pipeline::playback::open_viewer(services.broker.grant(wanted).await?);
    let withheld = Duration::from_millis(lease.session.bounds.not_before_ms.saturating_sub(kit::clock::unix_ms()));
    if tokio::time::timeout(FIRST_WITHIN + withheld, watched.ready()).await.is_err() {
        return Err(ApiError::MediaLate.into());
    }
    let (give, take) = mpsc::channel(PIECES_MAX);
    // The response has no end of its own, so a stopping server would wait its whole timeout for it.
    let drain_over = services.cluster.drain.over.clone();
    tokio::spawn(drain_over.run_until_cancelled_owned(send(lease, watched, give, hangup)));
    Ok(answer.force_close().streaming(ReceiverStream::new(take).map(Ok::<_, Infallible>)))
}

/// Why a response gets no more media.
enum End {
    ClientLeft,
    ClientStalled,
    SessionEnded,
}

/// Sends the response, and makes sure that it does not outlast its session.
async fn send(lease: Lease, watched: FlvPlayback, give: mpsc::Sender<Bytes>, hangup: Hangup) {
    match pump(&lease, watched, give).await {
        End::ClientLeft => {}
        End::ClientStalled => hangup.now(),
        End::SessionEnded => {
            drop(lease);
            // A client that reads gets the rest, and a proper end.
            tokio::time::sleep(SLOW_MAX).await;
            hangup.now();
        }
    }
}

/// Passes media on until the client or the cluster ends it.
async fn pump(lease: &Lease, mut watched: FlvPlayback, give: mpsc::Sender<Bytes>) -> End {
    let mut next = tokio::select! {
        header = watched.header() => Some(header),
        () = lease.session.ended.cancelled() => return End::SessionEnded,
        () = give.closed() => return End::ClientLeft,
    };
    loop {
        let Some(piece) = next.take().or_else(|| watched.chunk()) else {
            tokio::select! {
                biased;
                () = lease.session.ended.cancelled() => return End::SessionEnded,
                () = give.closed() => return End::ClientLeft,
                () = watched.ready() => {}
                () = tokio::time::sleep(KEEPALIVE_INTERVAL) => next = watched.keepalive(),
            }
            continue;
        };
        let size = u64::try_from(piece.len()).unwrap_or(0);
        let given = tokio::select! {
            biased;
            () = lease.session.ended.cancelled() => return End::SessionEnded,
            given = tokio::time::timeout(SLOW_MAX, give.send(piece)) => given,
        };
        match given {
            Ok(Ok(())) => lease.session.traffic.sent(size),
            Ok(Err(_)) => return End::ClientLeft,
            Err(_) => {
                tracing::info!(session.id = %lease.session.id(), stream.id = %lease.session.record.stream, "disconnecting a slow viewer");
                return End::ClientStalled;
            }
        }
    }
}

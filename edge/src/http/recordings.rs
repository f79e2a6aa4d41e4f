//! Serves recordings under `/live/{stream}/`: their playlists, segments and pictures, and each as one MP4.
//!
//! A handler first admits the client, which yields a [`Playable`]. With that it gets the content from [`Recordings`].

pub(super) mod captions;
pub(super) mod cut;
mod guard;
pub(super) mod metering;
mod rewind;
pub(super) mod timeline;
mod tracks;

use super::{Services, file, media, request};
use crate::{
    clients::sessions::Amount,
    error::ApiError,
    protocols::hls,
    recordings::{Clip, Download, Offer, PADDED, Playable, PlaylistRequest, Recordings, WholeOrDelta, content_type},
};
use ::media::{
    format::cmaf::Selection,
    hls::{Variant, webvtt},
};
use actix_web::{
    HttpRequest, HttpResponse,
    body::SizedStream,
    http::{Method, header},
    web,
};
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use guard::Guard;
use proto::{RecordingId, StreamId, TokenId, api::UsageKind};
use rewind::Content;
use std::{sync::Arc, time::Duration};
use tracks::{media_uri, track_request};

type HttpResult = Result<HttpResponse, ApiError>;

/// As for live segments. It bounds how long a CDN serves a recording that was made private or deleted.
const CACHE_LIFETIME: &str = "max-age=3600, immutable";
const MP4: &str = "video/mp4";

/// A request for the recording in its path. An edge without a store has none.
struct Target {
    recordings: Arc<Recordings>,
    stream: StreamId,
    id: RecordingId,
    ask: hls::Ask,
}

struct Admitted<'a> {
    playable: Playable,
    token: Option<TokenId>,
    /// Present if the recording is running, and a limit or the callback applies.
    rewinding: Option<hls::Playback<'a>>,
}

impl Target {
    fn of(req: &HttpRequest, services: &Services) -> Result<Self, ApiError> {
        let part = |name| req.match_info().query(name);
        Ok(Self {
            recordings: services.recordings.clone().ok_or(ApiError::RecordingNotFound)?,
            stream: StreamId::parse(part("stream")).map_err(|_| ApiError::RecordingNotFound)?,
            id: RecordingId::parse(part("recording")).map_err(|_| ApiError::RecordingNotFound)?,
            ask: media::ask(req, services)?,
        })
    }

    async fn admit<'a>(
        &'a self,
        req: &HttpRequest,
        services: &'a Services,
        content: Content,
    ) -> Result<Admitted<'a>, ApiError> {
        let playback = services.hls.playback(&self.stream, &self.ask).await?;
        let mut is_rewinding = false;
        let admit = async {
            let no_delay = Duration::ZERO;
            let (viewer_value, access) = playback.admit(self.id, no_delay).await?;
            let mut playable = Playable::new(self.stream.clone(), self.id, viewer_value, access);
            is_rewinding = rewind::admit(req, &playback, &self.recordings, content, [&mut playable]).await?;
            Ok::<_, ApiError>(playable)
        };
        let playable = admit.await;
        // A request that gets no media must not use up a single-use token.
        if playable.is_err() || req.method() == Method::HEAD {
            playback.release().await;
        }
        Ok(Admitted { playable: playable?, token: playback.token(), rewinding: is_rewinding.then_some(playback) })
    }
}

/// Admits the client to the recording in the path.
async fn admit(
    req: &HttpRequest,
    services: &Services,
    content: Content,
) -> Result<(Arc<Recordings>, Playable), ApiError> {
    let target = Target::of(req, services)?;
    let playable = target.admit(req, services, content).await?.playable;
    Ok((target.recordings, playable))
}

fn cache_control(playable: &Playable) -> String {
    let scope = if playable.value.is_some() { "private" } else { "public" };
    format!("{scope}, {CACHE_LIFETIME}")
}

/// `render` writes a media playlist.
async fn playlist_response(
    req: &HttpRequest,
    offer: Offer,
    render: impl AsyncFnOnce(PlaylistRequest, WholeOrDelta) -> Result<Bytes, ApiError>,
) -> HttpResult {
    let gzip = request::accepts_gzip(req);
    let skips = matches!(request::value(req.query_string(), "_HLS_skip").as_deref(), Some("YES" | "v2"));
    let body = match offer {
        Offer::Multivariant(text) if gzip => hls::gzip(text.as_bytes()),
        Offer::Multivariant(text) => text.into(),
        Offer::Media { variant, container, is_padded } => {
            let request = PlaylistRequest { container: Some(container), viewer: None, variant, is_padded, gzip };
            let form = if skips { WholeOrDelta::Delta } else { WholeOrDelta::Whole };
            render(request, form).await?
        }
    };
    let mut response = HttpResponse::Ok();
    response.content_type(media::PLAYLIST).insert_header((header::CACHE_CONTROL, "no-store"));
    if gzip {
        response.insert_header((header::CONTENT_ENCODING, "gzip"));
    }
    Ok(response.body(body))
}

/// `{recording}.m3u8`, which grows while the stream is recorded.
pub(super) async fn playlist(req: HttpRequest, services: web::Data<Services>) -> HttpResult {
    let tracks = track_request(&req)?;
    let (recordings, playable) = admit(&req, &services, Content::Media).await?;
    let uri = |variant| media_uri(&req, playable.value.as_deref(), variant);
    let render = async |request, form| {
        let request = PlaylistRequest { viewer: playable.value.clone(), ..request };
        recordings.playlist(&playable, request, form).await
    };
    let offer = Box::pin(recordings.offer(&playable, tracks, uri)).await?;
    playlist_response(&req, offer, render).await
}

/// `{recording}/{file}`: a segment or an init section.
pub(super) async fn segment(req: HttpRequest, services: web::Data<Services>) -> HttpResult {
    let target = Target::of(&req, &services)?;
    let recordings = &target.recordings;
    let Admitted { playable, rewinding, .. } = target.admit(&req, &services, Content::Segment).await?;
    let name = request::last(&req);
    let (variant, stored) = Variant::split(name);
    if let Selection::Captions(language) = variant.tracks {
        let text = Box::pin(recordings.subtitles(&playable, language, stored)).await?;
        return Ok(captions::respond(&req, text.into(), webvtt::CONTENT_TYPE));
    }
    let unpadded = stored.strip_prefix(PADDED);
    let is_padded = unpadded.is_some();
    let stored = unpadded.unwrap_or(stored);
    // A piece is a segment that a cut has shortened.
    let is_piece = Box::pin(recordings.check_limits(&playable, stored)).await?;
    let body = if is_padded {
        Box::pin(recordings.padded_file(&playable, variant, stored)).await?
    } else {
        Box::pin(recordings.variant_file(&playable, variant, stored)).await?
    };
    // Two encoders may make different bytes of the same frames. Padding may come from a piece.
    let etag = if variant.is_copy() || is_piece || is_padded {
        hls::etag(&body)
    } else {
        format!("\"{}-{name}\"", playable.id)
    };
    let len = body.len();
    let (response, sent) = file::answer(&req, body, &etag, content_type(name), cache_control(&playable));
    // Separate audio is played together with its video.
    if sent > 0
        && variant.tracks.has_video()
        && let Some(duration) = Box::pin(recordings.duration(&playable, stored)).await
    {
        // Each further copy that is fetched with this URL takes another seat.
        if let Some(playback) = rewinding {
            playback.seat_sharer(req.query_string(), name, sent, len as u64).await?;
        }
        let fraction_sent = sent as f64 / len as f64;
        let watched = Amount::time(duration.mul_f64(fraction_sent));
        services.cluster.replica.sessions.meter(&playable.stream, UsageKind::Replay, watched);
    }
    Ok(response)
}

/// `{recording}.jpg?at={seconds}`: a thumbnail.
pub(super) async fn picture(req: HttpRequest, services: web::Data<Services>) -> HttpResult {
    let at_ms = position_ms(&req, "at")?.unwrap_or(0);
    let (recordings, playable) = admit(&req, &services, Content::Description).await?;
    let (jpeg, is_final) = recordings.thumbnail(&playable, at_ms).await?;
    let cache = if is_final { cache_control(&playable) } else { "no-store".to_owned() };
    let (response, _) = file::answer(&req, jpeg.body.clone(), &jpeg.etag, "image/jpeg", cache);
    Ok(response)
}

/// `{recording}.mp4?from={seconds}&to={seconds}`: a download of what there is now.
pub(super) async fn mp4(req: HttpRequest, services: web::Data<Services>) -> HttpResult {
    let clip = clip(&req)?;
    let target = Target::of(&req, &services)?;
    let Admitted { playable, token, .. } = target.admit(&req, &services, Content::Media).await?;
    let name = format!("{}-{}{}.mp4", playable.stream, playable.id, name_suffix(clip));
    let client = request::client(&req, &services)?;
    let download = target.recordings.download(&playable, clip, client).await?;
    send_download(&req, download, &name, Guard::new(services.clone(), token, vec![playable])).await
}

async fn send_download(req: &HttpRequest, download: Download<'_>, name: &str, guard: Guard) -> HttpResult {
    let is_head = req.method() == Method::HEAD;
    let disposition = (header::CONTENT_DISPOSITION, format!("attachment; filename=\"{name}\""));
    let no_ranges = (header::ACCEPT_RANGES, "none");
    let Some(len) = download.len() else {
        let body = if is_head { stream::empty().boxed() } else { download.send(None).await? };
        let mut response = HttpResponse::Ok();
        response.content_type(MP4).insert_header((header::CACHE_CONTROL, "no-store"));
        return Ok(response.insert_header(disposition).insert_header(no_ranges).streaming(guard.watch(body)));
    };
    // Every new segment moves all offsets, and players do not check that their ranges are of the same file.
    let is_growing = download.is_growing();
    let part = if is_growing { file::Part::Whole } else { file::part(req, len, &download.etag) };
    let (mut response, range) = file::head(part, len, &download.etag, MP4, "private, no-cache".to_owned());
    let Some(range) = range else { return Ok(response.finish()) };
    if is_growing {
        response.insert_header(no_ranges);
    }
    let size = range.len() as u64;
    let body = if is_head { stream::empty().boxed() } else { download.send(Some(range)).await? };
    Ok(response.insert_header(disposition).body(SizedStream::new(size, guard.watch(body))))
}

/// The range of a clip, such as `-1m30s-2m00s`, so that the clips of one recording get different file names.
fn name_suffix(clip: Clip) -> String {
    let position = |ms: u64| format!("{}m{:02}s", ms / 60_000, ms / 1000 % 60);
    match (clip.from_ms, clip.to_ms) {
        (0, None) => String::new(),
        (from_ms, None) => format!("-{}-end", position(from_ms)),
        (from_ms, Some(to_ms)) => format!("-{}-{}", position(from_ms), position(to_ms)),
    }
}

fn clip(req: &HttpRequest) -> Result<Clip, ApiError> {
    let from_ms = position_ms(req, "from")?.unwrap_or(0);
    let to_ms = position_ms(req, "to")?;
    if to_ms.is_some_and(|to_ms| to_ms <= from_ms) {
        return Err(ApiError::BadRequest("`to` must be greater than `from`".to_owned()));
    }
    Ok(Clip { from_ms, to_ms })
}

/// Reads a query parameter in seconds.
fn position_ms(req: &HttpRequest, name: &str) -> Result<Option<u64>, ApiError> {
    let Some(text) = request::value(req.query_string(), name) else { return Ok(None) };
    match seconds_to_ms(&text) {
        Some(millis) => Ok(Some(millis)),
        None => Err(ApiError::BadRequest(format!("`{name}` must be a number of seconds, such as 90 or 12.5"))),
    }
}

fn seconds_to_ms(text: &str) -> Option<u64> {
    let seconds: f64 = text.parse().ok()?;
    if seconds > f64::from(u32::MAX) {
        return None;
    }
    // This refuses negative numbers and NaN.
    let duration = Duration::try_from_secs_f64(seconds).ok()?;
    u64::try_from(duration.as_millis()).ok()
}

//! Serves `/live/{stream}/timeline.*`, which gives a stream's recordings by clock time.
//!
//! Each route reads a time range from its query. Every recording in that range is admitted separately, and those that
//! the client may not play are left out.

use super::{
    Content, Guard, HttpResult,
    captions::{language, respond_json},
    cut, media_uri, playlist_response, position_ms, rewind, send_download, track_request,
};
use crate::{
    error::ApiError,
    http::{Services, file, media, request},
    recordings::{End, Playable, Range, Recordings},
};
use actix_web::{HttpRequest, http::Method, web};
use proto::{
    StreamId, TokenId,
    access::Interval,
    api::{TIMELINE_GAP_MS, timestamp},
};
use time::{OffsetDateTime, macros::format_description};

const HOUR_MS: u64 = 3_600_000;
/// The longest range: the length of the day on which daylight saving time ends.
const HOURS_MAX: u64 = 25;
/// Short, because the rights to the recording at a time can change.
const PICTURE_CACHE_CONTROL: &str = "private, max-age=300";

/// Selects the media of a range that the client may play.
async fn open<'a>(
    req: &HttpRequest,
    services: &'a Services,
    content: Content,
    from_ms: u64,
    end: End,
) -> Result<(&'a Recordings, Range), ApiError> {
    let (recordings, range, _) = open_within(req, services, content, from_ms, end, None).await?;
    Ok((recordings, range))
}

/// With an `interval`, every recording is cut as for a clip link. Also returns the token that admitted the client.
async fn open_within<'a>(
    req: &HttpRequest,
    services: &'a Services,
    content: Content,
    from_ms: u64,
    end: End,
    interval: Option<Interval>,
) -> Result<(&'a Recordings, Range, Option<TokenId>), ApiError> {
    let recordings = services.recordings.as_deref().ok_or(ApiError::RangeEmpty)?;
    let stream = StreamId::parse(req.match_info().query("stream")).map_err(|_| ApiError::RangeEmpty)?;
    let ask = media::ask(req, services)?;
    let playback = services.hls.range_playback(&stream, &ask).await?;
    let admit = async |id, delay| match playback.admit(id, delay).await {
        Ok((value, access)) => {
            let mut playable = Playable::new(stream.clone(), id, value, access);
            if let Some(interval) = interval {
                playable.limits = playable.limits.within_interval(interval);
            }
            Ok(Some(playable))
        }
        Err(ApiError::RecordingNotFound | ApiError::TokenMissing) => Ok(None),
        Err(error) => Err(error),
    };
    let select = async {
        let mut range = recordings.range(&services.broker.cluster.control, &stream, from_ms, end, admit).await?;
        rewind::admit(req, &playback, recordings, content, range.playables()).await?;
        Ok::<_, ApiError>(range)
    };
    let range = Box::pin(select).await;
    if range.is_err() || req.method() == Method::HEAD {
        playback.release().await;
    }
    Ok((recordings, range?, playback.token()))
}

/// `timeline.m3u8?from={time}&to={time}`, or `&limit={seconds}` in place of `to`.
pub(crate) async fn playlist(req: HttpRequest, services: web::Data<Services>) -> HttpResult {
    let tracks = track_request(&req)?;
    let from_ms = unix_ms(time(&req, "from")?);
    let end = match (request::value(req.query_string(), "to"), position_ms(&req, "limit")?) {
        (Some(_), None) => end_at(from_ms, time(&req, "to")?)?,
        (None, None) => End::At(from_ms + HOUR_MS),
        (None, Some(limit_ms @ 1_000..=HOUR_MS)) => End::After(limit_ms),
        (_, Some(_)) => {
            return Err(ApiError::BadRequest(
                "`limit` must be 1 to 3600 seconds, and cannot be combined with `to`".to_owned(),
            ));
        }
    };
    let (recordings, range) = open(&req, &services, Content::Media, from_ms, end).await?;
    let offer = Box::pin(recordings.range_offer(&range, tracks, |variant| media_uri(&req, None, variant))).await?;
    playlist_response(&req, offer, async |request, form| recordings.range_playlist(range, request, form).await).await
}

/// `timeline.jpg?at={time}`.
pub(crate) async fn picture(req: HttpRequest, services: web::Data<Services>) -> HttpResult {
    let at_ms = unix_ms(time(&req, "at")?);
    let (recordings, range) =
        open(&req, &services, Content::Description, at_ms, End::At(at_ms + TIMELINE_GAP_MS)).await?;
    let jpeg = recordings.range_thumbnail(range).await?;
    Ok(file::answer(&req, jpeg.body.clone(), &jpeg.etag, "image/jpeg", PICTURE_CACHE_CONTROL.to_owned()).0)
}

/// `timeline.mp4?from={time}&to={time}`.
pub(crate) async fn mp4(req: HttpRequest, services: web::Data<Services>) -> HttpResult {
    let from = time(&req, "from")?;
    let to = time(&req, "to")?;
    let end = end_at(unix_ms(from), to)?;
    let (recordings, mut range, token) = open_within(&req, &services, Content::Media, unix_ms(from), end, None).await?;
    recordings.check_whole(&range)?;
    let guard = Guard::new(services.clone(), token, range.playables().map(|playable| playable.clone()).collect());
    let [from, to] = [from, to]
        .map(|time| time.format(format_description!("[year][month][day]T[hour][minute][second]Z")).unwrap_or_default());
    let name = format!("{}-{from}-{to}.mp4", req.match_info().query("stream"));
    let download = recordings.range_download(range, request::client(&req, &services)?).await?;
    send_download(&req, download, &name, guard).await
}

/// `timeline/captions.json?from={time}&to={time}&language={tag}`.
pub(crate) async fn captions(req: HttpRequest, services: web::Data<Services>) -> HttpResult {
    let language = language(&req)?;
    let from_ms = unix_ms(time(&req, "from")?);
    let (recordings, range) =
        open(&req, &services, Content::Description, from_ms, end_at(from_ms, time(&req, "to")?)?).await?;
    respond_json(&req, &Box::pin(recordings.range_transcript(&range, language)).await?)
}

/// `timeline/cut.json?from={time}&to={time}`.
pub(crate) async fn preview(req: HttpRequest, services: web::Data<Services>) -> HttpResult {
    let from_ms = unix_ms(time(&req, "from")?);
    let to = time(&req, "to")?;
    let interval = Interval { from_ms, to_ms: Some(unix_ms(to)) };
    let (_, range, _) =
        open_within(&req, &services, Content::Description, from_ms, end_at(from_ms, to)?, Some(interval)).await?;
    Ok(cut::respond(&range.preview()?))
}

fn end_at(from_ms: u64, to: OffsetDateTime) -> Result<End, ApiError> {
    match unix_ms(to).saturating_sub(from_ms) {
        0 => Err(ApiError::BadRequest("`to` must be after `from`".to_owned())),
        ms if ms > HOURS_MAX * HOUR_MS => Err(ApiError::RangeTooLong { limit: HOURS_MAX, unit: "hours" }),
        ms => Ok(End::At(from_ms + ms)),
    }
}

fn time(req: &HttpRequest, name: &str) -> Result<OffsetDateTime, ApiError> {
    let text = request::value(req.query_string(), name).unwrap_or_default();
    timestamp::parse(&text).map_err(|rule| ApiError::BadRequest(format!("`{name}` {rule}")))
}

fn unix_ms(time: OffsetDateTime) -> u64 {
    u64::try_from(time.unix_timestamp_nanos() / 1_000_000).unwrap_or(0)
}

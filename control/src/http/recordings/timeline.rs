//! `/v1/streams/{stream}/timeline`: which times of a stream are recorded, and downloads of a time range.

use super::{download_query, redirect};
use crate::{
    config::Config,
    domain::recordings::{Recorded, gaps},
    error::ApiError,
    http::{
        caller::{Anyone, Owner},
        public,
        query::Query,
        visible::{TokenQuery, visible},
    },
    limits::Limits,
    secrets::SharedSecrets,
    store::pg::{
        Db, Pg, StoreResult,
        recordings::timeline::{self as store, Excerpt, SPANS_MAX},
    },
};
use actix_web::{
    HttpRequest, HttpResponse,
    web::{self, Data},
};
use proto::{
    StreamId,
    access::Relation,
    api::{Timeline, TimelineSpan, timestamp},
    internal::ALL_RECORDINGS,
};
use serde::Deserialize;
use std::ops::Range;
use time::{Duration, OffsetDateTime, format_description::well_known::Rfc3339};

const DAY_MS: u64 = 86_400_000;
/// The longest month, with a change of daylight saving time.
const DAYS_MAX: u64 = 32;
/// How long the URL of a download is valid, besides what edges add for each recording.
const DOWNLOAD_SECONDS: u64 = 3_600;

#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub struct RangeQuery {
    /// Default: 24 hours before `to`.
    #[serde(default, with = "timestamp::option")]
    from: Option<OffsetDateTime>,
    /// Default: now. At most 32 days after `from`.
    #[serde(default, with = "timestamp::option")]
    to: Option<OffsetDateTime>,
}

impl RangeQuery {
    fn range(&self, now_ms: u64) -> Result<Range<u64>, ApiError> {
        let to_ms = self.to.map_or(now_ms, unix_ms);
        let from_ms = self.from.map_or(to_ms.saturating_sub(DAY_MS), unix_ms);
        match to_ms.saturating_sub(from_ms) {
            0 => Err(ApiError::bad_request("`to` must be after `from`")),
            ms if ms > DAYS_MAX * DAY_MS => Err(ApiError::RangeTooLong { limit: DAYS_MAX, unit: "days" }),
            _ => Ok(from_ms..to_ms),
        }
    }
}

fn unix_ms(time: OffsetDateTime) -> u64 {
    u64::try_from(time.unix_timestamp_nanos() / 1_000_000).unwrap_or(0)
}

fn time(unix_ms: u64) -> OffsetDateTime {
    OffsetDateTime::UNIX_EPOCH.saturating_add(Duration::milliseconds(unix_ms.cast_signed()))
}

pub(super) fn url(stream: &StreamId, extension: &str, req: &HttpRequest, config: &Config) -> String {
    format!("{}/live/{stream}/timeline.{extension}", public::bases(req, config).hls)
}

fn spans_within(recording: &Recorded, range: &Range<u64>) -> Vec<TimelineSpan> {
    let spans = recording.spans();
    let shown = |span: &Range<u64>| TimelineSpan {
        recording: recording.id,
        from: time(span.start),
        to: time(span.end),
        private: recording.private,
        growing: recording.running && Some(span) == spans.last(),
    };
    spans.iter().filter(|span| span.start < range.end && span.end > range.start).map(shown).collect()
}

/// Whether anything was recorded in the range.
pub(super) async fn has_media(db: &impl Db, stream: &StreamId, range: Range<OffsetDateTime>) -> StoreResult<bool> {
    let range = unix_ms(range.start)..unix_ms(range.end);
    let excerpt = store::excerpt(db, stream, Relation::Manager, &range).await?;
    Ok(excerpt.recordings.iter().any(|recording| !spans_within(recording, &range).is_empty()))
}

/// Get a stream's timeline
///
/// What is recorded between two times, as far as the caller may play it.
#[utoipa::path(get, path = "/v1/streams/{stream}/timeline", tag = "recordings",
    params(("stream" = String, Path, description = "Stream id"), RangeQuery, TokenQuery),
    responses((status = 200, body = Timeline), (status = 404, description = "stream-not-found"),
        (status = 422, description = "range-too-long")))]
pub async fn get_timeline(
    anyone: Anyone,
    req: HttpRequest,
    query: Query<RangeQuery>,
    pg: Data<Pg>,
    limits: Data<Limits>,
    config: Data<Config>,
) -> Result<web::Json<Timeline>, ApiError> {
    let now_ms = kit::clock::unix_ms();
    let pg = &**pg;
    let range = query.range(now_ms)?;
    let ip = anyone.ip;
    let (snapshot, relation) = visible(anyone, &req).await?;
    let stream = snapshot.id();
    let is_manager = relation >= Relation::Manager;
    let Excerpt { recordings, oldest_ms } = if query.from.or(query.to).is_none() {
        snapshot.recent_timeline(pg, relation, &range).await?
    } else {
        // The snapshot may not have counted towards the rate limit, but these queries do.
        limits.take_read(None, ip)?;
        &store::excerpt(pg, stream, relation, &range).await?
    };
    let mut spans = Vec::from_iter(recordings.iter().flat_map(|recording| spans_within(recording, &range)));
    if recordings.len().max(spans.len()) as u64 > SPANS_MAX {
        return Err(ApiError::RangeTooLong { limit: SPANS_MAX, unit: "spans" });
    }
    spans.sort_by_key(|span| span.from);
    let covered = spans.iter().map(|span| unix_ms(span.from)..unix_ms(span.to));
    let gaps = match oldest_ms.filter(|_| is_manager) {
        Some(oldest_ms) => {
            store::explain(pg, stream, &gaps(covered, range.start.max(oldest_ms)..range.end, now_ms)).await?
        }
        None => Vec::new(),
    };
    let [hls, mp4, picture] = ["m3u8", "mp4", "jpg"].map(|extension| url(stream, extension, &req, &config));
    let [from, to, now] = [range.start, range.end, now_ms].map(time);
    Ok(web::Json(Timeline { from, to, now, oldest: oldest_ms.map(time), spans, gaps, hls, mp4, picture }))
}

#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct DownloadQuery {
    /// The file starts at the keyframe at or before this time.
    #[serde(with = "timestamp")]
    from: OffsetDateTime,
    /// At most 25 hours after `from`.
    #[serde(with = "timestamp")]
    to: OffsetDateTime,
}

/// Download a time range
///
/// Redirects to one MP4 across recordings, with a temporary credential for this stream's recordings. Revoking the sign-in or API key revokes that too.
#[utoipa::path(get, path = "/v1/streams/{stream}/timeline/download", tag = "recordings", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id"), DownloadQuery),
    responses((status = 302), (status = 404, description = "stream-not-found")))]
pub async fn download_range(
    owner: Owner,
    range: Query<DownloadQuery>,
    req: HttpRequest,
    pg: Data<Pg>,
    secrets: Data<SharedSecrets>,
    config: Data<Config>,
) -> Result<HttpResponse, ApiError> {
    let query = download_query(&owner, ALL_RECORDINGS, DOWNLOAD_SECONDS, &pg, &secrets).await?;
    // The edge checks the range.
    let [from, to] = [range.from, range.to].map(|time| time.format(&Rfc3339).map_err(ApiError::internal));
    Ok(redirect(format!("{}?{query}&from={}&to={}", url(&owner.stream.details.id, "mp4", &req, &config), from?, to?)))
}

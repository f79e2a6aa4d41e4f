//! `/v1/streams/{stream}/attendance`: one row per person.

use super::{
    body::Json,
    caller::{Anyone, Owner},
    page::{PageQuery, page},
    query::Query,
    views::{CSV_ROWS_MAX, ExportQuery, csv_file, csv_response, quoted},
};
use crate::{
    config::Config,
    error::ApiError,
    limits::{Limits, Rule},
    ports::Ports,
    store::pg::{Pg, attendance},
};
use actix_web::{
    HttpRequest, HttpResponse,
    web::{self, Data},
};
use cluster::{Invalid, hooks::Hooks};
use proto::{
    StreamId,
    api::{Attendee, Page, PlayedSpan, ReportAttendance},
};
use serde::Deserialize;
use std::ops::Range;
use time::{Duration, OffsetDateTime, format_description::well_known::Rfc3339};

const SPANS_MAX: usize = 20;
const AGE_MS_MAX: u32 = 3_600_000;
/// Reports with one token. The watch page sends two a minute, and one whenever it is hidden.
const REPORTS: Rule = Rule { name: "attendance", burst: 30, every_ms: 2_000 };
/// The byte order mark makes Excel read names as UTF-8.
const CSV_HEAD: &str = "\u{feff}name,email,viewer_id,live_seconds,replay_seconds,first_seen_at,last_seen_at\n";

/// `?from=&to=&cursor=&limit=`.
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct AttendanceQuery {
    /// Count only what was watched from this time on.
    #[serde(default, with = "proto::api::timestamp::option")]
    #[param(value_type = Option<String>, format = DateTime)]
    from: Option<OffsetDateTime>,
    /// Count only what was watched before this time.
    #[serde(default, with = "proto::api::timestamp::option")]
    #[param(value_type = Option<String>, format = DateTime)]
    to: Option<OffsetDateTime>,
    /// The `next_cursor` of the previous page.
    cursor: Option<String>,
    /// The page size, 1 to 200. Default: 50.
    limit: Option<u32>,
}

/// List a stream's attendance
///
/// One row for each signed-in viewer or other `viewer_id`, in order of arrival.
#[utoipa::path(get, path = "/v1/streams/{stream}/attendance", tag = "attendance", security(("bearer" = [])),
    params(AttendanceQuery, ("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = Page<Attendee>), (status = 404, description = "stream-not-found")))]
pub async fn list(
    owner: Owner,
    query: Query<AttendanceQuery>,
    pg: Data<Pg>,
) -> Result<web::Json<Page<Attendee>>, ApiError> {
    let AttendanceQuery { from, to, cursor, limit } = query.into_inner();
    let limit = PageQuery { cursor: None, limit }.limit()?;
    read(&pg, &owner.stream.details.id, from..to, cursor, limit).await.map(web::Json)
}

/// Export a stream's attendance as CSV
///
/// `from` and `to` limit it to what was watched between them. Beyond 50,000 rows, the response has `X-Keystone-Truncated: true` and a `Link` to the rest.
#[utoipa::path(get, path = "/v1/streams/{stream}/attendance.csv", tag = "attendance", security(("bearer" = [])),
    params(ExportQuery, ("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = String, content_type = "text/csv"), (status = 404, description = "stream-not-found")))]
pub async fn csv(
    owner: Owner,
    req: HttpRequest,
    query: Query<ExportQuery>,
    pg: Data<Pg>,
) -> Result<HttpResponse, ApiError> {
    let stream = &owner.stream.details.id;
    let ExportQuery { from, to, cursor } = query.into_inner();
    let people = read(&pg, stream, from..to, cursor, CSV_ROWS_MAX).await?;
    let file = csv_file(CSV_HEAD, people.items, line).await?;
    Ok(csv_response(&req, stream, "attendance", people.next_cursor.as_deref(), file))
}

/// The cursor is an offset. New arrivals come last, so they do not shift earlier pages.
async fn read(
    pg: &Pg,
    stream: &StreamId,
    period: Range<Option<OffsetDateTime>>,
    cursor: Option<String>,
    limit: i64,
) -> Result<Page<Attendee>, ApiError> {
    let offset: u64 = PageQuery { cursor, limit: None }.after()?.unwrap_or(0);
    let people = attendance::list(pg, stream, period, offset, limit + 1).await.map_err(ApiError::of_report)?;
    Ok(page(people, limit, |_| offset.saturating_add_signed(limit)))
}

fn line(person: &Attendee) -> String {
    let [name, email] = [&person.name, &person.email].map(|text| text.as_deref().map(quoted).unwrap_or_default());
    let [first, last] = [person.first_seen_at, person.last_seen_at].map(|at| at.format(&Rfc3339).unwrap_or_default());
    let id = quoted(&person.viewer_id);
    let live = person.live_seconds;
    let replay = person.replay_seconds;
    format!("{name},{email},{id},{live},{replay},{first},{last}\n")
}

/// Report what a viewer has played
///
/// For players. Nothing is stored if the token has no `viewer_id`.
#[utoipa::path(post, path = "/v1/streams/{stream}/attendance", tag = "attendance", request_body = ReportAttendance,
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 204), (status = 404, description = "stream-not-found, also for an invalid token"),
        (status = 422, description = "invalid-value"), (status = 429, description = "rate-limited")))]
pub async fn report(
    anyone: Anyone,
    path: web::Path<String>,
    body: Json<ReportAttendance>,
    ports: Data<Ports>,
    hooks: Data<Hooks<Ports>>,
    limits: Data<Limits>,
    config: Data<Config>,
) -> Result<HttpResponse, ApiError> {
    let now = crate::clock::now();
    let ReportAttendance { token, spans } = body.value;
    check(&spans)?;
    let stream = StreamId::parse(&path).map_err(|_| ApiError::StreamNotFound)?;
    let token = hooks.play_token(&token, &stream, anyone.ip).ok_or(ApiError::StreamNotFound)?;
    limits.take_for(REPORTS, &token.to_string()).await?;
    let _turn = limits.queue().await?;
    let pg = &ports.pg;
    let snapshots = &ports.cache.snapshots;
    let (snapshot, _) = snapshots.get(pg, &stream).await?.ok_or(ApiError::StreamNotFound)?;
    if snapshots.holder(pg, &snapshot, token).await?.is_none() {
        return Err(ApiError::StreamNotFound);
    }
    if config.view_days > 0 {
        for span in spans {
            let start = now - Duration::milliseconds(span.age_ms.into());
            attendance::record(pg, token, span.replay, start..start + Duration::milliseconds(span.duration_ms.into()))
                .await?;
        }
    }
    Ok(HttpResponse::NoContent().finish())
}

fn check(spans: &[PlayedSpan]) -> Result<(), Invalid> {
    let is_recent = |span: &PlayedSpan| (span.duration_ms..=AGE_MS_MAX).contains(&span.age_ms);
    if spans.len() <= SPANS_MAX && spans.iter().all(is_recent) {
        return Ok(());
    }
    Err(Invalid { field: "spans", rule: "must be at most 20 periods within the last hour" })
}

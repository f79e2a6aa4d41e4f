//! Before and after an event: the schedule, calendar files and replays.

use super::{
    body::Json,
    caller::{Anyone, Owner},
    public,
    visible::{TokenQuery, visible},
};
use crate::{
    config::Config,
    domain::{calendar, token::CODE_LEN},
    error::ApiError,
    limits::Limits,
    store::pg::streams as store,
    streams::Streams,
};
use actix_web::{
    HttpRequest, HttpResponse,
    http::header,
    web::{self, Data},
};
use proto::api::{Page, PublishReplay, Stream};
use serde::Deserialize;

const LISTED_MAX: u64 = 100;

/// List scheduled streams, and those for you
///
/// Public streams that are scheduled, and private streams with you in their audience that are live, scheduled or have a replay. At most 100:
/// the live ones, then the next to start.
#[utoipa::path(get, path = "/v1/schedule", tag = "streams", responses((status = 200, body = Page<Stream>)))]
pub async fn schedule(
    anyone: Anyone,
    limits: Data<Limits>,
    streams: Data<Streams>,
) -> Result<web::Json<Page<Stream>>, ApiError> {
    let viewer = anyone.identity?.map(|identity| identity.user);
    let _turn = limits.queue().await?;
    let rows = store::schedule(&streams.pg, viewer, LISTED_MAX).await?;
    let items = streams.with_viewers(rows);
    Ok(web::Json(Page { items, next_cursor: None }))
}

#[derive(Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub struct CalendarQuery {
    /// The code of a share link, to include in the event's link.
    k: Option<String>,
}

proto::debug_fields!(CalendarQuery {});

/// Get a stream's calendar file
///
/// An iCalendar event with its title, summary, time and link, for authorized viewers.
#[utoipa::path(get, path = "/v1/streams/{stream}/calendar.ics", tag = "streams",
    params(("stream" = String, Path, description = "Stream id"), TokenQuery, CalendarQuery),
    responses((status = 200, content_type = "text/calendar", body = String),
        (status = 404, description = "stream-not-found"),
        (status = 409, description = "not-scheduled")))]
pub async fn calendar_file(
    anyone: Anyone,
    req: HttpRequest,
    query: web::Query<CalendarQuery>,
    config: Data<Config>,
) -> Result<HttpResponse, ApiError> {
    let (snapshot, _) = visible(anyone, &req).await?;
    let mut link = public::bases(&req, &config).playback(snapshot.id()).watch;
    if let Some(code) = &query.k {
        if code.len() != CODE_LEN || !code.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
            return Err(ApiError::bad_request("k must be the code of a share link"));
        }
        link = format!("{link}?k={code}");
    }
    let file = calendar::file(&snapshot.status.stream.details, &link).ok_or(ApiError::NotScheduled)?;
    Ok(HttpResponse::Ok()
        .content_type("text/calendar; charset=utf-8")
        .insert_header((header::CACHE_CONTROL, "no-store"))
        .insert_header((header::CONTENT_DISPOSITION, format!("attachment; filename=\"{}.ics\"", snapshot.id())))
        .body(file))
}

/// Publish a replay
///
/// Those for whom it is published can then play this part of one or several recordings, and the watch page offers it. Nothing is deleted.
#[utoipa::path(put, path = "/v1/streams/{stream}/replay", tag = "recordings", request_body = PublishReplay, security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = Stream),
        (status = 404, description = "stream-not-found, recording-not-found"),
        (status = 422, description = "invalid-value")))]
pub async fn publish_replay(
    owner: Owner,
    body: Json<PublishReplay>,
    streams: Data<Streams>,
) -> Result<web::Json<Stream>, ApiError> {
    streams.publish_replay(&owner.stream.details.id, &body.value, &owner.by).await.map(web::Json)
}

/// Withdraw a replay
///
/// Its recordings become drafts again, and their age starts anew. Idempotent.
#[utoipa::path(delete, path = "/v1/streams/{stream}/replay", tag = "recordings", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 204),
        (status = 404, description = "stream-not-found")))]
pub async fn withdraw_replay(owner: Owner, streams: Data<Streams>) -> Result<HttpResponse, ApiError> {
    streams.withdraw_replay(&owner.stream.details.id, &owner.by).await?;
    Ok(HttpResponse::NoContent().finish())
}

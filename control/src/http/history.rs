//! `GET /v1/streams/{stream}/broadcasts` and `/history`; the same of all streams, for admins.

use super::{
    caller::{Admin, Owner},
    page::{ByTime, PageQuery, page},
    query::Query,
};
use crate::{
    error::ApiError,
    store::pg::{Pg, broadcasts, samples},
};
use actix_web::web::{self, Data};
use proto::{
    BroadcastId, StreamId,
    api::{Broadcast, Page, Sample},
};
use serde::Deserialize;
use time::{Duration, OffsetDateTime};

/// The maximum number of points in a response: one day at 10 s intervals.
const POINTS_MAX: i64 = 8_640;
const STEP_SECONDS: i64 = 300;

/// Broadcasts of one stream or of all, newest first.
async fn listed(pg: &Pg, stream: Option<&StreamId>, query: &PageQuery) -> Result<web::Json<Page<Broadcast>>, ApiError> {
    let limit = query.limit()?;
    let after = query.after::<ByTime<BroadcastId>>()?.map(|place| (place.at, place.id));
    let rows = broadcasts::list(pg, stream, after, limit + 1).await?;
    Ok(web::Json(page(rows, limit, |last: &Broadcast| ByTime { at: last.started_at, id: last.id })))
}

/// List a stream's broadcasts
///
/// Newest first.
#[utoipa::path(get, path = "/v1/streams/{stream}/broadcasts", tag = "history", security(("bearer" = [])),
    params(PageQuery, ("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = Page<Broadcast>), (status = 404, description = "stream-not-found")))]
pub async fn broadcasts(
    owner: Owner,
    query: Query<PageQuery>,
    pg: Data<Pg>,
) -> Result<web::Json<Page<Broadcast>>, ApiError> {
    listed(&pg, Some(&owner.stream.details.id), &query).await
}

/// List the broadcasts of all streams
///
/// Newest first.
#[utoipa::path(get, path = "/v1/broadcasts", tag = "history", operation_id = "all_broadcasts", security(("bearer" = [])), params(PageQuery),
    responses((status = 200, body = Page<Broadcast>), (status = 403, description = "forbidden")))]
pub async fn all_broadcasts(
    _: Admin,
    query: Query<PageQuery>,
    pg: Data<Pg>,
) -> Result<web::Json<Page<Broadcast>>, ApiError> {
    listed(&pg, None, &query).await
}

/// `?from=&to=`, both RFC 3339.
#[derive(Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct Span {
    /// The start of the range.
    #[serde(default, with = "proto::api::timestamp::option")]
    #[param(value_type = Option<String>, format = DateTime)]
    pub from: Option<OffsetDateTime>,
    /// The end of the range, exclusive.
    #[serde(default, with = "proto::api::timestamp::option")]
    #[param(value_type = Option<String>, format = DateTime)]
    pub to: Option<OffsetDateTime>,
}

/// Get a stream's history
///
/// Viewers and bitrates, oldest first, with a point for every 10 seconds in which it was live. Without `from`, it has the latest 8640 points.
#[utoipa::path(get, path = "/v1/streams/{stream}/history", tag = "history", security(("bearer" = [])),
    params(Span, ("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = Page<Sample>), (status = 404, description = "stream-not-found")))]
pub async fn history(owner: Owner, query: Query<Span>, pg: Data<Pg>) -> Result<web::Json<Page<Sample>>, ApiError> {
    let items = samples::list(&pg, &owner.stream.details.id, query.from, query.to, POINTS_MAX).await?;
    Ok(web::Json(Page { items, next_cursor: None }))
}

/// Get the history of all streams
///
/// Total viewers and bitrates over the last 24 hours, oldest first, with a point for every 5 minutes in which a stream was live.
#[utoipa::path(get, path = "/v1/history", tag = "history", operation_id = "day", security(("bearer" = [])),
    responses((status = 200, body = Page<Sample>), (status = 403, description = "forbidden")))]
pub async fn day(_: Admin, pg: Data<Pg>) -> Result<web::Json<Page<Sample>>, ApiError> {
    let now = crate::clock::now();
    let items =
        samples::together(&pg, now - Duration::days(1), now, STEP_SECONDS).await.map_err(ApiError::of_report)?;
    Ok(web::Json(Page { items, next_cursor: None }))
}

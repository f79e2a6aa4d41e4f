//! `GET /v1/streams/{stream}/views`: finished viewer sessions and their playback quality.

use super::{
    caller::Owner,
    history::Span,
    page::{ByTime, PageQuery, page},
    query::Query,
};
use crate::{
    error::ApiError,
    store::pg::{
        Pg, view_summary,
        views::{self as store, Wanted},
    },
};
use actix_web::{
    HttpRequest, HttpResponse,
    http::header,
    web::{self, Data},
};
use proto::{
    SessionId,
    api::{Page, View, ViewSummary},
};
use serde::Deserialize;
use serde_json::json;
use time::{OffsetDateTime, format_description::well_known::Rfc3339};
use url::form_urlencoded;

/// The maximum number of rows in a CSV file.
pub(super) const CSV_ROWS_MAX: i64 = 50_000;
/// Every row repeats the stream's metadata, so a file with much of it has fewer rows.
const CSV_METADATA_BYTES_MAX: usize = 16 * 1024 * 1024;
const CSV_HEAD: &str = "session,protocol,edge,address,started_at,ended_at,reason,bytes,first_picture_ms,round_trip_ms,jitter_ms,loss_percent,stalled_ms,rendition,viewer_id,metadata,name\n";

/// `?from=&to=&poor=&cursor=&limit=`.
#[derive(Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ViewsQuery {
    /// Views that ended at this time or later.
    #[serde(default, with = "proto::api::timestamp::option")]
    #[param(value_type = Option<String>, format = DateTime)]
    from: Option<OffsetDateTime>,
    /// Views that started before this time.
    #[serde(default, with = "proto::api::timestamp::option")]
    #[param(value_type = Option<String>, format = DateTime)]
    to: Option<OffsetDateTime>,
    /// `true`: only views with over 3 s to the first frame, a round-trip time over 400 ms, over 5% packet loss, or over 3 s of stalls.
    #[serde(default)]
    poor: bool,
    /// The `next_cursor` of the previous page.
    cursor: Option<String>,
    /// The page size, 1 to 200. Default: 50.
    limit: Option<u32>,
}

/// List a stream's views
///
/// Newest first. A view is listed within 10 seconds of its end.
#[utoipa::path(get, path = "/v1/streams/{stream}/views", tag = "views", security(("bearer" = [])),
    params(ViewsQuery, ("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = Page<View>), (status = 404, description = "stream-not-found")))]
pub async fn list(owner: Owner, query: Query<ViewsQuery>, pg: Data<Pg>) -> Result<web::Json<Page<View>>, ApiError> {
    let ViewsQuery { from, to, poor, cursor, limit } = query.into_inner();
    let query = PageQuery { cursor, limit };
    let limit = query.limit()?;
    let after = query.after::<ByTime<SessionId>>()?.map(|place| (place.at, place.id));
    let mut found = store::list(&pg, &owner.stream.details.id, Wanted { from, to, poor }, after, limit + 1)
        .await
        .map_err(ApiError::of_report)?;
    found.iter_mut().for_each(|view| view.metadata = owner.stream.details.metadata.clone().unwrap_or_default());
    Ok(web::Json(page(found, limit, |last: &View| ByTime { at: last.started_at, id: last.id })))
}

/// Summarize a stream's views
#[utoipa::path(get, path = "/v1/streams/{stream}/views/summary", tag = "views", security(("bearer" = [])),
    params(Span, ("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = ViewSummary), (status = 404, description = "stream-not-found")))]
pub async fn summary(owner: Owner, query: Query<Span>, pg: Data<Pg>) -> Result<web::Json<ViewSummary>, ApiError> {
    Ok(web::Json(
        view_summary::summary(&pg, &owner.stream.details.id, query.from, query.to)
            .await
            .map_err(ApiError::of_report)?,
    ))
}

/// `?from=&to=&cursor=`.
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ExportQuery {
    /// Views that ended at this time or later.
    #[serde(default, with = "proto::api::timestamp::option")]
    #[param(value_type = Option<String>, format = DateTime)]
    pub(super) from: Option<OffsetDateTime>,
    /// Views that started before this time.
    #[serde(default, with = "proto::api::timestamp::option")]
    #[param(value_type = Option<String>, format = DateTime)]
    pub(super) to: Option<OffsetDateTime>,
    /// From the `Link` header of a truncated export.
    pub(super) cursor: Option<String>,
}

/// Export a stream's views as CSV
///
/// Newest first. Beyond 50,000 rows, or fewer with large `metadata`, the response has `X-Keystone-Truncated: true` and a `Link` to the rest.
#[utoipa::path(get, path = "/v1/streams/{stream}/views.csv", tag = "views", security(("bearer" = [])),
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
    let after = PageQuery { cursor, limit: None }.after::<ByTime<SessionId>>()?.map(|place| (place.at, place.id));
    let metadata = owner
        .stream
        .details
        .metadata
        .as_ref()
        .map_or_else(String::new, |metadata| quoted(&json!(metadata).to_string()));
    let rows_max = CSV_ROWS_MAX.min((CSV_METADATA_BYTES_MAX / metadata.len().max(1)).try_into().unwrap_or(i64::MAX));
    let views = store::list(&pg, stream, Wanted { from, to, poor: false }, after, rows_max + 1).await;
    let views = page(views.map_err(ApiError::of_report)?, rows_max, |last| ByTime { at: last.started_at, id: last.id });
    let file = csv_file(CSV_HEAD, views.items, move |view| line(view, &metadata)).await?;
    Ok(csv_response(&req, stream, "views", views.next_cursor.as_deref(), file))
}

/// A download of `{list}.csv`, which links to its next part if it has one.
pub(super) fn csv_response(
    req: &HttpRequest,
    subject: impl std::fmt::Display,
    list: &str,
    next_cursor: Option<&str>,
    file: String,
) -> HttpResponse {
    let (cursors, period): (Vec<_>, Vec<_>) =
        form_urlencoded::parse(req.query_string().as_bytes()).partition(|(name, _)| name == "cursor");
    let mut response = HttpResponse::Ok();
    if let Some(cursor) = next_cursor {
        let next =
            form_urlencoded::Serializer::new(String::new()).extend_pairs(period).append_pair("cursor", cursor).finish();
        response.insert_header(("x-keystone-truncated", "true"));
        response.insert_header((header::LINK, format!("<{list}.csv?{next}>; rel=\"next\"")));
    }
    let partial = if next_cursor.is_some() || !cursors.is_empty() { "-partial" } else { "" };
    response.insert_header((
        header::CONTENT_DISPOSITION,
        format!("attachment; filename=\"{subject}-{list}{partial}.csv\""),
    ));
    response.content_type("text/csv; charset=utf-8").body(file)
}

/// Formats on another thread, because a full export would keep this worker from its other requests and its timers.
pub(super) async fn csv_file<T: Send + 'static>(
    head: &str,
    rows: Vec<T>,
    line: impl Fn(&T) -> String + Send + 'static,
) -> Result<String, ApiError> {
    let mut file = head.to_owned();
    let format = move || {
        file.extend(rows.iter().map(line));
        file
    };
    web::block(format).await.map_err(ApiError::internal)
}

/// A cell of free text. An apostrophe keeps spreadsheets from evaluating it as a formula.
pub(super) fn quoted(text: &str) -> String {
    let guard = if text.starts_with(['=', '+', '-', '@', '\'']) { "'" } else { "" };
    format!("\"{guard}{}\"", text.replace('"', "\"\""))
}

/// Only the viewer id, the name and `metadata`, which is quoted already, can contain a comma or a quote.
fn line(view: &View, metadata: &str) -> String {
    fn text(value: Option<impl ToString>) -> String {
        value.map(|value| value.to_string()).unwrap_or_default()
    }
    let at = |time: OffsetDateTime| time.format(&Rfc3339).unwrap_or_default();
    let columns = [
        view.id.to_string(),
        view.protocol.as_str().to_owned(),
        text(view.edge.as_ref()),
        text(view.ip),
        at(view.started_at),
        at(view.ended_at),
        view.reason.as_str().to_owned(),
        view.bytes.to_string(),
        text(view.first_picture_ms),
        text(view.round_trip_ms),
        text(view.jitter_ms),
        text(view.loss_percent),
        text(view.stalled_ms),
        text(view.rendition.map(|rendition| rendition.as_str())),
        text(view.viewer_id.as_deref().map(quoted)),
        metadata.to_owned(),
        text(view.name.as_deref().map(quoted)),
    ];
    columns.join(",") + "\n"
}

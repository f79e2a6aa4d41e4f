//! `/v1/sources`, `/v1/streams/{stream}/source`, and what edges ask about sources.

use super::{
    Right,
    body::Json,
    caller::{Edge, Guard, Owner, User, part},
    page::{PageQuery, page},
    query::Query,
    upload::Upload,
};
use crate::{
    config::Config,
    domain::source::list,
    error::ApiError,
    sources::{Sources, check_puller},
    store::pg::{Pg, audit::Actor, sources as store, users},
    streams::Streams,
};
use actix_web::{
    HttpRequest, HttpResponse,
    web::{self, Data},
};
use proto::{
    StreamId,
    api::{Page, PutSource, Source, SourceImport, SourceSummary, SourceTest, TestSource},
    internal::Cover,
};

/// Get a stream's source
#[utoipa::path(get, path = "/v1/streams/{stream}/source", tag = "sources", operation_id = "get_source", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = Source), (status = 404, description = "stream-not-found, source-not-found")))]
pub async fn get(owner: Owner, sources: Data<Sources>) -> Result<web::Json<Source>, ApiError> {
    sources.get(&owner.stream.details.id).await.map(web::Json)
}

/// Set a stream's source
///
/// An edge pulls it and publishes it as the stream. Only administrators may, unless `SOURCES_FOR_USERS` is set.
#[utoipa::path(put, path = "/v1/streams/{stream}/source", tag = "sources", operation_id = "put_source", request_body = PutSource, security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = Source), (status = 403, description = "sources-restricted"), (status = 404, description = "stream-not-found"),
        (status = 422, description = "invalid-value")))]
pub async fn put(
    owner: Owner,
    body: Json<PutSource>,
    sources: Data<Sources>,
    config: Data<Config>,
) -> Result<web::Json<Source>, ApiError> {
    may_pull(owner.is_admin, &config)?;
    sources.put(&owner.stream.details.id, &body.value, &owner.by).await.map(web::Json)
}

/// Delete a stream's source
///
/// Its broadcast ends.
#[utoipa::path(delete, path = "/v1/streams/{stream}/source", tag = "sources", operation_id = "delete_source", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 204), (status = 404, description = "stream-not-found, source-not-found")))]
pub async fn delete(owner: Owner, sources: Data<Sources>) -> Result<HttpResponse, ApiError> {
    sources.delete(&owner.stream.details.id, &owner.by).await?;
    Ok(HttpResponse::NoContent().finish())
}

const fn may_pull(is_admin: bool, config: &Config) -> Result<(), ApiError> {
    if is_admin || config.sources_for_users { Ok(()) } else { Err(ApiError::SourcesRestricted) }
}

/// An account that may test and import sources. As a guard, it is checked before the body is read.
#[derive(Debug)]
pub struct Puller {
    by: Actor,
}

impl Guard for Puller {
    const RIGHT: Right = Right::User;
    async fn check(req: &HttpRequest) -> Result<Self, ApiError> {
        let User { by, .. } = User::check(req).await?;
        let account = users::get(&**part::<Pg>(req), by.user).await?.ok_or(ApiError::Unauthenticated)?;
        check_puller(&account, part::<Config>(req).sources_for_users)?;
        Ok(Self { by })
    }
}

/// List your sources
///
/// Ordered by stream id.
#[utoipa::path(get, path = "/v1/sources", tag = "sources", params(PageQuery), security(("bearer" = [])),
    responses((status = 200, body = Page<SourceSummary>)))]
pub async fn list(
    user: User,
    query: Query<PageQuery>,
    pg: Data<Pg>,
) -> Result<web::Json<Page<SourceSummary>>, ApiError> {
    let limit = query.limit()?;
    let found = store::list(&**pg, user.by.user, query.after()?, limit + 1).await?;
    Ok(web::Json(page(found, limit, |last| last.stream.clone())))
}

/// Test a source
///
/// An edge connects and returns the first keyframe, or the step that failed. This can take 50 s, and stores nothing.
#[utoipa::path(post, path = "/v1/sources:test", tag = "sources", request_body = TestSource, security(("bearer" = [])),
    responses((status = 200, body = SourceTest), (status = 403, description = "sources-restricted, watch-only"), (status = 422, description = "invalid-value")))]
pub async fn test(
    _: Puller,
    body: Json<TestSource>,
    sources: Data<Sources>,
) -> Result<web::Json<SourceTest>, ApiError> {
    sources.test(&body.value).await.map(web::Json)
}

#[derive(Debug, serde::Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ImportQuery {
    /// Only reports what would happen to each row.
    #[serde(default)]
    dry_run: bool,
    /// Gives streams that already have a row's address its name.
    #[serde(default)]
    rename: bool,
    /// How long the recordings of new cameras are kept, unless their row has `retention_days`.
    #[param(minimum = 1, maximum = 36_500)]
    retention_days: Option<u32>,
}

/// Import cameras
///
/// Creates a stream with a source for each row of a CSV file with the columns `name` and `url`, unless one of your streams has that address.
/// If any row is invalid, nothing changes.
#[utoipa::path(post, path = "/v1/sources:import", tag = "sources", params(ImportQuery), security(("bearer" = [])),
    request_body(content = String, content_type = "text/csv"),
    responses((status = 200, body = SourceImport), (status = 400, description = "bad-request"), (status = 403, description = "sources-restricted, watch-only"),
        (status = 409, description = "too-many-streams")))]
pub async fn import(
    Puller { by }: Puller,
    query: Query<ImportQuery>,
    upload: Upload,
    sources: Data<Sources>,
    streams: Data<Streams>,
    config: Data<Config>,
) -> Result<web::Json<SourceImport>, ApiError> {
    let parse = |bytes: Vec<u8>| list::parse(&bytes).map_err(|error| ApiError::bad_request(error.to_string()));
    let mut list = upload.file(by.user, list::BYTES_MAX, parse).await?;
    if let Some(days) = query.retention_days {
        list.value.default_retention(days)?;
    }
    sources
        .import(&streams, list.value, query.dry_run, query.rename, &by, config.sources_for_users)
        .await
        .map(web::Json)
}

/// `POST /internal/v1/sources:demand`: an authorized viewer waits for this stream. The response says whether a source is being started.
pub async fn demand(_: Edge, body: Json<StreamId>, sources: Data<Sources>) -> Result<web::Json<bool>, ApiError> {
    sources.demand(&body.value).await.map(web::Json)
}

/// `POST /internal/v1/slate`: the stream's cover, if it has a slate and is in its reconnect window.
pub async fn slate(
    _: Edge,
    body: Json<StreamId>,
    sources: Data<Sources>,
) -> Result<web::Json<Option<Cover>>, ApiError> {
    sources.slate(&body.value).await.map(web::Json)
}

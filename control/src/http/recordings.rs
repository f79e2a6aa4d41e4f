//! `/v1/streams/{stream}/recordings`. Edges serve the media, at the URLs in these responses.

pub mod captions;
pub mod clips;
pub mod parts;
mod probe;
pub mod retention;
pub mod timeline;

use super::{
    body::Json,
    caller::{Admin, Anyone, Owner, User},
    page::{ByTime, PageQuery, page},
    public,
    query::Query,
    visible::{TokenQuery, visible},
};
use crate::{
    config::Config,
    domain::stream::title,
    error::ApiError,
    limits::Limits,
    ports::Ports,
    quotas::AccountQuotas,
    secrets::SharedSecrets,
    store::pg::{
        Pg, audit, downloads,
        recordings::{self as store, reports},
        replays,
        status::NEWEST_RECORDINGS,
    },
    streams::Streams,
};
use actix_web::{
    HttpRequest, HttpResponse,
    http::header,
    web::{self, Data},
};
use proto::{
    EdgeId, RecordingId, StreamId, TokenId,
    access::{Action, Relation, Who},
    api::{AdoptStore, Page, Recording, RecordingStorage, UpdateRecording},
    viewer::{self, Viewer, playback_id},
};
use serde::Deserialize;
use serde_json::json;

/// How long a download URL is valid. Edges add the recording's duration and an allowance for pauses.
const DOWNLOAD_SECONDS: u64 = 60;

fn recording_in_path(req: &HttpRequest) -> Result<RecordingId, ApiError> {
    RecordingId::parse(req.match_info().query("recording")).map_err(|_| ApiError::RecordingNotFound)
}

/// Adds the media URLs, and the end of the grace period.
fn shown(recording: Recording, req: &HttpRequest, config: &Config) -> Recording {
    let at = format!("{}/live/{}/{}", public::bases(req, config).hls, recording.stream, recording.id);
    let [hls, mp4, picture] = ["m3u8", "mp4", "jpg"].map(|extension| format!("{at}.{extension}"));
    let erase_at = recording.expired_at.map(|expired_at| expired_at + config.recording_grace());
    Recording { hls, mp4, picture, erase_at, ..recording }
}

/// `?expired=&cursor=&limit=`.
#[derive(Debug, Default, Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ListQuery {
    /// For managers: lists the recordings that retention has hidden, and that can still be restored.
    #[serde(default)]
    expired: bool,
    /// The `next_cursor` of the previous page.
    cursor: Option<String>,
    /// The page size, 1 to 200. Default: 50.
    limit: Option<u32>,
}

/// List a stream's recordings
///
/// Newest first.
#[utoipa::path(get, path = "/v1/streams/{stream}/recordings", tag = "recordings",
    params(("stream" = String, Path, description = "Stream id"), ListQuery, TokenQuery),
    responses((status = 200, body = Page<Recording>), (status = 403, description = "forbidden"), (status = 404, description = "stream-not-found")))]
pub async fn list(
    anyone: Anyone,
    req: HttpRequest,
    query: web::Query<ListQuery>,
    pg: Data<Pg>,
    limits: Data<Limits>,
    config: Data<Config>,
) -> Result<web::Json<Page<Recording>>, ApiError> {
    let ListQuery { expired, cursor, limit } = query.into_inner();
    let query = PageQuery { cursor, limit };
    let limit = query.limit()?;
    let after = query.after::<ByTime<RecordingId>>()?.map(|place| (place.at, place.id));
    let ip = anyone.ip;
    let (snapshot, relation) = visible(anyone, &req).await?;
    let found = if expired {
        snapshot.status.stream.decide(Who::with(relation), Action::Manage)?;
        store::list_expired(&**pg, snapshot.id(), after, limit + 1).await?
    } else if after.is_none() && limit < NEWEST_RECORDINGS {
        let count = usize::try_from(limit + 1).unwrap_or_default();
        snapshot.newest_recordings(&pg, relation).await?.iter().take(count).cloned().collect()
    } else {
        // The snapshot may not have counted towards the rate limit, but this query does.
        limits.take_read(None, ip)?;
        store::list(&**pg, snapshot.id(), relation, after, limit + 1).await?
    };
    let found = found.into_iter().map(|recording| shown(recording, &req, &config)).collect();
    Ok(web::Json(page(found, limit, |last: &Recording| ByTime { at: last.started_at, id: last.id })))
}

/// List the recordings of all your streams
///
/// Newest first.
#[utoipa::path(get, path = "/v1/recordings", tag = "recordings", security(("bearer" = [])), params(PageQuery),
    responses((status = 200, body = Page<Recording>)))]
pub async fn list_own(
    user: User,
    req: HttpRequest,
    query: Query<PageQuery>,
    pg: Data<Pg>,
    config: Data<Config>,
) -> Result<web::Json<Page<Recording>>, ApiError> {
    let limit = query.limit()?;
    let after = query.after::<ByTime<RecordingId>>()?.map(|place| (place.at, place.id));
    let found = store::of_owner(&**pg, user.by.user, after, limit + 1).await?;
    let found = found.into_iter().map(|recording| shown(recording, &req, &config)).collect();
    Ok(web::Json(page(found, limit, |last: &Recording| ByTime { at: last.started_at, id: last.id })))
}

#[derive(Debug, serde::Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ClipQuery {
    /// The start of a clip, in seconds.
    from: Option<f64>,
    /// The end of a clip, in seconds.
    to: Option<f64>,
}

/// Download a recording
///
/// Redirects to its MP4, with a temporary credential for this recording only. Revoking the sign-in or API key revokes that too.
#[utoipa::path(get, path = "/v1/streams/{stream}/recordings/{recording}/download", tag = "recordings", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id"), ("recording" = String, Path, description = "Recording id"), ClipQuery),
    responses((status = 302), (status = 404, description = "stream-not-found, recording-not-found")))]
pub async fn download(
    owner: Owner,
    clip: Query<ClipQuery>,
    req: HttpRequest,
    pg: Data<Pg>,
    secrets: Data<SharedSecrets>,
    config: Data<Config>,
) -> Result<HttpResponse, ApiError> {
    let id = recording_in_path(&req)?;
    let query = download_query(&owner, id, DOWNLOAD_SECONDS, &pg, &secrets).await?;
    let found = store::get(&**pg, &owner.stream.details.id, Relation::Manager, id).await?;
    let mut location = format!("{}?{query}", shown(found.ok_or(ApiError::RecordingNotFound)?, &req, &config).mp4);
    // The edge checks the range.
    location.extend(
        [("from", clip.from), ("to", clip.to)].into_iter().filter_map(|(name, at)| Some(format!("&{name}={}", at?))),
    );
    Ok(redirect(location))
}

/// The credential of a download URL.
///
/// It is not a play token, which would also open the live stream, and would be overridden by the API key that clients
/// send along after a redirect.
async fn download_query(
    owner: &Owner,
    id: RecordingId,
    seconds: u64,
    pg: &Pg,
    secrets: &SharedSecrets,
) -> Result<String, ApiError> {
    let stream = &owner.stream.details.id;
    let token = downloads::token(pg, owner.identity.user, owner.identity.family, stream)
        .await?
        .ok_or(ApiError::Unauthenticated)?;
    playback_query(stream, id, token, kit::clock::unix() + seconds, secrets)
}

/// The query parameter with which edges serve a recording, as far as the access rule gives it to this token.
fn playback_query(
    stream: &StreamId,
    id: RecordingId,
    token: TokenId,
    expires_at: u64,
    secrets: &SharedSecrets,
) -> Result<String, ApiError> {
    let value = Viewer {
        session: playback_id(id),
        token: Some(token),
        client: None,
        edge: EdgeId::parse("control-api").map_err(ApiError::internal)?,
        seat: None,
        minted_at: kit::clock::unix(),
        expires_at,
    };
    Ok(format!("{}={}", viewer::PARAM, value.seal(&secrets.get()?.keyring.current, stream)))
}

fn redirect(location: String) -> HttpResponse {
    HttpResponse::Found()
        .insert_header((header::LOCATION, location))
        .insert_header((header::CACHE_CONTROL, "no-store"))
        .finish()
}

/// Get a recording
#[utoipa::path(get, path = "/v1/streams/{stream}/recordings/{recording}", tag = "recordings",
    params(("stream" = String, Path, description = "Stream id"), ("recording" = String, Path, description = "Recording id"), TokenQuery),
    responses((status = 200, body = Recording), (status = 404, description = "stream-not-found, recording-not-found")))]
pub async fn get(
    anyone: Anyone,
    req: HttpRequest,
    pg: Data<Pg>,
    limits: Data<Limits>,
    config: Data<Config>,
) -> Result<web::Json<Recording>, ApiError> {
    let ip = anyone.ip;
    let (snapshot, relation) = visible(anyone, &req).await?;
    let id = recording_in_path(&req)?;
    let mut found = snapshot.newest_recordings(&pg, relation).await?.iter().find(|newest| newest.id == id).cloned();
    if found.is_none() {
        limits.take_read(None, ip)?;
        found = store::get(&**pg, snapshot.id(), relation, id).await?;
    }
    Ok(web::Json(shown(found.ok_or(ApiError::RecordingNotFound)?, &req, &config)))
}

/// Start a recording
///
/// The stream must be live. If it is already being recorded, that recording is returned.
#[utoipa::path(post, path = "/v1/streams/{stream}/recordings", tag = "recordings", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = Recording), (status = 404, description = "stream-not-found"),
        (status = 409, description = "stream-not-live, recordings-off")))]
pub async fn start(
    owner: Owner,
    req: HttpRequest,
    streams: Data<Streams>,
    quotas: Data<AccountQuotas>,
    config: Data<Config>,
) -> Result<web::Json<Recording>, ApiError> {
    streams.require_recordings()?;
    let (transaction, stream) = streams.lock(&owner.stream.details.id, &owner.by).await?;
    quotas.check_storage(&transaction, stream.details.owner).await?;
    let found = store::start(&transaction, &stream.details.id).await?;
    transaction.commit().await?;
    Ok(web::Json(shown(found.ok_or(ApiError::StreamNotLive)?, &req, &config)))
}

/// Stop a recording
///
/// If it has rolled over, the running recording of its series stops. The stream stays live.
#[utoipa::path(post, path = "/v1/streams/{stream}/recordings/{recording}:stop", tag = "recordings", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id"), ("recording" = String, Path, description = "Recording id")),
    responses((status = 200, body = Recording), (status = 404, description = "stream-not-found, recording-not-found")))]
pub async fn stop(
    owner: Owner,
    req: HttpRequest,
    streams: Data<Streams>,
    config: Data<Config>,
) -> Result<web::Json<Recording>, ApiError> {
    let (transaction, stream) = streams.lock(&owner.stream.details.id, &owner.by).await?;
    let found = store::stop(&transaction, &stream.details.id, recording_in_path(&req)?).await?;
    transaction.commit().await?;
    Ok(web::Json(shown(found.ok_or(ApiError::RecordingNotFound)?, &req, &config)))
}

/// Update a recording
///
/// Renames it, publishes it, makes it private or exempts it from retention.
#[utoipa::path(patch, path = "/v1/streams/{stream}/recordings/{recording}", tag = "recordings", request_body = UpdateRecording,
    security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id"), ("recording" = String, Path, description = "Recording id")),
    responses((status = 200, body = Recording), (status = 404, description = "stream-not-found, recording-not-found"),
        (status = 422, description = "invalid-value")))]
pub async fn update(
    owner: Owner,
    req: HttpRequest,
    body: Json<UpdateRecording>,
    streams: Data<Streams>,
    config: Data<Config>,
) -> Result<web::Json<Recording>, ApiError> {
    let stream = &owner.stream.details.id;
    let id = recording_in_path(&req)?;
    let changes = UpdateRecording { title: body.value.title.as_deref().map(title).transpose()?, ..body.value };
    let (transaction, _) = streams.lock(stream, &owner.by).await?;
    if !store::update(&transaction, stream, id, changes.title.as_deref(), changes.keep).await? {
        return Err(ApiError::RecordingNotFound);
    }
    match changes.private {
        Some(true) => replays::make_private(&transaction, id).await?,
        Some(false) => replays::make_public(&transaction, id).await?,
        None => {}
    }
    if changes.private == Some(true) || changes.keep == Some(false) {
        store::expiry::spare(&transaction, Some(stream)).await?;
    }
    let recording =
        store::get(&transaction, stream, Relation::Manager, id).await?.ok_or(ApiError::RecordingNotFound)?;
    if let Some(keep) = changes.keep {
        let action = if keep { "recording.keep" } else { "recording.unkeep" };
        let detail = json!({ "recording": id, "title": recording.title });
        audit::log(&transaction, Some(&owner.by), action, ("stream", stream), detail).await?;
    }
    if let Some(private) = changes.private {
        let action = if private { "recording.unpublish" } else { "recording.publish" };
        let detail = json!({ "recording": id, "title": recording.title });
        audit::commit(transaction, &owner.by, action, ("stream", stream), detail).await?;
        streams.cache.recording_changed(&owner.stream.facts()).await;
    } else {
        transaction.commit().await?;
    }
    Ok(web::Json(shown(recording, &req, &config)))
}

/// Delete a recording
///
/// Also erases its files, without a grace period. An expired recording can be deleted too.
#[utoipa::path(delete, path = "/v1/streams/{stream}/recordings/{recording}", tag = "recordings", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id"), ("recording" = String, Path, description = "Recording id")),
    responses((status = 204), (status = 404, description = "stream-not-found, recording-not-found")))]
pub async fn delete(owner: Owner, req: HttpRequest, streams: Data<Streams>) -> Result<HttpResponse, ApiError> {
    let stream = &owner.stream.details.id;
    let id = recording_in_path(&req)?;
    let (transaction, _) = streams.lock(stream, &owner.by).await?;
    let title = store::delete(&transaction, stream, id).await?.ok_or(ApiError::RecordingNotFound)?;
    let detail = json!({ "recording": id, "title": title });
    audit::commit(transaction, &owner.by, "recording.delete", ("stream", stream), detail).await?;
    streams.cache.recording_changed(&owner.stream.facts()).await;
    Ok(HttpResponse::NoContent().finish())
}

#[derive(Debug, serde::Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub struct StorageQuery {
    /// `true` has each edge write a segment to the store, read it back and delete it first.
    #[serde(default)]
    probe: bool,
}

/// Get the state of recording storage
///
/// Each edge's spool, and its view of the store.
#[utoipa::path(get, path = "/v1/recordings/storage", tag = "recordings", params(StorageQuery), security(("bearer" = [])),
    responses((status = 200, body = RecordingStorage)))]
pub async fn storage(
    _: Admin,
    query: Query<StorageQuery>,
    ports: Data<Ports>,
    config: Data<Config>,
) -> Result<web::Json<RecordingStorage>, ApiError> {
    let mut storage = store::retention::storage(&ports.pg, &config).await?;
    if query.probe {
        probe::all(&ports, &mut storage.edges).await?;
    }
    Ok(web::Json(storage))
}

/// Adopt an edge's recording store
///
/// It becomes the cluster's store. Recordings that are not in it cannot be played.
#[utoipa::path(post, path = "/v1/recordings/storage:adopt", tag = "recordings", request_body = AdoptStore, security(("bearer" = [])),
    responses((status = 204), (status = 404, description = "edge-not-found")))]
pub async fn adopt_store(admin: Admin, body: Json<AdoptStore>, pg: Data<Pg>) -> Result<HttpResponse, ApiError> {
    let edge = &body.value.edge;
    let transaction = pg.begin().await?;
    if !reports::adopt(&transaction, edge).await? {
        return Err(ApiError::EdgeNotFound);
    }
    audit::commit(transaction, &admin.by, "edge.adopt_store", ("edge", edge), json!({})).await?;
    Ok(HttpResponse::NoContent().finish())
}

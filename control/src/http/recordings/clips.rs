//! `/v1/streams/{stream}/clips`: links to one interval of a stream's recordings.

use super::{playback_query, timeline};
use crate::{
    config::Config,
    domain::{
        clip::{CLIPS_PER_STREAM_MAX, OPENED_SECONDS, expiry},
        stream::title,
        token::{CODE_LEN, code_hash},
    },
    error::ApiError,
    http::{
        body::Json,
        caller::{Anyone, Owner},
        page::{ByTime, PageQuery, page},
        public,
        query::Query,
    },
    limits::Limits,
    secrets::SharedSecrets,
    store::{
        cache,
        pg::{Pg, audit, clips as store},
    },
    streams::Streams,
};
use actix_web::{
    HttpRequest, HttpResponse,
    http::header,
    web::{self, Data},
};
use cluster::Invalid;
use proto::{
    StreamId, TokenId,
    api::{Clip, CreateClip, NewClip, OpenLink, OpenedClip, Page},
    internal::CLIP_RECORDINGS,
};
use serde_json::json;
use time::format_description::well_known::Rfc3339;

/// Create a clip link
///
/// It plays one interval of the stream's recordings, including drafts, and nothing else. Its code is returned only once.
#[utoipa::path(post, path = "/v1/streams/{stream}/clips", tag = "recordings", request_body = CreateClip, security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 201, body = NewClip), (status = 404, description = "stream-not-found"),
        (status = 409, description = "too-many-clips"), (status = 422, description = "invalid-value")))]
pub async fn create_clip(
    owner: Owner,
    req: HttpRequest,
    body: Json<CreateClip>,
    streams: Data<Streams>,
    config: Data<Config>,
) -> Result<HttpResponse, ApiError> {
    let id = &owner.stream.details.id;
    let now = crate::clock::now();
    let clip = Clip {
        id: TokenId::clip(kit::random::bytes()),
        title: title(body.value.title.as_deref().unwrap_or(&owner.stream.details.title))?,
        from: body.value.from,
        to: body.value.to,
        created_at: now,
        expires_at: expiry(&body.value, now)?,
    };
    let (transaction, _) = streams.lock(id, &owner.by).await?;
    if !timeline::has_media(&transaction, id, clip.from..clip.to).await? {
        return Err(Invalid { field: "from", rule: "must begin an interval in which something was recorded" }.into());
    }
    if store::count_valid(&transaction, id).await? >= CLIPS_PER_STREAM_MAX {
        return Err(ApiError::TooManyClips { limit: CLIPS_PER_STREAM_MAX });
    }
    let code = kit::random::letters(CODE_LEN);
    let info = store::insert(&transaction, id, owner.by.user, &clip, &code_hash(&code)).await?;
    audit::commit(transaction, &owner.by, "clip.create", ("stream", id), json!(info)).await?;
    let url = format!("{}?clip={code}", public::bases(&req, &config).playback(id).watch);
    Ok(HttpResponse::Created().insert_header((header::CACHE_CONTROL, "no-store")).json(NewClip { code, url, info }))
}

/// Open a clip link
///
/// Exchanges its code for the URLs of its media. An unknown stream also gets 403.
#[utoipa::path(post, path = "/v1/streams/{stream}/clips:open", tag = "recordings", request_body = OpenLink,
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = OpenedClip), (status = 403, description = "link-invalid"), (status = 429, description = "rate-limited")))]
pub async fn open_clip(
    anyone: Anyone,
    req: HttpRequest,
    body: Json<OpenLink>,
    limits: Data<Limits>,
    pg: Data<Pg>,
    secrets: Data<SharedSecrets>,
    config: Data<Config>,
) -> Result<HttpResponse, ApiError> {
    let stream = StreamId::parse(req.match_info().query("stream")).map_err(|_| ApiError::LinkInvalid)?;
    let code = &body.value.code;
    let lookup = async { store::open(&**pg, &stream, &code_hash(code)).await?.ok_or(ApiError::LinkInvalid) };
    let info = limits.attempt_link(&stream, code, anyone.ip, lookup).await?;
    let expires_at = cache::unix(info.expires_at).min(kit::clock::unix() + OPENED_SECONDS);
    let query = playback_query(&stream, CLIP_RECORDINGS, info.id, expires_at, &secrets)?;
    let from = info.from.format(&Rfc3339).map_err(ApiError::internal)?;
    let to = info.to.format(&Rfc3339).map_err(ApiError::internal)?;
    let url = |extension| format!("{}?{query}", timeline::url(&stream, extension, &req, &config));
    let opened = OpenedClip {
        hls: format!("{}&from={from}&to={to}", url("m3u8")),
        mp4: format!("{}&from={from}&to={to}", url("mp4")),
        picture: format!("{}&at={from}", url("jpg")),
        info,
    };
    Ok(HttpResponse::Ok().insert_header((header::CACHE_CONTROL, "no-store")).json(opened))
}

/// List a stream's clip links
///
/// The valid ones, newest first.
#[utoipa::path(get, path = "/v1/streams/{stream}/clips", tag = "recordings", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id"), PageQuery),
    responses((status = 200, body = Page<Clip>), (status = 404, description = "stream-not-found")))]
pub async fn list_clips(
    owner: Owner,
    query: Query<PageQuery>,
    pg: Data<Pg>,
) -> Result<web::Json<Page<Clip>>, ApiError> {
    let limit = query.limit()?;
    let after = query.after::<ByTime<TokenId>>()?.map(|place| (place.at, place.id));
    let found = store::list(&**pg, &owner.stream.details.id, after, limit + 1).await?;
    Ok(web::Json(page(found, limit, |last| ByTime { at: last.created_at, id: last.id })))
}

/// Revoke a clip link
///
/// The URLs that it gave out stop working too.
#[utoipa::path(delete, path = "/v1/streams/{stream}/clips/{clip}", tag = "recordings", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id"), ("clip" = String, Path, description = "Clip id")),
    responses((status = 204), (status = 404, description = "stream-not-found, clip-not-found")))]
pub async fn revoke_clip(owner: Owner, req: HttpRequest, streams: Data<Streams>) -> Result<HttpResponse, ApiError> {
    let stream = &owner.stream.details.id;
    let id = TokenId::parse(req.match_info().query("clip")).map_err(|_| ApiError::ClipNotFound)?;
    let (transaction, locked) = streams.lock(stream, &owner.by).await?;
    let title = store::revoke(&transaction, stream, id).await?.ok_or(ApiError::ClipNotFound)?;
    audit::commit(transaction, &owner.by, "clip.revoke", ("stream", stream), json!({ "id": id, "title": title }))
        .await?;
    streams.cache.recording_changed(&locked.facts()).await;
    Ok(HttpResponse::NoContent().finish())
}

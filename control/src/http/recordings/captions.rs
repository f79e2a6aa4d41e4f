//! `/v1/streams/{stream}/recordings/{recording}/captions/{language}`, and how edges read these captions.

use super::{DOWNLOAD_SECONDS, download_query, recording_in_path, redirect};
use crate::{
    config::Config,
    domain::captions::{self, JSON_BYTES_MAX},
    error::ApiError,
    http::{
        body::Json,
        caller::{Edge, Owner},
        public,
        upload::{self, Upload},
    },
    limits::{Limits, Sender},
    quotas::AccountQuotas,
    secrets::SharedSecrets,
    store::{
        cache::Cache,
        pg::{
            Pg, audit,
            recordings::{self, captions as store},
        },
    },
    streams::Streams,
};
use actix_web::{
    HttpRequest, HttpResponse,
    web::{self, Data},
};
use cluster::Invalid;
use proto::{
    CaptionLanguage,
    access::Relation,
    api::{RecordingState, UploadedCaptions},
    internal::{CaptionUploads, CaptionsRequest},
};
use serde_json::json;

fn language_in_path(req: &HttpRequest) -> Result<CaptionLanguage, Invalid> {
    let invalid = Invalid { field: "language", rule: "must be a language tag, such as en or pt-BR" };
    CaptionLanguage::parse(req.match_info().query("language")).ok_or(invalid)
}

/// Download a recording's captions
///
/// Redirects to a `WebVTT` file with the times of the untrimmed recording.
#[utoipa::path(get, path = "/v1/streams/{stream}/recordings/{recording}/captions/{language}", tag = "recordings", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id"), ("recording" = String, Path, description = "Recording id"),
        ("language" = String, Path, description = "A BCP 47 tag, or `und`")),
    responses((status = 302), (status = 404, description = "stream-not-found, recording-not-found"), (status = 422, description = "invalid-value")))]
pub async fn download_captions(
    owner: Owner,
    req: HttpRequest,
    pg: Data<Pg>,
    secrets: Data<SharedSecrets>,
    config: Data<Config>,
) -> Result<HttpResponse, ApiError> {
    let stream = &owner.stream.details.id;
    let id = recording_in_path(&req)?;
    let language = language_in_path(&req)?;
    recordings::get(&**pg, stream, Relation::Manager, id).await?.ok_or(ApiError::RecordingNotFound)?;
    let query = download_query(&owner, id, DOWNLOAD_SECONDS, &pg, &secrets).await?;
    let base = public::bases(&req, &config).hls;
    Ok(redirect(format!("{base}/live/{stream}/{id}/captions.vtt?language={language}&{query}")))
}

/// Upload a recording's captions
///
/// A `WebVTT` or `SubRip` file of up to 2 MiB replaces the captions of this language. If it is invalid, the error names the line, and nothing changes.
#[utoipa::path(put, path = "/v1/streams/{stream}/recordings/{recording}/captions/{language}", tag = "recordings", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id"), ("recording" = String, Path, description = "Recording id"),
        ("language" = String, Path, description = "A BCP 47 tag, or `und`")),
    request_body(content = String, content_type = "text/plain"),
    responses((status = 200, body = UploadedCaptions), (status = 400, description = "bad-request"),
        (status = 404, description = "stream-not-found, recording-not-found"), (status = 409, description = "quota-exceeded"),
        (status = 422, description = "invalid-value")))]
pub async fn upload_captions(
    owner: Owner,
    req: HttpRequest,
    upload: Upload,
    pg: Data<Pg>,
    streams: Data<Streams>,
    quotas: Data<AccountQuotas>,
    cache: Data<Cache>,
) -> Result<web::Json<UploadedCaptions>, ApiError> {
    let language = language_in_path(&req)?;
    let recording =
        recordings::get(&**pg, &owner.stream.details.id, Relation::Manager, recording_in_path(&req)?).await?;
    let recording = recording.ok_or(ApiError::RecordingNotFound)?;
    let end_ms = (recording.state == RecordingState::Ready).then_some(recording.duration_ms);
    let parse = move |bytes: Vec<u8>| convert(&bytes, language, end_ms);
    let file = upload.file(owner.by.user, captions::BYTES_MAX, parse).await?;
    let change = Change::Save { json: &file.value.json, quotas: &quotas };
    replace(&owner, &req, change, &streams, &cache).await?;
    Ok(web::Json(UploadedCaptions { language: language.to_string(), captions: file.value.count }))
}

/// A file's captions as they are stored.
struct Converted {
    count: u64,
    json: String,
}

/// `end_ms` is the length of the recording, once it is known.
fn convert(bytes: &[u8], language: CaptionLanguage, end_ms: Option<u64>) -> Result<Converted, ApiError> {
    let invalid = |detail| ApiError::BadRequest { field: Some("file".into()), detail };
    let parsed = captions::parse(bytes, language).map_err(|error| invalid(error.to_string()))?;
    // Video editors often start their timecode at one hour.
    if let Some((first, end_ms)) = parsed.first().zip(end_ms)
        && first.start_ms >= end_ms
    {
        let start = first.start_ms / 1_000;
        let end = end_ms / 1_000;
        return Err(invalid(format!("the first caption starts at {start} s, but the recording ends at {end} s")));
    }
    let json = serde_json::to_string(&parsed).map_err(ApiError::internal)?;
    if json.len() > JSON_BYTES_MAX {
        return Err(invalid("the file has too much text".to_owned()));
    }
    Ok(Converted { count: parsed.len() as u64, json })
}

/// Delete a recording's uploaded captions
///
/// Those that were recorded in this language are shown again.
#[utoipa::path(delete, path = "/v1/streams/{stream}/recordings/{recording}/captions/{language}", tag = "recordings", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id"), ("recording" = String, Path, description = "Recording id"),
        ("language" = String, Path, description = "A BCP 47 tag, or `und`")),
    responses((status = 204), (status = 404, description = "stream-not-found, recording-not-found"), (status = 422, description = "invalid-value")))]
pub async fn delete_captions(
    owner: Owner,
    req: HttpRequest,
    streams: Data<Streams>,
    cache: Data<Cache>,
) -> Result<HttpResponse, ApiError> {
    replace(&owner, &req, Change::Delete, &streams, &cache).await.map(|()| HttpResponse::NoContent().finish())
}

enum Change<'a> {
    Save { json: &'a str, quotas: &'a AccountQuotas },
    Delete,
}

async fn replace(
    owner: &Owner,
    req: &HttpRequest,
    change: Change<'_>,
    streams: &Streams,
    cache: &Cache,
) -> Result<(), ApiError> {
    let id = recording_in_path(req)?;
    let language = language_in_path(req)?.to_string();
    let (transaction, stream) = streams.lock(&owner.stream.details.id, &owner.by).await?;
    let title = store::revise(&transaction, &stream.details.id, id).await?.ok_or(ApiError::RecordingNotFound)?;
    let action = match change {
        Change::Save { json, quotas } => {
            let before = store::size(&transaction, id, &language).await?;
            if !store::save(&transaction, id, &language, json).await? {
                return Err(Invalid { field: "language", rule: "must be one of at most 32 per recording" }.into());
            }
            if store::size(&transaction, id, &language).await? > before {
                quotas.check_storage(&transaction, stream.details.owner).await?;
            }
            "recording.upload_captions"
        }
        Change::Delete => {
            store::delete(&transaction, id, &language).await?;
            "recording.delete_captions"
        }
    };
    let detail = json!({ "recording": id, "title": title, "language": language });
    audit::commit(transaction, &owner.by, action, ("stream", &stream.details.id), detail).await?;
    cache.recording_changed(&stream.facts()).await;
    Ok(())
}

/// `POST /internal/v1/recordings:captions`. The response is [`CaptionUploads`].
pub async fn read_captions(
    Edge { edge }: Edge,
    body: Json<CaptionsRequest>,
    pg: Data<Pg>,
    limits: Data<Limits>,
) -> Result<HttpResponse, ApiError> {
    // Playlists need only the languages, and must not wait behind large files.
    if body.value.language.is_none() {
        let languages = store::get(&**pg, &body.value).await?.languages;
        return Ok(HttpResponse::Ok().json(CaptionUploads { languages, captions: Vec::new() }));
    }
    let sender = Sender::Read(edge);
    let memory = limits.reserve(&sender, JSON_BYTES_MAX).await?;
    let _turn = limits.turn(&sender).await?;
    let store::Stored { languages, json } = store::get(&**pg, &body.value).await?;
    // PostgreSQL adds spaces, with which the response could exceed what edges read.
    let compact = move || serde_json::to_vec(&CaptionUploads { languages, captions: serde_json::from_str(&json)? });
    let json = web::block(compact).await.map_err(ApiError::internal)?.map_err(ApiError::internal)?;
    Ok(upload::respond(json, memory))
}

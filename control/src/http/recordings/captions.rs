//! `/v1/streams/{stream}/recordings/{recording}/captions/{language}`.

use super::{DOWNLOAD_SECONDS, download_query, recording_in_path, redirect};
use crate::{
    config::Config,
    domain::captions,
    error::ApiError,
    http::{body, caller::Owner, public},
    secrets::SharedSecrets,
    store::{
        cache::Cache,
        pg::{
            Pg, audit,
            recordings::{self, captions as store},
        },
    },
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
};
use serde_json::{Value, json};

/// Edges read no response of over 4 MiB.
const JSON_BYTES_MAX: usize = 4_000_000;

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
    let (stream, id, language) = (&owner.stream.0.id, recording_in_path(&req)?, language_in_path(&req)?);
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
        (status = 404, description = "stream-not-found, recording-not-found"), (status = 422, description = "invalid-value")))]
pub async fn upload_captions(
    owner: Owner,
    req: HttpRequest,
    payload: web::Payload,
    pg: Data<Pg>,
    cache: Data<Cache>,
) -> Result<web::Json<UploadedCaptions>, ApiError> {
    let (language, bytes) = (language_in_path(&req)?, body::read(payload, captions::BYTES_MAX).await?);
    let recording = recordings::get(&**pg, &owner.stream.0.id, Relation::Manager, recording_in_path(&req)?).await?;
    let end_ms = recording.filter(|it| it.state == RecordingState::Ready).map(|it| it.duration_ms);
    let read = move || {
        let parsed = captions::parse(&bytes, language).map_err(|error| error.to_string())?;
        // Video editors often start their timecode at one hour.
        if let Some((first, end_ms)) = parsed.first().zip(end_ms)
            && first.start_ms >= end_ms
        {
            let (start, end) = (first.start_ms / 1_000, end_ms / 1_000);
            return Err(format!("the first caption starts at {start} s, but the recording ends at {end} s"));
        }
        let value = Some(json!(parsed)).filter(|value| value.to_string().len() <= JSON_BYTES_MAX);
        Ok((parsed.len() as u64, value.ok_or("the file has too much text")?))
    };
    let read = web::block(read).await.map_err(ApiError::internal)?;
    let (captions, value) = read.map_err(|detail| ApiError::BadRequest { field: Some("file".into()), detail })?;
    replace(&owner, &req, Some(&value), &pg, &cache).await?;
    Ok(web::Json(UploadedCaptions { language: language.to_string(), captions }))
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
    pg: Data<Pg>,
    cache: Data<Cache>,
) -> Result<HttpResponse, ApiError> {
    replace(&owner, &req, None, &pg, &cache).await.map(|()| HttpResponse::NoContent().finish())
}

async fn replace(
    owner: &Owner,
    req: &HttpRequest,
    captions: Option<&Value>,
    pg: &Pg,
    cache: &Cache,
) -> Result<(), ApiError> {
    let (stream, id, language) = (&owner.stream.0.id, recording_in_path(req)?, language_in_path(req)?.to_string());
    let transaction = pg.begin().await?;
    let title = store::revise(&transaction, stream, id).await?.ok_or(ApiError::RecordingNotFound)?;
    match captions {
        Some(captions) if store::save(&transaction, id, &language, captions).await? => {}
        Some(_) => return Err(Invalid { field: "language", rule: "must be one of at most 32 per recording" }.into()),
        None => store::delete(&transaction, id, &language).await?,
    }
    let action = if captions.is_some() { "recording.upload_captions" } else { "recording.delete_captions" };
    let detail = json!({ "recording": id, "title": title, "language": language });
    audit::commit(transaction, &owner.by, action, ("stream", stream), detail).await?;
    cache.recording_changed(&owner.stream.facts()).await;
    Ok(())
}

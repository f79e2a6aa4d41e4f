//! Serves all captions of a recording in one language, as JSON or as subtitles.

use super::{Content, HttpResult, admit};
use crate::{
    error::ApiError,
    http::{Services, file, request},
    protocols::hls,
    recordings::Transcript,
};
use actix_web::{HttpRequest, HttpResponse, http::header, web};
use bytes::Bytes;
use media::hls::webvtt;
use proto::CaptionLanguage;

pub(super) fn language(req: &HttpRequest) -> Result<Option<CaptionLanguage>, ApiError> {
    let invalid = || ApiError::BadRequest("`language` must be a language tag, such as en or pt-BR".into());
    request::value(req.query_string(), "language")
        .map(|tag| CaptionLanguage::parse(&tag).ok_or_else(invalid))
        .transpose()
}

/// An upload can replace captions at any time, so caches must ask again.
pub(super) fn respond(req: &HttpRequest, body: Bytes, content_type: &'static str) -> HttpResponse {
    let etag = hls::etag(&body);
    file::answer(req, body, &etag, content_type, "private, no-cache".into()).0
}

pub(super) fn respond_json(req: &HttpRequest, transcript: &Transcript) -> HttpResult {
    Ok(respond(req, serde_json::to_vec(transcript).map_err(|_| ApiError::Internal)?.into(), "application/json"))
}

/// `{recording}/captions.json?language={tag}`.
pub(crate) async fn json(req: HttpRequest, services: web::Data<Services>) -> HttpResult {
    let language = language(&req)?;
    let (recordings, playable) = admit(&req, &services, Content::Description).await?;
    respond_json(&req, &Box::pin(recordings.transcript(&playable, language)).await?)
}

/// `{recording}/captions.vtt?language={tag}`.
pub(crate) async fn download(req: HttpRequest, services: web::Data<Services>) -> HttpResult {
    let language = language(&req)?;
    let (recordings, playable) = admit(&req, &services, Content::Description).await?;
    let Transcript { language, captions, .. } = Box::pin(recordings.transcript(&playable, language)).await?;
    let name = format!("{}-{}.{}.vtt", playable.stream, playable.id, language.as_deref().unwrap_or("und"));
    Ok(HttpResponse::Ok()
        .content_type(webvtt::CONTENT_TYPE)
        .insert_header((header::CACHE_CONTROL, "no-store"))
        .insert_header((header::CONTENT_DISPOSITION, format!("attachment; filename=\"{name}\"")))
        .body(webvtt::file(captions.into_iter().map(|line| line.caption))))
}

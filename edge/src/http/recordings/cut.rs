//! Shows a manager which part of a recording viewers would get, before it is published.

use super::{Content, HttpResult, admit, clip};
use crate::{http::Services, recordings::Preview};
use actix_web::{HttpRequest, HttpResponse, http::header, web};
use proto::api::Trim;

pub(super) fn respond(preview: &Preview) -> HttpResponse {
    HttpResponse::Ok().insert_header((header::CACHE_CONTROL, "no-store")).json(preview)
}

/// `{recording}/cut.json?from={seconds}&to={seconds}`.
pub(crate) async fn json(req: HttpRequest, services: web::Data<Services>) -> HttpResult {
    let clip = clip(&req)?;
    let (recordings, playable) = admit(&req, &services, Content::Description).await?;
    let trim = Trim { from_ms: clip.from_ms, to_ms: clip.to_ms };
    Ok(respond(&Box::pin(recordings.preview(&playable, trim)).await?))
}

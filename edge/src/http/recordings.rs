//! Recordings under `/live/{stream}/`: playlist, segments, pictures, and all of it as one MP4.

use super::{Services, file, media, request};
use crate::{error::ApiError, recordings::Recordings};
use actix_web::{
    HttpRequest, HttpResponse,
    http::{Method, header},
    web,
};
use proto::{RecordingId, StreamId, wire::m3u8::SegmentKind};
use std::sync::Arc;

type HttpResult = Result<HttpResponse, ApiError>;

/// As for live segments. It bounds how long a CDN serves a recording that was made private or deleted.
const CACHE_LIFETIME: &str = "max-age=3600, immutable";

/// A recording that the client may play.
struct Admitted {
    recordings: Arc<Recordings>,
    stream: StreamId,
    id: RecordingId,
    /// Lets it have the files of a private stream.
    value: Option<String>,
}

/// Admits the client to the recording in the path. An edge without a store has none.
async fn admit(req: &HttpRequest, services: &Services) -> Result<Admitted, ApiError> {
    let recordings = services.recordings.clone().ok_or(ApiError::RecordingNotFound)?;
    let part = |name| req.match_info().query(name);
    let stream = StreamId::parse(part("stream")).map_err(|_| ApiError::RecordingNotFound)?;
    let id = RecordingId::parse(part("recording")).map_err(|_| ApiError::RecordingNotFound)?;
    let value = services
        .hls
        .authorize_recording(&stream, id, &media::ask(req, services)?, req.method() == Method::HEAD)
        .await?;
    Ok(Admitted { recordings, stream, id, value })
}

impl Admitted {
    fn cache(&self) -> String {
        let scope = if self.value.is_some() { "private" } else { "public" };
        format!("{scope}, {CACHE_LIFETIME}")
    }
}

/// `{recording}.m3u8`, which grows while the stream is recorded.
pub(super) async fn playlist(req: HttpRequest, services: web::Data<Services>) -> HttpResult {
    let Admitted { recordings, stream, id, value } = admit(&req, &services).await?;
    let text = recordings.playlist(&stream, id, value.as_deref()).await?;
    let mut answer = HttpResponse::Ok();
    answer.insert_header((header::CONTENT_TYPE, media::PLAYLIST)).insert_header((header::CACHE_CONTROL, "no-store"));
    Ok(answer.body(text))
}

/// `{recording}/{segment}.ts`.
pub(super) async fn segment(req: HttpRequest, services: web::Data<Services>) -> HttpResult {
    let admitted = admit(&req, &services).await?;
    let name = request::last(&req);
    let body = admitted.recordings.segment(&admitted.stream, admitted.id, name).await?;
    let etag = format!("\"{}-{name}\"", admitted.id);
    Ok(file::answer(&req, body, &etag, SegmentKind::Ts.content_type(), admitted.cache()).0)
}

/// `{recording}.jpg?at={seconds}`: a picture of that second, or of the first.
pub(super) async fn picture(req: HttpRequest, services: web::Data<Services>) -> HttpResult {
    let admitted = admit(&req, &services).await?;
    let at = request::value(req.query_string(), "at").map_or(Ok(0), |text| text.parse::<u32>());
    let at = at.map_err(|_| ApiError::BadRequest("`at` must be a whole number of seconds, such as 90".to_owned()))?;
    let picture = admitted.recordings.picture(&admitted.stream, admitted.id, at.into()).await?;
    Ok(file::answer(&req, picture.body.clone(), &picture.etag, "image/jpeg", admitted.cache()).0)
}

/// `{recording}.mp4`: a download of what there is now.
pub(super) async fn mp4(req: HttpRequest, services: web::Data<Services>) -> HttpResult {
    let Admitted { recordings, stream, id, .. } = admit(&req, &services).await?;
    let mut answer = HttpResponse::Ok();
    answer.insert_header((header::CONTENT_TYPE, "video/mp4")).insert_header((header::CACHE_CONTROL, "no-store"));
    answer.insert_header((header::CONTENT_DISPOSITION, format!("attachment; filename=\"{stream}-{id}.mp4\"")));
    if req.method() == Method::HEAD {
        recordings.playlist(&stream, id, None).await?;
        return Ok(answer.no_chunking(0).finish());
    }
    Ok(answer.streaming(recordings.mp4(&stream, id, request::client(&req, &services)?).await?))
}

//! Routes the files of live streams by their suffix.
//!
//! They make up most requests, so they bypass the router's patterns, which are regular expressions.

use super::{FOLDERS, Services, file::Refused, hls, media};
use crate::error::ApiError;
use actix_web::{
    Either, HttpRequest, HttpResponse,
    http::{Method, header},
    web,
};

pub(super) const ALLOW: &str = "GET, HEAD, OPTIONS";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum File {
    Playlist,
    Segment,
    Push,
    Flv,
    Thumbnail,
}

impl File {
    pub(super) fn at(path: &str) -> Option<Self> {
        let (_, name) = path.rsplit_once('/').filter(|(folder, _)| FOLDERS.contains(folder))?;
        match name.rsplit_once('.').filter(|(stem, _)| !stem.is_empty())?.1 {
            "m3u8" => Some(Self::Playlist),
            "ts" | "m4s" | "mp4" | "vtt" => Some(Self::Segment),
            proto::wire::hls_push::EXTENSION => Some(Self::Push),
            "flv" => Some(Self::Flv),
            "jpg" => Some(Self::Thumbnail),
            _ => None,
        }
    }

    /// Its name in metrics and logs.
    pub(super) const fn route(self) -> &'static str {
        match self {
            Self::Playlist => "hls-playlist",
            Self::Segment => "hls-segment",
            Self::Push => "hls-push",
            Self::Flv => "http-flv",
            Self::Thumbnail => "thumbnail",
        }
    }
}

pub(super) async fn serve(
    req: HttpRequest,
    services: web::Data<Services>,
) -> Either<Result<HttpResponse, Refused>, Result<HttpResponse, ApiError>> {
    let Some(file) = File::at(req.path()) else { return Either::Right(Err(ApiError::RouteNotFound)) };
    match *req.method() {
        Method::GET | Method::HEAD => Either::Left(match file {
            File::Playlist => hls::playlist(req, services).await,
            File::Segment => hls::segment(req, services).await,
            File::Push => Box::pin(hls::push::serve(req, services)).await,
            File::Flv => Box::pin(media::flv(req, services)).await,
            File::Thumbnail => Box::pin(media::thumbnail(req, services)).await,
        }),
        Method::OPTIONS => Either::Right(Ok(HttpResponse::Ok().insert_header((header::ALLOW, ALLOW)).finish())),
        _ => Either::Right(Err(ApiError::MethodNotAllowed { allow: ALLOW })),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_directly_in_a_media_folder_are_files() {
        for (path, route) in [
            ("/hls/cam.480p.fmp4.m3u8", Some("hls-playlist")),
            ("/live/cam.7.mp4", Some("hls-segment")),
            ("/live/cam.fmp4.push", Some("hls-push")),
            ("/live/cam.flv", Some("http-flv")),
            ("/live/cam/7.mp4", None),
            ("/live/.m3u8", None),
            ("/live/cam.txt", None),
            ("/cam.jpg", None),
        ] {
            assert_eq!(File::at(path).map(File::route), route, "{path}");
        }
    }
}

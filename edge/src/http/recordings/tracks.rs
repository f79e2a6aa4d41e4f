//! Reads the `format`, `video`, `audio` and `captions` parameters of recordings' playlists, and writes them into the URIs of variants.

use crate::{
    error::ApiError,
    http::{hls, request},
    recordings::TrackRequest,
};
use actix_web::HttpRequest;
use media::hls::Variant;
use proto::viewer;
use url::form_urlencoded::{Serializer, parse};

const TRACKS: &str = "tracks";

pub(super) fn track_request(req: &HttpRequest) -> Result<TrackRequest, ApiError> {
    let tracks = request::value(req.query_string(), TRACKS).map(|label| match Variant::split(&format!("{label}.")) {
        (Variant { rendition: None, tracks }, "") => Ok(tracks),
        _ => Err(ApiError::BadRequest("`tracks` must be as in the multivariant playlist".into())),
    });
    Ok(TrackRequest { format: hls::format(req)?, tracks: tracks.transpose()? })
}

/// The request's own URI, for the media playlist of a variant. A viewer `value` replaces the token, which may be single-use.
pub(super) fn media_uri(req: &HttpRequest, value: Option<&str>, Variant { tracks, .. }: Variant) -> String {
    let is_replaced = |name: &str| {
        matches!(name, "audio" | "captions" | TRACKS) || (value.is_some() && matches!(name, "token" | viewer::PARAM))
    };
    let mut query = Serializer::new(String::new());
    query.extend_pairs(parse(req.query_string().as_bytes()).filter(|(name, _)| !is_replaced(name)));
    query.extend_pairs(value.map(|value| (viewer::PARAM, value)));
    let prefix = Variant { rendition: None, tracks }.to_string();
    query.extend_pairs([prefix.strip_suffix('.').map_or(("audio", "0"), |label| (TRACKS, label))]);
    format!("{}?{}", request::last(req), query.finish())
}

//! Serves a recording with a choice of its audio tracks, and as H.264.

use super::{
    Playable, Range, Recordings,
    name::FileName,
    reader::{DAMAGED, Reader},
    segments::Segments,
};
use crate::{error::ApiError, hls::Format};
use bytes::Bytes;
use media::{
    format::cmaf::{Init, Selection},
    hls::{AudioRequest, Container, Presentation, Variant},
};
use proto::api::VideoMode;

/// How many init sections are read to find a recording's tracks.
const INSPECTED_INITS_MAX: usize = 32;

/// What a request for a playlist says about its tracks.
#[derive(Debug, Clone, Copy)]
pub(crate) struct TrackRequest {
    pub(crate) format: Format,
    /// Present in the URIs of a multivariant playlist.
    pub(crate) tracks: Option<Selection>,
}

pub(crate) enum Offer {
    Multivariant(String),
    Media(Variant, Container),
}

impl Recordings {
    pub(crate) async fn offer(
        &self,
        of: &Playable,
        request: TrackRequest,
        uri: impl Fn(Variant) -> String,
    ) -> Result<Offer, ApiError> {
        let reader = self.reader(&of.stream, of.id);
        offer(&reader, &self.lists.get(&reader.folder, of.trim).await?.segments, request, uri).await
    }

    /// A segment or init section of a variant.
    pub(crate) async fn variant_file(&self, of: &Playable, variant: Variant, file: &str) -> Result<Bytes, ApiError> {
        let (reader, file) = (self.reader(&of.stream, of.id), FileName::parse(file).ok_or(ApiError::SegmentNotFound)?);
        let checksum = match file {
            FileName::Init(checksum) => Some(checksum),
            FileName::Segment(name) | FileName::MpegTs(name) => name.init(),
        };
        let Some(checksum) = checksum.filter(|_| variant != Variant::ORIGINAL) else { return reader.file(file).await };
        let (init, tracks) = (reader.init(checksum).await?, variant.tracks);
        let stored = |name| reader.file(FileName::Segment(name));
        let body = match file {
            _ if tracks.is_empty(&init) => return Err(ApiError::SegmentNotFound),
            FileName::MpegTs(name) if variant.is_copy() => {
                return Box::pin(self.as_h264(of, &init, name, tracks)).await;
            }
            _ if variant.rendition.is_some() => return Err(ApiError::SegmentNotFound),
            FileName::Init(_) => tracks.init(&init).map(|init| init.data),
            FileName::Segment(name) => tracks.fmp4(&init, &stored(name).await?),
            FileName::MpegTs(_) if !tracks.fits_mpegts(&init) => return Err(ApiError::SegmentNotFound),
            FileName::MpegTs(name) => tracks.mpegts(&init, &stored(name).await?),
        };
        body.map_err(|_| DAMAGED)
    }
}

impl Range {
    pub(crate) async fn offer(
        &self,
        request: TrackRequest,
        uri: impl Fn(Variant) -> String,
    ) -> Result<Offer, ApiError> {
        offer(&self.reader, &self.listing.segments, request, uri).await
    }
}

async fn offer(
    reader: &Reader,
    segments: &Segments,
    request: TrackRequest,
    uri: impl Fn(Variant) -> String,
) -> Result<Offer, ApiError> {
    let (inits, TrackRequest { format, tracks }) = (read_inits(reader, segments).await?, request);
    let (presentation, (container, converts)) = (Presentation::new(&inits), container(segments, &inits, format)?);
    // A playlist must keep its kind and its URIs when a language is added later.
    let starts_with_several = inits.first().is_some_and(|init| !init.further_audio.is_empty());
    let is_multivariant =
        format.audio.map_or(starts_with_several && tracks.is_none(), |audio| audio == AudioRequest::All);
    let is_needed =
        |selected: &Selection| starts_with_several || is_multivariant || matches!(selected, Selection::Muxed(1..));
    let tracks = tracks.or(Some(presentation.select(format.audio)).filter(is_needed)).unwrap_or_default();
    let rendition = Variant::COPY.rendition.filter(|_| converts && !matches!(tracks, Selection::Audio(_)));
    let variant = Variant { rendition, tracks };
    if !is_multivariant {
        return Ok(Offer::Media(variant, container));
    }
    // There is one variant, so an estimate is enough.
    let first = segments.all().next().ok_or(ApiError::RecordingNotFound)?;
    let bitrate = reader.file(FileName::Segment(first.name)).await?.len() as u64 * 8_000 / first.duration_ms.max(1);
    let (group, attributes) = (presentation.audio_group(tracks, &uri), presentation.attributes(variant));
    Ok(Offer::Multivariant(format!(
        "#EXTM3U\n{group}#EXT-X-STREAM-INF:BANDWIDTH={bitrate},AVERAGE-BANDWIDTH={bitrate}{attributes}\n{}\n",
        uri(variant)
    )))
}

/// Also returns whether the video is converted. That takes MPEG-TS, because no init section could describe segments that are yet to be encoded.
fn container(segments: &Segments, inits: &[Init], format: Format) -> Result<(Container, bool), ApiError> {
    let (needs_copy, fits) = (inits.iter().any(Init::needs_copy), inits.iter().all(Init::fits_mpegts));
    Ok(match (format.video, format.requested) {
        (Some(VideoMode::H264), Some(Container::Fmp4)) if needs_copy => {
            return Err(ApiError::BadRequest("a converted recording is MPEG-TS; leave out format=fmp4".into()));
        }
        (Some(VideoMode::H264), None | Some(Container::Ts)) => (Container::Ts, true),
        (None, Some(Container::Ts)) => (Container::Ts, needs_copy),
        (Some(VideoMode::Original), Some(Container::Ts)) if !fits => return Err(Format::unfit_for_mpegts()),
        (video, None) if !fits || (needs_copy && video.is_some()) => (Container::Fmp4, false),
        (_, requested) => (segments.container(requested.or(format.preferred)), false),
    })
}

/// In order of their first use. One that is missing or damaged fails only its own segments.
async fn read_inits(reader: &Reader, segments: &Segments) -> Result<Vec<Init>, ApiError> {
    let (mut checksums, mut inits) = (Vec::new(), Vec::new());
    for checksum in segments.all().filter_map(|entry| entry.name.init()) {
        if checksums.len() < INSPECTED_INITS_MAX && !checksums.contains(&checksum) {
            checksums.push(checksum);
            match reader.init(checksum).await {
                Err(ApiError::SegmentNotFound | ApiError::DownloadFailed { .. }) => {}
                init => inits.push(init?),
            }
        }
    }
    Ok(inits)
}

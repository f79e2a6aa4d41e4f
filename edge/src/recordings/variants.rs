//! Serves a recording with a choice of its audio tracks, and as H.264.
//!
//! A request for a playlist leads to an [`Offer`]: a multivariant playlist if it lists audio tracks or subtitles, and
//! otherwise one variant in one container. The files of a variant are made from the stored segments on request.

use super::{
    Playable, Range, Recordings,
    name::FileName,
    padding::adds_track,
    reader::{DAMAGED, RecordingReader},
    segments::Segments,
    store::Listing,
};
use crate::{error::ApiError, protocols::hls::Format};
use bytes::Bytes;
use futures_util::future::{try_join, try_join_all};
use media::{
    format::cmaf::{self, Init, Selection},
    hls::{AudioRequest, CaptionRequest, Container, Presentation, Variant, frame_rate},
};
use proto::{CaptionLanguage, api::VideoMode};

/// How many init sections are read to find a recording's tracks.
pub(super) const INSPECTED_INITS_MAX: usize = 32;
const MEASURED_SEGMENTS_MAX: usize = 16;
const PEAK_DURATION_MIN_MS: u64 = 1_000;
/// Players of a growing recording reload its URL, and must get a media playlist there until they have seen its end.
const LAST_RELOAD_TIMEOUT_MS: u64 = 10_000;

/// What a request for a playlist says about its tracks.
#[derive(Debug, Clone, Copy)]
pub(crate) struct TrackRequest {
    pub(crate) format: Format,
    /// Present in the URIs of a multivariant playlist.
    pub(crate) tracks: Option<Selection>,
}

pub(crate) enum Offer {
    Multivariant(String),
    Media { variant: Variant, container: Container, is_padded: bool },
}

impl Recordings {
    pub(crate) async fn offer(
        &self,
        of: &Playable,
        mut request: TrackRequest,
        uri: impl Fn(Variant) -> String,
    ) -> Result<Offer, ApiError> {
        let (reader, listing) = self.open(of).await?;
        let languages = self.listed_languages(&listing, &[of], &request).await?;
        if request.format.captions.is_none()
            && request.format.audio.is_none()
            && listing.is_complete()
            && languages.as_ref().is_some_and(|known| !known.is_empty())
            && reader.folder.completed_ms().await?.is_some_and(|ms| ms + LAST_RELOAD_TIMEOUT_MS < kit::clock::unix_ms())
        {
            request.format.captions = Some(CaptionRequest::ALL);
        }
        offer(&reader, &listing.segments, request, languages, uri).await
    }

    pub(crate) async fn range_offer(
        &self,
        range: &Range,
        request: TrackRequest,
        uri: impl Fn(Variant) -> String,
    ) -> Result<Offer, ApiError> {
        let recordings = Vec::from_iter(range.recordings.iter().map(|(_, of)| of));
        let languages = self.listed_languages(&range.listing, &recordings, &request).await?;
        offer(&range.reader, &range.listing.segments, request, languages, uri).await
    }

    async fn listed_languages(
        &self,
        listing: &Listing,
        recordings: &[&Playable],
        request: &TrackRequest,
    ) -> Result<Option<Vec<CaptionLanguage>>, ApiError> {
        if !request.may_list_captions(&listing.segments) {
            return Ok(None);
        }
        Ok(Some(self.languages(listing, recordings).await?.into_iter().map(|(language, _)| language).collect()))
    }

    /// A segment or init section of a variant.
    pub(crate) async fn variant_file(&self, of: &Playable, variant: Variant, file: &str) -> Result<Bytes, ApiError> {
        let file = FileName::parse(file).ok_or(ApiError::SegmentNotFound)?;
        let reader = self.reader_of(of).await?;
        let checksum = match file {
            FileName::Init(checksum) => Some(checksum),
            FileName::Segment(name) | FileName::MpegTs(name) => name.init(),
        };
        let Some(checksum) = checksum.filter(|_| variant != Variant::ORIGINAL) else { return reader.file(file).await };
        let init = reader.init(checksum).await?;
        let tracks = variant.tracks;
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

impl TrackRequest {
    /// Whether the response can be a multivariant playlist with subtitles. The segments of 0.1 have no known timestamps.
    fn may_list_captions(&self, segments: &Segments) -> bool {
        let Self { format, tracks } = self;
        tracks.is_none()
            && format.caption_request() != CaptionRequest::default()
            && (format.captions.is_some() || matches!(format.audio, None | Some(AudioRequest::All)))
            && segments.all().all(|entry| entry.details.is_some())
    }
}

/// `languages` are those of the captions, if any may be listed.
async fn offer(
    reader: &RecordingReader,
    segments: &Segments,
    request: TrackRequest,
    languages: Option<Vec<CaptionLanguage>>,
    uri: impl Fn(Variant) -> String,
) -> Result<Offer, ApiError> {
    let TrackRequest { format, tracks } = request;
    if let Some(tracks @ Selection::Captions(_)) = tracks {
        return Ok(Offer::Media {
            variant: Variant { rendition: None, tracks },
            container: Container::Ts,
            is_padded: false,
        });
    }
    let inits = read_inits(reader, segments).await?;
    let presentation = Presentation::new(&inits);
    let (container, converts) = container(segments, &inits, format)?;
    let has_late_track = inits.first().is_some_and(|first| inits.iter().any(|later| adds_track(first, later)));
    let is_padded = has_late_track && format.preferred.is_some() && tracks != Some(Selection::Stored);
    // A playlist must keep its kind and its URIs when a language is added later.
    let starts_with_several = inits.first().is_some_and(|init| !init.further_audio.is_empty());
    let lists_audio = match format.audio {
        Some(audio) => audio == AudioRequest::All,
        None => starts_with_several && tracks.is_none(),
    };
    let selected = presentation.select(format.audio);
    let tracks = match tracks {
        Some(tracks) => tracks,
        None if starts_with_several || lists_audio || matches!(selected, Selection::Muxed(1..)) => selected,
        None => Selection::Stored,
    };
    let rendition = if converts && tracks.has_video() { Variant::COPY.rendition } else { None };
    let variant = Variant { rendition, tracks };
    if !lists_audio && (languages.is_none() || format.captions.is_none()) {
        return Ok(Offer::Media { variant, container, is_padded });
    }
    let (peak, average) = Box::pin(bitrates(reader, segments)).await?;
    let audio = presentation.audio_group(tracks, &uri);
    let mut attributes = presentation.attributes(variant);
    // Apple's players need the frame rate only for HDR, and it costs a read of a segment.
    if presentation.hdr_range(variant).is_some()
        && let Some(rate) = Box::pin(read_frame_rate(reader, segments)).await?
    {
        attributes += &format!(",FRAME-RATE={rate:.3}");
    }
    let (text, subtitles) = languages.map(|known| format.caption_request().group(&known, &uri)).unwrap_or_default();
    Ok(Offer::Multivariant(format!(
        "#EXTM3U\n{audio}{text}#EXT-X-STREAM-INF:BANDWIDTH={peak},AVERAGE-BANDWIDTH={average}{attributes}{subtitles}\n{}\n",
        uri(variant)
    )))
}

/// That of the first segment with a keyframe. One that is missing or damaged does not fail the playlist.
async fn read_frame_rate(reader: &RecordingReader, segments: &Segments) -> Result<Option<f64>, ApiError> {
    let first = segments.all().find(|entry| entry.details.is_some_and(|details| details.keyframe_ms.is_some()));
    let Some(name) = first.map(|entry| entry.name.original()) else { return Ok(None) };
    let Some(checksum) = name.init() else { return Ok(None) };
    match try_join(reader.init(checksum), reader.original(name)).await {
        Ok((init, data)) => Ok(cmaf::samples(&init, &data).ok().and_then(|samples| frame_rate(&init, &samples))),
        Err(ApiError::SegmentNotFound | ApiError::DownloadFailed { .. }) => Ok(None),
        Err(error) => Err(error),
    }
}

/// The peak and the average of evenly spread segments. There is one variant, so an estimate is enough.
async fn bitrates(reader: &RecordingReader, segments: &Segments) -> Result<(u64, u64), ApiError> {
    // With a power of two, a growing recording keeps measuring the same segments.
    let step = segments.all().len().div_ceil(MEASURED_SEGMENTS_MAX).next_power_of_two();
    let measured = Vec::from_iter(segments.all().step_by(step));
    let sizes = try_join_all(measured.iter().map(|entry| reader.size(entry.name))).await?;
    let bitrate = |bytes: u64, ms: u64| bytes * 8_000 / ms.max(PEAK_DURATION_MIN_MS);
    let average = bitrate(sizes.iter().sum(), measured.iter().map(|entry| entry.duration_ms).sum());
    let peak =
        sizes.iter().zip(measured).map(|(size, entry)| bitrate(*size, entry.duration_ms)).fold(average, u64::max);
    Ok((peak, average))
}

/// Chooses the container, and returns whether the video is converted.
///
/// Converted video takes MPEG-TS, because no init section could describe segments that are yet to be encoded.
fn container(segments: &Segments, inits: &[Init], format: Format) -> Result<(Container, bool), ApiError> {
    let needs_copy = inits.iter().any(Init::needs_copy);
    let fits = inits.iter().all(Init::fits_mpegts);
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

/// Reads the init sections in order of their first use. One that is missing or damaged fails only its own segments.
async fn read_inits(reader: &RecordingReader, segments: &Segments) -> Result<Vec<Init>, ApiError> {
    let mut checksums = Vec::new();
    let mut inits = Vec::new();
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

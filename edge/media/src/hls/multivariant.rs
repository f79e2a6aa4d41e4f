//! Writes a window's multivariant playlist, which lists the variants that a player can choose from.
//!
//! Their bitrates and frame rates are measured in the listed segments.

use super::{CaptionRequest, Container, Layout, Presentation, Segment, Variant, Window, layout::Unit};
use crate::{
    MediaTime, TrackKind,
    codec::{Codec, h264::length_prefixed, nal::Syntax},
    format::cmaf::{self, Init, Selection},
    time::ms,
};
use proto::api::{Rendition, VideoMode};

/// H.264 needs about this many times the bitrate of newer codecs. Players that decode both thus have no reason to start the copy.
const COPY_BITRATE_FACTOR: u64 = 2;
/// The peak bitrate is that of at least half a target duration (4.1).
const PEAK_DURATION_MIN: MediaTime = ms(1_000);
/// What MPEG-TS adds: a share for packet headers, and bits per second for tables, PES headers and stuffing.
const TS_OVERHEAD_PERCENT: u64 = 3;
const TS_OVERHEAD: u64 = 120_000;
/// CEA-608 does not name its language.
const CAPTIONS: &str = "#EXT-X-MEDIA:TYPE=CLOSED-CAPTIONS,GROUP-ID=\"cc\",NAME=\"CC1\",LANGUAGE=\"und\",INSTREAM-ID=\"CC1\",AUTOSELECT=YES\n";

/// What a multivariant playlist lists.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Choice {
    /// `None` lists both the original and the H.264 copy.
    pub video: Option<VideoMode>,
    /// The tracks of the variants, as [`Presentation`] selects them.
    pub tracks: Selection,
    pub captions: CaptionRequest,
}

impl Window {
    /// `uri` gives the URI of each media playlist.
    pub fn multivariant_playlist(&self, uri: impl Fn(Variant) -> String, layout: Layout, choice: Choice) -> String {
        let mut text = String::from("#EXTM3U\n");
        let has_captions = self.recent_video().is_some_and(|video| video.has_captions);
        if self.has_independent_segments(layout) {
            text += "#EXT-X-INDEPENDENT-SEGMENTS\n";
        }
        if has_captions {
            text += CAPTIONS;
        }
        text += &Presentation::new(self.init()).audio_group(choice.tracks, &uri);
        let (tags, subtitles) = choice.captions.group(&self.index.languages, &uri);
        text += &tags;
        let captions = if has_captions { ",CLOSED-CAPTIONS=\"cc\"" } else { "" };
        for rendition in self.offered(layout, choice.video) {
            let variant = Variant { rendition, tracks: choice.tracks };
            // The copy is described by its source, because it may not run yet.
            let window = match self.variant(variant) {
                Some(window) if !variant.is_copy() => window,
                Some(_) | None => self,
            };
            let attributes = window.attributes(layout, variant);
            text += &format!("#EXT-X-STREAM-INF:{attributes}{captions}{subtitles}\n{}\n", uri(variant));
        }
        text
    }

    /// Whether every listed segment of every variant can be decoded without the one before it.
    fn has_independent_segments(&self, layout: Layout) -> bool {
        // A single segment does not show where the next keyframe is.
        if self.listed_units(layout.grouping()).len() <= 1 {
            return false;
        }
        self.variants(layout).all(|(_, window)| {
            let units = window.listed_units(layout.grouping());
            units.iter().all(|unit| unit.first.segment.independent)
        })
    }

    /// The [`Variant::rendition`] of each variant in the multivariant playlist. There may be none for H.264 or MPEG-TS.
    pub fn offered(&self, layout: Layout, video: Option<VideoMode>) -> Vec<Option<Rendition>> {
        let wants_h264 = video == Some(VideoMode::H264);
        let is_ts = layout.container == Container::Ts;
        let needs_copy = self.init().is_some_and(Init::needs_copy) || (wants_h264 && !is_ts && self.lacks_idr());
        let has_copy = needs_copy && video != Some(VideoMode::Original) && self.copy_offer().is_some();
        let is_unfit = |init: &Init| (wants_h264 && init.needs_copy()) || (is_ts && !init.fits_mpegts());
        let fitting = self.variants(layout).filter(|(_, window)| !window.init().is_some_and(is_unfit));
        let mut offered: Vec<_> = fitting.map(|(name, _)| name).collect();
        offered.retain(|name| match name {
            None => !(wants_h264 && has_copy),
            Some(name) => *name != Rendition::Source,
        });
        if has_copy {
            offered.push(Variant::COPY.rendition);
        }
        offered.sort();
        offered
    }

    fn recent_video(&self) -> Option<VideoFacts> {
        let recent = self.listed().rev().take(2).map(|entry| &entry.segment);
        let longest = recent.max_by_key(|segment| segment.duration)?;
        inspect_video(longest)
    }

    /// Describes the newest format, with the bitrates of the listed segments. Players keep the peak, and a broadcast often starts with a still image,
    /// so that is at least what the encoder has announced.
    fn attributes(&self, layout: Layout, variant: Variant) -> String {
        let mut listed = self.listed_units(layout.grouping());
        listed.retain(|unit| unit.is_complete);
        let average = bitrate(&listed);
        let announced = u64::from(self.announced_kbps) * 1_000;
        let peak = peak_bitrate(&listed).max(average).max(announced);
        let peak = bandwidth(peak, layout.container, variant);
        let average = bandwidth(average, layout.container, variant);

        let mut presentation = Presentation::new(self.init());
        if variant.is_copy()
            && let Some(size) = self.copy_offer()
        {
            presentation.size = Some(size);
        }
        let tracks = presentation.attributes(variant);
        let mut attributes = format!("BANDWIDTH={peak},AVERAGE-BANDWIDTH={average}{tracks}");
        if let Some(VideoFacts { frame_rate, .. }) = self.recent_video() {
            attributes += &format!(",FRAME-RATE={frame_rate:.3}");
        }
        attributes
    }
}

fn duration(units: &[Unit<'_>]) -> MediaTime {
    units.iter().fold(MediaTime::ZERO, |sum, unit| sum + unit.duration())
}

/// In bits per second.
fn bitrate(units: &[Unit<'_>]) -> u64 {
    let bits: u64 = units.iter().map(|unit| unit.size() as u64 * 8).sum();
    let millis = duration(units).millis().max(1).cast_unsigned();
    (bits * 1_000).div_ceil(millis)
}

/// The highest bitrate of one segment or two adjacent ones that last at least [`PEAK_DURATION_MIN`]. Zero if none do.
fn peak_bitrate(units: &[Unit<'_>]) -> u64 {
    let spans = units.windows(1).chain(units.windows(2));
    spans.filter(|span| duration(span) >= PEAK_DURATION_MIN).map(bitrate).fold(0, u64::max)
}

/// The bits per second that a player of `variant` needs, if the stored segments have `bitrate`.
fn bandwidth(bitrate: u64, container: Container, variant: Variant) -> u64 {
    let overhead = match container {
        Container::Ts => bitrate * TS_OVERHEAD_PERCENT / 100 + TS_OVERHEAD,
        Container::Fmp4 => 0,
    };
    let factor = if variant.is_copy() { COPY_BITRATE_FACTOR } else { 1 };
    factor * (bitrate + overhead)
}

struct VideoFacts {
    frame_rate: f64,
    has_captions: bool,
}

fn inspect_video(segment: &Segment) -> Option<VideoFacts> {
    let track = segment.init.tracks.video.as_ref()?;
    let syntax = if track.format.codec == Codec::H264 { Syntax::H264 } else { Syntax::H265 };
    let mut samples = cmaf::samples(&segment.init, &segment.data).ok()?;
    samples.retain(|sample| sample.track == TrackKind::Video);
    let frames = samples.iter().filter_map(|sample| segment.data.get(sample.range.clone()));
    let has_captions = matches!(track.format.codec, Codec::H264 | Codec::Hevc)
        && frames.flat_map(|frame| length_prefixed(frame, 4)).any(|unit| syntax.has_captions(unit));
    Some(VideoFacts { frame_rate: frame_rate(&segment.init, &samples)?, has_captions })
}

/// The average frame rate of the video among a segment's samples.
pub fn frame_rate(init: &Init, samples: &[cmaf::SampleInfo]) -> Option<f64> {
    /// Timestamps can be a millisecond off in a segment of 2 s. Rates such as 29.97 are twice as far from a whole number.
    const ROUNDING_SHARE_MAX: f64 = 0.000_6;
    let timescale = f64::from(init.tracks.video.as_ref()?.timescale);
    let frames = || samples.iter().filter(|sample| sample.track == TrackKind::Video);
    let ticks: f64 = frames().map(|sample| f64::from(sample.duration)).sum();
    if ticks <= 0.0 {
        return None;
    }
    let measured = frames().count() as f64 * timescale / ticks;
    let whole = measured.round();
    Some(if (measured - whole).abs() <= whole * ROUNDING_SHARE_MAX { whole } else { measured })
}

//! Writes a window's multivariant playlist.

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
        let is_independent = |(_, window): (_, &Self)| {
            window.listed_units(layout.whole_gops).iter().all(|unit| unit.first.segment.independent)
        };
        // A single segment does not show where the next keyframe is.
        if self.listed_units(layout.whole_gops).len() > 1 && self.variants(layout).all(is_independent) {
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
            let window = self.variant(variant).filter(|_| !variant.is_copy()).unwrap_or(self);
            text += &format!(
                "#EXT-X-STREAM-INF:{}{captions}{subtitles}\n{}\n",
                window.attributes(layout, variant),
                uri(variant)
            );
        }
        text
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
        offered.retain(|name| name.map_or(!(wants_h264 && has_copy), |name| name != Rendition::Source));
        offered.extend(has_copy.then_some(Variant::COPY.rendition));
        offered.sort();
        offered
    }

    fn recent_video(&self) -> Option<VideoFacts> {
        inspect_video(self.listed().rev().take(2).map(|entry| &entry.segment).max_by_key(|segment| segment.duration)?)
    }

    /// Describes the newest format, with the bitrates of the listed segments. Players keep the peak, and a broadcast often starts with a still image,
    /// so that is at least what the encoder has announced.
    fn attributes(&self, layout: Layout, variant: Variant) -> String {
        let mut listed = self.listed_units(layout.whole_gops);
        listed.retain(|unit| unit.is_complete);
        let duration = |units: &[Unit<'_>]| units.iter().fold(MediaTime::ZERO, |sum, unit| sum + unit.duration());
        let bitrate = |units: &[Unit<'_>]| {
            let bits = units.iter().map(|unit| unit.size() as u64 * 8).sum::<u64>();
            (bits * 1_000).div_ceil(duration(units).millis().max(1).cast_unsigned())
        };
        let spans = listed.windows(1).chain(listed.windows(2)).filter(|span| duration(span) >= PEAK_DURATION_MIN);
        let peak = spans.map(bitrate).fold(bitrate(&listed).max(u64::from(self.announced_kbps) * 1_000), u64::max);
        let overhead =
            |rate| if layout.container == Container::Ts { rate * TS_OVERHEAD_PERCENT / 100 + TS_OVERHEAD } else { 0 };
        let factor = if variant.is_copy() { COPY_BITRATE_FACTOR } else { 1 };
        let [peak, average] = [peak, bitrate(&listed)].map(|rate| factor * (rate + overhead(rate)));
        let mut presentation = Presentation::new(self.init());
        presentation.size = self.copy_offer().filter(|_| variant.is_copy()).or(presentation.size);
        let mut attributes =
            format!("BANDWIDTH={peak},AVERAGE-BANDWIDTH={average}{}", presentation.attributes(variant));
        if let Some(VideoFacts { frame_rate, .. }) = self.recent_video() {
            attributes += &format!(",FRAME-RATE={frame_rate:.3}");
        }
        attributes
    }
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

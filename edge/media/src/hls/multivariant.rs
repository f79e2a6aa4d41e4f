//! Writes a window's multivariant playlist.

use super::{Container, Layout, Segment, Window, layout::Unit};
use crate::{
    MediaTime, TrackKind,
    codec::{h264::length_prefixed, nal::Syntax},
    format::{cmaf, mpegts::Codec},
    time::ms,
};
use proto::api::Rendition;

/// The peak bitrate is that of at least half a target duration (4.1).
const PEAK_DURATION_MIN: MediaTime = ms(1_000);
/// What MPEG-TS adds: a share for packet headers, and bits per second for tables, PES headers and stuffing.
const TS_OVERHEAD_PERCENT: u64 = 3;
const TS_OVERHEAD: u64 = 120_000;
/// CEA-608 does not name its language.
const CAPTIONS: &str = "#EXT-X-MEDIA:TYPE=CLOSED-CAPTIONS,GROUP-ID=\"cc\",NAME=\"CC1\",LANGUAGE=\"und\",INSTREAM-ID=\"CC1\",AUTOSELECT=YES\n";

impl Window {
    /// Lists the source and its renditions. `uri` gives the URI of each one's media playlist.
    pub fn multivariant_playlist(&self, uri: impl Fn(Rendition) -> String, layout: Layout) -> String {
        let (mut text, has_captions) = (String::from("#EXTM3U\n"), self.recent_video().is_some_and(|(_, found)| found));
        // A single segment does not show where the next keyframe is.
        let units = self.listed_units(layout.whole_gops);
        if units.len() > 1 && units.iter().all(|unit| unit.first.segment.independent) {
            text += "#EXT-X-INDEPENDENT-SEGMENTS\n";
        }
        if has_captions {
            text += CAPTIONS;
        }
        let captions = if has_captions { ",CLOSED-CAPTIONS=\"cc\"" } else { "" };
        text.extend(self.variants(layout).map(|(name, window)| {
            format!("#EXT-X-STREAM-INF:{}{captions}\n{}\n", window.attributes(layout), uri(name))
        }));
        text
    }

    fn recent_video(&self) -> Option<(f64, bool)> {
        inspect_video(self.listed().rev().take(2).map(|entry| &entry.segment).max_by_key(|segment| segment.duration)?)
    }

    /// Describes the newest format, with the bitrates of the listed segments. Players keep the peak, and a broadcast often starts with a still image,
    /// so that is at least what the encoder has announced.
    fn attributes(&self, layout: Layout) -> String {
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
        let [peak, average] = [peak, bitrate(&listed)].map(|rate| rate + overhead(rate));
        let mut attributes = format!("BANDWIDTH={peak},AVERAGE-BANDWIDTH={average}");
        if let Some(init) = self.newest().map(|entry| &entry.header.init) {
            attributes += &format!(",CODECS=\"{}\"", init.codecs());
            if let Some((width, height)) = init.iter().find_map(|track| track.format.display_size()) {
                attributes += &format!(",RESOLUTION={width}x{height}");
            }
        }
        if let Some((frame_rate, _)) = self.recent_video() {
            attributes += &format!(",FRAME-RATE={frame_rate:.3}");
        }
        attributes
    }
}

/// The frame rate, and whether there are captions.
fn inspect_video(segment: &Segment) -> Option<(f64, bool)> {
    let track = segment.init.tracks.video.as_ref()?;
    let syntax = if track.format.codec == Codec::H264 { Syntax::H264 } else { Syntax::H265 };
    let mut samples = cmaf::samples(&segment.init, &segment.data).ok()?;
    samples.retain(|sample| sample.track == TrackKind::Video);
    let ticks: f64 = samples.iter().map(|sample| f64::from(sample.duration)).sum();
    let frames = samples.iter().filter_map(|sample| segment.data.get(sample.range.clone()));
    let has_captions = frames.flat_map(|frame| length_prefixed(frame, 4)).any(|unit| syntax.has_captions(unit));
    (ticks > 0.0).then(|| (samples.len() as f64 * f64::from(track.timescale) / ticks, has_captions))
}

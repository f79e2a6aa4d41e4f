//! Writes a window's playlists.

use super::{
    Container, HOLD_BACK, Name, PART_TARGET, Segment, Window,
    name::Kind,
    window::{Entry, total_duration},
};
use crate::{
    MediaTime, TrackKind,
    codec::{h264::length_prefixed, nal::Syntax},
    format::{cmaf, mpegts::Codec},
    time::ms,
};
use proto::api::Rendition;
use std::fmt::{self, Display, Formatter};
use time::OffsetDateTime;

/// Three part targets, as 4.4.3.8 recommends.
const PART_HOLD_BACK: MediaTime = ms(630);
/// Six target durations, the least that 4.4.3.8 allows.
const SKIP_BOUNDARY: MediaTime = ms(12_000);
/// A segment's parts are listed until this much follows it.
const PARTS_LISTED: MediaTime = ms(4_000);
/// The peak bitrate is that of at least half a target duration (4.1).
const PEAK_DURATION_MIN: MediaTime = ms(1_000);
/// What MPEG-TS adds: a share for packet headers, and bits per second for tables, PES headers and stuffing.
const TS_OVERHEAD_PERCENT: u64 = 3;
const TS_OVERHEAD: u64 = 120_000;

#[derive(Debug, Clone, Copy)]
pub struct PlaylistOptions<'a> {
    /// Written before and after every [`Name`].
    pub prefix: &'a str,
    pub suffix: &'a str,
    pub container: Container,
    /// Asks for a delta update, which only fragmented MP4 has.
    pub skip: bool,
    /// Added to the media sequence number and the discontinuity sequence number.
    pub sequence_offset: u64,
    pub discontinuity_offset: u64,
}

impl Window {
    pub fn media_playlist(&self, options: &PlaylistOptions<'_>) -> String {
        let has_parts = options.container == Container::Fmp4;
        let entries: Vec<_> = self.listed().chain(self.open.iter().filter(|_| has_parts)).collect();
        let end = entries.last().map_or(MediaTime::ZERO, |entry| entry.segment.end());
        MediaPlaylist { window: self, options, has_parts, entries, end }.to_string()
    }

    /// Lists the source and its renditions. `uri` gives the URI of each one's media playlist.
    pub fn multivariant_playlist(&self, uri: impl Fn(Rendition) -> String, container: Container) -> String {
        let (mut text, has_captions) = (String::from("#EXTM3U\n"), self.recent_video().is_some_and(|(_, found)| found));
        if has_captions {
            text +=
                "#EXT-X-MEDIA:TYPE=CLOSED-CAPTIONS,GROUP-ID=\"cc\",NAME=\"CC1\",INSTREAM-ID=\"CC1\",AUTOSELECT=YES\n";
        }
        let captions = if has_captions { ",CLOSED-CAPTIONS=\"cc\"" } else { "" };
        text.extend(self.variants(container).map(|(name, window)| {
            format!("#EXT-X-STREAM-INF:{}{captions}\n{}\n", window.attributes(container), uri(name))
        }));
        text
    }

    fn recent_video(&self) -> Option<(f64, bool)> {
        inspect_video(self.listed().rev().take(2).map(|entry| &entry.segment).max_by_key(|segment| segment.duration)?)
    }

    /// Describes the newest format, with the bitrates of the listed segments.
    fn attributes(&self, container: Container) -> String {
        let listed: Vec<_> = self.listed().collect();
        let bitrate = |entries: &[&Entry]| {
            let bits = entries.iter().map(|entry| entry.size() as u64 * 8).sum::<u64>();
            let rate = (bits * 1_000).div_ceil(duration(entries).millis().max(1).cast_unsigned());
            rate + if container == Container::Ts { rate * TS_OVERHEAD_PERCENT / 100 + TS_OVERHEAD } else { 0 }
        };
        let spans = listed.windows(1).chain(listed.windows(2)).filter(|span| duration(span) >= PEAK_DURATION_MIN);
        let average = bitrate(&listed);
        let mut attributes =
            format!("BANDWIDTH={},AVERAGE-BANDWIDTH={average}", spans.map(bitrate).fold(average, u64::max));
        if let Some(init) = self.newest().map(|entry| &entry.header.init) {
            attributes += &format!(",CODECS=\"{}\"", init.codecs());
            if let Some((width, height)) = init.iter().find_map(|track| track.format.dimensions) {
                attributes += &format!(",RESOLUTION={width}x{height}");
            }
        }
        if let Some((frame_rate, _)) = self.recent_video() {
            attributes += &format!(",FRAME-RATE={frame_rate:.3}");
        }
        attributes
    }
}

fn duration(entries: &[&Entry]) -> MediaTime {
    total_duration(entries.iter().map(|entry| &entry.segment))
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

struct MediaPlaylist<'a> {
    window: &'a Window,
    options: &'a PlaylistOptions<'a>,
    has_parts: bool,
    entries: Vec<&'a Entry>,
    end: MediaTime,
}

impl Display for MediaPlaylist<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        // Discontinuities are not skipped, so that players need not recover their count from an earlier playlist.
        let is_old =
            |entry: &&&Entry| self.end - entry.segment.end() >= SKIP_BOUNDARY && !entry.header.has_discontinuity_tag();
        let is_delta = self.options.skip && self.has_parts && !self.window.is_ended();
        let skipped = if is_delta { self.entries.iter().take_while(is_old).count() } else { 0 };
        self.write_head(f)?;
        if skipped > 0 {
            writeln!(f, "#EXT-X-SKIP:SKIPPED-SEGMENTS={skipped}")?;
        }
        for (index, entry) in self.entries.iter().enumerate().skip(skipped) {
            self.write_segment(f, entry, index == skipped)?;
        }
        match self.entries.last() {
            _ if self.window.is_ended() => writeln!(f, "#EXT-X-ENDLIST"),
            Some(last) if self.has_parts => {
                writeln!(f, "#EXT-X-PRELOAD-HINT:TYPE=PART,URI=\"{}\"", self.uri(Kind::Part, last, last.next_part()))
            }
            _ => Ok(()),
        }
    }
}

impl MediaPlaylist<'_> {
    fn write_head(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let (version, target) = (if self.has_parts { 9 } else { 3 }, self.window.target_duration().as_secs());
        writeln!(f, "#EXTM3U\n#EXT-X-VERSION:{version}\n#EXT-X-TARGETDURATION:{target}")?;
        if self.has_parts {
            let [hold_back, skip, target] = [PART_HOLD_BACK, SKIP_BOUNDARY, PART_TARGET].map(seconds);
            writeln!(f, "#EXT-X-SERVER-CONTROL:CAN-BLOCK-RELOAD=YES,PART-HOLD-BACK={hold_back},CAN-SKIP-UNTIL={skip}")?;
            writeln!(f, "#EXT-X-PART-INF:PART-TARGET={target}")?;
        }
        let Some(Entry { header, .. }) = self.entries.first().copied().or(self.window.newest()) else { return Ok(()) };
        writeln!(f, "#EXT-X-MEDIA-SEQUENCE:{}", header.sequence.wrapping_add(self.options.sequence_offset))?;
        let removed = header.discontinuity_sequence - u64::from(header.has_discontinuity_tag());
        writeln!(f, "#EXT-X-DISCONTINUITY-SEQUENCE:{}", removed.wrapping_add(self.options.discontinuity_offset))?;
        self.start_offset().map_or(Ok(()), |offset| writeln!(f, "#EXT-X-START:TIME-OFFSET={}", seconds(offset)))
    }

    /// A position in the last segment with a keyframe, if players would otherwise start in one without and wait for the next.
    fn start_offset(&self) -> Option<MediaTime> {
        let usual = self.end - if self.has_parts { PART_HOLD_BACK } else { HOLD_BACK };
        // The position advances while the player loads.
        let mut reached = self.entries.iter().filter(|entry| entry.segment.end() > usual).take(2);
        if self.window.is_ended() || reached.all(|entry| entry.segment.independent) {
            return None;
        }
        let index = self.entries.iter().rposition(|entry| entry.segment.independent && entry.segment.start <= usual)?;
        let segment = &self.entries.get(index)?.segment;
        let within = (usual.min(segment.end() - PART_TARGET) - segment.start).max(MediaTime::ZERO);
        Some(duration(self.entries.get(..index)?) + within)
    }

    fn write_segment(&self, f: &mut Formatter<'_>, entry: &Entry, is_first: bool) -> fmt::Result {
        let segment = &entry.segment;
        if entry.header.has_discontinuity_tag() {
            writeln!(f, "#EXT-X-DISCONTINUITY")?;
        }
        if self.has_parts && (is_first || segment.discontinuity) {
            writeln!(f, "#EXT-X-MAP:URI=\"{}\"", self.uri(Kind::Init, entry, entry.header.init_number))?;
        }
        if let Ok(at) = OffsetDateTime::from_unix_timestamp_nanos(i128::from(segment.unix_ms) * 1_000_000) {
            let (hour, minute, second, milli) = at.to_hms_milli();
            writeln!(f, "#EXT-X-PROGRAM-DATE-TIME:{}T{hour:02}:{minute:02}:{second:02}.{milli:03}Z", at.date())?;
        }
        // With parts in an ended playlist, hls.js waits forever if one track ends before the middle of the last.
        if self.has_parts && !self.window.is_ended() && self.end - segment.end() < PARTS_LISTED {
            for part in &entry.parts {
                // A single frame can outlast the target, which no listed duration may (4.4.4.9).
                let (duration, uri) =
                    (seconds(part.duration.min(PART_TARGET)), self.uri(Kind::Part, entry, part.number));
                let independent = if part.independent { ",INDEPENDENT=YES" } else { "" };
                writeln!(f, "#EXT-X-PART:DURATION={duration},URI=\"{uri}\"{independent}")?;
            }
        }
        if self.window.open.as_ref().is_some_and(|open| open.header.sequence == segment.sequence) {
            return Ok(());
        }
        let kind = if self.has_parts { Kind::Segment } else { Kind::TsSegment };
        writeln!(f, "#EXTINF:{},\n{}", seconds(segment.duration), self.uri(kind, entry, segment.sequence))
    }

    fn uri(&self, kind: Kind, entry: &Entry, number: u64) -> impl Display {
        let name = Name { kind, run: entry.header.run, number };
        fmt::from_fn(move |f| write!(f, "{}{name}{}", self.options.prefix, self.options.suffix))
    }
}

fn seconds(time: MediaTime) -> impl Display {
    fmt::from_fn(move |f| write!(f, "{}.{:03}", time.millis() / 1_000, time.millis() % 1_000))
}

//! Formats the header tags and the segments of a media playlist, with their parts, gaps and date ranges.

use super::PlaylistOptions;
use crate::{
    MediaTime,
    format::cmaf::Selection,
    hls::{
        Container, Layout, Name, PART_TARGET, TARGET_DURATION, Window, date_time,
        event::Header,
        gap::{self, GapFile, GapListing},
        layout::Unit,
        name::Kind,
        window::GAPS_MAX,
    },
    time::ms,
};
use proto::stream::Latency;
use std::{
    fmt::{self, Display, Formatter},
    ops::Range,
};

/// Players start three part targets or three target durations from the end, as 4.4.3.8 recommends.
const HOLD_BACK_TARGETS: i64 = 3;
/// The least that 4.4.3.8 allows.
const SKIP_BOUNDARY_TARGETS: i64 = 6;
/// A segment's parts are listed until this much follows it.
const PARTS_LISTED: MediaTime = ms(4_000);
const LONG_PARTS_LISTED: MediaTime = ms(6_000);

pub(super) struct MediaPlaylist<'a> {
    pub(super) tracks: Selection,
    /// The main window, which has the markers from before a rendition started.
    pub(super) parent: &'a Window,
    pub(super) window: &'a Window,
    pub(super) options: &'a PlaylistOptions<'a>,
    pub(super) layout: Layout,
    pub(super) units: Vec<Unit<'a>>,
    /// How many gaps precede `units`.
    pub(super) leading_gaps: u64,
    /// Where the last of `units` ends.
    pub(super) end: MediaTime,
}

/// The gaps that are still listed after the segment before them has left the playlist.
struct LingeringGaps<'a> {
    /// The header of that segment.
    previous: &'a Header,
    /// Their indexes in the dropout.
    indexes: Range<u64>,
}

impl Display for MediaPlaylist<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let skip_boundary = times(SKIP_BOUNDARY_TARGETS, self.layout.target_duration());
        let skipped = self.skipped_segments(skip_boundary);
        self.write_head(f, skip_boundary)?;
        if skipped > 0 {
            writeln!(f, "#EXT-X-SKIP:SKIPPED-SEGMENTS={skipped}")?;
        }
        self.write_lingering_gaps(f)?;

        let start_ms = self.units.first().map_or(0, |unit| unit.first.segment.unix_ms);
        let mut ranges = self.parent.date_ranges(start_ms);
        for (index, unit) in self.units.iter().enumerate().skip(skipped) {
            let header = &unit.first.header;
            if header.has_discontinuity_tag() {
                writeln!(f, "#EXT-X-DISCONTINUITY")?;
            }
            if self.has_init_sections() && (index == skipped || unit.first.segment.discontinuity) {
                self.write_map(f, header)?;
            }
            if index == 0 {
                for _ in 0..self.leading_gaps {
                    self.write_gap(f, GapFile::Padding)?;
                }
            }
            let end_ms = unit.first.segment.unix_ms + unit.duration().millis().unsigned_abs();
            f.write_str(&ranges.take(end_ms))?;
            self.write_segment(f, unit)?;

            let gaps_at_next = self.units.get(index + 1).map_or(self.window.gaps, |next| next.first.header.gaps);
            let following = self.gaps_between(header.gaps, gaps_at_next).min(GAPS_MAX);
            self.write_dropout(f, 0..following)?;
        }
        Ok(())
    }
}

impl MediaPlaylist<'_> {
    /// How many segments a delta update leaves out. Zero for a full playlist.
    fn skipped_segments(&self, skip_boundary: MediaTime) -> usize {
        let is_delta =
            self.options.skip && self.layout.has_parts() && !self.window.is_ended() && self.leading_gaps == 0;
        if !is_delta {
            return 0;
        }
        // Gaps and discontinuities are not skipped, so that players need not recover their count from an earlier playlist.
        let may_skip = |unit: &&Unit<'_>| {
            let header = &unit.first.header;
            let is_old = self.end - unit.end() >= skip_boundary;
            is_old && !header.has_discontinuity_tag() && header.gaps == self.window.gaps
        };
        self.units.iter().take_while(may_skip).count()
    }

    fn has_init_sections(&self) -> bool {
        self.layout.container == Container::Fmp4 && !self.tracks.is_captions()
    }

    fn write_head(&self, f: &mut Formatter<'_>, skip_boundary: MediaTime) -> fmt::Result {
        let version = match self.layout.container {
            _ if self.layout.has_parts() => 9,
            Container::Fmp4 => 6,
            Container::Ts => 3,
        };
        writeln!(f, "#EXTM3U")?;
        writeln!(f, "#EXT-X-VERSION:{version}")?;
        writeln!(f, "#EXT-X-TARGETDURATION:{}", self.layout.target_duration().ticks(1))?;
        if self.layout.has_parts() {
            let hold_back = seconds(self.hold_back());
            let skip = seconds(skip_boundary);
            let target = seconds(self.layout.part_target());
            writeln!(f, "#EXT-X-SERVER-CONTROL:CAN-BLOCK-RELOAD=YES,PART-HOLD-BACK={hold_back},CAN-SKIP-UNTIL={skip}")?;
            writeln!(f, "#EXT-X-PART-INF:PART-TARGET={target}")?;
        }

        let first = match self.units.first() {
            Some(unit) => Some(unit.first),
            None => self.window.newest(),
        };
        let Some(first) = first else { return Ok(()) };
        let header = &first.header;
        writeln!(f, "#EXT-X-MEDIA-SEQUENCE:{}", self.media_sequence(header))?;
        let removed = header.discontinuity_sequence - u64::from(header.has_discontinuity_tag());
        writeln!(f, "#EXT-X-DISCONTINUITY-SEQUENCE:{removed}")?;
        if let Some(offset) = self.start_offset() {
            let precise = if self.states_usual_start() { ",PRECISE=YES" } else { "" };
            writeln!(f, "#EXT-X-START:TIME-OFFSET={}{precise}", seconds(offset))?;
        }
        Ok(())
    }

    /// The sequence number at which the playlist starts: that of the segment `first`, less the gaps that are listed before it.
    fn media_sequence(&self, first: &Header) -> u64 {
        let number = if self.layout.whole_gops { first.gop } else { first.sequence };
        let sequence = self.counted(first.gaps) + number;
        if self.units.is_empty() { sequence } else { sequence - self.gaps_before_media() }
    }

    /// How many gaps this playlist has counted where the stream has had `total`.
    fn counted(&self, total: u64) -> u64 {
        match self.options.gaps {
            GapListing::Listed => total,
            GapListing::Omitted { counted } => counted.into(),
        }
    }

    /// How many gaps this playlist has counted between two totals of the stream.
    fn gaps_between(&self, earlier: u64, later: u64) -> u64 {
        self.counted(later).saturating_sub(self.counted(earlier))
    }

    fn lingering_gaps(&self) -> Option<LingeringGaps<'_>> {
        let first = &self.units.first()?.first.header;
        let previous = &self.window.entries().find(|entry| entry.header.sequence + 1 == first.sequence)?.header;
        if self.leading_gaps > 0 || previous.first_epoch != first.first_epoch {
            return None;
        }
        let count = self.gaps_between(previous.gaps, first.gaps);
        let indexes = gap::lingering(count.min(GAPS_MAX));
        if indexes.is_empty() {
            return None;
        }
        Some(LingeringGaps { previous, indexes })
    }

    fn gaps_before_media(&self) -> u64 {
        match self.lingering_gaps() {
            Some(LingeringGaps { indexes, .. }) => indexes.end - indexes.start,
            None => self.leading_gaps,
        }
    }

    fn write_lingering_gaps(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let Some(gaps) = self.lingering_gaps() else { return Ok(()) };
        if self.has_init_sections() {
            self.write_map(f, gaps.previous)?;
        }
        self.write_dropout(f, gaps.indexes)
    }

    fn write_map(&self, f: &mut Formatter<'_>, header: &Header) -> fmt::Result {
        let name = Name { kind: Kind::Init, run: header.init_run, number: header.init_number };
        writeln!(f, "#EXT-X-MAP:URI=\"{}\"", self.uri(name))
    }

    /// Writes the gaps that have these indexes in their dropout.
    fn write_dropout(&self, f: &mut Formatter<'_>, indexes: Range<u64>) -> fmt::Result {
        for index in indexes {
            self.write_gap(f, GapFile::in_dropout(self.layout.container, index))?;
        }
        Ok(())
    }

    fn write_gap(&self, f: &mut Formatter<'_>, file: GapFile) -> fmt::Result {
        let file = if self.tracks.is_captions() { GapFile::Padding } else { file };
        let uri = self.uri(file.name(self.layout.segment_kind()));
        writeln!(f, "#EXT-X-GAP\n#EXTINF:{},\n{uri}", seconds(TARGET_DURATION))
    }

    fn hold_back(&self) -> MediaTime {
        let target = if self.layout.has_parts() { self.layout.part_target() } else { self.layout.target_duration() };
        times(HOLD_BACK_TARGETS, target)
    }

    /// video.js counts the open segment as a whole target duration. It would start in the future, and then drop its first GOP.
    fn states_usual_start(&self) -> bool {
        self.layout.whole_gops && self.layout.has_parts() && self.layout.latency == Latency::Mobile
    }

    /// A position in the last segment with a keyframe, if players would otherwise start in one without and wait for the next.
    fn start_offset(&self) -> Option<MediaTime> {
        let usual = self.end - self.hold_back();
        // The position advances while the player loads.
        let mut reached = self.units.iter().filter(|unit| unit.end() > usual).take(2);
        let is_implied = !self.states_usual_start() && reached.all(|unit| unit.first.segment.independent);
        if self.window.is_ended() || is_implied {
            return None;
        }
        let is_entry_point = |unit: &Unit<'_>| unit.first.segment.independent && unit.first.segment.start <= usual;
        let index = self.units.iter().rposition(is_entry_point)?;
        let unit = self.units.get(index)?;

        let first = &self.units.first()?.first.header;
        let gap_count = self.gaps_before_media() + self.gaps_between(first.gaps, unit.first.header.gaps);
        let gap_duration = times(gap_count.min(GAPS_MAX).cast_signed(), TARGET_DURATION);
        let start = usual.min(unit.end() - PART_TARGET);
        let within = (start - unit.first.segment.start).max(MediaTime::ZERO);
        let earlier = self.units.iter().take(index);
        Some(earlier.fold(gap_duration + within, |sum, unit| sum + unit.duration()))
    }

    fn write_segment(&self, f: &mut Formatter<'_>, unit: &Unit<'_>) -> fmt::Result {
        if let Some(date) = date_time(unit.first.segment.unix_ms) {
            writeln!(f, "#EXT-X-PROGRAM-DATE-TIME:{date}")?;
        }
        let listed = if self.layout.latency == Latency::Low { PARTS_LISTED } else { LONG_PARTS_LISTED };
        // With parts in an ended playlist, hls.js waits forever if one track ends before the middle of the last.
        if self.layout.has_parts() && !self.window.is_ended() && self.end - unit.end() < listed {
            self.write_parts(f, unit)?;
        }
        if unit.is_complete {
            let name = Name { kind: self.layout.segment_kind(), run: unit.first.header.run, number: unit.number };
            writeln!(f, "#EXTINF:{},\n{}", seconds(unit.duration()), self.uri(name))?;
        }
        Ok(())
    }

    fn write_parts(&self, f: &mut Formatter<'_>, unit: &Unit<'_>) -> fmt::Result {
        for run in unit.parts(self.layout) {
            let Some(first) = run.first() else { continue };
            let actual = run.iter().fold(MediaTime::ZERO, |sum, part| sum + part.duration);
            // A single frame can outlast the target, which no listed duration may (4.4.4.9).
            let duration = seconds(actual.min(self.layout.part_target()));
            let name = Name { kind: self.layout.part_kind(), run: unit.first.header.run, number: first.number };
            let uri = self.uri(name);
            let is_independent = first.independent || !self.tracks.has_video();
            let independent = if is_independent { ",INDEPENDENT=YES" } else { "" };
            writeln!(f, "#EXT-X-PART:DURATION={duration},URI=\"{uri}\"{independent}")?;
        }
        Ok(())
    }

    fn uri(&self, name: Name) -> impl Display {
        fmt::from_fn(move |f| write!(f, "{}{name}{}", self.options.prefix, self.options.suffix))
    }
}

const fn times(factor: i64, time: MediaTime) -> MediaTime {
    ms(factor * time.millis())
}

fn seconds(time: MediaTime) -> impl Display {
    fmt::from_fn(move |f| write!(f, "{}.{:03}", time.millis() / 1_000, time.millis() % 1_000))
}

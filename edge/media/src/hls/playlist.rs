//! Writes a window's media playlists.

use super::{
    Container, HOLD_BACK, Layout, Name, PART_TARGET, TARGET_DURATION, Variant, Window, date_time,
    event::Header,
    gap::{self, GapFile, GapListing},
    layout::Unit,
    name::Kind,
    webvtt,
    window::GAPS_MAX,
};
use crate::{MediaTime, format::cmaf::Selection, time::ms};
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
/// Apple's players need this many segments in a low-latency playlist. At the start of a broadcast, gaps make up the number.
const SEGMENTS_MIN: usize = 6;

pub struct PlaylistOptions<'a> {
    /// Written before and after every [`Name`].
    pub prefix: &'a str,
    pub suffix: &'a str,
    pub layout: Layout,
    /// Asks for a delta update, which only playlists with parts have.
    pub skip: bool,
    pub gaps: GapListing,
    /// The URI of each media playlist, as the multivariant playlist has it.
    pub uri: &'a dyn Fn(Variant) -> String,
}

impl fmt::Debug for PlaylistOptions<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.debug_struct("PlaylistOptions").field("layout", &self.layout).finish_non_exhaustive()
    }
}

impl Window {
    /// `None` if there is no such rendition.
    pub fn media_playlist(&self, variant: Variant, options: &PlaylistOptions<'_>) -> Option<String> {
        let window = self.variant(variant)?;
        let is_captions = variant.tracks.is_captions();
        let container =
            if is_captions && !options.layout.has_parts() { Container::Ts } else { options.layout.container };
        let layout = Layout { container, ..options.layout };
        let extension = if is_captions { webvtt::EXTENSION } else { "" };
        // Blocking reloads and rendition reports always count gaps.
        let listing = if layout.has_parts() { GapListing::Listed } else { options.gaps };
        let options = &PlaylistOptions { suffix: &format!("{extension}{}", options.suffix), gaps: listing, ..*options };
        let mut units = window.listed_units(layout.whole_gops);
        // A rendition can start at any segment of a broadcast.
        let may_start_late = variant.rendition.is_some() && !layout.whole_gops;
        let first = units.first().filter(|unit| {
            (may_start_late
                || unit.first.starts_broadcast()
                || window.first_permitted == Some(unit.first.header.sequence))
                && layout.has_parts()
                && !window.is_ended()
        });
        let missing = SEGMENTS_MIN.saturating_sub(units.iter().filter(|unit| unit.is_complete).count());
        let leading_gaps = first.map_or(0, |first| first.sequence().min(missing as u64));
        let next_part = units.last().map(|unit| {
            let listed = unit.parts(layout).last().and_then(|run| Some(run.last()?.number + 1));
            Name {
                kind: layout.part_kind(),
                run: unit.first.header.run,
                number: listed.unwrap_or(unit.first.first_part()),
            }
        });
        units.pop_if(|unit| !unit.is_complete && (!layout.has_parts() || unit.parts(layout).is_empty()));
        if listing != GapListing::Listed && !window.is_ended() {
            hold_back_after_dropout(&mut units, window.gaps);
        }
        let end = units.last().map_or(MediaTime::ZERO, Unit::end);
        let mut text =
            MediaPlaylist { window, options, layout, units, leading_gaps, end, tracks: variant.tracks, parent: self }
                .to_string();
        if window.is_ended() {
            text += "#EXT-X-ENDLIST\n";
        } else if let Some(name) = next_part.filter(|_| layout.has_parts()) {
            text += &format!("#EXT-X-PRELOAD-HINT:TYPE=PART,URI=\"{}{name}{}\"\n", options.prefix, options.suffix);
            text.extend(self.siblings(variant, layout).filter_map(|(name, other)| {
                let (sequence, part) = other.last_part(layout)?;
                let part = part.map(|part| format!(",LAST-PART={part}")).unwrap_or_default();
                Some(format!("#EXT-X-RENDITION-REPORT:URI=\"{}\",LAST-MSN={sequence}{part}\n", (options.uri)(name)))
            }));
        }
        Some(text)
    }

    /// How many gaps its playlists have had.
    pub const fn gap_count(&self) -> u64 {
        self.gaps
    }

    /// The other media playlists that a player of `variant` can switch to.
    fn siblings(&self, variant: Variant, layout: Layout) -> impl Iterator<Item = (Variant, &Self)> {
        let is_demuxed = variant.tracks.is_demuxed();
        let tracks = if is_demuxed { Selection::Video } else { variant.tracks };
        let video =
            self.variants(layout).filter(move |(_, window)| window.init().is_some_and(|init| !tracks.is_empty(init)));
        let audio = self.init().filter(|_| is_demuxed).into_iter().flat_map(|init| init.audio());
        let all = video.map(move |(rendition, window)| (Variant { rendition, tracks }, window));
        all.chain(audio.map(move |(index, _)| (Variant::audio(index), self)))
            .filter(move |(other, _)| *other != variant)
    }

    /// The last sequence number, and the last part unless that is a gap.
    fn last_part(&self, layout: Layout) -> Option<(u64, Option<u32>)> {
        let ((next, parts), complete) = self.position_in(layout)?;
        let (sequence, count) = if parts > 0 { (next, parts) } else { complete.unwrap_or((next.checked_sub(1)?, 0)) };
        Some((sequence, count.checked_sub(1)))
    }
}

/// Leaves out what follows the last of `gaps` until it refills a player's buffer. VLC would play each segment as it appears, and stall after each.
fn hold_back_after_dropout(units: &mut Vec<Unit<'_>>, gaps: u64) {
    let before = units.partition_point(|unit| unit.first.header.gaps < gaps);
    let resumed = units.iter().skip(before).fold(MediaTime::ZERO, |sum, unit| sum + unit.duration());
    if before > 0 && resumed < HOLD_BACK {
        units.truncate(before);
    }
}

struct MediaPlaylist<'a> {
    tracks: Selection,
    /// It has the markers from before a rendition started.
    parent: &'a Window,
    window: &'a Window,
    options: &'a PlaylistOptions<'a>,
    layout: Layout,
    units: Vec<Unit<'a>>,
    /// How many gaps precede them.
    leading_gaps: u64,
    end: MediaTime,
}

impl Display for MediaPlaylist<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        // Gaps and discontinuities are not skipped, so that players need not recover their count from an earlier playlist.
        let boundary = times(SKIP_BOUNDARY_TARGETS, self.layout.target_duration());
        let is_old = |unit: &&Unit<'_>| {
            self.end - unit.end() >= boundary
                && !unit.first.header.has_discontinuity_tag()
                && unit.first.header.gaps == self.window.gaps
        };
        let is_delta =
            self.options.skip && self.layout.has_parts() && !self.window.is_ended() && self.leading_gaps == 0;
        let skipped = if is_delta { self.units.iter().take_while(is_old).count() } else { 0 };
        self.write_head(f, boundary)?;
        if skipped > 0 {
            writeln!(f, "#EXT-X-SKIP:SKIPPED-SEGMENTS={skipped}")?;
        }
        self.write_lingering_gaps(f)?;
        let mut ranges = self.parent.date_ranges(self.units.first().map_or(0, |unit| unit.first.segment.unix_ms));
        for (index, unit) in self.units.iter().enumerate().skip(skipped) {
            let has_map = self.layout.container == Container::Fmp4
                && !self.tracks.is_captions()
                && (index == skipped || unit.first.segment.discontinuity);
            let map = fmt::from_fn(|f| match has_map {
                true => writeln!(f, "#EXT-X-MAP:URI=\"{}\"", self.uri(Kind::Init, unit, unit.first.header.init_number)),
                false => Ok(()),
            });
            let discontinuity = if unit.first.header.has_discontinuity_tag() { "#EXT-X-DISCONTINUITY\n" } else { "" };
            write!(f, "{discontinuity}{map}")?;
            if index == 0 {
                (0..self.leading_gaps).try_for_each(|_| self.write_gap(f, GapFile::Padding))?;
            }
            f.write_str(&ranges.take(unit.first.segment.unix_ms + unit.duration().millis().unsigned_abs()))?;
            self.write_segment(f, unit)?;
            let following = self.units.get(index + 1).map_or(self.window.gaps, |next| next.first.header.gaps);
            for gap in 0..self.counted(following).saturating_sub(self.counted(unit.first.header.gaps)).min(GAPS_MAX) {
                self.write_gap(f, GapFile::in_dropout(self.layout.container, gap))?;
            }
        }
        Ok(())
    }
}

impl MediaPlaylist<'_> {
    fn write_head(&self, f: &mut Formatter<'_>, skip_boundary: MediaTime) -> fmt::Result {
        let version = match self.layout.container {
            _ if self.layout.has_parts() => 9,
            Container::Fmp4 => 6,
            Container::Ts => 3,
        };
        writeln!(
            f,
            "#EXTM3U\n#EXT-X-VERSION:{version}\n#EXT-X-TARGETDURATION:{}",
            self.layout.target_duration().ticks(1)
        )?;
        if self.layout.has_parts() {
            let [hold_back, skip, target] = [self.hold_back(), skip_boundary, self.layout.part_target()].map(seconds);
            writeln!(f, "#EXT-X-SERVER-CONTROL:CAN-BLOCK-RELOAD=YES,PART-HOLD-BACK={hold_back},CAN-SKIP-UNTIL={skip}")?;
            writeln!(f, "#EXT-X-PART-INF:PART-TARGET={target}")?;
        }
        let Some(header) =
            self.units.first().map(|unit| unit.first).or(self.window.newest()).map(|entry| &entry.header)
        else {
            return Ok(());
        };
        let sequence = self.counted(header.gaps) + if self.layout.whole_gops { header.gop } else { header.sequence };
        writeln!(
            f,
            "#EXT-X-MEDIA-SEQUENCE:{}",
            sequence - if self.units.is_empty() { 0 } else { self.gaps_before_media() }
        )?;
        let removed = header.discontinuity_sequence - u64::from(header.has_discontinuity_tag());
        writeln!(f, "#EXT-X-DISCONTINUITY-SEQUENCE:{removed}")?;
        self.start_offset().map_or(Ok(()), |offset| writeln!(f, "#EXT-X-START:TIME-OFFSET={}", seconds(offset)))
    }

    /// How many gaps this playlist has counted where the stream has had `total`.
    fn counted(&self, total: u64) -> u64 {
        match self.options.gaps {
            GapListing::Listed => total,
            GapListing::Omitted { counted } => counted.into(),
        }
    }

    /// The unlisted segment before the first one, and the indexes of its gaps that are still listed.
    fn lingering_gaps(&self) -> Option<(&Header, Range<u64>)> {
        let first = &self.units.first()?.first.header;
        let previous = &self.window.entries().find(|entry| entry.header.sequence + 1 == first.sequence)?.header;
        if self.leading_gaps > 0 || previous.first_epoch != first.first_epoch {
            return None;
        }
        let count = self.counted(first.gaps).saturating_sub(self.counted(previous.gaps));
        let indexes = gap::lingering(count.min(GAPS_MAX));
        (!indexes.is_empty()).then_some((previous, indexes))
    }

    fn gaps_before_media(&self) -> u64 {
        self.lingering_gaps().map_or(self.leading_gaps, |(_, indexes)| indexes.end - indexes.start)
    }

    fn write_lingering_gaps(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let Some((previous, mut indexes)) = self.lingering_gaps() else { return Ok(()) };
        if self.layout.container == Container::Fmp4 && !self.tracks.is_captions() {
            let name = Name { kind: Kind::Init, run: previous.init_run, number: previous.init_number };
            writeln!(f, "#EXT-X-MAP:URI=\"{}{name}{}\"", self.options.prefix, self.options.suffix)?;
        }
        indexes.try_for_each(|index| self.write_gap(f, GapFile::in_dropout(self.layout.container, index)))
    }

    fn write_gap(&self, f: &mut Formatter<'_>, file: GapFile) -> fmt::Result {
        let file = if self.tracks.is_captions() { GapFile::Padding } else { file };
        let name = file.name(self.layout.segment_kind());
        let PlaylistOptions { prefix, suffix, .. } = self.options;
        writeln!(f, "#EXT-X-GAP\n#EXTINF:{},\n{prefix}{name}{suffix}", seconds(TARGET_DURATION))
    }

    fn hold_back(&self) -> MediaTime {
        let target = if self.layout.has_parts() { self.layout.part_target() } else { self.layout.target_duration() };
        times(HOLD_BACK_TARGETS, target)
    }

    /// A position in the last segment with a keyframe, if players would otherwise start in one without and wait for the next.
    fn start_offset(&self) -> Option<MediaTime> {
        let usual = self.end - self.hold_back();
        // The position advances while the player loads.
        let mut reached = self.units.iter().filter(|unit| unit.end() > usual).take(2);
        if self.window.is_ended() || reached.all(|unit| unit.first.segment.independent) {
            return None;
        }
        let index =
            self.units.iter().rposition(|unit| unit.first.segment.independent && unit.first.segment.start <= usual)?;
        let unit = self.units.get(index)?;
        let unlisted = self.counted(self.units.first()?.first.header.gaps);
        let gaps = self.gaps_before_media() + self.counted(unit.first.header.gaps).saturating_sub(unlisted);
        let gaps = times(gaps.min(GAPS_MAX).cast_signed(), TARGET_DURATION);
        let within = (usual.min(unit.end() - PART_TARGET) - unit.first.segment.start).max(MediaTime::ZERO);
        Some(self.units.iter().take(index).fold(gaps + within, |sum, unit| sum + unit.duration()))
    }

    fn write_segment(&self, f: &mut Formatter<'_>, unit: &Unit<'_>) -> fmt::Result {
        if let Some(date) = date_time(unit.first.segment.unix_ms) {
            writeln!(f, "#EXT-X-PROGRAM-DATE-TIME:{date}")?;
        }
        let listed = if self.layout.latency == Latency::Low { PARTS_LISTED } else { LONG_PARTS_LISTED };
        // With parts in an ended playlist, hls.js waits forever if one track ends before the middle of the last.
        if self.layout.has_parts() && !self.window.is_ended() && self.end - unit.end() < listed {
            for run in unit.parts(self.layout) {
                let Some(first) = run.first() else { continue };
                // A single frame can outlast the target, which no listed duration may (4.4.4.9).
                let duration =
                    run.iter().fold(MediaTime::ZERO, |sum, part| sum + part.duration).min(self.layout.part_target());
                let uri = self.uri(self.layout.part_kind(), unit, first.number);
                let independent = if first.independent || !self.tracks.has_video() { ",INDEPENDENT=YES" } else { "" };
                writeln!(f, "#EXT-X-PART:DURATION={},URI=\"{uri}\"{independent}", seconds(duration))?;
            }
        }
        if unit.is_complete {
            let uri = self.uri(self.layout.segment_kind(), unit, unit.number);
            writeln!(f, "#EXTINF:{},\n{uri}", seconds(unit.duration()))?;
        }
        Ok(())
    }

    fn uri(&self, kind: Kind, unit: &Unit<'_>, number: u64) -> impl Display {
        let header = &unit.first.header;
        let name = Name { kind, run: if kind == Kind::Init { header.init_run } else { header.run }, number };
        fmt::from_fn(move |f| write!(f, "{}{name}{}", self.options.prefix, self.options.suffix))
    }
}

const fn times(factor: i64, time: MediaTime) -> MediaTime {
    ms(factor * time.millis())
}

fn seconds(time: MediaTime) -> impl Display {
    fmt::from_fn(move |f| write!(f, "{}.{:03}", time.millis() / 1_000, time.millis() % 1_000))
}

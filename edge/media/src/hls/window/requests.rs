//! Answers requests for a window's files, and blocking playlist reloads.

use super::{Entry, Window, concat};
use crate::{
    format::cmaf::{self, Selection},
    hls::{
        Container, Layout, Name,
        event::Part,
        gap::GapFile,
        layout::{Grouping, Unit},
        name::Kind,
        webvtt,
    },
};
use bytes::Bytes;
use proto::stream::Latency;
use std::sync::Arc;

/// The Advance Part Limit: three seconds of parts (6.2.5.2).
const PARTS_AHEAD_MAX: u32 = 15;
const SEGMENTS_AHEAD_MAX: u64 = 2;

/// A media sequence number and a part index.
type Position = (u64, u32);

/// How far a playlist has come.
#[derive(Debug, Clone, Copy)]
pub(in crate::hls) struct Progress {
    /// The media sequence number of the segment that gets the next part.
    pub(in crate::hls) sequence: u64,
    /// How many parts that segment has.
    pub(in crate::hls) parts: u32,
    /// The segment before it, unless that is a gap.
    pub(in crate::hls) previous: Option<CompleteSegment>,
}

#[derive(Debug, Clone, Copy)]
pub(in crate::hls) struct CompleteSegment {
    pub(in crate::hls) sequence: u64,
    pub(in crate::hls) parts: u32,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Found {
    Ready(Bytes),
    Assemble(Assembly),
    /// It is hinted, or another edge may already list it.
    Pending,
    Absent,
}

/// A file that costs a copy, so that it is worth caching.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Assembly {
    /// Empty for an initialization section.
    fragments: Vec<Bytes>,
    init: Arc<cmaf::Init>,
    container: Container,
    tracks: Selection,
}

impl Assembly {
    pub fn build(&self) -> Result<Bytes, cmaf::Error> {
        let data = concat(self.fragments.iter().map(|data| &**data));
        match self.container {
            Container::Fmp4 if self.fragments.is_empty() => Ok(self.tracks.init(&self.init)?.data),
            Container::Fmp4 => self.tracks.fmp4(&self.init, &data),
            Container::Ts => self.tracks.mpegts(&self.init, &data),
        }
    }
}

/// The state of a blocking playlist reload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reload {
    Ready,
    Pending,
    TooFar,
}

impl Window {
    pub fn find(&self, name: &Name) -> Found {
        self.find_tracks(name, Selection::Stored)
    }

    pub fn find_tracks(&self, name: &Name, tracks: Selection) -> Found {
        if let Some(content) = GapFile::content(name) {
            return Found::Ready(if tracks.is_captions() { webvtt::file([]).into() } else { content });
        }
        let found = match name.kind {
            Kind::Init => self.find_init(name, tracks),
            Kind::Part => self.find_part(name, tracks),
            Kind::Segment => self.find_segment(name, tracks),
            Kind::TsSegment => self.find_unit(name, Grouping::Segments, Container::Ts, tracks),
            Kind::Gop => self.find_unit(name, Grouping::WholeGops, Container::Fmp4, tracks),
            Kind::TsGop => self.find_unit(name, Grouping::WholeGops, Container::Ts, tracks),
            Kind::LongPart | Kind::LongGopPart => self.find_long_part(name, tracks),
        };
        match found {
            Some(found) => found,
            None if self.expects(name) => Found::Pending,
            None => Found::Absent,
        }
    }

    fn find_init(&self, name: &Name, tracks: Selection) -> Option<Found> {
        let is_named = |entry: &&Entry| entry.header.init_run == name.run && entry.header.init_number == name.number;
        let entry = self.entries().rfind(is_named)?;
        Some(self.stored_file(entry, &entry.header.init.data, &[], tracks))
    }

    fn find_part(&self, name: &Name, tracks: Selection) -> Option<Found> {
        let mut of_run = self.entries().rev().filter(|entry| entry.header.run == name.run);
        of_run.find_map(|entry| {
            let part = entry.parts.iter().find(|part| part.number == name.number)?;
            Some(self.stored_file(entry, &part.data, std::slice::from_ref(part), tracks))
        })
    }

    fn find_segment(&self, name: &Name, tracks: Selection) -> Option<Found> {
        let is_named = |entry: &&Entry| entry.header.run == name.run && entry.header.sequence == name.number;
        let entry = self.complete.iter().rfind(is_named)?;
        Some(self.stored_file(entry, &entry.segment.data, &entry.parts, tracks))
    }

    /// Finds a playlist's segment that is not stored as such: one in MPEG-TS, or a whole GOP.
    fn find_unit(&self, name: &Name, grouping: Grouping, container: Container, tracks: Selection) -> Option<Found> {
        let unit = self.units_of_run(name.run, grouping).find(|unit| unit.number == name.number && unit.is_complete)?;
        Some(self.assemble(unit.first, &mut unit.all_parts(), container, tracks))
    }

    /// A long part has the number of the first of the window's parts that it joins.
    fn find_long_part(&self, name: &Name, tracks: Selection) -> Option<Found> {
        let whole_gops = name.kind == Kind::LongGopPart;
        let layout = Layout { container: Container::Fmp4, latency: Latency::Mobile, whole_gops };
        let mut units = self.units_of_run(name.run, layout.grouping());
        let unit = units.find(|unit| unit.all_parts().any(|part| part.number == name.number))?;
        let is_named = |parts: &Vec<&Part>| parts.first().is_some_and(|part| part.number == name.number);
        match unit.parts(layout).into_iter().find(is_named) {
            Some(parts) => Some(self.assemble(unit.first, &mut parts.into_iter(), Container::Fmp4, tracks)),
            None if unit.is_complete => None,
            None => Some(Found::Pending),
        }
    }

    fn units_of_run(&self, run: u32, grouping: Grouping) -> impl Iterator<Item = Unit<'_>> {
        self.units(grouping).into_iter().filter(move |unit| unit.first.header.run == run)
    }

    /// `data` is the file with the stored tracks. Any other selection is assembled from `parts`.
    fn stored_file(&self, entry: &Entry, data: &Bytes, parts: &[Part], tracks: Selection) -> Found {
        if tracks == Selection::Stored {
            return Found::Ready(data.clone());
        }
        self.assemble(entry, &mut parts.iter(), Container::Fmp4, tracks)
    }

    fn assemble(
        &self,
        entry: &Entry,
        parts: &mut dyn Iterator<Item = &Part>,
        container: Container,
        tracks: Selection,
    ) -> Found {
        if let Selection::Captions(language) = tracks {
            let numbers: Vec<_> = parts.map(|part| part.number).collect();
            return self.subtitles(language, container, &numbers);
        }
        let init = entry.header.init.clone();
        if tracks.is_empty(&init) || (container == Container::Ts && !tracks.fits_mpegts(&init)) {
            return Found::Absent;
        }
        let fragments = parts.map(|part| part.data.clone()).collect();
        Found::Assemble(Assembly { fragments, init, container, tracks })
    }

    /// Whether a missing file may appear soon, so that its request should wait.
    ///
    /// A new packager does not take over the hinted name: a cache may hold a part that its predecessor served under it.
    fn expects(&self, name: &Name) -> bool {
        let Some(newest) = self.newest() else { return true };
        let Some((sequence, _)) = self.position() else { return true };
        let (next, ahead) = match name.kind {
            Kind::Part | Kind::LongPart | Kind::LongGopPart => (newest.next_part(), PARTS_AHEAD_MAX.into()),
            Kind::Gop | Kind::TsGop => (newest.header.gop, SEGMENTS_AHEAD_MAX),
            Kind::Init | Kind::Segment | Kind::TsSegment => (sequence, SEGMENTS_AHEAD_MAX),
        };
        if !(next..=next + ahead).contains(&name.number) {
            return false;
        }
        let is_running = name.run == newest.header.run && !self.ended;
        is_running || self.entries().all(|entry| entry.header.run != name.run)
    }

    /// Whether the playlist has what `_HLS_msn` and `_HLS_part` ask for (6.2.5.2).
    pub fn reload(&self, layout: Layout, mut msn: u64, mut part: Option<u32>) -> Reload {
        let Some(Progress { sequence, parts, previous }) = self.progress(layout) else { return Reload::Pending };
        // A part beyond the end of a complete segment means the first part of the next.
        if let Some(previous) = previous
            && previous.sequence == msn
            && part.is_some_and(|part| part >= previous.parts)
        {
            msn = sequence;
            part = Some(0);
        }
        let present = if msn == sequence { parts } else { 0 };
        if self.ended || msn < sequence || part.is_some_and(|part| part < present) {
            return Reload::Ready;
        }
        let first_too_far = sequence + SEGMENTS_AHEAD_MAX + u64::from(parts > 0);
        if msn >= first_too_far || part >= Some(present + PARTS_AHEAD_MAX) {
            return Reload::TooFar;
        }
        Reload::Pending
    }

    /// The `_HLS_msn` and `_HLS_part` that ask for a playlist's next part.
    pub fn next_position(&self, layout: Layout) -> Option<Position> {
        let progress = self.progress(layout)?;
        Some((progress.sequence, progress.parts))
    }

    /// The parts of a playlist's segments from a position on.
    pub fn parts_from(&self, layout: Layout, (msn, part): Position) -> Vec<Name> {
        let mut names = Vec::new();
        for unit in self.listed_units(layout.grouping()).iter().filter(|unit| unit.sequence() >= msn) {
            let skipped = if unit.sequence() == msn { part as usize } else { 0 };
            let numbers = unit.parts(layout).into_iter().skip(skipped).filter_map(|run| Some(run.first()?.number));
            names.extend(numbers.map(|number| Name { kind: layout.part_kind(), run: unit.first.header.run, number }));
        }
        names
    }

    /// Like [`Self::position`], but counted as a playlist with this layout does, with its gaps.
    pub(in crate::hls) fn progress(&self, layout: Layout) -> Option<Progress> {
        // Every blocked request asks this after every part, so the usual layout does without building units.
        let is_as_stored = !layout.whole_gops && layout.latency == Latency::Low;
        let mut progress = if is_as_stored { self.progress_of_entries()? } else { self.progress_of_units(layout)? };
        progress.sequence += self.newest()?.header.gaps + self.trailing_gaps();
        progress.previous = progress.previous.filter(|previous| previous.sequence + 1 == progress.sequence);
        Some(progress)
    }

    /// Its `sequence` does not count gaps yet, and `previous` is the last complete segment even if gaps follow it.
    fn progress_of_entries(&self) -> Option<Progress> {
        let (sequence, parts) = self.position()?;
        let previous = self.complete.back().map(|last| CompleteSegment {
            sequence: last.header.sequence + last.header.gaps,
            parts: saturating_count(last.parts.len()),
        });
        Some(Progress { sequence, parts, previous })
    }

    /// The same for any layout.
    fn progress_of_units(&self, layout: Layout) -> Option<Progress> {
        let units = self.units(layout.grouping());
        let part_count = |unit: &Unit<'_>| saturating_count(unit.parts(layout).len());
        let last = units.last()?;
        let sequence = if last.is_complete { last.number + 1 } else { last.number };
        let parts = if last.is_complete { 0 } else { part_count(last) };
        let complete = units.iter().rfind(|unit| unit.is_complete);
        let previous = complete.map(|unit| CompleteSegment { sequence: unit.sequence(), parts: part_count(unit) });
        Some(Progress { sequence, parts, previous })
    }
}

fn saturating_count(len: usize) -> u32 {
    u32::try_from(len).unwrap_or(u32::MAX)
}

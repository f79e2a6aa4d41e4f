//! Answers requests for a window's files, and blocking playlist reloads.

use super::{Entry, Window, concat};
use crate::{
    format::cmaf::{self, Selection},
    hls::{Container, Layout, Name, event::Part, gap::GapFile, layout::Unit, name::Kind, webvtt},
};
use bytes::Bytes;
use proto::stream::Latency;
use std::sync::Arc;

/// The Advance Part Limit: three seconds of parts (6.2.5.2).
const PARTS_AHEAD_MAX: u32 = 15;
const SEGMENTS_AHEAD_MAX: u64 = 2;

/// A media sequence number and a part index.
type Position = (u64, u32);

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
        let Name { kind, run, number } = *name;
        let units = |whole_gops| self.units(whole_gops).into_iter().filter(move |unit| unit.first.header.run == run);
        let container = if matches!(kind, Kind::TsSegment | Kind::TsGop) { Container::Ts } else { Container::Fmp4 };
        let assemble =
            |entry: &Entry, parts: &mut dyn Iterator<Item = &Part>| self.assemble(entry, parts, container, tracks);
        let stored = |entry: &Entry, data: &Bytes, parts: &[Part]| {
            if tracks == Selection::Stored { Found::Ready(data.clone()) } else { assemble(entry, &mut parts.iter()) }
        };
        let mut of_run = self.entries().rev().filter(|entry| entry.header.run == run);
        let found = match kind {
            Kind::Init => self
                .entries()
                .rfind(|entry| (entry.header.init_run, entry.header.init_number) == (run, number))
                .map(|entry| stored(entry, &entry.header.init.data, &[])),
            Kind::Part => of_run.find_map(|entry| {
                let part = entry.parts.iter().find(|part| part.number == number)?;
                Some(stored(entry, &part.data, std::slice::from_ref(part)))
            }),
            Kind::Segment => {
                let entry =
                    self.complete.iter().rfind(|entry| (entry.header.run, entry.header.sequence) == (run, number));
                entry.map(|entry| stored(entry, &entry.segment.data, &entry.parts))
            }
            Kind::TsSegment | Kind::Gop | Kind::TsGop => {
                let unit = units(kind != Kind::TsSegment).find(|unit| unit.number == number && unit.is_complete);
                unit.map(|unit| assemble(unit.first, &mut unit.all_parts()))
            }
            Kind::LongPart | Kind::LongGopPart => {
                let layout = Layout {
                    container: Container::Fmp4,
                    latency: Latency::Mobile,
                    whole_gops: kind == Kind::LongGopPart,
                };
                let unit = units(layout.whole_gops).find(|unit| unit.all_parts().any(|part| part.number == number));
                let is_wanted = |run: &Vec<&Part>| run.first().is_some_and(|part| part.number == number);
                unit.and_then(|unit| match unit.parts(layout).into_iter().find(is_wanted) {
                    Some(run) => Some(assemble(unit.first, &mut run.into_iter())),
                    None => (!unit.is_complete).then_some(Found::Pending),
                })
            }
        };
        found.unwrap_or_else(|| if self.expects(name) { Found::Pending } else { Found::Absent })
    }

    fn assemble(
        &self,
        entry: &Entry,
        parts: &mut dyn Iterator<Item = &Part>,
        container: Container,
        tracks: Selection,
    ) -> Found {
        if let Selection::Captions(language) = tracks {
            return self.subtitles(language, container, &Vec::from_iter(parts.map(|part| part.number)));
        }
        let init = entry.header.init.clone();
        if tracks.is_empty(&init) || (container == Container::Ts && !tracks.fits_mpegts(&init)) {
            return Found::Absent;
        }
        Found::Assemble(Assembly { fragments: parts.map(|part| part.data.clone()).collect(), init, container, tracks })
    }

    /// A successor does not take over the hinted name: a cache may hold a part that its predecessor served under it.
    fn expects(&self, name: &Name) -> bool {
        let Some((newest, (sequence, _))) = self.newest().zip(self.position()) else { return true };
        let is_running = name.run == newest.header.run && !self.ended;
        let (next, ahead) = match name.kind {
            Kind::Part | Kind::LongPart | Kind::LongGopPart => (newest.next_part(), PARTS_AHEAD_MAX.into()),
            Kind::Gop | Kind::TsGop => (newest.header.gop, SEGMENTS_AHEAD_MAX),
            Kind::Init | Kind::Segment | Kind::TsSegment => (sequence, SEGMENTS_AHEAD_MAX),
        };
        (next..=next + ahead).contains(&name.number)
            && (is_running || self.entries().all(|entry| entry.header.run != name.run))
    }

    /// Whether the playlist has what `_HLS_msn` and `_HLS_part` ask for (6.2.5.2).
    pub fn reload(&self, layout: Layout, msn: u64, part: Option<u32>) -> Reload {
        let Some(((sequence, parts), last)) = self.position_in(layout) else { return Reload::Pending };
        let is_past = last.is_some_and(|(last, parts)| last == msn && part >= Some(parts));
        let (msn, part) = if is_past { (sequence, Some(0)) } else { (msn, part) };
        let present = if msn == sequence { parts } else { 0 };
        if self.ended || msn < sequence || part.is_some_and(|part| part < present) {
            Reload::Ready
        } else if msn >= sequence + SEGMENTS_AHEAD_MAX + u64::from(parts > 0) || part >= Some(present + PARTS_AHEAD_MAX)
        {
            Reload::TooFar
        } else {
            Reload::Pending
        }
    }

    /// The `_HLS_msn` and `_HLS_part` that ask for a playlist's next part.
    pub fn next_position(&self, layout: Layout) -> Option<Position> {
        self.position_in(layout).map(|(next, _)| next)
    }

    /// The parts of a playlist's segments from a position on.
    pub fn parts_from(&self, layout: Layout, (msn, part): Position) -> Vec<Name> {
        let mut names = Vec::new();
        for unit in self.listed_units(layout.whole_gops).iter().filter(|unit| unit.sequence() >= msn) {
            let skipped = if unit.sequence() == msn { part as usize } else { 0 };
            let numbers = unit.parts(layout).into_iter().skip(skipped).filter_map(|run| Some(run.first()?.number));
            names.extend(numbers.map(|number| Name { kind: layout.part_kind(), run: unit.first.header.run, number }));
        }
        names
    }

    /// [`Self::position`] in a playlist, and the sequence number and part count of its last complete segment.
    pub(in crate::hls) fn position_in(&self, layout: Layout) -> Option<(Position, Option<Position>)> {
        let count = |len: usize| u32::try_from(len).unwrap_or(u32::MAX);
        // Every blocked request asks this after every part.
        let ((next, parts), last) = if !layout.whole_gops && layout.latency == Latency::Low {
            (
                self.position()?,
                self.complete.back().map(|last| (last.header.sequence + last.header.gaps, count(last.parts.len()))),
            )
        } else {
            let units = self.units(layout.whole_gops);
            let parts = |unit: &Unit<'_>| count(unit.parts(layout).len());
            let next = units
                .last()
                .map(|unit| if unit.is_complete { (unit.number + 1, 0) } else { (unit.number, parts(unit)) })?;
            (next, units.iter().rfind(|unit| unit.is_complete).map(|unit| (unit.sequence(), parts(unit))))
        };
        let sequence = next + self.newest()?.header.gaps + self.trailing_gaps();
        Some(((sequence, parts), last.filter(|(last, _)| last + 1 == sequence)))
    }
}

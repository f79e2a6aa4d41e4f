//! The ways in which playlists present a window. All of them share its bytes: longer parts and segments are runs of shorter ones.

use super::{
    Container, PART_TARGET, TARGET_DURATION, Window,
    event::Part,
    name::Kind,
    window::{Entry, total_duration},
};
use crate::{MediaTime, time::ms};
use proto::stream::Latency;

/// It fits x264's default of 250 frames at 24 fps. A longer GOP is split.
pub(super) const GOP_TARGET_DURATION: MediaTime = ms(12_000);
/// Three target durations, the least that a playlist lists (6.2.2).
const GOPS_LISTED: MediaTime = ms(36_000);
const PARTS_PER_LONG_PART: usize = 5;
const CHROMIUM_GOPS_MIN: usize = 3;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Layout {
    pub container: Container,
    /// MPEG-TS has no parts at any latency.
    pub latency: Latency,
    /// A segment lasts until the next keyframe, for players that can start only at a segment's beginning.
    pub whole_gops: bool,
}

/// What makes one segment of a playlist.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Grouping {
    /// One segment of the window.
    Segments,
    /// The window's segments of one GOP.
    WholeGops,
}

impl Layout {
    /// The shortest segments and parts of a container.
    pub const fn short(container: Container) -> Self {
        Self { container, latency: Latency::Low, whole_gops: false }
    }

    pub const fn target_duration(self) -> MediaTime {
        if self.whole_gops { GOP_TARGET_DURATION } else { TARGET_DURATION }
    }

    pub const fn has_parts(self) -> bool {
        matches!((self.container, self.latency), (Container::Fmp4, Latency::Low | Latency::Mobile))
    }

    pub(super) const fn grouping(self) -> Grouping {
        if self.whole_gops { Grouping::WholeGops } else { Grouping::Segments }
    }

    /// How many of the window's parts make one.
    const fn run_len(self) -> usize {
        if matches!(self.latency, Latency::Mobile) { PARTS_PER_LONG_PART } else { 1 }
    }

    pub(super) fn part_target(self) -> MediaTime {
        (0..self.run_len()).fold(MediaTime::ZERO, |sum, _| sum + PART_TARGET)
    }

    pub(super) const fn segment_kind(self) -> Kind {
        match (self.container, self.whole_gops) {
            (Container::Fmp4, false) => Kind::Segment,
            (Container::Fmp4, true) => Kind::Gop,
            (Container::Ts, false) => Kind::TsSegment,
            (Container::Ts, true) => Kind::TsGop,
        }
    }

    pub(super) const fn part_kind(self) -> Kind {
        match (self.latency, self.whole_gops) {
            (Latency::Mobile, false) => Kind::LongPart,
            (Latency::Mobile, true) => Kind::LongGopPart,
            (Latency::Low | Latency::Standard, _) => Kind::Part,
        }
    }
}

/// A segment of a playlist, which is one or more of the window's.
#[derive(Debug)]
pub(super) struct Unit<'a> {
    /// As in its name.
    pub(super) number: u64,
    pub(super) first: &'a Entry,
    pub(super) entries: Vec<&'a Entry>,
    pub(super) is_complete: bool,
}

impl<'a> Unit<'a> {
    pub(super) const fn sequence(&self) -> u64 {
        self.number + self.first.header.gaps
    }

    pub(super) fn duration(&self) -> MediaTime {
        total_duration(self.entries.iter().map(|entry| &entry.segment))
    }

    pub(super) fn end(&self) -> MediaTime {
        self.entries.last().unwrap_or(&self.first).segment.end()
    }

    pub(super) fn size(&self) -> usize {
        self.entries.iter().map(|entry| entry.size()).sum()
    }

    pub(super) fn all_parts(&self) -> impl Iterator<Item = &'a Part> {
        self.entries.iter().flat_map(|entry| &entry.parts)
    }

    /// Its complete parts, each as a run of the window's.
    pub(super) fn parts(&self, layout: Layout) -> Vec<Vec<&'a Part>> {
        let all: Vec<_> = self.all_parts().collect();
        all.chunks(layout.run_len())
            .filter(|run| self.is_complete || run.len() == layout.run_len())
            .map(<[_]>::to_vec)
            .collect()
    }
}

impl Window {
    /// All available segments, including the open one. A GOP is known to be complete when the next one starts, or after a short part.
    pub(super) fn units(&self, grouping: Grouping) -> Vec<Unit<'_>> {
        let whole_gops = grouping == Grouping::WholeGops;
        let mut units: Vec<Unit<'_>> = Vec::new();
        for entry in self.entries() {
            let number = if whole_gops { entry.header.gop } else { entry.header.sequence };
            let starts_unit = !whole_gops || entry.starts_gop();
            if starts_unit {
                units.push(Unit { number, first: entry, entries: vec![entry], is_complete: true });
            } else if let Some(unit) = units.last_mut() {
                unit.entries.push(entry);
            }
        }
        if let Some(last) = units.last_mut() {
            let may_continue = whole_gops && !self.newest().is_some_and(Entry::ends_with_short_part);
            last.is_complete = self.is_ended() || self.trailing_gaps() > 0 || (!may_continue && self.open.is_none());
        }
        units
    }

    /// The segments of a playlist, including the open one.
    pub(super) fn listed_units(&self, grouping: Grouping) -> Vec<Unit<'_>> {
        let mut units = self.units(grouping);
        let first_epoch = self.first_epoch();
        if grouping == Grouping::WholeGops {
            units.retain(|unit| unit.first.header.first_epoch == first_epoch);
            let end = units.iter().rfind(|unit| unit.is_complete).map_or(MediaTime::ZERO, Unit::end);
            units.retain(|unit| end - unit.end() < GOPS_LISTED);
        } else {
            units.retain(|unit| unit.number >= self.listed_from);
        }
        units
    }

    /// Chromium's built-in player queues the last three segments, and fails if it has loaded them all when playback begins.
    pub fn can_start_chromium(&self) -> bool {
        let gops = self.listed_units(Grouping::WholeGops);
        gops.iter().filter(|unit| unit.is_complete).count() >= CHROMIUM_GOPS_MIN
    }

    /// The layout for a new player. It gets whole GOPs if one of the last two has several segments.
    pub fn layout(&self, container: Container, latency: Option<Latency>) -> Layout {
        let units = self.listed_units(Grouping::WholeGops);
        let mut recent = units.iter().rev().filter(|unit| unit.is_complete).take(2);
        // VLC reloads once per target duration, and would run out of a shorter playlist. Players of MPEG-TS can wait for a keyframe.
        let listed = total_duration(units.iter().flat_map(|unit| &unit.entries).map(|entry| &entry.segment));
        let is_long_enough = container == Container::Fmp4 || listed >= GOP_TARGET_DURATION + GOP_TARGET_DURATION;
        let whole_gops = is_long_enough && recent.any(|unit| unit.duration() > super::SEGMENT_DURATION_MAX);
        Layout { container, latency: latency.unwrap_or(self.latency), whole_gops }
    }
}

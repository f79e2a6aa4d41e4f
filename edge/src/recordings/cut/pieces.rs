//! Makes the listing of a cut, with pieces in place of the segments that it changes. It does no I/O.
//!
//! Segments of which nothing is kept are left out, and one that would lose a whole track is merged with its neighbour.
//! Each changed group of segments becomes a [`Piece`], whose name has a fingerprint of what it keeps.

use super::{
    Cut,
    boundary::{Boundary, Slot},
    bounds::{Bounds, Placed},
};
use crate::recordings::{
    cues::Cues,
    name::{Checksums, Mark, SegmentName, checksum},
    segments::{Details, Entry},
    store::Listing,
};
use media::format::cmaf::{Excerpt, Outline, Timing};
use std::{
    collections::BTreeMap,
    ops::{Range, RangeInclusive},
    sync::Arc,
};

/// How to make a segment that the store does not have.
#[derive(Debug)]
pub(crate) struct Piece {
    pub(super) sources: Vec<SegmentName>,
    pub(super) excerpt: Excerpt,
    /// The segments that decode the excerpt's encoded video.
    pub(super) inputs: Vec<SegmentName>,
}

/// One end of a cut.
#[derive(Debug)]
pub(super) struct Side {
    /// The segment in which it was asked for.
    pub(super) index: usize,
    /// The segments that it may change. They share one clock.
    pub(super) reach: RangeInclusive<usize>,
    pub(super) boundary: Boundary,
}

impl Side {
    /// Its boundary, if the group starts or ends within its reach.
    fn boundary_for(&self, group: &Group) -> Option<&Boundary> {
        let reaches = self.reach.contains(group.start()) || self.reach.contains(group.end());
        reaches.then_some(&self.boundary)
    }
}

/// The ends of a cut that apply to a group.
struct Boundaries<'a> {
    start: Option<&'a Boundary>,
    end: Option<&'a Boundary>,
}

#[derive(Debug)]
pub(super) struct Plan {
    /// The segments of which anything may be kept.
    pub(super) indices: Range<usize>,
    pub(super) start: Option<Side>,
    pub(super) end: Option<Side>,
    /// The outlines of all segments within the reach of a side.
    pub(super) outlines: BTreeMap<usize, Arc<Outline>>,
    pub(super) is_inward: bool,
}

/// Which kinds of media some segments have.
#[derive(Default, PartialEq, Eq)]
struct Tracks {
    video: bool,
    audio: bool,
}

/// A video frame that is copied or encoded again.
struct KeptFrame {
    dts: i64,
    /// It is known to be a keyframe.
    keyframe: bool,
}

/// The segments that become one entry.
type Group = RangeInclusive<usize>;

impl Plan {
    pub(super) const fn new(indices: Range<usize>) -> Self {
        Self { indices, start: None, end: None, outlines: BTreeMap::new(), is_inward: false }
    }

    pub(super) fn listing(&self, all: &[Placed], bounds: &Bounds, whole_cues: &Cues) -> Listing {
        let groups = self.groups(all, bounds);
        let mut cut = Cut { is_inward: self.is_inward, ends_interval: bounds.ends_interval, ..Cut::default() };
        let mut cues = Cues::default();
        let mut entries = Vec::with_capacity(groups.len());
        for (number, group) in groups.iter().enumerate() {
            let sources = all.get(group.clone()).unwrap_or_default();
            let Some(first) = sources.first() else { continue };
            let is_last = number + 1 == groups.len() && self.end.is_some();
            let is_first = number == 0 && self.start.is_some();
            let piece = self.piece(all, group);
            let piece_entry = self.entry(sources, group, is_first, is_last);
            let entry = match (piece, piece_entry) {
                (Some(piece), Some(entry)) => {
                    cues.join(whole_cues, &piece.sources, entry.name, |pts_ms| piece.excerpt.covers_cue(pts_ms));
                    cut.pieces.insert(entry.name, Arc::new(piece));
                    entry
                }
                _ => {
                    cues.copy(whole_cues, first.entry.name);
                    first.entry
                }
            };
            if number == 0 {
                let start_ms = |entry: Entry| entry.details.map_or(0, |details| details.start_ms);
                let trimmed_ms = start_ms(entry) - start_ms(first.entry);
                cut.origin_ms = first.position.saturating_add_signed(trimmed_ms);
            }
            entries.push(entry);
        }
        if let (Some(first), Some(last)) = (groups.first(), groups.last()) {
            cut.positions = self.shown(all, *first.start()..=*last.end(), |placed| placed.position);
            cut.dates = self.shown(all, *first.start()..=*last.end(), |placed| placed.date);
        }
        Listing::of(entries.into_iter().collect(), cues.into(), bounds.is_complete).with_cut(cut)
    }

    /// What is shown of these segments, on a clock.
    fn shown(&self, all: &[Placed], indices: Group, clock: fn(&Placed) -> u64) -> Range<u64> {
        let at = |side: &Side| {
            let placed = all.get(side.index)?;
            let offset_ms = side.boundary.time.saturating_sub(placed.media()?.start);
            Some(clock(placed).saturating_add_signed(offset_ms))
        };
        let start = all.get(*indices.start()).map_or(0, clock);
        let end = all.get(*indices.end()).map_or(0, |last| clock(last).saturating_add(last.entry.duration_ms));
        let start = self.start.as_ref().and_then(at).unwrap_or(start);
        let end = match &self.end {
            // The last frames may be shown after the end of their segment, but an end in a gap shows nothing of the gap.
            Some(side) if side.boundary.dts != i64::MAX || side.index > *indices.end() => at(side).unwrap_or(end),
            Some(side) => at(side).unwrap_or(end).min(end),
            None => end,
        };
        start..end.max(start)
    }

    fn groups(&self, all: &[Placed], bounds: &Bounds) -> Vec<Group> {
        let is_kept = |index: &usize| self.keeps_any(*index);
        let Some(first) = self.indices.clone().find(is_kept) else { return Vec::new() };
        let Some(last) = self.indices.clone().rfind(is_kept) else { return Vec::new() };
        let mut groups = Vec::from_iter((first..=last).map(|index| index..=index));
        // Players that load a track on its own stall at a segment without frames.
        if self.loses_track(first) {
            if first + 1 == all.len() && !bounds.is_complete {
                return Vec::new();
            }
            merge(&mut groups, 0, self.start.as_ref());
        }
        if let Some(number) = groups.len().checked_sub(2)
            && self.loses_track(last)
        {
            merge(&mut groups, number, self.end.as_ref());
        }
        if let Some(settled_ms) = bounds.settled_ms {
            groups.retain(|group| {
                let Some(last) = all.get(*group.end()) else { return true };
                last.position.saturating_add(last.entry.duration_ms) <= settled_ms
            });
        }
        groups
    }

    /// Whether anything of a segment is kept. One that was not read is kept whole.
    fn keeps_any(&self, index: usize) -> bool {
        if !self.outlines.contains_key(&index) {
            return true;
        }
        self.tracks(&(index..=index)) != Tracks::default()
    }

    fn loses_track(&self, index: usize) -> bool {
        let Some(outline) = self.outlines.get(&index) else { return false };
        let stored = Tracks { video: !outline.pictures.is_empty(), audio: !outline.audio.is_empty() };
        self.tracks(&(index..=index)) != stored
    }

    /// Whether any video and any audio is kept.
    fn tracks(&self, group: &Group) -> Tracks {
        let excerpt = self.excerpt(group);
        let mut audio = self.outlines.range(group.clone()).flat_map(|(_, outline)| &outline.audio);
        Tracks { video: !self.video(group).is_empty(), audio: audio.any(|span| excerpt.covers(span)) }
    }

    fn video(&self, group: &Group) -> Vec<KeptFrame> {
        let excerpt = self.excerpt(group);
        let pictures = self.outlines.range(group.clone()).flat_map(|(_, outline)| &outline.pictures);
        let copied = pictures
            .filter(|it| excerpt.copies(it.timing))
            .map(|it| KeptFrame { dts: it.timing.dts, keyframe: it.keyframe });
        let encoded = excerpt.encoded_runs().flat_map(|run| run.iter().enumerate());
        let encoded = encoded.map(|(number, timing)| KeptFrame { dts: timing.dts, keyframe: number == 0 });
        copied.chain(encoded).collect()
    }

    /// The boundaries that apply to these segments.
    fn boundaries(&self, group: &Group) -> Boundaries<'_> {
        Boundaries {
            start: self.start.as_ref().and_then(|side| side.boundary_for(group)),
            end: self.end.as_ref().and_then(|side| side.boundary_for(group)),
        }
    }

    fn slots(&self, group: &Group) -> Vec<&Slot> {
        let Boundaries { start, end } = self.boundaries(group);
        let from = start.map_or(i64::MIN, |start| start.time);
        let to = end.map_or(i64::MAX, |end| end.time);
        let span = from..to;
        let mut slots = Vec::from_iter(start.into_iter().chain(end).flat_map(|boundary| &boundary.slots));
        slots.retain(|slot| group.contains(&slot.index) && span.contains(&slot.timing.pts));
        // Within one GOP, both boundaries have a slot for the last frames.
        slots.sort_by_key(|slot| slot.timing.dts);
        slots.dedup_by_key(|slot| slot.timing.dts);
        slots
    }

    fn excerpt(&self, group: &Group) -> Excerpt {
        let Boundaries { start, end } = self.boundaries(group);
        let mut excerpt = Excerpt::WHOLE;
        if let Some(start) = start {
            excerpt.span.start = start.time;
            excerpt.copied.start = start.dts;
        }
        if let Some(end) = end {
            excerpt.span.end = end.time;
            excerpt.copied.end = end.dts;
        }
        excerpt.encoded = self.slots(group).iter().map(|slot| slot.timing).collect();
        excerpt
    }

    /// `None` for a segment that stays as it is.
    fn piece(&self, all: &[Placed], group: &Group) -> Option<Piece> {
        let outline = self.outlines.get(group.start())?;
        let excerpt = self.excerpt(group);
        if group.start() == group.end() && excerpt.keeps(outline) {
            return None;
        }
        let slots = self.slots(group);
        let first = slots.iter().map(|slot| *slot.inputs.start()).min();
        let last = slots.iter().map(|slot| *slot.inputs.end()).max();
        let inputs = match (first, last) {
            (Some(first), Some(last)) => names(all, first..=last),
            _ => Vec::new(),
        };
        Some(Piece { sources: names(all, group.clone()), excerpt, inputs })
    }

    /// The entry of a piece. `None` for segments that were not read.
    fn entry(&self, sources: &[Placed], group: &Group, is_first: bool, is_last: bool) -> Option<Entry> {
        self.outlines.get(group.start())?;
        let first = sources.first()?;
        let last = sources.last()?;
        let excerpt = self.excerpt(group);
        let video = self.video(group);
        let stored = first.media()?.start..last.media()?.end;
        let first_dts = video.iter().map(|frame| frame.dts).min().unwrap_or(i64::MAX);
        let start_ms = if is_first { first_dts.min(excerpt.span.start).max(stored.start) } else { stored.start };
        let end_ms = if is_last { excerpt.span.end.min(stored.end) } else { stored.end };
        let keyframe = video.iter().filter(|frame| frame.keyframe).map(|frame| frame.dts).min();
        // The number keeps it next to its neighbour.
        let name = if is_first { last.entry.name } else { first.entry.name };
        let mark = Mark::new(fingerprint(&excerpt, sources.len()), is_first, is_last);
        let checksums = Checksums { cut: Some(mark), ..name.fmp4? };
        let name = SegmentName { fmp4: Some(checksums), ..name };
        let details = first.entry.details?;
        let details = Details {
            unix_ms: details.unix_ms.saturating_add(start_ms.abs_diff(stored.start)),
            start_ms,
            keyframe_ms: keyframe.map(|dts| dts.saturating_sub(start_ms).try_into().unwrap_or(0)),
            part: name.own_part(),
            ..details
        };
        let duration_ms = end_ms.saturating_sub(start_ms).max(1).cast_unsigned();
        Some(Entry { name, duration_ms, details: Some(details), ..first.entry })
    }
}

fn names(all: &[Placed], indices: Group) -> Vec<SegmentName> {
    let segments = all.get(indices).unwrap_or_default();
    segments.iter().map(|placed| placed.entry.name).collect()
}

/// Joins a group and the next, if they are on the side's clock.
fn merge(groups: &mut Vec<Group>, number: usize, side: Option<&Side>) {
    let Some([first, second]) = groups.get_mut(number..=number + 1) else { return };
    let Some(side) = side else { return };
    if side.reach.contains(first.end()) && side.reach.contains(second.start()) {
        *first = *first.start()..=*second.end();
        groups.remove(number + 1);
    }
}

/// Identifies what a piece keeps. It must be equal at every edge and in every release, because it becomes part of a URL.
fn fingerprint(Excerpt { span, copied, encoded }: &Excerpt, sources: usize) -> u32 {
    let times = encoded.iter().flat_map(|Timing { dts, pts, .. }| [*dts, *pts]);
    let sources = i64::try_from(sources).unwrap_or(0);
    let words = [span.start, span.end, copied.start, copied.end, sources].into_iter().chain(times);
    let bytes = Vec::from_iter(words.map(i64::to_be_bytes));
    checksum(bytes.as_flattened())
}

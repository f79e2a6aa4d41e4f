//! A window holds the most recent segments of a stream.
//!
//! It grows by applying [`Event`]s, part by part. An old segment is first unlisted, which removes it from playlists, and dropped later, because
//! players may still request it. [`snapshot`] turns a window back into events for another edge.

mod cues;
mod entry;
mod keyframe;
mod renditions;
mod requests;
mod restricted;
mod snapshot;

pub(super) use entry::Entry;
pub use requests::{Assembly, Found, Reload};

use super::{
    Container, Error, Event, HOLD_BACK, Layout, PART_SIZE_MAX, PART_TARGET, SEGMENT_DURATION_MAX, Segment,
    TARGET_DURATION,
    cue_index::CueIndex,
    event::{Header, Part},
    layout::Grouping,
};
use crate::{MediaTime, codec::Codec, format::cmaf, time::ms};
use bytes::Bytes;
use proto::{api::Rendition, stream::Latency};
use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

/// A segment is unlisted when this much follows it.
const LISTED: MediaTime = ms(14_000);
/// It then stays available for its own duration and that of the playlist (6.2.2).
const RETAINED: MediaTime = ms(32_000);
/// The keyframe of a GOP with several segments is listed while new viewers need it.
const LONG_GOP_LISTED: MediaTime = ms(34_000);
/// Playlists of whole GOPs list up to 48 s, followed by the open one.
const LONG_GOP_RETAINED: MediaTime = ms(64_000);
/// Above this size, the window shrinks as far as the specification allows. At twice the size, it shrinks regardless.
const SIZE_MAX: usize = 128 * 1024 * 1024;
const SEGMENTS_MAX: usize = 256;
/// Consecutive gaps: more than the longest reconnect window.
pub(super) const GAPS_MAX: u64 = 160;
const SEGMENT_PARTS_MAX: usize = 16;

fn concat<'a>(chunks: impl Iterator<Item = &'a [u8]>) -> Bytes {
    chunks.collect::<Vec<_>>().concat().into()
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Window {
    complete: VecDeque<Entry>,
    pub(super) open: Option<Entry>,
    /// Segments with a lower sequence number are unlisted.
    pub(super) listed_from: u64,
    ended: bool,
    /// An MP4 file with the newest keyframe if its segment has expired, otherwise empty.
    expired_keyframe: Bytes,
    /// The [`Header::received_ms`] of that segment.
    expired_keyframe_ms: u64,
    renditions: BTreeMap<Rendition, Self>,
    announced: u8,
    copy_offer: Option<(u32, u32)>,
    /// How many gaps its playlists have had.
    pub(super) gaps: u64,
    /// The segment with which a restricted copy starts.
    pub(super) first_permitted: Option<u64>,
    pub(super) latency: Latency,
    pub(super) announced_kbps: u32,
    pub(super) index: CueIndex,
}

impl Window {
    /// An error leaves the window unchanged.
    pub fn apply(&mut self, event: Event) -> Result<(), Error> {
        match event {
            Event::Part { header, part, last } => {
                self.append_part(header, part)?;
                if last {
                    self.complete_segment();
                }
            }
            Event::Complete => self.complete_segment(),
            Event::End => {
                self.complete_segment();
                self.ended = !self.complete.is_empty();
                for window in self.renditions.values_mut() {
                    window.apply(Event::End)?;
                }
            }
            Event::Rendition { name, event } => self.apply_to_rendition(name, *event)?,
            Event::Announce { renditions } => self.announced = renditions,
            Event::CopyOffer(size) => self.copy_offer = size,
            Event::Gaps { total } => self.add_gaps(total)?,
            Event::Cues(index) => self.index = index,
            Event::Latency(latency) => self.latency = latency,
            Event::Bitrate { kbps } => self.announced_kbps = kbps,
            Event::Withdraw => return Err(Error::Malformed),
            Event::Restore { listed_from, keyframe, keyframe_ms } => {
                if !self.entries().any(|entry| entry.header.sequence == listed_from) {
                    return Err(Error::OutOfOrder);
                }
                self.listed_from = listed_from;
                self.expired_keyframe = keyframe;
                self.expired_keyframe_ms = keyframe_ms;
            }
        }
        Ok(())
    }

    /// With a header, the part starts a new segment.
    fn append_part(&mut self, header: Option<Header>, part: Part) -> Result<(), Error> {
        self.check(header.as_ref(), &part)?;
        if let Some(header) = header {
            self.start_segment(header, part.independent);
        }
        let open = self.open.as_mut().ok_or(Error::OutOfOrder)?;
        open.segment.duration = open.segment.duration + part.duration;
        for cue in open.index(&part) {
            self.index.add(cue);
        }
        open.parts.push(part);
        Ok(())
    }

    fn add_gaps(&mut self, total: u64) -> Result<(), Error> {
        if self.ended {
            return Err(Error::OutOfOrder);
        }
        let newest = self.newest().ok_or(Error::OutOfOrder)?;
        self.gaps = total.clamp(newest.header.gaps, newest.header.gaps + GAPS_MAX);
        self.complete_segment();
        // A rendition that lags gets them with its next segment.
        let position = self.position();
        for window in self.renditions.values_mut().filter(|window| window.position() == position) {
            window.gaps = total;
        }
        Ok(())
    }

    /// Checks that a part continues the window, and that it and its segment stay within their limits.
    fn check(&self, header: Option<&Header>, part: &Part) -> Result<(), Error> {
        if let Some(newest) = self.newest()
            && !follows(newest, header, part)
        {
            return Err(Error::OutOfOrder);
        }
        let has_valid_duration = (ms(1)..=SEGMENT_DURATION_MAX).contains(&part.duration);
        if !has_valid_duration || part.data.len() > PART_SIZE_MAX {
            return Err(Error::TooLarge);
        }
        if header.is_none()
            && let Some(open) = &self.open
            && !has_room(open, part)
        {
            return Err(Error::TooLarge);
        }
        Ok(())
    }

    fn start_segment(&mut self, mut header: Header, independent: bool) {
        // The previous packager may still finish a longer version of the open segment. In a recording, the higher epoch wins.
        if let Some(open) = &mut self.open
            && header.resumes(&open.header)
        {
            open.header.epoch = header.epoch;
            open.segment.epoch = header.epoch;
        }
        self.complete_segment();
        if let Some(previous) = self.newest()
            && previous.header.init.data == header.init.data
        {
            header.init = previous.header.init.clone();
        }
        let was_ended = std::mem::take(&mut self.ended);
        if was_ended || self.complete.is_empty() {
            self.listed_from = header.sequence;
            self.index = CueIndex::default();
        }
        if independent {
            self.expired_keyframe = Bytes::new();
        }
        self.gaps = header.gaps;
        self.open = Some(Entry::new(header, independent));
        self.drop_lagging_renditions();
    }

    fn complete_segment(&mut self) {
        let Some(mut entry) = self.open.take() else { return };
        entry.segment.data = concat(entry.chunks());
        let mut rest = entry.segment.data.clone();
        let end = entry.segment.end();
        for part in &mut entry.parts {
            part.data = rest.split_to(part.data.len());
        }
        entry.parts.shrink_to_fit();
        self.complete.push_back(entry);
        self.expire(end);
    }

    /// Unlists and drops old segments. `end` is where the newest complete one ends.
    fn expire(&mut self, end: MediaTime) {
        let age = |segment: &Segment| end - segment.end();
        let entry_point = self.segments().rfind(|segment| segment.independent && end - segment.start >= HOLD_BACK);
        let needed = entry_point.filter(|segment| age(segment) < LONG_GOP_LISTED);
        let recent = self.segments().find(|segment| age(segment) < LISTED);
        let first = needed.into_iter().chain(recent).map(|segment| segment.sequence).min();
        self.listed_from = self.listed_from.max(first.unwrap_or_default());

        while let Some(oldest) = self.complete.front() {
            let is_whole_gop = self.entries().take(2).all(|entry| entry.segment.independent && entry.starts_gop());
            let retained = if is_whole_gop { RETAINED } else { LONG_GOP_RETAINED };
            let is_due = age(&oldest.segment) >= retained;
            if !is_due && self.complete.len() <= SEGMENTS_MAX && self.size() <= 2 * SIZE_MAX {
                break;
            }
            self.drop_oldest();
        }
        self.shrink(SIZE_MAX);
    }

    fn drop_oldest(&mut self) {
        let Some(oldest) = self.complete.pop_front() else { return };
        self.listed_from = self.listed_from.max(oldest.header.sequence + 1);
        self.index.expire(oldest.segment.end().millis().unsigned_abs());
        for window in self.renditions.values_mut() {
            let is_as_old = window.segments().next().is_some_and(|own| own.sequence <= oldest.header.sequence);
            if window.complete.len() > 1 && is_as_old {
                window.drop_oldest();
            }
        }
        if oldest.starts_with_keyframe() && !self.entries().any(|entry| entry.segment.independent) {
            self.expired_keyframe = oldest.first_part_as_file();
            self.expired_keyframe_ms = oldest.header.received_ms;
        }
    }

    /// Drops the oldest segments until the size is at most `bytes`, but keeps the three target durations that must be listed.
    pub fn shrink(&mut self, bytes: usize) {
        self.shrink_keeping(bytes, Duration::ZERO);
    }

    /// The same, but it also keeps at least `kept`.
    pub fn shrink_keeping(&mut self, bytes: usize, kept: Duration) {
        let kept = HOLD_BACK.max(kept.into());
        while self.size() > bytes && self.duration_without_oldest() >= kept {
            self.drop_oldest();
        }
    }

    /// Drops the segments from before a date that a new player's playlist would not list, but keeps at least `kept`.
    pub fn drop_unlisted(&mut self, before_ms: u64, kept: Duration) {
        let grouping = self.layout(Container::Fmp4, None).grouping();
        let first_listed = self.listed_units(grouping).first().map_or(0, |unit| unit.first.header.sequence);
        let needed_from = first_listed.min(self.listed_from);
        let is_unneeded = |segment: &Segment| segment.sequence < needed_from && segment.unix_ms < before_ms;
        let kept = MediaTime::from(kept);
        while self.segments().next().is_some_and(is_unneeded) && self.duration_without_oldest() >= kept {
            self.drop_oldest();
        }
    }

    fn duration_without_oldest(&self) -> MediaTime {
        total_duration(self.segments().skip(1))
    }

    /// The media sequence number and part index that come next.
    pub fn position(&self) -> Option<(u64, u32)> {
        match &self.open {
            Some(open) => Some((open.header.sequence, open.parts.len().try_into().ok()?)),
            None => Some((self.complete.back()?.header.sequence + 1, 0)),
        }
    }

    /// The gaps after the last segment.
    pub(super) fn trailing_gaps(&self) -> u64 {
        self.newest().map_or(0, |entry| self.gaps.saturating_sub(entry.header.gaps).min(GAPS_MAX))
    }

    pub const fn is_ended(&self) -> bool {
        self.ended
    }

    /// Players reject a playlist without a complete segment. Without parts, they also need enough to play until they reload it.
    pub fn is_playable(&self, layout: Layout) -> bool {
        if layout.whole_gops {
            return self.listed_units(Grouping::WholeGops).iter().any(|unit| unit.is_complete);
        }
        let needed = if layout.has_parts() || self.ended { ms(1) } else { TARGET_DURATION - PART_TARGET };
        total_duration(self.listed().map(|entry| &entry.segment)) >= needed
    }

    pub const fn latency(&self) -> Latency {
        self.latency
    }

    /// The container in which browsers play the stream's codecs. Chromium does not accept MP3 in MP4.
    pub fn container(&self) -> Container {
        let has_mp3 = |entry: &Entry| entry.header.init.audio().any(|(_, format)| format.codec == Codec::Mp3);
        if self.newest().is_some_and(has_mp3) { Container::Ts } else { Container::Fmp4 }
    }

    /// The newest initialization section.
    pub fn init(&self) -> Option<&cmaf::Init> {
        Some(&self.newest()?.header.init)
    }

    /// The bytes of media that it holds.
    pub fn size(&self) -> usize {
        let complete: usize = self.segments().map(|segment| segment.data.len()).sum();
        let renditions: usize = self.renditions.values().map(Self::size).sum();
        complete + renditions + self.open.as_ref().map_or(0, Entry::size) + self.expired_keyframe.len()
    }

    /// The complete segments, oldest first, including those that are unlisted.
    pub fn segments(&self) -> impl DoubleEndedIterator<Item = &Segment> {
        self.complete.iter().map(|entry| &entry.segment)
    }

    /// A copy of the parts that follow the last complete segment.
    pub fn open_segment(&self) -> Option<Segment> {
        self.open.as_ref().map(|open| Segment { data: concat(open.chunks()), ..open.segment.clone() })
    }

    /// The same without its data.
    pub fn open_outline(&self) -> Option<&Segment> {
        self.open.as_ref().map(|open| &open.segment)
    }

    /// The epoch with which this playlist began.
    pub fn first_epoch(&self) -> u64 {
        self.newest().map_or(0, |entry| entry.header.first_epoch)
    }

    pub(super) fn entries(&self) -> impl DoubleEndedIterator<Item = &Entry> {
        self.complete.iter().chain(&self.open)
    }

    pub(super) fn newest(&self) -> Option<&Entry> {
        self.entries().next_back()
    }

    /// The complete segments of the playlist.
    pub(super) fn listed(&self) -> impl DoubleEndedIterator<Item = &Entry> {
        self.complete.iter().filter(|entry| entry.header.sequence >= self.listed_from)
    }
}

/// Whether `part` is the next after `newest`, and so is the segment that it starts if it has a `header`.
fn follows(newest: &Entry, header: Option<&Header>, part: &Part) -> bool {
    if part.number != newest.next_part() {
        return false;
    }
    let Some(next) = header else { return true };
    next.sequence == newest.header.sequence + 1 && next.start >= newest.segment.end()
}

fn has_room(open: &Entry, part: &Part) -> bool {
    open.parts.len() < SEGMENT_PARTS_MAX
        && open.segment.duration + part.duration <= SEGMENT_DURATION_MAX
        && open.size() + part.data.len() <= SIZE_MAX
}

pub(super) fn total_duration<'a>(segments: impl Iterator<Item = &'a Segment>) -> MediaTime {
    segments.fold(MediaTime::ZERO, |sum, segment| sum + segment.duration)
}

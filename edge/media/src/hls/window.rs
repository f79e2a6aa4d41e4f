//! The most recent segments of a stream.

mod cues;
mod entry;
mod keyframe;
mod renditions;
mod requests;
mod restricted;

pub(super) use entry::Entry;
pub use requests::{Assembly, Found, Reload};

use super::{
    Container, Error, Event, HOLD_BACK, Layout, PART_SIZE_MAX, PART_TARGET, SEGMENT_DURATION_MAX, Segment,
    TARGET_DURATION,
    cue_index::CueIndex,
    event::{Header, Part},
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
                self.check(header.as_ref(), &part)?;
                if let Some(header) = header {
                    self.start_segment(header, part.independent);
                }
                let open = self.open.as_mut().ok_or(Error::OutOfOrder)?;
                open.segment.duration = open.segment.duration + part.duration;
                open.index(&part).for_each(|cue| self.index.add(cue));
                open.parts.push(part);
                if last {
                    self.complete_segment();
                }
            }
            Event::Complete => self.complete_segment(),
            Event::End => {
                self.complete_segment();
                self.ended = !self.complete.is_empty();
                self.renditions.values_mut().try_for_each(|window| window.apply(Event::End))?;
            }
            Event::Rendition { name, event } => self.apply_to_rendition(name, *event)?,
            Event::Announce { renditions } => self.announced = renditions,
            Event::CopyOffer(size) => self.copy_offer = size,
            Event::Gaps { total } => {
                let newest = self.newest().filter(|_| !self.ended).ok_or(Error::OutOfOrder)?;
                self.gaps = total.clamp(newest.header.gaps, newest.header.gaps + GAPS_MAX);
                self.complete_segment();
                // A rendition that lags gets them with its next segment.
                let position = self.position();
                for window in self.renditions.values_mut().filter(|window| window.position() == position) {
                    window.gaps = total;
                }
            }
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

    fn check(&self, header: Option<&Header>, part: &Part) -> Result<(), Error> {
        let follows = |newest: &Entry| {
            part.number == newest.next_part()
                && header.is_none_or(|next| {
                    next.sequence == newest.header.sequence + 1 && next.start >= newest.segment.end()
                })
        };
        if !self.newest().is_none_or(follows) {
            return Err(Error::OutOfOrder);
        }
        let has_room = |open: &Entry| {
            open.parts.len() < SEGMENT_PARTS_MAX
                && open.segment.duration + part.duration <= SEGMENT_DURATION_MAX
                && open.size() + part.data.len() <= SIZE_MAX
        };
        let is_valid = (ms(1)..=SEGMENT_DURATION_MAX).contains(&part.duration) && part.data.len() <= PART_SIZE_MAX;
        (is_valid && (header.is_some() || self.open.as_ref().is_none_or(has_room))).then_some(()).ok_or(Error::TooLarge)
    }

    fn start_segment(&mut self, mut header: Header, independent: bool) {
        // The previous packager may still finish a longer version of the open segment. In a recording, the higher epoch wins.
        if let Some(open) = self.open.as_mut().filter(|open| header.resumes(&open.header)) {
            open.header.epoch = header.epoch;
            open.segment.epoch = header.epoch;
        }
        self.complete_segment();
        if let Some(previous) = self.newest().filter(|previous| previous.header.init.data == header.init.data) {
            header.init = previous.header.init.clone();
        }
        if std::mem::take(&mut self.ended) || self.complete.is_empty() {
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
        entry.parts.iter_mut().for_each(|part| part.data = rest.split_to(part.data.len()));
        entry.parts.shrink_to_fit();
        self.complete.push_back(entry);
        self.expire(end);
    }

    fn expire(&mut self, end: MediaTime) {
        let age = |segment: &Segment| end - segment.end();
        let entry_point = self.segments().rfind(|segment| segment.independent && end - segment.start >= HOLD_BACK);
        let needed = entry_point.filter(|segment| age(segment) < LONG_GOP_LISTED);
        let recent = self.segments().find(|segment| age(segment) < LISTED);
        let first = needed.into_iter().chain(recent).map(|segment| segment.sequence).min();
        self.listed_from = self.listed_from.max(first.unwrap_or_default());
        while let Some(oldest) = self.complete.front() {
            let is_whole_gop = self.entries().take(2).all(|entry| entry.segment.independent && entry.starts_gop());
            let is_due = age(&oldest.segment) >= if is_whole_gop { RETAINED } else { LONG_GOP_RETAINED };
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
            if window.complete.len() > 1
                && window.segments().next().is_some_and(|own| own.sequence <= oldest.header.sequence)
            {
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
        while self.size() > bytes && total_duration(self.segments().skip(1)) >= HOLD_BACK.max(kept.into()) {
            self.drop_oldest();
        }
    }

    /// Drops the segments from before a date that a new player's playlist would not list, but keeps at least `kept`.
    pub fn drop_unlisted(&mut self, before_ms: u64, kept: Duration) {
        let whole_gops = self.layout(Container::Fmp4, None).whole_gops;
        let first_listed = self.listed_units(whole_gops).first().map_or(0, |unit| unit.first.header.sequence);
        let needed_from = first_listed.min(self.listed_from);
        while self.segments().next().is_some_and(|oldest| oldest.sequence < needed_from && oldest.unix_ms < before_ms)
            && total_duration(self.segments().skip(1)) >= MediaTime::from(kept)
        {
            self.drop_oldest();
        }
    }

    /// The events that turn an empty window into this one.
    pub fn snapshot(&self) -> Vec<Event> {
        let mut events = Vec::new();
        let mut previous = None;
        for entry in self.entries() {
            if previous.replace(&entry.header).is_some_and(|previous| entry.header.resumes(previous)) {
                events.push(Event::Complete);
            }
            let mut header = Some(entry.header.clone());
            events.extend(entry.parts.iter().map(|part| Event::Part {
                header: header.take(),
                part: part.clone(),
                last: false,
            }));
        }
        if !events.is_empty() {
            events.extend((self.trailing_gaps() > 0).then_some(Event::Gaps { total: self.gaps }));
            events.extend(self.open.is_none().then_some(if self.ended { Event::End } else { Event::Complete }));
            let keyframe = self.expired_keyframe.clone();
            let keyframe_ms = self.expired_keyframe_ms;
            events.push(Event::Restore { listed_from: self.listed_from, keyframe, keyframe_ms });
            events.push(Event::Cues(self.index.clone()));
        }
        events.extend((self.latency != Latency::default()).then_some(Event::Latency(self.latency)));
        events.extend((self.announced_kbps > 0).then_some(Event::Bitrate { kbps: self.announced_kbps }));
        events.extend(self.rendition_snapshots());
        events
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
        let needed = if layout.has_parts() || self.ended { ms(1) } else { TARGET_DURATION - PART_TARGET };
        if layout.whole_gops {
            return self.listed_units(true).iter().any(|unit| unit.is_complete);
        }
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

pub(super) fn total_duration<'a>(segments: impl Iterator<Item = &'a Segment>) -> MediaTime {
    segments.fold(MediaTime::ZERO, |sum, segment| sum + segment.duration)
}

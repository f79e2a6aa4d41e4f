//! The most recent segments of a stream.

mod keyframe;
mod renditions;
mod restricted;

use super::{
    Container, Error, Event, HOLD_BACK, Name, PART_SIZE_MAX, PART_TARGET, SEGMENT_DURATION_MAX, Segment,
    TARGET_DURATION,
    event::{Header, Part},
    name::Kind,
};
use crate::{
    MediaTime,
    format::{cmaf, mpegts::Codec},
    time::ms,
};
use bytes::Bytes;
use proto::api::Rendition;
use std::{
    collections::{BTreeMap, VecDeque},
    time::Duration,
};

/// A segment is unlisted when this much follows it.
const LISTED: MediaTime = ms(14_000);
/// It then stays available for its own duration and that of the playlist (6.2.2).
const RETAINED: MediaTime = ms(32_000);
/// The same limits for a GOP of several segments, whose keyframe is listed while new viewers need it.
const LONG_GOP_LISTED: MediaTime = ms(34_000);
const LONG_GOP_RETAINED: MediaTime = ms(37_500);
/// Above this size, the window shrinks as far as the specification allows. At twice the size, it shrinks regardless.
const SIZE_MAX: usize = 128 * 1024 * 1024;
const SEGMENTS_MAX: usize = 256;
const SEGMENT_PARTS_MAX: usize = 16;
/// The Advance Part Limit: three seconds of parts (6.2.5.2).
const PARTS_AHEAD_MAX: u32 = 15;
const SEGMENTS_AHEAD_MAX: u64 = 2;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Found {
    Ready(Bytes),
    /// To be converted with [`cmaf::to_mpegts`].
    Remux(Segment),
    /// It is hinted, or another edge may already list it.
    Pending,
    Absent,
}

/// The state of a blocking playlist reload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reload {
    Ready,
    Pending,
    TooFar,
}

/// A segment with at least one part. Once it is complete, the parts are slices of its data. Until then, its data is empty.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Entry {
    pub(super) header: Header,
    pub(super) segment: Segment,
    pub(super) parts: Vec<Part>,
}

impl Entry {
    fn new(header: Header, independent: bool) -> Self {
        let Header { run, sequence, epoch, start, unix_ms, .. } = header;
        let (init, discontinuity) = (header.init.clone(), header.is_discontinuity());
        let (duration, data) = Default::default();
        let segment =
            Segment { run, sequence, epoch, init, discontinuity, independent, start, duration, unix_ms, data };
        Self { header, segment, parts: Vec::new() }
    }

    pub(super) fn size(&self) -> usize {
        self.parts.iter().map(|part| part.data.len()).sum()
    }

    pub(super) fn next_part(&self) -> u64 {
        self.parts.last().map_or(0, |part| part.number + 1)
    }

    pub(super) fn samples(&self) -> impl Iterator<Item = cmaf::SampleInfo> {
        self.chunks().flat_map(|data| cmaf::samples(&self.header.init, data).unwrap_or_default())
    }

    fn chunks(&self) -> impl Iterator<Item = &[u8]> {
        self.parts.iter().map(|part| &*part.data)
    }

    fn starts_with_keyframe(&self) -> bool {
        self.segment.independent && self.header.init.tracks.video.is_some()
    }
}

fn concat<'a>(chunks: impl Iterator<Item = &'a [u8]>) -> Bytes {
    chunks.collect::<Vec<_>>().concat().into()
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Window {
    complete: VecDeque<Entry>,
    pub(super) open: Option<Entry>,
    /// Segments with a lower sequence number are unlisted.
    listed_from: u64,
    ended: bool,
    /// An MP4 file with the newest keyframe if its segment has expired, otherwise empty.
    expired_keyframe: Bytes,
    /// The [`Header::received_ms`] of that segment.
    expired_keyframe_ms: u64,
    renditions: BTreeMap<Rendition, Self>,
    announced: u8,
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
            Event::Withdraw => return Err(Error::Malformed),
            Event::Restore { listed_from, keyframe, keyframe_ms } => {
                if !self.entries().any(|entry| entry.header.sequence == listed_from) {
                    return Err(Error::OutOfOrder);
                }
                (self.listed_from, self.expired_keyframe, self.expired_keyframe_ms) =
                    (listed_from, keyframe, keyframe_ms);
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
        self.complete_segment();
        if let Some(previous) = self.newest().filter(|previous| previous.header.init.data == header.init.data) {
            header.init = previous.header.init.clone();
        }
        if std::mem::take(&mut self.ended) || self.complete.is_empty() {
            self.listed_from = header.sequence;
        }
        if independent {
            self.expired_keyframe = Bytes::new();
        }
        self.open = Some(Entry::new(header, independent));
        self.drop_lagging_renditions();
    }

    fn complete_segment(&mut self) {
        let Some(mut entry) = self.open.take() else { return };
        entry.segment.data = concat(entry.chunks());
        let (mut rest, end) = (entry.segment.data.clone(), entry.segment.end());
        entry.parts.iter_mut().for_each(|part| part.data = rest.split_to(part.data.len()));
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
            let is_whole_gop = self.segments().take(2).all(|segment| segment.independent);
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
        for window in self.renditions.values_mut() {
            if window.complete.len() > 1
                && window.segments().next().is_some_and(|own| own.sequence <= oldest.header.sequence)
            {
                window.drop_oldest();
            }
        }
        if oldest.starts_with_keyframe() && !self.entries().any(|entry| entry.segment.independent) {
            (self.expired_keyframe, self.expired_keyframe_ms) =
                (oldest.first_part_as_file(), oldest.header.received_ms);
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

    /// The events that turn an empty window into this one.
    pub fn snapshot(&self) -> Vec<Event> {
        let mut events = Vec::new();
        for entry in self.entries() {
            let mut header = Some(entry.header.clone());
            events.extend(entry.parts.iter().map(|part| Event::Part {
                header: header.take(),
                part: part.clone(),
                last: false,
            }));
        }
        if !events.is_empty() {
            events.extend(self.open.is_none().then_some(if self.ended { Event::End } else { Event::Complete }));
            let (keyframe, keyframe_ms) = (self.expired_keyframe.clone(), self.expired_keyframe_ms);
            events.push(Event::Restore { listed_from: self.listed_from, keyframe, keyframe_ms });
        }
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

    pub const fn is_ended(&self) -> bool {
        self.ended
    }

    /// Players reject a playlist without a complete segment. Without parts, they also need enough to play until they reload it.
    pub fn is_playable(&self, container: Container) -> bool {
        let needed = if container == Container::Ts && !self.ended { TARGET_DURATION - PART_TARGET } else { ms(1) };
        total_duration(self.listed().map(|entry| &entry.segment)) >= needed
    }

    pub const fn target_duration(&self) -> Duration {
        Duration::from_millis(TARGET_DURATION.millis().cast_unsigned())
    }

    /// The container in which browsers play the stream's codecs. Chromium does not accept MP3 in MP4.
    pub fn container(&self) -> Container {
        let has_mp3 = |entry: &Entry| entry.header.init.iter().any(|track| track.format.codec == Codec::Mp3);
        if self.newest().is_some_and(has_mp3) { Container::Ts } else { Container::Fmp4 }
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

    /// The epoch with which this playlist began.
    pub fn first_epoch(&self) -> u64 {
        self.newest().map_or(0, |entry| entry.header.first_epoch)
    }

    pub fn find(&self, name: &Name) -> Found {
        let Name { kind, run, number } = *name;
        let mut of_run = self.entries().rev().filter(|entry| entry.header.run == run);
        let segment = || self.segments().rfind(|segment| (segment.run, segment.sequence) == (run, number));
        let ready = |data: &Bytes| Found::Ready(data.clone());
        let found = match kind {
            Kind::Init => {
                of_run.find(|entry| entry.header.init_number == number).map(|entry| ready(&entry.header.init.data))
            }
            Kind::Part => {
                of_run.flat_map(|entry| &entry.parts).find(|part| part.number == number).map(|part| ready(&part.data))
            }
            Kind::Segment => segment().map(|segment| ready(&segment.data)),
            Kind::TsSegment => segment().cloned().map(Found::Remux),
        };
        found.unwrap_or_else(|| if self.expects(name) { Found::Pending } else { Found::Absent })
    }

    /// A successor does not take over the hinted name: a cache may hold a part that its predecessor served under it.
    fn expects(&self, name: &Name) -> bool {
        let Some((newest, (sequence, _))) = self.newest().zip(self.position()) else { return true };
        let is_running = name.run == newest.header.run && !self.ended;
        let (next, ahead) = match name.kind {
            Kind::Part => (newest.next_part(), PARTS_AHEAD_MAX.into()),
            Kind::Init | Kind::Segment | Kind::TsSegment => (sequence, SEGMENTS_AHEAD_MAX),
        };
        (next..=next + ahead).contains(&name.number)
            && (is_running || self.entries().all(|entry| entry.header.run != name.run))
    }

    /// Whether the playlist has what `_HLS_msn` and `_HLS_part` ask for (6.2.5.2).
    pub fn reload(&self, msn: u64, part: Option<u32>) -> Reload {
        let Some((sequence, parts)) = self.position() else { return Reload::Pending };
        let is_past =
            |last: &Entry| last.header.sequence == msn && part.is_some_and(|part| part as usize >= last.parts.len());
        let (msn, part) = if self.complete.back().is_some_and(is_past) { (sequence, Some(0)) } else { (msn, part) };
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

//! Keeps the newest GOPs of a stream in memory.
//!
//! The buffer knows nothing about its readers. Each has a [`Cursor`], and one that falls behind skips to the newest keyframe, so a slow reader holds
//! no memory and delays no other reader. It [holds](Buffer::hold_from) frames only for lossless readers.
//! Ages are measured within one track, because the tracks of an RTP stream have unrelated clocks.

mod budget;

pub use budget::{Budget, Share};

use crate::{Frame, MediaTime, Payload, PerTrack, PublisherTag, Sample, TrackId, TrackKind, time::ms};
use std::{
    collections::{BTreeMap, VecDeque},
    ops::Range,
};

/// How much media is kept, besides the rest of the GOP that it starts in.
const RETENTION: MediaTime = ms(3_000);
/// More than two minutes of 60 fps video with audio.
const FRAMES_MAX: usize = 16_384;
/// A track has ended when the other one has advanced this far without it.
pub(crate) const TRACK_TIMEOUT: MediaTime = ms(10_000);

/// A source that was just connected has sent its cached GOP after this long.
const CACHE_BURST_MS: u64 = 1_000;
/// SRS caches at most 2,500 frames, which is less than this at the usual frame rates.
const CACHE_AGE_MAX_MS: u64 = 120_000;

/// The earliest time at which a GOP that a source has cached can have been received, in Unix milliseconds.
pub(crate) fn cached_gop_ms(now_ms: u64, published_ms: u64) -> u64 {
    published_ms.max(now_ms.saturating_sub(CACHE_AGE_MAX_MS))
}

/// The frames of all tracks in arrival order. A frame's position counts all frames before it, including evicted ones.
#[derive(Debug)]
pub struct Buffer<P = Sample> {
    frames: VecDeque<Frame<P>>,
    /// The position of the oldest frame.
    first: u64,
    /// Earlier frames are outdated.
    current_from: u64,
    held_from: u64,
    /// Where a reader can start: the main tracks' keyframes, and audio frames while there is no video to start with.
    entry_points: VecDeque<EntryPoint>,
    now_ms: u64,
    source: Option<Source>,
    newest: PerTrack<Option<MediaTime>>,
    /// The last timestamp of each track but the main ones.
    further: BTreeMap<TrackId, MediaTime>,
    /// The first audio timestamp after the newest video frame.
    audio_only_since: Option<MediaTime>,
    size: usize,
    share: Share,
}

/// A connection that starts with a cached GOP. Its times are in Unix milliseconds.
#[derive(Debug, Clone, Copy)]
struct Source {
    /// When its publish began.
    published_ms: u64,
    /// When its first entry point was written.
    first_entry_ms: Option<u64>,
}

#[derive(Debug, Clone, Copy)]
struct EntryPoint {
    position: u64,
    /// The cluster received it at this time or later, in Unix milliseconds.
    received_ms: u64,
}

/// A reader's position in a [`Buffer`]. The default starts at the newest entry point.
#[derive(Debug, Default, Clone)]
pub struct Cursor {
    next: Option<u64>,
    /// The reader is older than the stream, and starts at its beginning.
    from_oldest: bool,
    skipped: u64,
    not_before_ms: u64,
    publisher: Option<PublisherTag>,
}

impl Cursor {
    /// Makes a reader that has not started wait for an entry point that was received at this time or later.
    pub const fn set_not_before(&mut self, unix_ms: u64) {
        self.not_before_ms = unix_ms;
    }

    /// Lets it also start at any entry point with this publisher's stamp.
    pub const fn accept_publisher(&mut self, publisher: PublisherTag) {
        self.publisher = Some(publisher);
    }

    /// The position of the frame that it took last.
    pub fn position(&self) -> Option<u64> {
        self.next?.checked_sub(1)
    }

    /// Continues at `position`, which need not be an entry point.
    pub const fn seek(&mut self, position: u64) {
        self.next = Some(position);
    }

    /// Continues at the newest entry point.
    pub fn restart(&mut self) {
        *self = Self { not_before_ms: self.not_before_ms, ..Self::default() };
    }

    /// How many frames the reader has lost by falling behind since the last call.
    pub fn take_skipped(&mut self) -> u64 {
        std::mem::take(&mut self.skipped)
    }
}

impl<P: Payload> Buffer<P> {
    pub fn new(share: Share) -> Self {
        Self {
            frames: VecDeque::new(),
            first: 0,
            current_from: 0,
            held_from: u64::MAX,
            entry_points: VecDeque::new(),
            now_ms: 0,
            source: None,
            newest: PerTrack::default(),
            further: BTreeMap::new(),
            audio_only_since: None,
            size: 0,
            share,
        }
    }

    /// Dates the following frames, for [`Cursor::set_not_before`].
    pub const fn set_time(&mut self, unix_ms: u64) {
        self.now_ms = unix_ms;
    }

    /// When frames were last written.
    pub const fn time(&self) -> u64 {
        self.now_ms
    }

    /// Keeps the frames from this position on, even beyond the buffer's share of the budget, and counts the retention from there.
    pub const fn hold_from(&mut self, position: u64) {
        self.held_from = position;
    }

    /// Makes new readers wait for the next entry point.
    pub(crate) fn expire(&mut self) {
        self.entry_points.clear();
        self.current_from = self.positions().end;
    }

    /// The position of the first frame that has not expired.
    pub const fn current_from(&self) -> u64 {
        self.current_from
    }

    /// Dates the following frames earlier, because the cluster received them `delay` ago.
    pub fn backdate(&mut self, delay: std::time::Duration) {
        let delay_ms = delay.as_millis().try_into().unwrap_or(u64::MAX);
        self.now_ms = self.now_ms.saturating_sub(delay_ms);
    }

    /// The following frames come from a new connection, which starts with a cached GOP of a publish that began at `published_ms`.
    pub const fn expect_cached_gop(&mut self, published_ms: u64) {
        self.source = Some(Source { published_ms, first_entry_ms: None });
    }

    fn date_entry_point(&mut self) -> u64 {
        let Some(source) = &mut self.source else { return self.now_ms };
        let first_entry_ms = *source.first_entry_ms.get_or_insert(self.now_ms);
        let is_cached = self.now_ms < first_entry_ms + CACHE_BURST_MS;
        if is_cached { cached_gop_ms(self.now_ms, source.published_ms) } else { self.now_ms }
    }

    /// Appends a frame and returns its position.
    pub fn push(&mut self, frame: Frame<P>) -> u64 {
        let position = self.append(frame);
        self.evict();
        position
    }

    /// Leaves eviction to the next push, so that a reader can take a whole batch.
    pub(crate) fn append(&mut self, frame: Frame<P>) -> u64 {
        let position = self.first + self.frames.len() as u64;
        if frame.track.is_main() {
            self.newest[frame.kind()] = self.newest[frame.kind()].max(Some(frame.dts));
            if frame.track == TrackId::AUDIO {
                self.audio_only_since.get_or_insert(frame.dts);
            } else {
                self.audio_only_since = None;
            }
        } else {
            self.further.insert(frame.track, frame.dts);
        }
        if self.is_entry_point(&frame) {
            let estimate_ms = self.date_entry_point();
            let received_ms = frame.payload.received_ms().unwrap_or(estimate_ms).min(self.now_ms);
            self.entry_points.push_back(EntryPoint { position, received_ms });
        }
        self.size += size(&frame);
        self.share.set_used(self.size);
        self.frames.push_back(frame);
        position
    }

    /// Whether a reader can start at a frame that is about to be appended.
    fn is_entry_point(&self, frame: &Frame<P>) -> bool {
        if !frame.track.is_main() {
            return false;
        }
        let newest = self.entry_points().next_back().map(|(_, entry)| entry);
        let keyframe = newest.filter(|entry| entry.keyframe);
        match frame.kind() {
            // A keyframe can arrive in several parts.
            TrackKind::Video => frame.keyframe && keyframe.is_none_or(|keyframe| keyframe.dts != frame.dts),
            TrackKind::Audio => keyframe.is_none() || !self.has_video(),
            TrackKind::Data => false,
        }
    }

    /// The position of the newest entry point that is at least `age` old.
    fn entry_point_aged(&self, age: MediaTime) -> Option<u64> {
        // The last entry points of a track that has ended never age, so the current track decides.
        let (_, newest) = self.entry_points().next_back()?;
        let current = self.entry_points().filter(|(_, frame)| frame.track == newest.track);
        let old = current.take_while(|(_, frame)| self.age(frame) >= age);
        old.last().map(|(position, _)| position)
    }

    /// Drops frames that have expired or exceed the buffer's share. Call it periodically while nothing is pushed, because the share can shrink.
    pub fn evict(&mut self) {
        let held = self.frames_from(self.held_from).find(|frame| frame.track.is_main());
        let retention = RETENTION + held.map_or(MediaTime::ZERO, |frame| self.age(frame));
        let keep_from = self.entry_point_aged(retention).unwrap_or(0);
        let limit = self.share.limit();
        while self.frames.len() > 1
            && let Some(oldest) = self.frames.front()
        {
            let is_entry_point = self.entry_points.front().is_some_and(|entry| entry.position == self.first);
            let expired = self.first < keep_from || (!is_entry_point && self.age(oldest) >= retention);
            let is_kept = if self.first >= self.held_from {
                self.size <= self.share.size_max
            } else {
                !expired && self.size <= limit
            };
            if is_kept && self.frames.len() <= FRAMES_MAX {
                break;
            }
            self.size -= size(oldest);
            self.frames.pop_front();
            self.first += 1;
            if is_entry_point {
                self.entry_points.pop_front();
            }
        }
        self.share.set_used(self.size);
    }

    /// The positions of the buffered frames.
    pub fn positions(&self) -> Range<u64> {
        self.first..self.first + self.frames.len() as u64
    }

    pub fn get(&self, position: u64) -> Option<&Frame<P>> {
        let index = usize::try_from(position.checked_sub(self.first)?).ok()?;
        self.frames.get(index)
    }

    /// The buffered frames at and after `position`.
    pub fn frames_from(&self, position: u64) -> impl DoubleEndedIterator<Item = &Frame<P>> {
        let skipped = usize::try_from(position.saturating_sub(self.first)).unwrap_or(usize::MAX);
        self.frames.range(skipped.min(self.frames.len())..)
    }

    /// The frames at which a reader can start and their positions, oldest first.
    pub fn entry_points(&self) -> impl DoubleEndedIterator<Item = (u64, &Frame<P>)> {
        self.entry_points.iter().filter_map(|entry| Some((entry.position, self.get(entry.position)?)))
    }

    /// The highest decode timestamp that a main track has had.
    pub fn newest(&self, track: TrackKind) -> Option<MediaTime> {
        self.newest[track]
    }

    pub(crate) fn track_ends(&self) -> impl Iterator<Item = (TrackId, MediaTime)> {
        let main = TrackKind::ALL.into_iter().filter_map(|kind| Some((TrackId::main(kind), self.newest[kind]?)));
        main.chain(self.further.clone())
    }

    /// The highest decode timestamp of tracks that share a clock.
    pub fn end(&self) -> Option<MediaTime> {
        self.newest.audio.max(self.newest.video)
    }

    /// How far the frame's track has advanced since the frame.
    pub fn age(&self, frame: &Frame<P>) -> MediaTime {
        let newest =
            if frame.track.is_main() { self.newest[frame.kind()] } else { self.further.get(&frame.track).copied() };
        newest.map_or(MediaTime::ZERO, |newest| newest - frame.dts)
    }

    /// Whether video has started and not ended.
    pub fn has_video(&self) -> bool {
        if self.newest.video.is_none() {
            return false;
        }
        match (self.newest.audio, self.audio_only_since) {
            (Some(newest), Some(since)) => newest - since <= TRACK_TIMEOUT,
            _ => true,
        }
    }

    /// A cursor for a new reader.
    pub fn cursor(&self) -> Cursor {
        Cursor { from_oldest: self.entry_points.is_empty(), ..Cursor::default() }
    }

    /// For an entry point, the earliest time at which the cluster received it, in Unix milliseconds.
    pub fn received_ms(&self, position: u64) -> Option<u64> {
        let index = self.entry_points.binary_search_by_key(&position, |entry| entry.position).ok()?;
        Some(self.entry_points.get(index)?.received_ms)
    }

    /// The next frame for a reader; `None` if it is up to date or waits for a keyframe.
    pub fn read(&self, cursor: &mut Cursor) -> Option<&Frame<P>> {
        let is_permitted = |entry: &&EntryPoint| self.may_start_at(cursor, entry);
        let position = match cursor.next {
            Some(next) if next >= self.first => next,
            None if cursor.from_oldest => self.entry_points.iter().find(is_permitted)?.position,
            None => self.entry_points.back().filter(is_permitted)?.position,
            Some(_) => self.entry_points.back()?.position,
        };
        let frame = self.get(position)?;
        if let Some(next) = cursor.next {
            cursor.skipped += position - next;
        }
        cursor.next = Some(position + 1);
        Some(frame)
    }

    /// Whether an entry point is recent enough for a new reader, or comes from the publisher that it accepts.
    fn may_start_at(&self, cursor: &Cursor, entry: &EntryPoint) -> bool {
        if entry.received_ms >= cursor.not_before_ms {
            return true;
        }
        let stamp = self.get(entry.position).and_then(|frame| frame.payload.stamp());
        stamp.is_some_and(|stamp| Some(stamp.publisher) == cursor.publisher)
    }
}

fn size<P: Payload>(frame: &Frame<P>) -> usize {
    size_of::<Frame<P>>() + frame.payload.size()
}

#[cfg(test)]
mod tests;

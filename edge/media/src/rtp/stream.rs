//! Buffers a stream's RTP frames, and finds each packet by its sequence number.
//!
//! A sequence number belongs to the first packet that claims it, and is never reassigned. Senders derive SRTP indexes from these numbers and take
//! every packet from here, so no index is used for two different packets.

use super::{Clock, Packet, Packets, receiver::FIRST_SEQUENCE};
use crate::{
    Buffer, Frame, MediaTime, PerTrack, Share, TrackKind, codec::h264::is_repeat_slice, time::ms, timeline::STEP_MIN,
};
use std::{collections::VecDeque, ops::Range};

/// Packets indexed per track: 4 s of 10 Mbit/s.
const PACKETS_MAX: u64 = 4_096;
/// A viewer starts at the newest keyframe unless more than this has followed, which would take too long to catch up with.
pub(super) const START_BYTES_MAX: usize = 2 * 1024 * 1024;
pub(super) const START_AGE_MAX: MediaTime = ms(2_000);
/// A viewer who continues a broken session may start at a keyframe this old, because its picture is frozen until then.
pub(super) const RESUME_AGE_MAX: MediaTime = ms(5_000);
/// Repeats, and frames that are this far apart and this small, show a still screen. Its next keyframe may be far off, so viewers start at an older one.
const STILL_STEP_MIN: MediaTime = ms(95);
const STILL_FRAME_LEN_MAX: usize = 64;
const STILL_AGE_MAX: MediaTime = ms(30_000);
/// A media node has forwarded what it was sent this long ago.
const FORWARDING_DELAY_MAX: MediaTime = ms(500);

/// What happened to a frame's packets.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pushed {
    Appended,
    /// At least one filled a gap that senders may have passed.
    Late,
    Duplicate,
    /// They are older than the buffer.
    Expired,
}

#[derive(Debug, Clone, Copy)]
struct Slot {
    /// The frame's position in the buffer.
    position: u64,
    /// Converted once instead of for each viewer.
    timestamp: u32,
}

#[derive(Debug, Default)]
struct Index {
    /// The sequence number of the first slot. A missing packet has an empty slot.
    first: u64,
    slots: VecDeque<Option<Slot>>,
}

impl Index {
    #[inline]
    fn end(&self) -> u64 {
        self.first + self.slots.len() as u64
    }

    #[inline]
    fn slot(&self, sequence: u64) -> Option<Slot> {
        let index = usize::try_from(sequence.checked_sub(self.first)?).ok()?;
        *self.slots.get(index)?
    }

    fn claim(&mut self, sequences: Range<u64>, slot: Slot) {
        if self.end() == 0 || sequences.start > self.end() + PACKETS_MAX {
            *self = Self { first: sequences.start, slots: VecDeque::new() };
        }
        self.slots.extend((self.end()..sequences.end).map(|_| None));
        let skipped = usize::try_from(sequences.start - self.first).unwrap_or(usize::MAX);
        for (place, _) in self.slots.iter_mut().skip(skipped).zip(sequences) {
            place.get_or_insert(slot);
        }
    }

    fn trim(&mut self, buffer: &Buffer<Packets>) {
        while let Some(oldest) = self.slots.front() {
            let has_room = self.slots.len() as u64 <= PACKETS_MAX;
            if has_room && oldest.is_some_and(|slot| buffer.get(slot.position).is_some()) {
                break;
            }
            self.slots.pop_front();
            self.first += 1;
        }
    }
}

#[derive(Debug)]
pub struct Stream {
    pub(super) buffer: Buffer<Packets>,
    indexes: PerTrack<Index>,
    pub(super) clocks: PerTrack<Clock>,
    /// Counts the splices of each track. Only the receiver that made the latest one writes.
    pub(super) generations: PerTrack<u64>,
    /// The [`Packets::timeline_offset`] of each track's newest frame.
    timeline_offsets: PerTrack<Option<MediaTime>>,
    pub(super) cached_gop: Vec<Frame<Packets>>,
    /// Video bytes since the newest keyframe.
    gop_bytes: usize,
    is_still: bool,
}

impl Stream {
    /// The size limit for the stream's [`Share`], enough for the packets that can be indexed.
    pub const SIZE_MAX: usize = 10 * 1024 * 1024;

    pub fn new(share: Share) -> Self {
        Self {
            buffer: Buffer::new(share),
            indexes: PerTrack::default(),
            clocks: PerTrack::default(),
            generations: PerTrack::default(),
            timeline_offsets: PerTrack::default(),
            cached_gop: Vec::new(),
            gop_bytes: 0,
            is_still: false,
        }
    }

    /// Adds a frame that has the stream's sequence numbers and timestamp.
    pub fn push(&mut self, mut frame: Frame<Packets>) -> Pushed {
        let track = frame.kind();
        let sequences = frame.payload.sequences();
        let index = &self.indexes[track];
        if sequences.start < index.first {
            return Pushed::Expired;
        }
        if sequences.clone().all(|sequence| index.slot(sequence).is_some()) {
            return Pushed::Duplicate;
        }
        let late = sequences.start < index.end();
        if late {
            frame.keyframe = false;
        } else if let Some(arrival) = frame.payload.arrival() {
            self.clocks[track].arrive(arrival, frame.dts);
            self.timeline_offsets[track] = frame.payload.timeline_offset;
        }
        if track == TrackKind::Video {
            self.measure_video(&frame);
            self.cached_gop.clear();
        }
        let timestamp = frame.pts.wrapping_ticks(track.clock_rate());
        let position = self.buffer.push(frame);
        self.indexes[track].claim(sequences, Slot { position, timestamp });
        self.trim_indexes();
        if late { Pushed::Late } else { Pushed::Appended }
    }

    /// Updates the size of the GOP, and whether the picture is still, for a frame that is about to be buffered.
    fn measure_video(&mut self, frame: &Frame<Packets>) {
        let starts_gop = frame.keyframe && self.keyframes().next().is_none_or(|newest| newest.dts != frame.dts);
        if starts_gop {
            self.gop_bytes = 0;
        }
        self.gop_bytes = self.gop_bytes.saturating_add(frame.payload.bytes());
        if let Some(newest) = self.buffer.newest(TrackKind::Video)
            && frame.dts > newest
        {
            let is_sparse = frame.dts - newest >= STILL_STEP_MIN && frame.payload.bytes() <= STILL_FRAME_LEN_MAX;
            self.is_still = is_sparse || frame.payload.payloads().last().is_some_and(is_repeat_slice);
        }
    }

    /// Adds a frame of a [`Bridge`](super::Bridge), which takes the track over from any receiver. Returns it with the stream's numbers.
    pub fn append(&mut self, mut frame: Frame<Packets>) -> (Frame<Packets>, Pushed) {
        let track = frame.kind();
        let offset = match self.timeline_offsets[track] {
            Some(offset) if Some(frame.dts + offset) > self.buffer.newest(track) => offset,
            _ => self.take_over(&frame),
        };
        frame.payload.first = self.next_sequence(track);
        frame.payload.timeline_offset = Some(offset);
        let dts = frame.dts + offset;
        let frame = frame.at(dts);
        (frame.clone(), self.push(frame))
    }

    /// Starts a new generation of the frame's track. Returns the offset that makes the frame live, and later than all others.
    fn take_over(&mut self, frame: &Frame<Packets>) -> MediaTime {
        let track = frame.kind();
        self.generations[track] += 1;
        self.clocks[track].forget_reports();
        let live = frame.payload.arrival().and_then(|now| self.clocks[track].live(now));
        let earliest = self.buffer.newest(track).map(|newest| newest + STEP_MIN);
        match live.max(earliest) {
            Some(start) => start - frame.dts,
            None => MediaTime::ZERO,
        }
    }

    pub(super) fn next_sequence(&self, track: TrackKind) -> u64 {
        self.sequences(track).end.max(FIRST_SEQUENCE)
    }

    /// How much later video arrives than audio with the same timestamp. Zero if the tracks have separate clocks.
    pub(super) fn video_lag(&self) -> MediaTime {
        let transit = |track| Some(self.clocks[track].least_transit()? + self.timeline_offsets[track]?);
        match (transit(TrackKind::Video), transit(TrackKind::Audio)) {
            (Some(video), Some(audio)) => video - audio,
            _ => MediaTime::ZERO,
        }
    }

    /// See [`Buffer::evict`].
    pub fn evict(&mut self) {
        self.buffer.evict();
        self.trim_indexes();
    }

    fn trim_indexes(&mut self) {
        for track in TrackKind::ALL {
            self.indexes[track].trim(&self.buffer);
        }
    }

    /// Lets video start with these frames once a receiver overlaps them. They replace those offered before. False if video has already started.
    pub fn offer_cached_gop(&mut self, frames: Vec<Frame<Packets>>) -> bool {
        let wanted = self.buffer.newest(TrackKind::Video).is_none();
        if wanted {
            self.cached_gop = frames;
        }
        wanted
    }

    pub const fn buffer(&self) -> &Buffer<Packets> {
        &self.buffer
    }

    pub fn clock(&self, track: TrackKind) -> &Clock {
        &self.clocks[track]
    }

    /// The buffered sequence numbers, including those of missing packets.
    #[inline]
    pub fn sequences(&self, track: TrackKind) -> Range<u64> {
        self.indexes[track].first..self.indexes[track].end()
    }

    #[inline]
    pub fn packet(&self, track: TrackKind, sequence: u64) -> Option<Packet<'_>> {
        let Slot { position, timestamp } = self.indexes[track].slot(sequence)?;
        let Frame { keyframe, payload: packets, .. } = self.buffer.get(position)?;
        let marker = packets.has_marker(sequence);
        let keyframe = *keyframe && sequence == packets.first;
        let payload = packets.payload(sequence)?;
        Some(Packet { sequence, timestamp, marker, keyframe, payload, padding: packets.padding(sequence) })
    }

    /// The frame that contains a packet.
    pub fn frame(&self, track: TrackKind, sequence: u64) -> Option<&Frame<Packets>> {
        self.buffer.get(self.indexes[track].slot(sequence)?.position)
    }

    /// The keyframes that can be sent, newest first.
    pub fn keyframes(&self) -> impl Iterator<Item = &Frame<Packets>> {
        let frames = self.buffer.entry_points().rev().map(|(_, frame)| frame);
        frames.take_while(|frame| frame.keyframe && frame.payload.first >= self.indexes.video.first)
    }

    /// Where a viewer starts: audio with the next packet, video at the newest keyframe. `None` if it has to wait.
    pub fn viewer_start(&self, track: TrackKind) -> Option<u64> {
        if track == TrackKind::Audio {
            return self.sequences(track).next_back().map(|newest| newest + 1);
        }
        self.video_start(START_AGE_MAX)
    }

    pub(super) fn video_start(&self, age_max: MediaTime) -> Option<u64> {
        let keyframe = self.keyframes().next()?;
        let age = self.buffer.age(keyframe);
        let is_recent = age <= age_max || (self.is_still && age <= STILL_AGE_MAX);
        if !is_recent || self.gop_bytes > START_BYTES_MAX {
            return None;
        }
        Some(keyframe.payload.first)
    }

    /// When a buffered video frame arrived. That of a cached GOP is reckoned from the first frame that came live.
    pub(super) fn arrival(&self, frame: &Frame<Packets>) -> Option<MediaTime> {
        if let Some(received) = frame.payload.received {
            return Some(received);
        }
        let later = self.buffer.frames_from(0).filter(|later| later.track == frame.track && later.dts >= frame.dts);
        std::iter::once(frame).chain(later).find_map(|later| {
            let arrival = MediaTime::from(later.payload.arrival()?);
            Some(arrival - (later.dts - frame.dts))
        })
    }

    /// Where a media node starts: at a keyframe that a previous node has forwarded, so that viewers' edges find an overlap, with the audio since then.
    pub fn node_start(&self, track: TrackKind) -> Option<u64> {
        let forwarded = self.keyframes().find(|frame| self.buffer.age(frame) >= FORWARDING_DELAY_MAX);
        let keyframe = forwarded.or_else(|| self.keyframes().last());
        if track == TrackKind::Video {
            return keyframe.map(|frame| frame.payload.first);
        }
        let age = keyframe.map_or(MediaTime::ZERO, |frame| self.buffer.age(frame));
        let is_recent = |sequence: &u64| self.frame(track, *sequence).is_none_or(|frame| self.buffer.age(frame) <= age);
        self.sequences(track).rev().take_while(is_recent).last()
    }
}

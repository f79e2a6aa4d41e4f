//! Turns frames into parts and segments.
//!
//! [`audio`] and [`video`] make samples of frames, [`tracks`] queues them on a timeline without gaps, [`cut`] decides where parts end, and
//! [`output`] numbers and writes them.

mod audio;
mod clock;
mod cut;
mod output;
mod rendition;
mod tracks;
mod video;

pub(crate) use audio::silent_frame;
pub use rendition::RenditionSegmenter;

use super::{Event, Window};
use crate::{
    Frame, MediaTime, PerTrack, TrackKind,
    buffer::TRACK_TIMEOUT,
    codec::Codec,
    format::{cmaf::Sample, flv},
    time::ms,
};
use bytes::Bytes;
use clock::WallClock;
use output::Output;
use std::collections::VecDeque;
use tracks::{FRAME_DURATION_MAX, Tracks};

/// How long the start waits for a track, because browsers cannot add one later. Video by WebRTC begins only at the next keyframe.
const PROBE_TIMEOUT: PerTrack<MediaTime> = PerTrack { audio: ms(1_000), video: ms(2_500) };
/// A track that steps back further than this has a new clock.
const REWIND_MAX: MediaTime = ms(500);
/// Above these limits, everything that is held is written without waiting.
const HELD_BYTES_MAX: usize = 32 * 1024 * 1024;
const HELD_SAMPLES_MAX: usize = 4_096;
const SHIFTS_MAX: usize = 16;

/// How the source's video timestamps map to the playlist's, from one presentation time on.
#[derive(Debug, Clone, Copy)]
struct Shift {
    from: MediaTime,
    offset: MediaTime,
    /// The composition offset of keyframes.
    reordering: MediaTime,
}

#[derive(Debug)]
pub struct Segmenter {
    audio: audio::Reader,
    video: video::Reader,
    /// The first samples, until it is known which tracks the stream has.
    probe: Option<Vec<Sample>>,
    /// The tracks that the probe waits for: those of the playlist that is continued, or both.
    expected: PerTrack<bool>,
    continues_playlist: bool,
    /// The source's newest timestamps.
    positions: PerTrack<Option<MediaTime>>,
    tracks: Tracks,
    clock: WallClock,
    output: Output,
    reordering: MediaTime,
    shifts: VecDeque<Shift>,
    metadata: Option<Bytes>,
}

impl Segmenter {
    /// Continues `window` after a discontinuity, or starts a new playlist if it is empty or has ended. `run` must be random.
    pub fn new(run: u32, window: &Window) -> Self {
        let continued = window.newest().filter(|_| !window.is_ended());
        Self {
            audio: audio::Reader::default(),
            video: video::Reader::default(),
            probe: Some(Vec::new()),
            expected: PerTrack::from_fn(|kind| continued.is_none_or(|entry| entry.header.init.tracks[kind].is_some())),
            continues_playlist: continued.is_some(),
            positions: PerTrack::default(),
            tracks: Tracks::default(),
            clock: WallClock::default(),
            output: Output::new(run, window),
            reordering: MediaTime::ZERO,
            shifts: VecDeque::new(),
            metadata: None,
        }
    }

    /// Adds a frame that arrived at `unix_ms`. Codecs that HLS does not carry, and video before the first keyframe, are left out.
    pub fn push(&mut self, unix_ms: u64, epoch: u64, frame: &Frame, events: &mut Vec<Event>) {
        match frame.kind() {
            TrackKind::Audio => self.audio.read(frame).into_iter().for_each(|sample| self.add(unix_ms, sample, events)),
            TrackKind::Video => match self.video.read(frame) {
                Some(video::Read::Frame(sample)) => self.add(unix_ms, sample, events),
                Some(video::Read::Slices(data)) => self.extend_frame(&data),
                None => {}
            },
        }
        self.output.epoch = epoch;
        let metadata = &frame.payload.catalog.metadata;
        if *metadata != self.metadata {
            self.metadata.clone_from(metadata);
            events.push(Event::Bitrate { kbps: metadata.as_deref().map_or(0, flv::announced_kbps) });
        }
        let held = self.probe.iter().flatten().chain(&self.tracks.queues.audio).chain(&self.tracks.queues.video);
        let (count, bytes) = held.fold((0, 0), |(count, bytes), sample| (count + 1, bytes + sample.size()));
        if count > HELD_SAMPLES_MAX || bytes > HELD_BYTES_MAX {
            self.flush(events);
        } else if !self.awaits_track(frame) {
            self.end_probe();
            if self.clock.is_settled() {
                self.output.write(&mut self.tracks, &self.clock, events);
            }
        }
        self.note_shift(frame);
    }

    fn note_shift(&mut self, frame: &Frame) {
        if frame.keyframe {
            self.reordering = frame.pts - frame.dts;
        }
        let shift = Shift { from: frame.pts, offset: self.tracks.offset, reordering: self.reordering };
        let is_new =
            self.shifts.back().is_none_or(|last| (last.offset, last.reordering) != (shift.offset, shift.reordering));
        if is_new && frame.kind() == TrackKind::Video && self.probe.is_none() {
            self.shifts.drain(..self.shifts.len().saturating_sub(SHIFTS_MAX - 1));
            self.shifts.push_back(shift);
        }
    }

    /// Gives a rendition's frame the playlist's times. It gets the source's reordering delay, so that their keyframes have the same decode time.
    fn place(&self, sample: &Sample) -> Option<Sample> {
        let shift = self.shifts.iter().rfind(|shift| shift.from <= sample.dts).or(self.shifts.front())?;
        Some(Sample {
            dts: sample.dts + shift.offset - shift.reordering,
            composition_offset: shift.reordering,
            ..sample.clone()
        })
    }

    /// Writes all frames that are held and completes the segment. More frames may follow.
    pub fn flush(&mut self, events: &mut Vec<Event>) {
        self.end_probe();
        self.tracks.finish();
        self.output.write(&mut self.tracks, &self.clock, events);
    }

    /// No frame has arrived for a target duration. The first call flushes. Later ones add a gap, because players give up on an unchanged playlist.
    pub fn idle(&mut self, events: &mut Vec<Event>) {
        if self.tracks.finished {
            events.extend(self.output.gap());
        } else {
            self.flush(events);
        }
    }

    fn add(&mut self, unix_ms: u64, sample: Sample, events: &mut Vec<Event>) {
        let (kind, dts) = (sample.format.kind(), sample.dts);
        let step = self.newest().map_or(MediaTime::ZERO, |newest| dts - newest);
        let rewound = self.positions[kind].is_some_and(|previous| previous - dts > REWIND_MAX);
        if rewound || step > FRAME_DURATION_MAX || step.abs() > TRACK_TIMEOUT {
            // Players have waited out a gap in all tracks, so it is closed. The program date-time still shows it.
            self.flush(events);
            self.tracks.rebase(dts, self.output.position());
            (self.positions, self.clock) = Default::default();
        }
        self.positions[kind] = Some(dts);
        self.clock.observe(unix_ms, self.newest().unwrap_or(dts));
        match &mut self.probe {
            Some(probe) => probe.push(sample),
            None => self.tracks.push(sample, self.output.position()),
        }
    }

    fn extend_frame(&mut self, slices: &[u8]) {
        let mut held = self.probe.iter_mut().flatten().chain(&mut self.tracks.queues.video);
        if let Some(sample) = held.rfind(|sample| sample.format.kind() == TrackKind::Video) {
            let mut data = Vec::from(std::mem::take(&mut sample.data));
            data.extend_from_slice(slices);
            sample.data = data.into();
        }
    }

    fn newest(&self) -> Option<MediaTime> {
        self.positions.audio.max(self.positions.video)
    }

    fn awaits_track(&self, frame: &Frame) -> bool {
        let Some(probe) = &self.probe else { return false };
        let Some((first, newest)) = probe.first().zip(self.newest()) else { return true };
        let other = first.format.kind().other();
        let timeout = match frame.payload.catalog.main(other).map(|track| track.codec) {
            Some(Codec::H264 | Codec::Hevc) => TRACK_TIMEOUT,
            Some(Codec::Aac | Codec::Mp3) => PROBE_TIMEOUT.video,
            None if self.expected[other] => PROBE_TIMEOUT[other],
            _ => return false,
        };
        self.positions[other].is_none() && newest - first.dts < timeout
    }

    fn end_probe(&mut self) {
        if let Some(samples) = self.probe.take_if(|samples| !samples.is_empty()) {
            self.tracks.start(samples, self.output.position(), self.continues_playlist);
        }
    }
}

/// Rounds down to the resolution of playlists.
const fn whole_ms(time: MediaTime) -> MediaTime {
    ms(time.millis())
}

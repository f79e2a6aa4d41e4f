//! Turns frames into parts and segments.
//!
//! [`audio`] and [`video`] make samples of frames, [`tracks`] queues them on a timeline without gaps, [`cut`] decides where parts end, and
//! [`output`] numbers and writes them.

mod audio;
mod clock;
mod cues;
mod cut;
mod deferral;
mod output;
mod rendition;
mod resume;
mod shifts;
mod tracks;
mod video;

pub(crate) use audio::silent_frame;
pub(super) use deferral::silent_frames;
pub(super) use rendition::RenditionSegmenter;

use super::{Event, Window};
use crate::{
    Frame, MediaTime, PerTrack, Track, TrackId, TrackKind,
    buffer::TRACK_TIMEOUT,
    codec::{aac, carriage::Carriage},
    format::{cmaf::Sample, flv},
    time::ms,
};
use bytes::Bytes;
use clock::WallClock;
use output::Output;
use shifts::{Shifts, Timing};
use std::collections::{BTreeMap, VecDeque};
use tracks::{FRAME_DURATION_MAX, Tracks};

/// How long the start waits for a track, because browsers cannot add one later. Video by WebRTC begins only at the next keyframe.
const PROBE_TIMEOUT: PerTrack<MediaTime> = PerTrack { audio: ms(1_000), video: ms(2_500) };
/// A track that steps back further than this has a new clock.
const REWIND_MAX: MediaTime = ms(500);
/// Above these limits, everything that is held is written without waiting.
const HELD_BYTES_MAX: usize = 32 * 1024 * 1024;
const HELD_SAMPLES_MAX: usize = 4_096;
/// Further audio waits until the main tracks are this close, because they decide how a gap is closed. At the end it may exceed them by more.
const FURTHER_LEAD_MAX: MediaTime = ms(100);
const FURTHER_TAIL_MAX: MediaTime = ms(1_000);

#[derive(Debug)]
pub struct Segmenter {
    /// By index.
    audio: BTreeMap<u8, audio::AudioSampler>,
    /// Samples of further audio tracks that wait for the main ones.
    further: VecDeque<(u8, Sample)>,
    /// The samples of one audio frame. It is empty between calls.
    audio_samples: Vec<Sample>,
    video: video::VideoSampler,
    /// At least the size of the video that is held. Written samples count until the limit seems to be reached.
    video_bytes: usize,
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
    shifts: Shifts,
    metadata: Option<Bytes>,
    resumed: BTreeMap<TrackId, resume::Resumed>,
}

impl Segmenter {
    /// Continues `window` after a discontinuity, or starts a new playlist if it is empty or has ended. `run` must be random.
    pub fn new(run: u32, window: &Window) -> Self {
        let continued = window.newest().filter(|_| !window.is_ended());
        Self {
            audio: BTreeMap::new(),
            further: VecDeque::new(),
            audio_samples: Vec::new(),
            video: video::VideoSampler::default(),
            video_bytes: 0,
            probe: Some(Vec::new()),
            expected: PerTrack::from_fn(|kind| continued.is_none_or(|entry| entry.header.init.tracks[kind].is_some())),
            continues_playlist: continued.is_some(),
            positions: PerTrack::default(),
            tracks: Tracks::new(cues::Cues::after(window)),
            clock: WallClock::default(),
            output: Output::new(run, window),
            shifts: Shifts::default(),
            metadata: None,
            resumed: BTreeMap::new(),
        }
    }

    /// Adds a frame that arrived at `unix_ms`. Codecs that HLS does not carry, and video before the first keyframe, are left out.
    ///
    /// Further video tracks need a [`Ladder`](super::Ladder).
    pub fn push(&mut self, unix_ms: u64, epoch: u64, frame: &Frame, events: &mut Vec<Event>) {
        match frame.kind() {
            TrackKind::Audio => self.push_audio(unix_ms, frame, events),
            TrackKind::Video if frame.track.index > 0 => return,
            TrackKind::Video => self.push_video(unix_ms, frame, events),
            TrackKind::Data => {
                if let Some(cue) = frame.cue() {
                    self.tracks.cues.push(frame.pts, cue);
                }
                return;
            }
        }
        self.output.epoch = epoch;
        let metadata = &frame.payload.catalog.metadata;
        if *metadata != self.metadata {
            self.metadata.clone_from(metadata);
            let kbps = metadata.as_deref().map_or(0, flv::announced_kbps);
            events.push(Event::Bitrate { kbps });
        }
        if self.holds_too_much() {
            self.flush(events);
        } else if !self.awaits_track(frame) {
            self.end_probe();
            self.release_further(FURTHER_LEAD_MAX);
            if self.clock.is_settled() {
                self.output.write(&mut self.tracks, &self.clock, events);
            }
        }
    }

    fn push_audio(&mut self, unix_ms: u64, frame: &Frame, events: &mut Vec<Event>) {
        let index = frame.track.index;
        let mut samples = std::mem::take(&mut self.audio_samples);
        samples.extend(self.audio.entry(index).or_default().read(frame));
        for sample in samples.drain(..) {
            let Some(sample) = self.adopt(frame.track, sample) else { continue };
            if index == 0 {
                self.add(unix_ms, sample, events);
            } else {
                let excess = self.further.len().saturating_sub(HELD_SAMPLES_MAX - 1);
                self.further.drain(..excess);
                self.further.push_back((index, sample));
            }
        }
        self.audio_samples = samples;
    }

    fn push_video(&mut self, unix_ms: u64, frame: &Frame, events: &mut Vec<Event>) {
        match self.video.read(frame) {
            Some(video::Read::Frame(sample)) => {
                self.video_bytes += sample.size();
                let timing = Timing { dts: sample.dts, pts: sample.pts(), is_keyframe: sample.keyframe };
                match self.adopt(frame.track, sample) {
                    Some(sample) => self.add(unix_ms, sample, events),
                    None => self.tracks.cues.skip(),
                }
                self.shifts.note(timing, self.tracks.offset);
            }
            Some(video::Read::Slices(data)) => self.extend_frame(&data),
            None => {}
        }
    }

    /// Visits the samples only if an upper bound of their size exceeds the limit.
    fn holds_too_much(&mut self) -> bool {
        let further = self.tracks.further.values().map(|track| &track.queue);
        let queues = further.chain([&self.tracks.queues.audio, &self.tracks.queues.video]);
        let probe = self.probe.as_deref().unwrap_or_default();
        let count = probe.len() + queues.clone().map(VecDeque::len).sum::<usize>();
        if count > HELD_SAMPLES_MAX {
            return true;
        }
        // No audio sample is larger than the longest AAC frame.
        if self.video_bytes + count * aac::FRAME_LEN_MAX <= HELD_BYTES_MAX {
            return false;
        }
        self.video_bytes = queues.flatten().chain(probe).map(Sample::size).sum();
        self.video_bytes > HELD_BYTES_MAX
    }

    /// No part ends before the source has reached this timestamp. `None` if any frame can end one.
    pub fn next_part_due(&self) -> Option<MediaTime> {
        if !self.is_running() {
            return None;
        }
        Some(self.output.position() - self.tracks.offset + cut::PART_DURATION)
    }

    /// Whether the probe has ended, and a sample has arrived since the last flush.
    const fn is_running(&self) -> bool {
        self.probe.is_none() && !self.tracks.finished
    }

    /// Queues the further audio that is at most `lead` ahead of the main tracks, and drops any that is on another clock.
    fn release_further(&mut self, lead: MediaTime) {
        if !self.is_running() {
            return;
        }
        let Some(newest) = self.newest() else { return };
        self.further.retain(|(index, sample)| {
            if (newest - TRACK_TIMEOUT..=newest + lead).contains(&sample.dts) {
                self.tracks.push_further(*index, sample.clone(), self.output.position());
            }
            sample.dts > newest + lead
        });
    }

    /// Writes all frames that are held and completes the segment. More frames may follow.
    pub fn flush(&mut self, events: &mut Vec<Event>) {
        self.end_probe();
        self.release_further(FURTHER_TAIL_MAX);
        self.tracks.finish();
        self.output.write(&mut self.tracks, &self.clock, events);
    }

    /// No frame has arrived for a target duration. The first call flushes. Later ones add a gap, because players give up on an unchanged playlist.
    pub fn idle(&mut self, events: &mut Vec<Event>) {
        if self.tracks.finished && self.probe.as_ref().is_none_or(Vec::is_empty) {
            events.extend(self.output.gap());
        } else {
            self.flush(events);
        }
    }

    fn add(&mut self, unix_ms: u64, sample: Sample, events: &mut Vec<Event>) {
        let kind = sample.format.kind();
        let dts = sample.dts;
        let step = self.newest().map_or(MediaTime::ZERO, |newest| dts - newest);
        let rewound = self.positions[kind].is_some_and(|previous| previous - dts > REWIND_MAX);
        if rewound || step > FRAME_DURATION_MAX || step.abs() > TRACK_TIMEOUT {
            // Players have waited out a gap in all tracks, so it is closed. The program date-time still shows it.
            self.flush(events);
            self.tracks.rebase(dts, self.output.position());
            self.positions = PerTrack::default();
            self.clock = WallClock::default();
        }
        self.positions[kind] = Some(dts);
        self.clock.observe(unix_ms, self.newest().unwrap_or(dts));
        self.tracks.cues.attach(dts);
        match &mut self.probe {
            Some(probe) => probe.push(sample),
            None => self.tracks.push(sample, self.output.position()),
        }
    }

    fn extend_frame(&mut self, slices: &[u8]) {
        let mut held = self.probe.iter_mut().flatten().chain(&mut self.tracks.queues.video);
        if let Some(sample) = held.rfind(|sample| sample.format.kind() == TrackKind::Video) {
            sample.extend(slices);
            self.video_bytes += slices.len();
        }
    }

    fn newest(&self) -> Option<MediaTime> {
        self.positions.audio.max(self.positions.video)
    }

    /// Whether the probe goes on, because a track may still start.
    fn awaits_track(&self, frame: &Frame) -> bool {
        let Some(probe) = &self.probe else { return false };
        let Some(first) = probe.first() else { return true };
        let Some(newest) = self.newest() else { return true };
        let other = first.format.kind().other();
        let waited = newest - first.dts;
        let catalog = &frame.payload.catalog;
        let has_started = |track: &TrackId| match track.kind {
            TrackKind::Audio => self.audio.contains_key(&track.index),
            TrackKind::Video | TrackKind::Data => self.positions.video.is_some(),
        };
        let is_missing =
            |track: &Track| matches!(track.codec.carriage(), Carriage::Audio(_)) && !has_started(&track.id);
        // Nobody can play before the first segment is complete, so waiting until then delays nothing.
        let has_segment = || probe.iter().skip(1).any(|sample| sample.keyframe);
        let timeout = match catalog.main(other).map(|track| track.codec.carriage()) {
            Some(Carriage::Video(_)) => TRACK_TIMEOUT,
            None if !self.expected[other] => MediaTime::ZERO,
            None if !has_segment() || catalog.announces_audio() => PROBE_TIMEOUT.video,
            None => PROBE_TIMEOUT[other],
            Some(Carriage::Audio(_) | Carriage::Converted) => MediaTime::ZERO,
        };
        if self.positions[other].is_none() && waited < timeout {
            return true;
        }
        if catalog.tracks().any(is_missing) && waited < PROBE_TIMEOUT.video {
            return true;
        }
        let awaits_conversion = !catalog.converted.iter().all(has_started);
        awaits_conversion && waited < TRACK_TIMEOUT
    }

    fn end_probe(&mut self) {
        if let Some(samples) = self.probe.take_if(|samples| !samples.is_empty()) {
            self.tracks.start(samples, self.output.position(), self.continues_playlist);
            self.shifts.start(self.tracks.offset);
        }
    }
}

/// Rounds down to the resolution of playlists.
const fn whole_ms(time: MediaTime) -> MediaTime {
    ms(time.millis())
}

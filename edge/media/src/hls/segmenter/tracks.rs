//! Queues samples on a timeline without gaps or overlaps, which browsers need.
//!
//! A video frame lasts until the next one. Audio is timed by its sample count: if that falls behind the timestamps, silence is inserted, and if it
//! runs ahead, video is delayed to match. No frame is dropped for either. Further audio tracks follow that timeline, and lose a frame if they run ahead of it.

use super::{audio::silence, cues::Cues, whole_ms};
use crate::{
    MediaTime, PerTrack, TrackId, TrackKind, buffer::TRACK_TIMEOUT, format::cmaf::Sample, time::ms, timeline::STEP_MIN,
};
use std::collections::{BTreeMap, VecDeque};

/// Video has paused when the stream advances this far without it.
pub(super) const FRAME_DURATION_MAX: MediaTime = ms(2_200);
const FRAME_DURATION_DEFAULT: MediaTime = ms(33);
/// Audio has paused when the stream advances this far without it. FFmpeg sends batches of up to 700 ms in MPEG-TS.
const AUDIO_TIMEOUT: MediaTime = ms(1_000);
/// A muxer sends the last batch before a pause only when audio resumes. This much of it takes the place of silence, instead of delaying video.
const LATE_BATCH_MAX: MediaTime = ms(750);
/// Timestamps that are this far ahead are a gap and not jitter.
const GAP_MIN: MediaTime = ms(80);
/// Audio timestamps that are this far behind are an overlap. Some encoders give a batch of frames the same one.
const OVERLAP_MIN: MediaTime = ms(250);
/// A smaller error is corrected when this many audio frames in a row exceed [`DRIFT_MAX`].
const DRIFT_FRAMES: u32 = 16;
const DRIFT_MAX: MediaTime = ms(15);
/// Audio that starts later than this gets silence despite B-frames, because the first segment must have both tracks.
const REORDERING_MAX: MediaTime = ms(500);

#[derive(Debug, Default)]
pub(super) struct Tracks {
    /// The duration of the last video sample is zero until it is known.
    pub(super) queues: PerTrack<VecDeque<Sample>>,
    /// Added to the source's timestamps.
    pub(super) offset: MediaTime,
    /// No sample has arrived since [`Self::finish`].
    pub(super) finished: bool,
    /// The timestamp of the first audio frame, if no silence precedes it. It belongs to the first segment.
    pub(super) audio_start: Option<MediaTime>,
    /// The audio tracks after the main one, by index.
    pub(super) further: BTreeMap<u8, Further>,
    pub(super) cues: Cues,
    newest: MediaTime,
    audio: Option<Audio>,
    video: Option<Video>,
}

#[derive(Debug)]
pub(super) struct Further {
    pub(super) queue: VecDeque<Sample>,
    audio: Audio,
}

#[derive(Debug)]
struct Audio {
    previous: Sample,
    /// The stream's newest timestamp when `previous` arrived.
    seen_at: MediaTime,
    /// Where `previous` and any silence after it end.
    end: MediaTime,
    drift: Drift,
    /// The duration of the frames up to `previous` that arrived after silence had been inserted for them.
    late: MediaTime,
}

/// Consecutive audio frames whose timestamps have an error in one direction.
#[derive(Debug, Clone, Copy, Default)]
struct Drift {
    frames: u32,
    least_error: MediaTime,
}

/// The previous video frame.
#[derive(Debug, Clone, Copy)]
struct Video {
    dts: MediaTime,
    /// Set when it had to be written before the next frame arrived.
    end: Option<MediaTime>,
    seen_at: MediaTime,
    /// Its timestamp at the source, and the distance from the frame before it.
    source_dts: MediaTime,
    step: MediaTime,
}

impl Tracks {
    pub(super) fn new(cues: Cues) -> Self {
        Self { cues, ..Self::default() }
    }

    /// Starts both tracks at `position`. If one begins later, silence or its first frame covers the difference.
    ///
    /// With B-frames, video is presented later than it is decoded. Audio that begins with that presentation needs silence only if it
    /// `continues` earlier audio.
    pub(super) fn start(&mut self, samples: Vec<Sample>, position: MediaTime, continues: bool) {
        // A sample whose timestamp steps back is still queued after the first of its track.
        let first_of = |kind| samples.iter().find(|sample| sample.format.kind() == kind).map(|sample| sample.dts);
        let earliest = TrackKind::ALL.into_iter().filter_map(first_of).min().unwrap_or_default();
        self.rebase(earliest, position);
        for sample in samples {
            self.push(sample, position);
        }
        if let Some(first) = self.queues.video.front_mut()
            && first.dts - position >= GAP_MIN
        {
            if first.duration > MediaTime::ZERO {
                first.duration = first.end() - position;
            }
            first.dts = position;
        }
        if let Some(first) = self.queues.audio.front()
            && first.dts - position >= GAP_MIN
        {
            let reordering = self.queues.video.front().map_or(MediaTime::ZERO, |video| video.composition_offset);
            if !continues && first.dts - position < reordering.min(REORDERING_MAX) + GAP_MIN {
                self.audio_start = Some(first.dts);
                return;
            }
            pad_start(&mut self.queues.audio, position);
        }
    }

    /// Continues a track after `last`, which another segmenter has written.
    pub(super) fn resume(&mut self, track: TrackId, last: &Sample, position: MediaTime) {
        self.newest = position;
        let audio = Audio::after(last, position);
        match track {
            TrackId::VIDEO => {
                self.video = Some(Video {
                    dts: last.dts,
                    end: Some(last.end()),
                    seen_at: position,
                    source_dts: last.dts - self.offset,
                    step: last.duration,
                });
            }
            TrackId::AUDIO => self.audio = Some(audio),
            TrackId { index, .. } => {
                self.further.insert(index, Further { queue: VecDeque::new(), audio });
            }
        }
    }

    /// Maps the source's timestamp `dts` to `position`.
    pub(super) fn rebase(&mut self, dts: MediaTime, position: MediaTime) {
        self.offset = position - whole_ms(dts);
    }

    /// `position` is where the next part starts.
    pub(super) fn push(&mut self, sample: Sample, position: MediaTime) {
        let was_finished = std::mem::take(&mut self.finished);
        if was_finished && sample.dts + self.offset - position >= GAP_MIN {
            self.rebase(sample.dts, position);
        }
        self.cues.place(self.offset);
        let dts = (sample.dts + self.offset).max(MediaTime::ZERO);
        if sample.format.kind() == TrackKind::Audio {
            self.push_audio(Sample { dts, ..sample });
            self.time_out_video();
        } else if sample.keyframe || self.video.is_some() {
            self.push_video(sample, dts);
            if let Some(audio) = &mut self.audio {
                audio.fill_pause(self.newest, &mut self.queues.audio);
            }
        }
        self.further.retain(|_, track| {
            track.audio.fill_pause(self.newest, &mut track.queue);
            self.newest - track.audio.seen_at <= TRACK_TIMEOUT
        });
    }

    pub(super) fn push_further(&mut self, index: u8, mut sample: Sample, position: MediaTime) {
        sample.dts = (sample.dts + self.offset).max(MediaTime::ZERO);
        let Some(Further { queue, audio }) = self.further.get_mut(&index) else {
            self.start_further(index, &sample, position);
            return;
        };
        let error = audio.error(&sample);
        let mut late = MediaTime::ZERO;
        if error > MediaTime::ZERO {
            audio.fill(audio.end + error + DRIFT_MAX, queue);
        } else if audio.is_late_batch(&sample) {
            late = audio.late + sample.duration;
        } else if error.abs() >= GAP_MIN {
            audio.seen_at = self.newest;
            return;
        }
        sample.dts = audio.end;
        *audio = Audio { drift: audio.drift, late, ..Audio::after(&sample, self.newest) };
        queue.push_back(sample);
    }

    fn start_further(&mut self, index: u8, first: &Sample, position: MediaTime) {
        let mut queue = VecDeque::from([first.clone()]);
        let start = position.max(self.audio_start.unwrap_or_default());
        if first.dts - start >= GAP_MIN {
            pad_start(&mut queue, start);
        }
        let audio = Audio::after(first, self.newest);
        self.further.insert(index, Further { queue, audio });
    }

    fn push_audio(&mut self, mut sample: Sample) {
        let mut drift = Drift::default();
        let mut late = MediaTime::ZERO;
        let mut delay = MediaTime::ZERO;
        if let Some(audio) = &mut self.audio {
            let error = audio.error(&sample);
            if error > MediaTime::ZERO {
                audio.fill(audio.end + error + DRIFT_MAX, &mut self.queues.audio);
            } else if audio.is_late_batch(&sample) {
                late = audio.late + sample.duration;
            } else {
                delay = MediaTime::ZERO - whole_ms(error);
                self.offset = self.offset + delay;
            }
            sample.dts = audio.end;
            drift = audio.drift;
        }
        self.newest = self.newest.max(sample.dts);
        let seen_at = self.audio.as_ref().map_or(self.newest, |audio| audio.seen_at.max(self.newest));
        // The delay advances video, which must not look like a pause of the audio.
        self.audio = Some(Audio { drift, late, ..Audio::after(&sample, seen_at + delay) });
        self.queues.audio.push_back(sample);
    }

    fn push_video(&mut self, sample: Sample, wanted: MediaTime) {
        let dts = match self.video {
            None => wanted,
            Some(Video { dts, end: None, .. }) => wanted.max(dts + STEP_MIN),
            Some(Video { end: Some(end), .. }) if wanted - end < GAP_MIN => end,
            Some(_) if sample.keyframe => wanted,
            // After a step of more than twice a frame's duration, Media Source Extensions drop all frames up to the next keyframe.
            Some(Video { dts, end: Some(end), .. }) => wanted.min(end + (end - dts) - STEP_MIN),
        };
        self.end_frame(dts);
        self.newest = self.newest.max(wanted);
        let step = match self.video.map(|previous| sample.dts - previous.source_dts) {
            Some(step) if step >= STEP_MIN => step.min(FRAME_DURATION_MAX),
            Some(_) | None => FRAME_DURATION_DEFAULT,
        };
        self.video = Some(Video { dts, end: None, seen_at: self.newest, source_dts: sample.dts, step });
        self.queues.video.push_back(Sample { dts, ..sample });
    }

    /// Sets the end of the previous video frame, unless it has one.
    fn end_frame(&mut self, end: MediaTime) {
        if let Some(video) = &mut self.video
            && video.end.is_none()
            && let Some(sample) = self.queues.video.back_mut()
        {
            video.end = Some(end);
            sample.duration = end - sample.dts;
        }
    }

    fn time_out_video(&mut self) {
        let Some(video) = self.video else { return };
        if !self.has_paused(&video) {
            return;
        }
        let earliest = video.dts + STEP_MIN;
        let latest = video.source_dts + self.offset + FRAME_DURATION_MAX;
        self.end_frame(whole_ms(self.newest).min(latest).max(earliest));
        if self.newest - video.seen_at > TRACK_TIMEOUT {
            self.video = None;
        }
    }

    fn has_paused(&self, video: &Video) -> bool {
        self.newest - video.seen_at > FRAME_DURATION_MAX
    }

    /// Gives the last video frame the duration of the one before it, and continues any silence to its end.
    pub(super) fn finish(&mut self) {
        if let Some(video) = self.video {
            let end = video.dts + video.step;
            self.end_frame(end);
            if let Some(audio) = &mut self.audio
                && audio.ends_with_silence()
            {
                audio.fill(end, &mut self.queues.audio);
            }
        }
        self.finished = true;
        let end = self.horizon();
        for Further { queue, audio } in self.further.values_mut() {
            if audio.ends_with_silence() {
                audio.fill(end, queue);
            }
        }
    }

    /// Whether video is running or still queued. Audio needs no such test: while there is video, silence continues it.
    pub(super) fn has_video(&self) -> bool {
        self.video.is_some() || !self.queues.video.is_empty()
    }

    /// The time before which all samples and their durations are known.
    pub(super) fn horizon(&self) -> MediaTime {
        let audio = self.audio.as_ref().map(|audio| audio.end);
        let main = self.video_horizon().into_iter().chain(audio);
        let horizon = if self.finished {
            main.max()
        } else {
            let further = self.further.values().map(|track| track.audio.end);
            main.chain(further).min()
        };
        whole_ms(horizon.unwrap_or_default())
    }

    /// `None` if there is no video to wait for.
    fn video_horizon(&self) -> Option<MediaTime> {
        let video = self.video?;
        if !self.finished && self.has_paused(&video) {
            return None;
        }
        match video.end {
            Some(end) => Some(end),
            None => self.queues.video.back().map(|sample| sample.dts),
        }
    }
}

/// Inserts silence between `start` and the first frame.
fn pad_start(queue: &mut VecDeque<Sample>, start: MediaTime) {
    let Some(first) = queue.front() else { return };
    let Some(data) = silence(first) else { return };
    let mut silent = Sample { data, ..first.clone() };
    while silent.dts - silent.duration >= start {
        silent.dts = silent.dts - silent.duration;
        queue.push_front(silent.clone());
    }
}

impl Audio {
    fn after(sample: &Sample, seen_at: MediaTime) -> Self {
        Self { previous: sample.clone(), seen_at, end: sample.end(), drift: Drift::default(), late: MediaTime::ZERO }
    }

    /// Continues the track with silence if the stream has reached `newest` without it.
    fn fill_pause(&mut self, newest: MediaTime, queue: &mut VecDeque<Sample>) {
        let pause = newest - self.seen_at;
        self.fill(self.previous.end() + pause - AUDIO_TIMEOUT, queue);
    }

    /// How far the timestamps are ahead of the sample count. Zero while that may be jitter.
    fn error(&mut self, sample: &Sample) -> MediaTime {
        let error = sample.dts - self.end;
        let Drift { frames, least_error } = std::mem::take(&mut self.drift);
        if error >= GAP_MIN || self.end - sample.dts >= OVERLAP_MIN {
            return error;
        }
        if error.abs() > DRIFT_MAX {
            let continues = frames > 0 && (error > MediaTime::ZERO) == (least_error > MediaTime::ZERO);
            self.drift = if continues {
                let least_error = std::cmp::min_by_key(error, least_error, |error| error.abs());
                Drift { frames: frames + 1, least_error }
            } else {
                Drift { frames: 1, least_error: error }
            };
        }
        if self.drift.frames == DRIFT_FRAMES { std::mem::take(&mut self.drift).least_error } else { MediaTime::ZERO }
    }

    fn ends_with_silence(&self) -> bool {
        self.end > self.previous.end()
    }

    fn is_late_batch(&self, sample: &Sample) -> bool {
        let follows_silence = self.ends_with_silence() || self.late > MediaTime::ZERO;
        follows_silence && self.end - sample.dts >= OVERLAP_MIN && self.late < LATE_BATCH_MAX
    }

    /// Appends the silent frames that end by `until`. A format without a silent frame gets a gap.
    fn fill(&mut self, until: MediaTime, queue: &mut VecDeque<Sample>) {
        let silent = std::cell::LazyCell::new(|| silence(&self.previous));
        while self.end + self.previous.duration <= until {
            if let Some(data) = &*silent {
                queue.push_back(Sample { dts: self.end, data: data.clone(), ..self.previous.clone() });
            }
            self.end = self.end + self.previous.duration;
        }
    }
}

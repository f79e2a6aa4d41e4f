//! Continues H.264 that pauses while audio goes on, as that of a still screen does.
//!
//! Browsers stop playback, audio included, where a track has no frames. So the last frame is repeated until the encoder sends the next.

use crate::{
    Frame, MediaTime, TrackId,
    codec::{
        Codec,
        h264::{self, DecoderConfig, Sps},
    },
    time::ms,
    timeline::STEP_MIN,
};
use std::time::Duration;

/// Video has paused when audio has advanced this far without it.
const PAUSE_MIN: MediaTime = ms(400);
/// Video whose frames are regularly further apart gets up to this long before it counts as paused.
const SLOW_PAUSE_MAX: MediaTime = ms(2_000);
/// Video that has turned out to arrive in bursts gets up to this long.
const BURST_PAUSE_MAX: MediaTime = ms(10_000);
/// Audio that arrives within this time after video may only be a batch.
const ARRIVAL_TIMEOUT: Duration = Duration::from_millis(200);
/// Repeats keep the video's frame rate within these limits, because Chromium drops frames after the rate has risen.
const REPEAT_INTERVAL_MIN: MediaTime = ms(33);
const REPEAT_INTERVAL_MAX: MediaTime = ms(100);
/// Repeats stay this far behind the audio, which leaves room for the encoder's next frame. If they are over 73 ms later than real frames,
/// libwebrtc takes that for a change in network delay, and skips frames 5 s after the pause to undo it.
const REPEAT_LAG: MediaTime = ms(40);
/// Half of the shortest interval: a repeat that is closer to the encoder's next frame would only compete with it.
const REPEAT_GAP_MIN: MediaTime = ms(16);
/// A longer step of the audio is an outage of both tracks.
const AUDIO_STEP_MAX: MediaTime = ms(500);
/// A frame that is presented this long after the last one is decoded lies beyond the pause, so its references cannot be repeated.
const REORDERING_MAX: MediaTime = ms(500);
/// New viewers need a keyframe, and HLS and media nodes keep one only a little longer than this. So the last GOP is replayed, a frame each millisecond.
const REPLAY_INTERVAL: MediaTime = ms(25_000);
const GOP_FRAMES_MAX: usize = 600;
const GOP_SIZE_MAX: usize = 16 * 1024 * 1024;

/// The video since the last keyframe.
#[derive(Debug)]
struct Gop {
    keyframe: Frame,
    /// When the keyframe was last sent.
    sent_at: MediaTime,
    /// All frames and their size, unless they exceed the limits.
    frames: Option<(Vec<Frame>, usize)>,
    /// The last frame in decoding order.
    decoded: Frame,
    /// The last frame in presentation order.
    shown: Frame,
    /// The distances between the last three frames.
    steps: [MediaTime; 2],
    arrived_at: Duration,
    /// How far the video is regularly behind the audio. `None` after an outage.
    lag: Option<MediaTime>,
}

impl Gop {
    /// The data of a frame that shows the last picture again.
    fn repeat(&self) -> Option<Vec<u8>> {
        if self.delay() > REORDERING_MAX {
            return None;
        }
        let config = DecoderConfig::parse(&self.keyframe.format()?.config)?;
        let sps = config.sets().chain(config.sample_units(self.keyframe.data())).filter_map(Sps::parse).last()?;
        let is_slice = |unit: &&[u8]| h264::is_slice(h264::unit_type(unit));
        let decoded = config.sample_units(self.decoded.data()).filter(is_slice).last()?;
        let shown = config.sample_units(self.shown.data()).filter(is_slice).last()?;
        h264::repeat(&sps, decoded, shown)
    }

    fn step(&self) -> MediaTime {
        self.steps[0].min(self.steps[1])
    }

    fn repeat_interval(&self) -> MediaTime {
        self.step().clamp(REPEAT_INTERVAL_MIN, REPEAT_INTERVAL_MAX)
    }

    /// Repeats the last frame after `last` and up to `until`, and advances `last` to the newest repeat.
    fn fill(&self, last: &mut Option<MediaTime>, until: MediaTime, out: &mut Vec<Frame>) -> Option<()> {
        let mut next = last.unwrap_or(self.decoded.dts) + self.repeat_interval();
        if next > until {
            return None;
        }
        let repeat = self.keyframe.with_data(self.repeat()?);
        while next <= until {
            out.push(Frame { dts: next, pts: next + self.delay(), keyframe: false, ..repeat.clone() });
            *last = Some(next);
            next = next + self.repeat_interval();
        }
        Some(())
    }

    /// How much later than their decode time repeats are presented.
    fn delay(&self) -> MediaTime {
        self.shown.pts - self.decoded.dts
    }

    /// The frames in fast motion from `start` on. They leave the decoder as it was, if they start with an IDR frame.
    fn replay(&self, start: MediaTime) -> Option<Vec<Frame>> {
        let is_idr = h264::is_idr(h264::length_prefixed(self.keyframe.data(), 4))?;
        let (frames, _) = self.frames.as_ref()?;
        if !is_idr || !frames.is_sorted_by_key(|frame| frame.pts) {
            return None;
        }
        let retime = |(index, frame): (i64, &Frame)| Frame {
            dts: start + ms(index),
            pts: start + ms(index) + self.delay(),
            ..frame.clone()
        };
        Some((0..).zip(frames).map(retime).collect())
    }
}

#[derive(Debug, Default)]
pub struct StillFiller {
    gop: Option<Gop>,
    audio: Option<MediaTime>,
    /// The timestamp of the newest video that was passed on, while that is ahead of the encoder's.
    filled_until: Option<MediaTime>,
    /// The most by which a frame has been behind it.
    lateness: MediaTime,
    /// The longest pause that was only a delay.
    burst: MediaTime,
}

impl StillFiller {
    /// Passes on a normalized frame from the timeline, after any repeats. `is_delayed` says that more video is on its way.
    pub fn push(&mut self, now: Duration, mut frame: Frame, is_delayed: bool, out: &mut Vec<Frame>) {
        match frame.track {
            TrackId::VIDEO => {
                self.fill_before(&frame, out);
                let dts = self.video(now, frame.clone());
                frame = frame.at(dts);
            }
            TrackId::AUDIO => {
                let is_continuous =
                    self.audio.replace(frame.dts).is_some_and(|last| frame.dts - last <= AUDIO_STEP_MAX);
                match &mut self.gop {
                    Some(gop) if !is_continuous => gop.lag = None,
                    Some(_) if !is_delayed => _ = self.fill(now, frame.dts, out),
                    Some(_) | None => {}
                }
            }
            _ => {}
        }
        out.push(frame);
    }

    /// Returns the frame's timestamp, which follows those of the repeats.
    fn video(&mut self, now: Duration, frame: Frame) -> MediaTime {
        self.filled_until = match self.filled_until {
            Some(until) if frame.dts <= until => Some(until + STEP_MIN),
            Some(_) | None => None,
        };
        let dts = self.filled_until.unwrap_or(frame.dts);
        let previous = self.gop.take().filter(|_| frame.codec() == Codec::H264);
        let steps = previous.as_ref().map_or_else(Default::default, |gop| [gop.steps[1], frame.dts - gop.decoded.dts]);
        let mut lag = previous.as_ref().and_then(|gop| gop.lag);
        // An encoder may send the last frames before a pause late. Only video that then catches up arrives in bursts.
        if self.filled_until.is_some() {
            self.lateness = self.lateness.max(dts - frame.dts);
        } else {
            let lateness = std::mem::take(&mut self.lateness);
            self.burst = self.burst.max(if steps[1] < PAUSE_MIN { lateness } else { MediaTime::ZERO });
            lag = self.audio.map(|audio| (audio - dts).max(MediaTime::ZERO));
        }
        let (keyframe, sent_at, mut frames, shown) = match previous {
            _ if frame.keyframe => (frame.clone(), dts, Some(Default::default()), frame.clone()),
            Some(Gop { keyframe, sent_at, frames, shown, .. }) => {
                (keyframe, sent_at, frames, std::cmp::max_by_key(shown, frame.clone(), |frame| frame.pts))
            }
            None => return dts,
        };
        if let Some((frames, size)) = &mut frames {
            *size += frame.data().len();
            frames.push(frame.clone());
        }
        frames.take_if(|(frames, size)| frames.len() > GOP_FRAMES_MAX || *size > GOP_SIZE_MAX);
        self.gop = Some(Gop { keyframe, sent_at, frames, decoded: frame, shown, steps, arrived_at: now, lag });
        dts
    }

    /// Repeats lag behind the audio. Without the last ones, a long frame would end the pause, and HLS parts would end inside it.
    fn fill_before(&mut self, frame: &Frame, out: &mut Vec<Frame>) -> Option<()> {
        let gop = self.gop.as_ref()?;
        if gop.keyframe.format() != frame.format() || frame.dts - self.filled_until? > PAUSE_MIN {
            return None;
        }
        let until = frame.dts.min(frame.pts - gop.delay()) - REPEAT_GAP_MIN;
        gop.fill(&mut self.filled_until, until, out)
    }

    /// If the video has paused, continues it up to shortly before the timestamp `audio`.
    fn fill(&mut self, now: Duration, audio: MediaTime, out: &mut Vec<Frame>) -> Option<()> {
        let gop = self.gop.as_mut()?;
        if now.saturating_sub(gop.arrived_at) < ARRIVAL_TIMEOUT {
            return None;
        }
        let pause = audio - gop.lag? - gop.decoded.dts;
        let burst = (self.burst + self.burst + PAUSE_MIN).min(BURST_PAUSE_MAX);
        if pause < burst.max((gop.step() + gop.step()).min(SLOW_PAUSE_MAX)) {
            return None;
        }
        let until = gop.decoded.dts + pause - REPEAT_LAG;
        if let Some(last) = self.filled_until
            && last - gop.sent_at >= REPLAY_INTERVAL
        {
            let start = last + gop.repeat_interval();
            if start > until {
                return None;
            }
            let replay = gop.replay(start)?;
            self.filled_until = Some(start + ms(replay.len().try_into().ok()?) - ms(1));
            gop.sent_at = start;
            out.extend(replay);
        }
        gop.fill(&mut self.filled_until, until, out)
    }
}

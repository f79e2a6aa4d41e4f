//! Measures the GOP structure of a video track: where a new viewer can start decoding, and whether WebRTC can play it.

use crate::codec::h264::Nal;
use std::collections::VecDeque;

/// Scene cuts add keyframes, so the configured interval is the longest of several.
const INTERVALS_KEPT: usize = 5;
/// Video without a keyframe for this long is assumed to have none.
const KEYFRAME_TIMEOUT_MS: u64 = 60_000;
const PAUSE_MIN_MS: u64 = 1_000;

/// Beyond this, HLS segments do not start with a keyframe, and WebRTC viewers wait too long for their first.
pub(crate) const KEYFRAME_INTERVAL_MAX_MS: u64 = 4_200;

/// Where a new viewer can start decoding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RandomAccess {
    Keyframes,
    /// Intra frames that are not IDR frames. HLS players start there, and WebRTC receivers do not.
    OpenGop,
    /// Nowhere, as with intra refresh.
    Missing,
}

#[derive(Debug, Default)]
pub(crate) struct GopMeter {
    pub(crate) b_frames: bool,
    intervals: VecDeque<u64>,
    /// The timestamp of the first frame, then of the last keyframe.
    start: Option<u64>,
    has_keyframe: bool,
    newest: u64,
    /// Its distance from the frame before it.
    step: u64,
    /// This and `intra_frames` count since the last keyframe.
    recovery_points: u32,
    intra_frames: u32,
    last_intra_frame: Option<u64>,
}

impl super::Inspector {
    /// For a connection that continues under a new session, in the middle of a GOP. Players would take its video for one without keyframes.
    pub fn inherit_gop(&mut self, previous: &Self) {
        let GopMeter { b_frames, has_keyframe, ref intervals, .. } = previous.gop;
        self.gop = GopMeter { b_frames, has_keyframe, intervals: intervals.clone(), ..GopMeter::default() };
    }
}

impl GopMeter {
    /// Adds a frame or a part of one. Timestamps must not decrease.
    pub(super) fn frame(&mut self, timestamp: u64) {
        let start = self.start.get_or_insert(timestamp);
        let step = timestamp - self.newest.min(timestamp);
        // One long step is a pause, which says nothing about the encoder's keyframe interval. Two are a low frame rate.
        if step > PAUSE_MIN_MS && self.step <= PAUSE_MIN_MS {
            *start = (*start + step).min(timestamp);
        }
        self.newest = timestamp;
        self.step = if step > 0 { step } else { self.step };
    }

    /// Marks the newest frame as a keyframe.
    pub(super) fn keyframe(&mut self) {
        if self.has_keyframe && self.current_ms() > 0 {
            self.intervals.truncate(INTERVALS_KEPT - 1);
            self.intervals.push_front(self.current_ms());
        }
        self.start = Some(self.newest);
        self.has_keyframe = true;
        self.recovery_points = 0;
        self.intra_frames = 0;
    }

    /// Adds a NAL unit of the newest frame.
    pub(super) fn nal(&mut self, nal: Nal) {
        match nal {
            Nal::IdrSlice => self.keyframe(),
            Nal::BSlice => self.b_frames = true,
            Nal::RecoveryPoint => self.recovery_points = self.recovery_points.saturating_add(1),
            Nal::ISlice if self.last_intra_frame != Some(self.newest) => {
                self.last_intra_frame = Some(self.newest);
                self.intra_frames = self.intra_frames.saturating_add(1);
            }
            Nal::ISlice | Nal::Sps(_) | Nal::Captions => {}
        }
    }

    /// The length of the unfinished GOP.
    pub(crate) fn current_ms(&self) -> u64 {
        self.start.map_or(0, |start| self.newest - start)
    }

    pub(crate) fn interval_ms(&self) -> Option<u64> {
        self.intervals.iter().copied().max()
    }

    pub(crate) fn suits_webrtc(&self) -> bool {
        let interval = self.interval_ms().unwrap_or(0).max(self.current_ms());
        !self.b_frames && interval <= KEYFRAME_INTERVAL_MAX_MS && self.random_access() == RandomAccess::Keyframes
    }

    /// Whether the video has IDR frames, and not just intra frames after a first one.
    pub(crate) fn has_regular_keyframes(&self) -> bool {
        let is_open = self.intervals.is_empty() && self.intra_frames >= 2;
        self.has_keyframe && !is_open && self.random_access() == RandomAccess::Keyframes
    }

    pub(crate) fn random_access(&self) -> RandomAccess {
        // Some encoders put recovery points between regular keyframes.
        let replaced = self.recovery_points >= 2 && self.intervals.is_empty();
        if !replaced && self.current_ms() < KEYFRAME_TIMEOUT_MS {
            RandomAccess::Keyframes
        } else if self.intra_frames > self.recovery_points / 2 {
            RandomAccess::OpenGop
        } else {
            RandomAccess::Missing
        }
    }
}

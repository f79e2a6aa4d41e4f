//! Moves the frames of a buffered stream onto a timeline that advances with the wall clock, as WebRTC receivers expect.
//!
//! A buffered stream continues after an interruption without a gap, and catches up in a burst. Here an interruption becomes a gap. In a burst, video
//! is fast-forwarded, because a decoder needs all of it, and audio is dropped. Both tracks get the same offset, so they stay in sync.

use crate::{MediaTime, time::ms, timeline::STEP_MIN};
use std::time::Duration;

/// A shorter interruption is jitter, which the receiver's buffer absorbs.
const PAUSE_MIN: MediaTime = ms(700);
/// A frame that is this early starts a burst.
const BURST_MIN: MediaTime = ms(300);
/// A burst lasts while it gains this much on real time within [`SETTLE_TIME`].
const BURST_GAIN: MediaTime = ms(10);
const SETTLE_TIME: MediaTime = ms(100);
/// Receivers follow a source that is slow or fast by up to one part in this many.
const SLOW_DIVISOR: i64 = 100;
const FAST_DIVISOR: i64 = 10;

/// The frame with the highest timestamp, of either track.
#[derive(Debug, Clone, Copy)]
struct Lead {
    dts: MediaTime,
    arrival: MediaTime,
    /// The arrival time minus the timestamp of a frame that is on time.
    transit: MediaTime,
}

#[derive(Debug, Default)]
pub(super) struct Retimer {
    offset: MediaTime,
    lead: Option<Lead>,
    burst_until: MediaTime,
    audio_end: Option<MediaTime>,
    /// The decode and presentation timestamp of the previous video frame.
    video: Option<(MediaTime, MediaTime)>,
}

impl Retimer {
    /// The new timestamp of an audio packet; `None` if it overlaps the previous one.
    pub(super) fn audio(&mut self, now: Duration, time: MediaTime, duration: MediaTime) -> Option<MediaTime> {
        self.observe(now.into(), time);
        let time = time + self.offset;
        if self.audio_end.is_some_and(|end| time < end) {
            return None;
        }
        self.audio_end = Some(time + duration);
        Some(time)
    }

    /// The new decode and presentation timestamp of a video frame. Both always increase.
    pub(super) fn video(&mut self, now: Duration, dts: MediaTime, pts: MediaTime) -> (MediaTime, MediaTime) {
        self.observe(now.into(), dts);
        let mut dts = dts + self.offset;
        let mut pts = pts + self.offset;
        if let Some((last_dts, last_pts)) = self.video {
            dts = dts.max(last_dts + STEP_MIN);
            pts = pts.max(last_pts + STEP_MIN);
        }
        self.video = Some((dts, pts));
        (dts, pts)
    }

    /// Moves the offset if this frame ends a pause or belongs to a burst. A slow drift is only followed.
    fn observe(&mut self, now: MediaTime, dts: MediaTime) {
        if self.lead.is_some_and(|lead| dts <= lead.dts) {
            return;
        }
        let transit = now - dts;
        let Some(lead) = self.lead.replace(Lead { dts, arrival: now, transit }) else {
            self.offset = transit;
            self.burst_until = now + SETTLE_TIME;
            return;
        };
        let elapsed = now - lead.arrival;
        let lateness = transit - lead.transit;
        let has_paused = (elapsed - (dts - lead.dts)).min(lateness) >= PAUSE_MIN;
        let tolerance = if now <= self.burst_until { BURST_GAIN } else { BURST_MIN };
        if has_paused || lateness + tolerance <= MediaTime::ZERO {
            self.offset = self.offset + lateness;
            self.burst_until = now + SETTLE_TIME;
            return;
        }
        let share = |divisor: i64| MediaTime::from_ticks(elapsed.ticks(90_000).max(0) / divisor, 90_000);
        let followed = lateness.clamp(MediaTime::ZERO - share(FAST_DIVISOR), share(SLOW_DIVISOR));
        self.lead = Some(Lead { dts, arrival: now, transit: lead.transit + followed });
    }
}

#[cfg(test)]
mod tests;

//! Detects a publisher that is connected but sends no media, so that a backup or a reconnecting encoder can replace it.
//!
//! Silence is counted in samples, not by the clock: an edge that was suspended has read nothing, and that is not the publisher's fault.

use std::time::Duration;

/// Just over 1 s, so that a still image at one frame per second is not silent.
const SILENT_SAMPLES: u32 = 11;
/// Samples between the end of one silence and the report of the next. This bounds the reports of a very low frame rate.
const HOLD_OFF_SAMPLES: u32 = 20;
/// Samples between two attempts to deliver a report.
const RETRY_SAMPLES: u32 = 5;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SilenceChange {
    /// No media has arrived for this long.
    Silent(Duration),
    Resumed,
}

#[derive(Debug, Default)]
pub struct Silence {
    /// Consecutive samples without media; `None` before the first frame.
    empty_samples: Option<u32>,
    reported_silent: bool,
    /// The last report may or may not have arrived.
    unconfirmed: bool,
    /// Samples until the next report may be sent.
    hold_off: u32,
}

impl Silence {
    pub const SAMPLE_INTERVAL: Duration = Duration::from_millis(100);

    /// Records whether media has arrived since the previous sample.
    pub fn sample(&mut self, has_media: bool) {
        self.empty_samples = if has_media { Some(0) } else { self.empty_samples.map(|count| count.saturating_add(1)) };
        self.hold_off = self.hold_off.saturating_sub(1);
    }

    pub const fn has_started(&self) -> bool {
        self.empty_samples.is_some()
    }

    pub fn is_receiving(&self) -> bool {
        self.empty_samples.is_some_and(|count| count < SILENT_SAMPLES)
    }

    /// The report to send now. The current state is reported again until [`Self::delivered`] is called.
    pub fn report(&mut self) -> Option<SilenceChange> {
        let samples = self.empty_samples?;
        let silent = !self.is_receiving();
        if self.hold_off > 0 || (silent == self.reported_silent && !self.unconfirmed) {
            return None;
        }
        self.reported_silent = silent;
        self.unconfirmed = true;
        self.hold_off = RETRY_SAMPLES;
        Some(if silent { SilenceChange::Silent(Self::SAMPLE_INTERVAL * samples) } else { SilenceChange::Resumed })
    }

    pub const fn delivered(&mut self) {
        self.unconfirmed = false;
        self.hold_off = if self.reported_silent { 0 } else { HOLD_OFF_SAMPLES };
    }
}

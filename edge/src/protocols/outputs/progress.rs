//! Decides from the bytes that an output sends whether it is live.

use proto::api::OutputState;
use std::{collections::VecDeque, time::Duration};

/// The bitrate is the mean over this time. An output that sent nothing in it is not live.
const RATE_WINDOW: Duration = Duration::from_secs(5);
/// An output that sends nothing for this long is restarted. It covers the wait for a keyframe and ffmpeg's probing.
pub(super) const STALL_TIMEOUT: Duration = Duration::from_secs(20);

/// Times count from the start of the connection.
#[derive(Debug, Default)]
pub(super) struct Progress {
    /// End and bytes of each interval in the window.
    samples: VecDeque<(Duration, u64)>,
    window_start: Duration,
    /// The stall timeout counts from here.
    idle_since: Duration,
}

impl Progress {
    /// Replaces [`Self::update`] while the stream waits for an encoder: the output is not live, and does not stall.
    pub(super) fn pause(&mut self, now: Duration) -> (OutputState, u64) {
        *self = Self { samples: VecDeque::new(), window_start: now, idle_since: now };
        (OutputState::Connecting, 0)
    }

    /// Takes the bytes sent since the last call, and returns the state and kbit/s. `None`: the output has stalled.
    pub(super) fn update(&mut self, now: Duration, bytes: u64) -> Option<(OutputState, u64)> {
        if bytes > 0 {
            self.idle_since = now;
        }
        self.samples.push_back((now, bytes));
        while let Some((end, _)) = self.samples.pop_front_if(|(end, _)| *end + RATE_WINDOW <= now) {
            self.window_start = end;
        }
        let bits: u64 = self.samples.iter().map(|(_, bytes)| bytes * 8).sum();
        let ms = u64::try_from(now.saturating_sub(self.window_start).as_millis()).unwrap_or(u64::MAX);
        let state = if bits > 0 { OutputState::Live } else { OutputState::Connecting };
        (now < self.idle_since + STALL_TIMEOUT).then_some((state, bits.div_ceil(ms.max(1))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_is_live_only_while_it_sends_and_stalls_after_the_timeout() {
        let mut progress = Progress::default();
        let bytes = |second| if (2..=10).contains(&second) { 125_000 } else { 0 };
        let states: Vec<_> =
            (0..=30).map(|second| progress.update(Duration::from_secs(second), bytes(second))).collect();
        let idle = Some((OutputState::Connecting, 0));
        assert_eq!([states[1], states[10]], [idle, Some((OutputState::Live, 1_000))]);
        assert_eq!([states[15], states[29], states[30]], [idle, idle, None]);
        assert_eq!(Progress::default().update(STALL_TIMEOUT, 0), None, "it never sent anything");
    }

    #[test]
    fn the_reconnect_window_counts_towards_neither_the_timeout_nor_the_bitrate() {
        let after_pause = |seconds: u64, bytes| {
            let mut progress = Progress::default();
            progress.update(Duration::from_secs(1), 125_000);
            progress.pause(Duration::from_secs(60));
            progress.update(Duration::from_secs(60 + seconds), bytes)
        };
        assert_eq!(after_pause(1, 125_000), Some((OutputState::Live, 1_000)));
        assert_eq!([after_pause(19, 0), after_pause(20, 0)], [Some((OutputState::Connecting, 0)), None]);
    }
}

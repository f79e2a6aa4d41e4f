//! Measures how fast a track's timestamps really advance, because the clock rate in the SDP can be wrong.

use std::time::Duration;

const WINDOW: Duration = Duration::from_secs(2);
const USUAL_RATES: [u32; 12] =
    [1_000, 8_000, 11_025, 12_000, 16_000, 22_050, 24_000, 32_000, 44_100, 48_000, 90_000, 1_000_000];

pub(super) fn is_near(rate: u32, other: u32, percent: u64) -> bool {
    100 * u64::from(rate.abs_diff(other)) <= percent * u64::from(other)
}

#[derive(Debug, Default)]
pub(super) struct Meter {
    /// The arrival and the timestamp at which the window began.
    start: Option<(Duration, u32)>,
    /// Ticks per second in the last two windows.
    rates: [u32; 2],
}

impl Meter {
    /// Returns whether a window has ended.
    pub(super) fn push(&mut self, now: Duration, timestamp: u32) -> bool {
        let (since, first) = *self.start.get_or_insert((now, timestamp));
        let elapsed = now.saturating_sub(since);
        if elapsed >= WINDOW {
            let rate =
                i128::from(timestamp.wrapping_sub(first).cast_signed()) * 1_000 / elapsed.as_millis().cast_signed();
            *self = Self { start: Some((now, timestamp)), rates: [self.rates[1], rate.try_into().unwrap_or(0)] };
        }
        elapsed >= WINDOW
    }

    /// `None` unless two windows agree, which they do not after a burst, a stall or a jump.
    pub(super) fn rate(&self) -> Option<u32> {
        let [older, newer] = self.rates;
        let mean = older.midpoint(newer);
        let usual =
            USUAL_RATES.into_iter().min_by_key(|usual| usual.abs_diff(mean)).filter(|usual| is_near(mean, *usual, 6));
        (mean > 0 && is_near(older, newer, 10)).then_some(usual.unwrap_or(mean))
    }
}

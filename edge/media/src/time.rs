//! [`MediaTime`] is the one unit of timestamps for all tracks and protocols. Each converts to and from its own clock rate.

use std::{
    fmt,
    ops::{Add, Sub},
    time::Duration,
};

/// Divisible by 1,000, 90,000 and the common sample rates, so converting from and to their ticks is exact. Edges exchange times in it.
pub(crate) const TIMESCALE: u32 = 705_600_000;
const UNITS_PER_SECOND: i64 = TIMESCALE as i64;

/// A timestamp, or the signed distance between two. It does not wrap; arithmetic saturates after 400 years.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct MediaTime(i64);

impl MediaTime {
    pub const ZERO: Self = Self(0);
    pub const MIN: Self = Self(i64::MIN);

    pub const fn from_millis(millis: i64) -> Self {
        Self::from_ticks(millis, 1_000)
    }

    /// `timescale` is the number of ticks per second.
    #[inline]
    pub const fn from_ticks(ticks: i64, timescale: u32) -> Self {
        Self(ticks.saturating_mul(units_per_tick(timescale)))
    }

    pub const fn millis(self) -> i64 {
        self.ticks(1_000)
    }

    /// Rounds down.
    #[inline]
    pub const fn ticks(self, timescale: u32) -> i64 {
        self.0.div_euclid(units_per_tick(timescale))
    }

    /// Ticks modulo 2^32, as in RTP and RTMP headers.
    #[inline]
    #[expect(clippy::cast_possible_truncation, reason = "the result is modulo 2^32")]
    pub const fn wrapping_ticks(self, timescale: u32) -> u32 {
        self.ticks(timescale).cast_unsigned() as u32
    }

    pub const fn abs(self) -> Self {
        Self(self.0.saturating_abs())
    }

    /// The time nearest to `reference` that equals this one modulo `period`.
    pub(crate) fn unwrap_near(self, reference: Self, period: Self) -> Self {
        let half = Self(period.0 / 2);
        reference + Self((self - reference + half).0.rem_euclid(period.0)) - half
    }
}

#[inline]
const fn units_per_tick(timescale: u32) -> i64 {
    match UNITS_PER_SECOND.checked_div(timescale as i64) {
        Some(units @ 1..) => units,
        _ => 1,
    }
}

impl From<Duration> for MediaTime {
    fn from(duration: Duration) -> Self {
        let seconds = Self::from_ticks(duration.as_secs().try_into().unwrap_or(i64::MAX), 1);
        seconds + Self(i64::from(duration.subsec_nanos()) * UNITS_PER_SECOND / 1_000_000_000)
    }
}

impl Add for MediaTime {
    type Output = Self;
    fn add(self, other: Self) -> Self {
        Self(self.0.saturating_add(other.0))
    }
}

impl Sub for MediaTime {
    type Output = Self;
    fn sub(self, other: Self) -> Self {
        Self(self.0.saturating_sub(other.0))
    }
}

impl fmt::Debug for MediaTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:.3}ms", self.0 as f64 * 1e3 / UNITS_PER_SECOND as f64)
    }
}

pub(crate) const fn ms(millis: i64) -> MediaTime {
    MediaTime::from_millis(millis)
}

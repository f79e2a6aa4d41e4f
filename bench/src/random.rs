//! Random times, so that measurements do not run in step with what they measure.

use std::{ops::Range, time::Duration};

/// Uniformly distributed.
pub(crate) fn duration(range: Range<Duration>) -> Duration {
    let share = f64::from(u16::from_be_bytes(kit::random::bytes())) / f64::from(u16::MAX);
    range.start + range.end.saturating_sub(range.start).mul_f64(share)
}

pub(crate) fn seconds(range: Range<u64>) -> Duration {
    duration(Duration::from_secs(range.start)..Duration::from_secs(range.end))
}

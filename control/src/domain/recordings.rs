//! The timeline of a stream's recordings, and the forecast for their disk. Times are Unix milliseconds.

use cluster::Invalid;
use proto::{
    RecordingId,
    api::{DiskForecast, PutRetention, TIMELINE_GAP_MS, Trim},
};
use std::ops::Range;

const DAYS_MAX: u32 = 36_500;
/// Newer media may still be on its way to the store.
const UPLOAD_DELAY_MS: u64 = 15_000;
/// A publisher may take this long to deliver its first frame.
const FIRST_FRAME_DELAY_MS: u64 = 6_000;

pub fn check_retention(limits: PutRetention) -> Result<(), Invalid> {
    if limits.days.is_some_and(|days| !(1..=DAYS_MAX).contains(&days)) {
        return Err(Invalid { field: "days", rule: "must be 1 to 36500; leave it out for the default" });
    }
    if limits.max_bytes == Some(0) {
        return Err(Invalid { field: "max_bytes", rule: "must be 1 or more; leave it out for no limit" });
    }
    Ok(())
}

#[derive(Debug, Clone)]
pub struct Recorded {
    pub id: RecordingId,
    pub private: bool,
    pub running: bool,
    pub started_ms: u64,
    /// Now, while it runs.
    pub stopped_ms: u64,
    /// 0 until it is complete.
    pub duration_ms: u64,
    pub trim: Option<Trim>,
    /// The caller gets no earlier media.
    pub from_ms: u64,
    /// What edges have reported, ordered by start.
    pub stored: Vec<Range<u64>>,
}

impl Recorded {
    /// The date of its first media or, if its start is missing, a moment within the broadcast at which that was due.
    pub fn due_ms(&self) -> u64 {
        match self.spans().first() {
            Some(span) if span.start > self.started_ms + FIRST_FRAME_DELAY_MS => self.started_ms + 1,
            Some(span) => span.start,
            None => self.started_ms,
        }
    }

    /// Its continuous media, as far as the caller gets it.
    pub fn spans(&self) -> Vec<Range<u64>> {
        let mut spans: Vec<Range<u64>> = Vec::new();
        for span in &self.stored {
            match spans.last_mut() {
                Some(last) if span.start <= last.end + TIMELINE_GAP_MS => last.end = last.end.max(span.end),
                Some(_) | None => spans.push(span.clone()),
            }
        }
        // Edges before 0.4 report no spans. Dates can run a thousandth slower than media, to correct an encoder's clock.
        let reported_ms: u64 = spans.iter().map(|span| span.end.saturating_sub(span.start)).sum();
        if (spans.is_empty() && self.duration_ms > 0)
            || reported_ms + self.duration_ms / 500 + UPLOAD_DELAY_MS < self.duration_ms
        {
            spans.clear();
            spans.push(self.started_ms.min(self.stopped_ms.saturating_sub(self.duration_ms))..self.stopped_ms);
        }
        let (mut skipped, mut left) =
            self.trim.map_or((0, u64::MAX), |trim| (trim.from_ms, trim.to_ms.unwrap_or(u64::MAX)));
        spans.retain_mut(|span| {
            let len = span.end.saturating_sub(span.start);
            *span = span.start + skipped.min(len)..span.start + left.min(len);
            skipped = skipped.saturating_sub(len);
            left = left.saturating_sub(len);
            span.start = span.start.max(self.from_ms);
            span.start < span.end
        });
        spans
    }
}

/// The parts of the range that no span covers. Spans are ordered by start.
pub fn gaps(spans: impl IntoIterator<Item = Range<u64>>, range: Range<u64>, now_ms: u64) -> Vec<Range<u64>> {
    let mut gaps = Vec::new();
    let mut position = range.start;
    for span in spans {
        gaps.push(position..span.start);
        position = position.max(span.end);
    }
    if position + UPLOAD_DELAY_MS < now_ms {
        gaps.push(position..range.end.min(now_ms));
    }
    gaps.retain(|gap| gap.start + TIMELINE_GAP_MS < gap.end);
    gaps
}

/// The recordings of one stream.
#[derive(Debug, Clone, Copy, Default)]
pub struct Usage {
    pub days: Option<u32>,
    pub max_bytes: Option<u64>,
    pub stored_bytes: u64,
    pub kept_bytes: u64,
    pub bytes_per_day: u64,
}

impl Usage {
    const fn expiring_bytes(&self) -> u64 {
        self.stored_bytes.saturating_sub(self.kept_bytes)
    }

    /// The bytes that it adds in so many days. Retention deletes whole recordings, so it levels off an hour above its limit.
    fn growth(&self, days: u64) -> u64 {
        let by_age = self.days.map(|days| self.bytes_per_day.saturating_mul(days.into()));
        let limit = by_age.into_iter().chain(self.max_bytes).min().unwrap_or(u64::MAX);
        let headroom = limit.saturating_add(self.bytes_per_day / 24).saturating_sub(self.expiring_bytes());
        self.bytes_per_day.saturating_mul(days).min(headroom)
    }
}

/// `None` if nothing is recorded.
pub fn forecast(room_bytes: u64, streams: &[Usage]) -> Option<DiskForecast> {
    let total = |of: &dyn Fn(&Usage) -> u64| streams.iter().map(of).fold(0, u64::saturating_add);
    let capacity = room_bytes.saturating_add(total(&Usage::expiring_bytes));
    let days_held = capacity.checked_div(total(&|stream| stream.bytes_per_day))?;
    // Growth never decreases with time, so the last day that fits is found bit by bit.
    let fits = |days: u64| total(&|stream| stream.growth(days)) < room_bytes;
    let last_day =
        (0..u16::BITS).rev().fold(0, |days, bit| if fits(days | (1 << bit)) { days | (1 << bit) } else { days });
    Some(DiskForecast { days_held, days_until_full: (last_day < DAYS_MAX.into()).then_some(last_day) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_disk_fills_unless_retention_levels_off_first() {
        let camera = Usage { stored_bytes: 480, bytes_per_day: 240, ..Usage::default() };
        let days = |streams: &[Usage]| forecast(2_500, streams).map(|disk| (disk.days_held, disk.days_until_full));
        assert_eq!(days(&[camera]), Some((12, Some(10))));
        assert_eq!(days(&[Usage { days: Some(12), ..camera }]), Some((12, None)));
        assert_eq!(days(&[Usage { days: Some(13), ..camera }]), Some((12, Some(10))));
        assert_eq!(days(&[Usage { days: Some(12), kept_bytes: 480, ..camera }]), Some((10, Some(10))));
        assert_eq!(days(&[camera, Usage { max_bytes: Some(960), ..camera }]), Some((7, Some(8))));
        assert_eq!(days(&[Usage::default()]), None);
    }

    #[test]
    fn spans_are_merged_and_trimmed_by_position() {
        let whole = Recorded {
            id: RecordingId::from_bytes([1; 16]),
            private: false,
            running: false,
            started_ms: 0,
            stopped_ms: 60_000,
            duration_ms: 40_000,
            trim: None,
            from_ms: 0,
            stored: vec![0..15_000, 9_000..20_000, 40_000..60_000],
        };
        assert_eq!(whole.spans(), [0..20_000, 40_000..60_000]);
        assert_eq!(gaps(whole.spans(), 0..99_000, 80_000), [20_000..40_000, 60_000..80_000]);
        assert_eq!(gaps(whole.spans(), 0..99_000, 64_000).len(), 1, "the newest seconds are no gap");
        assert_eq!(Recorded { from_ms: 15_000, ..whole.clone() }.spans(), [15_000..20_000, 40_000..60_000]);
        let trimmed = Recorded { trim: Some(Trim { from_ms: 5_000, to_ms: Some(25_000) }), ..whole };
        assert_eq!(trimmed.spans(), [5_000..20_000, 40_000..45_000]);
    }
}

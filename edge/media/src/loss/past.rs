//! Remembers the frames before the last one that was found in a segment.
//!
//! They only show that a sample is not unique. They are most of the frames that the detector knows, so it keeps little of each.

use super::{DELIVERY_TIMEOUT, FRAMES_GROWTH, FRAMES_MAX};
use crate::MediaTime;
use std::{collections::VecDeque, time::Duration};

#[derive(Debug)]
struct PastFrame {
    /// It is on the clock of arrivals. A [`Duration`] would be twice as large.
    expires_at: MediaTime,
    fingerprint: u64,
}

#[derive(Debug, Default)]
pub(super) struct PastFrames(VecDeque<PastFrame>);

impl PastFrames {
    pub(super) fn push(&mut self, arrival: Duration, fingerprint: u64) {
        if self.0.len() == FRAMES_MAX {
            self.0.pop_front();
        } else if self.0.len() == self.0.capacity() {
            self.0.reserve_exact(FRAMES_GROWTH);
        }
        self.0.push_back(PastFrame { expires_at: arrival.saturating_add(DELIVERY_TIMEOUT).into(), fingerprint });
    }

    pub(super) fn expire(&mut self, now: Duration) {
        let now = MediaTime::from(now);
        while self.0.front().is_some_and(|oldest| oldest.expires_at < now) {
            self.0.pop_front();
        }
    }

    pub(super) fn contains(&self, fingerprint: u64) -> bool {
        self.0.iter().any(|frame| frame.fingerprint == fingerprint)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_are_forgotten_by_number_and_by_age() {
        let mut past = PastFrames::default();
        for number in 0..=FRAMES_MAX as u64 {
            past.push(Duration::from_millis(number), number);
        }
        assert_eq!([0, 1].map(|number| past.contains(number)), [false, true]);
        past.expire(DELIVERY_TIMEOUT + Duration::from_millis(100));
        assert_eq!([99, 100].map(|number| past.contains(number)), [false, true]);
    }
}

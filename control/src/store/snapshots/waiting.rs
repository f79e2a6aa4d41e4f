//! Estimates how many players wait for a stream to start, from the rate of their polls.

/// How often a waiting player polls.
const POLL_INTERVAL_MS: u64 = 5_000;
/// How long the estimate outlasts the last poll. By then the players count as viewers.
const HOLD_MS: u64 = 30_000;

#[derive(Debug, Default)]
pub(super) struct Waiting {
    window: u64,
    current: u64,
    previous: u64,
}

impl Waiting {
    /// Counts a poll that found the stream offline.
    pub(super) const fn poll(&mut self, now_ms: u64) {
        let window = now_ms / POLL_INTERVAL_MS;
        if window != self.window {
            let previous = if window == self.window + 1 { self.current } else { 0 };
            *self = Self { window, current: 0, previous };
        }
        self.current += 1;
    }

    pub(super) fn players(&self, now_ms: u64) -> u64 {
        if now_ms < (self.window + 1) * POLL_INTERVAL_MS + HOLD_MS { self.current.max(self.previous) } else { 0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_player_counts_once_until_shortly_after_the_start() {
        let mut waiting = Waiting::default();
        (0..61_000).step_by(50).for_each(|now_ms| waiting.poll(now_ms));
        assert_eq!([61_000, 90_000, 100_000].map(|now_ms| waiting.players(now_ms)), [100, 100, 0]);
        waiting.poll(200_000);
        assert_eq!(waiting.players(200_000), 1);
    }
}

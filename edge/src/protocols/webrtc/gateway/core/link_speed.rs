//! Measures the link's speed during bursts, such as keyframes, so that its utilization is known before it is full.
//!
//! The socket's buffer hides most waiting until then. But between two moments at which it is full, the link has carried what the socket has taken.
//! The speed is the median of short samples, because the link idles whenever the thread is kept from running.

use super::Mono;
use std::{collections::VecDeque, time::Duration};

const SAMPLE_DURATION: Duration = Duration::from_millis(8);
const SAMPLES_MIN: usize = 3;
const SAMPLES_MAX: usize = 64;
/// A link that has not delayed a burst for this long may have become faster.
const SAMPLE_LIFETIME: Duration = Duration::from_secs(15);
/// During a longer pause between two rounds, a fast link may empty the socket.
const PAUSE_MAX: Duration = Duration::from_millis(1);

/// One uninterrupted part of a round.
#[derive(Debug, Clone, Copy)]
pub(in crate::protocols::webrtc::gateway) struct Write {
    pub(in crate::protocols::webrtc::gateway) started_at: Mono,
    pub(in crate::protocols::webrtc::gateway) ended_at: Mono,
    pub(in crate::protocols::webrtc::gateway) bytes: u64,
    /// The bytes that wait for the socket afterwards. It is full if there are any.
    pub(in crate::protocols::webrtc::gateway) backlog: u64,
    pub(in crate::protocols::webrtc::gateway) is_round_over: bool,
}

/// The latest moment at which the socket was full.
#[derive(Debug)]
struct Fill {
    at: Mono,
    /// The backlog at that time, and all that was written since.
    offered: u64,
}

#[derive(Debug)]
struct Sample {
    at: Mono,
    seconds_per_byte: f64,
}

#[derive(Debug, Default)]
pub(in crate::protocols::webrtc::gateway) struct LinkSpeed {
    fill: Option<Fill>,
    idle_since: Option<Mono>,
    /// The bytes and the time of the unfinished sample.
    bytes: u64,
    time: Duration,
    /// The newest is first.
    samples: VecDeque<Sample>,
    /// Zero while it is unknown.
    seconds_per_byte: f64,
}

#[expect(clippy::cast_precision_loss, reason = "the bytes of a burst are far below 2^53")]
impl LinkSpeed {
    /// Returns how long the link takes for the written bytes, or zero if its speed is unknown.
    pub(in crate::protocols::webrtc::gateway) fn record(&mut self, write: Write) -> Duration {
        if self.idle_since.is_some_and(|since| write.started_at.saturating_sub(since) > PAUSE_MAX) {
            self.fill = None;
        }
        self.idle_since = write.is_round_over.then(|| self.idle_since.unwrap_or(write.ended_at));
        if let Some(fill) = &mut self.fill {
            fill.offered += write.bytes;
        }
        if write.backlog > 0 {
            self.filled(write.ended_at, write.backlog);
        }
        while self.samples.pop_back_if(|oldest| oldest.at + SAMPLE_LIFETIME < write.ended_at).is_some() {
            self.update();
        }
        Duration::try_from_secs_f64(write.bytes as f64 * self.seconds_per_byte).unwrap_or_default()
    }

    fn filled(&mut self, at: Mono, backlog: u64) {
        let Some(previous) = self.fill.replace(Fill { at, offered: backlog }) else { return };
        self.bytes += previous.offered.saturating_sub(backlog);
        self.time += at.saturating_sub(previous.at);
        if self.time >= SAMPLE_DURATION && self.bytes > 0 {
            self.samples.truncate(SAMPLES_MAX - 1);
            self.samples.push_front(Sample { at, seconds_per_byte: self.time.as_secs_f64() / self.bytes as f64 });
            self.bytes = 0;
            self.time = Duration::ZERO;
            self.update();
        }
    }

    fn update(&mut self) {
        let mut sorted: Vec<_> = self.samples.iter().map(|sample| sample.seconds_per_byte).collect();
        sorted.sort_by(f64::total_cmp);
        let median = sorted.get(sorted.len() / 2).filter(|_| sorted.len() >= SAMPLES_MIN);
        self.seconds_per_byte = median.copied().unwrap_or(0.0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// 100 Mbit/s.
    const BYTES_PER_10_MS: u64 = 125_000;

    fn write(at_ms: u64, bytes: u64, backlog: u64) -> Write {
        let at = Mono::from_millis(at_ms);
        Write { started_at: at, ended_at: at, bytes, backlog, is_round_over: backlog == 0 }
    }

    /// The milliseconds that 100 Mbit take.
    fn estimate(link: &mut LinkSpeed, at_ms: u64) -> u128 {
        (link.record(write(at_ms, 100 * BYTES_PER_10_MS, 0)).as_micros() + 500) / 1_000
    }

    #[test]
    fn a_burst_reveals_the_speed_for_a_while_although_the_thread_stalls() {
        let mut link = LinkSpeed::default();
        for at_ms in [0, 10, 20, 120, 130, 140] {
            link.record(write(at_ms, BYTES_PER_10_MS, 1));
        }
        assert_eq!(estimate(&mut link, 2_000), 1_000);
        assert_eq!(estimate(&mut link, 16_000), 0);
    }

    #[test]
    fn the_backlog_counts_when_the_socket_takes_it() {
        let mut link = LinkSpeed::default();
        link.record(write(0, 9 * BYTES_PER_10_MS, 5 * BYTES_PER_10_MS));
        for step in 1..5 {
            link.record(write(step * 10, 0, (5 - step) * BYTES_PER_10_MS));
        }
        assert_eq!(estimate(&mut link, 50), 1_000);
    }

    #[test]
    fn a_burst_spans_rounds_unless_they_pause() {
        for (pause_ms, expected) in [(0, 1_000), (5, 0)] {
            let mut link = LinkSpeed::default();
            for round in 0..5 {
                link.record(write(round * 10, BYTES_PER_10_MS, 1));
                link.record(write(round * 10 + 10 - pause_ms, 0, 0));
            }
            assert_eq!(estimate(&mut link, 100), expected);
        }
    }
}

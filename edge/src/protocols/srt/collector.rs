//! Lets datagrams collect for a moment while no caller of a thread is urgent.
//!
//! UDP has no low-water mark, so each datagram would wake this thread, and then libsrt's. A thread that has run out of work therefore sleeps
//! before it waits for its sockets again.

use crate::pipeline::pace::BATCH_INTERVAL;
use std::{cell::Cell, time::Duration};

/// It can delay a first retransmission twice, which is little beside the least latency of 120 ms.
const PAUSE_MAX: Duration = Duration::from_millis(5);
/// How fast a keyframe at 1 Gbit/s fills a receive buffer, with the kernel's overhead.
const BURST_BYTES_PER_MICROSECOND: u64 = 220;

thread_local! {
    static NEXT_PAUSE: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

/// The runtime calls this when it has no work.
pub(super) fn pause() {
    let pause = NEXT_PAUSE.take();
    if !pause.is_zero() {
        std::thread::sleep(pause);
    }
}

pub(super) struct Collector {
    pause: Duration,
    /// The callers are not searched again for each datagram while one is urgent.
    urgent_until: Duration,
}

impl Collector {
    /// A burst during a pause fills at most half of the receive buffer.
    pub(super) fn new(buffer_bytes: usize) -> Self {
        let pause = Duration::from_micros(buffer_bytes as u64 / 2 / BURST_BYTES_PER_MICROSECOND);
        Self { pause: pause.min(PAUSE_MAX), urgent_until: Duration::ZERO }
    }

    /// Decides on the next pause, after the socket has been read empty.
    pub(super) fn plan(&mut self, now: Duration, are_batched: impl FnOnce() -> bool) {
        if now >= self.urgent_until && !are_batched() {
            self.urgent_until = now + BATCH_INTERVAL;
        }
        NEXT_PAUSE.set(if now < self.urgent_until { Duration::ZERO } else { self.pause });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_urgent_caller_ends_the_pauses_and_a_default_buffer_shortens_them() {
        let mut collector = Collector::new(8 << 20);
        for (millis, are_batched, expected) in [(0, true, 5), (5, false, 0), (6, true, 0), (255, true, 5)] {
            collector.plan(Duration::from_millis(millis), || are_batched);
            assert_eq!(NEXT_PAUSE.take(), Duration::from_millis(expected), "{millis}");
        }
        assert!(Collector::new(2 * 212_992).pause < Duration::from_millis(1));
    }
}

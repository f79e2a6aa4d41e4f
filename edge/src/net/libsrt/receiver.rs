//! Reads a live connection at its stream's [`Pace`].

use super::{Error, POLL_INTERVAL, Socket, stats::Stats};
use crate::pipeline::pace::{BATCH_INTERVAL, Pace, Pacing, Ticks, Urgency, next_tick};
use proto::api::SrtConnection;
use std::time::Duration;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at};

/// How much is read per poll, so that one backlog does not hold up the thread.
const READ_LEN_MAX: usize = 256 * 1024;
/// Each batch has new statistics, even if its timer jitters.
const STATS_INTERVAL: Duration = Duration::from_millis(150);
/// Half of libsrt's receive buffer.
const HELD_PACKETS_MAX: u128 = 4_096;
/// Batches resume after they have been safe for this long.
const CALM_DURATION: Duration = Duration::from_secs(5);

pub(crate) struct Receiver {
    socket: Socket,
    pacing: Pacing,
    ticks: Ticks,
    polls: Interval,
    data: Vec<u8>,
    /// The connection's totals. Whether it is encrypted is not filled in here.
    pub(crate) connection: SrtConnection,
    measured_at: Instant,
    urgency: Option<Urgency>,
    urgent_until: Instant,
}

/// Whether the connection can be read in batches: it loses nothing, and libsrt's buffer holds a batch plus the latency.
///
/// libsrt skips a lost packet only after all before it have been read, so each loss would delay the stream by a batch.
fn allows_batches(stats: &Stats, period: Duration, latency: Duration) -> bool {
    let held = u128::from(stats.received) * (latency + BATCH_INTERVAL).as_millis() / period.as_millis().max(1);
    stats.lost == 0 && stats.dropped == 0 && held <= HELD_PACKETS_MAX
}

impl Receiver {
    pub(crate) fn new(socket: Socket, pacing: Pacing) -> Self {
        let mut polls = interval_at(next_tick(POLL_INTERVAL), POLL_INTERVAL);
        polls.set_missed_tick_behavior(MissedTickBehavior::Skip);
        Self {
            // A socket that is already broken fails at the first read.
            connection: SrtConnection { latency_ms: socket.latency_ms().unwrap_or(0), ..SrtConnection::default() },
            socket,
            ticks: pacing.ticks(),
            pacing,
            polls,
            data: Vec::new(),
            measured_at: Instant::now(),
            urgency: None,
            urgent_until: Instant::now(),
        }
    }

    /// Waits until it is time to read. Cancel safe.
    pub(crate) async fn tick(&mut self) {
        if self.ticks.pace() == Pace::Batches && !self.has_backlog() {
            self.ticks.tick().await;
        } else {
            self.polls.tick().await;
        }
    }

    /// Replaces [`Self::data`] with what is due, also when it fails.
    pub(crate) fn read(&mut self) -> Result<(), Error> {
        self.measure();
        self.data.clear();
        while !self.has_backlog() && self.socket.receive(&mut self.data)? {}
        Ok(())
    }

    pub(crate) fn data(&self) -> &[u8] {
        &self.data
    }

    /// Whether the last read stopped at its limit.
    pub(crate) const fn has_backlog(&self) -> bool {
        self.data.len() >= READ_LEN_MAX
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.socket.is_connected() == Some(false)
    }

    pub(crate) fn latency(&self) -> Duration {
        Duration::from_millis(self.connection.latency_ms.into())
    }

    /// Suspends batches for a few seconds.
    pub(crate) fn hurry(&mut self) {
        self.urgent_until = Instant::now() + CALM_DURATION;
        self.urgency = Some(self.pacing.require(Pace::Buffer));
    }

    fn measure(&mut self) {
        let now = Instant::now();
        let period = now - self.measured_at;
        if period < STATS_INTERVAL {
            return;
        }
        self.measured_at = now;
        let Ok(stats) = self.socket.take_stats() else { return };
        self.connection.rtt_ms = (stats.rtt_ms * 10.0).round() / 10.0;
        self.connection.packets_received += stats.received;
        self.connection.packets_lost += stats.lost;
        self.connection.packets_retransmitted += stats.retransmitted;
        self.connection.packets_dropped += stats.dropped;
        if !allows_batches(&stats, period, self.latency()) {
            self.hurry();
        } else if now >= self.urgent_until {
            self.urgency = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loss_and_a_filling_buffer_prevent_batches() {
        let clean = Stats { received: 760, lost: 0, retransmitted: 0, dropped: 0, rtt_ms: 1.0 };
        let allows =
            |stats, latency_ms| allows_batches(&stats, Duration::from_secs(1), Duration::from_millis(latency_ms));
        assert!(allows(clean, 120));
        assert!(!allows(clean, 8_000));
        assert!(!allows(Stats { lost: 1, ..clean }, 120));
        assert!(!allows(Stats { dropped: 1, ..clean }, 120));
    }
}

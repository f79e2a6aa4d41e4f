//! Tells a frozen media node from an overloaded edge.
//!
//! When a node's connections fall silent, the edge sends a request to its API and to those of a few other nodes, the witnesses. The time that
//! the node gets grows with the delays that the edge has recently seen in its own timers and in healthy nodes' responses.

use std::time::Duration;

const RESPONSE_TIMEOUT_MIN: Duration = Duration::from_millis(150);
/// A node gets this multiple of the longest recent delay.
const DELAY_FACTOR: u32 = 5;
/// A delay is remembered for one to two of these.
const DELAY_WINDOW: Duration = Duration::from_secs(3);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// Keep waiting for the response.
    Pending,
    Failed,
    /// The edge is too slow or cut off to judge. control-api's health checks decide.
    Inconclusive,
}

/// The recent delays of one edge.
#[derive(Debug, Default)]
pub struct Liveness {
    window_started: Duration,
    longest: Duration,
    previous_longest: Duration,
}

impl Liveness {
    /// How often the edge measures how late its timers fire, and asks for a pending verdict.
    pub const SAMPLE_INTERVAL: Duration = Duration::from_millis(25);
    /// The longest wait for a verdict.
    pub const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

    /// Records how late a timer fired, or how long a node took to respond.
    pub fn record_delay(&mut self, now: Duration, delay: Duration) {
        if now >= self.window_started + DELAY_WINDOW {
            self.window_started = now;
            self.previous_longest = std::mem::take(&mut self.longest);
        }
        self.longest = self.longest.max(delay);
    }

    /// Another node's streams are failing over. Their new nodes may not respond for seconds, and judging those as failed would start a cascade.
    pub fn record_failover(&mut self, now: Duration) {
        self.record_delay(now, Self::PROBE_TIMEOUT);
    }

    /// Judges a node that has not responded for `waited`. `witnessed`: another node has responded meanwhile.
    pub fn verdict(&self, waited: Duration, witnessed: bool) -> Verdict {
        let timeout = RESPONSE_TIMEOUT_MIN.max(self.longest.max(self.previous_longest).saturating_mul(DELAY_FACTOR));
        if waited >= Self::PROBE_TIMEOUT {
            Verdict::Inconclusive
        } else if witnessed && waited >= timeout {
            Verdict::Failed
        } else {
            Verdict::Pending
        }
    }
}

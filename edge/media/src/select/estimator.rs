//! Turns transport-wide feedback into [`Report`]s (draft-holmer-rmcat-transport-wide-cc-extensions-01).
//!
//! The receiver says when each packet arrived. That gives the rate that arrives, and each packet's delay, which includes
//! the unknown offset between the two clocks. The least delay of recent seconds is the *base*, and whatever exceeds it
//! was spent in queues. Times of type `i64` are in microseconds.

use super::{Report, Timing};
use std::{collections::VecDeque, time::Duration};

/// A second of 10 Mbit/s.
const PACKETS_MAX: usize = 1_024;
const REPORT_INTERVAL: Duration = Duration::from_millis(200);
/// The delay without queues is the least of one to two of these, so it follows a new route and clock drift.
const BASE_INTERVAL: Duration = Duration::from_secs(15);
/// A larger change of delay is a jump of the receiver's clock.
const QUEUE_MICROS_MAX: i64 = 20_000_000;

#[derive(Debug, Clone, Copy)]
struct SentPacket {
    sent_at: i64,
    len: u16,
}

/// The time in which an interval's bytes arrived.
#[derive(Debug, Clone, Copy)]
struct Span {
    /// The arrival before the counted bytes.
    first: i64,
    last: i64,
}

/// What feedback has said since the last report.
#[derive(Debug, Default)]
struct Interval {
    received: u64,
    lost: u64,
    bytes: u64,
    span: Option<Span>,
    least_delay: Option<i64>,
}

#[derive(Debug, Default)]
pub struct Estimator {
    /// The packets without feedback, up to number `next`.
    sent: VecDeque<SentPacket>,
    next: u16,
    interval: Interval,
    report_at: Duration,
    /// The least delay of the previous and of the current [`BASE_INTERVAL`].
    previous_base: Option<i64>,
    current_base: Option<i64>,
    base_until: Duration,
}

impl Estimator {
    /// Returns the packet's transport-wide sequence number.
    pub fn send(&mut self, now: Duration, len: usize) -> u16 {
        if self.sent.len() == PACKETS_MAX {
            self.sent.pop_front();
        }
        self.sent.push_back(SentPacket {
            sent_at: now.as_micros().try_into().unwrap_or(i64::MAX),
            len: len.try_into().unwrap_or(u16::MAX),
        });
        self.next = self.next.wrapping_add(1);
        self.next.wrapping_sub(1)
    }

    /// Ignores the packets in flight. After a step down they would only repeat the reason for it.
    pub fn forget(&mut self) {
        self.sent.clear();
        self.interval = Interval::default();
    }

    /// `arrivals` are sequence numbers in order, each with its arrival time on the receiver's clock unless it was lost.
    pub fn feedback(&mut self, now: Duration, arrivals: impl Iterator<Item = (u16, Option<i64>)>) -> Option<Report> {
        for (number, arrival) in arrivals {
            let following = usize::from(self.next.wrapping_sub(number).wrapping_sub(1));
            let Some(earlier) = self.sent.len().checked_sub(following + 1) else { continue };
            let Some(packet) = self.sent.drain(..=earlier).next_back() else { continue };
            match arrival {
                Some(arrival) => self.interval.add(packet, arrival),
                None => self.interval.lost += 1,
            }
        }
        if now < self.report_at {
            return None;
        }
        let delay = self.interval.least_delay?;
        let Span { first, last } = self.interval.span?;
        let span = u64::try_from(last - first).ok().filter(|span| *span > 0)?;
        let next = Interval { span: Some(Span { first: last, last }), ..Interval::default() };
        let Interval { received, lost, bytes, .. } = std::mem::replace(&mut self.interval, next);
        self.report_at = now + REPORT_INTERVAL;
        Some(Report {
            received,
            lost,
            timing: Some(Timing { rate: bytes * 1_000_000 / span, queue: self.queue(now, delay) }),
        })
    }

    /// Updates the base, and returns by how much `delay` exceeds it.
    fn queue(&mut self, now: Duration, delay: i64) -> Duration {
        let has_jumped = |base: i64| delay.saturating_sub(base) > QUEUE_MICROS_MAX;
        if self.previous_base.is_some_and(has_jumped) || self.current_base.is_some_and(has_jumped) {
            self.previous_base = None;
            self.current_base = None;
        }
        if now >= self.base_until {
            self.previous_base = self.current_base.take();
            self.base_until = now + BASE_INTERVAL;
        }
        let current = self.current_base.map_or(delay, |base| base.min(delay));
        self.current_base = Some(current);
        let base = self.previous_base.map_or(current, |previous| previous.min(current));
        Duration::from_micros(delay.abs_diff(base))
    }
}

impl Interval {
    fn add(&mut self, packet: SentPacket, arrival: i64) {
        let delay = arrival.saturating_sub(packet.sent_at);
        self.received += 1;
        self.least_delay = Some(self.least_delay.map_or(delay, |least| least.min(delay)));
        match &mut self.span {
            Some(span) if arrival >= span.first => {
                span.last = span.last.max(arrival);
                self.bytes += u64::from(packet.len);
            }
            Some(_) | None => {
                self.span = Some(Span { first: arrival, last: arrival });
                self.bytes = 0;
            }
        }
    }
}

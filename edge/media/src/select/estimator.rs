//! Turns transport-wide feedback into [`Report`]s (draft-holmer-rmcat-transport-wide-cc-extensions-01).

use super::{Report, Timing};
use std::{collections::VecDeque, time::Duration};

/// A second of 10 Mbit/s.
const PACKETS_MAX: usize = 1_024;
const REPORT_INTERVAL: Duration = Duration::from_millis(200);
/// The delay without queues is the least of one to two of these, so it follows a new route and clock drift.
const BASE_INTERVAL: Duration = Duration::from_secs(15);
/// A larger change of delay is a jump of the receiver's clock.
const QUEUE_MICROS_MAX: i64 = 20_000_000;

/// What feedback has said since the last report.
#[derive(Debug, Default)]
struct Interval {
    received: u64,
    lost: u64,
    bytes: u64,
    /// The arrival before the counted bytes, and the last one. All times are in microseconds.
    span: Option<(i64, i64)>,
    least_delay: Option<i64>,
}

#[derive(Debug, Default)]
pub struct Estimator {
    /// The send time and size of the packets without feedback, up to number `next`.
    sent: VecDeque<(i64, u16)>,
    next: u16,
    interval: Interval,
    report_at: Duration,
    base: [Option<i64>; 2],
    base_until: Duration,
}

impl Estimator {
    /// Returns the packet's transport-wide sequence number.
    pub fn send(&mut self, now: Duration, len: usize) -> u16 {
        if self.sent.len() == PACKETS_MAX {
            self.sent.pop_front();
        }
        self.sent.push_back((now.as_micros().try_into().unwrap_or(i64::MAX), len.try_into().unwrap_or(u16::MAX)));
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
            let Some((sent_at, len)) = self.sent.drain(..=earlier).next_back() else { continue };
            self.interval.add(arrival.map(|arrival| (arrival, arrival.saturating_sub(sent_at))), len);
        }
        let (delay, (first, last)) =
            self.interval.least_delay.zip(self.interval.span).filter(|_| now >= self.report_at)?;
        let span = u64::try_from(last - first).ok().filter(|span| *span > 0)?;
        let next = Interval { span: Some((last, last)), ..Interval::default() };
        let Interval { received, lost, bytes, .. } = std::mem::replace(&mut self.interval, next);
        self.report_at = now + REPORT_INTERVAL;
        Some(Report {
            received,
            lost,
            timing: Some(Timing { rate: bytes * 1_000_000 / span, queue: self.queue(now, delay) }),
        })
    }

    fn queue(&mut self, now: Duration, delay: i64) -> Duration {
        if self.base.into_iter().flatten().any(|base| delay.saturating_sub(base) > QUEUE_MICROS_MAX) {
            self.base = [None; 2];
        }
        if now >= self.base_until {
            (self.base, self.base_until) = ([self.base[1], None], now + BASE_INTERVAL);
        }
        let least = *self.base[1].insert(self.base[1].map_or(delay, |base| base.min(delay)));
        Duration::from_micros(delay.abs_diff(self.base[0].map_or(least, |base| base.min(least))))
    }
}

impl Interval {
    fn add(&mut self, arrival: Option<(i64, i64)>, len: u16) {
        let Some((arrival, delay)) = arrival else { return self.lost += 1 };
        self.received += 1;
        self.least_delay = Some(self.least_delay.map_or(delay, |least| least.min(delay)));
        match &mut self.span {
            Some((first, last)) if arrival >= *first => {
                (*last, self.bytes) = (arrival.max(*last), self.bytes + u64::from(len))
            }
            Some(_) | None => (self.span, self.bytes) = (Some((arrival, arrival)), 0),
        }
    }
}

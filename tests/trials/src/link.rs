//! The link emulator: delay, jitter, loss, and a rate limit with a drop-tail queue. Relays and `keystone-trials hosts` send their traffic through it.

mod relay;

pub use relay::Relay;

use crate::trial::locked;
use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Arc, Mutex},
    time::Duration,
};
use tokio::time::{Instant, sleep_until};

/// How long a delay holds. If each packet drew its own, every burst would wait for the longest.
const JITTER_INTERVAL: Duration = Duration::from_millis(100);
const IN_FLIGHT_MAX: usize = 16_384;

/// They apply to each direction separately.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Conditions {
    pub round_trip: Duration,
    /// A packet's delay is up to this much shorter or longer, but it overtakes no other. [`Relay::tcp`] has no jitter.
    pub jitter: Duration,
    pub loss_percent: u8,
    /// `None` is unlimited.
    pub kbps: Option<u32>,
    pub queue_bytes: usize,
}

impl Conditions {
    pub const PERFECT: Self = Self {
        round_trip: Duration::ZERO,
        jitter: Duration::ZERO,
        loss_percent: 0,
        kbps: None,
        queue_bytes: 64 * 1_024,
    };
    /// The distance of a typical viewer on the internet.
    pub const REMOTE: Self = Self { round_trip: Duration::from_millis(40), ..Self::PERFECT };
    /// Drops every packet.
    pub const CUT: Self = Self { loss_percent: 100, ..Self::PERFECT };
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Direction {
    /// From the client, or the first of two hosts.
    Up,
    Down,
}

/// Clones share the link.
#[derive(Debug, Clone)]
pub struct Link(Arc<Mutex<LinkState>>);

#[derive(Debug)]
struct LinkState {
    conditions: Conditions,
    lanes: [Lane; 2],
}

/// One direction.
#[derive(Debug, Default)]
struct Lane {
    random: u64,
    /// When each queued packet will have left, and its size.
    queue: VecDeque<(Instant, usize)>,
    offered_bytes: u64,
    /// The current delay on a link with jitter.
    delay: Duration,
    delay_until: Option<Instant>,
    last_arrival: Option<Instant>,
}

impl Lane {
    /// Draws with `SplitMix64`.
    fn draw(&mut self) -> u64 {
        self.random = self.random.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.random ^ (self.random >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    fn loses(&mut self, percent: u8) -> bool {
        self.draw() % 100 < percent.into()
    }

    fn arrival(&mut self, leaves: Instant, conditions: &Conditions) -> Instant {
        let mean = conditions.round_trip / 2;
        if conditions.jitter.is_zero() {
            return leaves + mean;
        }
        if self.delay_until.is_none_or(|until| leaves >= until) {
            let share = self.draw() as f64 / u64::MAX as f64;
            self.delay = (mean + conditions.jitter.mul_f64(2.0 * share)).saturating_sub(conditions.jitter);
            self.delay_until = Some(leaves + JITTER_INTERVAL);
        }
        let arrival = self.last_arrival.unwrap_or(leaves).max(leaves + self.delay);
        self.last_arrival = Some(arrival);
        arrival
    }

    fn queued_bytes(&self, now: Instant) -> usize {
        self.queue.iter().filter(|(leaves, _)| *leaves > now).map(|(_, bytes)| bytes).sum()
    }

    /// Returns when the last byte will have left.
    fn enqueue(&mut self, bytes: usize, kbps: Option<u32>, now: Instant) -> Instant {
        self.queue.retain(|(leaves, _)| *leaves > now);
        let duration = kbps.map_or(Duration::ZERO, |kbps| Duration::from_millis(8 * bytes as u64) / kbps.max(1));
        let leaves = self.queue.back().map_or(now, |(leaves, _)| *leaves) + duration;
        self.queue.push_back((leaves, bytes));
        leaves
    }
}

impl Link {
    /// Links with the same seed lose the same positions of each direction.
    pub fn new(conditions: Conditions, seed: u16) -> Self {
        let lanes = [0, 1].map(|direction| Lane { random: u64::from(seed) * 2 + direction, ..Lane::default() });
        Self(Arc::new(Mutex::new(LinkState { conditions, lanes })))
    }

    /// A [`Conditions::REMOTE`] link with this rate and loss.
    pub fn remote(kbps: u32, loss_percent: u8) -> Self {
        Self::new(Conditions { kbps: Some(kbps), loss_percent, ..Conditions::REMOTE }, 0)
    }

    pub fn set(&self, conditions: Conditions) {
        locked(&self.0).conditions = conditions;
    }

    pub fn set_rate(&self, kbps: u32) {
        locked(&self.0).conditions.kbps = Some(kbps);
    }

    /// When a packet that is sent `now` arrives, or `None` if it is dropped.
    pub(crate) fn send(&self, direction: Direction, bytes: usize, now: Instant) -> Option<Instant> {
        let LinkState { conditions, lanes } = &mut *locked(&self.0);
        let lane = &mut lanes[direction as usize];
        lane.offered_bytes += bytes as u64;
        let lost = conditions.loss_percent > 0 && lane.loses(conditions.loss_percent);
        let fits = lane.queued_bytes(now) + bytes <= conditions.queue_bytes;
        if lost || !fits {
            return None;
        }
        let leaves = lane.enqueue(bytes, conditions.kbps, now);
        Some(lane.arrival(leaves, conditions))
    }

    /// All that was sent so far, including what was dropped.
    pub(crate) fn offered_bytes(&self, direction: Direction) -> u64 {
        locked(&self.0).lanes[direction as usize].offered_bytes
    }

    /// When bytes of a response have left. Nothing is dropped, because the sender waits for that.
    fn reserve(&self, bytes: usize) -> Instant {
        let LinkState { conditions, lanes } = &mut *locked(&self.0);
        lanes[Direction::Down as usize].enqueue(bytes, conditions.kbps, Instant::now())
    }

    fn round_trip(&self) -> Duration {
        locked(&self.0).conditions.round_trip
    }
}

/// Packets on their way, in the order of their arrival.
#[derive(Debug)]
pub(crate) struct InFlight<T> {
    packets: BTreeMap<(Instant, u64), T>,
    sent: u64,
}

impl<T> InFlight<T> {
    pub(crate) const fn new() -> Self {
        Self { packets: BTreeMap::new(), sent: 0 }
    }

    /// Takes the result of [`Link::send`].
    pub(crate) fn push(&mut self, arrival: Option<Instant>, packet: T) {
        if let Some(arrival) = arrival.filter(|_| self.packets.len() < IN_FLIGHT_MAX) {
            self.sent += 1;
            self.packets.insert((arrival, self.sent), packet);
        }
    }

    /// Waits for the next arrival. Cancelling it loses nothing.
    pub(crate) async fn next(&mut self) -> T {
        let Some(first) = self.packets.first_entry() else { return std::future::pending().await };
        // A timer would round up to the next millisecond.
        if first.key().0 > Instant::now() {
            sleep_until(first.key().0).await;
        }
        first.remove()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packets_take_the_time_of_the_link_and_a_full_queue_drops() {
        let link = Link::new(Conditions { kbps: Some(1_000), queue_bytes: 2_500, ..Conditions::REMOTE }, 0);
        let start = Instant::now();
        let arrival_ms = |direction, sent_ms| {
            let arrival = link.send(direction, 1_250, start + Duration::from_millis(sent_ms));
            arrival.map(|arrival| (arrival - start).as_millis())
        };
        assert_eq!(
            [0, 0, 0, 10, 100].map(|ms| arrival_ms(Direction::Down, ms)),
            [Some(30), Some(40), None, Some(50), Some(130)]
        );
        assert_eq!(arrival_ms(Direction::Up, 0), Some(30));
    }

    #[test]
    fn jitter_varies_the_delay_and_keeps_the_order() {
        let link = Link::new(Conditions { jitter: Duration::from_millis(10), ..Conditions::REMOTE }, 0);
        let start = Instant::now();
        let mut arrivals = Vec::new();
        let mut delays = Vec::new();
        for step in 0..10_000 {
            let sent = start + Duration::from_millis(5 * step);
            let arrival = link.send(Direction::Down, 1_000, sent).unwrap();
            arrivals.push(arrival);
            delays.push((arrival - sent).as_millis());
        }
        assert!(arrivals.is_sorted());
        assert_eq!(delays.iter().min(), Some(&10));
        assert_eq!(delays.iter().max(), Some(&29));
    }

    #[test]
    fn a_seed_decides_which_tenth_is_lost() {
        let lost = |seed| {
            let link = Link::new(Conditions { loss_percent: 10, ..Conditions::PERFECT }, seed);
            (0..10_000).filter(|_| link.send(Direction::Up, 1_000, Instant::now()).is_none()).collect::<Vec<_>>()
        };
        assert!((900..1_100).contains(&lost(0).len()));
        assert_eq!(lost(0), lost(0));
        assert_ne!(lost(0), lost(1));
    }
}

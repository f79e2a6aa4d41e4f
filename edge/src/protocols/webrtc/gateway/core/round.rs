//! Shares the link between a thread's viewers.
//!
//! In a round, each viewer of a stream with new media has one turn: all of its audio, and up to a quantum of video. A full socket pauses the
//! round, so nobody has a second turn before all have had their first. When the link makes rounds slow, the quantum shrinks: video waits,
//! and audio stays on time.

use super::Mono;
use std::{collections::VecDeque, time::Duration};

/// The delay that a full link may add to audio.
const DURATION_TARGET: Duration = Duration::from_millis(60);
/// In bytes. The last packet of a turn may exceed the quantum.
const QUANTUM_MIN: u64 = 256;
const QUANTUM_MAX: u64 = 16 * 1024 * 1024;

#[derive(Debug)]
pub(in crate::protocols::webrtc::gateway) struct Round {
    /// The connections whose turn is still to come.
    waiting: VecDeque<u64>,
    started_at: Option<Mono>,
    /// Set once the socket has been full in this round: up to when its duration has been reported.
    reported_until: Option<Mono>,
    /// The socket was full in the previous round.
    was_congested: bool,
    quantum: u64,
    largest_turn: u64,
}

impl Round {
    pub(in crate::protocols::webrtc::gateway) const fn new() -> Self {
        Self {
            waiting: VecDeque::new(),
            started_at: None,
            reported_until: None,
            was_congested: false,
            quantum: QUANTUM_MAX,
            largest_turn: 0,
        }
    }

    /// `None` between rounds.
    pub(in crate::protocols::webrtc::gateway) const fn started_at(&self) -> Option<Mono> {
        self.started_at
    }

    pub(in crate::protocols::webrtc::gateway) fn add(&mut self, now: Mono, viewers: &[u64]) {
        self.waiting.extend(viewers);
        self.started_at.get_or_insert(now);
    }

    pub(in crate::protocols::webrtc::gateway) fn next_viewer(&mut self) -> Option<u64> {
        self.waiting.pop_front()
    }

    pub(in crate::protocols::webrtc::gateway) const fn share(&self) -> Share {
        Share { quantum: self.quantum, is_congested: self.was_congested }
    }

    pub(in crate::protocols::webrtc::gateway) fn record_turn(&mut self, bytes: u64) {
        self.largest_turn = self.largest_turn.max(bytes);
    }

    /// Ends the round once the socket has taken all of it. Returns the time that the link has been the bottleneck, as far as not yet returned.
    pub(in crate::protocols::webrtc::gateway) fn advance(&mut self, now: Mono, is_blocked: bool) -> Duration {
        let Some(started_at) = self.started_at else { return Duration::ZERO };
        let mut bottleneck = Duration::ZERO;
        if is_blocked || self.reported_until.is_some() {
            bottleneck = now.saturating_sub(self.reported_until.unwrap_or(started_at));
            self.reported_until = Some(now);
        }
        if !is_blocked && self.waiting.is_empty() {
            let duration = now.saturating_sub(started_at);
            let largest = std::mem::take(&mut self.largest_turn);
            self.started_at = None;
            self.was_congested = self.reported_until.take().is_some();
            if self.was_congested && duration > DURATION_TARGET {
                self.quantum = (self.quantum.min(largest) / 2).max(QUANTUM_MIN);
            } else if !self.was_congested || duration < DURATION_TARGET / 2 {
                self.quantum = (self.quantum + self.quantum / 4).min(QUANTUM_MAX);
            }
        }
        bottleneck
    }
}

/// What a viewer may send in its turn.
#[derive(Debug, Clone, Copy)]
pub(in crate::protocols::webrtc::gateway) struct Share {
    /// The bytes of video and retransmissions.
    pub(in crate::protocols::webrtc::gateway) quantum: u64,
    /// The edge's own link delays packets.
    pub(in crate::protocols::webrtc::gateway) is_congested: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    const VIEWERS: u64 = 200;
    const BURST: u64 = 16_000;

    /// One round of viewers that each have a burst to send. Returns its duration, and the time reported as waiting.
    fn play(round: &mut Round, now: &mut Mono, mbps: u64, blocks: bool) -> (Duration, Duration) {
        let start = *now;
        let mut waited = Duration::ZERO;
        let mut served = Vec::new();
        round.add(start, &Vec::from_iter(0..VIEWERS));
        while let Some(viewer) = round.next_viewer() {
            let bytes = round.share().quantum.min(BURST);
            round.record_turn(bytes);
            *now += Duration::from_nanos(bytes * 8_000 / mbps);
            waited += round.advance(*now, blocks && viewer % 10 == 9);
            served.push(viewer);
        }
        waited += round.advance(*now, false);
        assert!(served.into_iter().eq(0..VIEWERS) && round.started_at().is_none());
        (*now - start, waited)
    }

    #[test]
    fn a_slow_link_shortens_turns_until_it_recovers() {
        let mut round = Round::new();
        let mut now = Mono::ZERO;
        for count in 0..30 {
            let (duration, waited) = play(&mut round, &mut now, 50, true);
            assert_eq!(waited, duration);
            assert!(count < 4 || (DURATION_TARGET / 2..=DURATION_TARGET).contains(&duration), "{duration:?}");
        }
        assert!(round.share().is_congested);
        (0..15).for_each(|_| _ = play(&mut round, &mut now, 10_000, false));
        assert!(round.share().quantum >= BURST && !round.share().is_congested);
    }

    #[test]
    fn a_slow_cpu_is_not_a_full_link() {
        let mut round = Round::new();
        let mut now = Mono::ZERO;
        assert_eq!(play(&mut round, &mut now, 50, false).1, Duration::ZERO);
        assert_eq!(round.share().quantum, QUANTUM_MAX);
    }
}

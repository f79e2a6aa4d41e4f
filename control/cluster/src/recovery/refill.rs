//! Refills Redis when it has lost its data, has rolled back, or lacks changes made while it was unavailable: tokens,
//! revocations, streams and their keys, placements, sessions.
//!
//! Whether a single-use token was used is known to Redis alone. So after a loss only those issued since this process
//! last saw Redis complete are restored. To be safe, older ones count as used.
//!
//! A Redis that restarted from an older snapshot, or failed over to a lagging replica, looks complete. The last event's
//! sequence number reveals it, because that never decreases otherwise.
//!
//! Placements that ended while Redis was unavailable are removed, and all live claims are read into memory for the
//! degraded mode.

use super::{
    Reconciler,
    ports::{Contents, ReconcilePorts},
};
use crate::{
    Failure,
    claims::{degraded::home, ports::ClaimStore as _, service::StreamEnd},
};
use proto::{StreamId, fleet::Placement, session::EndReason};
use std::{
    collections::HashMap,
    sync::atomic::{AtomicBool, AtomicU64, Ordering},
    time::Duration,
};

/// Longer than a refill with a million tokens takes. It is released as soon as the refill is done.
const LEASE: Duration = Duration::from_secs(30);
const NAME: &str = "rebuild";

impl<P: ReconcilePorts> Reconciler<P> {
    /// Does nothing if Redis is complete, except once after the start: only the previous process knew whether Redis had
    /// missed a change.
    pub async fn refill_redis(&self) -> Result<(), Failure> {
        let now_ms = self.ports.unix_ms();
        let known = self.event_number.known();
        let (contents, number) = self.ports.redis_contents().await?;
        let fell = self.event_number.fell(known, number);
        let has_refilled = self.complete_ms.load(Ordering::Relaxed) > 0;
        if contents == Contents::Complete && !fell && has_refilled {
            self.complete_ms.store(now_ms, Ordering::Relaxed);
            return Ok(());
        }
        if fell {
            tracing::warn!(
                known,
                number,
                "Redis rolled back to an older state; ignoring its access data until it is refilled"
            );
            // Tells all control-apis, in case this process exits before the refill is done.
            self.ports.mark_redis_lost().await?;
        }
        if !self.ports.lease(NAME, LEASE).await {
            return Ok(());
        }
        let done = self.refill(fell || contents == Contents::Lost, known.saturating_sub(number)).await;
        self.ports.release(NAME).await;
        done
    }

    /// `behind`: how far the event sequence number went back.
    async fn refill(&self, lost: bool, behind: u64) -> Result<(), Failure> {
        tracing::info!(lost, "refilling Redis from the database");
        let tokens = self.ports.refill_rights(lost, self.complete_ms.load(Ordering::Relaxed)).await?;
        let live = self.ports.store().live(None).await?;
        for held in &live {
            self.restore(held, None).await?;
        }
        self.ports.mark_redis_complete(behind.saturating_add(1)).await?;
        self.complete_ms.store(self.ports.unix_ms(), Ordering::Relaxed);
        self.ports.count_refill();
        tracing::info!(tokens, streams = live.len(), "Redis refill complete");
        Ok(())
    }
}

/// The highest event sequence number that this process knows of ([`proto::keys::EVENTS_NUMBER`]).
#[derive(Debug, Default)]
pub struct EventNumber {
    last: AtomicU64,
    known: AtomicU64,
    fell: AtomicBool,
}

impl EventNumber {
    /// Records an event's sequence number. Events arrive in order; 0 means unnumbered.
    pub fn observe(&self, number: u64) {
        if number == 0 {
            return;
        }
        if number <= self.last.swap(number, Ordering::Relaxed) {
            self.fell.store(true, Ordering::Relaxed);
        }
        self.known.fetch_max(number, Ordering::Relaxed);
    }

    /// The highest so far.
    pub fn known(&self) -> u64 {
        self.known.load(Ordering::Relaxed)
    }

    /// Whether the sequence went back since the last call, in an event or in `number`. `known` is the highest value
    /// from before `number` was read.
    pub fn fell(&self, known: u64, number: u64) -> bool {
        let fell = self.fell.swap(false, Ordering::Relaxed) || number < known;
        if fell {
            self.known.store(number, Ordering::Relaxed);
        } else {
            self.known.fetch_max(number, Ordering::Relaxed);
        }
        fell
    }
}

/// Lets one control-api scan the placements at a time. It is shorter than the job's interval.
const PLACEMENTS_LEASE: Duration = Duration::from_millis(4_500);
/// A newer placement may have been written while the claims were being read.
const GRACE_MS: u64 = 5_000;

impl<P: ReconcilePorts> Reconciler<P> {
    /// Loads each live stream's node into memory for the degraded mode, and removes placements without a claim.
    pub async fn compare_placements(&self) -> Result<(), Failure> {
        let degraded = &self.claims.degraded;
        let before = degraded.homes().live();
        let live = self.ports.store().live(None).await.inspect_err(|error| {
            degraded.observe_error(error, self.ports.unix_ms());
        })?;
        degraded.homes().reconciled(live.iter().map(|held| (held.stream.clone(), home(held))).collect(), &before);
        if self.journal.is_pending(&self.ports).await || !self.ports.lease("placements", PLACEMENTS_LEASE).await {
            return Ok(());
        }
        let live: HashMap<&StreamId, u64> = live.iter().map(|held| (&held.stream, held.epoch)).collect();
        let is_stale = |it: &Placement| live.get(&it.stream).is_none_or(|epoch| *epoch > it.epoch);
        for placement in self.ports.all_placements().await?.into_iter().filter(is_stale) {
            self.remove_placement(placement).await?;
        }
        Ok(())
    }

    /// Removes a placement without a claim, after checking the claim store again.
    async fn remove_placement(&self, placement: Placement) -> Result<(), Failure> {
        if self.ports.unix_ms().saturating_sub(placement.since_ms) < GRACE_MS {
            return Ok(());
        }
        let is_needed = match self.ports.store().of_stream(&placement.stream).await?.and_then(|present| present.live) {
            // A publisher that failed over keeps its session under a higher epoch; its new placement is about to be written.
            Some(held) => held.epoch <= placement.epoch || held.session == placement.session,
            // Its claim may be in another process's journal. A publisher whose claim never comes is kicked, and then its placement goes.
            None => {
                !self.claims.kicks.publishers(&placement.stream, &placement.node, &placement.service).await.is_empty()
            }
        };
        if is_needed {
            return Ok(());
        }
        let Placement { stream, epoch, session, .. } = placement;
        tracing::warn!(%stream, epoch, "a placement outlived its claim");
        let end = StreamEnd { stream, session, epoch, owner: None };
        self.claims.announce_stream_end(&end, EndReason::ClientLeft).await;
        self.ports.count_claims("placement_removed", 1);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rollback_is_detected_once_by_a_read_or_the_next_event() {
        let number = EventNumber::default();
        assert!(!number.fell(number.known(), 7), "the first reading");
        [8, 9, 0].into_iter().for_each(|n| number.observe(n));
        let before = number.known();
        number.observe(10);
        assert!(!number.fell(before, 9), "event 10 came while 9 was on its way");
        assert!(number.fell(number.known(), 8));
        assert!(!number.fell(number.known(), 8), "once");
        number.observe(9);
        assert!(number.fell(number.known(), 12), "events were quicker than the next look");
        number.observe(13);
        assert!(!number.fell(number.known(), 13));
    }
}

//! Which edge runs a job: a source, a restream, a recording or its deletion. An edge holds a lease on each of its jobs.

use proto::{EdgeId, StreamId};

/// An edge that Redis has seen this recently is running, although it may be unable to renew its leases. It reports
/// every 3 s.
const ALIVE_MS: u64 = 5_000;
/// A job that the preferred edges have not taken in this time goes to any.
const UNTAKEN_TIMEOUT_MS: u64 = 2_500;
/// A job stays with its edge for this long before it is moved to balance the load.
const SETTLE_MS: u64 = 30_000;

/// What an edge offers for one kind of job.
#[derive(Debug, Clone, Copy, Default)]
pub struct Offer<'a> {
    pub zone: Option<&'a str>,
    /// How many more it wants.
    pub room: u64,
    /// How many more it takes if no other edge does.
    pub capacity: u64,
    /// Its jobs move by a handover. They are rebalanced, and never taken from a running edge.
    pub hands_over: bool,
    pub is_draining: bool,
    /// Viewers at this edge are waiting for these streams.
    pub awaited: &'a [StreamId],
}

/// An edge that can run this kind of job.
#[derive(Debug, Clone)]
pub struct Worker {
    pub id: EdgeId,
    pub zone: Option<String>,
    pub is_ready: bool,
    /// Time since it last reported to Redis.
    pub silent_ms: u64,
    pub held: usize,
}

/// A job that is the offering edge's, or has no valid lease.
#[derive(Debug, Clone)]
pub struct Job<Id> {
    pub id: Id,
    pub stream: StreamId,
    pub zone: Option<String>,
    pub edge: Option<EdgeId>,
    /// Since that edge took it, or since it has had none.
    pub age_ms: u64,
    /// The last choice: the edge that is handing it over, or the publisher's, so that one failure does not hit both.
    pub avoid: Option<EdgeId>,
}

#[derive(Debug, PartialEq, Eq)]
pub struct Changes<Id> {
    pub take: Vec<Id>,
    pub give_up: Vec<Id>,
}

/// Decides on an edge's offer. `fleet` is what Redis knows, and empty while that is unavailable.
pub fn assign<'a, Id: Copy>(edge: &EdgeId, offer: &Offer<'_>, jobs: &'a [Job<Id>], fleet: &[Worker]) -> Changes<Id> {
    let alive = || fleet.iter().filter(|other| other.id != *edge && other.silent_ms < ALIVE_MS);
    let others_for = |job: &'a Job<Id>| {
        alive().filter(move |other| other.is_ready && (job.zone.is_none() || job.zone == other.zone))
    };
    let (own, mut free): (Vec<_>, Vec<_>) = jobs.iter().partition(|job| job.edge.as_ref() == Some(edge));
    let mut take = Vec::new();
    if offer.is_draining {
        let movable = own.into_iter().filter(|job| others_for(job).next().is_some());
        return Changes { take, give_up: movable.map(|job| job.id).collect() };
    }
    free.retain(|job| job.zone.is_none() || job.zone.as_deref() == offer.zone);
    free.retain(|job| !offer.hands_over || alive().all(|other| job.edge.as_ref() != Some(&other.id)));
    for job in &free {
        let rivals = || others_for(job).filter(|other| job.avoid.as_ref() != Some(&other.id));
        let (count, held) = rivals().fold((1, own.len()), |(count, held), other| (count + 1, held + other.held));
        let has = own.len() + take.len();
        // A new job waits for the least loaded edge, and those of a failed edge are spread evenly.
        let is_fair = has < (held + free.len()).div_ceil(count) && rivals().all(|other| other.held + free.len() > has);
        let is_preferred = if job.avoid.as_ref() == Some(edge) {
            count == 1 && !fleet.is_empty()
        } else {
            is_fair || offer.awaited.contains(&job.stream)
        };
        let taken = take.len() as u64;
        if (is_preferred && taken < offer.room) || (job.age_ms >= UNTAKEN_TIMEOUT_MS && taken < offer.capacity) {
            take.push(job.id);
        }
    }
    let surplus =
        own.iter().find(|job| job.age_ms >= SETTLE_MS && others_for(job).any(|other| other.held + 2 <= own.len()));
    let give_up = match surplus {
        Some(job) if offer.hands_over && free.is_empty() => vec![job.id],
        Some(_) | None => Vec::new(),
    };
    Changes { take, give_up }
}

#[cfg(test)]
mod tests;

//! Which edge pulls a source. It is exactly one, except during a handover.

use proto::{
    EdgeId, StreamId,
    internal::{SOURCES_MAX, SourcesRequest},
};

/// How long a lease lasts without a renewal.
pub const LEASE_MS: u64 = 4_000;
/// How long an edge continues to pull a source that it has given up.
pub const HANDOVER_MS: u64 = 6_000;
/// An edge that Redis has seen this recently is running, although it may be unable to renew its leases. It signs in every 3 s.
const ALIVE_MS: u64 = 5_000;
/// A source that the least loaded edge has not taken in this time goes to any.
const UNTAKEN_TIMEOUT_MS: u64 = 2_500;
/// A source stays with its edge for this long, so that balancing does not interrupt it again and again.
const SETTLE_MS: u64 = 30_000;

/// An edge that pulls sources.
#[derive(Debug, Clone)]
pub struct Puller {
    pub id: EdgeId,
    pub zone: Option<String>,
    pub is_ready: bool,
    /// Since it last signed in at Redis.
    pub silent_ms: u64,
    pub held: usize,
}

/// A source that is to be pulled, and is the asking edge's or has no valid lease.
#[derive(Debug, Clone)]
pub struct Lease {
    pub stream: StreamId,
    pub zone: Option<String>,
    pub edge: Option<EdgeId>,
    /// Since that edge took it, or since it has had none.
    pub age_ms: u64,
    /// The edge that is handing it over.
    pub previous: Option<EdgeId>,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub struct Changes<'a> {
    pub take: Vec<&'a StreamId>,
    pub give_up: Vec<&'a StreamId>,
}

/// Decides on an edge's request. `fleet` is what Redis knows.
pub fn assign<'a>(edge: &EdgeId, request: &SourcesRequest, leases: &'a [Lease], fleet: &[Puller]) -> Changes<'a> {
    let alive = || fleet.iter().filter(|other| other.id != *edge && other.silent_ms < ALIVE_MS);
    let others_for = |lease: &'a Lease| {
        alive().filter(move |other| {
            other.is_ready && other.held < SOURCES_MAX && (lease.zone.is_none() || lease.zone == other.zone)
        })
    };
    let (own, free): (Vec<_>, Vec<_>) = leases.iter().partition(|lease| lease.edge.as_ref() == Some(edge));
    let mut changes = Changes::default();
    if request.draining {
        changes.give_up =
            own.into_iter().filter(|lease| others_for(lease).next().is_some()).map(|lease| &lease.stream).collect();
        return changes;
    }
    let is_takeable = |lease: &&Lease| {
        (lease.zone.is_none() || lease.zone == request.zone)
            && !alive().any(|other| lease.edge.as_ref() == Some(&other.id))
    };
    let free: Vec<_> = free.into_iter().filter(is_takeable).collect();
    for lease in &free {
        let (count, held) =
            others_for(lease).fold((1, own.len()), |(count, held), other| (count + 1, held + other.held));
        let has = own.len() + changes.take.len();
        // A new source waits for the least loaded edge, and those of a failed edge are spread evenly.
        let is_fair =
            has < (held + free.len()).div_ceil(count) && others_for(lease).all(|other| other.held + free.len() > has);
        let is_due = lease.age_ms >= UNTAKEN_TIMEOUT_MS;
        let is_wanted = lease.previous.as_ref() != Some(edge) && (is_fair || request.awaited.contains(&lease.stream));
        if has < SOURCES_MAX && (is_wanted || is_due) {
            changes.take.push(&lease.stream);
        }
    }
    let is_surplus =
        |lease: &&&'a Lease| lease.age_ms >= SETTLE_MS && others_for(lease).any(|other| other.held + 2 <= own.len());
    changes.give_up.extend(own.iter().find(is_surplus).filter(|_| free.is_empty()).map(|lease| &lease.stream));
    changes
}

#[cfg(test)]
mod tests;

//! Session constructors, and the detection of lost edges, whose edge-only sessions must end.

use crate::connection::ConnectionId;
use proto::{
    EdgeId, SessionId, StreamId,
    internal::EDGE_LEASE_SECONDS,
    session::{Protocol, Role, Session},
};
use std::collections::BTreeMap;

/// A new id for a client that reached SRS directly: ordered by time, so that lists are newest first.
pub const fn session_id(now_ms: u64, random: [u8; 10]) -> SessionId {
    SessionId::from_uuid(uuid::Builder::from_unix_timestamp_millis(now_ms, &random).into_uuid())
}

/// Converts Unix milliseconds to a time. An out-of-range value gives the Unix epoch.
pub fn time_of(unix_ms: u64) -> time::OffsetDateTime {
    time::OffsetDateTime::from_unix_timestamp_nanos(i128::from(unix_ms) * 1_000_000)
        .unwrap_or(time::OffsetDateTime::UNIX_EPOCH)
}

/// A viewer's session that begins now, at `now_ms`, on a connection.
pub fn viewer(
    id: SessionId,
    from: ConnectionId,
    stream: StreamId,
    protocol: Protocol,
    epoch: u64,
    now_ms: u64,
) -> Session {
    Session {
        id,
        stream,
        role: Role::Play,
        protocol,
        node: from.node,
        service: from.service,
        client_id: from.client,
        edge: None,
        ip: None,
        epoch,
        broadcast: None,
        opened_at: time_of(now_ms),
        closed_at: None,
        reason: None,
    }
}

/// Edges that hold sessions, and when each was last seen alive.
#[derive(Debug, Default)]
pub struct Leases(BTreeMap<EdgeId, Seen>);

#[derive(Debug, Clone, Copy)]
struct Seen {
    heartbeat_ms: u64,
    at_ms: u64,
}

impl Leases {
    /// Takes the edges that hold sessions and each edge's last heartbeat. Returns those whose lease has expired.
    pub fn lost_edges(&mut self, holding: &[EdgeId], heartbeats: &BTreeMap<EdgeId, u64>, now_ms: u64) -> Vec<EdgeId> {
        self.0.retain(|edge, _| holding.contains(edge));
        let mut gone = Vec::new();
        for edge in holding {
            let heartbeat_ms = heartbeats.get(edge).copied();
            let seen =
                self.0.entry(edge.clone()).or_insert(Seen { heartbeat_ms: heartbeat_ms.unwrap_or(0), at_ms: now_ms });
            if let Some(heartbeat_ms) = heartbeat_ms.filter(|heartbeat_ms| *heartbeat_ms != seen.heartbeat_ms) {
                *seen = Seen { heartbeat_ms, at_ms: now_ms };
            }
            if now_ms.saturating_sub(seen.at_ms) >= EDGE_LEASE_SECONDS.saturating_mul(1_000) {
                gone.push(edge.clone());
            }
        }
        gone
    }

    /// Restarts every lease, because the heartbeats could not be read.
    pub fn restart_all(&mut self, now_ms: u64) {
        self.0.values_mut().for_each(|seen| seen.at_ms = now_ms);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn edge(name: &str) -> EdgeId {
        EdgeId::parse(name).unwrap()
    }

    #[test]
    fn an_edge_is_lost_when_its_heartbeat_stops() {
        let mut leases = Leases::default();
        let holding = [edge("a"), edge("b")];
        let sign = |a: u64, b: u64| BTreeMap::from([(edge("a"), a), (edge("b"), b)]);
        assert!(leases.lost_edges(&holding, &sign(1, 1), 0).is_empty());
        assert!(leases.lost_edges(&holding, &sign(2, 1), 10_000).is_empty());
        assert_eq!(leases.lost_edges(&holding, &sign(3, 1), 15_000), [edge("b")]);
        assert_eq!(leases.lost_edges(&[edge("b")], &BTreeMap::new(), 16_000), [edge("b")], "signed off, or flushed");
        assert!(leases.lost_edges(&[], &BTreeMap::new(), 17_000).is_empty());
        assert!(
            leases.lost_edges(&[edge("b")], &BTreeMap::new(), 18_000).is_empty(),
            "new sessions restart its timeout"
        );
    }

    #[test]
    fn leases_do_not_expire_while_heartbeats_are_unreadable() {
        let mut leases = Leases::default();
        let holding = [edge("a")];
        assert!(leases.lost_edges(&holding, &BTreeMap::from([(edge("a"), 1)]), 0).is_empty());
        leases.restart_all(60_000);
        assert!(leases.lost_edges(&holding, &BTreeMap::from([(edge("a"), 1)]), 61_000).is_empty());
        assert_eq!(leases.lost_edges(&holding, &BTreeMap::from([(edge("a"), 1)]), 75_000), holding);
    }
}

use super::*;
use crate::clients::sessions::tests::record;
use proto::{internal::EdgeSession, session::Protocol};

fn at(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

pub(in crate::pipeline::stream) fn placement(node: &str, epoch: u64) -> Arc<Placement> {
    let EdgeSession { id: session, stream, service, protocol, .. } = record(200, Protocol::Webrtc);
    Arc::new(Placement {
        stream,
        node: node.parse().unwrap(),
        service,
        epoch,
        session,
        protocol,
        since_ms: 0,
        edge: None,
    })
}

fn node(name: &str, service: Option<&str>) -> Update {
    Update::Node { node: name.parse().unwrap(), service: service.map(|service| service.parse().unwrap()) }
}

/// The entry of a stream that went live on `n1` under epoch 5 at 0 s, after these updates at 10 s.
fn after(updates: &[Update]) -> Option<(Seen, Duration)> {
    let mut cache = PlacementCache::new(true);
    cache.update(at(0), &Update::Live(placement("n1", 5)));
    updates.iter().for_each(|update| cache.update(at(10), update));
    cache.get()
}

#[test]
fn older_epochs_and_other_nodes_change_nothing() {
    let unrelated = [
        Update::Live(placement("n2", 4)),
        Update::Ended { epoch: 4 },
        Update::PublisherLeft(SessionId::from_bytes([1; 16])),
        node("n1", Some("run1")),
        node("n2", None),
        Update::EventBus { healthy: true },
    ];
    assert_eq!(after(&unrelated), Some((Seen::Live(placement("n1", 5)), at(30))));
}

#[test]
fn absence_is_cached_for_a_second() {
    for end in [Update::Ended { epoch: 5 }, Update::PublisherLeft(placement("n1", 5).session)] {
        assert_eq!(after(&[end]), Some((Seen::Absent, at(11))));
    }
}

#[test]
fn node_failures_and_missed_events_invalidate_the_placement() {
    for failure in [node("n1", None), node("n1", Some("run2")), Update::NodeUnreachable("n1".parse().unwrap())] {
        assert_eq!(after(&[failure]), None);
    }
    let outage = [false, true].map(|healthy| Update::EventBus { healthy });
    assert_eq!(after(&outage[..1]), Some((Seen::Live(placement("n1", 5)), at(1))));
    assert_eq!(after(&outage), None);
}

#[test]
fn outdated_and_failed_lookups_keep_the_placement() {
    let mut cache = PlacementCache::new(true);
    assert!(cache.start_lookup() && !cache.start_lookup());
    cache.update(at(0), &Update::Live(placement("n1", 1)));
    for (absent, expected) in [(true, true), (false, true), (true, false)] {
        cache.finish_lookup(at(1), absent);
        assert_eq!(cache.placement().is_some(), expected);
        assert!(cache.start_lookup());
    }
}

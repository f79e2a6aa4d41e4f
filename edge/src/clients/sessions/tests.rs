use super::*;
use proto::{
    internal::{Credential, EdgeSession, SessionsAnswer},
    session::{EndReason, Protocol, Role},
    traffic::Quality,
};
use std::time::Duration;

fn id(number: u8) -> SessionId {
    SessionId::from_bytes([number; 16])
}

/// A session of `cam` on instance `run1` of node `n1`, under epoch 1.
pub(crate) fn record(number: u8, protocol: Protocol) -> EdgeSession {
    EdgeSession {
        id: id(number),
        stream: "cam".parse().unwrap(),
        protocol,
        node: "n1".parse().unwrap(),
        service: "run1".parse().unwrap(),
        epoch: 1,
        client: [192, 0, 2, 1].into(),
        credential: Credential::Open,
        opened_ms: 0,
    }
}

fn hls(sessions: &Sessions, number: u8, owned: bool) -> Arc<Session> {
    sessions.insert_hls(record(number, Protocol::Hls), Default::default(), owned).unwrap()
}

fn ids(records: &[EdgeSession]) -> Vec<SessionId> {
    records.iter().map(|record| record.id).collect()
}

#[test]
fn session_ends_by_id_and_leaves_the_table_with_its_lease() {
    let sessions = Sessions::default();
    let lease = |number, role| {
        Lease::new(&sessions, Session::new(record(number, Protocol::Rtmp), role).into(), Box::new(|_, _| ()))
    };
    let publisher = lease(1, Role::Publish);
    let viewer = lease(2, Role::Play);
    assert_eq!(sessions.counts(), (2, 1));
    sessions.end(&id(1));
    assert!(publisher.session.ended.is_cancelled());
    assert_eq!(sessions.counts(), (1, 0));
    assert!(!viewer.session.ended.is_cancelled());
    drop((publisher, viewer));
    assert!(sessions.filter(|_| true).is_empty());
}

#[test]
fn removing_a_replaced_session_keeps_its_successor() {
    let sessions = Sessions::default();
    let replaced = hls(&sessions, 1, false);
    let successor = hls(&sessions, 1, true);
    sessions.remove(&replaced);
    assert_eq!(sessions.hls_count(), 1);
    sessions.remove(&successor);
    assert!(sessions.hls_count() == 0 && sessions.table.lock().by_address.is_empty());
}

#[test]
fn quality_keeps_the_fields_that_were_not_measured_again() {
    let traffic = traffic::Traffic::default();
    let measure = |numbers| {
        traffic.measured(Quality::of(numbers));
        traffic.sample(5).quality.numbers()
    };
    assert_eq!(measure([None; 5]), [None; 5]);
    assert_eq!(measure([Some(0), None, Some(7), None, None]), [Some(0), None, Some(7), None, None]);
    assert_eq!(measure([None, Some(1), Some(8), None, None]), [Some(0), Some(1), Some(8), None, None]);
}

#[test]
fn departure_is_reported_once_and_only_after_the_start() {
    let sessions = Sessions::default();
    let viewer = hls(&sessions, 1, true);
    sessions.report_departure(&hls(&sessions, 2, true));
    let batch = sessions.take_batch();
    assert_eq!((ids(&batch.opened), batch.closed.len()), (vec![id(1)], 0));
    sessions.return_batch(batch);
    sessions.acknowledge(&sessions.take_batch().opened, &SessionsAnswer::default());
    viewer.traffic.sent(7);
    (0..2).for_each(|_| sessions.report_departure(&viewer));
    let [ended] = sessions.take_batch().closed[..] else { panic!("not exactly one end") };
    assert_eq!((ended.id, ended.reason, ended.traffic.unwrap().sent), (id(1), EndReason::ClientLeft, 7));
}

#[test]
fn departure_during_the_report_of_the_start_is_reported_after_it() {
    let sessions = Sessions::default();
    let viewers = [1, 2, 3].map(|number| hls(&sessions, number, true));
    let batch = sessions.take_batch();
    viewers.iter().for_each(|viewer| sessions.report_departure(viewer));
    sessions.remove(&viewers[0]);
    sessions.acknowledge(&batch.opened, &SessionsAnswer { elsewhere: vec![id(3)], ..Default::default() });
    let ends: Vec<_> = sessions.take_batch().closed.iter().map(|ended| (ended.id, ended.reason)).collect();
    assert_eq!(ends, [(id(1), EndReason::ClientLeft), (id(2), EndReason::ClientLeft)]);
}

#[test]
fn unknown_sessions_are_reported_again_unless_another_edge_owns_them() {
    let sessions = Sessions::default();
    let viewers = [1, 2].map(|number| hls(&sessions, number, true));
    sessions
        .acknowledge(&sessions.take_batch().opened, &SessionsAnswer { elsewhere: vec![id(2)], ..Default::default() });
    assert_eq!(viewers.map(|viewer| viewer.is_reported()), [true, false]);
    sessions.acknowledge(&[], &SessionsAnswer { unknown: vec![id(1), id(2), id(3)], ..Default::default() });
    assert_eq!(ids(&sessions.take_batch().opened), [id(1)]);
}

#[test]
fn hls_timeout_is_three_segments_and_at_least_ten_seconds() {
    let sessions = Sessions::default();
    let viewer = hls(&sessions, 1, true);
    for (target, expiry) in [(5, 16_000), (1, 11_000)] {
        viewer.polling.seen(1_000, Duration::from_secs(target));
        assert_eq!([expiry - 1, expiry].map(|now| sessions.expired_hls(now).len()), [0, 1]);
    }
    sessions.end(&id(1));
    assert_eq!(sessions.expired_hls(1_000).len(), 1);
}

#[test]
fn anonymous_segments_are_shared_among_the_viewers_at_an_address() {
    let sessions = Sessions::default();
    let cam = "cam".parse().unwrap();
    let viewers = [hls(&sessions, 1, true), hls(&sessions, 2, false)];
    (0..4).for_each(|_| sessions.credit(&cam, [192, 0, 2, 1].into(), 10));
    sessions.credit(&cam, [192, 0, 2, 9].into(), 10);
    assert_eq!(viewers.map(|viewer| viewer.traffic.sample(0).sent), [20, 20]);
}

#[test]
fn egress_includes_ended_sessions_and_anonymous_clients_once() {
    let sessions = Sessions::default();
    let cam = StreamId::parse("cam").unwrap();
    let [stays, leaves] = [1, 2].map(|number| hls(&sessions, number, number == 1));
    assert_eq!(sessions.owned_hls_count(), 1);
    stays.traffic.sent(1);
    leaves.traffic.sent(20);
    sessions.remove(&leaves);
    sessions.credit(&cam, [192, 0, 2, 9].into(), 300);
    assert_eq!(sessions.take_egress(), ([(cam, 321)].into(), 1));
    assert_eq!(sessions.take_egress(), Default::default());
}

#[test]
fn session_of_another_edge_is_announced_while_it_is_served() {
    let sessions = Sessions::default();
    hls(&sessions, 1, true);
    let foreign = hls(&sessions, 2, false);
    assert_eq!(sessions.take_announcements(3_000), [id(2)]);
    foreign.polling.seen(3_500, Duration::from_secs(2));
    assert_eq!([4_000, 6_100, 9_900].map(|now| sessions.take_announcements(now).len()), [0, 1, 0]);
}

#[test]
fn viewer_that_was_presumed_lost_continues_and_is_reported_again() {
    let replica = crate::cluster::replica::Replica::new(None);
    let viewer = replica.sessions.insert(Session::new(record(1, Protocol::Rtmp), Role::Play));
    replica.sessions.report_start(&viewer);
    replica.sessions.acknowledge(&replica.sessions.take_batch().opened, &SessionsAnswer::default());
    replica.learn_ended(id(1), EndReason::NodeLost);
    assert!(!viewer.ended.is_cancelled());
    assert_eq!(ids(&replica.sessions.take_batch().opened), [id(1)]);
    replica.learn_ended(id(1), EndReason::Kicked);
    assert!(viewer.ended.is_cancelled());
}

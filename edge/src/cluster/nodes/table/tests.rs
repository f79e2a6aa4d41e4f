use super::*;
use proto::{
    node::{Member, NodeAddresses, NodeLimits, NodeState},
    srs::api::{Head, Version},
};

fn says(server: &str, service: &str) -> Versions {
    let head = Head { code: 0, server: server.into(), service: service.into(), pid: String::new() };
    Versions { head, data: Version::default() }
}

fn upstream(port: u16, id: Option<&str>) -> Upstream {
    Upstream {
        api: format!("http://127.0.0.1:{port}").parse().unwrap(),
        id: id.map(node),
        weight: 1,
        zone: None,
        region: None,
        endpoints: BTreeMap::new(),
    }
}

fn node(id: &str) -> NodeId {
    NodeId::parse(id).unwrap()
}

fn run(service: &str) -> ServiceId {
    ServiceId::parse(service).unwrap()
}

fn member(id: &str, service: &str, state: NodeState) -> Member {
    Member {
        id: node(id),
        service: Some(run(service)),
        state,
        draining: false,
        evicts: false,
        weight: 1,
        zone: None,
        region: None,
        at: NodeAddresses { api: "10.0.0.1:1985".into(), ..NodeAddresses::default() },
        public: Vec::new(),
        limits: NodeLimits::default(),
    }
}

fn members(version: u64, members: &[Member]) -> Membership {
    Membership { version, members: members.to_vec() }
}

#[test]
fn media_ports_are_configured_or_srs_defaults() {
    let mut named = upstream(1985, Some("n1"));
    named.endpoints = BTreeMap::from([("rtmp", "1936".to_owned()), ("srt", "10.0.0.9:10081".to_owned())]);
    let mut table = NodeTable::new(&[named]);
    let at =
        NodeAddresses { api: "10.0.0.1:1985".into(), rtmp: Some("10.0.0.1:1935".into()), ..NodeAddresses::default() };
    let second = Member { at, ..member("n2", "run1", NodeState::Up) };
    table.learn(&members(1, &[member("n1", "run1", NodeState::Up), second])).unwrap();
    let at = table.get(&node("n1")).unwrap().at;
    assert_eq!(at.rtmp.as_deref(), Some("127.0.0.1:1936"));
    assert_eq!(at.srt.as_deref(), Some("10.0.0.9:10081"));
    assert_eq!((at.http.as_deref(), at.rtc.as_deref()), (Some("127.0.0.1:8080"), Some("127.0.0.1:8000")));
    let at = table.get(&node("n2")).unwrap().at;
    assert_eq!((at.rtmp.as_deref(), at.srt), (Some("10.0.0.1:1935"), None), "it has no SRT");
}

#[test]
fn ids_are_learnt_and_restarts_noticed() {
    let mut table = NodeTable::new(&[upstream(1, None), upstream(2, None)]);
    assert_eq!(table.counts(), (0, 2));
    let answer = table.record_versions(0, &says("n1", "run1")).unwrap();
    assert!(answer.came_up && answer.before.is_none());
    assert!(table.record_versions(0, &says("n1", "run1")).unwrap().before.is_none());
    assert_eq!(table.record_versions(0, &says("n1", "run2")).unwrap().before, Some(run("run1")));
    assert_eq!(table.get(&answer.id).unwrap().service.unwrap().as_str(), "run2");
    assert!(table.record_versions(1, &says("n1", "run3")).unwrap_err().contains("of another node"));
    assert_eq!(table.counts(), (1, 2));
}

#[test]
fn a_node_with_another_name_is_not_used() {
    let mut table = NodeTable::new(&[upstream(1, Some("n1"))]);
    assert!(table.record_versions(0, &says("vid-9", "run1")).unwrap_err().contains("expected to be"));
    assert_eq!(table.record_versions(0, &says("", "run1")), Err(NAMELESS.to_owned()));
    assert!(!table.get(&node("n1")).unwrap().up);
}

#[test]
fn two_timeouts_or_one_refused_connection_mark_a_node_down() {
    let mut table = NodeTable::new(&[upstream(1, None), upstream(2, None)]);
    let id = table.record_versions(0, &says("n1", "run1")).unwrap().id;
    assert!((0..5).all(|_| !table.fails(&id, ProbeOutcome::Silent)), "there is no other");
    table.record_versions(1, &says("n2", "run1")).unwrap();
    table.answers(&id, &run("run1")).unwrap();
    assert!(
        !table.fails(&id, ProbeOutcome::Silent) && table.fails(&id, ProbeOutcome::Silent),
        "the second takes it out"
    );
    assert!(!table.fails(&id, ProbeOutcome::Silent), "told once");
    assert_eq!(table.to_poll().len(), 1, "it is looked at anyway");
    assert!(table.answers(&id, &run("run1")).unwrap().came_up);
    assert!(table.fails(&id, ProbeOutcome::Refused) && !table.get(&id).unwrap().up);
}

#[test]
fn timeouts_mark_only_one_healthy_member_down_at_a_time() {
    let mut table = NodeTable::new(&[]);
    let one = node("n1");
    let other = node("n2");
    let both = |version, state| members(version, &[member("n1", "r", state), member("n2", "r", NodeState::Up)]);
    table.learn(&both(1, NodeState::Up)).unwrap();
    let silent = |table: &mut NodeTable, id| (0..5).any(|_| table.fails(id, ProbeOutcome::Silent));
    assert!(silent(&mut table, &one) && !silent(&mut table, &other));
    assert_eq!(table.counts(), (1, 2));
    table.learn(&both(2, NodeState::Down)).unwrap();
    assert!(!silent(&mut table, &other), "it is the last");
    let mut table = NodeTable::new(&[]);
    table.learn(&both(1, NodeState::Up)).unwrap();
    assert!(silent(&mut table, &one) && table.fails(&other, ProbeOutcome::Refused), "a refused connection is a fact");
}

#[test]
fn members_are_presumed_up_until_they_fail() {
    let mut table = NodeTable::new(&[]);
    let up = member("n1", "run1", NodeState::Up);
    assert_eq!(table.learn(&members(7, &[up.clone(), member("n2", "r", NodeState::Joining)])), Ok(Vec::new()));
    let at = table.get(&node("n1")).unwrap();
    assert_eq!((at.api.as_str(), at.up, table.counts()), ("http://10.0.0.1:1985/", true, (1, 2)));
    assert!(table.fails(&node("n1"), ProbeOutcome::Refused) && !table.get(&node("n1")).unwrap().up);
    assert_eq!(table.learn(&members(8, std::slice::from_ref(&up))), Ok(vec![Change::Lost(node("n2"))]), "removed");
    assert!(table.in_trouble(&node("n1")), "the cluster's word does not make it good");
    assert!(table.answers(&node("n1"), &run("run1")).unwrap().came_up);
    assert_eq!(table.learn(&members(8, &[])), Ok(Vec::new()), "not newer");
    assert!(table.get(&node("n1")).unwrap().up);
}

#[test]
fn a_failed_static_node_is_polled_again_when_the_cluster_reports_it_up() {
    let mut table = NodeTable::new(&[upstream(1, Some("n1"))]);
    table.record_versions(0, &says("n1", "run1")).unwrap();
    table.learn(&members(1, &[member("n1", "run1", NodeState::Up)])).unwrap();
    assert!(table.fails(&node("n1"), ProbeOutcome::Refused));
    // The watch stops probing a node that the cluster has declared down.
    assert_eq!(table.learn(&members(2, &[member("n1", "run1", NodeState::Down)])).unwrap(), [Change::Lost(node("n1"))]);
    assert_eq!((table.counts(), table.to_poll().len()), ((0, 1), 0));
    table.learn(&members(3, &[member("n1", "run2", NodeState::Up)])).unwrap();
    assert_eq!((table.counts(), table.to_poll().len()), ((0, 1), 1), "it has to answer here first");
    table.record_versions(0, &says("n1", "run2")).unwrap();
    assert_eq!((table.counts(), table.get(&node("n1")).unwrap().up), ((1, 1), true));
}

#[test]
fn each_change_of_the_membership_is_reported_once() {
    let mut table = NodeTable::new(&[]);
    table.learn(&members(1, &[member("n1", "run1", NodeState::Up)])).unwrap();
    let mut learn = |version, state, service| table.learn(&members(version, &[member("n1", service, state)])).unwrap();
    assert_eq!(learn(2, NodeState::Suspect, "run1"), [Change::Suspect(node("n1"))]);
    assert_eq!(learn(3, NodeState::Suspect, "run1"), []);
    assert_eq!(learn(4, NodeState::Down, "run1"), [Change::Lost(node("n1"))]);
    assert_eq!(learn(5, NodeState::Joining, "run2"), [Change::Restarted(node("n1"), run("run2"))]);
    assert_eq!(learn(6, NodeState::Up, "run2"), []);
    assert_eq!(learn(7, NodeState::Up, "run3"), [Change::Restarted(node("n1"), run("run3"))]);
}

#[test]
fn a_restart_seen_here_is_not_undone_by_an_unchanged_membership() {
    let mut table = NodeTable::new(&[]);
    table.learn(&members(1, &[member("n1", "run1", NodeState::Up)])).unwrap();
    assert_eq!(table.answers(&node("n1"), &run("run2")).unwrap().before, Some(run("run1")));
    assert_eq!(table.learn(&members(2, &[member("n1", "run1", NodeState::Suspect)])).unwrap().len(), 1);
    assert_eq!(table.get(&node("n1")).unwrap().service, Some(run("run2")));
    assert_eq!(table.learn(&members(3, &[member("n1", "run2", NodeState::Joining)])), Ok(Vec::new()));
}

#[test]
fn addresses_come_from_the_setting_and_states_from_the_membership() {
    let mut table = NodeTable::new(&[Upstream { weight: 3, ..upstream(1, Some("n1")) }]);
    let drained = Member { draining: true, weight: 9, ..member("n1", "run1", NodeState::Up) };
    table.learn(&members(1, &[drained])).unwrap();
    assert!(!table.get(&node("n1")).unwrap().up, "a node of the setting has to answer first");
    table.record_versions(0, &says("n1", "run1")).unwrap();
    let at = table.get(&node("n1")).unwrap();
    assert_eq!((at.api.as_str(), at.up), ("http://127.0.0.1:1/", true));
    let on_ring = table.ring.member(&node("n1")).unwrap();
    assert_eq!((on_ring.state, on_ring.weight.get()), (MemberState::Draining, 3));
    table.learn(&members(2, &[])).unwrap();
    assert_eq!(table.ring.member(&node("n1")).unwrap().state, MemberState::Up, "and stays when its enrolment is gone");
}

#[test]
fn without_control_api_all_edges_choose_the_same_home_or_none() {
    let all = ["n1", "n2", "n3"].map(|id| member(id, "run", NodeState::Up));
    let mut here = NodeTable::new(&[]);
    let mut there = NodeTable::new(&[]);
    here.learn(&members(1, &all)).unwrap();
    there.learn(&members(1, &all)).unwrap();
    let (home, _) = here.home(b"cam", None).unwrap();
    assert_eq!(there.home(b"cam", None).unwrap().0, home);
    assert!(here.fails(&home, ProbeOutcome::Refused));
    assert_eq!(here.home(b"cam", None), None, "another edge may still reach it");
    let other = all.iter().find(|member| member.id != home).unwrap().id.clone();
    assert_eq!(here.home(b"cam", Some(&other)).unwrap().0, other, "its last home stands first");
    let down = all.clone().map(|m| if m.id == home { Member { state: NodeState::Down, ..m } } else { m });
    here.learn(&members(2, &down)).unwrap();
    there.learn(&members(2, &down)).unwrap();
    let next = here.home(b"cam", Some(&home)).unwrap();
    assert!(
        next.0 != home && there.home(b"cam", None) == Some(next),
        "once the cluster says that it is gone, the next"
    );
}

#[test]
fn a_membership_that_fits_no_ring_changes_nothing() {
    let mut table = NodeTable::new(&[]);
    table.learn(&members(1, &[member("n1", "run1", NodeState::Up)])).unwrap();
    let many: Vec<Member> = (0..=MEMBERS_MAX).map(|n| member(&format!("m{n}"), "r", NodeState::Up)).collect();
    assert!(table.learn(&members(2, &many)).is_err());
    assert_eq!((table.version, table.counts()), (1, (1, 1)));
    let bad =
        Member { at: NodeAddresses { api: "http://x/../".into(), ..NodeAddresses::default() }, ..many[0].clone() };
    table.learn(&members(3, &[bad])).unwrap();
    assert_eq!(table.get(&node("m0")), None, "an address that is none is not called");
    assert_eq!(table.home(b"cam", None), None);
}

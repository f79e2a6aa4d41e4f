//! The edge as a member of a fleet: nodes by membership, what it tells of them, news it missed, and what it does when nobody can be asked.

use super::helpers::{Opened, World, refused, sdp::fixture, until};
use proto::{
    ServiceId, SessionId, StreamId, TokenId,
    event::Event,
    fleet::Placement,
    keys,
    node::{Member, NodeState, ProbeOutcome},
    session::{Protocol, Role},
    stream::Visibility,
};
use reqwest::Method;
use serde_json::Value;

fn stream(name: &str) -> StreamId {
    StreamId::parse(name).unwrap()
}

async fn status(world: &World, method: Method, url: &str) -> u16 {
    world.request(method, url).send().await.unwrap().status().as_u16()
}

/// The node gets no spare pull, so a session there shows that a pull has moved.
async fn cordon(world: &World, node: usize) {
    world.truth.members(&world.members_but(node, |member| Member { draining: true, ..member }));
    until("the cordon is known", || async { world.metric("keystone_edge_membership_version").await == Some(2) }).await;
}

#[actix_web::test]
async fn nodes_come_from_the_membership_and_drained_ones_get_no_streams() {
    let world = World::of_members(2, &[]).await;
    until("it is ready", || async { status(&world, Method::GET, &world.url("/readyz")).await == 200 }).await;
    world.truth.members(&world.members_but(0, |member| Member { draining: true, ..member }));
    until("the drain is known", || async { world.metric("keystone_edge_membership_version").await == Some(2) }).await;
    for name in ["a", "b", "c", "d", "e", "f"] {
        assert_eq!(world.publish_new(name).await.1, 1);
    }
    assert!(
        world.nodes.iter().all(|node| node.asked() <= 1),
        "members are asked for their version once, and not polled"
    );
}

#[actix_web::test]
async fn without_any_node_it_starts_and_says_so_where_readiness_is_asked() {
    let world = World::of_members(0, &[]).await;
    let answer = world.request(Method::GET, &world.url("/readyz")).send().await.unwrap();
    assert_eq!(answer.status(), 503);
    let body: Value = answer.json().await.unwrap();
    let nodes = body["dependencies"].as_array().unwrap().iter().find(|d| d["name"] == "nodes").unwrap().clone();
    assert!(nodes["ready"] == false && nodes["detail"].as_str().unwrap().contains("SRS_UPSTREAM"), "{nodes}");
    refused(world.whip("pub.sdp").await, 503, "node-unavailable").await;
}

#[actix_web::test]
async fn nodes_of_its_own_zone_are_preferred() {
    let world = World::of_members(2, &[("EDGE_ZONE", "here")]).await;
    world.truth.members(&world.members_but(1, |member| Member { zone: Some("here".into()), ..member }));
    until("the zone is known", || async { world.metric("keystone_edge_membership_version").await == Some(2) }).await;
    for name in ["a", "b", "c", "d", "e", "f"] {
        assert_eq!(world.publish_new(name).await.1, 1);
    }
}

#[actix_web::test]
async fn a_node_that_refuses_connections_is_reported_at_once_passed_over_and_used_again_later() {
    let world = World::of_members(2, &[]).await;
    let down = &world.nodes[0];
    down.kill().await;
    for name in ["a", "b", "c", "d", "e", "f", "g", "h"] {
        assert_eq!(world.publish_new(name).await.1, 1);
    }
    until("it is told again while it lasts", || async { world.truth.reports(&down.node).len() >= 2 }).await;
    assert!(world.truth.reports(&down.node).iter().all(|outcome| *outcome == ProbeOutcome::Refused));
    down.revive("9j51a805").await;
    until("and its return is told", || async {
        world.truth.reports(&down.node).last() == Some(&ProbeOutcome::Answered)
    })
    .await;
    let reports = world.truth.reports(&down.node).len();
    until("it takes streams again", || async {
        world.publish_new(&format!("s{}", kit::random::letters(8))).await.1 == 0
    })
    .await;
    assert_eq!(world.truth.reports(&down.node).len(), reports, "told once");
}

#[actix_web::test]
async fn an_idle_edge_looks_at_a_suspect_and_is_the_second_witness() {
    let world = World::of_members(2, &[]).await;
    let suspect = |which| world.members_but(which, |member| Member { state: NodeState::Suspect, ..member });
    world.truth.members(&suspect(1));
    until("it answers, which is told", || async {
        world.truth.reports(&world.nodes[1].node) == [ProbeOutcome::Answered]
    })
    .await;
    world.nodes[0].kill().await;
    world.truth.members(&suspect(0));
    until("it refuses, which is told", || async {
        world.truth.reports(&world.nodes[0].node).contains(&ProbeOutcome::Refused)
    })
    .await;
}

/// The fake node ignores ICE checks, so no pull lasts longer than 4 s.
#[actix_web::test]
async fn a_young_pull_has_a_spare_at_the_next_node() {
    let world = World::of_members(2, &[]).await;
    let (_, home) = world.publish_new("live").await;
    Opened::of(world.watch("live").await).await;
    let next = &world.nodes[1 - home];
    until("the next node has a session", || async { !next.held().is_empty() }).await;
    assert_eq!(next.held()[0].role, Role::Play);
}

#[actix_web::test]
async fn a_lost_nodes_publisher_goes_to_another() {
    let world = World::of_members(2, &[]).await;
    let (publisher, home) = world.publish_new("live").await;
    let viewer = Opened::of(world.watch("live").await).await;
    world.nodes[home].kill().await;
    world.truth.members(&world.members_but(home, |member| Member { state: NodeState::Down, ..member }));
    until("the other node has it", || async { world.nodes[1 - home].has_publisher() }).await;
    for session in [&publisher, &viewer] {
        assert_eq!(status(&world, Method::GET, &session.url).await, 204, "their connections are the edge's");
    }
}

#[actix_web::test]
async fn a_drained_nodes_publisher_goes_to_another() {
    let world = World::of_members(2, &[]).await;
    let (publisher, home) = world.publish_new("live").await;
    world.truth.members(&world.members_but(home, |member| Member { draining: true, ..member }));
    let drained = world.members_but(home, |member| Member { draining: true, evicts: true, ..member });
    assert_eq!(world.nodes[1 - home].held().len(), 0, "a cordoned node keeps what it has");
    world.truth.members(&drained);
    until("the other node has it", || async { world.nodes[1 - home].held().len() == 1 }).await;
    assert_eq!(status(&world, Method::GET, &publisher.url).await, 204);
}

#[actix_web::test]
async fn a_node_restart_is_reported_and_the_publisher_continues_on_the_new_instance() {
    let world = World::of_members(1, &[]).await;
    let (publisher, _) = world.publish_new("live").await;
    world.node().kill().await;
    world.node().revive("a1b2c3d4").await;
    world.truth.members(&world.members_but(0, |member| Member {
        state: NodeState::Suspect,
        service: Some(ServiceId::parse("9j51a805").unwrap()),
        ..member
    }));
    until("the other run is told", || async { world.truth.reports(&world.node().node) == [ProbeOutcome::OtherRun] })
        .await;
    world.truth.members(&world.members());
    until("the new run has it", || async { world.node().held().len() == 1 }).await;
    assert_eq!(status(&world, Method::GET, &publisher.url).await, 204);
}

#[actix_web::test]
async fn a_move_whose_event_was_missed_is_found_by_the_event_number() {
    let world = World::of_members(2, &[]).await;
    let (_, home) = world.publish_new("live").await;
    cordon(&world, 1 - home).await;
    let viewer = Opened::of(world.watch("live").await).await;
    let there = &world.nodes[1 - home];
    let moved = Placement {
        stream: stream("live"),
        node: there.node.clone(),
        service: there.run(),
        epoch: 2,
        session: SessionId::from_bytes([3; 16]),
        protocol: Protocol::Webrtc,
        since_ms: 0,
        edge: None,
    };
    let before = world.metric("keystone_edge_events_missed_total").await;
    world.truth.redis(&["SET", &keys::placement(&moved.stream), &serde_json::to_string(&moved).unwrap()]);
    world.truth.redis(&["INCR", keys::EVENTS_NUMBER]);
    until("everything is read again", || async { world.metric("keystone_edge_events_missed_total").await > before })
        .await;
    until("the stream is taken from its new home", || async { there.held().len() == 1 }).await;
    assert_eq!(status(&world, Method::GET, &viewer.url).await, 204, "its viewer noticed nothing");
}

#[actix_web::test]
async fn a_failover_while_redis_is_down_is_learnt_from_control_api() {
    let mut world = World::of_members(2, &[]).await;
    let (_, home) = world.publish_new("live").await;
    cordon(&world, 1 - home).await;
    let viewer = Opened::of(world.watch("live").await).await;
    world.redis.kill();
    let there = &world.nodes[1 - home];
    world.truth.set_route(Placement {
        stream: stream("live"),
        node: there.node.clone(),
        service: there.run(),
        epoch: 2,
        session: SessionId::from_bytes([3; 16]),
        protocol: Protocol::Webrtc,
        since_ms: 0,
        edge: None,
    });
    until("the stream is pulled from its new node", || async { !there.held().is_empty() }).await;
    assert_eq!(status(&world, Method::GET, &viewer.url).await, 204);
}

/// Its first node has it again, under names that its URL does not have.
#[actix_web::test]
async fn a_publisher_who_moved_and_came_back_is_ended_by_control_api() {
    let mut world = World::of_members(1, &[]).await;
    let (publisher, _) = world.publish_new("live").await;
    let session = world.truth.sessions()[0];
    let node = world.node();
    world.truth.go_live(&stream("live"), &node.node, &node.run(), 9, session);
    let other = world.add_edge().await;
    let path = publisher.url.split_once("/rtc/").unwrap().1;
    assert_eq!(status(&world, Method::DELETE, &world.at(other, &format!("/rtc/{path}"))).await, 200);
    let reports = world.truth.session_reports();
    assert!(reports.iter().flat_map(|report| &report.closed).any(|ended| ended.id == session), "{reports:?}");
}

#[actix_web::test]
async fn with_every_control_api_unavailable_all_edges_choose_the_same_node() {
    // Without Redis too, only an open edge admits a publisher.
    let mut world = World::of_members(3, &[("EDGE_AUTH", "open")]).await;
    let (first, home) = world.publish_new("back").await;
    let (_, taken) = world.publish_new("taken").await;
    assert_eq!(status(&world, Method::DELETE, &first.url).await, 200);
    world.truth.add_stream("fresh", Visibility::Public);
    world.truth.forward_hooks();
    world.truth.set_unavailable(true);
    world.redis.kill();
    let held = |world: &World| world.nodes.iter().map(|node| node.held().len()).collect::<Vec<_>>();
    let before = held(&world);
    let publish = async |name: &str| {
        let token = world.token(name, Role::Publish);
        world.post(&format!("/rtc/v1/whip/{name}"), &token, fixture("pub.sdp")).await
    };
    Opened::of(publish("back").await).await;
    assert_eq!(world.nodes[home].held().len(), before[home] + 1, "to its last known home");
    refused(publish("taken").await, 409, "stream-busy").await;
    assert_eq!(world.metric("keystone_edge_degraded_total{decision=\"provisional\"}").await, Some(1));
    // Nobody knows where this one is: its viewers wait here, until its publisher comes.
    Opened::of(world.watch("fresh").await).await;
    assert_eq!(world.metric("keystone_edge_degraded_total{decision=\"ring\"}").await, Some(1));
    let waiting = held(&world);
    Opened::of(publish("fresh").await).await;
    until("the edge takes it from there", || async {
        let now = held(&world);
        (0..3).any(|node| now[node] == waiting[node] + 2)
    })
    .await;
    Opened::of(world.watch("taken").await).await;
    until("viewers of a live stream follow the replica", || async { world.nodes[taken].held().len() > before[taken] })
        .await;
}

#[actix_web::test]
async fn a_control_api_that_is_there_and_cannot_decide_is_obeyed() {
    let world = World::of_members(1, &[]).await;
    world.truth.forward_hooks();
    world.truth.undecided(true);
    refused(world.whip("pub.sdp").await, 503, "dependency-unavailable").await;
    assert!(world.node().posts().is_empty(), "nothing was opened");
}

#[actix_web::test]
async fn a_revoked_play_token_ends_the_viewers_it_let_in() {
    let world = World::of_members(1, &[]).await;
    let (_, _) = world.publish_new("secret").await;
    world.truth.add_stream("secret", Visibility::Private);
    let jti = TokenId::from_bytes([5; 16]);
    let token = world.token_with("secret", Role::Play, |claims| claims.jti = jti);
    let viewer = Opened::of(world.post("/rtc/v1/whep/secret", &token, fixture("play.sdp")).await).await;
    let other = Opened::of(world.watch("secret").await).await;
    world.truth.tell(&Event::TokenRevoked { jti, expires_at: kit::clock::unix() + 600 });
    until("its URL is gone", || async { status(&world, Method::GET, &viewer.url).await == 404 }).await;
    assert_eq!(status(&world, Method::GET, &other.url).await, 204, "another token's viewer stays");
}

#[actix_web::test]
async fn a_missed_revocation_ends_viewers_once_redis_is_back() {
    let world = World::of_members(1, &[]).await;
    world.publish_new("secret").await;
    world.truth.add_stream("secret", Visibility::Private);
    let jti = TokenId::from_bytes([5; 16]);
    let token = world.token_with("secret", Role::Play, |claims| claims.jti = jti);
    let viewer = Opened::of(world.post("/rtc/v1/whep/secret", &token, fixture("play.sdp")).await).await;
    let expires = (kit::clock::unix() + 600).to_string();
    world.truth.redis(&["ZADD", keys::REVOKED, &expires, &jti.to_string()]);
    world.truth.redis(&["INCR", keys::EVENTS_NUMBER]);
    until("its URL is gone", || async { status(&world, Method::GET, &viewer.url).await == 404 }).await;
}

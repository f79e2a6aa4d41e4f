//! Media node health: which process detects a failure, how quickly, and which sessions end.
#![expect(clippy::print_stdout, reason = "the times that were measured")]

use super::{
    edge::key_of,
    helpers::{Control, until},
    media::{Node, Scene},
};
use control::event_bus::Item;
use kit::{clock, kv::Cmd};
use proto::{
    keys,
    node::{Membership, NodeState},
    session::Role,
};
use serde_json::{Value, json};
use std::time::{Duration, Instant};
use tokio::sync::broadcast;

/// The design target is 3 s. This allows for a machine that runs all tests at once.
const DETECTION_TIMEOUT: Duration = Duration::from_secs(8);

/// Waits until the control-apis have discovered each other.
async fn know_each_other(controls: &[&Control]) {
    let now_ms = clock::unix_ms;
    for control in controls {
        let node = proto::NodeId::parse("n1").unwrap();
        until("all are known", async || {
            (control.parts.ports.health.controls.order(&node, now_ms()).len() == controls.len()).then_some(())
        })
        .await;
    }
}

/// The names of the events that arrive until one is named `last`.
async fn events_until(events: &mut broadcast::Receiver<Item>, last: &str) -> Vec<Value> {
    let mut names = Vec::new();
    until(&format!("{last} is published"), async || {
        while let Ok(Item::Event(event)) = events.try_recv() {
            names.push(serde_json::to_value(&event.event).unwrap()["event"].clone());
        }
        names.contains(&json!(last)).then_some(())
    })
    .await;
    names
}

#[actix_web::test]
async fn a_killed_node_is_down_and_its_claims_are_free_soon() {
    let scene = Scene::start("public").await;
    let other = scene.test.another(&[]).await;
    let control = scene.control();
    let two = Node::second(control).await;
    know_each_other(&[control, &other]).await;
    scene.live("c1").await;
    assert_eq!(scene.play("rtmp", "v1", "").await, 0);
    scene.node.beat(control).await;
    let began = Instant::now();
    scene.node.die().await;
    scene.node.is(&other, NodeState::Down).await;
    let down = began.elapsed();
    until("its stream is free", async || scene.placement().await.is_none().then_some(())).await;
    let reserved = until("a publisher is placed elsewhere", async || {
        let answer = scene.edge.reserve(control, &scene.stream, &two, &scene.key).await;
        (answer.status == 200).then_some(answer.body)
    })
    .await;
    let placed = began.elapsed();
    println!("down after {down:?}, placed elsewhere after {placed:?}");
    assert_eq!(reserved["node"], "n2");
    assert!(placed < DETECTION_TIMEOUT, "{placed:?}");
    let open = control.get("/v1/sessions?role=play", Some(&scene.owner)).await.is(200).body;
    assert!(open["items"].as_array().unwrap().is_empty(), "{open}");
    let line = "keystone_control_node_verdicts_total{cause=\"two_refused\",to=\"down\"}";
    assert_eq!(control.metric(line).await + other.metric(line).await, 1.0, "exactly one of them decided");
    other.stop().await;
    scene.stop().await;
}

#[actix_web::test]
async fn an_edges_report_counts_at_any_control_api() {
    let scene = Scene::start("public").await;
    let other = scene.test.another(&[]).await;
    let control = scene.control();
    know_each_other(&[control, &other]).await;
    // Picks a node that this control-api does not probe, so that the report must be forwarded.
    let two = Node::second(control).await;
    let node =
        if control.parts.ports.health.controls.is_ours(&two.id(), clock::unix_ms()) { &scene.node } else { &two };
    let path = format!("/internal/v1/nodes/{}:report", node.name);
    let answered = json!({ "service": node.service(), "met": "answered" });
    scene.edge.post(control, &path, &answered).await.is(204);
    scene.edge.post(control, "/internal/v1/nodes/n9:report", &answered).await.is_problem(404, "node-not-found");
    scene.edge.post(control, &path, &json!({ "met": "gone" })).await.is_problem(400, "bad-request");
    // Repeated reports from one edge cannot make a node suspect while it responds to others.
    let lost = json!({ "service": node.service(), "met": "refused" });
    for _ in 0..20 {
        scene.edge.post(control, &path, &lost).await.is(204);
    }
    node.is(control, NodeState::Up).await;
    let began = Instant::now();
    node.die().await;
    scene.edge.post(control, &path, &lost).await.is(204);
    node.is(control, NodeState::Down).await;
    println!("down after {:?}", began.elapsed());
    assert!(began.elapsed() < DETECTION_TIMEOUT);
    other.stop().await;
    scene.stop().await;
}

#[actix_web::test]
async fn a_node_that_only_misses_probes_is_suspect_and_keeps_its_streams() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    scene.live("c1").await;
    node.unresponsive(true);
    node.is(control, NodeState::Suspect).await;
    // An edge cannot reach it either, but its hooks still arrive.
    let lost = json!({ "service": node.service(), "met": "silent" });
    let began = Instant::now();
    while began.elapsed() < Duration::from_secs(7) {
        scene.edge.post(control, "/internal/v1/nodes/n1:report", &lost).await.is(204);
        node.beat(control).await;
        assert_eq!(control.parts.ports.health.state(&node.id()), Some(NodeState::Suspect));
        tokio::time::sleep(Duration::from_millis(200)).await;
    }
    assert!(scene.placement().await.is_some());
    node.unresponsive(false);
    node.is(control, NodeState::Up).await;
    scene.stop().await;
}

#[actix_web::test]
async fn a_restarted_node_loses_its_sessions_and_rejoins() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    let mut events = control.parts.jobs.events.listen().unwrap();
    scene.live("c1").await;
    // Events pass through Redis, so the publisher's may arrive after the response to its hook.
    events_until(&mut events, "session_opened").await;
    node.restart("run2");
    // There is no heartbeat, so the probe must detect the restart.
    until("its stream is free", async || scene.placement().await.is_none().then_some(())).await;
    // The new instance needs its own dial-back, which its first heartbeat triggers.
    node.beat(control).await.is(200);
    node.has_joined(control).await;
    let names = events_until(&mut events, "node_up").await;
    assert_eq!(names.first(), Some(&json!("node_down")), "{names:?}");
    scene.stop().await;
}

#[actix_web::test]
async fn a_recovered_node_does_not_reclaim_its_streams() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    let two = Node::second(control).await;
    scene.live("c1").await;
    node.connect("v1", scene.stream.as_str(), false, 1);
    // A partition: the process keeps running with its clients.
    node.unresponsive(true);
    let lost = json!({ "service": node.service(), "met": "silent" });
    until("it is declared down", async || {
        scene.edge.post(control, "/internal/v1/nodes/n1:report", &lost).await.is(204);
        (control.parts.ports.health.state(&node.id()) == Some(NodeState::Down)).then_some(())
    })
    .await;
    until("its stream is free", async || scene.placement().await.is_none().then_some(())).await;
    let admitted = scene.edge.admit(control, &scene.stream, &two, &scene.key).await;
    assert_eq!(two.hook(control, &two.publish(&admitted, "c2")).await, 0);
    two.connect("c2", scene.stream.as_str(), true, 1);
    node.keep_kicked(true);
    node.unresponsive(false);
    node.has_kicked("c1").await;
    node.has_kicked("v1").await;
    let state = control.parts.ports.fleet.member(&node.id()).unwrap().state;
    assert_eq!(state, NodeState::Joining, "they are not gone yet");
    node.keep_kicked(false);
    node.is(control, NodeState::Up).await;
    // The reconciler may have listed a client just before it left, and then kicks it in vain.
    let mut closed = node.closed();
    closed.sort();
    assert_eq!(closed, ["c1", "v1"], "SRS crashes if a client is ended twice");
    assert_eq!(scene.placement().await.unwrap().node, two.id());
    assert!(two.kicked().is_empty());
    scene.stop().await;
}

#[actix_web::test]
async fn the_membership_survives_a_flush_with_a_higher_version() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let other = scene.test.another(&[]).await;
    know_each_other(&[control, &other]).await;
    let read = async || control.parts.ports.kv.json::<Membership>(keys::MEMBERS).await.unwrap();
    // Its prober may be the second control-api now, which dials the node back itself before it reports it as up.
    let (before, one) = until("it is up in Redis", async || {
        let before = read().await?;
        let one = before.members.iter().find(|member| member.id == scene.node.id())?.clone();
        (one.state == NodeState::Up).then_some((before, one))
    })
    .await;
    assert_eq!(one.service.as_ref(), Some(&scene.node.service()));
    assert!(!one.at.api.is_empty() && before.members.len() == 2, "{before:?}");
    control.parts.ports.kv.one(Cmd::del(keys::MEMBERS)).await.unwrap();
    let after = until("it is written again", async || read().await.filter(|m| m.members.len() == 2)).await;
    assert!(after.version > before.version);
    assert_eq!(after.members, before.members);
    for control in [control, &other] {
        until("all know it", async || {
            let known = control.parts.ports.fleet.membership();
            (known.version >= after.version && known.members == after.members).then_some(())
        })
        .await;
    }
    other.stop().await;
    scene.stop().await;
}

#[actix_web::test]
async fn a_new_control_api_adopts_the_node_states() {
    let scene = Scene::start("public").await;
    let admin = scene.control().admin("admin").await;
    let before = scene.control().parts.ports.fleet.membership();
    let other = scene.test.another(&[]).await;
    know_each_other(&[scene.control(), &other]).await;
    scene.node.beat(&other).await;
    for _ in 0..10 {
        let states: Vec<_> = other.parts.ports.fleet.membership().members.iter().map(|member| member.state).collect();
        assert!(!states.contains(&NodeState::Down) && !states.contains(&NodeState::Suspect), "{states:?}");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    assert_eq!(other.parts.ports.fleet.membership().members, before.members, "the membership is unchanged");
    assert_eq!(other.get("/v1/nodes/n1", Some(&admin)).await.is(200).body["state"], "up");
    other.stop().await;
    scene.stop().await;
}

#[actix_web::test]
async fn placement_cleanup_spares_a_publisher_in_failover() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    scene.live("c1").await;
    let current = until("the placement is written", async || scene.placement().await).await;
    // During a failover, the claim has its new epoch before Redis has the new placement.
    let previous = proto::fleet::Placement { epoch: current.epoch - 1, since_ms: 0, ..current };
    let plant = Cmd::set(&keys::placement(&scene.stream), serde_json::to_vec(&previous).unwrap(), None);
    control.parts.ports.kv.run(vec![plant, Cmd::del(&keys::lease("placements"))]).await.unwrap();
    control.parts.jobs.reconciler.compare_placements().await.unwrap();
    let session = control.get(&format!("/v1/sessions/{}", previous.session), Some(&scene.owner)).await.is(200).body;
    assert!(session["closed_at"].is_null(), "{session}");
    scene.stop().await;
}

#[actix_web::test]
async fn placement_cleanup_spares_a_publisher_whose_claim_is_in_the_journal_of_an_edge() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let scan = async || {
        control.parts.ports.kv.run(vec![Cmd::del(&keys::lease("placements"))]).await.unwrap();
        control.parts.jobs.reconciler.compare_placements().await.unwrap();
        scene.placement().await
    };
    let journaled = proto::fleet::Placement {
        stream: scene.stream.clone(),
        node: proto::NodeId::parse(scene.node.name).unwrap(),
        service: scene.node.service(),
        epoch: 1,
        session: proto::SessionId::from_bytes([1; 16]),
        protocol: proto::session::Protocol::Rtmp,
        since_ms: 0,
        edge: None,
    };
    scene.node.connect("c1", scene.stream.as_str(), true, 1);
    control.parts.ports.kv.run(kit::kv::placed::place(&journaled, Duration::from_secs(600)).into()).await.unwrap();
    assert_eq!(scan().await, Some(journaled));

    scene.node.disconnect("c1");
    until("the placement is removed", async || scan().await.is_none().then_some(())).await;
    scene.stop().await;
}

/// Moves streams off the first node as a saturated edge does, which takes longer than any fixed wait. `restarts`: the node is back at once.
async fn slow_failover(restarts: bool) {
    const STREAMS: usize = 8;
    const MOVE_DURATION: Duration = Duration::from_secs(1);
    let scene = Scene::start("public").await;
    let Scene { node, edge, owner, .. } = &scene;
    let control = scene.control();
    let mut publishers = Vec::new();
    for number in 0..STREAMS {
        let made = control.stream(owner, "public").await;
        let admitted = edge.admit(control, &made.stream.id, node, &key_of(&made)).await;
        let client = format!("c{number}");
        assert_eq!(node.hook(control, &node.publish(&admitted, &client)).await, 0);
        node.connect(&client, admitted.stream.as_str(), true, 1);
        publishers.push((admitted, client));
    }
    let two = Node::second(control).await;
    if restarts {
        node.restart("run2");
        // With this uptime, reconciliation also looks for claims of the previous instance.
        control.post(&format!("/v1/hooks/heartbeat/n1/{}", node.secret), None, node.beat_body(60)).await.is(200);
    } else {
        node.die().await;
        let refused = json!({ "service": node.service(), "met": "refused" });
        edge.post(control, "/internal/v1/nodes/n1:report", &refused).await.is(204);
        node.is(control, NodeState::Down).await;
    }
    let mut turns = tokio::time::interval(MOVE_DURATION);
    for (admitted, client) in publishers {
        turns.tick().await;
        let session = control.get(&format!("/v1/sessions/{}", admitted.session), Some(owner)).await.is(200).body;
        assert_eq!(session["reason"], Value::Null, "{client} was disconnected");
        let client = format!("{client}moved");
        let moved = edge.ticket(control, &admitted.stream, admitted.session, &two, admitted.epoch + 1, Role::Publish);
        assert_eq!(two.hook(control, &two.publish(&moved, &client)).await, 0, "{client} cannot move");
        two.connect(&client, admitted.stream.as_str(), true, 1);
    }
    scene.stop().await;
}

#[actix_web::test]
async fn a_dead_nodes_streams_keep_their_claims_while_others_move() {
    slow_failover(false).await;
}

#[actix_web::test]
async fn a_restarted_nodes_streams_keep_their_claims_while_others_move() {
    slow_failover(true).await;
}

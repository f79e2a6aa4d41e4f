//! Which node a reservation gets.

use super::{
    edge::{key_of, new_session},
    helpers::until,
    media::{Node, Scene},
};
use proto::node::{Member, Membership, NodeAddresses, NodeLimits, NodeState};
use serde_json::{Value, json};

/// Higher than any version that a control-api writes itself.
pub(crate) const LATER: u64 = 1 << 60;

/// A node's membership entry.
pub(crate) fn member(node: &Node, state: NodeState) -> Member {
    Member {
        id: node.id(),
        service: Some(node.service()),
        state,
        draining: false,
        evicts: false,
        weight: 1,
        zone: None,
        region: None,
        at: NodeAddresses::default(),
        public: Vec::new(),
        limits: NodeLimits::default(),
    }
}

/// Reserves a new stream, proposing these nodes. Returns the assigned node, or the problem's detail.
async fn reserved(scene: &Scene, proposed: &[&Node]) -> Result<String, String> {
    let made = scene.control().stream(&scene.owner, "public").await;
    let mut body = scene.edge.reservation(&made.stream.id, new_session(), proposed[0], &key_of(&made), false);
    body["nodes"] = proposed.iter().map(|node| json!({ "node": node.name, "service": node.service() })).collect();
    let answer = scene.edge.post(scene.control(), "/internal/v1/claims", &body).await;
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    if answer.status == 200 { Ok(text(&answer.body["node"])) } else { Err(text(&answer.body["detail"])) }
}

#[actix_web::test]
async fn the_edges_proposal_is_used_if_eligible_and_otherwise_our_own_order() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let two = Node::second(control).await;
    let held = control.parts.ports.health.hold().await;
    let learn = |n, members| control.parts.ports.fleet.learn(Membership { version: LATER + n, members });
    let one = &scene.node;
    let up = NodeState::Up;
    learn(1, vec![member(one, up), member(&two, up)]);
    assert_eq!(reserved(&scene, &[&two, one]).await.as_deref(), Ok("n2"));
    learn(2, vec![member(one, up), Member { draining: true, ..member(&two, up) }]);
    assert_eq!(reserved(&scene, &[&two, one]).await.as_deref(), Ok("n1"), "n2 drains");
    assert_eq!(reserved(&scene, &[&two]).await.as_deref(), Ok("n1"), "not proposed, and the only one");
    let full = NodeLimits { streams: Some(2), ..NodeLimits::default() };
    learn(3, vec![Member { limits: full, ..member(one, up) }, member(&two, NodeState::Down)]);
    let why = reserved(&scene, &[one, &two]).await.unwrap_err();
    assert!(why.contains("n1 is full: 2 of 2 streams") && why.contains("n2 is down"), "{why}");
    learn(4, vec![member(one, NodeState::Joining), member(&two, NodeState::Suspect)]);
    assert_eq!(reserved(&scene, &[one, &two]).await.as_deref(), Ok("n2"), "suspect, and none is up");
    let other = proto::ServiceId::parse("run9").unwrap();
    learn(5, vec![Member { service: Some(other), ..member(one, up) }, member(&two, NodeState::Down)]);
    assert_eq!(reserved(&scene, &[one]).await.as_deref(), Ok("n1"), "with the instance that the cluster knows");
    drop(held);
    scene.stop().await;
}

#[actix_web::test]
async fn a_node_over_its_bound_is_skipped() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let two = Node::second(control).await;
    let mut got = Vec::new();
    for _ in 0..8 {
        got.push(reserved(&scene, &[&scene.node, &two]).await.unwrap());
    }
    // ⌈1.25 × 8 ÷ 2⌉ = 5.
    let first = got.iter().filter(|node| *node == "n1").count();
    assert_eq!((first, got.len() - first), (5, 3), "{got:?}");
    scene.stop().await;
}

#[actix_web::test]
async fn a_node_whose_heartbeats_show_it_full_is_skipped() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let one = &scene.node;
    let two = Node::second(control).await;
    let up = NodeState::Up;
    let held = control.parts.ports.health.hold().await;
    let learn = |n, members| control.parts.ports.fleet.learn(Membership { version: LATER + n, members });
    let limits = NodeLimits { clients: Some(50), bandwidth_kbps: Some(8_000), ..NodeLimits::default() };
    learn(1, vec![Member { limits, ..member(one, up) }, member(&two, up)]);
    let path = format!("/v1/hooks/heartbeat/{}/{}", one.name, one.secret);
    let beat = async |clients: u64, bytes: u64| {
        let mut body = one.beat_body(5);
        let system = json!({ "conn_srs": clients, "srs_recv_bytes": bytes / 4, "srs_send_bytes": bytes - bytes / 4 });
        body["summaries"]["data"]["system"] = system;
        control.post(&path, None, body).await.is(200);
    };
    let nodes = [one, &two];
    beat(49, 0).await;
    assert_eq!(reserved(&scene, &nodes).await.as_deref(), Ok("n1"));
    beat(50, 0).await;
    assert_eq!(reserved(&scene, &nodes).await.as_deref(), Ok("n2"), "its limit is 50 clients");
    beat(49, 0).await;
    assert_eq!(reserved(&scene, &nodes).await.as_deref(), Ok("n1"));
    // Each heartbeat adds far more bytes than 8 Mbit/s would.
    let mut bytes = 0;
    until("the heartbeats exceed the bandwidth limit", async || {
        bytes += 1 << 33;
        beat(1, bytes).await;
        control.parts.ports.nodes.info(&one.id()).filter(|info| info.bandwidth_kbps > 8_000)
    })
    .await;
    assert_eq!(reserved(&scene, &nodes).await.as_deref(), Ok("n2"));
    learn(2, vec![Member { limits, ..member(one, up) }, member(&two, NodeState::Down)]);
    let why = reserved(&scene, &nodes).await.unwrap_err();
    assert!(why.contains("n1 is full: ") && why.contains("of 8000 kbit/s") && why.contains("n2 is down"), "{why}");
    drop(held);
    scene.stop().await;
}

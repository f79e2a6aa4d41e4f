//! Reserving, taking over and releasing claims.

use super::{
    claims_placing::{LATER, member},
    edge::{key_of, new_session},
    helpers::until,
    media::{Node, Scene},
};
use futures_util::future::join_all;
use proto::{
    StreamId,
    internal::{Credential, UNKNOWN_EPOCH},
    node::{Membership, NodeState},
};
use serde_json::json;

#[actix_web::test]
async fn one_of_fifty_concurrent_reservations_on_two_control_apis_wins() {
    let scene = Scene::start("public").await;
    let other = scene.test.another(&[]).await;
    scene.node.beat(&other).await;
    let controls = [scene.control(), &other];
    let asks = (0..50).map(|n| scene.edge.reserve(controls[n % 2], &scene.stream, &scene.node, &scene.key));
    let answers = join_all(asks).await;
    let won: Vec<_> = answers.iter().filter(|answer| answer.status == 200).collect();
    assert_eq!(won.len(), 1, "{answers:?}");
    assert_eq!(won[0].body["epoch"], 1);
    for lost in answers.iter().filter(|answer| answer.status != 200) {
        lost.is_problem(409, "stream-busy");
        assert!(lost.header("retry-after").is_some());
    }
    other.stop().await;
    scene.stop().await;
}

#[actix_web::test]
async fn a_released_or_expired_reservation_frees_the_stream() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let edge = &scene.edge;
    let first = edge.admit(control, &scene.stream, &scene.node, &scene.key).await;
    let give_up = |epoch: u64| json!({ "stream": scene.stream, "session": first.session, "epoch": epoch });
    edge.post(control, "/internal/v1/claims:release", &give_up(first.epoch + 1)).await.is(204);
    edge.reserve(control, &scene.stream, &scene.node, &scene.key).await.is_problem(409, "stream-busy");
    edge.post(control, "/internal/v1/claims:release", &give_up(first.epoch)).await.is(204);
    edge.post(control, "/internal/v1/claims:release", &give_up(first.epoch)).await.is(204);
    assert_eq!(scene.node.hook(control, &scene.node.publish(&first, "c1")).await, 409, "it was released");
    let second = edge.admit(control, &scene.stream, &scene.node, &scene.key).await;
    assert_eq!(second.epoch, 2);
    scene.test.database.run("UPDATE claims SET reserved_until = now() - interval '1 second'").await;
    let third = edge.admit(control, &scene.stream, &scene.node, &scene.key).await;
    assert_eq!(third.epoch, 3);
    scene.stop().await;
}

#[actix_web::test]
async fn a_release_without_an_epoch_frees_only_its_own_unconfirmed_reservation() {
    let scene = Scene::start("public").await;
    let release = async |session| {
        let body = json!({ "stream": scene.stream, "session": session, "epoch": UNKNOWN_EPOCH });
        scene.edge.post(scene.control(), "/internal/v1/claims:release", &body).await.is(204);
    };
    let reserve = async || scene.edge.reserve(scene.control(), &scene.stream, &scene.node, &scene.key).await;
    let first = scene.edge.admit(scene.control(), &scene.stream, &scene.node, &scene.key).await;
    release(new_session()).await;
    reserve().await.is_problem(409, "stream-busy");
    release(first.session).await;
    let second = scene.edge.admit(scene.control(), &scene.stream, &scene.node, &scene.key).await;
    scene.node.connect("c1", scene.stream.as_str(), true, 1);
    assert_eq!(scene.node.hook(scene.control(), &scene.node.publish(&second, "c1")).await, 0);
    release(second.session).await;
    reserve().await.is_problem(409, "stream-busy");
    scene.stop().await;
}

#[actix_web::test]
async fn a_leftover_publisher_is_kicked_before_its_reservation_is_released() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let edge = &scene.edge;
    let node = &scene.node;
    let first = edge.admit(control, &scene.stream, node, &scene.key).await;
    node.connect("old", "other", true, 0);
    let refused = |epoch: u64| {
        let by = (node.id(), node.service());
        json!({ "stream": scene.stream, "session": first.session, "epoch": epoch, "refused_by": by })
    };
    node.connect_for(60.0, "before", scene.stream.as_str(), true, 1);
    edge.post(control, "/internal/v1/claims:release", &refused(first.epoch + 1)).await.is(204);
    node.connect_for(0.1, "kept", scene.stream.as_str(), true, 0);
    edge.post(control, "/internal/v1/claims:release", &refused(first.epoch + 1)).await.is(204);
    assert_eq!(node.kicked(), [""; 0], "the reservation belongs to another session");
    edge.post(control, "/internal/v1/claims:release", &refused(first.epoch)).await.is(204);
    assert_eq!(node.kicked(), ["kept"]);
    scene.stop().await;
}

#[actix_web::test]
async fn an_old_leftover_that_never_sent_anything_is_kicked_when_it_blocks_a_publisher() {
    let scene = Scene::start("public").await;
    scene.node.connect_for(8.0, "mute", scene.stream.as_str(), true, 0);
    let blocked = scene.edge.admit(scene.control(), &scene.stream, &scene.node, &scene.key).await;
    let by = (scene.node.id(), scene.node.service());
    let body = json!({ "stream": scene.stream, "session": blocked.session, "epoch": blocked.epoch, "refused_by": by });
    scene.edge.post(scene.control(), "/internal/v1/claims:release", &body).await.is(204);
    assert_eq!(scene.node.kicked(), ["mute"]);
    scene.stop().await;
}

#[actix_web::test]
async fn a_reservation_waits_until_the_node_has_released_the_previous_publisher() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let edge = &scene.edge;
    let node = &scene.node;
    let first = edge.admit(control, &scene.stream, node, &scene.key).await;
    node.connect("c1", scene.stream.as_str(), true, 1);
    assert_eq!(node.hook(control, &node.publish(&first, "c1")).await, 0);
    node.keep_kicked(true);
    let ended = json!({ "edge": edge.id(), "opened": [], "alive": [], "closed": [{ "id": first.session, "reason": "client_left" }] });
    edge.post(control, "/internal/v1/sessions", &ended).await.is(200);
    until("it is kicked", async || node.kicked().contains(&"c1".to_owned()).then_some(())).await;
    let mut next = Box::pin(edge.reserve(control, &scene.stream, node, &scene.key));
    let early = tokio::time::timeout(std::time::Duration::from_millis(200), next.as_mut()).await;
    assert!(early.is_err(), "the next publisher would crash SRS: {early:?}");
    node.keep_kicked(false);
    next.await.is(200);
    scene.stop().await;
}

#[actix_web::test]
async fn the_job_frees_expired_reservations() {
    let scene = Scene::start("public").await;
    scene.edge.admit(scene.control(), &scene.stream, &scene.node, &scene.key).await;
    scene.test.database.run("UPDATE claims SET reserved_until = now()").await;
    let expired = "keystone_control_claims_total{outcome=\"expired\"}";
    until("it is freed", async || (scene.control().metric(expired).await >= 1.0).then_some(())).await;
    scene.stop().await;
}

#[actix_web::test]
async fn a_repeated_reservation_is_idempotent() {
    let scene = Scene::start("public").await;
    let body = scene.edge.reservation(&scene.stream, new_session(), &scene.node, &scene.key, false);
    for _ in 0..2 {
        let answer = scene.edge.post(scene.control(), "/internal/v1/claims", &body).await.is(200);
        assert_eq!(answer.body["epoch"], 1);
    }
    scene.stop().await;
}

/// An edge retries at a second control-api if the first is slow.
#[actix_web::test]
async fn concurrent_duplicates_of_a_publish_hook_are_both_accepted() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    let admitted = scene.edge.admit(control, &scene.stream, node, &scene.key).await;
    let hook = node.publish(&admitted, "c1");
    // Both statements have begun before either is done.
    let mut holder = scene.test.database.client().await;
    let held = holder.transaction().await.unwrap();
    held.query_typed("SELECT 1 FROM claims FOR UPDATE", &[]).await.unwrap();
    let release = async {
        scene.test.database.lock_waits(2).await;
        held.commit().await.unwrap();
    };
    let answers = futures_util::join!(node.hook(control, &hook), node.hook(control, &hook), release);
    assert_eq!(answers, (0, 0, ()));
    scene.stop().await;
}

#[actix_web::test]
async fn a_takeover_ends_the_old_publisher_first() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    let old = scene.live("c1").await;
    scene.edge.reserve(control, &scene.stream, node, &scene.key).await.is_problem(409, "stream-busy");
    let new = scene.edge.admit_with(control, &scene.stream, node, &scene.key, true).await;
    assert_eq!(node.kicked(), ["c1"], "kicked before the new publisher is admitted");
    assert_eq!(new.epoch, 2);
    let ended = control.get(&format!("/v1/sessions/{}", old.session), Some(&scene.owner)).await.is(200).body;
    assert_eq!(ended["reason"], "taken_over");
    assert_eq!(scene.placement().await, None);
    assert_eq!(
        node.hook(control, &node.unpublish(&scene.stream, "c1")).await,
        0,
        "SRS reports the kicked publisher's end"
    );
    assert_eq!(node.hook(control, &node.publish(&new, "c2")).await, 0);
    assert_eq!(node.hook(control, &node.publish(&old, "c1")).await, 409);
    let broadcasts = control.get(&scene.path("/broadcasts"), Some(&scene.owner)).await.is(200).body;
    assert_eq!(broadcasts["items"][1]["reason"], "taken_over");
    scene.stop().await;
}

#[actix_web::test]
async fn a_reconnecting_publisher_replaces_its_own_session_at_once() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    let edge = &scene.edge;
    let old = scene.live("c1").await;
    // The web UI uses a new token each time.
    let token = Credential::Token { jti: proto::TokenId::from_bytes([1; 16]) };
    let naming = |session| {
        let mut body = edge.reservation(&scene.stream, new_session(), node, &token, false);
        body["replaces"] = json!(session);
        body
    };
    edge.post(control, "/internal/v1/claims", &naming(new_session())).await.is_problem(409, "stream-busy");
    assert!(node.kicked().is_empty());
    let got = edge.post(control, "/internal/v1/claims", &naming(old.session)).await.is(200).body;
    assert_eq!((&got["epoch"], node.kicked()), (&json!(2), vec!["c1".to_owned()]));
    edge.post(control, "/internal/v1/claims", &naming(old.session)).await.is_problem(409, "stream-busy");
    let ended = control.get(&format!("/v1/sessions/{}", old.session), Some(&scene.owner)).await.is(200).body;
    scene.expire_window().await;
    let broadcasts = control.get(&scene.path("/broadcasts"), Some(&scene.owner)).await.is(200).body;
    let reasons = (&ended["reason"], &broadcasts["items"][0]["reason"]);
    assert_eq!(reasons, (&json!("client_left"), &json!("connection_lost")), "a reconnect is not a takeover");
    scene.stop().await;
}

#[actix_web::test]
async fn in_open_mode_there_is_no_takeover() {
    let scene = Scene::start("public").await;
    let open = Credential::Open;
    let admitted = scene.edge.admit(scene.control(), &scene.stream, &scene.node, &open).await;
    assert_eq!(scene.node.hook(scene.control(), &scene.node.publish(&admitted, "c1")).await, 0);
    scene.node.connect("c1", scene.stream.as_str(), true, 1);
    let body = scene.edge.reservation(&scene.stream, new_session(), &scene.node, &open, true);
    scene.edge.post(scene.control(), "/internal/v1/claims", &body).await.is_problem(409, "stream-busy");
    scene.stop().await;
}

#[actix_web::test]
async fn the_same_key_replaces_only_a_lost_or_silent_publisher() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    let edge = &scene.edge;
    scene.live("c1").await;
    edge.reserve(control, &scene.stream, node, &scene.key).await.is_problem(409, "stream-busy");
    // Simulates a sample taken 7 s ago.
    let then = kit::clock::unix_ms() - 7_000;
    let watch = kit::kv::Cmd::hset(&proto::keys::node_watch(&node.id()), "run1/c1", format!("1 {then}"));
    control.parts.ports.kv.one(watch.clone()).await.unwrap();
    let token = Credential::Token { jti: proto::TokenId::from_bytes([1; 16]) };
    edge.reserve(control, &scene.stream, node, &token).await.is_problem(409, "stream-busy");
    node.connect("c1", scene.stream.as_str(), true, 2);
    edge.reserve(control, &scene.stream, node, &scene.key).await.is_problem(409, "stream-busy");
    node.connect("c1", scene.stream.as_str(), true, 1);
    control.parts.ports.kv.one(watch).await.unwrap();
    let second = edge.admit(control, &scene.stream, node, &scene.key).await;
    assert_eq!(second.epoch, 2);
    node.has_kicked("c1").await;
    assert_eq!(node.hook(control, &node.publish(&second, "c2")).await, 0);
    // The node's API does not list c2, so it counts as gone.
    assert_eq!(edge.admit(control, &scene.stream, node, &scene.key).await.epoch, 3);
    scene.stop().await;
}

#[actix_web::test]
async fn a_dead_node_does_not_block_the_next_publisher() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    scene.live("c1").await;
    let two = Node::second(control).await;
    scene.node.die().await;
    assert_eq!(scene.edge.admit(control, &scene.stream, &two, &scene.key).await.epoch, 2);
    scene.stop().await;
}

#[actix_web::test]
async fn a_failed_reservation_gives_its_reason() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let edge = &scene.edge;
    let stranger = Node::quiet("n9", "x");
    let held = control.parts.ports.health.hold().await;
    control.parts.ports.fleet.learn(Membership { version: LATER, members: vec![member(&scene.node, NodeState::Down)] });
    let answer = edge.reserve(control, &scene.stream, &stranger, &scene.key).await;
    answer.is_problem(503, "node-unavailable");
    assert!(answer.body["detail"].as_str().unwrap().contains("n1 is down, n9 is not enrolled"), "{answer:?}");
    control
        .parts
        .ports
        .fleet
        .learn(Membership { version: LATER + 1, members: vec![member(&scene.node, NodeState::Up)] });
    let nowhere = StreamId::parse("nowhere").unwrap();
    edge.reserve(control, &nowhere, &scene.node, &scene.key).await.is_problem(404, "stream-not-found");
    let body = json!({ "stream": scene.stream });
    edge.post(control, "/internal/v1/claims", &body).await.is_problem(400, "bad-request");
    control.post("/internal/v1/claims", None, body.clone()).await.is_problem(401, "unauthenticated");
    control.post("/internal/v1/claims", Some(&scene.owner), body).await.is_problem(401, "unauthenticated");
    drop(held);
    scene.stop().await;
}

#[actix_web::test]
async fn deleting_a_stream_ends_its_publisher_and_prevents_claims() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    scene.live("c1").await;
    assert_eq!(scene.play("rtmp", "v1", "").await, 0);
    node.connect("v1", scene.stream.as_str(), false, 0);
    control.delete(&scene.path(""), Some(&scene.owner)).await.is(204);
    node.has_kicked("c1").await;
    node.has_kicked("v1").await;
    assert_eq!(scene.placement().await, None);
    scene.edge.reserve(control, &scene.stream, node, &scene.key).await.is_problem(404, "stream-not-found");
    let path = format!("/internal/v1/route/{}", scene.stream);
    scene.edge.get(control, &path).await.is_problem(404, "stream-not-found");
    scene.stop().await;
}

#[actix_web::test]
async fn edges_ask_for_keys_streams_routes_and_sessions() {
    let scene = Scene::start("unlisted").await;
    let control = scene.control();
    let edge = &scene.edge;
    let Credential::StreamKey { hash } = key_of(&scene.made) else { unreachable!() };
    let found = edge.post(control, "/internal/v1/keys:verify", &json!({ "hash": hash })).await.is(200);
    assert_eq!(found.body["stream"], json!(scene.stream));
    for bad in ["0".repeat(64), "x".to_owned(), hash.to_uppercase()] {
        edge.post(control, "/internal/v1/keys:verify", &json!({ "hash": bad })).await.is_problem(404, "key-not-found");
    }
    let stream = edge.get(control, &format!("/internal/v1/streams/{}", scene.stream)).await.is(200).body;
    assert_eq!((&stream["visibility"], &stream["owner"]), (&json!("unlisted"), &json!(scene.made.stream.owner)));
    edge.get(control, "/internal/v1/streams/a.b").await.is_problem(404, "stream-not-found");
    let admitted = scene.live("c1").await;
    let session = edge.get(control, &format!("/internal/v1/sessions/{}", admitted.session)).await.is(200).body;
    assert_eq!(session["client_id"], "c1");
    edge.get(control, &format!("/internal/v1/sessions/{}", new_session())).await.is_problem(404, "session-not-found");
    // As after a takeover by a control-api that cannot reach Redis.
    let successor = new_session().uuid();
    scene.test.database.run(&format!("UPDATE claims SET epoch = epoch + 1, session_id = '{successor}'")).await;
    edge.get(control, &format!("/internal/v1/sessions/{}", admitted.session))
        .await
        .is_problem(404, "session-not-found");
    scene.stop().await;
}

#[actix_web::test]
async fn an_open_edge_creates_unknown_streams_if_an_owner_is_configured() {
    let scene = Scene::start("public").await;
    let nobody_made: StreamId = StreamId::parse("livestream").unwrap();
    let refused = scene.edge.reserve(scene.control(), &nobody_made, &scene.node, &Credential::Open).await;
    refused.is_problem(404, "stream-not-found");
    let owned = scene.test.another(&[("OPEN_STREAMS_OWNER", "Channel@Example.org")]).await;
    let owner = owned.user("channel").await;
    scene.node.beat(&owned).await;
    let keyed = scene.edge.reserve(&owned, &nobody_made, &scene.node, &scene.key).await;
    keyed.is_problem(404, "stream-not-found");
    let open = scene.edge.reserve(&owned, &nobody_made, &scene.node, &Credential::Open).await;
    assert_eq!(open.status, 200, "{open:?}");
    let made = owned.get("/v1/streams/livestream", Some(&owner)).await;
    assert_eq!(made.is(200).body["visibility"], "public");
    owned.stop().await;
    scene.stop().await;
}

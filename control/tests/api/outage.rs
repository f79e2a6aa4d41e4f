//! Publishers during a PostgreSQL outage, with and without Redis, and the journal's replay afterwards.

use super::{
    edge::{key_of, new_session},
    helpers::until,
    media::{Node, Scene},
};
use cluster::{claims::ports::Leases as _, hooks::ports::HookPorts as _};
use kit::kv::Cmd;
use proto::{SessionId, event::Event, keys, node::NodeState, session::Role};
use serde_json::{Value, json};

/// The claim of the scene's stream: state, epoch, client.
async fn claim(scene: &Scene) -> Option<(String, i64, Option<String>)> {
    let client = scene.control().parts.ports.pg.get().await.ok()?;
    let sql = format!("SELECT state, epoch, client_id FROM claims WHERE stream_id = '{}'", scene.stream);
    let row = client.query_typed(&sql, &[]).await.ok()?.pop()?;
    Some((row.get(0), row.get(1), row.get(2)))
}

async fn count(scene: &Scene, sql: &str) -> i64 {
    let client = scene.control().parts.ports.pg.get().await.unwrap();
    client.query_typed(sql, &[]).await.unwrap()[0].get(0)
}

fn entry(node: &Node, hook: &Value, at_ms: u64) -> Value {
    json!({ "node": node.name, "body": hook.to_string(), "at_ms": at_ms })
}

#[actix_web::test]
async fn without_postgres_a_stream_stays_at_its_home_and_is_persisted_later() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    let two = Node::second(control).await;
    let first = scene.live("c1").await;
    assert_eq!(node.hook(control, &node.unpublish(&scene.stream, "c1")).await, 0);
    scene.test.database.close().await;
    let body = json!([{ "node": "n2", "service": two.service() }, { "node": "n1", "service": node.service() }]);
    let session = new_session();
    let mut ask = scene.edge.reservation(&scene.stream, session, &two, &scene.key, false);
    ask["nodes"] = body;
    let got = scene.edge.post(control, "/internal/v1/claims", &ask).await.is(200).body;
    assert_eq!((&got["node"], got["epoch"].as_u64()), (&json!("n1"), Some(first.epoch + 1)), "its last home");
    scene.edge.reserve(control, &scene.stream, node, &scene.key).await.is_problem(409, "stream-busy");
    let admitted = scene.edge.ticket(control, &scene.stream, session, node, first.epoch + 1, Role::Publish);
    assert_eq!(node.hook(control, &node.publish(&admitted, "c2")).await, 0);
    node.connect("c2", scene.stream.as_str(), true, 1);
    assert_eq!(node.hook(control, &node.publish(&admitted, "c2")).await, 0, "the same hook again");
    assert_eq!(node.hook(control, &node.publish(&admitted, "c3")).await, 403, "a replayed ticket");
    assert_eq!(scene.placement().await.unwrap().session, session);
    assert_eq!(scene.play("rtmp", "v1", "").await, 0, "viewers are still admitted");
    control.get(&scene.path(""), None).await.is_problem(503, "dependency-unavailable");
    scene.test.database.open().await;
    let written = until("the claim is persisted", async || {
        claim(&scene).await.filter(|(state, _, client)| state == "live" && client.as_deref() == Some("c2"))
    })
    .await;
    assert!(written.1 > i64::try_from(first.epoch).unwrap(), "{written:?}");
    let sql = format!("SELECT count(*) FROM broadcasts WHERE stream_id = '{}' AND ended_at IS NULL", scene.stream);
    assert_eq!(count(&scene, &sql).await, 1);
    assert!(!node.kicked().contains(&"c2".to_owned()));
    assert_eq!(node.hook(control, &node.unpublish(&scene.stream, "c2")).await, 0);
    assert_eq!(scene.placement().await, None);
    scene.stop().await;
}

#[actix_web::test]
async fn without_postgres_a_key_publishes_only_at_home_and_its_end_is_journaled() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    let two = Node::second(control).await;
    let param = format!("?token={}", scene.made.stream_key);
    let publish = |node: &Node, client: &str| node.body("on_publish", "rtmp", client, scene.stream.as_str(), &param);
    assert_eq!(node.hook(control, &publish(node, "c1")).await, 0);
    assert_eq!(node.hook(control, &node.unpublish(&scene.stream, "c1")).await, 0);
    scene.test.database.close().await;
    assert_eq!(two.hook(control, &publish(&two, "d1")).await, 409, "not its home");
    assert_eq!(node.hook(control, &publish(node, "c2")).await, 0);
    assert_eq!(node.hook(control, &publish(node, "c3")).await, 409, "one publisher");
    assert_eq!(node.hook(control, &node.unpublish(&scene.stream, "c2")).await, 0);
    assert_eq!(scene.placement().await, None);
    scene.test.database.open().await;
    let sql = format!("SELECT count(*) FROM broadcasts WHERE stream_id = '{}' AND ended_at IS NOT NULL", scene.stream);
    until("both broadcasts are in the history", async || {
        (claim(&scene).await?.0 == "free" && count(&scene, &sql).await == 2).then_some(())
    })
    .await;
    scene.stop().await;
}

#[actix_web::test]
async fn a_publisher_admitted_without_postgres_ends_when_its_key_is_revoked() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    scene.test.database.close().await;
    // Reserved at a control-api that is gone: this one learns of the publisher by its ticket alone.
    let of = (1, Role::Publish, kit::clock::unix() + 30);
    let admitted = scene.edge.ticket_by(control, &scene.stream, new_session(), node, of, Some(scene.key.clone()));
    assert_eq!(node.hook(control, &node.publish(&admitted, "c1")).await, 0);
    node.connect("c1", scene.stream.as_str(), true, 1);
    scene.test.database.open().await;
    until("the claim is persisted", async || claim(&scene).await.filter(|(state, ..)| state == "live")).await;
    control.post(&scene.path(":rotate-key"), Some(&scene.owner), json!({})).await.is(200);
    node.has_kicked("c1").await;
    scene.stop().await;
}

#[actix_web::test]
async fn a_publisher_whose_key_was_revoked_before_replay_is_kicked() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    control.post(&scene.path(":rotate-key"), Some(&scene.owner), json!({})).await.is(200);
    let of = (1, Role::Publish, kit::clock::unix() + 30);
    let admitted = scene.edge.ticket_by(control, &scene.stream, new_session(), node, of, Some(scene.key.clone()));
    node.connect("c1", scene.stream.as_str(), true, 1);
    let entries = json!({ "entries": [entry(node, &node.publish(&admitted, "c1"), kit::clock::unix_ms())] });
    scene.edge.post(control, "/internal/v1/journal", &entries).await.is(204);
    node.has_kicked("c1").await;
    assert!(claim(&scene).await.is_none_or(|(state, ..)| state == "free"));
    scene.stop().await;
}

#[actix_web::test]
async fn a_disabled_accounts_publisher_is_kicked_when_postgres_recovers() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    let param = format!("?token={}", scene.made.stream_key);
    let publish = |client: &str| node.body("on_publish", "rtmp", client, scene.stream.as_str(), &param);
    assert_eq!(node.hook(control, &publish("c1")).await, 0);
    assert_eq!(node.hook(control, &node.unpublish(&scene.stream, "c1")).await, 0);
    scene.test.database.run("UPDATE users SET disabled_at = now()").await;
    assert_eq!(node.hook(control, &publish("c2")).await, 404, "rejected while Postgres is available");
    scene.test.database.close().await;
    assert_eq!(node.hook(control, &publish("c3")).await, 0, "from memory");
    node.connect("c3", scene.stream.as_str(), true, 1);
    scene.test.database.open().await;
    node.has_kicked("c3").await;
    assert_eq!(claim(&scene).await.unwrap().0, "free");
    scene.stop().await;
}

#[actix_web::test]
async fn the_older_of_two_publishers_wins_after_an_outage_of_both_stores() {
    let mut scene = Scene::start("public").await;
    let other = scene.test.another(&[]).await;
    scene.node.beat(&other).await;
    scene.test.database.close().await;
    scene.test.redis.kill();
    let control = scene.control();
    let node = &scene.node;
    until("the Redis outage is detected", async || (!control.parts.ports.kv.connected()).then_some(())).await;
    let older = scene.edge.admit(control, &scene.stream, node, &scene.key).await;
    assert_eq!(node.hook(control, &node.publish(&older, "old")).await, 0);
    let taken_ms = kit::clock::unix_ms();
    until("a later millisecond", async || (kit::clock::unix_ms() > taken_ms).then_some(())).await;
    let younger = scene.edge.admit(&other, &scene.stream, node, &scene.key).await;
    assert_eq!(node.hook(&other, &node.publish(&younger, "new")).await, 0, "it cannot know of the other publisher");
    for client in ["old", "new"] {
        node.connect(client, scene.stream.as_str(), true, 1);
    }
    scene.test.redis.revive();
    scene.test.database.open().await;
    until("Postgres responds", async || scene.control().parts.ports.pg.ping().await.ok()).await;
    let back = std::time::Instant::now();
    scene.node.has_kicked("new").await;
    assert!(back.elapsed() < std::time::Duration::from_secs(5), "{:?}", back.elapsed());
    let held = until("the older publisher holds the claim", async || {
        claim(&scene).await.filter(|(state, _, client)| state == "live" && client.as_deref() == Some("old"))
    })
    .await;
    assert!(held.1 >= 1);
    assert!(!scene.node.kicked().contains(&"old".to_owned()));
    other.stop().await;
    scene.stop().await;
}

/// All control-apis replay their own journals at the same time when PostgreSQL recovers.
#[actix_web::test]
async fn the_older_publisher_wins_when_both_are_replayed_concurrently() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    scene.live("before").await;
    assert_eq!(node.hook(control, &node.unpublish(&scene.stream, "before")).await, 0);
    let now_ms = kit::clock::unix_ms();
    let journal = |client: &str, at_ms| {
        let of = (2, Role::Publish, kit::clock::unix() + 30);
        let admitted = scene.edge.ticket_by(control, &scene.stream, new_session(), node, of, Some(scene.key.clone()));
        node.connect(client, scene.stream.as_str(), true, 1);
        json!({ "entries": [entry(node, &node.publish(&admitted, client), at_ms)] })
    };
    let younger = journal("new", now_ms);
    let older = journal("old", now_ms - 1_000);
    // Both statements start before either finishes, and the newer publisher gets the claim first.
    let mut holder = scene.test.database.client().await;
    let held = holder.transaction().await.unwrap();
    held.query_typed("SELECT 1 FROM claims FOR UPDATE", &[]).await.unwrap();
    let younger = scene.edge.post(control, "/internal/v1/journal", &younger);
    let older = async {
        scene.test.database.lock_waits(1).await;
        scene.edge.post(control, "/internal/v1/journal", &older).await
    };
    let release = async {
        scene.test.database.lock_waits(2).await;
        held.commit().await.unwrap();
    };
    let (younger, older, ()) = futures_util::join!(younger, older, release);
    younger.is(204);
    older.is(204);
    node.has_kicked("new").await;
    assert_eq!(claim(&scene).await.unwrap().2.as_deref(), Some("old"));
    assert!(!node.kicked().contains(&"old".to_owned()));
    scene.stop().await;
}

/// The journal entry of a publisher that `node` has accepted.
fn published(scene: &Scene, node: &Node, session: SessionId, epoch: u64, client: &str, at_ms: u64) -> Value {
    let terms = (epoch, Role::Publish, kit::clock::unix() + 30);
    let admitted = scene.edge.ticket_by(scene.control(), &scene.stream, session, node, terms, Some(scene.key.clone()));
    entry(node, &node.publish(&admitted, client), at_ms)
}

#[actix_web::test]
async fn an_older_publisher_that_has_left_evicts_nobody() {
    let scene = Scene::start("public").await;
    scene.live("new").await;
    let older = published(&scene, &scene.node, new_session(), 1, "old", kit::clock::unix_ms() - 10_000);
    scene.edge.post(scene.control(), "/internal/v1/journal", &json!({ "entries": [older] })).await.is(204);
    assert_eq!(claim(&scene).await, Some(("live".to_owned(), 1, Some("new".to_owned()))));
    assert_eq!(scene.node.kicked(), [""; 0]);
    scene.stop().await;
}

/// The node may return between the probe and the replay, after which its recovery finds nothing to disconnect.
#[actix_web::test]
async fn a_replay_queues_the_kick_of_a_holder_whose_node_is_down() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let second = Node::second(control).await;
    let ports = &control.parts.ports;
    scene.live("old").await;
    // The pending journal keeps the monitor from ending the node's claims.
    assert!(ports.lease("journal", std::time::Duration::from_secs(60)).await);
    let successor = published(&scene, &second, new_session(), 2, "new", kit::clock::unix_ms());
    ports.append_hook(successor.to_string().as_bytes()).await.unwrap();
    second.connect("new", scene.stream.as_str(), true, 1);
    scene.node.die().await;
    let lost = json!({ "service": scene.node.service(), "met": "refused" });
    scene.edge.post(control, "/internal/v1/nodes/n1:report", &lost).await.is(204);
    scene.node.is(control, NodeState::Down).await;
    scene.edge.post(control, "/internal/v1/journal", &json!({ "entries": [successor] })).await.is(204);
    assert_eq!(claim(&scene).await, Some(("live".to_owned(), 2, Some("new".to_owned()))));
    assert_eq!(count(&scene, "SELECT count(*) FROM owed_kicks WHERE client_id = 'old'").await, 1);
    scene.stop().await;
}

/// A control-api that starts during an outage knows no epochs, so its tickets start at 1.
#[actix_web::test]
async fn a_failover_is_replayed_although_its_epoch_is_below_the_claims() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let second = Node::second(control).await;
    scene.live("before").await;
    assert_eq!(scene.node.hook(control, &scene.node.unpublish(&scene.stream, "before")).await, 0);
    let session = new_session();
    let now_ms = kit::clock::unix_ms();
    let start = published(&scene, &scene.node, session, 1, "c1", now_ms - 1_000);
    let failover = published(&scene, &second, session, 2, "c2", now_ms);
    scene.node.connect("c1", scene.stream.as_str(), true, 1);
    second.connect("c2", scene.stream.as_str(), true, 1);
    let journal = json!({ "entries": [start, failover] });
    for _ in 0..2 {
        scene.edge.post(control, "/internal/v1/journal", &journal).await.is(204);
        assert_eq!(claim(&scene).await, Some(("live".to_owned(), 3, Some("c2".to_owned()))));
    }
    scene.node.has_kicked("c1").await;
    assert_eq!(second.kicked(), [""; 0]);
    scene.stop().await;
}

#[actix_web::test]
async fn a_failover_that_is_written_after_its_session_ended_is_kicked() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let second = Node::second(scene.control()).await;
    let session = scene.live("c1").await.session;
    let failover = published(&scene, &second, session, 2, "c2", kit::clock::unix_ms() - 1_000);
    second.connect("c2", scene.stream.as_str(), true, 1);
    control.parts.jobs.claims.end_instance(&scene.node.id(), &scene.node.service()).await.unwrap();
    scene.edge.post(control, "/internal/v1/journal", &json!({ "entries": [failover] })).await.is(204);
    let queued = count(&scene, "SELECT count(*) FROM owed_kicks WHERE client_id = 'c2'").await;
    assert!(queued == 1 || second.kicked() == ["c2"], "without waiting for the reconciliation");
    scene.stop().await;
}

#[actix_web::test]
async fn a_claim_is_not_freed_while_its_failover_waits_in_the_journal() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let second = Node::second(scene.control()).await;
    let ports = &control.parts.ports;
    let session = scene.live("c1").await.session;
    assert!(ports.lease("journal", std::time::Duration::from_secs(60)).await);
    let failover = published(&scene, &second, session, 2, "c2", kit::clock::unix_ms());
    ports.append_hook(failover.to_string().as_bytes()).await.unwrap();
    second.connect("c2", scene.stream.as_str(), true, 1);
    scene.node.disconnect("c1");
    scene.test.database.run("UPDATE claims SET since = now() - interval '6 seconds'").await;
    ports.kv.one(Cmd::del(&keys::lease("reconcile:n1"))).await.unwrap();
    control.parts.jobs.reconciler.compare_all().await.unwrap();
    assert_eq!(claim(&scene).await, Some(("live".to_owned(), 1, Some("c1".to_owned()))));
    ports.release("journal").await;
    let moved = Some(("live".to_owned(), 2, Some("c2".to_owned())));
    until("the failover is written", async || (claim(&scene).await == moved).then_some(())).await;
    scene.stop().await;
}

#[actix_web::test]
async fn replaying_a_journal_twice_changes_nothing() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    let now_ms = kit::clock::unix_ms() - 20_000;
    let ticket = |epoch, until| {
        scene.edge.ticket_until(control, &scene.stream, new_session(), node, (epoch, Role::Publish), until)
    };
    let first = ticket(4, now_ms / 1000 + 5);
    let late = ticket(9, now_ms / 1000 - 5);
    node.connect("c1", scene.stream.as_str(), true, 1);
    let gone = entry(node, &node.unpublish(&scene.stream, "c1"), now_ms + 2);
    let begun = json!({ "entries": [
        entry(node, &node.publish(&late, "c0"), now_ms),
        entry(node, &node.publish(&first, "c1"), now_ms + 1),
        { "node": "n1", "body": "{", "at_ms": now_ms },
        { "node": "n2", "body": node.publish(&first, "c1").to_string(), "at_ms": now_ms },
    ] });
    for _ in 0..2 {
        scene.edge.post(control, "/internal/v1/journal", &begun).await.is(204);
        assert_eq!(
            claim(&scene).await,
            Some(("live".to_owned(), 4, Some("c1".to_owned()))),
            "expiry is checked against the entry's time"
        );
    }
    let placed = scene.placement().await.unwrap();
    assert_eq!((placed.epoch, placed.session), (4, first.session));
    for _ in 0..2 {
        scene.edge.post(control, "/internal/v1/journal", &json!({ "entries": [gone] })).await.is(204);
    }
    scene.edge.post(control, "/internal/v1/journal", &begun).await.is(204);
    let (state, epoch, _) = claim(&scene).await.unwrap();
    assert_eq!((state.as_str(), epoch), ("free", 4), "begun and ended already");
    let sql = format!("SELECT count(*) FROM broadcasts WHERE stream_id = '{}'", scene.stream);
    assert_eq!(count(&scene, &sql).await, 1);

    let many = vec![gone; proto::journal::BATCH_MAX + 1];
    scene.edge.post(control, "/internal/v1/journal", &json!({ "entries": many })).await.is_problem(400, "bad-request");
    control.post("/internal/v1/journal", None, begun.clone()).await.is_problem(401, "unauthenticated");
    scene.test.database.close().await;
    scene.edge.post(control, "/internal/v1/journal", &begun).await.is_problem(503, "dependency-unavailable");
    scene.test.database.open().await;
    scene.stop().await;
}

#[actix_web::test]
async fn without_both_stores_no_credential_is_admitted() {
    let mut scene = Scene::start("public").await;
    let control = scene.control();
    let issue = async |body: Value| control.post(&scene.path("/tokens"), Some(&scene.owner), body).await.is(201).body;
    let good = issue(json!({ "action": "publish" })).await;
    let once = issue(json!({ "action": "publish", "single_use": true })).await;
    let revoked = issue(json!({ "action": "publish" })).await;
    let id = revoked["id"].as_str().unwrap();
    control.delete(&scene.path(&format!("/tokens/{id}")), Some(&scene.owner)).await.is(204);
    scene.test.database.close().await;
    scene.test.redis.kill();
    let control = scene.control();
    let node = &scene.node;
    until("the Redis outage is detected", async || (!control.parts.ports.kv.connected()).then_some(())).await;
    let key = json!({ "token": scene.made.stream_key });
    for (token, wanted) in [(&once, 503), (&revoked, 403), (&good, 503), (&key, 503)] {
        let param = format!("?token={}", token["token"].as_str().unwrap());
        let hook = node.body("on_publish", "rtmp", "c1", scene.stream.as_str(), &param);
        assert_eq!(node.hook(control, &hook).await, wanted, "{token}");
    }
    scene.test.redis.revive();
    scene.test.database.open().await;
    scene.stop().await;
}

#[actix_web::test]
async fn a_move_ends_the_sessions_on_the_old_node() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    let two = Node::second(control).await;
    scene.live("c1").await;
    for viewer in ["v1", "v2"] {
        assert_eq!(scene.play("rtmp", viewer, "").await, 0);
        node.connect(viewer, scene.stream.as_str(), false, 0);
    }
    let mut items = control.parts.jobs.events.listen().unwrap();
    assert_eq!(node.hook(control, &node.unpublish(&scene.stream, "c1")).await, 0);
    let param = format!("?token={}", scene.made.stream_key);
    let hook = two.body("on_publish", "rtmp", "d1", scene.stream.as_str(), &param);
    assert_eq!(two.hook(control, &hook).await, 0, "a free placement moves to a direct publisher's node");
    for viewer in ["v1", "v2"] {
        node.has_kicked(viewer).await;
    }
    let mut moved = 0;
    until("both sessions have ended", async || {
        while let Ok(item) = items.try_recv() {
            if let control::event_bus::Item::Event(event) = item
                && let Event::SessionClosed { reason: proto::session::EndReason::StreamMoved, .. } = &event.event
            {
                moved += 1;
            }
        }
        (moved == 2).then_some(())
    })
    .await;
    assert_eq!(scene.play("rtmp", "v3", "").await, 409, "not its home any more");
    assert_eq!(two.hook(control, &two.body("on_play", "rtmp", "w1", scene.stream.as_str(), "")).await, 0);
    let made = control.stream(&scene.owner, "public").await;
    assert!(scene.edge.reserve(control, &made.stream.id, &two, &key_of(&made)).await.status.is_success());
    assert!(two.kicked().is_empty());
    scene.stop().await;
}

#[actix_web::test]
async fn a_placement_that_outlived_its_claim_is_removed() {
    let scene = Scene::start("public").await;
    scene.live("c1").await;
    let mut placement = scene.placement().await.unwrap();
    scene.test.database.run("UPDATE claims SET state = 'free', broadcast_id = NULL").await;
    scene.node.disconnect("c1");
    placement.since_ms -= 60_000;
    placement.epoch += 1;
    scene.control().parts.ports.kv.run(control::store::cache::place(&placement).into()).await.unwrap();
    until("it is gone", async || scene.placement().await.is_none().then_some(())).await;
    scene.stop().await;
}

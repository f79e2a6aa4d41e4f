//! SRS's hooks, over a publisher's whole lifecycle.

use super::{
    edge::{Edge, new_session},
    helpers::until,
    media::{Node, Scene},
};
use proto::session::Role;
use serde_json::json;

#[actix_web::test]
async fn a_publisher_is_reserved_confirmed_listed_and_ended() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    let admitted = scene.edge.admit(control, &scene.stream, node, &scene.key).await;
    assert!(scene.route().await.is_null(), "a reservation is not a placement");

    assert_eq!(node.hook(control, &node.publish(&admitted, "c1")).await, 0);
    let placement = scene.placement().await.unwrap();
    assert_eq!((placement.session, placement.epoch, placement.node.as_str()), (admitted.session, 1, "n1"));
    assert_eq!(scene.route().await["session"], json!(admitted.session));
    let session = control.get(&format!("/v1/sessions/{}", admitted.session), Some(&scene.owner)).await.is(200).body;
    assert_eq!(
        (&session["role"], &session["client_id"], &session["ip"]),
        (&json!("publish"), &json!("c1"), &json!("198.51.100.4"))
    );
    let live = async |by| control.get(&scene.path(""), by).await.is(200).body["live"]["session"].clone();
    assert_eq!(live(Some(&scene.owner)).await, json!(admitted.session));
    assert!(live(None).await.is_null(), "a guest sees that it is live, but not its session");
    let broadcasts = control.get(&scene.path("/broadcasts"), Some(&scene.owner)).await.is(200).body;
    assert!(broadcasts["items"][0]["ended_at"].is_null());

    let left = json!({ "id": admitted.session, "reason": "client_left" });
    scene.edge.post(control, "/internal/v1/sessions:ending", &left).await.is(204);
    assert_eq!(node.hook(control, &node.unpublish(&scene.stream, "c1")).await, 0);
    assert_eq!(scene.placement().await, None);
    let session = control.get(&format!("/v1/sessions/{}", admitted.session), Some(&scene.owner)).await.is(200).body;
    assert_eq!(session["reason"], "client_left");
    let broadcasts = control.get(&scene.path("/broadcasts"), Some(&scene.owner)).await.is(200).body;
    assert_eq!(broadcasts["items"][0]["reason"], "client_left");
    scene.stop().await;
}

/// Both the publisher's edge and its node's hook report the end, in either order.
#[actix_web::test]
async fn a_lost_publisher_ends_its_broadcast_as_connection_lost() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    let edge = &scene.edge;
    let reason = async || {
        let broadcasts = control.get(&scene.path("/broadcasts"), Some(&scene.owner)).await.is(200).body;
        broadcasts["items"][0]["reason"].clone()
    };
    for (client, hook_first) in [("c1", false), ("c2", true)] {
        let admitted = edge.admit(control, &scene.stream, node, &scene.key).await;
        assert_eq!(node.hook(control, &node.publish(&admitted, client)).await, 0);
        if hook_first {
            node.hook(control, &node.unpublish(&scene.stream, client)).await;
        }
        let lost = json!({ "id": admitted.session, "reason": "connection_lost" });
        edge.post(control, "/internal/v1/sessions:ending", &lost).await.is(if hook_first { 409 } else { 204 });
        if !hook_first {
            node.hook(control, &node.unpublish(&scene.stream, client)).await;
        }
        scene.expire_window().await;
        assert_eq!(reason().await, "connection_lost", "hook first: {hook_first}");
    }
    // A kicked publisher does not count as lost.
    let admitted = edge.admit(control, &scene.stream, node, &scene.key).await;
    node.connect("c3", scene.stream.as_str(), true, 1);
    assert_eq!(node.hook(control, &node.publish(&admitted, "c3")).await, 0);
    control.delete(&format!("/v1/sessions/{}", admitted.session), Some(&scene.owner)).await.is(204);
    let lost = json!({ "id": admitted.session, "reason": "connection_lost" });
    edge.post(control, "/internal/v1/sessions:ending", &lost).await.is(409);
    assert_eq!(reason().await, "kicked");
    scene.stop().await;
}

#[actix_web::test]
async fn an_unauthenticated_hook_never_gets_a_response_that_srs_accepts() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    let body = node.body("on_connect", "rtmp", "c1", scene.stream.as_str(), "");
    for path in
        ["/v1/hooks/srs/n1/wrong-secret", "/v1/hooks/srs/n2/node-one-secret", "/v1/hooks/heartbeat/n9/node-one-secret"]
    {
        control.post(path, None, body.clone()).await.is_problem(403, "node-unknown");
    }
    assert!(control.metric("keystone_control_unauthenticated_hooks_total{reason=\"secret\"}").await >= 3.0);
    let mut other = body.clone();
    other["server_id"] = json!("n2");
    node.hook_raw(control, other.to_string()).await.is_problem(403, "node-unknown");
    assert!(control.metric("keystone_control_unauthenticated_hooks_total{reason=\"name\"}").await >= 1.0);
    scene.stop().await;
}

#[actix_web::test]
async fn a_malformed_hook_is_rejected_in_the_format_of_srs() {
    let scene = Scene::start("public").await;
    for body in ["", "null", "[]", "{", r#"{"action":"on_dance","client_id":"c"}"#, r#"{"action":"on_publish"}"#] {
        let answer = scene.node.hook_raw(scene.control(), body.to_owned()).await.is(200);
        assert_eq!(answer.body["code"], 400, "{body}");
    }
    let long = "x".repeat(70_000);
    scene.node.hook_raw(scene.control(), long).await.is_problem(413, "body-too-large");
    scene.stop().await;
}

#[actix_web::test]
async fn a_forward_hook_gets_a_url_list() {
    let scene = Scene::start("public").await;
    let body = scene.node.body("on_forward", "rtmp", "c1", scene.stream.as_str(), "");
    let answer = scene.node.hook_raw(scene.control(), body.to_string()).await.is(200);
    assert_eq!(answer.body, json!({ "code": 0, "data": { "urls": [] } }));
    scene.stop().await;
}

#[actix_web::test]
async fn a_replayed_ticket_with_another_client_is_refused_and_kicked() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    let admitted = scene.live("c1").await;
    node.connect("c2", scene.stream.as_str(), true, 1);
    assert_eq!(node.hook(control, &node.publish(&admitted, "c2")).await, 403);
    node.has_kicked("c2").await;
    assert_eq!(scene.placement().await.unwrap().session, admitted.session, "the first client is unaffected");
    assert_eq!(node.kicked(), ["c2"]);
    assert_eq!(node.hook(control, &node.publish(&admitted, "c1")).await, 0, "SRS may post a hook again");
    scene.stop().await;
}

#[actix_web::test]
async fn a_rejected_whip_has_its_kick_queued_before_the_response() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    let queued_kicks = async || {
        let client = control.parts.ports.pg.get().await.unwrap();
        let row = client.query_typed_one("SELECT count(*) FROM owed_kicks", &[]).await.unwrap();
        row.get::<_, i64>(0)
    };
    node.connect("zombie", scene.stream.as_str(), true, 1);
    let body = node.body("on_publish", "webrtc", "zombie", scene.stream.as_str(), "app=live&stream=x&token=nonsense");
    assert_eq!(node.hook(control, &body).await, 403);
    assert!(queued_kicks().await == 1 || !node.kicked().is_empty(), "the kick is queued before the hook's response");
    node.has_kicked("zombie").await;
    until("the kick is removed from the queue", async || (queued_kicks().await == 0).then_some(())).await;
    // A rejected RTMP client disconnects without a kick.
    let body = node.body("on_publish", "rtmp", "c9", scene.stream.as_str(), "?token=nonsense");
    assert_eq!(node.hook(control, &body).await, 403);
    assert_eq!(queued_kicks().await, 0);
    scene.stop().await;
}

#[actix_web::test]
async fn another_control_api_executes_a_queued_kick() {
    let scene = Scene::start("public").await;
    let client = scene.control().parts.ports.pg.get().await.unwrap();
    scene.node.connect("left-over", scene.stream.as_str(), true, 1);
    let other = scene.test.another(&[]).await;
    client
        .batch_execute(
            "INSERT INTO owed_kicks (node, service, client_id, reason) VALUES ('n1', 'run1', 'left-over', 'refused')",
        )
        .await
        .unwrap();
    drop(client);
    scene.node.has_kicked("left-over").await;
    assert_eq!(scene.node.kicked().len(), 1, "only one control-api executes it");
    other.stop().await;
    scene.stop().await;
}

#[actix_web::test]
async fn only_the_holders_end_frees_the_stream() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    let admitted = scene.live("c1").await;
    for body in [
        node.unpublish(&scene.stream, "zombie"),
        node.body("on_unpublish", "srt", "busy", scene.stream.as_str(), "token=x"),
        node.body("on_close", "rtmp", "busy", "", ""),
        node.body("on_stop", "webrtc", "nobody", scene.stream.as_str(), ""),
    ] {
        assert_eq!(node.hook(control, &body).await, 0);
        assert_eq!(scene.placement().await.unwrap().session, admitted.session, "{body}");
    }
    assert_eq!(node.hook(control, &node.body("on_close", "rtmp", "c1", "", "")).await, 0);
    assert_eq!(scene.placement().await, None, "on_close names no stream and frees what its client held");
    scene.stop().await;
}

#[actix_web::test]
async fn a_republish_on_the_same_connection_is_a_new_epoch_of_the_same_session() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    let admitted = scene.live("c1").await;
    assert_eq!(node.hook(control, &node.unpublish(&scene.stream, "c1")).await, 0);
    assert_eq!(node.hook(control, &node.publish(&admitted, "c1")).await, 0);
    let placement = scene.placement().await.unwrap();
    assert_eq!((placement.session, placement.epoch), (admitted.session, 2));
    let session = control.get(&format!("/v1/sessions/{}", admitted.session), Some(&scene.owner)).await.is(200).body;
    assert!(session["closed_at"].is_null(), "{session}");
    assert_eq!(node.hook(control, &node.unpublish(&scene.stream, "c1")).await, 0);
    assert_eq!(node.hook(control, &node.publish(&admitted, "c7")).await, 403, "not on another one");
    scene.stop().await;
}

#[actix_web::test]
async fn a_ticket_is_bound_to_its_role_expiry_scope_and_ufrag() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    let edge = &scene.edge;
    let admitted = edge.admit(control, &scene.stream, node, &scene.key).await;
    let play = edge.ticket(control, &scene.stream, admitted.session, node, 1, Role::Play);
    assert_eq!(node.hook(control, &node.publish(&play, "c1")).await, 403);
    let mut evil = node.publish(&admitted, "c1");
    evil["param"] = json!(admitted.param().replace("ice-ufrag=abcdef", "ice-ufrag=attack"));
    assert_eq!(node.hook(control, &evil).await, 403);
    let two = Node::second(control).await;
    assert_eq!(two.hook(control, &two.publish(&admitted, "c1")).await, 403);
    let late =
        edge.ticket_until(control, &scene.stream, admitted.session, node, (1, Role::Publish), kit::clock::unix());
    assert_eq!(node.hook(control, &node.publish(&late, "c1")).await, 403);
    assert_eq!(
        control.metric("keystone_control_hooks_total{action=\"on_publish\",verdict=\"ticket_expired\"}").await,
        1.0
    );
    assert_eq!(
        node.hook(control, &node.publish(&admitted, "c1")).await,
        0,
        "the rejections left the reservation intact"
    );
    let again = edge.ticket_until(control, &scene.stream, admitted.session, node, (1, Role::Publish), 1);
    assert_eq!(node.hook(control, &node.publish(&again, "c1")).await, 0, "expiry does not apply to a bound session");
    scene.stop().await;
}

#[actix_web::test]
async fn gateway_only_parameters_require_a_ticket() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    let stream = scene.stream.as_str();
    let key = &scene.made.stream_key;
    let param = format!("app=live&stream={stream}&token={key}&ice-ufrag=mine1234&ice-pwd=0123456789abcdef0123456789");
    assert_eq!(node.hook(control, &node.body("on_publish", "webrtc", "c1", stream, &param)).await, 403);
    assert_eq!(node.hook(control, &node.body("on_publish", "rtmp", "c1", stream, "?x=1;eip=9.9.9.9")).await, 403);
    let srt = node.body("on_publish", "srt", "c2", stream, &format!("vhost=127.0.0.1&token={key}"));
    assert_eq!(node.hook(control, &srt).await, 0, "SRS itself adds vhost for an SRT stream id with h=");
    scene.stop().await;
}

#[actix_web::test]
async fn a_name_that_srs_aliases_is_refused_from_the_first_hook_on() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    let key = &scene.made.stream_key;
    for name in ["cam.evil", "a/b", "%20", ""] {
        for action in ["on_connect", "on_publish", "on_play"] {
            let mut body = node.body(action, "rtmp", "c1", name, &format!("?token={key}"));
            body["stream_url"] = json!(format!("/live/{}", scene.stream));
            assert_eq!(node.hook(control, &body).await, 400, "{action} {name:?}");
        }
    }
    let mut other_app = node.body("on_publish", "rtmp", "c1", scene.stream.as_str(), &format!("?token={key}"));
    other_app["app"] = json!("other");
    assert_eq!(node.hook(control, &other_app).await, 400);
    scene.stop().await;
}

#[actix_web::test]
async fn every_captured_hook_gets_a_well_formed_response() {
    let scene = Scene::start("public").await;
    let dir = concat!(env!("CARGO_MANIFEST_DIR"), "/../proto/tests/vectors/srs/hooks");
    for entry in std::fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        let mut body: serde_json::Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
        body["server_id"] = json!("n1");
        body["service_id"] = json!("run1");
        let code = scene.node.hook(scene.control(), &body).await;
        let asks = ["on_publish", "on_play"].iter().any(|action| body["action"] == *action);
        assert_eq!(code != 0, asks, "{}: {code}; these streams are not ours", path.display());
    }
    // Their rejected WHIP and JSON publishers must be kicked.
    scene.node.has_kicked("6c8qn6fz").await;
    scene.stop().await;
}

#[actix_web::test]
async fn a_node_restart_ends_all_its_sessions() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    let admitted = scene.live("c1").await;
    assert_eq!(scene.play("rtmp", "v1", "").await, 0);
    node.restart("run2");
    node.beat(control).await;
    until("the stream has ended", async || scene.placement().await.is_none().then_some(())).await;
    let path = format!("/v1/sessions/{}", admitted.session);
    let session = async || control.get(&path, Some(&scene.owner)).await.body;
    until("the session is closed", async || (session().await["reason"] == "node_lost").then_some(())).await;
    until("the viewer's session is closed", async || {
        let open = control.get("/v1/sessions", Some(&scene.owner)).await.is(200).body;
        (open["items"].as_array()?.is_empty()).then_some(())
    })
    .await;
    let mut late = node.unpublish(&scene.stream, "c1");
    late["service_id"] = json!("run1");
    assert_eq!(node.hook(control, &late).await, 0);
    node.has_joined(control).await;
    scene.live("c1").await;
    assert_eq!(scene.placement().await.unwrap().epoch, 2);
    scene.stop().await;
}

#[actix_web::test]
async fn publishers_and_viewers_are_admitted_without_redis() {
    let mut scene = Scene::start("public").await;
    let admitted = scene.edge.admit(scene.control(), &scene.stream, &scene.node, &scene.key).await;
    scene.test.redis.kill();
    let control = scene.control();
    let node = &scene.node;
    assert_eq!(node.hook(control, &node.publish(&admitted, "c1")).await, 0);
    assert_eq!(scene.route().await["epoch"], 1);
    assert_eq!(scene.play("rtmp", "v1", "").await, 0);
    let viewer = Edge::new().ticket(control, &scene.stream, new_session(), node, 1, Role::Play);
    let body = node.body("on_play", "webrtc", "v2", scene.stream.as_str(), &viewer.param());
    assert_eq!(node.hook(control, &body).await, 0);
    scene.stop().await;
}

//! Invalid heartbeats give a clear error and a metric, and change no state.

use super::{
    helpers::{Control, Test, TestResponse, send, until},
    media::Node,
};
use kit::{clock, kv::Cmd};
use proto::{NodeId, keys, node::NodeState};
use reqwest::Method;
use serde_json::{Value, json};
use std::net::SocketAddr;

const PATH: &str = "/v1/hooks/heartbeat/n1/node-one-secret";

async fn post(control: &Control, path: &str, body: &Value) -> TestResponse {
    send(control.request(Method::POST, path).json(body)).await
}

/// The body of a valid heartbeat with one value changed.
fn with(node: &Node, pointer: &str, value: Value) -> Value {
    let mut body = node.beat_body(1);
    *body.pointer_mut(pointer).unwrap() = value;
    body
}

async fn counted(control: &Control, what: &str) -> f64 {
    control.metric(&format!("keystone_control_heartbeats_total{{result=\"{what}\"}}")).await
}

/// Nothing of `n1` is known, here or in Redis.
async fn assert_unchanged(control: &Control) {
    let one = NodeId::parse("n1").unwrap();
    assert!(control.parts.ports.nodes.info(&one).is_none());
    let known = control.parts.ports.kv.one(Cmd::hgetall(keys::NODES)).await.unwrap().map().unwrap();
    assert!(known.is_empty(), "{known:?}");
}

#[actix_web::test]
async fn unauthenticated_and_impersonating_heartbeats_change_nothing() {
    let test = Test::start().await;
    let control = &test.control;
    let one = Node::quiet("n1", "node-one-secret");
    let two = Node::quiet("n2", "node-two-secret");
    let body = one.beat_body(1);
    for path in
        ["/v1/hooks/heartbeat/n1/node-two-secret", "/v1/hooks/heartbeat/n1/x", "/v1/hooks/heartbeat/n9/node-one-secret"]
    {
        post(control, path, &body).await.is_problem(403, "node-unknown");
    }
    assert_eq!(control.metric("keystone_control_unauthenticated_hooks_total{reason=\"secret\"}").await, 3.0);
    // n2 uses its own secret, but claims to be n1.
    post(control, "/v1/hooks/heartbeat/n2/node-two-secret", &body).await.is_problem(403, "node-unknown");
    assert_eq!(counted(control, "name").await, 1.0);
    let register = async |secret: Option<&str>, body: &Value| {
        let request = control.request(Method::POST, "/api/v1/srs/register").json(body);
        send(match secret {
            Some(secret) => request.bearer_auth(secret),
            None => request,
        })
        .await
    };
    for secret in [None, Some("wrong-secret"), Some("node-two-secret")] {
        register(secret, &body).await.is_problem(403, "node-unknown");
    }
    assert_unchanged(control).await;
    // SRS 8's registration route, with the node's own secret.
    let answer = register(Some("node-two-secret"), &two.beat_body(1)).await.is(200);
    assert_eq!(answer.body["code"], 0);
    assert!(control.parts.ports.nodes.info(&two.id()).is_some());
    nothing_moved_but_n2(control).await;
    test.stop().await;
}

async fn nothing_moved_but_n2(control: &Control) {
    let known = control.parts.ports.kv.one(Cmd::hgetall(keys::NODES)).await.unwrap().map().unwrap();
    assert_eq!(known.len(), 1);
    assert!(control.parts.ports.nodes.info(&NodeId::parse("n1").unwrap()).is_none());
}

#[actix_web::test]
async fn invalid_numbers_and_addresses_are_rejected_with_a_reason() {
    let test = Test::start_with(&[("NODES_CIDR", "127.0.0.1/32")]).await;
    let control = &test.control;
    let admin = control.admin("admin").await;
    let node = Node::quiet("n1", "node-one-secret");
    let process = "/summaries/data/self";
    let numbers = [
        with(&node, &format!("{process}/cpu_percent"), json!(-1)),
        with(&node, &format!("{process}/cpu_percent"), json!(1e300)),
        with(&node, &format!("{process}/mem_kbyte"), json!(u64::MAX)),
        with(&node, &format!("{process}/srs_uptime"), json!(u64::MAX)),
        with(&node, "/api", json!(["0"])),
        with(&node, "/api", json!(["127.0.0.1:70000"])),
        with(&node, "/api", json!(vec!["1985"; 17])),
        with(&node, "/ip", json!("not an address")),
    ];
    for body in &numbers {
        let answer = post(control, PATH, body).await;
        answer.is_problem(422, "heartbeat-refused");
    }
    assert_eq!(counted(control, "numbers").await, 8.0);
    let outside = std::net::TcpListener::bind("127.0.0.2:0").unwrap();
    let address = outside.local_addr().unwrap();
    let foreign = [with(&node, "/api", json!([address])), legacy_beat(address, 0)];
    for body in &foreign {
        let answer = post(control, PATH, body).await;
        answer.is_problem(422, "heartbeat-refused");
        assert!(answer.body["detail"].as_str().unwrap().contains("NODES_CIDR"), "{answer:?}");
    }
    assert_eq!(counted(control, "address").await, 2.0);
    outside.set_nonblocking(true).unwrap();
    assert!(outside.accept().is_err(), "control-api connected to an address outside NODES_CIDR");
    let shown = control.get("/v1/nodes/n1", Some(&admin)).await.is(200).body;
    assert_eq!(
        (&shown["checks"][0]["check"], &shown["checks"][0]["ok"]),
        (&json!("heartbeat"), &json!(false)),
        "{shown}"
    );
    let malformed = [
        with(&node, &format!("{process}/mem_kbyte"), json!(-5)),
        with(&node, "/service", json!(7)),
        json!({ "server": "n1" }),
        json!([]),
    ];
    for body in &malformed {
        post(control, PATH, body).await.is_problem(400, "bad-request");
    }
    let text = send(
        control
            .request(Method::POST, PATH)
            .body(r#"{"server":"n1","service":"s","summaries":{"data":{"self":{"cpu_percent":1e999}}}}"#),
    )
    .await;
    text.is_problem(400, "bad-request");
    assert_eq!(counted(control, "malformed").await, 5.0);
    post(control, PATH, &with(&node, "/service", json!("a.b"))).await.is_problem(422, "heartbeat-refused");
    let long = send(control.request(Method::POST, PATH).body(vec![b' '; 64 * 1024 + 1])).await;
    long.is_problem(413, "body-too-large");
    assert_eq!(counted(control, "body").await, 1.0);
    assert_unchanged(control).await;
    node.beat(control).await;
    let shown = until("it joins", async || {
        let shown = control.get("/v1/nodes/n1", Some(&admin)).await.is(200).body;
        (shown["state"] == "up").then_some(shown)
    })
    .await;
    assert!(shown["checks"].as_array().unwrap().iter().all(|check| check["ok"] == true), "{shown}");
    test.stop().await;
}

#[actix_web::test]
async fn a_heartbeat_cannot_change_an_enrolled_address() {
    let test = Test::start().await;
    let control = &test.control;
    let admin = control.admin("admin").await;
    let node = Node::quiet("n1", "node-one-secret");
    let own = node.beat_body(1)["api"][0].as_str().unwrap().to_owned();
    control.patch("/v1/nodes/n1", Some(&admin), json!({ "at": { "api": own } })).await.is(200);
    let other = Node::quiet("n2", "node-two-secret");
    let thief = with(&node, "/api", json!([api_address(&other)]));
    let answer = post(control, PATH, &thief).await;
    answer.is_problem(422, "heartbeat-refused");
    assert!(answer.body["detail"].as_str().unwrap().contains("PATCH /v1/nodes"), "{answer:?}");
    assert_unchanged(control).await;
    // A wildcard port may be mapped, so it is accepted, but the enrolled address is kept.
    post(control, PATH, &with(&node, "/api", json!(["1985"]))).await.is(200);
    assert_eq!(control.parts.ports.nodes.api(&node.id()), Some(format!("http://{own}")));
    until("it is dialled at its enrolled address", async || {
        control.parts.ports.nodes.checks(&node.id()).filter(|checked| checked.ok).map(|_| ())
    })
    .await;
    test.stop().await;
}

#[actix_web::test]
async fn a_flood_of_heartbeats_is_rate_limited() {
    let test = Test::start().await;
    let control = &test.control;
    let node = Node::quiet("n1", "node-one-secret");
    node.beat(control).await;
    let body = node.beat_body(1).to_string();
    let began = clock::unix_ms();
    let flood = (0..10).map(|_| async {
        let mut taken = 0_u32;
        let mut refused = 0_u32;
        for _ in 0..250 {
            let request = control.request(Method::POST, PATH).header("content-type", "application/json");
            let answer = send(request.body(body.clone())).await;
            match answer.status.as_u16() {
                200 => taken += 1,
                429 => {
                    assert!(answer.header("retry-after").is_some());
                    refused += 1;
                }
                other => panic!("{other}"),
            }
        }
        (taken, refused)
    });
    let all = futures_util::future::join_all(flood).await;
    let taken: u32 = all.iter().map(|(taken, _)| taken).sum();
    let refused: u32 = all.iter().map(|(_, refused)| refused).sum();
    let seconds = u32::try_from((clock::unix_ms() - began).div_ceil(1_000)).unwrap();
    // A burst of 20, then 20 per second.
    assert!(taken + refused == 2_500 && taken <= 20 + 20 * (seconds + 1), "{taken} taken in {seconds} s");
    assert_eq!(counted(control, "too_many").await, f64::from(refused));
    // Unauthenticated heartbeats reach no store either, however many there are.
    for _ in 0..200 {
        post(control, "/v1/hooks/heartbeat/n1/wrong", &json!({})).await.is_problem(403, "node-unknown");
    }
    // The flood does not block another node.
    Node::second(control).await;
    test.stop().await;
}

fn api_address(node: &Node) -> SocketAddr {
    node.beat_body(0)["api"][0].as_str().unwrap().parse().unwrap()
}

/// A captured heartbeat of SRS 5.0.213, for a node that has only an API.
fn legacy_beat(api: SocketAddr, uptime_s: u64) -> Value {
    let mut body: Value =
        serde_json::from_str(include_str!("../../../proto/tests/vectors/srs/heartbeat-5.0.213.json")).unwrap();
    body["device_id"] = json!(format!("n1@{},api={},http=off,rtmp=off,srt=off,rtc=off", api.ip(), api.port()));
    body["summaries"]["data"]["self"]["srs_uptime"] = json!(uptime_s);
    body
}

#[actix_web::test]
async fn srs_5_0_213_joins_restarts_and_fails() {
    let test = Test::start().await;
    let control = &test.control;
    // It receives no heartbeat, and must learn the node's address to confirm the failure.
    let peer = test.another(&[]).await;
    let node = Node::quiet("n1", "node-one-secret");
    // The last restart keeps both the process id and the uptime, like a container in a crash loop.
    for (instance, uptime_s) in [("run1", 600), ("run2", 1), ("run3", 1)] {
        node.restart(instance);
        post(control, PATH, &legacy_beat(api_address(&node), uptime_s)).await.is(200);
        assert_eq!(control.parts.ports.nodes.info(&node.id()).unwrap().service, node.service());
        node.has_joined(control).await;
    }
    node.die().await;
    node.is(control, NodeState::Down).await;
    peer.stop().await;
    test.stop().await;
}

#[actix_web::test]
async fn srs_5_0_213_uses_enrolled_addresses() {
    let test = Test::start().await;
    let control = &test.control;
    let admin = control.admin("admin").await;
    let node = Node::quiet("n1", "node-one-secret");
    let other = Node::quiet("n2", "node-two-secret");
    control.patch("/v1/nodes/n1", Some(&admin), json!({ "at": { "api": api_address(&node) } })).await.is(200);
    post(control, PATH, &legacy_beat(api_address(&other), 1)).await.is(200);
    node.has_joined(control).await;
    test.stop().await;
}

#[actix_web::test]
async fn every_control_api_shows_why_a_heartbeat_is_unusable() {
    let test = Test::start().await;
    let control = &test.control;
    let peer = test.another(&[]).await;
    let admin = control.admin("admin").await;
    let node = Node::quiet("n1", "node-one-secret");
    let other = Node::quiet("n2", "node-two-secret");
    let reason = async |control: &Control| {
        let node: proto::api::Node = control.get("/v1/nodes/n1", Some(&admin)).await.is(200).read();
        node.checks.into_iter().find(|check| check.check == "heartbeat" && !check.ok).map(|check| check.why)
    };
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    for (body, status, expected) in [
        (json!({ "device_id": 7 }), 400, "invalid heartbeat body"),
        (json!({ "device_id": "n1,api=x" }), 422, "NAME[@IP]"),
        (json!({ "device_id": "n1" }), 422, "address is unknown"),
        (legacy_beat(api_address(&other), 1), 422, "`server_id` n2"),
        (legacy_beat(silent.local_addr().unwrap(), 1), 422, "no response from its API"),
    ] {
        post(control, PATH, &body).await.is(status);
        let shown = reason(&peer).await.unwrap();
        assert!(shown.contains(expected), "{shown}");
    }
    assert_unchanged(control).await;
    post(&peer, PATH, &legacy_beat(api_address(&node), 1)).await.is(200);
    assert_eq!(reason(control).await, None);
    peer.stop().await;
    test.stop().await;
}

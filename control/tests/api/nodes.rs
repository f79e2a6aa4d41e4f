//! Nodes, edges and control-apis as admins see them, and what the background jobs detect and repair.

use super::{
    helpers::until,
    media::{Node, Scene},
};
use control::jobs::samples;
use kit::{clock, kv::Cmd};
use proto::keys;
use serde_json::json;

#[actix_web::test]
async fn an_admin_sees_nodes_edges_and_controls() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let admin = control.admin("admin").await;
    scene.live("c1").await;
    assert_eq!(scene.play("rtmp", "v1", "").await, 0);
    let nodes = control.get("/v1/nodes", Some(&admin)).await.is(200).body;
    let one = &nodes["items"][0];
    let two = &nodes["items"][1];
    assert_eq!(
        (&one["id"], &one["state"], &one["streams"], &one["sessions"]),
        (&json!("n1"), &json!("up"), &json!(1), &json!(2))
    );
    assert_eq!((&two["id"], &two["state"]), (&json!("n2"), &json!("joining")));
    assert_eq!((&one["info"]["version"], &one["info"]["memory_kib"]), (&json!("5.0.216"), &json!(40_000)));
    assert!(!one["warnings"].as_array().unwrap().is_empty(), "5.0.216 has known faults");
    assert_eq!(control.get("/v1/nodes/n1", Some(&admin)).await.is(200).body["state"], "up");
    control.get("/v1/nodes/n9", Some(&admin)).await.is_problem(404, "node-not-found");
    let me = until("this process is listed", async || {
        let controls = control.get("/v1/controls", Some(&admin)).await.is(200).body;
        controls["items"][0].as_object().cloned()
    })
    .await;
    assert_eq!(me["url"], json!(control.url));
    let edge =
        json!({ "id": "e1", "listen": "0.0.0.0:8082", "version": "1", "sessions": 3, "seen_at_ms": clock::unix_ms() });
    let old = json!({ "id": "e2", "listen": "x", "version": "1", "sessions": 3, "seen_at_ms": 1 });
    for (id, edge) in [("e1", &edge), ("e2", &old)] {
        control.parts.ports.kv.one(Cmd::hset(keys::EDGES, id, edge.to_string())).await.unwrap();
    }
    let edges = control.get("/v1/edges", Some(&admin)).await.is(200).body;
    let shown = edges["items"].as_array().unwrap();
    assert_eq!(shown.len(), 1, "a stale entry is not listed: {shown:?}");
    for (name, value) in edge.as_object().unwrap() {
        assert_eq!(&shown[0][name], value, "{name}");
    }
    for path in ["/v1/nodes", "/v1/nodes/n1", "/v1/edges", "/v1/controls"] {
        control.get(path, Some(&scene.owner)).await.is_problem(403, "forbidden");
    }
    scene.stop().await;
}

#[actix_web::test]
async fn an_unknown_viewer_on_another_node_than_its_stream_is_kicked() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let second = Node::second(scene.control()).await;
    scene.live("c1").await;
    second.connect("stranded", scene.stream.as_str(), false, 1);
    until("the viewer is kicked", async || {
        control.parts.ports.kv.one(Cmd::del(&keys::lease("reconcile:n2"))).await.unwrap();
        control.parts.jobs.reconciler.compare_all().await.unwrap();
        (second.closed() == ["stranded"]).then_some(())
    })
    .await;
    scene.stop().await;
}

#[actix_web::test]
async fn reconciliation_ends_a_publisher_and_a_viewer_that_srs_lost() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let node = &scene.node;
    let admitted = scene.live("c1").await;
    assert_eq!(scene.play("rtmp", "v1", "").await, 0);
    node.disconnect("c1");
    let lease = keys::lease("reconcile:n1");
    control.parts.ports.kv.one(Cmd::del(&lease)).await.unwrap();
    control.parts.jobs.reconciler.compare_all().await.unwrap();
    assert!(scene.placement().await.is_some(), "still within the grace period");
    // Backdates the claim by 6 s. The viewer's grace period passes in real time.
    scene.test.database.run("UPDATE claims SET since = now() - interval '6 seconds'").await;
    until("both sessions have ended", async || {
        control.parts.ports.kv.one(Cmd::del(&lease)).await.unwrap();
        control.parts.jobs.reconciler.compare_all().await.unwrap();
        let open = control.get("/v1/sessions", Some(&scene.owner)).await.is(200).body;
        open["items"].as_array()?.is_empty().then_some(())
    })
    .await;
    assert_eq!(scene.placement().await, None);
    let session = control.get(&format!("/v1/sessions/{}", admitted.session), Some(&scene.owner)).await.is(200).body;
    assert_eq!(session["reason"], "reconciled");
    scene.stop().await;
}

#[actix_web::test]
async fn a_node_known_to_one_control_is_known_to_all() {
    let scene = Scene::start("public").await;
    let other = scene.test.another(&[]).await;
    until("the other control-api knows the node", async || other.parts.ports.nodes.info(&scene.node.id())).await;
    let two = Node::quiet("n2", "node-two-secret");
    two.beat(&other).await;
    until("and the other way round", async || scene.control().parts.ports.nodes.info(&two.id())).await;
    other.stop().await;
    scene.stop().await;
}

#[actix_web::test]
async fn a_flushed_redis_is_refilled() {
    let scene = Scene::start("private").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    let issue = async |body| control.post(&scene.path("/tokens"), owner, body).await.is(201).body;
    let play = issue(json!({ "action": "play" })).await;
    let gone = issue(json!({ "action": "play" })).await;
    let once = issue(json!({ "action": "play", "single_use": true })).await;
    control.delete(&scene.path(&format!("/tokens/{}", gone["id"].as_str().unwrap())), owner).await.is(204);
    let admitted = scene.live("c1").await;
    let by = |token: &serde_json::Value| format!("?token={}", token["token"].as_str().unwrap());
    assert_eq!(scene.play("rtmp", "v1", &by(&once)).await, 0);
    scene.node.connect("v1", scene.stream.as_str(), false, 1);
    // A token issued after Redis was last seen complete counts as never stored there.
    let used_ms = clock::unix_ms();
    until("Redis is seen as complete", async || {
        (control.parts.jobs.reconciler.complete_ms.load(std::sync::atomic::Ordering::Relaxed) > used_ms).then_some(())
    })
    .await;

    scene.test.redis.administer("FLUSHALL");
    until("Redis is refilled", async || {
        let filled = control.parts.ports.kv.one(Cmd::get(keys::FILLED)).await.unwrap();
        filled.text().map(|_| ())
    })
    .await;
    assert_eq!(scene.placement().await.unwrap().session, admitted.session);
    let open = control.get("/v1/sessions?role=publish", owner).await.is(200).body;
    assert_eq!(open["items"][0]["id"], json!(admitted.session));
    let open = control.get("/v1/sessions?role=play", owner).await.is(200).body;
    assert_eq!(open["items"][0]["client_id"], "v1", "the node still serves it: {open}");
    assert_eq!(scene.play("rtmp", "v2", &by(&play)).await, 0);
    assert_eq!(scene.play("rtmp", "v3", &by(&gone)).await, 403, "revoked");
    assert_eq!(scene.play("rtmp", "v4", &by(&once)).await, 403, "used before the flush");
    let score = Cmd::on("ZSCORE", keys::REVOKED).arg(gone["id"].as_str().unwrap());
    assert!(!control.parts.ports.kv.one(score).await.unwrap().is_nil(), "edges learn of revocations from here");
    scene.stop().await;
}

#[actix_web::test]
async fn viewer_and_bitrate_samples_are_stored_including_those_queued_in_redis() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    scene.live("c1").await;
    assert_eq!(scene.play("rtmp", "v1", "").await, 0);
    let waited = json!({ "stream": scene.stream, "at_ms": clock::unix_ms() - 60_000, "viewers": 7, "kbps_in": 1, "kbps_out": 2 });
    let queue = Cmd::on("XADD", keys::HISTORY_QUEUE).arg("*").arg("p").arg(waited.to_string());
    control.parts.ports.kv.one(queue).await.unwrap();
    // The node says that it sends 1,800 kbit/s, which is only what the edges pull.
    for (id, kbps) in [("e1", 7_000), ("e2", 4_600)] {
        let load = json!({ "kbps_out": kbps + 50 });
        let edge = json!({ "id": id, "listen": "", "version": "1", "sessions": 0, "load": load, "seen_at_ms": clock::unix_ms() });
        let egress = json!({ scene.stream.as_str(): kbps, "other": 50 }).to_string();
        let writes = vec![
            Cmd::hset(keys::EDGES, id, edge.to_string()),
            Cmd::set(&keys::egress(&id.parse().unwrap()), egress, None),
        ];
        control.parts.ports.kv.run(writes).await.unwrap();
    }
    control.parts.ports.kv.one(Cmd::del(&keys::lease("samples"))).await.unwrap();
    samples::run_once(&control.parts.ports).await.unwrap();
    let history = control.get(&scene.path("/history"), owner).await.is(200).body;
    let items = history["items"].as_array().unwrap();
    assert_eq!(items[0]["viewers"], 7, "{history}");
    let last = items.last().unwrap();
    assert_eq!((&last["viewers"], &last["kbps_in"], &last["kbps_out"]), (&json!(1), &json!(900), &json!(11_600)));
    let broadcasts = control.get(&scene.path("/broadcasts"), owner).await.is(200).body;
    assert_eq!(broadcasts["items"][0]["peak_viewers"], 1, "a point from before it began is not its peak");
    let admin = control.admin("root").await;
    let totals = control.get("/v1/cluster", Some(&admin)).await.is(200).body;
    assert_eq!(totals, json!({ "live_streams": 1, "publishers": 1, "viewers": 1, "kbps_out": 11_700, "problems": [] }));
    let day = control.get("/v1/history", Some(&admin)).await.is(200).body;
    assert!(day["items"].as_array().unwrap().len() <= 2, "a point every 5 min: {day}");
    let all = control.get("/v1/broadcasts", Some(&admin)).await.is(200).body;
    assert_eq!(
        (&all["items"][0]["stream"], &all["items"][0]["title"]),
        (&json!(scene.stream), &json!("A stream")),
        "{all}"
    );
    for path in ["/v1/history", "/v1/broadcasts", "/v1/cluster"] {
        control.get(path, owner).await.is_problem(403, "forbidden");
    }
    let later = control.get(&scene.path("/history?from=2999-01-01T00:00:00Z"), owner).await.is(200).body;
    assert!(later["items"].as_array().unwrap().is_empty());
    control.get(&scene.path("/history?from=yesterday"), owner).await.is_problem(400, "bad-request");
    scene.stop().await;
}

#[actix_web::test]
async fn only_peer_routes_of_listed_edges_are_forwarded() {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    let scene = Scene::start("public").await;
    let control = scene.control();
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let edge =
        json!({ "id": "e1", "listen": "x", "url": url, "version": "1", "sessions": 0, "seen_at_ms": clock::unix_ms() });
    control.parts.ports.kv.one(Cmd::hset(keys::EDGES, "e1", edge.to_string())).await.unwrap();
    let forward = async |edge: &str, path: &str| {
        let request = json!({ "edge": edge, "path": path, "query": "copy=true", "ticket": "t" });
        scene.edge.post(control, proto::internal::FORWARD_PATH, &request).await
    };
    forward("e2", "/healthz").await.is_problem(404, "edge-not-found");
    forward("e1", "/internal/v1/hls/../../../metrics").await.is(400);
    let serve = async {
        let mut socket = listener.accept().await.unwrap().0;
        let mut request = String::new();
        while !request.ends_with("\r\n\r\n") {
            request.push(socket.read_u8().await.unwrap().into());
        }
        socket.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 3\r\n\r\n[7]").await.unwrap();
        request
    };
    let (response, request) = tokio::join!(forward("e1", "/internal/v1/hls/cam/status"), serve);
    assert_eq!(response.is(200).body, json!([7]));
    assert!(
        request.starts_with("GET /internal/v1/hls/cam/status?copy=true ") && request.contains("Bearer t\r"),
        "{request}"
    );

    let post = async |path: &str| {
        let request = json!({ "edge": "e1", "path": path, "ticket": "t", "body": b"sealed" });
        scene.edge.post(control, proto::internal::FORWARD_PATH, &request).await
    };
    post("/internal/v1/hls/cam/status").await.is(400);
    forward("e1", "/internal/v1/cues/1").await.is(400);
    let serve = async {
        let mut socket = listener.accept().await.unwrap().0;
        let mut request = String::new();
        while !request.ends_with("\r\n\r\nsealed") {
            request.push(socket.read_u8().await.unwrap().into());
        }
        socket.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 3\r\n\r\n[8]").await.unwrap();
        request
    };
    let (response, request) = tokio::join!(post("/internal/v1/cues/1"), serve);
    assert_eq!(response.is(200).body, json!([8]));
    assert!(request.starts_with("POST /internal/v1/cues/1 "), "{request}");
    scene.stop().await;
}

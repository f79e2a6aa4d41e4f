//! Edge-only sessions (`POST /internal/v1/sessions`): lists, counts, events, kicks, and the loss of their edge.

use super::{
    edge::new_session,
    helpers::{signed, until},
    media::Scene,
};
use kit::kv::Cmd;
use proto::{
    EdgeId, SessionId,
    api::{Page, Percentiles, Rendition, TranscodingCapacity, View, ViewSummary},
    fleet::EdgeInfo,
    internal::SessionsAnswer,
    keys,
    traffic::{Quality, Sample},
};
use reqwest::Method;
use serde_json::{Value, json};

/// An HLS viewer of the scene's stream, as the edge reports it.
pub(crate) fn viewer(scene: &Scene, id: SessionId) -> Value {
    json!({ "id": id, "stream": scene.stream, "protocol": "hls", "node": "n1", "service": "run1", "epoch": 1, "client": "198.51.100.9",
            "credential": { "by": "open" }, "opened_ms": kit::clock::unix_ms() })
}

pub(crate) async fn report_sessions(scene: &Scene, what: Value) -> SessionsAnswer {
    let mut body = json!({ "edge": "edge-1" });
    what.as_object().unwrap().iter().for_each(|(name, value)| body[name] = value.clone());
    scene.edge.post(scene.control(), "/internal/v1/sessions", &body).await.is(200).read()
}

/// Writes the heartbeat that an edge sends every 3 s.
pub(crate) async fn write_heartbeat(scene: &Scene) {
    write_heartbeat_from(scene, None, None).await;
}

pub(crate) async fn write_heartbeat_from(scene: &Scene, region: Option<&str>, zone: Option<&str>) {
    let info = EdgeInfo {
        region: region.map(str::to_owned),
        region_port: None,
        zone: zone.map(str::to_owned),
        drain_deadline_ms: None,
        segments_waiting: 0,
        id: EdgeId::parse("edge-1").unwrap(),
        listen: "127.0.0.1:1".into(),
        url: "http://127.0.0.1:1".into(),
        version: "0".into(),
        sessions: 0,
        load: proto::fleet::EdgeLoad::default(),
        state: proto::fleet::EdgeState::Ready,
        has_srt_passphrase: false,
        transcoding: Some(TranscodingCapacity { budget_millicores: 2_000, used_millicores: 600 }),
        transcoding_jobs: Vec::new(),
        encoder_test: None,
        unreachable_edges: Vec::new(),
        unreachable_nodes: Vec::new(),
        control_unreachable: false,
        lossy_links: Vec::new(),
        clock_correction_ms: None,
        seen_at_ms: kit::clock::unix_ms(),
    };
    let json = serde_json::to_vec(&info).unwrap();
    scene.control().parts.ports.kv.one(Cmd::hset(keys::EDGES, "edge-1", json)).await.unwrap();
}

#[actix_web::test]
async fn edge_sessions_are_listed_counted_and_ended_like_others() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    write_heartbeat(&scene).await;
    scene.live("c1").await;
    let one = new_session();
    let two = new_session();
    assert_eq!(
        report_sessions(&scene, json!({ "opened": [viewer(&scene, one), viewer(&scene, two)] })).await,
        SessionsAnswer::default()
    );
    let again = report_sessions(&scene, json!({ "opened": [viewer(&scene, one)], "alive": [two] })).await;
    assert_eq!(again, SessionsAnswer::default(), "a repeated report is idempotent");
    let live = control.get(&scene.path(""), None).await.is(200).body;
    assert_eq!(live["live"]["viewers"], 2);

    let quality =
        Quality { loss_permille: Some(4), jitter_ms: Some(0), first_picture_ms: Some(240), ..Quality::default() };
    let sample = Sample {
        received: 5,
        sent: 7_000,
        kbps: 12,
        at_ms: kit::clock::unix_ms(),
        quality,
        rendition: Some(Rendition::P480),
    };
    let key = keys::traffic(&EdgeId::parse("edge-1").unwrap());
    control.parts.ports.kv.one(Cmd::hset(&key, &one.to_string(), sample.encode())).await.unwrap();
    let shown = control.get(&format!("/v1/sessions/{one}"), owner).await.is(200).body;
    assert_eq!(
        (&shown["protocol"], &shown["edge"], &shown["ip"]),
        (&json!("hls"), &json!("edge-1"), &json!("198.51.100.9"))
    );
    assert_eq!(
        (&shown["bytes_received"], &shown["bytes_sent"], &shown["kbps"]),
        (&json!(5), &json!(7_000), &json!(12))
    );
    assert_eq!(
        (&shown["loss_percent"], &shown["jitter_ms"], &shown["first_picture_ms"]),
        (&json!(0.4), &json!(0), &json!(240))
    );
    assert_eq!(shown["rendition"], "480p");
    let root = control.admin("root").await;
    let totals = control.get("/v1/cluster", Some(&root)).await.is(200).body;
    assert_eq!(
        totals,
        json!({ "live_streams": 1, "publishers": 1, "viewers": 2, "problems": [] }),
        "this edge reports no bitrate"
    );
    assert_eq!(control.get("/v1/nodes", Some(&root)).await.is(200).body["items"][0]["viewers"], 2);
    let edges = control.get("/v1/edges", Some(&root)).await.is(200).body;
    assert_eq!(edges["items"][0]["transcoding"], json!({ "budget_millicores": 2_000, "used_millicores": 600 }));
    assert_eq!(shown.get("round_trip_ms"), None, "unmeasured values are absent");
    let list = control.get(&scene.path("/sessions?role=play"), owner).await.is(200).body;
    let with_bytes: Vec<_> =
        list["items"].as_array().unwrap().iter().filter(|item| item["bytes_sent"] == 7_000).collect();
    assert_eq!((list["items"].as_array().unwrap().len(), with_bytes.len()), (2, 1));

    report_sessions(&scene, json!({ "closed": [{ "id": two, "reason": "client_left" }] })).await;
    let live = control.get(&scene.path(""), None).await.is(200).body;
    assert_eq!(live["live"]["viewers"], 1);
    scene.stop().await;
}

#[actix_web::test]
async fn a_delete_at_another_edge_may_overtake_the_report_of_its_session() {
    let scene = Scene::start("public").await;
    write_heartbeat(&scene).await;
    scene.live("c1").await;
    let gone = new_session();
    let stays = new_session();
    scene.control().parts.ports.kv.one(Cmd::set(&keys::session_deleted(&gone), "1", None)).await.unwrap();
    report_sessions(&scene, json!({ "closed": [{ "id": gone, "reason": "client_left" }] })).await;
    let mut opened = [gone, stays].map(|id| viewer(&scene, id));
    opened.iter_mut().for_each(|viewer| viewer["protocol"] = json!("webrtc"));
    let response = report_sessions(&scene, json!({ "opened": opened })).await;
    assert_eq!(response.ended.iter().map(|ended| ended.id).collect::<Vec<_>>(), [gone]);
    assert_eq!(scene.control().get(&scene.path(""), None).await.is(200).body["live"]["viewers"], 1);
    scene.stop().await;
}

#[actix_web::test]
async fn a_viewer_is_listed_with_its_share_link() {
    let scene = Scene::start("private").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    write_heartbeat(&scene).await;
    let link = json!({ "action": "play", "link": true, "name": "Press" });
    let link = control.post(&scene.path("/tokens"), owner, link).await.is(201).body;
    let mut came = viewer(&scene, new_session());
    came["credential"] = json!({ "by": "token", "jti": link["id"] });
    report_sessions(&scene, json!({ "opened": [came, viewer(&scene, new_session())] })).await;
    let list = control.get(&scene.path("/sessions"), owner).await.is(200).body;
    let links: Vec<_> = list["items"].as_array().unwrap().iter().filter_map(|item| item["link"].as_str()).collect();
    assert_eq!(links, ["Press"]);
    scene.stop().await;
}

#[actix_web::test]
async fn a_kick_reaches_the_edge_without_a_request_to_the_node() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    write_heartbeat(&scene).await;
    scene.live("c1").await;
    let one = new_session();
    report_sessions(&scene, json!({ "opened": [viewer(&scene, one)] })).await;
    control.delete(&format!("/v1/sessions/{one}"), owner).await.is(204);
    let known: Value = control.parts.ports.kv.json(&keys::session(&one)).await.unwrap().unwrap();
    assert_eq!(known["reason"], "kicked", "edges see this reason in lookups and events");
    let answer = report_sessions(&scene, json!({ "alive": [one], "opened": [viewer(&scene, one)] })).await;
    assert_eq!(answer.ended.len(), 2, "it stays ended, whether reported as alive or reopened");
    assert_eq!(answer.ended[0].reason, proto::session::EndReason::Kicked);
    assert!(scene.node.kicked().is_empty(), "no node knows it");
    scene.stop().await;
}

#[actix_web::test]
async fn edge_sessions_survive_a_stream_move_and_end_with_their_edge() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    write_heartbeat(&scene).await;
    let one = new_session();
    // It joined while the stream was on another node. Edges follow a move themselves, so the session must survive.
    let mut elsewhere = viewer(&scene, one);
    elsewhere["node"] = json!("n2");
    report_sessions(&scene, json!({ "opened": [elsewhere] })).await;
    assert_eq!(scene.node.hook(control, &scene.node.unpublish(&scene.stream, "c1")).await, 0);
    scene.live("c2").await;
    assert_eq!(report_sessions(&scene, json!({ "alive": [one] })).await, SessionsAnswer::default());
    assert_eq!(control.parts.ports.sessions.edges(), [EdgeId::parse("edge-1").unwrap()]);

    assert_eq!(control.parts.ports.sessions.lose_edge(&EdgeId::parse("edge-1").unwrap()), 1);
    until("its end is announced", async || {
        let known: Option<Value> = control.parts.ports.kv.json(&keys::session(&one)).await.unwrap();
        (known?["reason"] == "node_lost").then_some(())
    })
    .await;
    let answer = report_sessions(&scene, json!({ "alive": [one] })).await;
    assert_eq!(answer.unknown, [one], "an edge that was only silent opens it again");
    let mut other = json!({ "edge": "edge-1", "opened": [viewer(&scene, one)] });
    other["edge"] = json!("edge-2");
    scene.edge.post(control, "/internal/v1/sessions", &other).await.is_problem(400, "bad-request");
    assert_eq!(report_sessions(&scene, json!({ "opened": [viewer(&scene, one)] })).await, SessionsAnswer::default());
    let live = control.get(&scene.path(""), None).await.is(200).body;
    assert_eq!(live["live"]["viewers"], 1);
    scene.stop().await;
}

#[actix_web::test]
async fn oversized_batches_and_unknown_streams_are_rejected() {
    let scene = Scene::start("public").await;
    write_heartbeat(&scene).await;
    let alive: Vec<String> = (0..257).map(|_| new_session().to_string()).collect();
    let body = json!({ "edge": "edge-1", "alive": alive });
    scene.edge.post(scene.control(), "/internal/v1/sessions", &body).await.is_problem(400, "bad-request");
    let mut gone = viewer(&scene, new_session());
    gone["stream"] = json!("nosuchstream");
    let answer = report_sessions(&scene, json!({ "opened": [gone] })).await;
    assert_eq!(answer.ended.len(), 1, "the session could not be listed or kicked");
    let unknown = new_session();
    assert_eq!(report_sessions(&scene, json!({ "alive": [unknown] })).await.unknown, [unknown]);
    scene.stop().await;
}

#[actix_web::test]
async fn views_are_kept_while_postgres_is_unavailable() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    write_heartbeat(&scene).await;
    scene.live("c1").await;
    let good = new_session();
    let poor = new_session();
    report_sessions(&scene, json!({ "opened": [viewer(&scene, good), viewer(&scene, poor)] })).await;
    scene.test.database.close().await;
    let quality = |first_picture_ms| Quality {
        first_picture_ms: Some(first_picture_ms),
        stalled_ms: Some(40),
        ..Quality::default()
    };
    let ended = |id: SessionId, sent, first_picture_ms| {
        let rendition = (id == poor).then_some(Rendition::P240);
        let traffic = Sample { sent, rendition, quality: quality(first_picture_ms), ..Sample::default() };
        json!({ "id": id, "reason": "client_left", "traffic": traffic })
    };
    let closed = json!({ "closed": [ended(good, 1_000, 200), ended(poor, 500, 3_001)] });
    report_sessions(&scene, closed.clone()).await;
    report_sessions(&scene, closed).await;
    scene.test.database.open().await;

    let views = scene.path("/views");
    let all = until("the views are stored", async || {
        let page: Page<View> = control.get(&views, owner).await.is(200).read();
        (page.items.len() == 2).then_some(page.items)
    })
    .await;
    assert!(all.iter().all(|view| view.stalled_ms == Some(40)));
    assert!(all.iter().all(|view| view.ended_at >= view.started_at && view.ip == "198.51.100.9".parse().ok()));
    let found: Page<View> = control.get(&format!("{views}?poor=true"), owner).await.is(200).read();
    assert_eq!(found.items.iter().map(|view| (view.id, view.bytes)).collect::<Vec<_>>(), [(poor, 500)]);
    assert_eq!(
        all.iter().filter_map(|view| Some((view.id, view.rendition?))).collect::<Vec<_>>(),
        [(poor, Rendition::P240)]
    );
    let first: Page<View> = control.get(&format!("{views}?limit=1"), owner).await.is(200).read();
    let next = format!("{views}?limit=1&cursor={}", first.next_cursor.unwrap());
    assert_ne!(control.get(&next, owner).await.is(200).read::<Page<View>>().items[0].id, first.items[0].id);

    let sum: ViewSummary = control.get(&format!("{views}/summary"), owner).await.is(200).read();
    assert_eq!((sum.views, sum.addresses, sum.bytes), (2, 1, 1_500));
    assert_eq!(sum.first_picture_ms, Percentiles { p50: Some(200.0), p95: Some(3_001.0) });
    assert_eq!(sum.loss_percent, Percentiles { p50: None, p95: None });
    let none: ViewSummary =
        control.get(&format!("{views}/summary?to=2026-01-01T00:00:00Z"), owner).await.is(200).read();
    assert_eq!((none.views, none.watch_seconds), (0, 0));

    let csv = signed(control.request(Method::GET, &format!("{views}.csv")), owner)
        .send()
        .await
        .unwrap()
        .text()
        .await
        .unwrap();
    let columns: Vec<usize> = csv.lines().map(|line| line.split(',').count()).collect();
    assert_eq!(columns, [17, 17, 17], "{csv}");
    assert!(csv.contains(",stalled_ms,rendition,viewer_id,metadata,name\n") && csv.contains(",40,240p,,,\n"), "{csv}");
    assert!(csv.contains(&format!("{poor},hls,edge-1,198.51.100.9,")), "{csv}");
    for path in ["/views", "/views.csv", "/views/summary"] {
        control.get(&scene.path(path), None).await.is_problem(401, "unauthenticated");
    }
    scene.stop().await;
}

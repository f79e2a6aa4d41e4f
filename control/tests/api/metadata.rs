//! Descriptions, metadata and viewer ids.

use crate::{
    edge::new_session,
    edge_sessions::{report_sessions, viewer, write_heartbeat},
    helpers::{signed, until},
    media::Scene,
};
use reqwest::Method;
use serde_json::{Map, Value, json};

#[actix_web::test]
async fn only_the_owner_sees_and_searches_a_streams_own_data() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    let path = scene.path("");
    let eve = control.user("eve").await;
    let data = json!({ "description": "Secret\nnotes", "metadata": { "course": "secret:7" } });
    control.patch(&path, owner, data.clone()).await.is(200);
    let renamed = control.patch(&path, owner, json!({ "title": "Lesson" })).await.is(200).body;
    assert_eq!((&renamed["description"], &renamed["metadata"]), (&data["description"], &data["metadata"]));
    let other =
        control.post("/v1/streams", owner, json!({ "title": "Other", "metadata": { "course": "8" } })).await.is(201);
    assert_eq!(other.body["stream"]["metadata"]["course"], "8");
    scene.live("pub").await;
    let events =
        "events WHERE type = 'stream.live' AND data -> 'metadata' ->> 'course' = 'secret:7' AND data ? 'description'";
    assert_eq!(scene.test.database.count(events).await, 1);

    let search = "/v1/streams?metadata=course:secret:7";
    let found = control.get(search, owner).await.is(200).body;
    assert_eq!((found["items"].as_array().unwrap().len(), &found["items"][0]["id"]), (1, &json!(scene.stream)));
    assert_eq!(control.get(search, Some(&eve)).await.is(200).body["items"], json!([]));
    control.get(search, None).await.is(401);
    for public in [&path, "/v1/streams", &format!("/v1/streamers/{}", renamed["owner_handle"].as_str().unwrap())] {
        let text = control.get(public, Some(&eve)).await.is(200).body.to_string();
        assert!(text.contains("Lesson") && !text.contains("ecret"), "{text}");
    }

    let many: Map<String, Value> = (0..21).map(|key| (key.to_string(), json!(""))).collect();
    for bad in [json!(many), json!({ "a b": "" }), json!({ "a": "\0" }), json!({ "a": "x".repeat(4_096) })] {
        control.patch(&path, owner, json!({ "metadata": bad })).await.is_problem(422, "invalid-value");
    }
    control.patch(&path, owner, json!({ "description": "x".repeat(1_001) })).await.is_problem(422, "invalid-value");
    let cleared = control.patch(&path, owner, json!({ "description": "", "metadata": {} })).await.is(200).body;
    assert_eq!((cleared.get("description"), cleared.get("metadata")), (None, None));
    scene.stop().await;
}

async fn live_scene() -> Scene {
    let scene = Scene::start("private").await;
    // The receiver is this test's own control-api: only the stored events matter here.
    let url = format!("{}/healthz", scene.control().url);
    let webhook = json!({ "url": url, "events": ["session.started", "session.ended"] });
    scene.control().post("/v1/webhooks", Some(&scene.owner), webhook).await.is(201);
    write_heartbeat(&scene).await;
    scene.live("pub").await;
    scene
}

#[actix_web::test]
async fn a_viewer_id_is_in_sessions_views_exports_and_events() {
    let scene = live_scene().await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    let id = "=SUM(1,\"2\")";
    let tokens = scene.path("/tokens");
    control
        .post(&tokens, owner, json!({ "action": "publish", "viewer_id": id }))
        .await
        .is_problem(422, "invalid-value");
    let token =
        control.post(&tokens, owner, json!({ "action": "play", "link": true, "viewer_id": id })).await.is(201).body;
    let opened = control.post(&scene.path("/tokens:open"), None, json!({ "code": token["code"] })).await.is(200).body;
    assert_eq!((&token["viewer_id"], opened.get("viewer_id")), (&json!(id), None));

    watch_and_find(&scene, &token["id"], id).await;
    scene.stop().await;
}

#[actix_web::test]
async fn the_viewer_id_of_another_issuer_is_in_the_same_places() {
    let scene = live_scene().await;
    let id = "=SUM(1,\"2\")";
    let jti = proto::TokenId::foreign([7; 32]);
    // This is what an edge does when it admits the viewer.
    scene.control().parts.ports.kv.one(kit::kv::Cmd::set(&proto::keys::viewer_id(&jti), id, None)).await.unwrap();
    watch_and_find(&scene, &json!(jti), id).await;
    scene.stop().await;
}

async fn watch_and_find(scene: &Scene, jti: &serde_json::Value, id: &str) {
    let control = scene.control();
    let owner = Some(&scene.owner);
    let session = new_session();
    control.patch(&scene.path(""), owner, json!({ "metadata": { "course": "4,2" } })).await.is(200);
    let mut report = viewer(scene, session);
    report["credential"] = json!({ "by": "token", "jti": jti });
    report_sessions(scene, json!({ "opened": [report] })).await;
    assert_eq!(control.get(&format!("/v1/sessions/{session}"), owner).await.is(200).body["viewer_id"], id);
    report_sessions(scene, json!({ "closed": [{ "id": session, "reason": "client_left" }] })).await;
    let view = until("the view is stored", async || {
        control.get(&scene.path("/views"), owner).await.body["items"].get(0).cloned()
    })
    .await;
    assert_eq!((&view["viewer_id"], &view["metadata"]), (&json!(id), &json!({ "course": "4,2" })));
    assert_eq!(scene.test.database.count(&format!("events WHERE data ->> 'viewer_id' = '{id}'")).await, 2);
    let export = signed(control.request(Method::GET, &scene.path("/views.csv")), owner).send().await.unwrap();
    let csv = export.text().await.unwrap();
    let cells = r#","'=SUM(1,""2"")","{""course"":""4,2""}","#;
    assert!(csv.contains(",viewer_id,metadata,name\n") && csv.trim_end().ends_with(cells), "{csv}");
}

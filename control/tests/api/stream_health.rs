//! Stream health from an edge's report to the API and webhooks, and the other state that the control room shows.

use super::media::Scene;
use proto::{SessionId, api::IssuedToken};
use serde_json::{Value, json};

async fn report(scene: &Scene, session: SessionId, stalls: u32, codes: &[&str]) {
    let warning = |code| json!({ "code": code, "severity": "warning", "message": "m", "remedy": "r" });
    let warnings: Vec<_> = codes.iter().map(warning).collect();
    let health = json!({ "status": "warning", "stalls": stalls, "warnings": warnings });
    let media =
        json!({ "video": true, "audio": true, "webrtc": false, "unplayable_video": false, "unplayable_audio": false });
    let body = json!([{ "session": session, "health": health, "media": media }]);
    scene.edge.post(scene.control(), "/internal/v1/health", &body).await.is(204);
}

async fn health(scene: &Scene) -> Value {
    scene.control().get(&scene.path("/health"), Some(&scene.owner)).await.is(200).read()
}

async fn as_viewer(scene: &Scene) -> Value {
    scene.control().get(&scene.path(""), None).await.is(200).read()
}

#[actix_web::test]
async fn health_belongs_to_the_current_broadcast() {
    let scene = Scene::start("public").await;
    assert_eq!(health(&scene).await["status"], "offline");
    let first = scene.live("first").await;
    assert_eq!(health(&scene).await["status"], "pending");
    report(&scene, first.session, 0, &["b_frames"]).await;
    assert_eq!(health(&scene).await["warnings"][0]["code"], "b_frames");
    let shown = as_viewer(&scene).await;
    assert_eq!((&shown["live"]["media"]["webrtc"], &shown["live"]["health"]), (&json!(false), &Value::Null));

    scene.node.hook(scene.control(), &scene.node.unpublish(&first.stream, "first")).await;
    assert_eq!(health(&scene).await["status"], "offline");
    scene.expire_window().await;
    assert_eq!(as_viewer(&scene).await["ended"]["reason"], "reconciled");

    scene.live("second").await;
    report(&scene, first.session, 0, &["stalls"]).await;
    assert_eq!(health(&scene).await["status"], "pending");
    let shown = as_viewer(&scene).await;
    assert_eq!((&shown["live"]["media"], &shown["ended"]), (&Value::Null, &Value::Null));
    scene.stop().await;
}

#[actix_web::test]
async fn webhook_fires_when_the_warnings_change() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let admin = scene.control().admin("operator").await;
    let receiver = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let body = json!({ "url": format!("http://{}", receiver.local_addr().unwrap()), "events": ["stream.health"] });
    let made: Value = control.post("/v1/webhooks", Some(&admin), body).await.is(201).read();
    let session = scene.live("first").await.session;
    for (stalls, codes) in [(0, &["b_frames"][..]), (1, &["b_frames", "stalls"]), (2, &["b_frames", "stalls"])] {
        report(&scene, session, stalls, codes).await;
    }
    let path = format!("/v1/webhooks/{}/deliveries", made["webhook"]["id"].as_str().unwrap());
    let deliveries: Value = control.get(&path, Some(&admin)).await.is(200).read();
    let stalls: Vec<_> = deliveries["items"].as_array().unwrap().iter().map(|one| &one["data"]["stalls"]).collect();
    assert_eq!(stalls, [1, 0]);
    drop(receiver);
    scene.stop().await;
}

#[actix_web::test]
async fn only_plain_play_tokens_can_be_previews() {
    let scene = Scene::start("private").await;
    let path = scene.path("/tokens");
    let issue = |body| scene.control().post(&path, Some(&scene.owner), body);
    for preview in [true, false] {
        let issued: IssuedToken = issue(json!({ "action": "play", "preview": preview })).await.is(201).read();
        assert_eq!(issued.info.id.is_preview(), preview);
    }
    issue(json!({ "action": "publish", "preview": true })).await.is_problem(422, "invalid-value");
    issue(json!({ "action": "play", "preview": true, "link": true })).await.is_problem(422, "invalid-value");
    scene.stop().await;
}

//! Quotas: refusals that name the limit, overrides, and enforcement while live.

use crate::{
    edge::key_of,
    helpers::{Session, Test, TestResponse, until},
    media::Scene,
    pictures,
};
use serde_json::{Value, json};

#[track_caller]
fn assert_refused(response: &TestResponse, quota: &str, limit: &str) {
    assert_eq!(response.is_problem(409, "quota-exceeded").body["field"], quota);
    assert!(response.body["detail"].as_str().unwrap().contains(limit), "{response:?}");
}

async fn set(scene: &Scene, admin: &Session, overrides: Value) {
    let path = format!("/v1/users/{}/quota", scene.owner.token.user.id);
    scene.control().put(&path, Some(admin), overrides).await.is(200);
}

async fn own(scene: &Scene) -> Value {
    scene.control().get("/v1/auth/quota", Some(&scene.owner)).await.is(200).body
}

#[actix_web::test]
async fn restreams_are_limited_across_streams_unless_overridden() {
    let test = Test::start_with(&[("QUOTA_RESTREAMS", "1"), ("QUOTA_STORAGE_GB", "2")]).await;
    let control = &test.control;
    let ann = control.user("ann").await;
    let root = control.admin("root").await;
    let outputs = async || format!("/v1/streams/{}/outputs", control.stream(&ann, "public").await.stream.id);
    let first = outputs().await;
    let second = outputs().await;
    let body = json!({ "name": "Copy", "url": "rtmp://example.com/live", "stream_key": "k" });
    let add = async |path: &str| control.post(path, Some(&ann), body.clone()).await;
    let output = format!("{first}/{}", add(&first).await.is(201).body["id"].as_str().unwrap());
    let enable = async |enabled: bool| control.patch(&output, Some(&ann), json!({ "enabled": enabled })).await;
    assert_refused(&add(&second).await, "restreams", "is 1");
    enable(false).await.is(200);
    let racing = futures_util::future::join_all((0..3).map(|_| add(&second))).await;
    assert_eq!(racing.iter().filter(|response| response.status == 201).count(), 1);
    assert_refused(&enable(true).await, "restreams", "is 1");

    let quota = format!("/v1/users/{}/quota", ann.token.user.id);
    control.put(&quota, Some(&root), json!({ "restreams": -2 })).await.is_problem(422, "invalid-value");
    let changed = control.put(&quota, Some(&root), json!({ "restreams": -1 })).await.is(200).body;
    assert_eq!(changed["limits"], json!({ "stored_bytes": 2_000_000_000 }));
    enable(true).await.is(200);
    test.stop().await;
}

#[actix_web::test]
async fn live_streams_are_limited_also_when_a_publisher_bypasses_the_edge() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let root = scene.control().admin("root").await;
    assert_eq!(own(&scene).await["limits"], json!({}), "unlimited by default");
    set(&scene, &root, json!({ "live_streams": 1 })).await;
    scene.live("first").await;
    let second = control.stream(&scene.owner, "public").await;
    let refused = scene.edge.reserve(control, &second.stream.id, &scene.node, &key_of(&second)).await;
    assert_refused(&refused, "live_streams", "is 1");

    let name = second.stream.id.as_str();
    let param = format!("?token={}", second.stream_key);
    scene.node.hook(control, &scene.node.body("on_publish", "rtmp", "second", name, &param)).await;
    scene.node.has_kicked("second").await;
    assert_eq!(own(&scene).await["usage"]["live_streams"], 1);
    // Replacing the publisher of a live stream adds no stream.
    scene.edge.admit_with(control, &scene.stream, &scene.node, &scene.key, true).await;
    scene.stop().await;
}

#[actix_web::test]
async fn a_broadcast_above_the_ingest_limit_ends_and_cannot_reconnect_at_once() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let root = scene.control().admin("root").await;
    scene.live("pub").await;
    cluster::claims::ports::Leases::release(&**control.parts.ports, "samples").await;
    control::jobs::samples::run_once(&control.parts.ports).await.unwrap();
    until("the node's bitrate is sampled", async || (own(&scene).await["usage"]["ingest_kbps"] == 900).then_some(()))
        .await;
    set(&scene, &root, json!({ "ingest_kbps": 500 })).await;
    scene.node.has_kicked("pub").await;
    assert_eq!(own(&scene).await["exceeded"]["quota"], "ingest_kbps");
    let reconnect = async || scene.edge.reserve(control, &scene.stream, &scene.node, &scene.key).await;
    assert_refused(&reconnect().await, "ingest_kbps", "500 kbit/s");
    scene.test.database.run("UPDATE user_quotas SET exceeded_at = now() - interval '61 s'").await;
    reconnect().await.is(200);
    scene.stop().await;
}

#[actix_web::test]
async fn full_storage_stops_the_recording_but_not_the_broadcast() {
    let scene = Scene::start("public").await;
    let control = scene.test.another(&[("RECORDINGS_URL", "file:///recordings")]).await;
    let owner = Some(&scene.owner);
    let database = &scene.test.database;
    set(&scene, &control.admin("root").await, json!({ "stored_bytes": 1_500_000_000 })).await;
    let cover =
        async |bytes| pictures::put(&control, &scene.path("/picture"), owner, pictures::png(16, 9, bytes)).await;
    let record = async || control.post(&scene.path("/recordings"), owner, json!({})).await;
    cover(100).await.is(200);
    scene.live("pub").await;
    let recording = record().await.is(200).body;
    database.run("UPDATE recordings SET bytes = 1499999900").await;
    control.parts.jobs.quotas.enforce().await.unwrap();
    assert_eq!(database.count("recordings WHERE stopped_at IS NOT NULL AND problem = 'quota_exceeded'").await, 1);
    assert_refused(&record().await, "stored_bytes", "1.5 GB");
    assert_refused(&cover(200).await, "stored_bytes", "1.5 GB");

    control.delete(&scene.path(&format!("/recordings/{}", recording["id"].as_str().unwrap())), owner).await.is(204);
    assert_eq!(own(&scene).await["usage"]["stored_bytes"], 100, "the refused cover replaced nothing");
    record().await.is(200);
    scene.stop().await;
}

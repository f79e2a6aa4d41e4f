//! The ladder setting, and the policy that edges poll.

use crate::{
    edge::{Admitted, Edge, key_of},
    helpers::Test,
    media::Scene,
};
use proto::internal::{TranscodingPolicy, TranscodingRequest};
use serde_json::{Value, json};

#[actix_web::test]
async fn a_stream_has_its_own_ladder_or_the_default() {
    let test = Test::start_with(&[("DEFAULT_LADDER", "240p,720p")]).await;
    let control = &test.control;
    let edge = Edge::new();
    let owner = control.user("ann").await;
    assert_eq!(control.get("/v1/site", None).await.is(200).body["default_ladder"], json!(["720p", "240p"]));
    let create =
        async |ladder| control.post("/v1/streams", Some(&owner), json!({ "title": "t", "ladder": ladder })).await;
    assert_eq!(create(json!(["source"])).await.is_problem(422, "invalid-value").body["field"], "ladder");
    assert_eq!(create(json!(["721p"])).await.is(400).body["field"], "ladder[0]");
    let stream = create(json!(["144p", "1080p", "480p", "144p"])).await.is(201).body["stream"].clone();
    assert_eq!(stream["ladder"], json!(["1080p", "480p", "144p"]));

    let id = &stream["id"];
    let path = format!("/v1/streams/{}", stream["id"].as_str().unwrap());
    let policies =
        async || edge.work(control, "transcoding", &json!({ "streams": [id, "unknown"] })).await.is(200).body;
    control.patch(&path, Some(&owner), json!({ "ladder": ["source"] })).await.is_problem(422, "invalid-value");
    for (change, own, effective) in [
        (json!({ "title": "u" }), stream["ladder"].clone(), stream["ladder"].clone()),
        (json!({ "ladder": [] }), json!([]), json!([])),
        (json!({ "ladder": null }), Value::Null, json!(["720p", "240p"])),
        (json!({ "ladder": ["240p", "360p"] }), json!(["360p", "240p"]), json!(["360p", "240p"])),
    ] {
        control.patch(&path, Some(&owner), change).await.is(200);
        assert_eq!(control.get(&path, Some(&owner)).await.is(200).body["ladder"], own);
        let expected = json!({ "stream": id, "ladder": effective, "allowed": true, "owner": owner.token.user.id, "latency": "low", "video": "original" });
        assert_eq!(policies().await, json!([expected]));
    }
    control.delete(&path, Some(&owner)).await.is(204);
    assert_eq!(policies().await, json!([]));
    test.stop().await;
}

#[actix_web::test]
async fn a_stream_has_its_own_latency_or_the_default() {
    let test = Test::start_with(&[("DEFAULT_LATENCY", "mobile")]).await;
    let control = &test.control;
    let edge = Edge::new();
    let owner = control.user("ann").await;
    assert_eq!(control.get("/v1/site", None).await.is(200).body["default_latency"], "mobile");
    let body = json!({ "title": "t", "latency": "standard" });
    let id = control.post("/v1/streams", Some(&owner), body).await.is(201).body["stream"]["id"].clone();
    let path = format!("/v1/streams/{}", id.as_str().unwrap());
    control.patch(&path, Some(&owner), json!({ "latency": "none" })).await.is(400);
    for (change, own, effective) in [
        (json!({ "title": "u" }), json!("standard"), "standard"),
        (json!({ "latency": "low" }), json!("low"), "low"),
        (json!({ "latency": null }), Value::Null, "mobile"),
    ] {
        assert_eq!(control.patch(&path, Some(&owner), change).await.is(200).body["latency"], own);
        assert_eq!(
            edge.work(control, "transcoding", &json!({ "streams": [id] })).await.is(200).body[0]["latency"],
            effective
        );
    }
    test.stop().await;
}

#[actix_web::test]
async fn a_request_has_a_limited_number_of_streams() {
    let test = Test::start().await;
    let ask = async |count| {
        let streams = vec!["x".repeat(64); count];
        Edge::new().work(&test.control, "transcoding", &json!({ "streams": streams })).await
    };
    ask(TranscodingRequest::STREAMS_MAX).await.is(200);
    ask(TranscodingRequest::STREAMS_MAX + 1).await.is_problem(422, "invalid-value");
    test.stop().await;
}

/// Starts a broadcast on a new stream of the scene's owner.
async fn broadcast(scene: &Scene, client: &str) -> Admitted {
    let made = scene.control().stream(&scene.owner, "public").await;
    let admitted = scene.edge.admit(scene.control(), &made.stream.id, &scene.node, &key_of(&made)).await;
    assert_eq!(scene.node.hook(scene.control(), &scene.node.publish(&admitted, client)).await, 0);
    scene.node.connect(client, made.stream.id.as_str(), true, 1);
    admitted
}

async fn report(scene: &Scene, publishers: &[&Admitted], active: bool) {
    let health = json!({ "status": "good", "stalls": 0, "warnings": [], "transcoding": { "active": active } });
    let media =
        json!({ "video": true, "audio": true, "webrtc": true, "unplayable_video": false, "unplayable_audio": false });
    let reports =
        publishers.iter().map(|publisher| json!({ "session": publisher.session, "health": health, "media": media }));
    scene.edge.post(scene.control(), "/internal/v1/health", &reports.collect::<Value>()).await.is(204);
}

#[actix_web::test]
async fn active_streams_keep_their_share_of_the_quota() {
    let scene = Scene::start("public").await;
    let control = scene.test.another(&[("QUOTA_TRANSCODED_STREAMS", "2")]).await;
    let a = broadcast(&scene, "a").await;
    let b = broadcast(&scene, "b").await;
    let c = broadcast(&scene, "c").await;
    let root = control.admin("root").await;
    let foreign = control.stream(&root, "public").await.stream.id;
    // Each stream is asked for alone, as if it were on its own edge.
    let is_allowed = async |stream| {
        let policies: Vec<TranscodingPolicy> =
            scene.edge.work(&control, "transcoding", &json!({ "streams": [stream] })).await.is(200).read();
        policies[0].allowed
    };
    let allowed = async || [is_allowed(&a.stream).await, is_allowed(&b.stream).await, is_allowed(&c.stream).await];
    let usage = async || {
        control.get("/v1/auth/quota", Some(&scene.owner)).await.is(200).body["usage"]["transcoded_streams"].clone()
    };

    report(&scene, &[&c], true).await;
    assert_eq!(allowed().await, [true; 3], "one slot is free");
    report(&scene, &[&b, &a], true).await;
    assert_eq!(allowed().await, [true, false, true], "c keeps its slot, and the earlier broadcast gets the other");
    report(&scene, &[&c], true).await;
    assert_eq!(allowed().await, [true, false, true], "a new report changes no rank");
    report(&scene, &[&b], false).await;
    assert_eq!((allowed().await, usage().await), ([true, false, true], json!(2)));
    assert!(is_allowed(&foreign).await, "other accounts have their own slots");

    let quota = format!("/v1/users/{}/quota", scene.owner.token.user.id);
    control.put(&quota, Some(&root), json!({ "transcoded_streams": -2 })).await.is_problem(422, "invalid-value");
    for (limit, expected) in [(0, [false; 3]), (-1, [true; 3]), (1, [false, false, true])] {
        control.put(&quota, Some(&root), json!({ "transcoded_streams": limit })).await.is(200);
        assert_eq!(allowed().await, expected, "limit {limit}");
    }
    scene.node.hook(scene.control(), &scene.node.unpublish(&c.stream, "c")).await;
    assert_eq!((allowed().await, usage().await), ([true, false, false], json!(1)));
    scene.stop().await;
}

#[actix_web::test]
async fn an_upgraded_installation_records_h264_until_its_operator_chooses() {
    let scene = Scene::start("private").await;
    let effective = async |setting| {
        let control = scene.test.another(&[("DEFAULT_VIDEO", setting)]).await;
        let policy = scene.edge.work(&control, "transcoding", &json!({ "streams": [scene.stream] })).await.is(200).body;
        let site = control.get("/v1/site", None).await.body;
        control.stop().await;
        [site["default_video"].clone(), policy[0]["video"].clone()]
    };
    assert_eq!(effective("").await, ["original"; 2], "a new installation");
    let migration = include_str!("../../migrations/0050_video.sql");
    scene.test.database.run(&format!("DROP TABLE installation; ALTER TABLE streams DROP video; {migration}")).await;
    assert_eq!(effective("").await, ["h264"; 2]);
    assert_eq!(effective("original").await, ["original"; 2]);
    for (own, expected) in [(json!("original"), "original"), (Value::Null, "h264")] {
        assert_eq!(scene.configure(json!({ "video": own })).await.is(200).body["video"], own);
        assert_eq!(effective("").await, ["h264", expected]);
    }
    scene.stop().await;
}

//! One request gives an application everything it needs to publish, play and embed a stream.

use crate::helpers::Test;
use serde_json::{Value, json};

#[actix_web::test]
async fn a_new_stream_comes_with_its_urls_and_a_private_one_with_a_play_token() {
    let test = Test::start_with(&[("RTMP_BASE_URL", "rtmp://ingest.example")]).await;
    let control = &test.control;
    let ann = test.control.user("ann").await;
    let created = control.post("/v1/streams", Some(&ann), json!({ "title": "Lesson" })).await.is(201).body;
    let id = created["stream"]["id"].as_str().unwrap();
    let key = created["stream_key"].as_str().unwrap();
    let path = format!("/v1/streams/{id}");

    assert_eq!(created["ingest"]["rtmp"], format!("rtmp://ingest.example/live/{id}?token={key}"));
    let template = control.get(&format!("{path}/ingest"), Some(&ann)).await.is(200).body.to_string();
    assert!(!template.contains(key));
    assert_eq!(created["ingest"], serde_json::from_str::<Value>(&template.replace("{key}", key)).unwrap());
    assert_eq!(created["playback"]["embed"], format!("{}/embed/{id}", control.url));

    let token = created["play_token"]["token"].as_str().unwrap();
    control.get(&format!("{path}/playback"), None).await.is_problem(404, "stream-not-found");
    assert_eq!(control.get(&format!("{path}/playback?token={token}"), None).await.is(200).body, created["playback"]);
    let token_id = created["play_token"]["id"].as_str().unwrap();
    control.delete(&format!("{path}/tokens/{token_id}"), Some(&ann)).await.is(204);
    control.get(&format!("{path}/playback?token={token}"), None).await.is(404);

    assert!(control.stream(&ann, "public").await.play_token.is_none());
    test.stop().await;
}

//! What guests learn of a stream.

use crate::media::Scene;
use kit::kv::Cmd;
use proto::{access::StreamAccess, fleet::StreamCache, keys};
use serde_json::json;

#[actix_web::test]
async fn a_disabled_accounts_streams_are_hidden_until_it_is_enabled() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let root = scene.control().admin("root").await;
    let user = format!("/v1/users/{}", scene.owner.token.user.id);
    for (disabled, status) in [(true, 404), (false, 200)] {
        control.patch(&user, Some(&root), json!({ "disabled": disabled })).await.is(200);
        let cached = async || control.parts.ports.kv.json::<StreamCache>(&keys::stream(&scene.stream)).await.unwrap();
        assert_eq!(cached().await.is_none(), disabled);
        control.patch(&scene.path(""), Some(&root), json!({ "title": "Moderated" })).await.is(200);
        assert_eq!(cached().await.is_none(), disabled, "after an admin's change");
        for path in ["", "/playback", "/preview", "/recordings"] {
            control.get(&scene.path(path), None).await.is(status);
        }
        scene.edge.get(control, &format!("/internal/v1/streams/{}", scene.stream)).await.is(status);
    }
    scene.stop().await;
}

#[actix_web::test]
async fn a_share_link_does_not_reveal_its_name() {
    let scene = Scene::start("private").await;
    let body = json!({ "action": "play", "link": true, "name": "Difficult client" });
    let link = scene.control().post(&scene.path("/tokens"), Some(&scene.owner), body).await.is(201).body;
    let opened = scene.control().post(&scene.path("/tokens:open"), None, json!({ "code": link["code"] })).await.is(200);
    assert_eq!(opened.body.get("name"), None);
    scene.stop().await;
}

#[actix_web::test]
async fn edges_learn_until_when_a_stream_had_private_media() {
    let scene = Scene::start("private").await;
    let control = scene.control();
    let key = keys::stream(&scene.stream);
    let cached = async || control.parts.ports.kv.json::<StreamAccess>(&key).await.unwrap().unwrap();
    let change = async |body| {
        control.patch(&scene.path(""), Some(&scene.owner), body).await.is(200);
        let written = cached().await;
        control.parts.ports.kv.one(Cmd::del(&key)).await.unwrap();
        let path = format!("/internal/v1/streams/{}", scene.stream);
        assert_eq!(scene.edge.get(control, &path).await.is(200).read::<StreamAccess>(), written);
        assert_eq!(cached().await, written, "after Redis has lost it");
        written.periods().live_from_ms(proto::access::Who::PUBLIC, 0).ok()
    };
    assert_eq!(change(json!({ "visibility": "public" })).await, Some(0), "it has never been live");
    scene.live("c1").await;
    for visibility in ["public", "unlisted"] {
        assert_eq!(change(json!({ "visibility": "private" })).await, None);
        let switched_ms = kit::clock::unix_ms();
        let from_ms = change(json!({ "visibility": visibility })).await;
        assert!(from_ms > Some(switched_ms));
        assert_eq!(change(json!({ "title": "Renamed", "visibility": "public" })).await, from_ms);
    }
    scene.stop().await;
}

#[actix_web::test]
async fn a_recording_whose_last_segment_reaches_into_private_media_is_private() {
    for (seconds_later, is_live, private) in [(0, true, 1), (4, true, 0), (0, false, 0)] {
        let scene = Scene::start("public").await;
        let control = scene.control();
        let owner = Some(&scene.owner);
        let database = &scene.test.database;
        database.run("UPDATE streams SET record = true").await;
        scene.live("c1").await;
        if !is_live {
            control.post(&scene.path(":end"), owner, json!({})).await.is(204);
        }
        database.run(&format!("UPDATE recordings SET stopped_at = now() - interval '{seconds_later} s'")).await;
        control.patch(&scene.path(""), owner, json!({ "visibility": "private" })).await.is(200);
        assert_eq!(
            (database.count("recordings").await, database.count("recordings WHERE private").await),
            (1, private)
        );
        scene.stop().await;
    }
}

#[actix_web::test]
async fn allowed_sites_reach_edges_and_the_iframe_but_not_guests() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let path = scene.path("");
    let set = async |sites| control.patch(&path, Some(&scene.owner), json!({ "allowed_sites": sites })).await;
    let allows = async |origin: &str| {
        control.get(&scene.path(&format!("/site-check?origin={origin}")), None).await.is(200).body["allowed"] == true
    };
    for bad in [
        json!(["https://a.example/page"]),
        json!(["*.example.com"]),
        json!(["ftp://a.example"]),
        json!(vec!["a.example"; 21]),
    ] {
        set(bad).await.is_problem(422, "invalid-value");
    }
    let expected = json!(["https://shop.example", "http://localhost:3000"]);
    assert_eq!(set(json!([" Shop.example ", "http://localhost:3000/"])).await.is(200).body["allowed_sites"], expected);
    let cached = control.parts.ports.kv.json::<StreamAccess>(&keys::stream(&scene.stream)).await.unwrap().unwrap();
    assert_eq!(json!(cached.allowed_sites), expected);
    let asked = scene.edge.get(control, &format!("/internal/v1/streams/{}", scene.stream)).await.is(200);
    assert_eq!(asked.body["allowed_sites"], expected);
    assert_eq!(control.get(&path, None).await.is(200).body.get("allowed_sites"), None);
    assert!(
        allows("https://shop.example").await && allows(&control.url).await && !allows("https://other.example").await
    );
    set(json!([])).await.is(200);
    assert!(allows("https://other.example").await);
    scene.stop().await;
}

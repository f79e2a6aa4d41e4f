//! Who sees a recording, in the API and at the edges.

use crate::{
    helpers::{PASSWORD, send},
    media::Scene,
};
use proto::{
    RecordingId,
    internal::RecordingAccess,
    viewer::{Viewer, playback_id},
};
use serde_json::{Value, json};

pub(super) async fn access(scene: &Scene, stream: &str, recording: RecordingId, token: &Value) -> RecordingAccess {
    let body = json!({ "stream": stream, "recording": recording, "token": token });
    scene.edge.post(scene.control(), "/internal/v1/recordings:access", &body).await.is(200).read()
}

async fn play_token(scene: &Scene) -> Value {
    scene.control().post(&scene.path("/tokens"), Some(&scene.owner), json!({ "action": "play" })).await.is(201).body
}

#[actix_web::test]
async fn a_recording_made_in_private_stays_private_until_it_is_published() {
    for at_start in ["private", "public"] {
        let (scene, id) = Scene::recorded(at_start).await;
        let control = scene.control();
        let owner = Some(&scene.owner);
        let path = scene.path(&format!("/recordings/{id}"));
        for visibility in ["private", "public"] {
            control.patch(&scene.path(""), owner, json!({ "visibility": visibility })).await.is(200);
        }
        let private_at_edges = async || access(&scene, scene.stream.as_str(), id, &Value::Null).await.private;
        assert!(scene.recordings().await.is_empty() && private_at_edges().await);
        control.get(&format!("{path}?token=wrong"), None).await.is_problem(404, "recording-not-found");
        control
            .get(&format!("{path}?token={}", play_token(&scene).await["token"].as_str().unwrap()), None)
            .await
            .is(200);
        assert_eq!(control.patch(&path, owner, json!({ "title": "Rehearsal" })).await.is(200).body["private"], true);

        control.patch(&path, owner, json!({ "private": false })).await.is(200);
        assert_eq!(scene.recordings().await[0].title, "Rehearsal");
        assert!(!private_at_edges().await);
        scene.stop().await;
    }
}

#[actix_web::test]
async fn a_recording_that_reaches_back_into_private_media_is_private() {
    for (seconds_later, private) in [(0, true), (41, false)] {
        let scene = Scene::start("private").await;
        let control = scene.control();
        let owner = Some(&scene.owner);
        scene.live("pub").await;
        control.patch(&scene.path(""), owner, json!({ "visibility": "public" })).await.is(200);
        let backdate = format!("UPDATE streams SET private_media_at = private_media_at - interval '{seconds_later} s'");
        scene.test.database.run(&backdate).await;
        let recorder = scene.test.another(&[("RECORDINGS_URL", "file:///recordings")]).await;
        assert_eq!(recorder.post(&scene.path("/recordings"), owner, json!({})).await.body["private"], private);
        recorder.stop().await;
        scene.stop().await;
    }
}

#[actix_web::test]
async fn edges_learn_of_revoked_tokens_disabled_owners_and_deletions() {
    let (scene, id) = Scene::recorded("public").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    play_token(&scene).await;
    let token = control.get(&scene.path("/tokens"), owner).await.body["items"][0]["id"].clone();
    let now = async || access(&scene, scene.stream.as_str(), id, &token).await;
    assert!(now().await.exists && !now().await.token_revoked);
    assert!(!access(&scene, "other", id, &token).await.exists);
    scene.test.database.run("UPDATE tokens SET expires_at = now()").await;
    control.delete(&scene.path(&format!("/tokens/{}", token.as_str().unwrap())), owner).await.is(204);
    assert!(now().await.token_revoked);
    scene.test.database.run("UPDATE users SET disabled_at = now()").await;
    assert!(!now().await.exists);
    scene.test.database.run("UPDATE users SET disabled_at = NULL").await;
    control.delete(&scene.path(&format!("/recordings/{id}")), owner).await.is(204);
    assert!(!now().await.exists);
    let page = async |after: Value| {
        scene.edge.post(control, "/internal/v1/recordings:list", &json!({ "after": after })).await.body
    };
    assert_eq!(page(Value::Null).await, json!([{ "id": id, "stream": scene.stream, "ready": false }]));
    assert_eq!(page(json!(id)).await, json!([]));
    scene.stop().await;
}

#[actix_web::test]
async fn an_api_key_lists_and_downloads_its_accounts_recordings() {
    let (scene, id) = Scene::recorded("private").await;
    let control = scene.control();
    let eve = scene.control().user("eve").await;
    let body = json!({ "name": "Archive", "scopes": ["streams:read"] });
    let key = control.post("/v1/auth/api-keys", Some(&scene.owner), body).await.is(201).body;
    let client = reqwest::Client::builder().redirect(reqwest::redirect::Policy::none()).build().unwrap();
    let get = |path: &str| send(client.get(format!("{}{path}", control.url)).bearer_auth(key["key"].as_str().unwrap()));
    let listed = get("/v1/recordings").await.is(200).body;
    assert_eq!(listed["items"][0]["id"], json!(id));
    assert_eq!(control.get("/v1/recordings", Some(&eve)).await.is(200).body["items"], json!([]));
    get("/v1/recordings/storage").await.is_problem(403, "scope-missing");

    let path = scene.path(&format!("/recordings/{id}/download"));
    control.get(&path, Some(&eve)).await.is(404);
    let redirect = get(&path).await.is(302);
    let (url, value) = redirect.header("location").unwrap().split_once("?v=").unwrap();
    assert_eq!(listed["items"][0]["mp4"], url);
    let value = Viewer::open(value, &control.parts.ports.secrets.get().unwrap().keyring, &scene.stream).unwrap();
    assert_eq!(value.session, playback_id(id));
    let clip = get(&format!("{path}?from=1&to=2.5")).await.is(302);
    assert!(clip.header("location").unwrap().ends_with("&from=1&to=2.5"));
    get(&format!("{path}?start=1")).await.is(400);
    scene.stop().await;
}

#[actix_web::test]
async fn downloads_end_with_the_sign_in_key_or_role_that_requested_them() {
    let (scene, id) = Scene::recorded("private").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    let other = control.login(&scene.owner.email).await;
    let admin = control.admin("admin").await;
    let key = control.post("/v1/auth/api-keys", owner, json!({ "name": "A", "scopes": ["streams:read"] })).await.body;
    let [own, other, admin] = [&scene.owner, &other, &admin].map(|who| who.token.access_token.as_str());
    let client = reqwest::Client::builder().redirect(reqwest::redirect::Policy::none()).build().unwrap();
    let url = format!("{}{}", control.url, scene.path(&format!("/recordings/{id}/download")));
    let is_revoked = async |token| access(&scene, scene.stream.as_str(), id, &json!(token)).await.token_revoked;
    let mut issued = Vec::new();
    for bearer in [own, other, admin, key["key"].as_str().unwrap()] {
        let redirect = send(client.get(&url).bearer_auth(bearer)).await.is(302);
        let (_, value) = redirect.header("location").unwrap().split_once("?v=").unwrap();
        let token =
            Viewer::open(value, &control.parts.ports.secrets.get().unwrap().keyring, &scene.stream).unwrap().token;
        assert!(!is_revoked(token).await);
        issued.push((bearer, token));
    }

    let change = json!({ "current_password": PASSWORD, "password": "another long password" });
    control.post("/v1/auth/password", owner, change).await.is(204);
    let keys = control.get("/v1/auth/api-keys", owner).await.body;
    control.delete(&format!("/v1/auth/api-keys/{}", keys["items"][0]["id"].as_str().unwrap()), owner).await.is(204);
    scene.test.database.run("UPDATE users SET role = 'user'").await;
    for (bearer, token) in issued {
        send(client.get(&url).bearer_auth(bearer)).await.is(if bearer == own { 302 } else { 401 });
        assert_eq!(is_revoked(token).await, bearer != own);
    }
    scene.stop().await;
}

#[actix_web::test]
async fn a_download_does_not_return_with_its_makers_right() {
    let (scene, id) = Scene::recorded("private").await;
    let control = scene.control();
    let manager = control.user("manager").await;
    let other = control.post("/v1/streams", Some(&scene.owner), json!({ "title": "Other" })).await.is(201).body;
    let other = other["stream"]["id"].as_str().unwrap();
    let stream = scene.stream.as_str();
    let add = async |stream: &str| {
        let body = json!({ "email": manager.email });
        control.post(&format!("/v1/streams/{stream}/managers"), Some(&scene.owner), body).await.is(201);
    };
    let remove = async |stream: &str| {
        let path = format!("/v1/streams/{stream}/managers/{}", manager.token.user.id);
        control.delete(&path, Some(&scene.owner)).await.is(204);
    };
    let client = reqwest::Client::builder().redirect(reqwest::redirect::Policy::none()).build().unwrap();
    let download = async |stream: &str| {
        let range = "from=2020-01-01T00:00:00Z&to=2020-01-01T00:01:00Z";
        let url = format!("{}/v1/streams/{stream}/timeline/download?{range}", control.url);
        let redirect = send(client.get(url).bearer_auth(&manager.token.access_token)).await.is(302);
        let (_, query) = redirect.header("location").unwrap().split_once('?').unwrap();
        let value = query.split('&').find_map(|pair| pair.strip_prefix("v=")).unwrap();
        let secrets = control.parts.ports.secrets.get().unwrap();
        Viewer::open(value, &secrets.keyring, &proto::StreamId::parse(stream).unwrap()).unwrap().token
    };
    let is_revoked = async |token| access(&scene, stream, id, &json!(token)).await.token_revoked;
    add(stream).await;
    add(other).await;
    let first = download(stream).await;
    download(other).await;

    remove(other).await;
    assert!(!is_revoked(first).await, "losing another stream ends nothing here");
    remove(stream).await;
    add(stream).await;
    assert!(!is_revoked(download(stream).await).await);
    assert!(is_revoked(first).await);
    scene.stop().await;
}

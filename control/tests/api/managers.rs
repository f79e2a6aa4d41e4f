//! Managers, transfers, and accounts that only watch.

use crate::{
    helpers::{Session, send, signed},
    media::Scene,
};
use control::{http::Right, routes::table};
use reqwest::Method;
use serde_json::{Value, json};

impl Scene {
    pub(crate) async fn manager(&self, name: &str) -> Session {
        let user = self.control().user(name).await;
        self.control().post(&self.path("/managers"), Some(&self.owner), json!({ "email": user.email })).await.is(201);
        self.control().post(&self.path("/managers:accept"), Some(&user), json!({})).await.is(200);
        user
    }

    pub(crate) async fn dismiss(&self, manager: &Session) {
        let path = self.path(&format!("/managers/{}", manager.token.user.id));
        self.control().delete(&path, Some(&self.owner)).await.is(204);
    }

    pub(crate) async fn make(&self, who: &Session, rest: &str, body: Value) -> Value {
        self.control().post(&self.path(rest), Some(who), body).await.is(201).body
    }

    /// Whether edges find the token in Redis.
    pub(crate) async fn accepts(&self, token: &Value) -> bool {
        let key = proto::keys::token(&serde_json::from_value(token["id"].clone()).unwrap());
        !self.control().parts.ports.kv.one(kit::kv::Cmd::get(&key)).await.unwrap().is_nil()
    }

    async fn publishes_with(&self, client: &str, key: &str) -> bool {
        let hook = self.node.body("on_publish", "rtmp", client, self.stream.as_str(), &format!("?token={key}"));
        self.node.connect(client, self.stream.as_str(), true, 1);
        self.node.hook(self.control(), &hook).await == 0
    }
}

#[actix_web::test]
async fn every_route_of_a_stream_is_open_to_its_managers_only() {
    let scene = Scene::start("private").await;
    let control = scene.control();
    let manager = scene.manager("max").await;
    let former = scene.manager("fay").await;
    scene.dismiss(&former).await;
    control.patch(&scene.path(""), Some(&scene.owner), json!({ "audience": { "signed_in": true } })).await.is(200);
    let mut refused = Vec::new();
    for row in table().into_iter().filter(|row| row.right == Right::Owner) {
        let path =
            row.path.replace("{stream}", scene.stream.as_str()).replace("{user}", &former.token.user.id.to_string());
        let request = || control.request(Method::from_bytes(row.method.as_str().as_bytes()).unwrap(), &path);
        let call = async |who| send(signed(request(), Some(who)).json(&json!({ "email": manager.email }))).await;
        call(&former).await.is_problem(404, "stream-not-found");
        // A download redirects to an edge.
        if !path.ends_with("/download") {
            let response = call(&manager).await;
            assert!(
                response.body["code"] != "stream-not-found" && response.status.as_u16() < 429,
                "{row:?}: {response:?}"
            );
            refused.extend(
                (response.status == 403).then(|| format!("{} {}", row.method, row.path.replace("/v1/streams/", ""))),
            );
        }
    }
    assert_eq!(
        refused,
        ["POST {stream}:transfer", "DELETE {stream}", "POST {stream}/managers", "DELETE {stream}/managers/{user}"]
    );
    for (who, count) in [(&manager, 1), (&former, 0)] {
        assert_eq!(control.get("/v1/streams?owner=me", Some(who)).await.body["items"].as_array().unwrap().len(), count);
    }
    scene.stop().await;
}

#[actix_web::test]
async fn removing_a_manager_ends_what_they_made_and_nothing_else() {
    let scene = Scene::start("private").await;
    let control = scene.control();
    let max = scene.manager("max").await;
    let mut made = Vec::new();
    for who in [&max, &scene.owner] {
        scene
            .make(who, "/outputs", json!({ "name": who.email, "url": "rtmp://example.com/live", "stream_key": "k" }))
            .await;
        for kind in ["link", "invitation", "preview"] {
            made.push((
                scene.make(who, "/tokens", json!({ "action": "play", kind: true })).await,
                who.email != max.email,
            ));
        }
    }
    let kept = scene.make(&scene.owner, "/keys", json!({ "name": "Hall" })).await;
    let main = control.post(&scene.path(":rotate-key"), Some(&max), json!({})).await.is(200).body;
    let mut events = signed(control.request(Method::GET, "/v1/events"), Some(&max)).send().await.unwrap();
    assert!(scene.publishes_with("max", main["stream_key"].as_str().unwrap()).await);
    while !String::from_utf8_lossy(&events.chunk().await.unwrap().unwrap()).contains("stream_live") {}
    let session = format!("/v1/sessions/{}", scene.route().await["session"].as_str().unwrap());
    control.get(&session, Some(&max)).await.is(200);

    scene.dismiss(&max).await;
    scene.node.has_kicked("max").await;
    events.text().await.unwrap();
    control.get(&session, Some(&max)).await.is(404);
    for (token, is_kept) in &made {
        assert_eq!(scene.accepts(token).await, *is_kept, "{token}");
    }
    assert!(!scene.publishes_with("again", main["stream_key"].as_str().unwrap()).await);
    assert!(scene.publishes_with("hall", kept["stream_key"].as_str().unwrap()).await);
    let database = &scene.test.database;
    assert_eq!(database.count("outputs WHERE enabled = (name LIKE 'owner%')").await, 2);
    assert_eq!(
        database
            .count(&format!("audit_log WHERE action = 'stream.rotate_key' AND actor = '{}'", max.token.user.id))
            .await,
        1
    );
    scene.stop().await;
}

#[actix_web::test]
async fn a_live_stream_is_handed_over_with_its_recordings() {
    let scene = Scene::start("private").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    let max = scene.manager("max").await;
    scene.test.database.run("UPDATE streams SET record = true; UPDATE stream_keys SET made_by = NULL").await;
    scene.live("pub").await;
    let transfer = async |email: &str| control.post(&scene.path(":transfer"), owner, json!({ "email": email })).await;
    transfer("nobody@example.org").await.is_problem(404, "user-not-found");
    transfer(&control.user("eve").await.email).await.is_problem(422, "invalid-value");
    assert_eq!(transfer(&max.email).await.is(200).body["owner"], json!(max.token.user.id));
    transfer(&scene.owner.email).await.is_problem(403, "forbidden");
    assert!(control.get(&scene.path(""), owner).await.is(200).body["live"].is_object());

    control.delete(&scene.path(&format!("/managers/{}", scene.owner.token.user.id)), Some(&max)).await.is(204);
    scene.node.has_kicked("pub").await;
    for (who, count) in [(Some(&max), 1), (owner, 0)] {
        assert_eq!(control.get("/v1/recordings", who).await.body["items"].as_array().unwrap().len(), count);
    }
    scene.stop().await;
}

#[actix_web::test]
async fn invitations_outlast_the_organiser_who_left() {
    let scene = Scene::start("private").await;
    let control = scene.control();
    let account = format!("/v1/users/{}", scene.owner.token.user.id);
    let root = control.admin("root").await;
    let bob = control.user("bob").await;
    let invitation = scene.make(&scene.owner, "/tokens", json!({ "action": "play", "invitation": true })).await;
    let preview = scene.make(&scene.owner, "/tokens", json!({ "action": "play", "preview": true })).await;
    let disable =
        async |to: &str| control.patch(&account, Some(&root), json!({ "disabled": true, "transfer_to": to })).await;
    disable("nobody@example.org").await.is(404);
    assert_eq!(control.login(&scene.owner.email).await.token.user.streams, Some(1), "nothing has changed");

    disable(&bob.email).await.is(200);
    assert_eq!(control.get(&scene.path(""), Some(&bob)).await.is(200).body["can_manage"], true);
    control.get(&scene.path(""), Some(&scene.owner)).await.is(404);
    control.post(&scene.path("/tokens:open"), None, json!({ "code": invitation["code"] })).await.is(200);
    assert!(!scene.accepts(&preview).await && !scene.publishes_with("old", &scene.made.stream_key).await);
    scene.stop().await;
}

#[actix_web::test]
async fn a_transfer_does_not_revive_the_key_of_a_disabled_owner() {
    let scene = Scene::start("private").await;
    let control = scene.control();
    let root = control.admin("root").await;
    let bob = control.user("bob").await;
    let account = format!("/v1/users/{}", scene.owner.token.user.id);
    control.patch(&account, Some(&root), json!({ "disabled": true })).await.is(200);
    control.post(&scene.path(":transfer"), Some(&root), json!({ "email": bob.email })).await.is(200);
    assert!(!scene.publishes_with("old", &scene.made.stream_key).await);
    scene.stop().await;
}

#[actix_web::test]
async fn a_watch_only_account_runs_nothing() {
    let scene = Scene::start("private").await;
    let control = scene.control();
    let max = scene.manager("max").await;
    let root = control.admin("root").await;
    let limit = async |who: &Session| {
        control.patch(&format!("/v1/users/{}", who.token.user.id), Some(&root), json!({ "watch_only": true })).await
    };
    limit(&scene.owner).await.is_problem(409, "owns-streams");
    assert_eq!(limit(&max).await.is(200).body["watch_only"], true);
    control.get(&scene.path("/keys"), Some(&max)).await.is(404);
    control.post("/v1/streams", Some(&max), json!({ "title": "Mine" })).await.is_problem(403, "watch-only");
    for route in ["/managers", ":transfer"] {
        control.post(&scene.path(route), Some(&root), json!({ "email": max.email })).await.is(422);
    }
    scene.stop().await;
}

#[actix_web::test]
async fn a_change_that_is_based_on_outdated_access_is_refused() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    let max = scene.manager("max").await;
    let path = scene.path("");
    assert_eq!(control.get(&path, None).await.is(200).body.get("access_version"), None);
    let changes = [
        json!({ "visibility": "private" }),
        json!({ "audience": { "users": ["ann@example.com", "bob@example.com"] } }),
        json!({ "audience": { "users": ["ann@example.com"] } }),
        json!({ "allowed_sites": ["https://example.com"] }),
        json!({ "max_viewers": 5 }),
        json!({ "review_recordings": false }),
    ];
    for change in changes {
        let loaded = control.get(&path, owner).await.is(200).body;
        let present = control.patch(&path, Some(&max), change.clone()).await.is(200).body;
        let stale = json!({ "title": "Lost", "visibility": "public", "if_access_version": loaded["access_version"] });
        control.patch(&path, owner, stale).await.is_problem(409, "access-changed");
        let after = control.get(&path, owner).await.is(200).body;
        for name in ["title", "visibility", "audience", "updated_at", "access_version"] {
            assert_eq!(after[name], present[name], "{name} after {change}");
        }
    }

    // Other settings are no conflict, and only one of two concurrent changes is stored.
    let version = control.get(&path, owner).await.body["access_version"].clone();
    control.patch(&path, Some(&max), json!({ "title": "Renamed" })).await.is(200);
    let change = |visibility| json!({ "visibility": visibility, "if_access_version": version });
    let (first, second) = tokio::join!(
        control.patch(&path, owner, change("public")),
        control.patch(&path, Some(&max), change("unlisted"))
    );
    let mut statuses = [first.status, second.status];
    statuses.sort_unstable();
    assert_eq!(statuses, [200, 409]);
    scene.stop().await;
}

//! Consent to manage a stream, and what ends with the right to manage it.

use crate::{
    helpers::{Session, until},
    media::Scene,
};
use control::{http::Right, routes::table};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};

impl Scene {
    /// A preview token, a share link, a key and a restream.
    async fn credentials_of(&self, who: &Session) -> [Value; 4] {
        let restream = json!({ "name": who.email, "url": "rtmp://example.com/live", "stream_key": "k" });
        [
            self.make(who, "/tokens", json!({ "action": "play", "preview": true })).await,
            self.make(who, "/tokens", json!({ "action": "play", "link": true })).await,
            self.make(who, "/keys", json!({ "name": who.email })).await,
            self.make(who, "/outputs", restream).await,
        ]
    }

    async fn still_work(&self, [preview, link, key, restream]: &[Value; 4]) -> [bool; 4] {
        let exists = async |rows: &str, made: &Value| {
            self.test.database.count(&format!("{rows} AND id = '{}'", made["id"].as_str().unwrap())).await == 1
        };
        [
            self.accepts(preview).await,
            self.accepts(link).await,
            exists("stream_keys WHERE expires_at IS NULL", key).await,
            exists("outputs WHERE enabled", restream).await,
        ]
    }
}

#[actix_web::test]
async fn a_stream_enters_an_accounts_lists_name_and_quota_only_with_its_consent() {
    let scene = Scene::start("private").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    let vic = control.user("vic").await;
    let root = control.admin("root").await;
    scene.configure(json!({ "metadata": { "room": "42" } })).await.is(200);
    scene.finished(0).await;
    let email = json!({ "email": vic.email });
    assert_eq!(control.post(&scene.path("/managers"), owner, email.clone()).await.is(201).body["pending"], true);
    let lists = async || {
        let mut counts = Vec::new();
        for path in ["streams?owner=me", "streams?metadata=room:42", "recordings", "streams?owner=offered"] {
            counts.push(
                control.get(&format!("/v1/{path}"), Some(&vic)).await.is(200).body["items"].as_array().unwrap().len(),
            );
        }
        counts
    };
    assert_eq!(lists().await, [0, 0, 0, 1]);
    control.patch(&scene.path(""), Some(&vic), json!({ "title": "It has access" })).await.is(200);
    let transfer = async || control.post(&scene.path(":transfer"), owner, email.clone()).await;
    transfer().await.is_problem(409, "manager-not-accepted");

    control.post(&scene.path("/managers:accept"), Some(&vic), json!({})).await.is(200);
    assert!(control.post(&scene.path("/managers"), owner, email.clone()).await.is(201).body["pending"].is_null());
    assert_eq!(lists().await, [1, 1, 1, 0]);
    scene.live("pub").await;
    let quota = format!("/v1/users/{}/quota", vic.token.user.id);
    control.put(&quota, Some(&root), json!({ "live_streams": 0 })).await.is(200);
    transfer().await.is_problem(409, "quota-exceeded");
    control.put(&quota, Some(&root), json!({ "live_streams": 1 })).await.is(200);
    transfer().await.is(200);

    let bob = json!({ "email": control.user("bob").await.email });
    assert!(control.post(&scene.path("/managers"), Some(&root), bob).await.is(201).body["pending"].is_null());
    scene.stop().await;
}

#[actix_web::test]
async fn what_an_administrator_made_for_others_ends_with_the_role() {
    let scene = Scene::start("private").await;
    let control = scene.control();
    let root = control.admin("root").await;
    let own = scene.credentials_of(&scene.owner).await;
    for (name, change, link_stays) in
        [("ada", json!({ "disabled": true }), true), ("bea", json!({ "role": "user" }), false)]
    {
        let admin = control.admin(name).await;
        let made = scene.credentials_of(&admin).await;
        assert_eq!(scene.still_work(&made).await, [true; 4]);
        control.patch(&format!("/v1/users/{}", admin.token.user.id), Some(&root), change).await.is(200);
        assert_eq!(scene.still_work(&made).await, [false, link_stays, false, false], "{name}");

        // The owner takes over the restream by turning it on.
        let restream = scene.path(&format!("/outputs/{}", made[3]["id"].as_str().unwrap()));
        control.patch(&restream, Some(&scene.owner), json!({ "enabled": true })).await.is(200);
        control
            .patch(&format!("/v1/users/{}", admin.token.user.id), Some(&root), json!({ "watch_only": false }))
            .await
            .is(200);
        assert!(scene.still_work(&made).await[3]);
    }
    assert_eq!(scene.still_work(&own).await, [true; 4]);
    scene.stop().await;
}

#[actix_web::test]
async fn what_a_migration_or_a_restore_withdraws_ends_in_redis_at_the_next_start() {
    let scene = Scene::start("private").await;
    let admin = scene.control().admin("ada").await;
    let left = scene.credentials_of(&admin).await;
    let of_manager = scene.credentials_of(&scene.manager("max").await).await;
    scene.test.database.run("UPDATE users SET role = 'user'; SELECT withdraw_leftovers()").await;
    let upgraded = scene.test.another(&[]).await;
    until("they are withdrawn", async || (scene.still_work(&left).await == [false; 4]).then_some(())).await;
    assert_eq!(scene.still_work(&of_manager).await, [true; 4]);
    upgraded.stop().await;
    scene.stop().await;
}

/// A body that the route would accept, or `None` if it reads none.
fn body_for(method: &str, route: &str, recording: &Value) -> Option<Value> {
    let name = json!({ "name": "Late" });
    Some(match (method, route.strip_prefix("/v1/streams/{stream}").unwrap()) {
        ("GET" | "DELETE", _) | (_, ":end" | "/recordings" | "/managers:accept") => return None,
        (_, route) if route.ends_with(":stop") || route.ends_with(":restore") => return None,
        // Only the owner chooses these, and uploads have their own test.
        (_, ":transfer" | "/managers" | "/picture" | "/recordings/{recording}/captions/{language}") => return None,
        (_, "" | "/recordings/{recording}") => json!({ "title": "Late" }),
        (_, ":rotate-key" | "/srt-passphrase" | "/retention") => json!({}),
        (_, "/keys" | "/outputs/{output}") => name,
        (_, "/tokens") => json!({ "action": "play" }),
        (_, "/tokens:revoke") => json!({ "viewer_id": "ann" }),
        (_, "/replay") => json!({ "recording": recording["id"] }),
        (_, "/clips") => json!({ "from": recording["started_at"], "to": time_now() }),
        (_, "/source") => json!({ "url": "rtsp://camera.example.com/live" }),
        (_, "/outputs") => json!({ "name": "Late", "url": "rtmp://example.com/live", "stream_key": "k" }),
        (_, "/announcements") => json!({ "kind": "invitation" }),
        (_, other) => panic!("this test needs a body for {method} {other}"),
    })
}

fn time_now() -> String {
    time::OffsetDateTime::now_utc().format(&time::format_description::well_known::Rfc3339).unwrap()
}

#[actix_web::test]
async fn a_request_that_ends_after_its_managers_removal_changes_nothing() {
    let scene = Scene::start("private").await;
    let smtp = format!("smtp://127.0.0.1:{}?tls=off", kit::testing::free_port());
    let settings = [
        ("SOURCES_FOR_USERS", "true"),
        ("SITE_URL", "https://live.example.org"),
        ("SMTP_URL", &smtp),
        ("REGISTRATION", "closed"),
    ];
    let control = scene.test.another(&settings).await;
    let database = &scene.test.database;
    let max = scene.control().user("max").await;
    let id = scene.finished(0).await;
    let recording = control.get(&scene.path(&format!("/recordings/{id}")), Some(&scene.owner)).await.is(200).body;
    let [.., output] = scene.credentials_of(&scene.owner).await;
    let entries = database.count("audit_log").await;
    for row in table().into_iter().filter(|row| row.right == Right::Owner) {
        let Some(body) = body_for(row.method.as_str(), row.path, &recording).map(|body| body.to_string()) else {
            continue;
        };
        database
            .run(&format!("INSERT INTO stream_managers VALUES ('{}', '{}')", scene.stream, max.token.user.id))
            .await;
        // The removal holds the stream's lock, as it does in the API, and commits once the request has passed its guard.
        let removal = database.client().await;
        removal
            .batch_execute("BEGIN; SELECT FROM streams FOR NO KEY UPDATE; DELETE FROM stream_managers")
            .await
            .unwrap();
        let path = row.path.replace("{stream}", scene.stream.as_str()).replace("{recording}", &id.to_string());
        let request = format!(
            "{} {} HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer {}\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
            row.method,
            path.replace("{output}", output["id"].as_str().unwrap()),
            max.token.access_token,
            body.len()
        );
        let mut socket =
            BufReader::new(tokio::net::TcpStream::connect(control.url.trim_start_matches("http://")).await.unwrap());
        socket.write_all(request.as_bytes()).await.unwrap();
        database.lock_waits(1).await;
        removal.batch_execute("COMMIT").await.unwrap();
        let mut status = String::new();
        socket.read_line(&mut status).await.unwrap();
        assert!(status.contains(" 404 "), "{row:?}: {status}");
    }
    assert_eq!(database.count("audit_log").await, entries);
    control.stop().await;
    scene.stop().await;
}

#[actix_web::test]
async fn a_token_that_was_refused_while_its_owner_was_disabled_works_again() {
    let scene = Scene::start("private").await;
    let control = scene.control();
    let root = control.admin("root").await;
    let token = scene.make(&scene.owner, "/tokens", json!({ "action": "play" })).await;
    let page = scene.path(&format!("?token={}", token["token"].as_str().unwrap()));
    let account = format!("/v1/users/{}", scene.owner.token.user.id);
    for (disabled, status) in [(true, 404), (false, 200)] {
        control.patch(&account, Some(&root), json!({ "disabled": disabled })).await.is(200);
        control.get(&page, None).await.is(status);
    }
    scene.stop().await;
}

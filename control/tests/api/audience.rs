//! A crowd behind one address: what it costs PostgreSQL, that it gets in, and that it loses its rights at once.

use crate::{
    helpers::{Control, PASSWORD, Test, until},
    media::Scene,
};
use control::store::snapshots::READS;
use futures_util::{StreamExt as _, future::join_all, stream};
use serde_json::{Value, json};
use std::{collections::HashSet, time::Instant};

/// Uses up the stream's own reads, so that further requests share one.
async fn crowd(control: &Control, path: &str) {
    join_all((0..3 * READS.burst).map(async |_| control.get(path, None).await.is(200))).await;
}

async fn issue(scene: &Scene, link: bool) -> Value {
    let body = json!({ "action": "play", "link": link });
    scene.control().post(&scene.path("/tokens"), Some(&scene.owner), body).await.is(201).body
}

fn with_token(scene: &Scene, rest: &str, token: &Value) -> String {
    scene.path(&format!("{rest}?token={}", token["token"].as_str().unwrap()))
}

#[actix_web::test]
async fn viewers_share_reads_and_the_owner_does_not() {
    let scene = Scene::start("private").await;
    let control = scene.control();
    let database = &scene.test.database;
    let path = with_token(&scene, "", &issue(&scene, false).await);
    let bob = control.user("bob").await;
    // Every statement now sees another name, so the names count the reads.
    let view = "ALTER TABLE users RENAME TO stored_users; ALTER TABLE stored_users DROP display_name CASCADE;
                CREATE VIEW users AS SELECT *, random()::text AS display_name FROM stored_users";
    database.run(view).await;
    let name = async |who| control.get(&path, who).await.is(200).body["owner_name"].to_string();
    let started = Instant::now();
    let polls = stream::iter([None, Some(&bob)]).cycle().take(1_000).map(&name);
    let reads = polls.buffer_unordered(16).collect::<HashSet<_>>().await.len() as u64;
    assert!((READS.burst..=READS.burst + started.elapsed().as_secs() + 1).contains(&reads), "{reads} reads");
    assert_ne!(name(Some(&scene.owner)).await, name(Some(&scene.owner)).await);
    scene.stop().await;
}

#[actix_web::test]
async fn a_crowd_loses_its_rights_at_once() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    let path = scene.path("");
    let tokens = [issue(&scene, false).await, issue(&scene, false).await, issue(&scene, false).await];
    let [revoked, unannounced, kept] = tokens.each_ref().map(|token| with_token(&scene, "", token));
    let id = |index: usize| tokens[index]["id"].as_str().unwrap();
    crowd(control, &path).await;
    control.patch(&path, owner, json!({ "visibility": "private", "description": "secret" })).await.is(200);
    control.get(&path, None).await.is(404);
    control.get(&scene.path("/recordings"), None).await.is(404);

    crowd(control, &revoked).await;
    control.delete(&scene.path(&format!("/tokens/{}", id(0))), owner).await.is(204);
    control.get(&revoked, None).await.is(404);

    // As if another control-api had revoked it while Redis was down.
    crowd(control, &unannounced).await;
    scene.test.database.run(&format!("UPDATE tokens SET revoked_at = now() WHERE id = '{}'", id(1))).await;
    until("it is refused", async || (control.get(&unannounced, None).await.status == 404).then_some(())).await;

    crowd(control, &kept).await;
    assert_eq!(control.get(&kept, None).await.body.get("description"), None);
    control.delete(&path, owner).await.is(204);
    control.get(&kept, None).await.is(404);
    scene.stop().await;
}

#[actix_web::test]
async fn the_status_counts_who_waited_and_versions_the_visible_recordings() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    let path = scene.path("");
    scene.test.database.run("UPDATE streams SET record = true").await;
    let holder = with_token(&scene, "", &issue(&scene, false).await);
    let version = async |path: &str| control.get(path, None).await.is(200).body["recordings_version"].clone();
    let empty = version(&path).await;
    crowd(control, &path).await;
    scene.live("pub").await;
    let live = until("it is live", async || control.get(&path, None).await.body.get("live").cloned()).await;
    assert!(live["viewers"] == 0 && live["audience"].as_u64() >= Some(READS.burst), "{live}");
    assert_ne!(version(&path).await, empty);

    let list = async || control.get(&scene.path("/recordings"), None).await.is(200).body["items"].clone();
    let recording = scene.path(&format!("/recordings/{}", list().await[0]["id"].as_str().unwrap()));
    control.patch(&recording, owner, json!({ "private": true })).await.is(200);
    assert_ne!(version(&holder).await, empty);
    assert_eq!((version(&path).await, list().await), (empty, json!([])));
    scene.stop().await;
}

#[actix_web::test]
async fn a_thousand_open_a_link_beside_colleagues_with_a_wrong_one() {
    let scene = Scene::start("private").await;
    let path = scene.path("/tokens:open");
    let link = issue(&scene, true).await;
    let open = async |code: Value| scene.control().post(&path, None, json!({ "code": code })).await;
    open(link["code"].clone()).await.is(200);
    let pair = async |_| {
        open(link["code"].clone()).await.is(200);
        open(json!("wrong")).await.status
    };
    let started = Instant::now();
    let wrong: Vec<_> = stream::iter(0..1_000).map(pair).buffer_unordered(8).collect().await;
    let checked = wrong.iter().filter(|status| **status != 429).count() as u64;
    assert!(checked <= 60 + 2 * (started.elapsed().as_secs() + 1), "{checked} wrong codes were checked");
    scene.stop().await;
}

#[actix_web::test]
async fn a_company_signs_in_together_despite_typos() {
    let test = Test::start().await;
    let control = &test.control;
    control.user("ann").await;
    let colleagues = "INSERT INTO users SELECT copy.* FROM users, generate_series(0, 119) n,
        jsonb_populate_record(users, jsonb_build_object('id', gen_random_uuid(), 'email', n || '@example.org', 'handle', null)) copy";
    test.database.run(colleagues).await;
    let sign_in = async |n: u32| {
        let body = |password| json!({ "email": format!("{n}@example.org"), "password": password });
        if n.is_multiple_of(4) {
            control.post("/v1/auth/login", None, body("a mistyped password")).await.is(401);
        }
        let granted = control.post("/v1/auth/login", None, body(PASSWORD)).await.is(200).body;
        control.post("/v1/auth/refresh", None, json!({ "refresh_token": granted["refresh_token"] })).await.is(200);
    };
    stream::iter(0..120).for_each_concurrent(24, sign_in).await;
    test.stop().await;
}

#[actix_web::test]
async fn the_service_raises_its_limit_on_open_files() {
    let test = Test::start().await;
    let service = tokio::process::Command::new("/bin/sh")
        .args(["-c", "ulimit -Sn 256 && exec \"$0\"", env!("CARGO_BIN_EXE_control-api")])
        .env_clear()
        .envs([("DATABASE_URL", &*test.database.url), ("REDIS_URL", &test.redis.url())])
        .envs([("JWT_SECRET", crate::helpers::JWT_SECRET), ("CONTROL_LISTEN", "127.0.0.1:0")])
        .kill_on_drop(true)
        .spawn()
        .unwrap();
    let read = |file| std::fs::read_to_string(format!("/proc/{}/{file}", service.id().unwrap())).unwrap();
    until("the shell has lowered the limit", async || (read("comm") == "control-api\n").then_some(())).await;
    let soft_limit = || read("limits").split_once("open files")?.1.split_whitespace().next()?.parse::<u64>().ok();
    until("it is raised", async || soft_limit().filter(|files| *files > 256)).await;
    drop(service);
    test.stop().await;
}

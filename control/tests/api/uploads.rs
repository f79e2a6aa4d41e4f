//! What all uploads have in common: rights before the body, shares of memory and work, and the storage quota.

mod flood;
mod parsers;
mod raw;

use crate::{
    helpers::{Control, Session, TestResponse, until},
    media::Scene,
    pictures::{png, put},
};
use control::{
    limits::Sender,
    store::pg::{Db as _, column, quotas},
};
use futures_util::{FutureExt as _, future::join_all};
use proto::{RecordingId, UserId};
use raw::{Begun, begin};
use serde_json::json;

const MIB: usize = 1024 * 1024;
const ACCOUNT_SHARE: usize = 4 * MIB;
const FILE: &str = "00:01.000 --> 00:02.000\nHello\n";

fn captions_path(scene: &Scene, id: RecordingId, language: &str) -> String {
    scene.path(&format!("/recordings/{id}/captions/{language}"))
}

/// Begins an upload, and waits until it has passed every check that comes before the body.
async fn admitted(control: &Control, route: &str, who: &Session, length: usize) -> Begun {
    let begun = begin(&control.url, route, &who.token.access_token, Some(length)).await;
    let sender = Sender::Account(who.token.user.id);
    let is_reserved = || control.parts.limits.reserve(&sender, ACCOUNT_SHARE).now_or_never().is_none();
    until("its memory is reserved", async || is_reserved().then_some(())).await;
    begun
}

#[track_caller]
fn assert_told_to_retry(response: &TestResponse) {
    assert!(response.is_problem(429, "too-many-uploads").header("retry-after").is_some());
}

#[actix_web::test]
async fn rights_target_and_size_are_checked_before_the_body_arrives() {
    let (scene, id) = Scene::recorded("public").await;
    let control = scene.test.another(&[("SOURCES_FOR_USERS", "true")]).await;
    let viewer = control.user("viewer").await;
    scene.test.database.run("UPDATE users SET watch_only = true WHERE email = 'viewer@example.org'").await;
    let captions = |id| format!("PUT {}", captions_path(&scene, id, "en"));
    for (route, who, length, code) in [
        (captions(RecordingId::from_bytes([7; 16])), &scene.owner, 100, "recording-not-found"),
        (captions(id), &viewer, 100, "forbidden"),
        (captions(id), &scene.owner, 2 * MIB + 1, "body-too-large"),
        (format!("PUT {}", scene.path("/picture")), &viewer, 100, "forbidden"),
        ("POST /v1/sources:test".to_owned(), &viewer, 100, "watch-only"),
        ("POST /v1/sources:import?dry_run=true".to_owned(), &viewer, 100, "watch-only"),
    ] {
        let answer = begin(&control.url, &route, &who.token.access_token, Some(length)).await.finish(b"").await;
        assert_eq!(answer.code, code, "{route}");
    }
    control.stop().await;
    scene.stop().await;
}

#[actix_web::test]
async fn a_right_that_ends_while_the_body_arrives_changes_nothing() {
    let (scene, id) = Scene::recorded("private").await;
    let control = scene.control();
    let database = &scene.test.database;
    let picture = png(16, 9, 99);
    for (name, path, body) in
        [("max", captions_path(&scene, id, "en"), FILE.as_bytes()), ("fay", scene.path("/picture"), &picture)]
    {
        let manager = scene.manager(name).await;
        let mut upload = admitted(control, &format!("PUT {path}"), &manager, body.len()).await;
        scene.dismiss(&manager).await;
        assert_eq!(upload.finish(body).await.code, "stream-not-found", "{path}");
    }
    let root = control.admin("root").await;
    let list = b"name,url\nDoor,rtsp://door.example.com/1\n";
    for (route, body, change, code) in [
        ("POST /v1/sources:import", list.as_slice(), "role = 'user'", "sources-restricted"),
        ("PUT /v1/auth/me/picture", &picture, "disabled_at = now()", "unauthenticated"),
    ] {
        let mut upload = admitted(control, route, &root, body.len()).await;
        database.run(&format!("UPDATE users SET {change} WHERE email = 'root@example.org'")).await;
        assert_eq!(upload.finish(body).await.code, code, "{route}");
    }
    for table in ["recording_captions", "pictures", "sources"] {
        assert_eq!(database.count(table).await, 0, "{table}");
    }
    scene.stop().await;
}

#[actix_web::test]
async fn an_account_that_has_used_its_share_delays_no_other() {
    let (scene, id) = Scene::recorded("private").await;
    let control = scene.control();
    let limits = &control.parts.limits;
    let path = captions_path(&scene, id, "en");
    let upload = async |who| put(control, &path, Some(who), FILE.into()).await;
    let sending = scene.manager("sam").await;
    let parsing = scene.manager("pat").await;
    let slow = scene.manager("sue").await;
    let memory = limits.reserve(&Sender::Account(sending.token.user.id), ACCOUNT_SHARE).await.unwrap();
    let turn = limits.turn(&Sender::Account(parsing.token.user.id)).await.unwrap();
    let stalled = admitted(control, &format!("PUT {path}"), &slow, 2 * MIB).await;
    upload(&slow).await.is(200);
    let (no_memory, no_turn, other) = tokio::join!(upload(&sending), upload(&parsing), upload(&scene.owner));
    assert_told_to_retry(&no_memory);
    assert_told_to_retry(&no_turn);
    other.is(200);
    drop((memory, turn, stalled));
    upload(&sending).await.is(200);
    upload(&parsing).await.is(200);
    scene.stop().await;
}

#[actix_web::test]
async fn full_memory_refuses_every_account_but_no_edge() {
    let (scene, id) = Scene::recorded("private").await;
    let control = scene.control();
    let limits = &control.parts.limits;
    let mut held = Vec::new();
    for account in 0..16 {
        held.push(limits.reserve(&Sender::Account(UserId::from_bytes([account; 16])), ACCOUNT_SHARE).await.unwrap());
    }
    let reporter = crate::edge::Edge::named("edge-2");
    held.push(limits.reserve(&Sender::Report(reporter.id().clone()), 8 * MIB).await.unwrap());
    let path = captions_path(&scene, id, "en");
    let nothing = json!({});
    let refused = tokio::join!(
        put(control, &path, Some(&scene.owner), FILE.into()),
        put(control, "/v1/auth/me/picture", Some(&scene.owner), png(8, 8, 99)),
        reporter.post(control, "/internal/v1/work", &nothing),
    );
    <[_; 3]>::from(refused).iter().for_each(assert_told_to_retry);
    scene.edge.post(control, "/internal/v1/work", &nothing).await.is(200);
    let request = json!({ "recording": id, "language": "en" });
    scene.edge.post(control, "/internal/v1/recordings:captions", &request).await.is(200);
    drop(held);
    scene.stop().await;
}

#[actix_web::test]
async fn all_languages_can_be_uploaded_at_once() {
    let (scene, id) = Scene::recorded("private").await;
    let languages = "af ar bg ca cs da de el en es et eu fi fr ga he hi hr hu id is it ja ko lt lv nl pl pt ro ru sv";
    let upload = async |language| {
        let path = captions_path(&scene, id, language);
        until("it is stored", async || {
            let response = put(scene.control(), &path, Some(&scene.owner), FILE.into()).await;
            (response.header("retry-after").is_none()).then(|| response.is(200))
        })
        .await
    };
    join_all(languages.split(' ').map(upload)).await;
    assert_eq!(scene.test.database.count("recording_captions").await, 32);
    scene.stop().await;
}

#[actix_web::test]
async fn captions_use_storage_and_a_full_account_can_only_shrink() {
    let (scene, id) = Scene::recorded("private").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    let account = scene.owner.token.user.id;
    let manager = scene.manager("max").await;
    let usage = async || quotas::usage(&control.parts.ports.pg, account).await.unwrap().stored_bytes;
    // Random text cannot be compressed.
    let file = |cues| (0..cues).map(|_| FILE.replace("Hello", &kit::random::letters(1_000))).collect::<String>();
    let upload = async |language, cues: usize| {
        put(control, &captions_path(&scene, id, language), Some(&manager), file(cues).into()).await
    };
    let cover = async |bytes| put(control, &scene.path("/picture"), owner, png(16, 9, bytes)).await;
    upload("en", 100).await.is(200);
    assert!((50_000..150_000).contains(&usage().await));
    cover(200).await.is(200);

    let transaction = control.parts.ports.pg.begin().await.unwrap();
    let sql =
        "SELECT pg_stat_get_xact_blocks_fetched(reltoastrelid) AS n FROM pg_class WHERE relname = 'recording_captions'";
    let blocks = async || transaction.run(sql, &[]).await.unwrap().one(|row| column::<i64>(row, "n")).unwrap();
    let before = blocks().await;
    quotas::usage(&transaction, account).await.unwrap();
    assert_eq!(blocks().await, before, "the usage was counted by reading the captions");
    drop(transaction);

    let root = control.admin("root").await;
    control.put(&format!("/v1/users/{account}/quota"), Some(&root), json!({ "stored_bytes": 100 })).await.is(200);
    let full = usage().await;
    upload("de", 1).await.is_problem(409, "quota-exceeded");
    upload("en", 200).await.is_problem(409, "quota-exceeded");
    cover(201).await.is_problem(409, "quota-exceeded");
    assert_eq!(usage().await, full);
    upload("en", 50).await.is(200);
    cover(150).await.is(200);
    assert!(usage().await < full);
    control.delete(&captions_path(&scene, id, "en"), owner).await.is(204);
    assert_eq!(usage().await, 150);
    scene.stop().await;
}

//! Retention settings, and what deleting a stream erases.

use crate::{
    helpers::{PASSWORD, send, settings, signed, until},
    media::Scene,
};
use control::{jobs::prune, store::pg::retention};
use serde_json::json;

/// A live stream with a row in every table of history.
async fn with_history() -> Scene {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    let output = json!({ "name": "Personal", "url": "rtmp://example.com/live", "stream_key": "k" });
    control.post(&scene.path("/outputs"), owner, output).await.is(201);
    control.post(&scene.path("/tokens"), owner, json!({ "action": "play", "name": "Personal" })).await.is(201);
    control.post(&scene.path("/keys"), owner, json!({ "name": "Personal" })).await.is(201);
    control.patch(&scene.path(""), owner, json!({ "title": "Personal" })).await.is(200);
    scene.live("pub").await;
    let rows = "INSERT INTO samples SELECT id, now() - n * interval '1 s', 0, 0, 0 FROM streams, generate_series(1, 6000) n;
                INSERT INTO views SELECT gen_random_uuid(), id, 'hls', NULL, '198.51.100.4', now(), now(), 'client_left', 1 FROM streams";
    scene.test.database.run(rows).await;
    scene
}

async fn prune_with(scene: &Scene, more: &[(&str, &str)]) {
    let config = settings(&scene.test.database.url, &scene.test.redis.url(), more);
    prune::run_once(&scene.control().parts.ports, &config).await.unwrap();
}

#[actix_web::test]
async fn deleting_a_stream_erases_its_secrets_and_history() {
    let scene = with_history().await;
    let database = &scene.test.database;
    scene.control().stream(&scene.owner, "public").await;
    scene.control().delete(&scene.path(""), Some(&scene.owner)).await.is(204);
    until("the title is erased", async || {
        (database.count("streams WHERE title = 'Personal'").await == 0).then_some(())
    })
    .await;
    for table in ["outputs", "broadcasts", "samples", "views"] {
        assert_eq!(database.count(table).await, 0, "{table}");
    }
    for table in ["claims", "tokens", "stream_keys", "audit_log"] {
        assert_eq!(database.count(&format!("{table} t WHERE t::text ~ 'Personal|198.51.100.4'")).await, 0, "{table}");
    }
    assert_eq!(database.count("events WHERE type = 'stream.ended'").await, 1);

    database.run("UPDATE streams SET deleted_at = deleted_at - interval '3 days'").await;
    retention::erase_deleted_streams(&scene.control().parts.ports.pg).await.unwrap();
    prune_with(&scene, &[]).await;
    assert_eq!(database.count("streams").await, 2);
    prune_with(&scene, &[("DELETED_STREAM_DAYS", "2")]).await;
    assert_eq!((database.count("streams").await, database.count("streams WHERE title = 'A stream'").await), (1, 1));
    scene.stop().await;
}

#[actix_web::test]
async fn every_growing_table_has_a_retention_setting() {
    let scene = with_history().await;
    let database = &scene.test.database;
    scene.node.hook(scene.control(), &scene.node.unpublish(&scene.stream, "pub")).await;
    database.run("UPDATE stream_keys SET expires_at = now()").await;
    for (setting, table, column) in [
        ("AUDIT_DAYS", "audit_log", "at"),
        ("BROADCAST_DAYS", "broadcasts", "ended_at"),
        ("EVENT_DAYS", "events", "at"),
        ("SAMPLE_DAYS", "samples", "at"),
        ("TOKEN_DAYS", "tokens", "expires_at"),
        ("TOKEN_DAYS", "stream_keys", "expires_at"),
        ("VIEW_DAYS", "views", "ended_at"),
    ] {
        database.run(&format!("UPDATE {table} SET {column} = {column} - interval '3 days'")).await;
        for (days, kept) in [("", true), ("4", true), ("2", false)] {
            prune_with(&scene, &[(setting, days)]).await;
            let old = database.count(&format!("{table} WHERE {column} < now() - interval '1 day'")).await;
            assert_eq!(old > 0, kept, "{table} with {setting}={days}");
        }
    }
    assert_eq!((database.count("audit_terms").await, database.count("view_totals").await), (0, 0));
    scene.stop().await;
}

#[actix_web::test]
async fn deleting_an_account_erases_its_text_from_every_table_once_events_are_delivered() {
    let scene = with_history().await;
    let control = scene.control();
    let database = &scene.test.database;
    let owner = Some(&scene.owner);
    let paused = "INSERT INTO webhooks (url, events, secret, paused_until)
                  VALUES ('https://webhooks.invalid/', '{stream.ended,session.ended}', '', now() + interval '1 hour')";
    database.run(paused).await;
    control
        .patch(&scene.path(""), owner, json!({ "description": "Personal", "metadata": { "a": "Personal" } }))
        .await
        .is(200);
    control.post(&scene.path("/tokens"), owner, json!({ "action": "play", "viewer_id": "Personal" })).await.is(201);
    let kept = control.stream(&control.user("bob").await, "public").await.stream.id;
    let views = format!(
        "INSERT INTO events (type, subject, data) SELECT 'session.ended', 'session/1',
             jsonb_build_object('stream', id, 'viewer_id', CASE id WHEN '{kept}' THEN 'Kept' ELSE 'Personal' END) FROM streams;
         UPDATE deliveries SET state = 'delivered'"
    );
    database.run(&views).await;
    let delete = signed(control.request(reqwest::Method::DELETE, "/v1/auth/me"), owner);
    send(delete.json(&json!({ "current_password": PASSWORD }))).await.is(204);
    let delivered = "events WHERE data::text ~ 'Personal' AND type <> 'stream.ended'";
    until("delivered events are erased", async || (database.count(delivered).await == 0).then_some(())).await;
    assert_eq!(database.count("events WHERE type = 'stream.ended' AND data ? 'metadata'").await, 1);

    database.run("UPDATE streams SET erased_at = deleted_at, deleted_at = deleted_at - interval '25 hours'").await;
    prune_with(&scene, &[]).await;
    let tables = "SELECT tablename::text FROM pg_tables WHERE schemaname = 'public'";
    for row in database.client().await.query(tables, &[]).await.unwrap() {
        let table: String = row.get(0);
        assert_eq!(database.count(&format!("{table} t WHERE t::text ~* 'personal'")).await, 0, "{table}");
    }
    assert_eq!(database.count("events WHERE data ->> 'viewer_id' = 'Kept'").await, 1);
    scene.stop().await;
}

#[actix_web::test]
async fn the_history_of_a_broadcast_of_a_year_is_bounded() {
    let scene = Scene::start("public").await;
    scene.live("pub").await;
    let year = "UPDATE broadcasts SET started_at = now() - interval '1 year';
        CREATE TABLE times AS SELECT generate_series(now() - interval '1 year', now(), '30 minutes') AS at;
        INSERT INTO samples SELECT id, at, 0, 0, 0 FROM streams, times;
        INSERT INTO reconnects SELECT gen_random_uuid(), id, stream_id, gen_random_uuid(), NULL, at, at FROM broadcasts, times";
    scene.test.database.run(year).await;
    prune_with(&scene, &[]).await;
    for (rows, count) in [
        ("reconnects", 10_000),
        ("reconnects WHERE resumed_at < now() - interval '210 days'", 0),
        ("samples WHERE at < now() - interval '31 days'", 0),
        ("broadcasts WHERE ended_at IS NULL", 1),
    ] {
        assert_eq!(scene.test.database.count(rows).await, count, "{rows}");
    }
    scene.stop().await;
}

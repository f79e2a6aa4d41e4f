//! The upgrade from version 0.5, on the database of its fixtures, and what other minor versions meet.

use crate::helpers::{Database, Test, settings};
use control::{app::App, cli::set_up, config::Config, upgrade::Refusal};
use kit::{
    kv::{Cmd, Kv, Redis},
    testing::TestRedis,
};
use proto::keys;
use serde_json::{Value, json};
use std::{future::pending, process::Command, time::Duration};

const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/compat/releases/0.5.0");
const UNREACHABLE_REDIS: &str = "redis://127.0.0.1:1";

async fn database_of_0_5() -> Database {
    kit::tls::install_provider();
    let database = Database::empty().await;
    let file = format!("{FIXTURES}/database.sql");
    let loaded =
        Command::new("psql").args(["-qX", "-v", "ON_ERROR_STOP=1", "-f", &file, &database.url]).output().unwrap();
    assert!(loaded.status.success(), "{}", String::from_utf8_lossy(&loaded.stderr));
    database
}

fn config(database: &Database, redis: &str) -> Config {
    let secrets: Value =
        serde_json::from_slice(&std::fs::read(format!("{FIXTURES}/data/secrets.json")).unwrap()).unwrap();
    settings(&database.url, redis, &[("JWT_SECRET", secrets["jwt"].as_str().unwrap())])
}

async fn is_unmigrated(database: &Database) -> bool {
    database.count("refinery_schema_history WHERE version > 66").await == 0
}

/// Renews an entry forever, as a service of 0.5 does, but with a clock that is far behind.
async fn run_old_service(kv: &Kv, key: &str) {
    let mut ticks = tokio::time::interval(Duration::from_millis(100));
    for seen_at_ms in 0..u64::MAX {
        let entry = json!({ "id": "old", "version": "0.5.0 (95dadf6f)", "seen_at_ms": seen_at_ms });
        kv.one(Cmd::hset(key, "old", entry.to_string())).await.unwrap();
        ticks.tick().await;
    }
}

#[actix_web::test]
async fn the_migration_refuses_while_version_0_5_runs_but_not_after_its_crash() {
    let database = database_of_0_5().await;
    let redis = TestRedis::restricted();
    let config = config(&database, &redis.url());
    let kv = Redis::connect(&config.redis).await.unwrap();
    kv.one(Cmd::set(keys::SECRETS, "of 0.5", None)).await.unwrap();
    kv.one(Cmd::hset(keys::EDGES, "crashed", r#"{"version":"0.5.0","seen_at_ms":99999999999999}"#)).await.unwrap();

    for (key, kind) in [(keys::CONTROLS, "control-api"), (keys::EDGES, "edge")] {
        let error = tokio::select! {
            migrated = set_up(&config) => migrated.unwrap_err(),
            () = run_old_service(&kv, key) => unreachable!(),
        };
        let message = format!("{error:#}");
        assert!(error.is::<Refusal>() && message.contains(&format!("{kind} old of version 0.5.0")), "{message}");
        assert!(message.contains("Stop every control-api and edge") && !message.contains("crashed"), "{message}");
    }
    assert!(is_unmigrated(&database).await && !kv.one(Cmd::get(keys::SECRETS)).await.unwrap().is_nil());

    set_up(&config).await.unwrap();
    assert!(kv.one(Cmd::get(keys::SECRETS)).await.unwrap().is_nil(), "an edge of 0.5 would admit clients with them");
    let refusal = database.client().await.query("SELECT id, kind, sealed FROM secrets", &[]).await.unwrap_err();
    assert!(refusal.as_db_error().unwrap().message().contains("restore the backup"), "a control-api of 0.5 reads this");
    database.drop_it().await;
}

#[actix_web::test]
async fn an_older_database_is_not_served_nor_migrated_without_redis() {
    let database = database_of_0_5().await;
    let error = App::build(config(&database, UNREACHABLE_REDIS)).await.unwrap_err();
    assert!(error.to_string().contains("the cluster is older"), "{error:#}");
    let error = set_up(&config(&database, UNREACHABLE_REDIS)).await.unwrap_err();
    assert!(format!("{error:#}").contains("needs Redis"), "{error:#}");
    assert!(is_unmigrated(&database).await);
    database.drop_it().await;
}

#[actix_web::test]
async fn a_patch_release_migrates_beside_running_services() {
    let test = Test::start().await;
    let ann = test.control.user("ann").await;
    set_up(&settings(&test.database.url, UNREACHABLE_REDIS, &[])).await.unwrap();
    test.control.get("/v1/auth/me", Some(&ann)).await.is(200);
    test.stop().await;
}

#[actix_web::test]
async fn a_newer_minor_version_ends_this_one() {
    kit::tls::install_provider();
    let database = Database::clone_template().await;
    let redis = TestRedis::restricted();
    let config = || settings(&database.url, &redis.url(), &[]);
    let running = App::build(config()).await.unwrap();
    database
        .run("INSERT INTO refinery_schema_history VALUES (9999, 'version_99_1', '2030-01-01T00:00:00Z', '1')")
        .await;

    let refused = set_up(&config()).await.unwrap_err();
    assert!(refused.is::<Refusal>());
    let not_started = App::build(config()).await.unwrap_err();
    let ended = tokio::time::timeout(Duration::from_secs(60), running.run(pending())).await.unwrap().unwrap_err();
    for message in [format!("{refused:#}"), not_started.to_string(), ended.to_string()] {
        assert!(message.contains("install 99.1, or restore the backup"), "{message}");
    }
    database.drop_it().await;
}

/// Each recording's title names its state in 0.5. `leaver` is disabled, and `demoted` was an administrator under 0.4.
const OLD_STATES: &str = "
    SET session_replication_role = replica;
    INSERT INTO users (id, email, password_hash, display_name, role, handle, email_claimed_at, disabled_at)
    SELECT md5(name)::uuid, name || '@example.net', 'x', name, 'user', name || '-2',
        CASE name WHEN 'unverified' THEN timestamptz '9999-01-01 00:00 UTC' END, CASE name WHEN 'leaver' THEN now() END
    FROM unnest('{host,unverified,offered,accepted,leaver,demoted}'::text[]) name;
    INSERT INTO streams (id, owner_id, title, visibility, review_recordings) VALUES ('old', md5('host')::uuid, 'Old', 'private', true);
    INSERT INTO manager_offers VALUES ('old', md5('offered')::uuid), ('old', md5('accepted')::uuid);
    INSERT INTO stream_managers VALUES ('old', md5('accepted')::uuid);
    INSERT INTO recordings (stream_id, stopped_at, title, private, draft, keep, trim_from_ms, trim_to_ms, expired_at, expired_draft, expired_trim_to_ms)
    SELECT 'old', now(), * FROM (VALUES
        ('expired', false, true, true, NULL::int8, 0::int8, now(), false, 7::int8),
        ('expired draft', false, true, true, NULL, 0, now(), true, NULL),
        ('expired before review', true, true, true, NULL, 0, now(), false, NULL),
        ('expired and published', false, false, true, 1, 9, now(), true, NULL),
        ('replay', false, false, false, 0, NULL, NULL, NULL, NULL)) states;
    INSERT INTO recordings (stream_id, title, private, predates_rollover) VALUES ('old', 'endless', true, true);
    INSERT INTO stream_keys (hash, stream_id, name, made_by)
    SELECT repeat(md5(maker), 2), 'old', nullif(maker, 'demoted'), md5(maker)::uuid FROM unnest('{offered,leaver,demoted}'::text[]) maker;
    INSERT INTO tokens (id, stream_id, name, made_by, code_hash, action, single_use, expires_at)
    SELECT gen_random_uuid(), 'old', maker || kind, md5(maker)::uuid, CASE kind WHEN ' link' THEN repeat(md5(maker), 2) END, 'play', false,
        now() + interval '1 day'
    FROM unnest('{offered,leaver,demoted}'::text[]) maker, unnest(ARRAY[' token', ' link']) kind";

/// Statements that select one text, and what they must give after the migration.
const NEW_STATES: [(&str, &[&str]); 6] = [
    (
        "SELECT concat_ws(' ', title || ':', CASE WHEN expired_at IS NOT NULL THEN 'hidden' END, CASE WHEN private THEN 'private' END,
             CASE WHEN draft THEN 'draft' END, CASE WHEN keep THEN 'kept' END, published_for, trim_to_ms) FROM recordings WHERE stream_id = 'old'",
        &[
            "endless: private kept",
            "expired and published: private kept audience 9",
            "expired before review: hidden private draft",
            "expired draft: hidden draft",
            "expired: hidden 7",
            "replay: private audience",
        ],
    ),
    (
        "SELECT display_name || ' ' || pending FROM stream_managers JOIN users ON id = user_id WHERE stream_id = 'old'",
        &["accepted false", "offered true"],
    ),
    ("SELECT display_name FROM users WHERE email_distrusted", &["unverified"]),
    ("SELECT name FROM tokens WHERE stream_id = 'old' AND revoked_at IS NULL", &["leaver link", "offered link", "offered token"]),
    (
        "SELECT coalesce(name, made_by::text, 'a new main key') FROM stream_keys WHERE stream_id = 'old' AND expires_at IS NULL",
        &["a new main key", "offered"],
    ),
    ("SELECT target FROM audit_log WHERE action = 'stream.withdraw_credentials'", &["stream/old", "stream/old"]),
];

#[actix_web::test]
async fn the_states_that_were_stored_for_version_0_4_become_plain_rows() {
    let database = database_of_0_5().await;
    database.run(OLD_STATES).await;
    let redis = TestRedis::restricted();
    set_up(&config(&database, &redis.url())).await.unwrap();
    let client = database.client().await;
    for (sql, expected) in NEW_STATES {
        let mut found: Vec<String> = client.query(sql, &[]).await.unwrap().iter().map(|row| row.get(0)).collect();
        found.sort();
        assert_eq!(found, expected, "{sql}");
    }
    drop(client);
    database.drop_it().await;
}

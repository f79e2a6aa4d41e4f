//! The upgrade of an installation whose media nodes had an SRT passphrase.

use crate::helpers::{Database, Test, settings};
use control::cli::set_up;

#[actix_web::test]
async fn a_marked_node_stops_the_migration_before_any_change() {
    let database = Database::empty().await;
    database
        .run("CREATE TABLE nodes AS SELECT * FROM (VALUES ('plain', false), ('marked', true)) v (id, srt_encrypted)")
        .await;
    let error = format!("{:#}", set_up(&settings(&database.url, "redis://127.0.0.1", &[])).await.unwrap_err());
    assert!(error.contains("(marked)") && error.contains("EDGE_SRT_REQUIRE_ENCRYPTION=true"), "{error}");
    assert_eq!(database.count("pg_tables WHERE schemaname = 'public'").await, 1);
    database.drop_it().await;
}

#[actix_web::test]
async fn only_a_marked_node_needs_the_setting() {
    let test = Test::start().await;
    let migrate = async |more: &[(&str, &str)]| set_up(&settings(&test.database.url, &test.redis.url(), more)).await;
    test.database.run("ALTER TABLE nodes ADD srt_encrypted boolean NOT NULL DEFAULT false").await;
    test.database.run("INSERT INTO nodes (id, secret_hash) VALUES ('old', repeat('0', 64))").await;
    migrate(&[]).await.unwrap();
    test.database.run("UPDATE nodes SET srt_encrypted = true").await;
    assert!(migrate(&[]).await.is_err());
    for value in ["true", "false"] {
        migrate(&[("EDGE_SRT_REQUIRE_ENCRYPTION", value)]).await.unwrap();
    }
    test.stop().await;
}

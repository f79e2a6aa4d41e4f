//! Summaries, exports and searches over many rows.

use crate::helpers::{Session, Test, signed};
use futures_util::{StreamExt as _, stream::FuturesUnordered};
use proto::api::ViewSummary;
use reqwest::Method;
use serde_json::json;

/// A stream with a view every 10 s from 20,000 addresses. Returns its owner and the path of its views.
async fn with_views(test: &Test, count: u32) -> (Session, String) {
    let ann = test.control.user("ann").await;
    let id = test.control.stream(&ann, "public").await.stream.id;
    let sql = format!(
        "ALTER TABLE views DISABLE TRIGGER views_ended;
         INSERT INTO views SELECT md5(n::text)::uuid, '{id}', 'webrtc', NULL, inet '10.0.0.0' + n % 20000,
                at, at + n % 90 * interval '1 minute', 'client_left', n, n % 1000
         FROM generate_series(1, {count}) n, LATERAL (SELECT timestamptz '2126-01-01Z' + n * interval '10 s' AS at) t;
         ANALYZE views"
    );
    test.database.run(&sql).await;
    (ann, format!("/v1/streams/{id}/views"))
}

#[actix_web::test]
async fn totals_equal_the_rows_for_any_period() {
    let test = Test::start().await;
    let (ann, path) = with_views(&test, 2_000).await;
    test.database.run("UPDATE views SET ended_at = ended_at + interval '1 hour', bytes = 5 WHERE bytes % 7 = 0").await;
    test.database.run("DELETE FROM views WHERE bytes % 11 = 0").await;
    for (from, to) in
        [("00:00", "23:00"), ("01:00", "03:00"), ("01:17", "04:43"), ("02:10", "02:20"), ("03:10", "02:50")]
    {
        let from = format!("2126-01-01T{from}Z");
        let to = format!("2126-01-01T{to}Z");
        let summary = test.control.get(&format!("{path}/summary?from={from}&to={to}"), Some(&ann)).await.is(200).body;
        let sql = format!(
            "SELECT count(*) AS views, count(DISTINCT ip) AS addresses, sum(bytes)::int8 AS bytes,
                    sum(extract(epoch FROM ended_at - started_at))::int8 AS watch_seconds
             FROM views WHERE ended_at >= '{from}' AND started_at < '{to}'"
        );
        let expected = test.database.client().await.query_one(&sql, &[]).await.unwrap();
        for name in ["views", "addresses", "bytes", "watch_seconds"] {
            assert_eq!(summary[name], expected.get::<_, i64>(name), "{name} from {from} to {to}");
        }
        assert_eq!(summary["estimated"], false);
    }
    test.stop().await;
}

#[actix_web::test]
async fn large_summaries_and_exports_declare_their_limits() {
    let test = Test::start().await;
    let (ann, path) = with_views(&test, 50_003).await;
    let summary: ViewSummary = test.control.get(&format!("{path}/summary"), Some(&ann)).await.is(200).read();
    assert_eq!((summary.views, summary.bytes, summary.estimated), (50_003, 50_003 * 50_004 / 2, true));
    assert!(summary.addresses.abs_diff(20_000) < 1_000, "{summary:?}");
    assert!((summary.first_picture_ms.p95.unwrap() - 950.0).abs() < 10.0, "{summary:?}");

    let export = async |query: &str| {
        signed(test.control.request(Method::GET, &format!("{path}.csv?{query}")), Some(&ann)).send().await.unwrap()
    };
    let first = export("from=2126-01-01").await;
    let headers = first.headers().clone();
    assert_eq!(headers["x-keystone-truncated"], "true");
    assert!(headers["content-disposition"].to_str().unwrap().contains("-partial.csv"));
    assert_eq!(first.text().await.unwrap().lines().skip(1).count(), 50_000);
    let rest = export(headers["link"].to_str().unwrap().split(['?', '>']).nth(1).unwrap()).await;
    assert!(!rest.headers().contains_key("x-keystone-truncated"));
    assert_eq!(rest.text().await.unwrap().lines().skip(1).count(), 3);
    test.stop().await;
}

#[actix_web::test]
async fn audit_search_finds_old_entries_by_any_part() {
    let test = Test::start().await;
    let control = &test.control;
    let root = test.control.admin("root").await;
    control.post("/v1/streams", Some(&root), json!({ "title": "Evening show" })).await.is(201);
    test.database
        .run("INSERT INTO audit_log (action, target) SELECT 'other', 'stream/x' || n FROM generate_series(1, 3000) n")
        .await;
    for (words, count) in [("VENING", 1), ("roo+creat", 1), ("127.0+stream/", 1), ("evening+login", 0), ("absent", 0)] {
        let page = control.get(&format!("/v1/audit?q={words}"), Some(&root)).await.is(200).body;
        assert_eq!(page["items"].as_array().unwrap().len(), count, "{words}");
    }
    test.stop().await;
}

#[actix_web::test]
async fn a_slow_search_is_cancelled_with_its_own_error() {
    let test = Test::start().await;
    let root = test.control.admin("root").await;
    let blocker = test.database.client().await;
    blocker.batch_execute("BEGIN; LOCK TABLE audit_log").await.unwrap();
    // Retention waits for this table too.
    let waiting = "pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock' AND query LIKE '%AS rank FROM audit_log%'";
    let search = test.control.get("/v1/audit?q=x", Some(&root));
    let waits =
        crate::helpers::until("the statement waits", async || (test.database.count(waiting).await == 1).then_some(()));
    let (response, ()) = tokio::join!(search, waits);
    response.is_problem(503, "query-too-slow");
    crate::helpers::until("the statement ends", async || (test.database.count(waiting).await == 0).then_some(())).await;
    test.stop().await;
}

#[actix_web::test]
async fn reports_leave_connections_for_admission_and_an_accounts_excess_is_refused() {
    let scene = crate::media::Scene::start("public").await;
    let control = scene.control();
    let database = &scene.test.database;
    let managers = [scene.manager("max").await, scene.manager("mia").await, scene.manager("mo").await];
    let blocker = database.client().await;
    blocker.batch_execute("BEGIN; LOCK TABLE attendance").await.unwrap();
    let running = "pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock' AND query LIKE '%WITH periods AS%'";
    let path = scene.path("/attendance");
    // Of the four connections, an account may have one, and all accounts two.
    let mut reports: FuturesUnordered<_> = (0..40).map(|_| control.get(&path, Some(&scene.owner))).collect();
    for _ in 0..39 {
        assert!(reports.next().await.unwrap().is_problem(429, "rate-limited").header("retry-after").is_some());
    }
    control.get("/v1/streams?owner=me", Some(&managers[0])).await.is(200);

    reports.extend(managers.iter().map(|manager| control.get(&path, Some(manager))));
    for _ in 0..2 {
        reports.next().await.unwrap().is_problem(429, "rate-limited");
    }
    assert_eq!(database.count(running).await, 2);
    scene.live("c1").await;
    control.get(&scene.path(""), Some(&scene.owner)).await.is(200);
    control.get("/v1/streams", None).await.is(200);

    blocker.batch_execute("COMMIT").await.unwrap();
    assert_eq!(reports.map(|report| report.status).collect::<Vec<_>>().await, [200, 200]);
    control.get(&path, Some(&scene.owner)).await.is(200);
    scene.stop().await;
}

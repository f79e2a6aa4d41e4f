//! The usage ledger, and the limits that edges are told.

use crate::media::Scene;
use serde_json::{Value, json};

pub(crate) async fn report(scene: &Scene, sequence: u64, days_ago: u64, bytes: u64) {
    let entry = json!({ "day": kit::clock::unix() / 86_400 - days_ago, "stream": scene.stream, "kind": "hls", "millis": 2_000, "bytes": bytes });
    let body = json!({ "sequence": sequence, "region": "eu", "entries": [entry] });
    scene.edge.post(scene.control(), "/internal/v1/usage", &body).await.is(200);
}

#[actix_web::test]
async fn a_report_counts_once_and_outlasts_its_stream_and_account() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let root = control.admin("root").await;
    let eve = control.user("eve").await;
    futures_util::future::join_all((0..3).map(|_| report(&scene, 1, 0, 100))).await;
    scene.finished(0).await;
    for bytes in [700, 300] {
        scene.test.database.run(&format!("UPDATE recordings SET bytes = {bytes}")).await;
        control::store::pg::usage::note_storage(&control.parts.ports.pg).await.unwrap();
    }
    control.delete(&scene.path(""), Some(&scene.owner)).await.is(204);
    report(&scene, 2, 0, 20).await;
    report(&scene, 1, 0, 100).await;
    let owner = scene.owner.token.user.id;
    let rows = control.get("/v1/usage", Some(&scene.owner)).await.is(200).body["items"].clone();
    let day = time::OffsetDateTime::now_utc().date().to_string();
    assert_eq!(
        rows[0],
        json!({ "day": day, "account": owner, "stream": scene.stream, "kind": "hls", "region": "eu", "seconds": 4, "bytes": 120 })
    );
    assert_eq!(rows[1]["bytes"], 700);

    assert_eq!(control.get(&format!("/v1/usage?stream={}", scene.stream), Some(&eve)).await.body["items"], json!([]));
    for path in ["/v1/usage?account=all".to_owned(), format!("/v1/usage.csv?account={owner}")] {
        control.get(&path, Some(&eve)).await.is_problem(403, "forbidden");
    }
    for query in ["from=yesterday", "from=2020-01-01", "to=0000-01-01", "account=x"] {
        control.get(&format!("/v1/usage?{query}"), Some(&eve)).await.is_problem(422, "invalid-value");
    }
    scene.test.database.run(&format!("DELETE FROM users WHERE id = '{owner}'")).await;
    let export =
        crate::helpers::signed(control.request(reqwest::Method::GET, "/v1/usage.csv?account=all&by=day"), Some(&root));
    let expected =
        format!("day,account,stream,kind,region,seconds,bytes\n{day},,,hls,eu,4,120\n{day},,,stored,,0,700\n");
    assert_eq!(export.send().await.unwrap().text().await.unwrap(), expected);
    scene.stop().await;
}

#[actix_web::test]
async fn the_monthly_quota_warns_before_it_refuses() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let root = control.admin("root").await;
    let quota = format!("/v1/users/{}/quota", scene.owner.token.user.id);
    control.put(&quota, Some(&root), json!({ "monthly_sent_bytes": 1_000, "max_viewers": 7 })).await.is(200);
    let limits = async || scene.edge.get(control, &format!("/internal{}", scene.path(""))).await.body["limits"].clone();
    report(&scene, 1, 31, 5_000).await;
    for (sequence, bytes, code) in [(2, 799, None), (3, 1, Some("traffic_low")), (4, 200, Some("traffic_used_up"))] {
        report(&scene, sequence, 0, bytes).await;
        control.parts.jobs.quotas.update_limits(None).await.unwrap();
        let problems = control.get("/v1/problems", Some(&root)).await.is(200).body;
        let mut codes = problems["items"].as_array().unwrap().iter().filter_map(|problem| problem["code"].as_str());
        assert_eq!(codes.find(|code| code.starts_with("traffic")), code);
        assert_eq!(limits().await, json!({ "stream": null, "account": 7, "is_exhausted": sequence == 4 }));
    }
    assert_eq!(control.put(&quota, Some(&root), json!({})).await.body["usage"]["monthly_sent_bytes"], 1_000);
    assert_eq!(limits().await, Value::Null);
    scene.stop().await;
}

#[actix_web::test]
async fn a_link_keeps_its_limit_and_bad_limits_are_refused() {
    let scene = Scene::start("public").await;
    let issue = async |body| scene.control().post(&scene.path("/tokens"), Some(&scene.owner), body).await;
    let link = issue(json!({ "action": "play", "link": true, "max_viewers": 2 })).await.is(201).body;
    let opened = scene.control().post(&scene.path("/tokens:open"), None, json!({ "code": link["code"] })).await;
    assert_eq!(opened.body["max_viewers"], 2);
    issue(json!({ "action": "play", "max_viewers": 0 })).await.is_problem(422, "invalid-value");
    issue(json!({ "action": "publish", "max_viewers": 1 })).await.is_problem(422, "invalid-value");
    for field in ["max_viewers", "expected_viewers"] {
        scene.configure(json!({ field: 0 })).await.is_problem(422, "invalid-value");
        assert_eq!(scene.configure(json!({ field: 9 })).await.body[field], 9);
        assert_eq!(scene.control().get(&scene.path(""), None).await.is(200).body.get(field), None);
    }
    scene.stop().await;
}

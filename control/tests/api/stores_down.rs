//! Outages and recovery of PostgreSQL and Redis.
use crate::{
    helpers::{PASSWORD, Test, until},
    media::Scene,
};
use kit::kv::Cmd;
use proto::{api::IssuedToken, keys};
use serde_json::json;

#[actix_web::test]
async fn requests_fail_with_503_until_postgres_recovers() {
    let test = Test::start().await;
    let control = &test.control;
    let ann = control.user("ann").await;
    let id = control.stream(&ann, "public").await.stream.id;
    control.get("/v1/streams", None).await.is(200);
    test.database.close().await;
    let answer = control.get(&format!("/v1/streams/{id}"), None).await;
    answer.is_problem(503, "dependency-unavailable");
    assert_eq!(answer.header("retry-after"), Some("2"));
    control
        .post("/v1/auth/login", None, json!({ "email": ann.email, "password": PASSWORD }))
        .await
        .is_problem(503, "dependency-unavailable");
    control.post("/v1/streams", Some(&ann), json!({ "title": "x" })).await.is_problem(503, "dependency-unavailable");
    control.get("/healthz", None).await.is(200);
    until("only Postgres is unavailable", async || {
        let ready = control.get("/readyz", None).await.is(503).body;
        (ready["postgres"] == "unavailable" && ready["redis"] == "ok").then_some(())
    })
    .await;
    // An orchestrator's readiness probe passes, because hooks and cached reads work without PostgreSQL.
    control.get("/readyz?only=secrets,sessions", None).await.is(200);
    control.get("/readyz?only=secrets,nothing", None).await.is_problem(400, "bad-request");
    // The directory was requested earlier, so it is served from the cache.
    tokio::time::sleep(std::time::Duration::from_millis(1_100)).await;
    control.get("/v1/streams", None).await.is(200);
    assert!(control.metric("keystone_control_stale_answers_total").await >= 1.0);
    test.database.open().await;
    until("Postgres is back", async || (control.get("/readyz", None).await.status == 200).then_some(())).await;
    control.get(&format!("/v1/streams/{id}"), None).await.is(200);
    test.stop().await;
}

#[actix_web::test]
async fn without_redis_the_api_works_and_rate_limits_still_apply() {
    let mut test = Test::start().await;
    let ann = test.control.user("ann").await;
    let id = test.control.stream(&ann, "public").await.stream.id;
    test.redis.kill();
    let control = &test.control;
    until("the Redis outage is detected", async || (!control.parts.ports.kv.connected()).then_some(())).await;
    let body = json!({ "action": "publish" });
    let issued: IssuedToken = control.post(&format!("/v1/streams/{id}/tokens"), Some(&ann), body).await.is(201).read();
    control.get("/v1/streams", None).await.is(200);
    let keyed = crate::helpers::signed(control.request(reqwest::Method::POST, "/v1/streams"), Some(&ann));
    let keyed = keyed.header("idempotency-key", "k").json(&json!({ "title": "x" }));
    crate::helpers::send(keyed).await.is_problem(503, "dependency-unavailable");
    let ready = control.get("/readyz", None).await.is(200).body;
    assert_eq!(ready["redis"], "unavailable");

    let mut refused = 0;
    for _ in 0..24 {
        let body = json!({ "email": "nobody@example.org", "password": "guess guess" });
        refused += u32::from(control.post("/v1/auth/login", None, body).await.status == 429);
    }
    assert!(refused >= 10, "{refused}");
    assert!(control.metric("keystone_control_rate_limit_fallback_total{limit=\"login\"}").await >= 20.0);
    assert!(control.metric("keystone_control_redis_skipped_total{kind=\"token\"}").await >= 1.0);

    // Redis gets the missed writes when it recovers.
    test.redis.revive();
    let kv = &test.control.parts.ports.kv;
    until("the token is in Redis", async || {
        let value = kv.one(Cmd::get(&keys::token(&issued.info.id))).await.ok()?;
        (value.text() == Some("1")).then_some(())
    })
    .await;
    test.stop().await;
}

#[actix_web::test]
async fn a_redis_rollback_restores_no_revoked_or_spent_credential() {
    let mut scene = Scene::start("private").await;
    let control = scene.control();
    let node = &scene.node;
    let issue = async |body| -> IssuedToken {
        control.post(&scene.path("/tokens"), Some(&scene.owner), body).await.is(201).read()
    };
    let revoked = issue(json!({ "action": "play" })).await;
    let good = issue(json!({ "action": "play" })).await;
    let used = issue(json!({ "action": "play", "single_use": true })).await;
    scene.live("c1").await;
    let other = control.stream(&scene.owner, "public").await;
    let by_key = format!("?token={}", other.stream_key);
    let publish = node.body("on_publish", "rtmp", "c2", other.stream.id.as_str(), &by_key);
    assert_eq!(node.hook(control, &publish).await, 0, "this caches the key in Redis");
    assert_eq!(node.hook(control, &node.unpublish(&other.stream.id, "c2")).await, 0);
    // Waits until the refill job has seen Redis complete after the last token was issued.
    let issued_ms = kit::clock::unix_ms() + 1_000;
    let whole = &control.parts.jobs.reconciler.complete_ms;
    until("Redis is seen as complete", async || {
        (whole.load(std::sync::atomic::Ordering::Relaxed) > issued_ms).then_some(())
    })
    .await;
    scene.test.redis.administer("SAVE");

    let play = async |scene: &Scene, client, token: &IssuedToken| {
        scene.play("rtmp", client, &format!("?token={}", token.token)).await
    };
    assert_eq!(play(&scene, "v1", &used).await, 0);
    control.delete(&scene.path(&format!("/tokens/{}", revoked.info.id)), Some(&scene.owner)).await.is(204);
    let rotate = format!("/v1/streams/{}:rotate-key", other.stream.id);
    control.post(&rotate, Some(&scene.owner), json!({})).await.is(200);
    scene.test.redis.kill();
    scene.test.redis.revive();
    let control = scene.control();
    let node = &scene.node;
    let kv = &control.parts.ports.kv;
    until("the revocation is in Redis again", async || {
        let listed = kv.one(Cmd::on("ZSCORE", keys::REVOKED).arg(revoked.info.id.to_string())).await.ok()?;
        let gone = kv.one(Cmd::get(&keys::token(&revoked.info.id))).await.ok()?;
        (!listed.is_nil() && gone.is_nil()).then_some(())
    })
    .await;
    until("Redis is refilled", async || (kv.one(Cmd::get(keys::FILLED)).await.ok()?.text() == Some("1")).then_some(()))
        .await;
    assert_eq!(play(&scene, "v2", &revoked).await, 403);
    assert_eq!(play(&scene, "v2", &used).await, 403, "it is no longer known whether it was used");
    assert_eq!(play(&scene, "v2", &good).await, 0);
    assert_eq!(node.hook(control, &publish).await, 403, "a rotated key");
    scene.stop().await;
}

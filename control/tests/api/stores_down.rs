//! Outages and recovery of PostgreSQL and Redis.
use crate::{
    helpers::{PASSWORD, Test, until},
    media::Scene,
};
use kit::kv::{
    Cmd,
    copies::{self, Copied},
};
use proto::{api::IssuedToken, internal::StreamCopy, keys};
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
    assert_eq!(node.hook(control, &publish).await, 0);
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

async fn copy_of(scene: &Scene) -> Copied {
    Copied::of(&scene.control().parts.ports.kv.one(copies::read(&scene.stream)).await.unwrap())
}

async fn trusted_copy(scene: &Scene) -> StreamCopy {
    until("the copy is trusted", async || {
        let ports = &scene.control().parts.ports;
        let reply = ports.kv.one(copies::read(&scene.stream)).await.ok()?;
        Copied::of(&reply).stream().filter(|_| !ports.cache.is_behind())
    })
    .await
}

#[actix_web::test]
async fn a_streams_copy_follows_each_change_at_once() {
    let scene = Scene::start("private").await;
    let control = scene.control();
    let owner = Some(&scene.owner);
    assert_eq!(trusted_copy(&scene).await.keys.len(), 1);
    let copy = async || copy_of(&scene).await.stream().unwrap();

    let named = control.post(&scene.path("/keys"), owner, json!({ "name": "Van" })).await.is(201).body;
    assert_eq!(copy().await.keys.len(), 2);
    control.delete(&scene.path(&format!("/keys/{}", named["id"].as_str().unwrap())), owner).await.is(204);
    assert_eq!(copy().await.keys.len(), 1);
    control.put(&scene.path("/srt-passphrase"), owner, json!({})).await.is(200);
    assert!(copy().await.srt_passphrase.is_some());
    control.delete(&scene.path("/srt-passphrase"), owner).await.is(204);
    assert_eq!(copy().await.srt_passphrase, None);
    scene.configure(json!({ "rehearsal": true })).await.is(200);
    assert!(copy().await.access.rehearsal.is_active);

    let root = control.admin("root").await;
    let account = format!("/v1/users/{}", scene.made.stream.owner);
    control.patch(&account, Some(&root), json!({ "disabled": true })).await.is(200);
    assert_eq!(copy_of(&scene).await, Copied::Absent);
    control.patch(&account, Some(&root), json!({ "disabled": false })).await.is(200);
    assert_eq!(copy().await.keys.len(), 1);
    control.delete(&scene.path(""), Some(&root)).await.is(204);
    assert_eq!(copy_of(&scene).await, Copied::Absent);
    scene.stop().await;
}

#[actix_web::test]
async fn a_key_that_was_revoked_without_redis_stays_refused_without_postgres() {
    let mut scene = Scene::start("public").await;
    trusted_copy(&scene).await;
    scene.test.redis.administer("SAVE");
    scene.test.redis.kill();
    let rotated = scene.control().post(&scene.path(":rotate-key"), Some(&scene.owner), json!({})).await.is(200).body;
    let publish = async |scene: &Scene, key: &str| {
        let hook = scene.node.body("on_publish", "rtmp", "c1", scene.stream.as_str(), &format!("?token={key}"));
        scene.node.hook(scene.control(), &hook).await
    };
    scene.test.database.close().await;
    scene.test.redis.revive();
    until("Redis is back", async || scene.control().parts.ports.kv.ping().await.ok()).await;
    assert_eq!(publish(&scene, &scene.made.stream_key).await, 503);

    scene.test.database.open().await;
    trusted_copy(&scene).await;
    assert_eq!(publish(&scene, &scene.made.stream_key).await, 403);
    assert_eq!(publish(&scene, rotated["stream_key"].as_str().unwrap()).await, 0);
    scene.stop().await;
}

#[actix_web::test]
async fn without_postgres_a_token_does_not_pass_a_rehearsal_at_a_node() {
    let scene = Scene::start("private").await;
    let control = scene.control();
    let token =
        control.post(&scene.path("/tokens"), Some(&scene.owner), json!({ "action": "play" })).await.is(201).body;
    let param = format!("?token={}", token["token"].as_str().unwrap());
    scene.configure(json!({ "rehearsal": true })).await.is(200);
    scene.live("c1").await;
    trusted_copy(&scene).await;
    let not_live = scene.play("rtmp", "v1", &param).await;
    assert!(![0, 503].contains(&not_live), "{not_live}");
    scene.test.database.close().await;
    let kv = &control.parts.ports.kv;
    kv.one(Cmd::del(&keys::stream(&scene.stream))).await.unwrap();
    assert_eq!(scene.play("rtmp", "v2", &param).await, not_live);
    kv.one(copies::distrust()).await.unwrap();
    assert_eq!(scene.play("rtmp", "v3", &param).await, 503);
    scene.test.database.open().await;
    scene.stop().await;
}

#[actix_web::test]
async fn an_edge_can_ask_for_a_token_while_either_store_answers() {
    let mut scene = Scene::start("private").await;
    let issue = async || -> IssuedToken {
        scene
            .control()
            .post(&scene.path("/tokens"), Some(&scene.owner), json!({ "action": "play" }))
            .await
            .is(201)
            .read()
    };
    let tokens = [issue().await.info.id, issue().await.info.id];
    scene.control().delete(&scene.path(&format!("/tokens/{}", tokens[1])), Some(&scene.owner)).await.is(204);
    let verify = async |scene: &Scene| {
        let mut statuses = Vec::new();
        for jti in tokens {
            let body = json!({ "stream": scene.stream, "jti": jti });
            statuses.push(scene.edge.post(scene.control(), "/internal/v1/keys:verify", &body).await.status);
        }
        statuses
    };
    let filled = async || scene.control().parts.ports.kv.one(Cmd::get(keys::FILLED)).await.ok();
    until("Redis is filled", async || (filled().await?.text() == Some(keys::WHOLE)).then_some(())).await;
    scene.test.database.close().await;
    assert_eq!(verify(&scene).await, [204, 404]);
    scene.test.redis.kill();
    assert_eq!(verify(&scene).await, [503, 503]);
    scene.test.database.open().await;
    until("Postgres answers", async || (verify(&scene).await == [204, 404]).then_some(())).await;
    scene.stop().await;
}

#[actix_web::test]
async fn a_refused_statement_is_a_problem_even_if_it_is_one_that_lists_problems() {
    let test = Test::start().await;
    let control = &test.control;
    let root = control.admin("root").await;
    let refusal = async |words: &str| {
        until(words, async || {
            let listed = control.get("/v1/problems", Some(&root)).await;
            let mut problems = listed.body["items"].as_array()?.iter().filter(|it| it["code"] == "store_refused");
            problems.find_map(|it| it["detail"].as_str().filter(|detail| detail.contains(words)).map(str::to_owned))
        })
        .await
    };
    // A duplicate is no refusal.
    let again = json!({ "email": root.email, "password": PASSWORD });
    control.post("/v1/auth/register", None, again).await.is(409);
    assert_eq!(kit::refusals::recent(), []);

    test.database.run("ALTER TABLE sources RENAME TO hidden").await;
    let detail = refusal("SQLSTATE 42P01").await;
    assert!(
        detail.starts_with("PostgreSQL refused the control-api at http://") && detail.contains("sources"),
        "{detail}"
    );
    test.database.run("ALTER TABLE hidden RENAME TO sources").await;

    let read_only = "DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET default_transaction_read_only = on', current_database()); END $$";
    test.database.run(read_only).await;
    test.database.close().await;
    test.database.open().await;
    refusal("read-only transaction").await;
    test.stop().await;
}

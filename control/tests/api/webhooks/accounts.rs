//! Webhooks of ordinary accounts.

use super::{FINE, Receiver, create};
use crate::{
    helpers::{PASSWORD, Test, send, signed, until},
    media::Scene,
};
use control::store::pg::webhooks as store;
use proto::{
    StreamId,
    api::{ClusterProblem, EventType, Page},
};
use reqwest::Method;
use serde_json::json;
use std::time::Duration;

async fn emit_events(test: &Test, kind: &str, stream: &StreamId) {
    let data = json!({ "stream": stream });
    test.database
        .run(&format!("INSERT INTO events (type, subject, data) VALUES ('{kind}', 'stream/{stream}', '{data}')"))
        .await;
}

#[actix_web::test]
async fn an_account_gets_the_events_of_its_own_streams_only() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let database = &scene.test.database;
    let eve = control.user("eve").await;
    let admin = control.admin("admin").await;
    let [own, other, all] = [(); 3].map(|()| Receiver::start(0, FINE));
    create(control, &scene.owner, json!({ "url": own.url() })).await;
    create(control, &admin, json!({ "url": all.url(), "events": ["stream.live"] })).await;
    let events = json!(["stream.live", "session.started"]);
    let eves = create(control, &eve, json!({ "url": other.url(), "events": events })).await.webhook;
    assert_eq!(eves.owner, Some(eve.token.user.id));

    scene.live("pub").await;
    for receiver in [&own, &all] {
        assert_eq!(receiver.has(1).await[0].body["data"]["stream"], json!(scene.stream));
    }
    emit_events(&scene.test, "session.started", &scene.stream).await;
    assert_eq!(database.count("events WHERE type = 'session.started'").await, 0, "no webhook may receive it");
    let replay = format!("/v1/webhooks/{}:replay", eves.id);
    for who in [&eve, &admin] {
        assert_eq!(control.post(&replay, Some(who), json!({ "from": "2020-01-01" })).await.is(200).body["events"], 0);
    }
    // This is how version 0.2 replays.
    database.run(&format!("INSERT INTO deliveries (webhook_id, event) SELECT '{}', seq FROM events", eves.id)).await;
    assert_eq!(database.count(&format!("deliveries WHERE webhook_id = '{}'", eves.id)).await, 0);

    let stream = control.stream(&eve, "private").await.stream.id;
    emit_events(&scene.test, "session.started", &stream).await;
    assert_eq!(other.has(1).await[0].body["data"]["stream"], json!(stream));
    assert_eq!(control.post(&replay, Some(&eve), json!({ "from": "2020-01-01" })).await.is(200).body["events"], 1);
    scene.stop().await;
}

#[actix_web::test]
async fn an_account_manages_only_its_own_webhooks_within_its_limit() {
    let test = Test::start().await;
    let control = &test.control;
    let receiver = Receiver::start(0, FINE);
    let ann = control.user("ann").await;
    let eve = control.user("eve").await;
    let admin = control.admin("admin").await;
    let body = json!({ "url": receiver.url() });
    let anns = create(control, &ann, body.clone()).await;
    let installations = create(control, &admin, body.clone()).await;
    assert!(!anns.webhook.events.contains(&EventType::NodeUp) && installations.webhook.owner.is_none());
    for id in [anns.webhook.id, installations.webhook.id] {
        let path = format!("/v1/webhooks/{id}");
        for refused in [
            control.patch(&path, Some(&eve), body.clone()).await,
            control.get(&format!("{path}/deliveries"), Some(&eve)).await,
            control.post(&format!("{path}:test"), Some(&eve), json!({})).await,
            control.post(&format!("{path}:rotate-secret"), Some(&eve), json!({})).await,
            control.post(&format!("{path}:replay"), Some(&eve), json!({ "from": "2020-01-01" })).await,
            control.delete(&path, Some(&eve)).await,
        ] {
            refused.is_problem(404, "webhook-not-found");
        }
    }
    let of_ann = format!("/v1/webhooks?owner={}", ann.token.user.id);
    control.get(&of_ann, Some(&eve)).await.is_problem(403, "forbidden");
    for (path, who, expected) in [
        ("/v1/webhooks", &ann, json!([anns.webhook])),
        ("/v1/webhooks", &eve, json!([])),
        ("/v1/webhooks", &admin, json!([installations.webhook])),
        (&of_ann, &admin, json!([anns.webhook])),
    ] {
        assert_eq!(control.get(path, Some(who)).await.is(200).body["items"], expected, "{path} as {}", who.email);
    }
    let path = format!("/v1/webhooks/{}", anns.webhook.id);
    let nodes = json!({ "url": receiver.url(), "events": ["node.down"] });
    control.post("/v1/webhooks", Some(&ann), nodes.clone()).await.is_problem(422, "invalid-value");
    control.patch(&path, Some(&admin), nodes).await.is_problem(422, "invalid-value");
    control.post(&format!("{path}:test"), Some(&ann), json!({})).await.is(200);
    assert_eq!(receiver.has(1).await[0].body["type"], "webhook.test");

    for _ in 1..5 {
        create(control, &ann, body.clone()).await;
    }
    control.post("/v1/webhooks", Some(&ann), body.clone()).await.is_problem(409, "too-many-webhooks");
    create(control, &eve, body).await;
    assert_eq!(control.get("/v1/diagnostics", Some(&admin)).await.is(200).body["webhooks"]["total"], 1);
    test.stop().await;
}

#[actix_web::test]
async fn an_api_key_needs_the_scope() {
    let test = Test::start().await;
    let control = &test.control;
    let receiver = Receiver::start(0, FINE);
    let ann = test.control.user("ann").await;
    for (scope, read, write) in [("streams:write", 403, 403), ("webhooks:read", 200, 403), ("webhooks:write", 200, 201)]
    {
        let key =
            control.post("/v1/auth/api-keys", Some(&ann), json!({ "name": "App", "scopes": [scope] })).await.is(201);
        let request = |method| control.request(method, "/v1/webhooks").bearer_auth(key.body["key"].as_str().unwrap());
        send(request(Method::GET)).await.is(read);
        send(request(Method::POST).json(&json!({ "url": receiver.url() }))).await.is(write);
    }
    assert_eq!(test.database.count("webhooks WHERE owner_id IS NOT NULL").await, 1);
    test.stop().await;
}

#[actix_web::test]
async fn webhooks_pause_while_their_account_is_disabled_and_are_deleted_with_it() {
    let test = Test::start().await;
    let control = &test.control;
    let receiver = Receiver::start(0, FINE);
    let ann = control.user("ann").await;
    let admin = control.admin("admin").await;
    let pg = &control.parts.ports.pg;
    let stream = control.stream(&ann, "public").await.stream.id;
    let id = create(control, &ann, json!({ "url": receiver.url() })).await.webhook.id;
    let account = format!("/v1/users/{}", ann.token.user.id);

    control.patch(&account, Some(&admin), json!({ "disabled": true })).await.is(200);
    emit_events(&test, "stream.ended", &stream).await;
    assert!(store::due(pg).await.unwrap().is_empty() && store::take(pg, id, 9, 9).await.unwrap().is_empty());
    assert_eq!(test.database.count("deliveries WHERE tries = 0").await, 1);
    control.patch(&account, Some(&admin), json!({ "disabled": false })).await.is(200);
    assert_eq!(receiver.has(1).await[0].body["type"], "stream.ended");

    let ann = control.login(&ann.email).await;
    let request = signed(control.request(Method::DELETE, "/v1/auth/me"), Some(&ann));
    send(request.json(&json!({ "current_password": PASSWORD }))).await.is(204);
    assert_eq!(test.database.count("webhooks").await, 0);
    test.stop().await;
}

#[actix_web::test]
async fn an_account_cannot_reach_the_networks_that_are_allowed_for_administrators() {
    let test = Test::start_with(&[("WEBHOOK_NETWORKS_FOR_USERS", "127.0.0.2")]).await;
    let control = &test.control;
    let receiver = Receiver::start(0, FINE);
    let ann = control.user("ann").await;
    let admin = control.admin("admin").await;
    let by_address = json!({ "url": receiver.url() });
    let by_name = receiver.url().replace("127.0.0.1", "localhost");
    // This leaves an open connection to the receiver.
    let allowed = create(control, &admin, json!({ "url": by_name })).await.webhook.id;
    control.post(&format!("/v1/webhooks/{allowed}:test"), Some(&admin), json!({})).await;
    receiver.has(1).await;

    control.post("/v1/webhooks", Some(&ann), by_address.clone()).await.is_problem(422, "invalid-value");
    // Version 0.3 accepted the address.
    for stored in [&by_name, &receiver.url()] {
        let id = create(control, &ann, json!({ "url": by_name })).await.webhook.id;
        let path = format!("/v1/webhooks/{id}");
        control.patch(&path, Some(&ann), by_address.clone()).await.is_problem(422, "invalid-value");
        test.database.run(&format!("UPDATE webhooks SET url = '{stored}' WHERE id = '{id}'")).await;
        control.post(&format!("{path}:test"), Some(&ann), json!({})).await;
        let error = until("the delivery fails", async || {
            control.get(&format!("{path}/deliveries"), Some(&ann)).await.body["items"][0]["error"]
                .as_str()
                .map(str::to_owned)
        })
        .await;
        assert!(error.contains("WEBHOOK_NETWORKS_FOR_USERS"), "{error}");
    }
    assert_eq!(receiver.got().len(), 1);
    test.stop().await;
}

#[actix_web::test]
async fn lost_events_are_a_problem_for_a_day_or_until_they_are_replayed() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let database = &scene.test.database;
    let admin = control.admin("admin").await;
    let receiver = Receiver::start(0, |_| (500, Duration::ZERO));
    let body = json!({ "url": receiver.url(), "events": ["stream.live"] });
    let of_installation = create(control, &admin, body.clone()).await.webhook.id;
    let of_account = create(control, &scene.owner, body).await.webhook.id;
    let problems = async || {
        let listed: Page<ClusterProblem> = control.get("/v1/problems", Some(&admin)).await.is(200).read();
        Vec::from_iter(listed.items.into_iter().filter(|problem| problem.code == "webhook_failed"))
    };
    let subjects = async || Vec::from_iter(problems().await.into_iter().map(|problem| problem.subject));
    emit_events(&scene.test, "stream.live", &scene.stream).await;
    until("both have failed", async || (database.count("deliveries WHERE status = 500").await == 2).then_some(()))
        .await;
    assert_eq!(problems().await, [], "nothing is lost while it is retried");

    database.run("UPDATE deliveries SET since = now() - interval '25 hours', next_at = now()").await;
    let found = until("both are given up", async || Some(problems().await).filter(|found| found.len() == 2)).await;
    assert_eq!(subjects().await, [of_installation.to_string(), of_account.to_string()]);
    assert!(!found[0].detail.contains('@') && found[1].detail.contains(" of @"), "{found:?}");
    assert!(found.iter().all(|problem| !problem.line().contains("code=7")), "a URL may contain a secret");

    let replay = format!("/v1/webhooks/{of_installation}:replay");
    control.post(&replay, Some(&admin), json!({ "from": "2020-01-01" })).await.is(200);
    assert_eq!(subjects().await, [of_account.to_string()]);
    for enabled in [false, true] {
        control.patch(&format!("/v1/webhooks/{of_account}"), Some(&admin), json!({ "enabled": enabled })).await.is(200);
        assert_eq!(problems().await.len(), usize::from(enabled));
    }
    database.run("UPDATE deliveries SET tried_at = now() - interval '25 hours' WHERE state = 'failed'").await;
    assert_eq!(problems().await, []);
    scene.stop().await;
}

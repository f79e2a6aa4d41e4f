//! API keys: programs that act as an account, within scopes.

use super::{
    accounts::{OTHER, code_for},
    helpers::{Control, PASSWORD, Test, TestResponse, send, until},
};
use futures_util::StreamExt as _;
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};

async fn by(control: &Control, key: &str, method: Method, path: &str, body: Value) -> TestResponse {
    let request = control.request(method.clone(), path).bearer_auth(key);
    send(if method == Method::GET { request } else { request.json(&body) }).await
}

#[actix_web::test]
async fn a_key_acts_as_its_account_within_its_scopes_until_it_is_revoked() {
    let test = Test::start().await;
    let control = &test.control;
    let ann = control.user("ann").await;
    let bob = control.user("bob").await;
    let mine = control.stream(&ann, "private").await.stream.id;
    let other = control.stream(&bob, "private").await.stream.id;
    let body = json!({ "name": " Booking system ", "scopes": ["streams:read", "tokens:write"] });
    let made = control.post("/v1/auth/api-keys", Some(&ann), body.clone()).await.is(201).body;
    let key = made["key"].as_str().unwrap();
    assert!(key.starts_with("ksk_") && key.len() == 44 && made["name"] == "Booking system", "{made}");

    let tokens = |of| format!("/v1/streams/{of}/tokens");
    let play = || json!({ "action": "play" });
    by(control, key, Method::POST, &tokens(&mine), play()).await.is(201);
    by(control, key, Method::GET, &tokens(&mine), Value::Null).await.is(200);
    by(control, key, Method::POST, &tokens(&other), play()).await.is_problem(404, "stream-not-found");
    by(control, key, Method::GET, &format!("/v1/streams/{mine}"), Value::Null).await.is(200);
    let refused = by(control, key, Method::PATCH, &format!("/v1/streams/{mine}"), json!({ "title": "Mine" })).await;
    refused.is_problem(403, "scope-missing");
    assert_eq!(refused.body["detail"], "this API key needs the scope streams:write");
    by(control, key, Method::GET, "/v1/events", Value::Null).await.is_problem(403, "scope-missing");
    // A key cannot access its account's settings, or create another key.
    for path in ["/v1/auth/me", "/v1/auth/api-keys", "/v1/users"] {
        by(control, key, Method::GET, path, Value::Null).await.is_problem(403, "forbidden");
    }
    by(control, key, Method::POST, "/v1/auth/api-keys", body.clone()).await.is_problem(403, "forbidden");
    by(control, "ksk_nothing", Method::GET, &tokens(&mine), Value::Null).await.is_problem(401, "unauthenticated");

    let listed = control.get("/v1/auth/api-keys", Some(&ann)).await.is(200).body;
    assert!(listed["items"][0]["last_used_at"].is_string() && !listed.to_string().contains("ksk_"), "{listed}");
    let path = format!("/v1/auth/api-keys/{}", made["id"].as_str().unwrap());
    control.delete(&path, Some(&bob)).await.is_problem(404, "api-key-not-found");
    control.delete(&path, Some(&ann)).await.is(204);
    by(control, key, Method::GET, &tokens(&mine), Value::Null).await.is_problem(401, "unauthenticated");

    for bad in [json!({ "name": "", "scopes": ["tokens:read"] }), json!({ "name": "None", "scopes": [] })] {
        control.post("/v1/auth/api-keys", Some(&ann), bad).await.is_problem(422, "invalid-value");
    }
    for _ in 0..20 {
        control.post("/v1/auth/api-keys", Some(&ann), body.clone()).await.is(201);
    }
    control.post("/v1/auth/api-keys", Some(&ann), body).await.is_problem(409, "too-many-api-keys");
    test.stop().await;
}

#[actix_web::test]
async fn event_streams_end_with_their_key_and_keys_with_their_account() {
    let test = Test::start().await;
    let control = &test.control;
    let admin = control.admin("admin").await;
    let ann = control.user("ann").await;
    let make = async || {
        let body = json!({ "name": "Watcher", "scopes": ["events:read", "sessions:read"] });
        control.post("/v1/auth/api-keys", Some(&ann), body).await.is(201).body
    };
    let first = make().await;
    let second = make().await;
    let open = async |key: &Value| {
        control.request(Method::GET, "/v1/events").bearer_auth(key["key"].as_str().unwrap()).send().await.unwrap()
    };
    let events = open(&first).await;
    assert_eq!(events.status(), StatusCode::OK);
    let mut events = events.bytes_stream();
    assert!(events.next().await.unwrap().unwrap().starts_with(b"retry"));
    control.delete(&format!("/v1/auth/api-keys/{}", first["id"].as_str().unwrap()), Some(&ann)).await.is(204);
    let ended = tokio::time::timeout(std::time::Duration::from_secs(10), events.next()).await;
    assert!(ended.unwrap().is_none());

    let key = second["key"].as_str().unwrap();
    by(control, key, Method::GET, "/v1/sessions", Value::Null).await.is(200);
    let path = format!("/v1/users/{}", ann.token.user.id);
    control.patch(&path, Some(&admin), json!({ "disabled": true })).await.is(200);
    until("the key is rejected", async || {
        let answer = by(control, key, Method::GET, "/v1/sessions", Value::Null).await;
        (answer.status == StatusCode::UNAUTHORIZED).then_some(())
    })
    .await;
    test.stop().await;
}

#[actix_web::test]
async fn a_password_reset_revokes_keys_and_own_tokens_but_a_change_does_not() {
    let test = Test::start().await;
    let control = &test.control;
    let root = control.admin("root").await;
    for (name, is_self_service) in [("ann", false), ("bob", true)] {
        let user = control.user(name).await;
        let path = format!("/v1/streams/{}", control.stream(&user, "private").await.stream.id);
        let body = json!({ "name": "Archive", "scopes": ["streams:read"] });
        let made = control.post("/v1/auth/api-keys", Some(&user), body).await.is(201).body;
        let with_key = async || by(control, made["key"].as_str().unwrap(), Method::GET, &path, Value::Null).await;
        let own = control.post(&format!("{path}/tokens:join"), Some(&user), json!({})).await.body;
        let token_path = format!("{path}?token={}", own["token"].as_str().unwrap());

        let change = json!({ "current_password": PASSWORD, "password": OTHER });
        control.post("/v1/auth/password", Some(&user), change).await.is(204);
        with_key().await.is(200);
        control.get(&token_path, None).await.is(200);

        let reset = json!({ "code": code_for(control, &root, &user).await, "password": PASSWORD });
        test.database.run(&format!("UPDATE password_resets SET self_service = {is_self_service}")).await;
        control.post("/v1/auth/password:reset", None, reset).await.is(204);
        with_key().await.is_problem(401, "unauthenticated");
        control.get(&token_path, None).await.is(404);
    }
    test.stop().await;
}

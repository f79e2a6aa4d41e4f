//! Editing and deleting one's own account.
use crate::{
    accounts::{OTHER as OTHER_PASSWORD, code_for, login, refresh},
    edge::key_of,
    helpers::{Control, PASSWORD, Session, Test, TestResponse, send, signed},
    media::Scene,
};
use reqwest::Method;
use serde_json::{Value, json};

const ME: &str = "/v1/auth/me";

async fn delete(control: &Control, who: &Session, password: &str) -> TestResponse {
    let body = json!({ "current_password": password });
    send(signed(control.request(Method::DELETE, ME), Some(who)).json(&body)).await
}

#[actix_web::test]
async fn changing_the_email_requires_the_password_but_the_name_does_not() {
    let test = Test::start().await;
    let control = &test.control;
    let here = control.user("ann").await;
    let root = control.admin("root").await;
    let there = control.login(&here.email).await;
    let change = async |body: Value| control.patch(ME, Some(&here), body).await;
    assert_eq!(change(json!({ "display_name": " Ann B " })).await.is(200).body["display_name"], "Ann B");
    assert_eq!(
        change(json!({ "display_name": " " })).await.is_problem(422, "invalid-value").body["field"],
        "display_name"
    );
    refresh(control, &there).await.is(200);

    let email = |email: &str, password: &str| json!({ "email": email, "current_password": password });
    let without = change(json!({ "email": "b@example.org" })).await;
    assert_eq!(without.is_problem(422, "invalid-value").body["field"], "current_password");
    change(email("b@example.org", "not the password")).await.is_problem(403, "wrong-password");
    change(email("ROOT@example.org", PASSWORD)).await.is_problem(409, "email-taken");
    assert_eq!(change(email("nobody", PASSWORD)).await.is_problem(422, "invalid-value").body["field"], "email");
    let there = control.login(&here.email).await;
    let code = code_for(control, &root, &here).await;
    let changed = change(email("b@example.org", PASSWORD)).await.is(200).body;
    assert_eq!((&changed["email"], &changed["display_name"]), (&json!("b@example.org"), &json!("Ann B")));

    refresh(control, &there).await.is_problem(401, "refresh-invalid");
    refresh(control, &here).await.is(200);
    login(control, &here.email, PASSWORD).await.is_problem(401, "bad-login");
    login(control, "b@example.org", PASSWORD).await.is(200);
    let reset = json!({ "code": code, "password": OTHER_PASSWORD });
    control.post("/v1/auth/password:reset", None, reset).await.is_problem(403, "reset-invalid");
    control.patch(ME, None, json!({})).await.is_problem(401, "unauthenticated");
    test.stop().await;
}

#[actix_web::test]
async fn deleting_an_account_deletes_its_streams_keys_and_tokens() {
    let scene = Scene::start("public").await;
    let control = scene.control();
    let owner = &scene.owner;
    let node = &scene.node;
    let root = control.admin("root").await;
    scene.live("pub1").await;
    assert_eq!(scene.play("rtmp", "view1", "").await, 0, "the hook accepts the viewer");
    // The node's API lists it as a viewer.
    node.connect("view1", scene.stream.as_str(), false, 1);
    let waiting = control.stream(owner, "private").await;
    let tokens = format!("/v1/streams/{}/tokens", waiting.stream.id);
    let token = control.post(&tokens, Some(owner), json!({ "action": "play" })).await.is(201).body["token"].clone();
    let shared = format!("/v1/streams/{}?token={}", waiting.stream.id, token.as_str().unwrap());
    control.get(&shared, None).await.is(200);

    delete(control, owner, "not the password").await.is_problem(403, "wrong-password");
    control.get(&scene.path(""), None).await.is(200);
    delete(control, owner, PASSWORD).await.is(204);
    node.has_kicked("pub1").await;
    node.has_kicked("view1").await;
    assert!(scene.placement().await.is_none());
    for made in [&scene.made, &waiting] {
        scene.edge.reserve(control, &made.stream.id, node, &key_of(made)).await.is_problem(404, "stream-not-found");
    }
    for path in [scene.path(""), shared] {
        control.get(&path, None).await.is_problem(404, "stream-not-found");
    }
    login(control, &owner.email, PASSWORD).await.is_problem(401, "bad-login");
    refresh(control, owner).await.is_problem(401, "refresh-invalid");
    control.get(ME, Some(owner)).await.is_problem(401, "unauthenticated");
    control.post("/v1/streams", Some(owner), json!({ "title": "More" })).await.is_problem(401, "unauthenticated");

    let log = async |target: String| {
        let found = control.get(&format!("/v1/audit?target={target}"), Some(&root)).await.is(200).body;
        found["items"][0]["action"].clone()
    };
    assert_eq!(log(format!("user/{}", owner.token.user.id)).await, "user.delete");
    assert_eq!(log(format!("stream/{}", scene.stream)).await, "stream.delete");
    // The email is available again, and its next owner inherits nothing.
    let again = control.user("owner").await;
    assert_eq!(control.get("/v1/streams?owner=me", Some(&again)).await.is(200).body["items"], json!([]));
    scene.stop().await;
}

#[actix_web::test]
async fn the_last_admin_cannot_be_deleted() {
    let test = Test::start().await;
    let control = &test.control;
    let ann = control.admin("ann").await;
    let root = control.admin("root").await;
    // With concurrent deletions, one admin must remain.
    let (first, second) = futures_util::join!(delete(control, &ann, PASSWORD), delete(control, &root, PASSWORD));
    let (gone, stays, left) = if first.status == 204 { (first, second, &root) } else { (second, first, &ann) };
    gone.is(204);
    stays.is_problem(409, "last-admin");
    control.get("/v1/users", Some(left)).await.is(200);
    // A disabled admin does not count.
    let other = control.admin("other").await;
    let path = format!("/v1/users/{}", other.token.user.id);
    control.patch(&path, Some(left), json!({ "disabled": true })).await.is(200);
    delete(control, left, PASSWORD).await.is_problem(409, "last-admin");
    test.stop().await;
}

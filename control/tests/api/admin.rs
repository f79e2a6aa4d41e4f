//! `control-api admin create`, run as an operator does.
use crate::{
    accounts::{OTHER, code_for, login, refresh},
    events::Events,
    helpers::{JWT_SECRET, PASSWORD, Test},
};
use serde_json::json;
use std::process::Stdio;
use tokio::{io::AsyncWriteExt as _, process::Command};

/// Runs the command with the password [`OTHER`], and returns its output.
async fn create(test: &Test, email: &str) -> String {
    let mut child = Command::new(env!("CARGO_BIN_EXE_control-api"))
        .args(["admin", "create", "--email", email, "--password-stdin"])
        .env("DATABASE_URL", &test.database.url)
        .env("REDIS_URL", test.redis.url())
        .env("JWT_SECRET", JWT_SECRET)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    child.stdin.take().unwrap().write_all(OTHER.as_bytes()).await.unwrap();
    let output = child.wait_with_output().await.unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// Whoever registered the email first must not become the admin.
#[actix_web::test]
async fn promoting_an_existing_account_ends_its_sign_ins() {
    let test = Test::start().await;
    let control = &test.control;
    let output = create(&test, "root@example.org").await;
    assert_eq!(output, "root@example.org is an admin\n");
    let root = login(control, "root@example.org", OTHER).await.is(200).read();
    let root = crate::helpers::Session { email: "root@example.org".into(), token: root };
    assert_eq!(control.get("/v1/auth/handle", Some(&root)).await.body["handle"], "root");

    let stranger = control.user("boss").await;
    let code = code_for(control, &root, &stranger).await;
    let events = Events::open(control, &stranger, "").await;
    let output = create(&test, "Boss@example.org").await;
    assert!(output.contains("boss@example.org is an admin") && output.contains("was there before"), "{output}");
    refresh(control, &stranger).await.is_problem(401, "refresh-invalid");
    events.end().await;
    let reset = json!({ "code": code, "password": PASSWORD });
    control.post("/v1/auth/password:reset", None, reset).await.is_problem(403, "reset-invalid");
    login(control, &stranger.email, PASSWORD).await.is_problem(401, "bad-login");
    assert_eq!(login(control, &stranger.email, OTHER).await.is(200).body["user"]["role"], "admin");
    test.stop().await;
}

#[actix_web::test]
async fn admin_create_revokes_the_previous_holders_keys_and_links() {
    let test = Test::start().await;
    let control = &test.control;
    let squatter = test.control.user("boss").await;
    let key = async |scope| {
        control.post("/v1/auth/api-keys", Some(&squatter), json!({ "name": "k", "scopes": [scope] })).await
    };
    key("nodes:write").await.is_problem(422, "invalid-value");
    key("nodes:read").await.is_problem(422, "invalid-value");
    let webhook = json!({ "url": format!("{}/healthz", control.url) });
    control.post("/v1/webhooks", Some(&squatter), webhook).await.is(201);
    let key = key("streams:write").await.is(201).body;
    let tokens = format!("/v1/streams/{}/tokens", control.stream(&squatter, "private").await.stream.id);
    let link = control.post(&tokens, Some(&squatter), json!({ "action": "play", "link": true })).await.is(201).body;
    test.database.run("UPDATE users SET company_subject = 'squatter'").await;

    create(&test, &squatter.email).await;
    let request = control.request(reqwest::Method::GET, "/v1/streams?owner=all");
    crate::helpers::send(request.bearer_auth(key["key"].as_str().unwrap())).await.is_problem(401, "unauthenticated");
    control
        .post(&format!("{tokens}:open"), None, json!({ "code": link["code"] }))
        .await
        .is_problem(403, "link-invalid");
    assert_eq!(test.database.count("users WHERE company_subject IS NOT NULL").await, 0);
    assert_eq!(test.database.count("webhooks").await, 0);
    test.stop().await;
}

//! Two-factor codes at sign-in.

use super::helpers::{Control, PASSWORD, Test, TestResponse, send, signed};
use control::domain::totp::{code_of, read};
use proto::api::NewTotp;
use serde_json::json;

async fn login(control: &Control, code: Option<&str>) -> TestResponse {
    let body = json!({ "email": "ann@example.org", "password": PASSWORD, "code": code });
    control.post("/v1/auth/login", None, body).await
}

#[actix_web::test]
async fn a_code_is_required_and_works_only_once() {
    let test = Test::start().await;
    let control = &test.control;
    let path = "/v1/auth/totp";
    let ann = control.user("ann").await;
    let made: NewTotp = control.post(path, Some(&ann), json!({})).await.is(200).read();
    assert!(made.uri.contains(&made.secret) && made.uri.contains("ann%40example.org"), "{}", made.uri);
    login(control, None).await.is(200);
    let secret = read(&made.secret).unwrap();
    let code = |later: u64| code_of(&secret, kit::clock::unix() / 30 + later);

    let enable = async |password: &str, code: &str| {
        let body = json!({ "current_password": password, "secret": made.secret, "code": code });
        control.put(path, Some(&ann), body).await
    };
    enable("wrong", &code(0)).await.is_problem(403, "wrong-password");
    enable(PASSWORD, "abc").await.is_problem(403, "wrong-code");
    let used = code(0);
    assert_eq!(enable(PASSWORD, &used).await.is(200).body["two_factor"], true);

    login(control, None).await.is_problem(401, "code-needed");
    login(control, Some(&used)).await.is_problem(403, "wrong-code");
    let next = code(1);
    login(control, Some(&next)).await.is(200);
    login(control, Some(&next)).await.is_problem(403, "wrong-code");

    // A user who lost their phone gets a link from an administrator.
    let admin = control.admin("admin").await;
    let id = ann.token.user.id;
    let reset = control.post(&format!("/v1/users/{id}:reset-password"), Some(&admin), json!({})).await.is(200).body;
    let body = json!({ "code": reset["code"], "password": PASSWORD });
    control.post("/v1/auth/password:reset", None, body).await.is(204);
    login(control, None).await.is(200);
    test.stop().await;
}

#[actix_web::test]
async fn enabling_ends_other_sign_ins_and_disabling_needs_a_code() {
    let test = Test::start().await;
    let control = &test.control;
    let path = "/v1/auth/totp";
    let ann = control.user("ann").await;
    let other = control.login(&ann.email).await;
    let made: NewTotp = control.post(path, Some(&ann), json!({})).await.is(200).read();
    let code = |later: u64| code_of(&read(&made.secret).unwrap(), kit::clock::unix() / 30 + later);
    let enable = json!({ "current_password": PASSWORD, "secret": made.secret, "code": code(0) });
    control.put(path, Some(&ann), enable.clone()).await.is(200);
    crate::accounts::refresh(control, &other).await.is_problem(401, "refresh-invalid");
    control.put(path, Some(&ann), enable).await.is_problem(422, "invalid-value");

    let disable = async |code: Option<&str>| {
        let request = signed(control.request(reqwest::Method::DELETE, path), Some(&ann));
        send(request.json(&json!({ "current_password": PASSWORD, "code": code }))).await
    };
    disable(None).await.is_problem(422, "invalid-value");
    disable(Some("abc")).await.is_problem(403, "wrong-code");
    assert_eq!(disable(Some(&code(1))).await.is(200).body["two_factor"], false);
    test.stop().await;
}

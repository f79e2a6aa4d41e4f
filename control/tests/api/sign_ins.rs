//! Listing and ending sign-ins.
use crate::{
    accounts::refresh,
    helpers::{Control, PASSWORD, Session, Test, send},
};
use reqwest::{Method, header};
use serde_json::{Value, json};

const PATH: &str = "/v1/auth/sign-ins";
const PHONE: &str = "Mozilla/5.0 (iPhone; CPU iPhone OS 18_1 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) Version/18.1 Mobile/15E148 Safari/604.1";

async fn list(control: &Control, who: &Session) -> Vec<Value> {
    control.get(PATH, Some(who)).await.is(200).body["items"].as_array().unwrap().clone()
}

async fn by_phone(control: &Control, email: &str) -> Session {
    let body = json!({ "email": email, "password": PASSWORD });
    let request = control.request(Method::POST, "/v1/auth/login").header(header::USER_AGENT, PHONE).json(&body);
    Session { email: email.to_owned(), token: send(request).await.is(200).read() }
}

#[actix_web::test]
async fn each_sign_in_is_listed_and_can_be_ended_individually() {
    let test = Test::start().await;
    let control = &test.control;
    let ann = control.user("ann").await;
    let bob = control.user("bob").await;
    let phone = by_phone(control, &ann.email).await;
    let found = list(control, &ann).await;
    assert_eq!(found.len(), 2, "{found:?}");
    let on_phone = &found[0];
    let here = &found[1];
    assert_eq!((&on_phone["current"], &here["current"]), (&json!(false), &json!(true)));
    assert_eq!([&on_phone["browser"], &on_phone["system"], &on_phone["ip"]], ["Safari", "iOS", "127.0.0.1"]);
    assert_eq!(here.get("browser"), None, "the test client identifies no browser");
    assert_eq!(list(control, &phone).await[0]["current"], true);

    // A refresh from another user agent updates the list.
    let body = json!({ "refresh_token": phone.token.refresh_token });
    let request = control.request(Method::POST, "/v1/auth/refresh").header(header::USER_AGENT, "curl/8.14.1");
    let phone = Session { email: phone.email.clone(), token: send(request.json(&body)).await.is(200).read() };
    let now = &list(control, &ann).await[0];
    assert_eq!((&now["browser"], now.get("system")), (&json!("curl"), None));
    assert!(now["last_used_at"].as_str() > on_phone["last_used_at"].as_str(), "{now} {on_phone}");

    let end = async |id: &str, who: &Session| control.delete(&format!("{PATH}/{id}"), Some(who)).await;
    let id = on_phone["id"].as_str().unwrap();
    end(id, &bob).await.is_problem(404, "sign-in-not-found");
    end("nothing", &ann).await.is_problem(404, "sign-in-not-found");
    refresh(control, &bob).await.is(200);
    end(id, &ann).await.is(204);
    end(id, &ann).await.is_problem(404, "sign-in-not-found");
    refresh(control, &phone).await.is_problem(401, "refresh-invalid");
    control.post("/v1/streams", Some(&phone), json!({ "title": "More" })).await.is_problem(401, "unauthenticated");
    assert_eq!(list(control, &ann).await.len(), 1);
    // The listed details are erased when the sign-in ends.
    let left = "SELECT count(*) FROM refresh_families WHERE revoked_at IS NOT NULL AND coalesce(browser, system, ip::text) IS NOT NULL";
    let client = test.database.client().await;
    assert_eq!(client.query_typed_one(left, &[]).await.unwrap().get::<_, i64>(0), 0);
    control.get(PATH, None).await.is_problem(401, "unauthenticated");
    test.stop().await;
}

#[actix_web::test]
async fn all_other_sign_ins_can_be_ended_at_once() {
    let test = Test::start().await;
    let control = &test.control;
    let ann = control.user("ann").await;
    let bob = control.user("bob").await;
    let others = [control.login(&ann.email).await, by_phone(control, &ann.email).await];
    let first = control.get(&format!("{PATH}?limit=2"), Some(&ann)).await.is(200).body;
    let rest = format!("{PATH}?limit=2&cursor={}", first["next_cursor"].as_str().unwrap());
    let rest = control.get(&rest, Some(&ann)).await.is(200).body;
    assert_eq!((first["items"].as_array().unwrap().len(), rest["items"].as_array().unwrap().len()), (2, 1));

    control.delete(PATH, Some(&ann)).await.is(204);
    for other in &others {
        refresh(control, other).await.is_problem(401, "refresh-invalid");
    }
    assert_eq!(list(control, &ann).await.len(), 1);
    refresh(control, &ann).await.is(200);
    refresh(control, &bob).await.is(200);
    test.stop().await;
}

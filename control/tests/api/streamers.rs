//! Streamers' pages: handles, and what everybody may see of an account.
use crate::helpers::{Session, Test};
use proto::api::NewStream;
use serde_json::{Value, json};
use time::{Duration, OffsetDateTime, format_description::well_known::Rfc3339};

async fn handle(test: &Test, who: &Session) -> String {
    test.control.get("/v1/auth/handle", Some(who)).await.is(200).body["handle"].as_str().unwrap().to_owned()
}

#[actix_web::test]
async fn every_account_gets_a_unique_handle_from_its_name() {
    let test = Test::start().await;
    for (name, wanted) in [
        ("Zoë M.", "zoe-m"),
        ("zoe m", "zoe-m2"),
        ("李", "user"),
        ("Q", "user-q"),
        ("Support", "support2"),
        (&"Long ".repeat(9), "long-long-long-long-long"),
    ] {
        let email = format!("{wanted}@example.org");
        let body = json!({ "email": email, "password": crate::helpers::PASSWORD, "display_name": name });
        test.control.post("/v1/auth/register", None, body).await.is(201);
        assert_eq!(handle(&test, &test.control.login(&email).await).await, wanted, "{name}");
    }
    test.stop().await;
}

#[actix_web::test]
async fn the_previous_handle_still_resolves_after_a_change() {
    let test = Test::start().await;
    let control = &test.control;
    let ann = control.user("ann").await;
    let bob = control.user("bob").await;
    control.stream(&ann, "public").await;
    let change = async |who, to: &str| control.post("/v1/auth/handle", Some(who), json!({ "handle": to })).await;
    let shown = async |handle: &str| control.get(&format!("/v1/streamers/{handle}"), None).await;
    change(&ann, "a b").await.is_problem(422, "invalid-value");
    change(&ann, "bob").await.is_problem(409, "handle-taken");
    change(&ann, "support").await.is_problem(409, "handle-taken");
    assert_eq!(change(&ann, "@Ann-Live").await.is(200).body["handle"], "ann-live");
    for address in ["ann", "ann-live", "@ANN-live"] {
        assert_eq!(shown(address).await.is(200).body["handle"], "ann-live", "{address}");
    }
    change(&bob, "ann").await.is_problem(409, "handle-taken");
    change(&ann, "ann-live").await.is(200);
    shown("ann").await.is(200);
    // Only the most recent one is kept, and it expires.
    change(&ann, "ann-3").await.is(200);
    shown("ann").await.is_problem(404, "user-not-found");
    change(&bob, "ann").await.is(200);
    test.database.run("UPDATE former_handles SET until = now()").await;
    shown("ann-live").await.is_problem(404, "user-not-found");
    change(&bob, "ann-live").await.is(200);
    test.stop().await;
}

#[actix_web::test]
async fn a_page_shows_what_is_public_and_nothing_else() {
    let test = Test::start().await;
    let control = &test.control;
    let ann = control.user("ann").await;
    let page = async || control.get("/v1/streamers/ann", None).await;
    let soon = (OffsetDateTime::now_utc() + Duration::hours(2)).format(&Rfc3339).unwrap();
    let make = async |visibility: &str, title: &str| {
        let body = json!({ "title": title, "visibility": visibility });
        let made: NewStream = control.post("/v1/streams", Some(&ann), body).await.is(201).read();
        made.stream.id.to_string()
    };
    let past = async |stream: &str| {
        let sql = format!(
            "INSERT INTO broadcasts (id, stream_id, node, epoch, protocol, session_id, ended_at)
             VALUES (gen_random_uuid(), '{stream}', 'n1', 1, 'rtmp', gen_random_uuid(), now())"
        );
        test.database.run(&sql).await;
    };
    for visibility in ["unlisted", "private"] {
        for title in ["hidden live", "hidden soon"] {
            let id = make(visibility, title).await;
            past(&id).await;
            match title {
                "hidden live" => test.database.run(&super::streams::claim(&id)).await,
                _ => drop(
                    control.patch(&format!("/v1/streams/{id}"), Some(&ann), json!({ "starts_at": soon })).await.is(200),
                ),
            }
        }
    }
    page().await.is_problem(404, "user-not-found");

    let live = make("public", "Live").await;
    let mut body = json!({ "title": "Next", "visibility": "public", "starts_at": "2020-01-01T00:00:00Z" });
    control.post("/v1/streams", Some(&ann), body.clone()).await.is_problem(422, "invalid-value");
    body["starts_at"] = json!(soon);
    let next: NewStream = control.post("/v1/streams", Some(&ann), body).await.is(201).read();
    let next = next.stream.id.to_string();
    test.database.run(&super::streams::claim(&live)).await;
    let path = format!("/v1/streams/{next}");
    control
        .patch(&path, Some(&ann), json!({ "starts_at": "2020-01-01T00:00:00Z" }))
        .await
        .is_problem(422, "invalid-value");
    past(&next).await;
    // Private when it was broadcast, public now.
    let former = make("private", "Was private").await;
    past(&former).await;
    control.patch(&format!("/v1/streams/{former}"), Some(&ann), json!({ "visibility": "public" })).await.is(200);

    let shown = page().await.is(200).body;
    let titles = |list: &Value| -> Vec<String> {
        list.as_array().unwrap().iter().map(|item| item["title"].as_str().unwrap().to_owned()).collect()
    };
    assert_eq!(titles(&shown["live"]), ["Live"]);
    assert_eq!(titles(&shown["scheduled"]), ["Next"]);
    assert_eq!(titles(&shown["recent"]), ["Next"]);
    assert_eq!((shown["live"][0]["live"].get("node"), shown.get("email")), (None, None));
    assert!(!shown.to_string().contains("hidden"), "{shown}");

    control.patch(&path, Some(&ann), json!({ "title": "Next one" })).await.is(200);
    assert!(control.get(&path, None).await.body["starts_at"].is_string(), "an omitted field is unchanged");
    control.patch(&path, Some(&ann), json!({ "starts_at": null })).await.is(200);
    assert_eq!(titles(&page().await.body["scheduled"]), [""; 0]);
    test.database.run("UPDATE users SET disabled_at = now()").await;
    page().await.is_problem(404, "user-not-found");
    test.stop().await;
}

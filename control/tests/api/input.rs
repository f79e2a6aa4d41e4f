//! Input as people type it: accepted, or refused with the field's name and an example.

use crate::helpers::{JWT_SECRET, Test, send, signed};
use control::{config::Config, secrets::seal::Sealer};
use kit::env::Env;
use reqwest::Method;
use secrecy::ExposeSecret as _;
use serde_json::json;

#[actix_web::test]
async fn invalid_timestamps_name_the_field_and_show_an_example() {
    let test = Test::start().await;
    let control = &test.control;
    let root = control.admin("root").await;
    let id = control.stream(&root, "public").await.stream.id;
    for time in ["9999-12-31T23:59:59-05:00", "0000-01-01T00:00:00Z", "2026-12-01T18:00", "2026-02-30", "tomorrow"] {
        let replay = format!("/v1/webhooks/{}:replay", uuid::Uuid::nil());
        let mut responses = vec![
            ("from", control.post(&replay, Some(&root), json!({ "from": time })).await),
            ("starts_at", control.post("/v1/streams", Some(&root), json!({ "title": "a", "starts_at": time })).await),
            ("starts_at", control.patch(&format!("/v1/streams/{id}"), Some(&root), json!({ "starts_at": time })).await),
        ];
        for path in ["views", "views/summary", "views.csv", "history"] {
            responses.push(("to", control.get(&format!("/v1/streams/{id}/{path}?to={time}"), Some(&root)).await));
        }
        for (field, response) in responses {
            assert_eq!(response.is_problem(400, "bad-request").body["field"], field);
            assert!(response.body["detail"].as_str().unwrap().contains("2026-12-01"), "{response:?}");
        }
    }
    test.stop().await;
}

#[actix_web::test]
async fn short_timestamps_select_the_right_instant() {
    let test = Test::start().await;
    let ann = test.control.user("ann").await;
    let id = test.control.stream(&ann, "public").await.stream.id;
    let samples = format!(
        "INSERT INTO samples SELECT '{id}', timestamptz '2126-12-01Z' + n * interval '1 s', 0, 0, 0 FROM generate_series(-1, 1) n"
    );
    test.database.run(&samples).await;
    for from in
        ["2126-12-01", "2126-12-01%0A", "2126-12-01T01:00:00+01:00", "2126-12-01%2000:00Z", "2126-11-30T19:00-05:00"]
    {
        let page = test.control.get(&format!("/v1/streams/{id}/history?from={from}"), Some(&ann)).await.is(200).body;
        assert_eq!(page["items"][0]["at"], "2126-12-01T00:00:00Z", "{from}");
    }
    test.stop().await;
}

#[actix_web::test]
async fn json_may_start_with_a_byte_order_mark() {
    let test = Test::start().await;
    let ann = test.control.user("ann").await;
    let request = signed(test.control.request(Method::POST, "/v1/streams"), Some(&ann));
    let request = request.header("content-type", "application/json").body("\u{feff}{\"title\":\"Show\"}\r\n");
    assert_eq!(send(request).await.is(201).body["stream"]["title"], "Show");
    test.stop().await;
}

#[actix_web::test]
async fn names_are_visible_and_keep_the_text_direction() {
    let test = Test::start().await;
    let control = &test.control;
    let ann = test.control.user("ann").await;
    let refused = ["a\u{202e}b", "a\u{2067}b", "\u{200b}", "\u{3164} \u{feff}"].map(|name| (name, 422));
    let accepted = ["👩\u{200d}🚀", "می\u{200c}روم", "שלום"].map(|name| (name, 200));
    let stream = format!("/v1/streams/{}", control.stream(&ann, "public").await.stream.id);
    for (name, status) in refused.into_iter().chain(accepted) {
        control.patch(&stream, Some(&ann), json!({ "title": name })).await.is(status);
        control.patch("/v1/auth/me", Some(&ann), json!({ "display_name": name })).await.is(status);
    }
    test.stop().await;
}

fn config(more: &[(&str, &str)]) -> Result<Config, String> {
    let required = [("DATABASE_URL", "postgres://u@h/d"), ("JWT_SECRET", JWT_SECRET)];
    let required = required.iter().filter(|(name, _)| !more.iter().any(|(set, _)| *set == format!("{name}_FILE")));
    let vars = required.chain(more).map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    Config::from_env(Env::new(vars)).map_err(|error| error.to_string())
}

#[test]
fn secret_files_may_be_empty_or_have_a_byte_order_mark_and_quotes() {
    let path = std::env::temp_dir().join(format!("keystone-input-{}", std::process::id()));
    let read = |name: &str, text: &str| {
        std::fs::write(&path, text).unwrap();
        config(&[(name, path.to_str().unwrap())]).unwrap()
    };
    assert!(read("JWT_SECRET_PREVIOUS_FILE", "\u{feff}\r\n").jwt.previous.is_none());
    assert_eq!(read("DATABASE_URL_FILE", "\u{feff}'postgres://x'\r\n").database_url.expose_secret(), "postgres://x");
    let decorated = Sealer::of(&read("JWT_SECRET_FILE", &format!("\u{feff}\"{JWT_SECRET}\"\n")).jwt);
    let sealed = Sealer::new(JWT_SECRET, None).seal("test", b"plain").unwrap();
    assert_eq!(decorated.open("test", &sealed).unwrap().plain, b"plain");
    std::fs::remove_file(path).unwrap();
}

#[test]
fn recording_settings_are_validated() {
    assert!(!config(&[("RECORDINGS_URL", "off")]).unwrap().site.site.recordings);
    assert!(config(&[("RECORDINGS_URL", "s3://bucket/path")]).unwrap().site.site.recordings);
    assert!(config(&[("RECORDINGS_URL", "/data")]).unwrap_err().contains("file:///"));
    assert!(config(&[("RECORDING_DAYS", "0")]).unwrap_err().contains("1 or more, like 30"));
}

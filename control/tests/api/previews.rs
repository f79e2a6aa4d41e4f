//! Link previews show the title, streamer and picture of public streams, and nothing of others.
use crate::helpers::{Control, Session, Test, send};
use reqwest::Method;
use serde_json::json;

const PROXIED: [(&str, &str); 2] = [("x-forwarded-proto", "https"), ("x-forwarded-host", "live.example.org")];

async fn titled(control: &Control, who: &Session, visibility: &str) -> String {
    let body = json!({ "title": "Tom & \"Jerry\" <live>", "visibility": visibility });
    control.post("/v1/streams", Some(who), body).await.is(201).body["stream"]["id"].as_str().unwrap().to_owned()
}

#[actix_web::test]
async fn a_public_stream_has_a_preview_and_a_frame() {
    let test = Test::start().await;
    let control = &test.control;
    let ann = control.user("ann").await;
    let id = titled(control, &ann, "public").await;
    let preview = async || {
        let request = control.request(Method::GET, &format!("/v1/streams/{id}/preview"));
        let answer = PROXIED.iter().fold(request, |request, (name, value)| request.header(*name, *value)).send().await;
        let answer = answer.unwrap().error_for_status().unwrap();
        assert_eq!(answer.headers()["content-type"], "text/html; charset=utf-8");
        assert_eq!(answer.headers()["cache-control"], "no-store");
        answer.text().await.unwrap()
    };
    let page = preview().await;
    for line in [
        "<meta property=\"og:title\" content=\"Tom &#38; &#34;Jerry&#34; &#60;live&#62;\">".to_owned(),
        "<meta property=\"og:description\" content=\"ann\">".to_owned(),
        "<meta name=\"twitter:card\" content=\"summary\">".to_owned(),
        format!("<meta property=\"og:url\" content=\"https://live.example.org/watch/{id}\">"),
        format!("href=\"https://live.example.org/api/v1/oembed?url=https%3A%2F%2Flive.example.org%2Fwatch%2F{id}\""),
    ] {
        assert!(page.contains(&line), "{line}\n{page}");
    }
    assert!(!page.contains(".jpg"), "an offline stream has no thumbnail");
    test.database.run(&super::streams::claim(&id)).await;
    let picture = format!("<meta property=\"og:image\" content=\"https://live.example.org/live/{id}.jpg\">");
    assert!(preview().await.contains(&picture));

    let oembed = |url: &str| format!("/v1/oembed?format=json&maxwidth=320&url={url}");
    let frame = control.get(&oembed(&format!("{}/watch/{id}", control.url)), None).await.is(200).body;
    assert_eq!((&frame["type"], &frame["width"], &frame["height"]), (&json!("video"), &json!(320), &json!(180)));
    assert_eq!((&frame["title"], &frame["author_name"]), (&json!("Tom & \"Jerry\" <live>"), &json!("ann")));
    assert!(frame["html"].as_str().unwrap().starts_with(&format!("<iframe src=\"{}/embed/{id}\"", control.url)));
    control.get(&oembed(&format!("https://other.example/watch/{id}")), None).await.is_problem(404, "stream-not-found");
    control.get("/v1/oembed", None).await.is_problem(400, "bad-request");
    control.get("/v1/oembed?url=x&format=xml", None).await.is_problem(400, "bad-request");
    test.stop().await;
}

#[actix_web::test]
async fn non_public_streams_are_indistinguishable_from_unknown_ones() {
    let test = Test::start().await;
    let control = &test.control;
    let ann = control.user("ann").await;
    let deleted = titled(control, &ann, "public").await;
    control.delete(&format!("/v1/streams/{deleted}"), Some(&ann)).await.is(204);
    let hidden = [titled(control, &ann, "unlisted").await, titled(control, &ann, "private").await, deleted];
    let detail = control.get("/v1/streams/nosuchstream/preview", None).await.body["detail"].clone();
    for id in hidden {
        // Even for the signed-in owner, because a preview is shown to everyone in the chat.
        for who in [None, Some(&ann)] {
            let page = control.get(&format!("/v1/streams/{id}/preview"), who).await;
            assert_eq!(page.is_problem(404, "stream-not-found").body["detail"], detail);
            let url = format!("/v1/oembed?url={}/watch/{id}", control.url);
            control.get(&url, who).await.is_problem(404, "stream-not-found");
        }
    }
    send(control.request(Method::GET, "/v1/streams/a%2Fb/preview")).await.is_problem(404, "stream-not-found");
    test.stop().await;
}

//! Pictures of accounts and streams.

use super::helpers::{Control, Session, Test, TestResponse, send, signed};
use reqwest::Method;

/// A PNG header. Only the dimensions are ever read.
pub(crate) fn png(width: u32, height: u32, bytes: usize) -> Vec<u8> {
    let size = [width.to_be_bytes(), height.to_be_bytes()].concat();
    let mut picture = [b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR".as_slice(), &size, &[8, 2, 0, 0, 0]].concat();
    picture.resize(bytes, 0);
    picture
}

pub(crate) async fn put(control: &Control, path: &str, who: Option<&Session>, picture: Vec<u8>) -> TestResponse {
    send(signed(control.request(Method::PUT, path), who).body(picture)).await
}

#[actix_web::test]
async fn account_and_stream_pictures_are_set_replaced_and_deleted() {
    let test = Test::start().await;
    let control = &test.control;
    let ann = control.user("ann").await;
    let bob = control.user("bob").await;
    let stream = control.stream(&ann, "public").await.stream.id;
    let path = format!("/v1/streams/{stream}/picture");
    put(control, &path, None, png(16, 9, 99)).await.is_problem(401, "unauthenticated");
    put(control, &path, Some(&bob), png(16, 9, 99)).await.is_problem(403, "forbidden");
    put(control, &path, Some(&ann), b"<svg/>".to_vec()).await.is_problem(422, "invalid-value");
    put(control, &path, Some(&ann), png(16, 9_000, 99)).await.is_problem(422, "invalid-value");
    put(control, &path, Some(&ann), png(16, 9, 256 * 1024 + 1)).await.is_problem(413, "body-too-large");

    let cover = png(16, 9, 256 * 1024);
    let first = put(control, &path, Some(&ann), cover.clone()).await.is(200).body["picture"].clone();
    let at = |id: &serde_json::Value| format!("/v1/pictures/{}", id.as_str().unwrap());
    let shown = control.request(Method::GET, &at(&first)).send().await.unwrap();
    assert_eq!(shown.headers()["content-type"], "image/png");
    assert_eq!(shown.headers()["x-content-type-options"], "nosniff");
    assert_eq!(shown.bytes().await.unwrap(), cover);
    assert_eq!(control.get(&format!("/v1/streams/{stream}"), None).await.is(200).body["picture"], first);

    let face = put(control, "/v1/auth/me/picture", Some(&ann), png(8, 8, 99)).await.is(200).body["picture"].clone();
    assert_eq!(control.get("/v1/auth/me", Some(&ann)).await.is(200).body["picture"], face);
    assert_eq!(control.get("/v1/streamers/ann", None).await.is(200).body["picture"], face);
    assert!(control.get("/v1/auth/me", Some(&bob)).await.is(200).body["picture"].is_null());

    // A new picture gets a new URL, and the previous one is deleted.
    let second = put(control, &path, Some(&ann), png(16, 9, 99)).await.is(200).body["picture"].clone();
    assert_ne!(second, first);
    control.get(&at(&first), None).await.is_problem(404, "picture-not-found");
    control.delete("/v1/auth/me/picture", Some(&ann)).await.is(204);
    control.get(&at(&face), None).await.is_problem(404, "picture-not-found");
    control.delete(&format!("/v1/streams/{stream}"), Some(&ann)).await.is(204);
    control.get(&at(&second), None).await.is_problem(404, "picture-not-found");
    control.get("/v1/pictures/nothing", None).await.is_problem(404, "picture-not-found");
    test.stop().await;
}

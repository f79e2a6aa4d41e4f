//! A stream that is limited to listed sites.

use super::helpers::{SDP, World, header, refused, sdp::fixture};
use proto::{UserId, keys};
use reqwest::Method;
use serde_json::json;

#[actix_web::test]
async fn pages_of_other_sites_are_refused_on_every_path() {
    let world = World::start().await;
    let access = json!({ "visibility": "public", "owner": UserId::from_bytes([7; 16]), "allowed_sites": ["https://shop.example"] });
    world.truth.redis(&["SET", &keys::stream(&"cam".parse().unwrap()), &access.to_string()]);
    let _publisher = world.publish().await;
    let whep = || {
        world
            .request(Method::POST, &world.url("/rtc/v1/whep/cam"))
            .header("Content-Type", SDP)
            .body(fixture("play.sdp"))
    };
    for (name, value) in [("Origin", "https://shop.example"), ("Origin", &world.url("")), ("User-Agent", "a program")] {
        assert_eq!(whep().header(name, value).send().await.unwrap().status(), 201, "{value}");
    }
    let recording = format!("/live/cam/{}.mp4", "1".repeat(32));
    for (name, value) in [
        ("Origin", "https://shop.example.org"),
        ("Origin", "null"),
        ("Referer", "https://other.example/page"),
        ("Sec-Fetch-Site", "cross-site"),
    ] {
        refused(whep().header(name, value).send().await.unwrap(), 403, "site-not-allowed").await;
        for path in [
            "/live/cam.m3u8",
            "/hls/cam.m3u8",
            "/live/cam.flv",
            "/live/cam.jpg",
            &recording,
            &recording.replace("cam", "%63am"),
        ] {
            let response = world.request(Method::GET, &world.url(path)).header(name, value).send().await.unwrap();
            assert_eq!(header(&response, "access-control-allow-origin"), "*", "the page can read the refusal");
            refused(response, 403, "site-not-allowed").await;
        }
    }
}

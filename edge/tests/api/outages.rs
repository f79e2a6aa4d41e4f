//! Admission while Redis or control-api is unavailable, or both.

use super::{
    helpers::{Opened, SDP, World, refused, sdp::fixture, until},
    hls_rights::cam,
};
use proto::{TokenId, keys, session::Role, stream::Visibility};
use reqwest::{Method, Response};

const UNAVAILABLE: &str = "dependency-unavailable";

async fn whep(world: &World, token: &str) -> Response {
    world.post("/rtc/v1/whep/cam", token, fixture("play.sdp")).await
}

async fn watch_anonymously(world: &World) -> Response {
    let post = world.request(Method::POST, &world.url("/rtc/v1/whep/cam"));
    post.header("Content-Type", SDP).body(fixture("play.sdp")).send().await.unwrap()
}

/// `cam` is live, and the edge has not looked it up.
async fn live(visibility: Visibility) -> World {
    let world = World::start().await;
    world.truth.add_stream("cam", visibility);
    world.truth.live_on(world.node(), "cam", 1);
    // A crash of Redis would lose the event if it were still on its way.
    let is_placed = || async { world.broker(0).cluster.replica.placements(|all| all.get(&cam()).is_some()) };
    until("the edge knows that it is live", is_placed).await;
    world
}

#[actix_web::test]
async fn a_token_that_redis_cannot_judge_is_asked_of_control_api() {
    for has_crashed in [true, false] {
        let mut world = live(Visibility::Private).await;
        let jti = TokenId::from_bytes([5; 16]);
        let revoked = world.token_with("cam", Role::Play, |claims| claims.jti = jti);
        let valid = world.token("cam", Role::Play);
        if has_crashed {
            world.redis.kill();
        } else {
            world.truth.redis(&["SET", keys::FILLED, keys::BEHIND]);
        }
        world.truth.revoke_silently(jti);
        refused(whep(&world, &revoked).await, 401, "token-invalid").await;
        let viewer = Opened::of(whep(&world, &valid).await).await;

        world.truth.set_unavailable(true);
        refused(whep(&world, &valid).await, 503, UNAVAILABLE).await;
        refused(world.whip("pub.sdp").await, 503, UNAVAILABLE).await;
        assert_eq!(world.request(Method::GET, &viewer.url).send().await.unwrap().status(), 204);
    }
}

#[actix_web::test]
async fn without_redis_an_edge_counts_its_own_viewers() {
    let mut world = live(Visibility::Private).await;
    world.truth.change_stream(&cam(), |access| access.limits.stream = Some(3));
    let for_one = || world.token_with("cam", Role::Play, |claims| claims.max_viewers = Some(1));
    let before = for_one();
    let during = for_one();
    let unlimited = world.token("cam", Role::Play);
    Opened::of(whep(&world, &before).await).await;
    world.redis.kill();
    refused(whep(&world, &before).await, 429, "stream-full").await;
    for token in [&during, &unlimited] {
        Opened::of(whep(&world, token).await).await;
        refused(whep(&world, token).await, 429, "stream-full").await;
    }
}

#[actix_web::test]
async fn without_control_api_rehearsals_and_sites_hold_or_nobody_new_gets_in() {
    let mut world = live(Visibility::Public).await;
    world.truth.change_stream(&cam(), |access| {
        access.rehearsal.is_active = true;
        access.allowed_sites = Some(vec!["https://shop.example".to_owned()]);
    });
    let token = world.token("cam", Role::Play);
    let unaware = world.add_edge().await;
    world.truth.set_unavailable(true);
    // The cache has expired.
    world.truth.redis(&["DEL", &keys::stream(&cam())]);
    let post = async |edge, origin| {
        let post = world.request(Method::POST, &world.at(edge, "/rtc/v1/whep/cam")).bearer_auth(&token);
        post.header("Content-Type", SDP).header("Origin", origin).body(fixture("play.sdp")).send().await.unwrap()
    };
    refused(post(0, "https://other.example").await, 403, "site-not-allowed").await;
    refused(post(0, "https://shop.example").await, 409, "stream-not-live").await;

    world.truth.redis(&["DEL", keys::COPIES]);
    refused(post(unaware, "https://other.example").await, 503, UNAVAILABLE).await;
    refused(post(unaware, &world.at(unaware, "")).await, 503, UNAVAILABLE).await;
}

#[actix_web::test]
async fn an_hls_player_continues_at_an_edge_that_can_ask_nobody() {
    let mut world = World::with_segments(1, &[]).await;
    world.truth.add_stream("cam", Visibility::Private);
    let query = format!("?token={}", world.token("cam", Role::Play));
    let entry = format!("/live/cam.m3u8{query}");
    let get = async |world: &World, path: &str| {
        world.request(Method::GET, &world.url(path)).header("Origin", "https://shop.example").send().await.unwrap()
    };
    let variant = world.viewer(0, &query).await;
    assert_eq!(get(&world, &variant).await.status(), 200);

    world.truth.set_unavailable(true);
    world.redis.kill();
    world.broker(0).cluster.replica.forget_streams();
    refused(get(&world, &entry).await, 503, UNAVAILABLE).await;
    assert_eq!(get(&world, &variant).await.status(), 200);
}

#[actix_web::test]
async fn a_served_public_stream_stays_open_while_redis_returns_empty() {
    let mut world = live(Visibility::Public).await;
    Opened::of(watch_anonymously(&world).await).await;
    world.truth.set_unavailable(true);
    world.redis.kill();
    Opened::of(watch_anonymously(&world).await).await;
    world.redis.revive();
    until("the edge has noticed", || async { world.metric("keystone_edge_events_missed_total").await > Some(0) }).await;
    Opened::of(watch_anonymously(&world).await).await;
}

#[actix_web::test]
async fn an_edge_reports_what_redis_refuses_to_control_api() {
    let world = World::start().await;
    world.redis.administer("CONFIG SET maxmemory 1");
    until("the report arrives", || async { !world.truth.refusals().is_empty() }).await;
    let report = world.truth.refusals().remove(0);
    assert!(report.service.starts_with("the edge at http://"), "{report:?}");
    assert!(report.refusals[0].operation.contains(" ks:") && report.refusals[0].cause.contains("OOM"), "{report:?}");
}

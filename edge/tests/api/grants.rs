//! What protocols other than WebRTC hold between a client's word and its node's: grants, and the leases they become.

use super::helpers::{World, until};
use edge::{
    ApiError,
    clients::broker::{SessionRequest, Target, Transport},
    cluster::srs::SrsError,
};
use futures_util::FutureExt as _;
use proto::{
    StreamId, TokenId,
    event::Event,
    session::{EndReason, Protocol, Role},
    stream::Visibility,
};
use std::time::Duration;
use tokio::task::coop;

/// A push that its node has accepted and never loses.
struct SteadyPush;

impl Transport for SteadyPush {
    const PROTOCOL: Protocol = Protocol::Rtmp;

    async fn connect(&mut self, _: Target) -> Result<(), SrsError> {
        Ok(())
    }

    async fn lost(&mut self) {
        std::future::pending().await
    }
}

fn wanted(role: Role, stream: &StreamId, credential: Option<String>) -> SessionRequest {
    SessionRequest::new(role, Protocol::Rtmp, stream.clone(), credential, "127.0.0.1".parse().unwrap())
}

fn cam() -> StreamId {
    StreamId::parse("cam").unwrap()
}

fn publish(world: &World) -> SessionRequest {
    wanted(Role::Publish, &cam(), Some(world.token("cam", Role::Publish)))
}

async fn ends(lease: &edge::clients::sessions::Lease) -> bool {
    tokio::time::timeout(Duration::from_secs(2), lease.session.ended.cancelled()).await.is_ok()
}

#[actix_web::test]
async fn a_publisher_s_grant_holds_the_stream_until_it_is_dropped() {
    let world = World::start().await;
    let broker = world.broker(0);
    let grant = broker.grant(publish(&world)).await.unwrap();
    assert!(world.truth.claimed(&cam()));
    assert!(matches!(broker.grant(publish(&world)).await, Err(ApiError::StreamBusy { .. })));
    assert_eq!(grant.node().at.rtmp.as_deref(), Some("127.0.0.1:1935"));
    drop(grant);
    until("its reservation is released", || async { !world.truth.claimed(&cam()) }).await;
    assert!(broker.grant(publish(&world)).await.is_ok());
}

#[actix_web::test]
async fn a_publisher_that_hangs_up_while_its_session_starts_releases_its_claim() {
    let world = World::start().await;
    let grant = world.broker(0).grant(publish(&world)).await.unwrap();
    // Without a budget, the task cannot take the actor's reply, however early that comes.
    while coop::has_budget_remaining() {
        coop::consume_budget().await;
    }
    assert!(grant.open_publisher(SteadyPush).now_or_never().is_none());
    until("control-api is told by a release", || async { !world.truth.claimed(&cam()) }).await;
}

#[actix_web::test]
async fn a_reservation_whose_response_is_lost_does_not_block_the_next_attempt() {
    let world = World::start().await;
    let broker = world.broker(0);
    world.truth.lose_reservation_response();
    assert!(matches!(broker.grant(publish(&world)).await, Err(ApiError::Unavailable { .. })));
    until("its reservation is released", || async { !world.truth.claimed(&cam()) }).await;
    assert!(broker.grant(publish(&world)).await.is_ok());
}

#[actix_web::test]
async fn credentials_decide_as_they_do_for_webrtc() {
    let world = World::start().await;
    let broker = world.broker(0);
    let refused = |credential| broker.grant(wanted(Role::Publish, &cam(), credential));
    assert!(matches!(refused(None).await, Err(ApiError::TokenMissing)));
    assert!(matches!(refused(Some("sk_cam_x".into())).await, Err(ApiError::TokenInvalid(_))));
    assert!(broker.grant(wanted(Role::Publish, &cam(), Some(world.stream_key("cam")))).await.is_ok());
    assert!(matches!(broker.grant(wanted(Role::Play, &cam(), None)).await, Err(ApiError::StreamNotLive)));
}

#[actix_web::test]
async fn a_node_that_refuses_is_followed_by_the_next() {
    let world = World::with(2, &[]).await;
    let grant = world.broker(0).grant(publish(&world)).await.unwrap();
    let first = grant.node().id.clone();
    let grant = grant.failed(SrsError::NotListening).await.unwrap();
    assert_ne!(grant.node().id, first);
    assert!(matches!(grant.failed(SrsError::NotListening).await, Err(ApiError::NodeUnavailable)));
    assert!(!world.truth.claimed(&cam()), "nothing is held then");
}

#[actix_web::test]
async fn a_lease_ends_with_the_event_and_the_session_with_the_lease() {
    let world = World::start().await;
    let broker = world.broker(0);
    let lease = broker.grant(publish(&world)).await.unwrap().open_publisher(SteadyPush).await.unwrap();
    let viewer = broker.grant(wanted(Role::Play, &cam(), None)).await.unwrap().open_viewer();
    until("both are counted", || async { world.metric("keystone_edge_sessions").await == Some(2) }).await;
    let id = viewer.session.id();
    let stream = cam();
    world.truth.tell(&Event::SessionClosed { id, stream, owner: None, reason: EndReason::Kicked });
    assert!(ends(&viewer).await, "a kick ends it");
    assert!(!lease.session.ended.is_cancelled());
    drop(viewer);
    drop(lease);
    until("none is left", || async { world.metric("keystone_edge_sessions").await == Some(0) }).await;
    assert!(matches!(broker.grant(wanted(Role::Play, &cam(), None)).await, Err(ApiError::StreamNotLive)));
}

#[actix_web::test]
async fn a_lease_ends_with_the_token_that_let_it_in() {
    let world = World::start().await;
    let broker = world.broker(0);
    let private = world.truth.add_stream("private", Visibility::Private);
    let key = Some(world.stream_key("private"));
    let publisher = wanted(Role::Publish, &private, key);
    let lease = broker.grant(publisher).await.unwrap().open_publisher(SteadyPush).await.unwrap();
    let jti = TokenId::from_bytes([5; 16]);
    let token = world.token_with("private", Role::Play, |claims| claims.jti = jti);
    let viewer = broker.grant(wanted(Role::Play, &private, Some(token))).await.unwrap().open_viewer();
    world.truth.tell(&Event::TokenRevoked { jti, expires_at: kit::clock::unix() + 60 });
    assert!(ends(&viewer).await);
    assert!(!lease.session.ended.is_cancelled());
}

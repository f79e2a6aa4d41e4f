//! SRT handshakes with fake callers, which send no media. The cluster tests use real ones.

mod caller;
mod hostile;

use super::helpers::{World, rtmp::FakeRtmp, until};
use caller::{Call, Caller, Open};
use proto::{StreamId, event::Event, session::EndReason, stream::Visibility};
use std::time::Duration;

/// An edge with an SRT port, and one node.
struct Srt {
    world: World,
    _nodes: Vec<FakeRtmp>,
}

impl Srt {
    async fn start() -> Self {
        let (world, nodes) = World::with_rtmp(1, &[("EDGE_SRT_LISTEN", "127.0.0.1:0")]).await;
        Self { world, _nodes: nodes }
    }

    async fn call(&self, stream_id: &str) -> Result<Open, u32> {
        Caller::call(self.world.srt(0), Call::plain(stream_id)).await
    }

    /// One that is let in.
    async fn open(&self, stream_id: &str) -> Open {
        self.call(stream_id).await.unwrap_or_else(|why| panic!("refused with {why}: {stream_id}"))
    }

    fn publish(&self, stream: &str) -> String {
        format!("#!::r=live/{stream},m=publish,token={}", self.world.stream_key(stream))
    }

    async fn refused(&self, stream_id: &str) -> u32 {
        self.call(stream_id).await.err().expect("it is refused")
    }

    /// A sample with one label.
    async fn counted(&self, name: &str, label: &str) -> u64 {
        let text = self.world.http.get(self.world.url("/metrics")).send().await.unwrap().text().await.unwrap();
        let line = text.lines().find(|line| line.starts_with(name) && line.contains(&format!("\"{label}\"")));
        line.and_then(|line| line.rsplit(' ').next()?.parse().ok()).unwrap_or(0)
    }
}

fn cam() -> StreamId {
    StreamId::parse("cam").unwrap()
}

#[actix_web::test]
async fn a_publisher_s_shutdown_ends_its_session() {
    let srt = Srt::start().await;
    let open = srt.open(&srt.publish("cam")).await;
    assert_eq!(srt.world.metric("keystone_edge_sessions").await, Some(1));
    open.shutdown().await;
    until("the session is over", || async { srt.world.metric("keystone_edge_sessions").await == Some(0) }).await;
    assert_eq!(srt.counted("keystone_edge_srt_ended_total", "caller_left").await, 1);
}

#[actix_web::test]
async fn each_refusal_has_its_reason() {
    let srt = Srt::start().await;
    srt.world.truth.add_stream("private", Visibility::Private);
    let key = srt.world.stream_key("cam");
    assert_eq!(srt.refused("#!::r=live/cam,m=publish").await, 1401, "no key");
    assert_eq!(srt.refused("#!::r=live/cam,m=publish,token=sk_cam_x").await, 1401, "a wrong key");
    assert_eq!(srt.refused("live/private").await, 1401, "a private stream without a token");
    assert_eq!(srt.refused(&format!("#!::r=live/private,m=publish,token={key}")).await, 1403, "another stream's key");
    assert_eq!(srt.refused("live/nobody").await, 1404, "no such stream");
    assert_eq!(srt.refused("live/cam").await, 1404, "nobody publishes");
    assert_eq!(srt.refused("").await, 1400);
    assert_eq!(srt.refused("#!::r=other/cam").await, 1400);
    assert_eq!(srt.refused("#!::r=live/cam,m=play").await, 1405);
    let old = Call { version: 4, ..Call::plain("live/cam") };
    assert_eq!(Caller::call(srt.world.srt(0), old).await.err(), Some(8), "an old handshake");
    let _publisher = srt.open(&srt.publish("cam")).await;
    let encrypted = Caller::call(srt.world.srt(0), Call::encrypted("live/cam")).await;
    assert_eq!(encrypted.err(), Some(11), "neither the edge nor the stream has a passphrase");
    assert_eq!(srt.refused(&srt.publish("cam")).await, 1409, "somebody publishes");
    let again = format!("{},takeover=1", srt.publish("cam"));
    assert!(srt.call(&again).await.is_ok(), "unless it takes over");
}

#[actix_web::test]
async fn a_caller_that_fails_the_handshake_takes_nothing_over() {
    let settings = [("EDGE_SRT_LISTEN", "127.0.0.1:0"), ("EDGE_SRT_PASSPHRASE", "a-passphrase-of-the-test")];
    let (world, _nodes) = World::with_rtmp(1, &settings).await;
    let _publisher = world.publish_rtmp().await;
    for option in ["takeover", "backup"] {
        let stream_id = format!("#!::r=live/cam,m=publish,token={},{option}=1", world.stream_key("cam"));
        assert!(Caller::call(world.srt(0), Call::encrypted(&stream_id)).await.is_err(), "its key material is invalid");
    }
    assert!(world.truth.claimed(&cam()));
    assert_eq!(world.truth.publishers(|all| all.standby_states.clone()), []);
}

#[actix_web::test]
async fn a_kicked_viewer_is_told_until_it_stops() {
    let srt = Srt::start().await;
    let _publisher = srt.world.publish_rtmp().await;
    let viewer = srt.open("live/cam").await;
    let reported = || srt.world.truth.session_reports().into_iter().flat_map(|report| report.opened).next();
    until("the viewer is reported", || async { reported().is_some() }).await;
    let id = reported().unwrap().id;
    srt.world.truth.tell(&Event::SessionClosed { id, stream: cam(), owner: None, reason: EndReason::Kicked });
    assert!(viewer.is_ended().await);
    viewer.send(b"still here").await;
    assert!(viewer.is_ended().await, "a caller that goes on is told again");
    until("it is counted", || async { srt.counted("keystone_edge_srt_ended_total", "cut").await == 1 }).await;
    assert!(srt.world.truth.claimed(&cam()), "the publisher goes on");
}

#[actix_web::test]
async fn an_edge_that_ends_tells_its_callers() {
    let srt = Srt::start().await;
    let open = srt.open(&srt.publish("cam")).await;
    srt.world.stop(0);
    assert!(open.is_ended().await);
}

#[actix_web::test]
async fn encryption_can_be_required() {
    let world =
        World::of_members(1, &[("EDGE_SRT_LISTEN", "127.0.0.1:0"), ("EDGE_SRT_REQUIRE_ENCRYPTION", "true")]).await;
    assert_eq!(Caller::call(world.srt(0), Call::plain("live/cam")).await.err(), Some(11));
}

#[actix_web::test]
async fn transport_streams_are_served_only_to_edges() {
    let srt = Srt::start().await;
    let url = srt.world.url(&format!(
        "/internal/v1/subscriptions/any/mpegts?version=1&publisher={}",
        proto::SessionId::from_bytes([9; 16])
    ));
    let response = srt.world.http.get(url).bearer_auth("forged").send().await.unwrap();
    assert_eq!(response.json::<serde_json::Value>().await.unwrap()["code"], "route-not-found");
}

#[actix_web::test]
async fn any_edge_concludes_what_another_induced() {
    let mut srt = Srt::start().await;
    let second = srt.world.add_edge().await;
    let caller = Caller::new(srt.world.srt(0)).await;
    let cookie = caller.cookie().await;
    // The load balancer sends the second packet of the same address and port elsewhere.
    caller.udp.connect(srt.world.srt(second)).await.unwrap();
    let stream_id = srt.publish("cam");
    let deadline = tokio::time::Instant::now() + Duration::from_secs(5);
    loop {
        caller.udp.send(&caller.conclusion(&Call::plain(&stream_id), cookie)).await.unwrap();
        let Some(answer) = caller.hear(Duration::from_millis(250)).await else {
            assert!(tokio::time::Instant::now() < deadline, "no answer");
            continue;
        };
        let read = proto::wire::srt::Handshake::read(&answer).unwrap();
        assert_eq!(read.kind, proto::wire::srt::Kind::Conclusion);
        break;
    }
}

#[actix_web::test]
async fn an_unknown_passphrase_does_not_count_as_none() {
    const UNSECURE: u32 = proto::wire::srt::reject::UNSECURE;
    const DOWN: u32 = proto::wire::srt::reject::DOWN;
    let srt = Srt::start().await;
    let truth = &srt.world.truth;
    let stream_id = srt.publish("cam");
    let refusal = async || Caller::call(srt.world.srt(0), Call::plain(&stream_id)).await.err();
    truth.set_passphrase(&cam(), "first-passphrase");
    truth.set_unavailable(true);
    assert_eq!(refusal().await, Some(DOWN), "the edge has never seen it");

    truth.set_unavailable(false);
    assert_eq!(refusal().await, Some(UNSECURE));
    truth.set_unavailable(true);
    assert_eq!(refusal().await, Some(UNSECURE), "the edge remembers it");

    truth.set_passphrase(&cam(), "second-passphrase");
    assert_eq!(refusal().await, Some(DOWN), "the edge remembers an older one");
}

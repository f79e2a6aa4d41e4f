//! ICE at the edge over real sockets. Media is tested with real nodes, in tests/system/tests/cluster.

mod client;
mod cut;
mod hostile;
mod tcp;

use super::helpers::{Opened, World, sdp::values, until};
use client::{Client, nothing_comes};
use proto::{SessionId, ice, secret::ClusterSecret};

/// One node, one edge, and a publisher on `cam` that has its answer.
async fn published() -> (World, Opened) {
    let world = World::start().await;
    let opened = world.publish().await;
    (world, opened)
}

/// An RTP packet, or something that looks like one.
fn rtp(number: u8, len: usize) -> Vec<u8> {
    let mut bytes = vec![number; len];
    bytes[..2].copy_from_slice(&[0x80, 0x60]);
    bytes
}

/// Counts of one reason for which datagrams were dropped.
async fn dropped(world: &World, reason: &str) -> u64 {
    let name = format!("keystone_edge_webrtc_dropped_total{{reason=\"{reason}\"}}");
    world.metric(&name).await.unwrap_or_default()
}

/// Publishers and viewers whose connections are held.
async fn connections(world: &World) -> u64 {
    let of = |role| format!("keystone_edge_webrtc_connections{{role=\"{role}\"}}");
    world.metric(&of("publish")).await.unwrap_or_default() + world.metric(&of("play")).await.unwrap_or_default()
}

#[actix_web::test]
async fn answers_carry_the_edge_and_never_the_node() {
    let (world, opened) = published().await;
    let viewer = world.play().await;
    for answer in [&opened.answer, &viewer.answer] {
        let candidates = values(answer, "a=candidate:");
        assert!(!candidates.is_empty());
        for line in &candidates {
            assert!(line.contains(" 127.0.0.1 ") && !line.contains("28000"), "{line}");
        }
        let ends: Vec<bool> = candidates.iter().map(|line| line.ends_with("tcptype passive")).collect();
        assert!(ends.contains(&true) && ends.contains(&false), "UDP and TCP: {candidates:?}");
    }
}

#[actix_web::test]
async fn without_ice_tcp_there_is_no_tcp_candidate() {
    let world = World::with(1, &[("WEBRTC_TCP", "off"), ("WEBRTC_PUBLIC_ADDR", "203.0.113.7")]).await;
    let answer = world.publish().await.answer;
    assert!(!answer.contains("tcptype") && answer.contains(" 203.0.113.7 "), "{answer}");
}

#[actix_web::test]
async fn ice_tcp_listens_on_an_address_of_its_own() {
    let world = World::with(1, &[("WEBRTC_TCP_LISTEN", "127.0.0.2:0")]).await;
    let answer = world.publish().await.answer;
    let candidates = values(&answer, "a=candidate:");
    let fields: Vec<_> = candidates.iter().find(|line| line.contains("tcptype")).unwrap().split(' ').collect();
    assert_eq!(fields[4], "127.0.0.2");
    tokio::net::TcpStream::connect(format!("127.0.0.2:{}", fields[5])).await.unwrap();
}

#[actix_web::test]
async fn only_a_signed_check_is_answered() {
    let (world, opened) = published().await;
    let client = Client::of(&opened).await;
    client.send(&rtp(1, 100)).await;
    until("media without a check is dropped", || async { dropped(&world, "unknown_source").await == 1 }).await;
    let wrong = Client { password: "0123456789012345678901".into(), ..Client::of(&opened).await };
    wrong.check(1, true).await;
    until("a wrong signature is dropped", || async { dropped(&world, "integrity").await == 1 }).await;
    wrong.send(&rtp(1, 100)).await;
    until("and opens nothing", || async { dropped(&world, "unknown_source").await == 2 }).await;
    client.send(&client.unsigned(2)).await;
    until("no signature is dropped", || async { dropped(&world, "integrity").await == 2 }).await;
    let foreign = Client { ufrag: "srsufrag".into(), ..Client::of(&opened).await };
    foreign.check(3, true).await;
    until("a ufrag that no edge makes is dropped", || async { dropped(&world, "ufrag").await == 1 }).await;
    // The right form, and a password that only a cluster with another secret would give.
    let name = ice::ufrag(&SessionId::from_bytes([9; 16]));
    let password = ice::password(&ClusterSecret::from_setting("another cluster's"), &name);
    let spoofed = Client { ufrag: name, password, ..Client::of(&opened).await };
    spoofed.check(4, true).await;
    until("a ufrag of another cluster is dropped", || async { dropped(&world, "integrity").await == 3 }).await;
    nothing_comes(&wrong.socket).await;
    nothing_comes(&client.socket).await;
    client.check(5, true).await;
    client.answered(5).await;
    assert_eq!(connections(&world).await, 1);
}

#[actix_web::test]
async fn a_client_that_roams_is_followed() {
    let (world, opened) = published().await;
    let wifi = Client::of(&opened).await;
    let mobile = Client::of(&opened).await;
    wifi.check(1, true).await;
    wifi.answered(1).await;
    // A check alone moves nothing, and is answered where it came from.
    mobile.check(2, false).await;
    mobile.answered(2).await;
    assert_eq!(world.metric("keystone_edge_webrtc_path_changes_total").await, Some(0));
    mobile.check(3, true).await;
    mobile.answered(3).await;
    until("it is counted", || async { world.metric("keystone_edge_webrtc_path_changes_total").await == Some(1) }).await;
    assert_eq!(connections(&world).await, 1, "one connection, whatever its address");
}

#[actix_web::test]
async fn another_edge_goes_on_with_a_session_whose_answer_this_one_gave() {
    let mut world = World::start().await;
    let other = world.add_edge().await;
    let publisher = world.publish().await;
    let viewer = world.play().await;
    let to = world.webrtc[other];
    for opened in [publisher, viewer] {
        let client = Client { to, ..Client::of(&opened).await };
        until("it was found, and answers", || async {
            client.check(1, true).await;
            client.hears().await
        })
        .await;
    }
    let metrics = world.http.get(world.at(other, "/metrics")).send().await.unwrap().text().await.unwrap();
    assert!(metrics.contains("keystone_edge_webrtc_adopted_total 2"), "{metrics}");
    // What nobody described is nobody's.
    let name = ice::ufrag(&SessionId::from_bytes([9; 16]));
    let password = ice::password(&world.truth.keyring().current, &name);
    let unknown = Client { ufrag: name, password, ..Client::of(&world.play().await).await };
    unknown.check(2, true).await;
    until("it is looked for", || async { dropped(&world, "unknown").await == 1 }).await;
    nothing_comes(&unknown.socket).await;
}

#[actix_web::test]
async fn an_edge_leaves_a_session_that_another_has_claimed_and_does_not_end_it() {
    let (world, opened) = published().await;
    let client = Client::of(&opened).await;
    let claim = proto::keys::webrtc_edge(&ice::read_ufrag(&client.ufrag).unwrap());
    world.truth.redis(&["SET", &claim, "another-edge"]);
    let is_answered = || async {
        client.check(1, true).await;
        client.hears().await
    };
    until("it stops responding", || async { !is_answered().await && dropped(&world, "unknown").await > 1 }).await;
    assert_eq!((connections(&world).await, world.node().held().len()), (0, 1));
    world.truth.redis(&["DEL", &claim]);
    until("it takes over when the claim has expired", is_answered).await;
}

#[actix_web::test]
async fn an_ipv6_client_gets_its_own_address() {
    let world = World::with(1, &[("EDGE_RTC_LISTEN", "[::1]:0")]).await;
    let client = Client::of(&world.publish().await).await;
    assert!(client.to.is_ipv6());
    client.check(1, true).await;
    client.answered(1).await;
}

#[actix_web::test]
async fn all_viewers_of_a_stream_cost_their_node_one_client() {
    let world = World::start().await;
    world.publish().await;
    for _ in 0..5 {
        world.play().await;
    }
    until("the stream is taken", || async { world.node().held().len() == 2 }).await;
    world.play().await;
    let pulls = world.node().posts().into_iter().filter(|post| post.path.ends_with("/whep/")).count();
    assert_eq!(pulls, 1, "one for all, however many there are");
    assert_eq!(world.metric("keystone_edge_webrtc_streams").await, Some(1));
}

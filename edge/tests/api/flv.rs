//! HTTP-FLV through the edge.

use super::helpers::{
    World, header,
    live::{clip, decode, split},
    refused,
    rtmp::{FakeRtmp, KEY_FRAME, Manner},
    until,
};
use media::format::flv::Tag;
use proto::{
    StreamId,
    event::Event,
    session::{EndReason, Protocol, Role},
    stream::Visibility,
    wire::rtmp::message::kind,
};
use reqwest::{Method, Response};
use std::time::Duration;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};

/// The publisher is elsewhere, so the frames come from the node.
async fn live() -> (World, FakeRtmp) {
    let (world, mut nodes) = World::with_rtmp(1, &[]).await;
    world.truth.live_on(world.node(), "cam", 1);
    (world, nodes.remove(0))
}

async fn read(response: &mut Response, at_least: usize) -> Vec<u8> {
    let mut got = Vec::new();
    while got.len() < at_least {
        got.extend_from_slice(&response.chunk().await.unwrap().expect("it goes on"));
    }
    got
}

/// An HTTP chunk can end inside a tag, which a decoder would report as damage.
fn ends_with_a_whole_tag(file: &[u8]) -> bool {
    let mut rest = &file[13..];
    while Tag::take(&mut rest).is_some() {}
    rest.is_empty()
}

/// Reads whole tags into `file` until that has the last video frame of `sent`.
async fn read_through(response: &mut Response, sent: &[Tag], file: &mut Vec<u8>) {
    let last = &sent.iter().rfind(|tag| tag.tag_type == kind::VIDEO).unwrap().body;
    while !file.windows(last.len()).any(|bytes| bytes == *last) || !ends_with_a_whole_tag(file) {
        let chunk = tokio::time::timeout(Duration::from_secs(20), response.chunk()).await;
        file.extend_from_slice(&chunk.unwrap().unwrap().unwrap());
    }
}

#[actix_web::test]
async fn viewers_share_what_the_node_sends_once() {
    let (world, node) = live().await;
    for path in ["/live/cam.flv", "/hls/cam.flv"] {
        let mut answer = world.get(0, path).await;
        assert_eq!((answer.status().as_u16(), header(&answer, "content-type")), (200, "video/x-flv".into()));
        assert_eq!(header(&answer, "cache-control"), "no-store");
        let bytes = read(&mut answer, 500).await;
        assert_eq!(bytes[..13], *b"FLV\x01\x01\0\0\0\x09\0\0\0\0", "pictures alone");
        assert_eq!((bytes[13], &bytes[13 + 11..][..KEY_FRAME.len()]), (kind::VIDEO, &KEY_FRAME[..]));
    }
    assert_eq!(node.players(), 1);
}

#[actix_web::test]
async fn a_viewer_whose_edge_cannot_pull_from_the_node_gets_every_frame_from_the_publishers_edge() {
    let (mut world, nodes) = World::with_media(1, &[]).await;
    let other = super::hls_cluster::add_peer(&mut world).await;
    let tags = clip(8, "");
    let is_end_of_sequence = |tag: &Tag| tag.tag_type == kind::VIDEO && tag.body[1] == 2;
    let tags: Vec<_> = tags.into_iter().filter(|tag| !is_end_of_sequence(tag)).collect();
    let (first, rest) = split(&tags, 1_500);
    let mut publisher = world.publish_rtmp().await;
    let (missed, rest) = split(rest, 1_900);
    let mut file = Vec::new();
    publisher.send_tags(first).await;
    let mut response = world.get(other, "/live/cam.flv").await;
    read_through(&mut response, first, &mut file).await;

    nodes[0].bar_players();
    until("the pull is cut", || async { nodes[0].closed() > 0 }).await;
    publisher.send_tags(missed).await;
    read_through(&mut response, missed, &mut file).await;
    for second in rest.chunk_by(|one, next| one.timestamp / 1_000 == next.timestamp / 1_000) {
        publisher.send_tags(second).await;
        if second.iter().any(|tag| tag.tag_type == kind::VIDEO) {
            read_through(&mut response, second, &mut file).await;
        }
    }
    assert_eq!(decode(file).0, 80);
    let metrics = world.get(other, "/metrics").await.text().await.unwrap();
    assert!(metrics.contains("keystone_edge_fallback_pulls_total 1\n"), "{metrics}");
}

#[actix_web::test]
async fn frames_before_the_next_nodes_cached_gop_come_from_the_publishers_edge() {
    let (mut world, nodes) = World::with_media(2, &[]).await;
    world.truth.announce_protocol(Protocol::Rtmp);
    let other = super::hls_cluster::add_peer(&mut world).await;
    let tags = clip(8, "-bf 0");
    let (first, rest) = split(&tags, 1_500);
    let mut publisher = world.publish_rtmp().await;
    let (rest, _) = split(rest, 2_990);
    let home = usize::from(nodes[0].names().is_empty());
    publisher.send_tags(first).await;
    let mut viewers = Vec::new();
    for edge in [0, other] {
        let mut response = world.get(edge, "/live/cam.flv").await;
        let mut file = Vec::new();
        read_through(&mut response, first, &mut file).await;
        viewers.push((response, file));
    }
    nodes[1 - home].cache_from(2_000);
    world.nodes[home].kill().await;
    nodes[home].kill();
    publisher.send_tags(rest).await;
    for (mut response, mut file) in viewers {
        read_through(&mut response, rest, &mut file).await;
        assert_eq!(decode(file).0, 30);
    }
}

#[actix_web::test]
async fn a_private_stream_takes_a_token_that_the_node_never_sees() {
    let (world, node) = live().await;
    world.truth.add_stream("cam", Visibility::Private);
    refused(world.get(0, "/live/cam.flv").await, 401, "token-missing").await;
    let token = world.token("cam", Role::Play);
    let mut answer = world.get(0, &format!("/live/cam.flv?token={token}")).await;
    assert_eq!(answer.status(), 200);
    read(&mut answer, 100).await;
    assert!(node.names().iter().all(|name| !name.contains(&token)));
    let head = world.request(Method::HEAD, &world.url("/live/cam.flv")).bearer_auth(&token).send().await.unwrap();
    assert_eq!((head.status().as_u16(), header(&head, "content-type")), (200, "video/x-flv".into()));
}

#[actix_web::test]
async fn what_is_not_live_is_not_found_and_what_says_nothing_is_late() {
    let (world, nodes) = World::with_rtmp(1, &[]).await;
    refused(world.get(0, "/live/cam.flv").await, 404, "stream-not-live").await;
    nodes[0].manner(Manner::Silent);
    let _publisher = world.publish_rtmp().await;
    let answer = world.get(0, "/live/cam.flv").await;
    assert!(!header(&answer, "retry-after").is_empty());
    refused(answer, 504, "media-late").await;
}

#[actix_web::test]
async fn a_kick_cuts_it_within_a_second() {
    let (world, _node) = live().await;
    let mut answer = world.get(0, "/live/cam.flv").await;
    read(&mut answer, 100).await;
    let id = world.lease_ids(0)[0];
    let stream = StreamId::parse("cam").unwrap();
    world.truth.tell(&Event::SessionClosed { id, stream, owner: None, reason: EndReason::Kicked });
    let rest = async { while answer.chunk().await.unwrap().is_some() {} };
    tokio::time::timeout(Duration::from_secs(1), rest).await.expect("it is cut");
    until("nothing is left", || async { world.lease_ids(0).is_empty() }).await;
}

#[actix_web::test]
async fn the_session_of_a_viewer_that_hangs_up_is_over() {
    let (world, _node) = live().await;
    let mut answer = world.get(0, "/live/cam.flv").await;
    read(&mut answer, 100).await;
    assert_eq!(world.lease_ids(0).len(), 1);
    drop(answer);
    until("the session is over", || async { world.lease_ids(0).is_empty() }).await;
}

#[actix_web::test]
async fn a_viewer_that_does_not_read_is_cut_and_holds_nobody_up() {
    let (world, node) = live().await;
    node.frame([&KEY_FRAME[..], &[0; 256 * 1024]].concat());
    let mut socket = TcpStream::connect(("127.0.0.1", world.port())).await.unwrap();
    socket.write_all(b"GET /live/cam.flv HTTP/1.1\r\nHost: edge\r\n\r\n").await.unwrap();
    let mut first = [0; 64];
    socket.read_exact(&mut first).await.unwrap();
    let begun = std::time::Instant::now();
    let mut other = world.get(0, "/live/cam.flv").await;
    let reads = async {
        loop {
            read(&mut other, 100_000).await;
        }
    };
    tokio::select! {
        () = reads => {}
        () = until("the session is cut", || async { world.lease_ids(0).len() == 1 }) => {}
    }
    assert!(begun.elapsed() > Duration::from_secs(4), "not before it had its time");
    until_closed(&socket).await;
}

/// Waits until the kernel has nothing left of the edge's end of a connection. A client that reads nothing cannot tell.
pub(crate) async fn until_closed(client: &TcpStream) {
    until("the edge's socket is closed", || async { !is_open(client) }).await;
}

/// Both ports must match, because other tests leave sockets in TIME-WAIT that had the same client port.
fn is_open(client: &TcpStream) -> bool {
    // A connection that the edge has reset has no peer.
    let Ok(edge) = client.peer_addr() else { return false };
    let ends = format!("0100007F:{:04X} 0100007F:{:04X}", edge.port(), client.local_addr().unwrap().port());
    std::fs::read_to_string("/proc/net/tcp").unwrap().contains(&ends)
}

#[actix_web::test]
async fn the_socket_of_a_kicked_viewer_is_closed_although_it_reads_nothing() {
    let (world, node) = live().await;
    node.frame([&KEY_FRAME[..], &[0; 256 * 1024]].concat());
    let mut socket = TcpStream::connect(("127.0.0.1", world.port())).await.unwrap();
    socket.write_all(b"GET /live/cam.flv HTTP/1.1\r\nHost: edge\r\n\r\n").await.unwrap();
    socket.read_exact(&mut [0; 64]).await.unwrap();
    assert!(is_open(&socket));
    let id = world.lease_ids(0)[0];
    // By then, the first viewer has been sent more than its buffers take.
    read(&mut world.get(0, "/live/cam.flv").await, 8_000_000).await;
    let stream = StreamId::parse("cam").unwrap();
    world.truth.tell(&Event::SessionClosed { id, stream, owner: None, reason: EndReason::Kicked });
    until_closed(&socket).await;
}

#[actix_web::test]
async fn an_edge_that_stops_ends_its_responses_instead_of_waiting_for_them() {
    let (world, _node) = live().await;
    let mut response = world.get(0, "/live/cam.flv").await;
    let mut file = read(&mut response, 500).await;
    world.stop(0);
    file.extend(response.bytes().await.expect("the body ends before the server's timeout cuts it"));
    assert!(ends_with_a_whole_tag(&file));
}

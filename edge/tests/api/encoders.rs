//! What real encoders do by RTMP: reconnects, timestamp jumps, new parameter sets, other codecs and aggregate messages.

use super::helpers::{
    World,
    rtmp::{Caller, FakeRtmp, KEY_FRAME, Manner},
    until,
};
use media::format::flv::Tag;
use proto::{StreamId, TokenId, api::HealthStatus, session::Role, wire::rtmp::message::kind};
use reqwest::Response;
use std::time::Duration;

const READ_TIMEOUT: Duration = Duration::from_secs(30);
const MP3_FRAME: [u8; 5] = [0x2F, 0xFF, 0xFB, 0x90, 0x00];

const IDR_FRAME: [u8; 11] = [0x17, 1, 0, 0, 0, 0, 0, 0, 2, 0x65, 0x88];
const P_FRAME: [u8; 11] = [0x27, 1, 0, 0, 0, 0, 0, 0, 2, 0x41, 0x9A];

fn sequence_header(level: u8) -> Vec<u8> {
    let sps = [0x67, 0x42, 0xC0, level, 0xD9, 0, 0xA0, 0x2F, 0xF9, 0x70, 0x11];
    [&[0x17, 0, 0, 0, 0, 1, 0x42, 0xC0, level, 0xFF, 0xE1, 0, 11][..], &sps, &[1, 0, 2, 0x68, 0x03]].concat()
}

async fn start() -> (World, FakeRtmp, Caller) {
    let (world, mut nodes) = World::with_rtmp(1, &[("EDGE_TRANSCODE_CORES", "off")]).await;
    nodes[0].manner(Manner::Relay);
    world.truth.announce_protocol(proto::session::Protocol::Rtmp);
    let publisher = world.publish_rtmp().await;
    (world, nodes.remove(0), publisher)
}

/// Sends a sequence header and ten frames at 25 fps.
async fn send_gop(publisher: &mut Caller, level: u8, start: u32) {
    publisher.send(6, 0, kind::VIDEO, &sequence_header(level)).await.unwrap();
    for frame in 0..10 {
        let payload = if frame == 0 { IDR_FRAME } else { P_FRAME };
        publisher.send(6, start.wrapping_add(frame * 40), kind::VIDEO, &payload).await.unwrap();
    }
}

struct FlvViewer {
    response: Response,
    file: Vec<u8>,
}

impl FlvViewer {
    async fn join(world: &World, query: &str) -> Self {
        Self::join_at(world, 0, query).await
    }

    async fn join_at(world: &World, edge: usize, query: &str) -> Self {
        let response = world.get(edge, &format!("/live/cam.flv{query}")).await;
        assert_eq!(response.status(), 200);
        Self { response, file: Vec::new() }
    }

    fn tags(&self) -> impl Iterator<Item = Tag<&[u8]>> {
        let mut rest = self.file.get(13..).unwrap_or_default();
        std::iter::from_fn(move || Tag::take(&mut rest))
    }

    fn frame_timestamps(&self) -> Vec<u32> {
        self.tags().filter(|tag| tag.body[1] == 1).map(|tag| tag.timestamp).collect()
    }

    async fn read_until(&mut self, done: impl Fn(&Self) -> bool) {
        let read = async {
            while !done(self) {
                self.file.extend_from_slice(&self.response.chunk().await.unwrap().unwrap());
            }
        };
        tokio::time::timeout(READ_TIMEOUT, read).await.expect("the viewer is frozen");
    }
}

#[actix_web::test]
async fn viewer_gets_every_frame_after_the_encoder_reconnects() {
    assert_eq!(watch_a_reconnect(0).await.players(), 0, "the publisher's edge pulls nothing");
    let node = watch_a_reconnect(1).await;
    assert!((1..50_000).contains(&(node.segment_size() * 4)), "several segments must fit into the send buffer of SRS");
}

async fn watch_a_reconnect(edge: usize) -> FakeRtmp {
    let (mut world, node, mut publisher) = start().await;
    super::hls_cluster::add_peer(&mut world).await;
    send_gop(&mut publisher, 30, 0).await;
    let mut viewer = FlvViewer::join_at(&world, edge, "").await;
    viewer.read_until(|viewer| viewer.frame_timestamps().len() == 10).await;
    send_gop(&mut publisher, 30, 400).await;
    viewer.read_until(|viewer| viewer.frame_timestamps().len() == 20).await;
    drop(publisher);
    until("the stream is free", || async { !world.truth.claimed(&StreamId::parse("cam").unwrap()) }).await;
    let mut publisher = world.publish_rtmp().await;
    send_gop(&mut publisher, 30, 0).await;
    viewer.read_until(|viewer| viewer.frame_timestamps().len() == 30).await;
    assert_eq!(viewer.frame_timestamps(), (0..30).map(|frame| frame * 40).collect::<Vec<_>>());
    node
}

#[actix_web::test]
async fn node_gets_one_timeline_across_wraps_and_jumps() {
    let (_world, node, mut publisher) = start().await;
    for start in [(1 << 31) - 100, u32::MAX - 100, 3_600_000, 5] {
        send_gop(&mut publisher, 30, start).await;
    }
    until("the node has the header and every frame", || async { node.media().len() == 41 }).await;
    let frames = node.media().into_iter().filter(|message| message.payload[1] == 1);
    assert!(frames.map(|message| message.header.timestamp).eq((0..40).map(|frame| 1_000 + frame * 40)));
}

#[actix_web::test]
async fn viewer_gets_both_sequence_headers_and_then_keepalives() {
    let (world, node, mut publisher) = start().await;
    send_gop(&mut publisher, 30, 0).await;
    let mut viewer = FlvViewer::join(&world, "").await;
    viewer.read_until(|viewer| viewer.frame_timestamps().len() == 10).await;
    send_gop(&mut publisher, 31, 400).await;
    until("the node has every tag", || async { node.media().len() == 22 }).await;
    viewer.read_until(|viewer| viewer.tags().count() >= 23).await;
    let headers = viewer.tags().enumerate().filter(|(_, tag)| tag.body[1] == 0).take(3);
    let headers: Vec<_> = headers.map(|(index, tag)| (index, tag.body[8], tag.timestamp)).collect();
    assert_eq!(headers, [(0, 30, 0), (11, 31, 360), (22, 31, 760)]);
}

#[actix_web::test]
async fn flv_header_announces_mp3_audio() {
    let (world, node, mut publisher) = start().await;
    send_gop(&mut publisher, 30, 0).await;
    publisher.send(4, 300, kind::AUDIO, &MP3_FRAME).await.unwrap();
    until("the node has every tag", || async { node.media().len() == 12 }).await;
    let mut viewer = FlvViewer::join(&world, "").await;
    viewer.read_until(|viewer| viewer.tags().count() > 0).await;
    assert_eq!(viewer.file[..5], *b"FLV\x01\x05");
}

#[actix_web::test]
async fn unsupported_codec_is_named_and_counted() {
    let (world, node, mut publisher) = start().await;
    for frame in 0..20 {
        publisher.send(6, frame * 40, kind::VIDEO, &[0x12, 0, 0]).await.unwrap();
        publisher.send(4, frame * 40, kind::AUDIO, &MP3_FRAME).await.unwrap();
    }
    until("health is reported", || async { world.truth.health().is_some() && node.media().len() == 20 }).await;
    let report = world.truth.health().unwrap();
    assert_eq!((report.health.status, report.media.video, report.media.audio), (HealthStatus::Error, false, true));
    assert!(report.health.warnings[0].message.contains("FLV1"));
    let metrics = world.get(0, "/metrics").await.text().await.unwrap();
    assert!(metrics.contains("keystone_edge_frames_dropped_total{reason=\"unsupported_codec\"} 20"));
    assert!(metrics.contains("keystone_edge_stream_warnings{code=\"unsupported_video_codec\"} 1"));
}

#[actix_web::test]
async fn aggregate_messages_are_unpacked() {
    let (_world, node, mut publisher) = start().await;
    let part =
        |timestamp| [&[kind::VIDEO, 0, 0, 6, 0, 0, timestamp, 0, 0, 0, 0][..], &KEY_FRAME, &[0, 0, 0, 17]].concat();
    publisher.send(6, 500, kind::AGGREGATE, &[part(100), part(140)].concat()).await.unwrap();
    until("the node has both frames", || async { node.media().len() == 2 }).await;
    let frames: Vec<_> = node.media().into_iter().map(|message| (message.header.timestamp, message.payload)).collect();
    assert_eq!(frames, [(500, KEY_FRAME.to_vec()), (540, KEY_FRAME.to_vec())]);
}

#[actix_web::test]
async fn preview_is_not_reported_as_a_viewer() {
    let (world, _nodes) = World::with_rtmp(1, &[]).await;
    world.truth.live_on(world.node(), "cam", 1);
    let token = world.token_with("cam", Role::Play, |claims| claims.jti = TokenId::preview([7; 16]));
    let _preview = FlvViewer::join(&world, &format!("?token={token}")).await;
    let _viewer = FlvViewer::join(&world, "").await;
    let opened = || world.truth.session_reports().into_iter().flat_map(|report| report.opened).collect::<Vec<_>>();
    until("a viewer is reported", || async { !opened().is_empty() }).await;
    assert_eq!(opened().iter().map(|session| session.credential.token()).collect::<Vec<_>>(), [None]);
}

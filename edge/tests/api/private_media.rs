//! Media from the time when a stream was private, by every way out and after every history. That media is red, and the rest is blue.

use super::{
    helpers::{
        World,
        live::{clip, split},
        refused,
        rtmp::Caller,
        until,
    },
    hls::List,
    hls_cluster::add_peer,
};
use futures_util::future::join_all;
use media::{
    PerTrack,
    format::flv::{Tag, file_header},
};
use proto::{event::Event, session::Role, stream::Visibility};
use std::{
    io::Write as _,
    process::{Command, Stdio},
    time::Duration,
};
use tokio::time::{Instant, sleep_until};

/// Half way through a GOP.
const SWITCH_MS: u32 = 11_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum History {
    MadePublic,
    EventLost,
    /// Public, private, and public again.
    Twice,
    /// A private broadcast ends, and a public one follows. The edges are in CDN mode.
    NextBroadcast,
}

fn colored(seconds: u32, red_ms: u32) -> Vec<Tag> {
    clip(seconds, &format!("-vf drawbox=c=blue:t=fill,drawbox=c=red:t=fill:enable='lt(t,{red_ms}/1000)'"))
}

/// The numbers of red and of blue frames.
fn colors(file: Vec<u8>) -> (usize, usize) {
    let mut command = Command::new("ffmpeg");
    command.args("-v fatal -i - -an -fps_mode passthrough -s 2x2 -pix_fmt rgb24 -f rawvideo -".split(' '));
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut stdin = child.stdin.take().unwrap();
    let writer = std::thread::spawn(move || stdin.write_all(&file));
    let frames = child.wait_with_output().unwrap().stdout;
    writer.join().unwrap().unwrap();
    let red = frames.chunks(12).filter(|frame| frame[0] > frame[2]).count();
    (red, frames.len() / 12 - red)
}

impl World {
    pub(crate) async fn set_visibility(&self, visibility: Visibility) {
        let before = self.broker(0).cluster.replica.changes(&"cam".parse().unwrap());
        let stream = self.truth.add_stream("cam", visibility);
        self.truth.tell(&Event::StreamChanged { stream, owner: None, deleted: false });
        until("the edge has the event", || async {
            self.broker(0).cluster.replica.changes(&"cam".parse().unwrap()) > before
        })
        .await;
    }

    /// The first response that is not a refusal.
    pub(crate) async fn admitted(&self, edge: usize, path: &str) -> reqwest::Response {
        let deadline = Instant::now() + super::helpers::WITHIN;
        loop {
            match self.get(edge, path).await.error_for_status() {
                Ok(response) => return response,
                Err(error) => assert!(Instant::now() < deadline, "{error}"),
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }

    /// What a new viewer without a token gets first.
    async fn first_media(&self, edge: usize, way: &str) -> Vec<u8> {
        let mut file = Vec::new();
        match way {
            "jpg" => file.extend_from_slice(&self.admitted(edge, "/live/cam.jpg").await.bytes().await.unwrap()),
            "flv" => {
                let mut response = self.admitted(edge, "/live/cam.flv").await;
                while file.len() < 10_000 {
                    file.extend_from_slice(&response.chunk().await.unwrap().unwrap());
                }
            }
            "rtmp" => {
                let mut player =
                    Caller::connect(self.rtmp(), Role::Play, "rtmp://edge.example/live", "cam").await.accepted();
                file.extend(file_header(PerTrack { audio: true, video: true }));
                while file.len() < 10_000 {
                    let message = player.next().await.unwrap();
                    let tag = Tag::new(message.header.kind, message.header.timestamp, message.payload);
                    tag.track().into_iter().for_each(|_| tag.write(&mut file));
                }
            }
            format => {
                let variants = List::of(self.admitted(edge, &format!("/live/cam.m3u8?format={format}")).await).await;
                let list = List::of(self.admitted(edge, &format!("/live/{}", variants.uris[0])).await).await;
                file = self.concatenate(edge, &list).await;
            }
        }
        file
    }
}

pub(crate) async fn send_in_real_time(publisher: &mut Caller, tags: &[Tag]) {
    let start = Instant::now();
    for tag in tags {
        sleep_until(start + Duration::from_millis((tag.timestamp - tags[0].timestamp).into())).await;
        publisher.send_tags(std::slice::from_ref(tag)).await;
    }
}

/// Publishes the private part, and fills every cache with it. Returns the playlist of a token holder, and the names of all files.
async fn rehearse(world: &World, publisher: &mut Caller, tags: &[Tag], history: History) -> (String, Vec<String>) {
    let token = format!("?token={}", world.token("cam", Role::Play));
    let (first, backlog) = split(tags, 3_000);
    publisher.send_tags(first).await;
    let own = world.viewer(0, &token).await;
    if history == History::Twice {
        world.set_visibility(Visibility::Public).await;
        assert_eq!(world.get(0, "/live/cam.ts.m3u8").await.status(), 404, "it needs only a session");
        world.set_visibility(Visibility::Private).await;
    }
    // The program date-time now runs ahead of the clock.
    publisher.send_tags(backlog).await;
    let mut names = Vec::new();
    for (edge, format) in [(0, "fmp4"), (1, "ts")] {
        let playlist = world.viewer(edge, &format!("{token}&format={format}")).await;
        let list = world.reload_until(edge, &playlist, |list| list.seconds() > 9.5).await;
        assert!(colors(world.concatenate(edge, &list).await).0 > 90);
        assert_eq!(world.get(edge, &format!("/live/cam.jpg{token}")).await.status(), 200);
        refused(world.get(edge, "/live/cam.jpg").await, 401, "token-missing").await;
        let uris = [list.tagged("#EXT-X-PART:"), list.uris].concat();
        names.extend(uris.iter().map(|uri| format!("/live/{}", uri.split_once('?').unwrap().0)));
    }
    (own, names)
}

async fn nothing_private_is_served(history: History) {
    let cdn = if history == History::NextBroadcast { "true" } else { "false" };
    let (mut world, _nodes) =
        World::with_media(1, &[("EDGE_RATE_LIMIT", "off"), ("EDGE_VIEWER_RATE_LIMIT", "off"), ("EDGE_HLS_CDN", cdn)])
            .await;
    world.truth.add_stream("cam", Visibility::Private);
    add_peer(&mut world).await;
    let tags = colored(40, SWITCH_MS);
    let mut publisher = world.publish_rtmp().await;
    let (private, mut public) = split(&tags, SWITCH_MS);
    let next = colored(30, 0);
    let (own, names) = rehearse(&world, &mut publisher, private, history).await;
    if history == History::NextBroadcast {
        drop(publisher);
        world.reload_until(0, &own, List::is_ended).await;
        world.set_visibility(Visibility::Public).await;
        refused(world.get(0, "/live/cam.fmp4.m3u8").await, 404, "stream-not-live").await;
        publisher = world.publish_rtmp().await;
        public = &next;
    } else if history == History::EventLost {
        world.truth.add_stream("cam", Visibility::Public);
    } else {
        world.set_visibility(Visibility::Public).await;
    }
    let watch = async {
        // The publisher's edge, one with a copy, and one that has just started.
        let edges = [0, 1, add_peer(&mut world).await];
        let ways = edges.iter().flat_map(|edge| ["fmp4", "ts", "jpg", "flv"].map(|way| (*edge, way)));
        let ways = Vec::from_iter(ways.chain([(0, "rtmp")]));
        let world = &world;
        let files = join_all(ways.iter().map(|(edge, way)| world.first_media(*edge, way))).await;
        let mut leaks = Vec::new();
        for (edge, name) in edges.iter().flat_map(|edge| names.iter().map(|name| (*edge, name))) {
            leaks.extend((world.get(edge, name).await.status() != 404).then(|| format!("{name} at edge {edge}")));
        }
        (ways.into_iter().zip(files), leaks)
    };
    let (files, leaks) = tokio::select! {
        () = send_in_real_time(&mut publisher, public) => panic!("not every viewer got media"),
        result = watch => result,
    };
    let (_, value) = own.split_once('?').unwrap();
    assert_eq!(world.get(1, &format!("{}?{value}", names[0])).await.status(), 200, "a token holder loses nothing");
    let seen = files.map(|(way, file)| (way, colors(file)));
    let wrong: Vec<_> = seen.filter(|(_, (red, blue))| *red > 0 || *blue == 0).collect();
    assert!(wrong.is_empty() && leaks.is_empty(), "red and blue frames: {wrong:?}; served: {leaks:?}");
}

#[actix_web::test]
async fn after_going_public_while_live() {
    nothing_private_is_served(History::MadePublic).await;
}

#[actix_web::test]
async fn after_a_lost_event() {
    nothing_private_is_served(History::EventLost).await;
}

#[actix_web::test]
async fn after_going_public_twice() {
    nothing_private_is_served(History::Twice).await;
}

#[actix_web::test]
async fn after_a_private_broadcast_in_cdn_mode() {
    nothing_private_is_served(History::NextBroadcast).await;
}

#[actix_web::test]
async fn a_request_that_waits_while_the_stream_becomes_private_is_refused() {
    let (world, _nodes) = World::with_media(1, &[]).await;
    let tags = clip(8, "");
    let mut publisher = world.publish_rtmp().await;
    let (first, rest) = split(&tags, 5_000);
    publisher.send_tags(first).await;
    let own = world.viewer(0, "").await;
    let list = world.reload_until(0, &own, |list| list.seconds() > 4.5).await;
    let hint = format!("/live/{}", list.tagged("#EXT-X-PRELOAD-HINT:")[0]);
    let (part, ()) = tokio::join!(world.get(0, &hint), async {
        let waiting = r#"keystone_edge_hls_requests_total{cache="miss",file="segment"}"#;
        until("it waits", || async { world.metric(waiting).await > Some(0) }).await;
        world.set_visibility(Visibility::Private).await;
        publisher.send_tags(rest).await;
    });
    refused(part, 401, "token-missing").await;
}

//! One HLS playlist on two edges, through the loss of its media node and of the edge that packages it.
use crate::{
    rtmp::publish,
    support::{PATIENCE, Scratch, Up, eventually},
};
use proto::{StreamId, session::Role, stream::Visibility};
use reqwest::Method;
use std::collections::BTreeMap;
use tokio::process::Command;

const FRAME_RATE: f64 = 25.0;

#[tokio::test]
async fn playlist_continues_through_a_node_and_an_edge_failure() {
    let mut up = Up::start_default(&[]).await;
    let stream = up.stream(Visibility::Public).await.id;
    let token = up.token(&stream, Role::Publish).await.token;
    let ingest = [0, 1].map(|edge| format!("{}?token={token}", up.rtmp(edge, &stream)));
    let edges = [0, 1].map(|edge| format!("http://127.0.0.1:{}/live", up.cluster.plan().ports.edge_http(edge)));
    let mut encoder = publish(&ingest[0]);
    let node = up.live(&stream).await.node.unwrap();
    let mut viewer = Viewer { uri: media_playlist_uri(&edges[0], &stream, "").await, segments: BTreeMap::new() };
    viewer.play(&edges, 1).await;

    up.cluster.children().kill(node.as_str()).await.unwrap();
    viewer.play(&edges, 3).await;
    assert_eq!(viewer.discontinuities(), 0);

    up.cluster.children().kill("edge-0").await.unwrap();
    let survivor = &edges[1..];
    eventually("the encoder is back through the other edge", async || {
        if encoder.try_wait().unwrap().is_some() {
            encoder = publish(&ingest[1]);
        }
        viewer.reload(survivor).await;
        (viewer.discontinuities() > 0).then_some(())
    })
    .await;
    viewer.play(survivor, 1).await;

    let session = up.live(&stream).await.session.unwrap();
    up.user.value(Method::DELETE, &format!("/v1/sessions/{session}"), None).await.unwrap();
    eventually("the playlist ends", async || viewer.reload(survivor).await.contains("#EXT-X-ENDLIST").then_some(()))
        .await;
    up.stop().await;

    assert_eq!(viewer.discontinuities(), 1);
    let numbers: Vec<_> = viewer.segments.keys().copied().collect();
    assert!(numbers.array_windows().all(|[previous, next]| previous + 1 == *next), "{numbers:?}");
    let segments: Vec<_> = viewer.segments.into_values().collect();
    for run in segments.chunk_by(|_, next| !next.discontinuity) {
        assert_decodes(run).await;
    }
}

/// Waits for the multivariant playlist under `base`, and returns the relative URI in it.
pub(crate) async fn media_playlist_uri(base: &str, stream: &StreamId, query: &str) -> String {
    eventually("the stream has a playlist", async || {
        let response = reqwest::get(format!("{base}/{stream}.m3u8{query}")).await.ok()?.error_for_status().ok()?;
        checked(response.text().await.ok()?).lines().last().map(str::to_owned)
    })
    .await
}

pub(crate) fn checked(playlist: String) -> String {
    playlists::check(&playlist).unwrap_or_else(|violation| panic!("{violation}"));
    playlist
}

/// The `URI` attribute of the last such tag.
pub(crate) fn tag_uri<'a>(playlist: &'a str, tag: &str) -> Option<&'a str> {
    playlist.lines().rfind(|line| line.starts_with(tag))?.split_once("URI=\"")?.1.split('"').next()
}

pub(crate) fn media_sequence(playlist: &str) -> usize {
    playlist.lines().find_map(|line| line.strip_prefix("#EXT-X-MEDIA-SEQUENCE:")?.parse().ok()).expect(playlist)
}

struct Segment {
    uri: String,
    discontinuity: bool,
    seconds: f64,
    init: Vec<u8>,
    data: Vec<u8>,
}

struct Viewer {
    uri: String,
    /// By media sequence number.
    segments: BTreeMap<usize, Segment>,
}

impl Viewer {
    /// Reloads the playlist until it has listed `count` more segments.
    async fn play(&mut self, edges: &[String], count: usize) {
        let wanted = self.segments.len() + count;
        eventually("the playlist grows", async || {
            self.reload(edges).await;
            (self.segments.len() >= wanted).then_some(())
        })
        .await;
    }

    /// Reads the playlist of each edge, and fetches new segments from all of them. Returns the last playlist.
    async fn reload(&mut self, edges: &[String]) -> String {
        let mut playlist = String::new();
        for edge in edges {
            playlist = checked(String::from_utf8(get(edge, &self.uri).await).unwrap());
            let mut number = media_sequence(&playlist);
            let mut init = "";
            let mut discontinuity = false;
            let mut seconds = 0.0;
            let mut is_gap = false;
            for line in playlist.lines() {
                init = tag_uri(line, "#EXT-X-MAP").unwrap_or(init);
                discontinuity |= line == "#EXT-X-DISCONTINUITY";
                if let Some(duration) = line.strip_prefix("#EXTINF:") {
                    seconds = duration.trim_end_matches(',').parse().unwrap();
                }
                is_gap |= line == "#EXT-X-GAP";
                if line.starts_with('#') {
                    continue;
                }
                if let Some(known) = self.segments.get(&number) {
                    assert_eq!(known.uri, line, "segment {number} changed: {playlist}");
                } else if !is_gap {
                    let init = get_identical(edges, init).await;
                    let data = get_identical(edges, line).await;
                    self.segments.insert(number, Segment { uri: line.to_owned(), discontinuity, seconds, init, data });
                }
                number += 1;
                discontinuity &= is_gap;
                is_gap = false;
            }
        }
        playlist
    }

    fn discontinuities(&self) -> usize {
        self.segments.values().filter(|segment| segment.discontinuity).count()
    }
}

async fn get(edge: &str, uri: &str) -> Vec<u8> {
    let response = reqwest::get(format!("{edge}/{uri}")).await.unwrap();
    assert_eq!(response.status(), 200, "{edge}/{uri}: {:?}", response.text().await);
    response.bytes().await.unwrap().into()
}

async fn get_identical(edges: &[String], uri: &str) -> Vec<u8> {
    let first = get(&edges[0], uri).await;
    for edge in &edges[1..] {
        assert!(get(edge, uri).await == first, "{uri} differs at {edge}");
    }
    first
}

/// ffmpeg decodes both tracks of consecutive segments without an error, and finds as much video as the playlist says.
async fn assert_decodes(segments: &[Segment]) {
    let dir = Scratch::new("hls");
    let file = dir.path().join("segments.mp4");
    let data = segments[0].init.iter().chain(segments.iter().flat_map(|segment| &segment.data));
    std::fs::write(&file, data.copied().collect::<Vec<_>>()).unwrap();
    let mut ffmpeg = Command::new("ffmpeg");
    ffmpeg.args(["-v", "error", "-nostdin", "-i"]).arg(file).kill_on_drop(true);
    ffmpeg.args("-map 0:v -map 0:a -fps_mode passthrough -enc_time_base -1 -f framecrc -".split(' '));
    let output = tokio::time::timeout(PATIENCE, ffmpeg.output()).await.unwrap().unwrap();
    assert_eq!(String::from_utf8_lossy(&output.stderr), "");
    let frames = u32::try_from(String::from_utf8_lossy(&output.stdout).matches("\n0,").count()).unwrap();
    let seconds: f64 = segments.iter().map(|segment| segment.seconds).sum();
    assert!((f64::from(frames) / FRAME_RATE - seconds).abs() < 0.5, "{frames} frames in {seconds} s");
}

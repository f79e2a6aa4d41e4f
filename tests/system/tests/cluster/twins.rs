//! One ffmpeg sends the same frames to two edges. A frame's number is its place in the source file.

use crate::{
    edges::drain,
    recordings::{decode, ffmpeg},
    support::{PATIENCE, Scratch, Up, eventually},
};
use proto::{
    StreamId,
    api::{EncoderRole, StreamHealth},
    session::Role,
    stream::Visibility,
};
use reqwest::Method;
use rustix::process::Signal;
use serde_json::json;
use std::process::Stdio;
use tokio::{
    io::{AsyncBufReadExt as _, BufReader, Lines},
    process::{Child, ChildStdout},
};

/// Enough for a takeover, and for pulls to return to the node.
const FRAMES: usize = 150;

struct Twins {
    source: Vec<String>,
    _encoder: Child,
    _folder: Scratch,
}

impl Twins {
    /// Its outputs do not reconnect, so a feed that returns has kept its connection.
    async fn start(outputs: &str) -> Self {
        let folder = Scratch::new("twins");
        let file = folder.path().join("source.mp4").display().to_string();
        let encode = "-f lavfi -i testsrc2=s=160x90:r=25 -f lavfi -i sine=r=22050 -t 80 -c:v libx264 -preset superfast -g 50 -c:a aac -aac_coder fast";
        assert!(ffmpeg(encode).arg(&file).status().await.unwrap().success());
        let source = decode(&file).await;
        let tee = "-map 0 -c copy -tag:v 7 -tag:a 10 -f tee -use_fifo 1 -fifo_options queue_size=5000";
        Self { source, _encoder: ffmpeg(&format!("-re -i {file} {tee} {outputs}")).spawn().unwrap(), _folder: folder }
    }

    /// Returns the number of the last frame.
    fn assert_consecutive(&self, frames: &[String]) -> usize {
        let numbers: Vec<_> = frames.iter().map(|frame| self.source.iter().position(|it| it == frame)).collect();
        let jumps: Vec<_> = numbers.array_windows().filter(|[last, next]| last.map(|last| last + 1) != *next).collect();
        assert!(jumps.is_empty(), "{jumps:?}");
        numbers.last().unwrap().unwrap()
    }
}

struct Viewer {
    lines: Lines<BufReader<ChildStdout>>,
    frames: Vec<String>,
    _player: Child,
}

impl Viewer {
    async fn start(url: &str) -> Self {
        let play = format!("-analyzeduration 500000 -i {url} -an -fps_mode passthrough -flush_packets 1 -f framecrc -");
        let mut player = ffmpeg(&play).stdout(Stdio::piped()).spawn().unwrap();
        let lines = BufReader::new(player.stdout.take().unwrap()).lines();
        let mut viewer = Self { lines, frames: Vec::new(), _player: player };
        viewer.read(50).await;
        viewer
    }

    async fn read(&mut self, count: usize) -> &[String] {
        let wanted = self.frames.len() + count;
        while self.frames.len() < wanted {
            let line = tokio::time::timeout(PATIENCE, self.lines.next_line()).await.unwrap().unwrap().unwrap();
            self.frames.extend(line.split(',').nth(5).map(str::to_owned));
        }
        &self.frames
    }
}

/// It exits when both feeds have been disconnected.
fn encode_live(primary: &str, backup: &str) -> Child {
    let args = format!(
        "-re -f lavfi -i testsrc2=s=160x90 -map 0 -c:v libx264 -tune zerolatency -flags +global_header \
         -f tee [f=flv:onfail=ignore]{primary}|[f=flv:onfail=ignore]{backup}&backup=1"
    );
    ffmpeg(&args).spawn().unwrap()
}

async fn health(up: &Up, id: &StreamId) -> Option<StreamHealth> {
    serde_json::from_value(up.user.value(Method::GET, &format!("/v1/streams/{id}/health"), None).await.ok()?).ok()
}

/// Waits for a twin, and returns the edge of the feed on air.
pub(crate) async fn active_edge(up: &Up, id: &StreamId) -> u16 {
    let active =
        async || health(up, id).await.filter(|it| it.standby.is_some_and(|standby| standby.twin))?.active_encoder;
    u16::from(eventually("the standby is a twin", active).await == EncoderRole::Backup)
}

#[tokio::test]
async fn a_frozen_and_a_killed_edge_cost_no_frame() {
    let mut up = Up::start_default(&[]).await;
    let (stream, rtmp) = up.recorded_stream().await;
    let id = &stream.id;
    let port = up.cluster.plan().ports.edge_srt(1);
    let key = rtmp.split_once('?').unwrap().1;
    let srt = format!("srt://127.0.0.1:{port}?streamid=%23!::r=live/{id},m=publish,{key},backup=1");
    let twins = Twins::start(&format!("[f=flv:onfail=ignore]{rtmp}|[f=mpegts:onfail=ignore]{srt}")).await;
    let recording = eventually("it is recorded", async || up.recording(&stream).await).await;
    let mut watched = 0;
    let mut name = String::new();
    // Each edge fails in turn, so one fault hits the edge that also records.
    for is_killed in [false, false, true] {
        let edge = active_edge(&up, id).await;
        let mut viewer = Viewer::start(&up.rtmp(1 - edge, id)).await;
        name = format!("edge-{edge}");
        if is_killed {
            up.cluster.children().kill(&name).await.unwrap();
        } else {
            up.cluster.children().signal(&name, Signal::STOP).unwrap();
            // RTMP outlasts the 10 s that a silent encoder gets. An SRT caller would give up.
            viewer.read(if edge == 0 { 300 } else { 75 }).await;
            up.cluster.children().signal(&name, Signal::CONT).unwrap();
        }
        watched = twins.assert_consecutive(viewer.read(FRAMES).await);
    }
    up.grows(&recording, 1).await;
    assert_eq!(up.complete(&stream).await.gaps, 0);
    let frames = decode(&recording.mp4).await;
    assert!(twins.assert_consecutive(&frames) >= watched && frames[0] == twins.source[0]);
    let playlist = reqwest::get(&recording.hls).await.unwrap().text().await.unwrap();
    assert!(!playlist.contains("#EXT-X-DISCONTINUITY\n"), "{playlist}");
    let broadcasts = up.user.value(Method::GET, &format!("/v1/streams/{id}/broadcasts"), None).await.unwrap();
    assert_eq!(broadcasts["items"].as_array().unwrap().len(), 1, "{broadcasts}");
    up.cluster.children().start_again(&name).await.unwrap();
    up.stop().await;
}

#[tokio::test]
async fn twins_at_one_edge_get_a_warning_and_both_end_with_the_broadcast() {
    let up = Up::start_default(&[]).await;
    let (stream, rtmp) = up.recorded_stream().await;
    let mut encoder = encode_live(&rtmp, &rtmp);
    assert_eq!(active_edge(&up, &stream.id).await, 0);
    let warning = async || health(&up, &stream.id).await?.warnings.into_iter().find(|it| it.code == "shared_edge");
    eventually("health warns", warning).await;
    up.user.value(Method::POST, &format!("/v1/streams/{}:end", stream.id), None).await.unwrap();
    eventually("both feeds are disconnected", async || encoder.try_wait().unwrap()).await;
    assert!(up.user.stream(&stream.id).await.unwrap().live.is_none());
    up.stop().await;
}

#[tokio::test]
async fn a_revocation_ends_only_its_own_feed_and_that_does_not_return() {
    let up = Up::start_default(&[]).await;
    for (revoked, remaining) in [(0, EncoderRole::Backup), (1, EncoderRole::Primary)] {
        let id = &up.stream(Visibility::Public).await.id;
        let tokens = [up.token(id, Role::Publish).await, up.token(id, Role::Publish).await];
        let url = |edge: u16| format!("{}?token={}", up.rtmp(edge, id), tokens[usize::from(edge)].token);
        let mut encoder = encode_live(&url(0), &url(1));
        assert_eq!(active_edge(&up, id).await, 0);
        up.user.revoke_token(id, &tokens[revoked].info.id).await.unwrap();
        let is_alone = |health: &StreamHealth| health.active_encoder == Some(remaining) && health.standby.is_none();
        eventually("the other feed is alone on air", async || health(&up, id).await.filter(is_alone)).await;
        Viewer::start(&up.rtmp(0, id)).await;
        up.user.revoke_token(id, &tokens[1 - revoked].info.id).await.unwrap();
        eventually("both feeds are disconnected", async || encoder.try_wait().unwrap()).await;
        assert!(up.user.stream(id).await.unwrap().live.is_none());
    }
    up.stop().await;
}

#[tokio::test]
async fn a_rehearsal_stays_closed_after_a_takeover_and_a_drain_costs_no_frame() {
    let mut up = Up::start_default(&[]).await;
    let (stream, rtmp) = up.recorded_stream().await;
    let id = &stream.id;
    let key = rtmp.split_once('?').unwrap().1;
    let path = format!("/v1/streams/{}", stream.id);
    let rehearse = |is_on: bool| json!({ "rehearsal": is_on, "review_recordings": false });
    up.user.value(Method::PATCH, &path, Some(&rehearse(true))).await.unwrap();
    let outputs = format!("[f=flv:onfail=ignore]{rtmp}|[f=flv:onfail=ignore]{}?{key}&backup=1", up.rtmp(1, id));
    let twins = Twins::start(&outputs).await;
    let first = active_edge(&up, id).await;
    let second = 1 - first;
    let before = up.live(id).await.session;
    up.cluster.children().signal(&format!("edge-{first}"), Signal::STOP).unwrap();
    eventually("the twin takes over", async || (up.live(id).await.session != before).then_some(())).await;
    up.cluster.children().signal(&format!("edge-{first}"), Signal::CONT).unwrap();
    assert_eq!(active_edge(&up, id).await, second);
    let url = format!("http://127.0.0.1:{}/live/{id}.flv", up.cluster.plan().ports.edge_http(second));
    let refusal = reqwest::get(url).await.unwrap();
    assert!(refusal.status().is_client_error() && refusal.text().await.unwrap().contains("stream-not-live"));
    assert!(up.recording(&stream).await.is_none());

    up.user.value(Method::PATCH, &path, Some(&rehearse(false))).await.unwrap();
    let recording = eventually("it is recorded", async || up.recording(&stream).await).await;
    let mut viewer = Viewer::start(&up.rtmp(first, id)).await;
    let before = up.live(id).await.session;
    drain(&up, second, 0).await.unwrap();
    eventually("the twin takes over", async || (up.live(id).await.session != before).then_some(())).await;
    let watched = twins.assert_consecutive(viewer.read(FRAMES).await);
    up.grows(&recording, 1).await;
    assert_eq!(up.complete(&stream).await.gaps, 0);
    assert!(twins.assert_consecutive(&decode(&recording.mp4).await) >= watched);
    up.cluster.children().start_again(&format!("edge-{second}")).await.unwrap();
    up.stop().await;
}

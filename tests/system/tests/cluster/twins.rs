//! One ffmpeg sends the same frames to two edges. A frame's number is its place in the source file.

use crate::{
    recordings::{decode, ffmpeg},
    support::{PATIENCE, Scratch, Up, eventually},
};
use proto::{
    StreamId,
    api::{EncoderRole, StreamHealth},
};
use reqwest::Method;
use rustix::process::Signal;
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
        let encode = "-f lavfi -i testsrc2=s=160x90:r=25 -f lavfi -i sine=r=22050 -t 70 -c:v libx264 -preset superfast -g 50 -c:a aac -aac_coder fast";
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

async fn health(up: &Up, id: &StreamId) -> Option<StreamHealth> {
    serde_json::from_value(up.user.value(Method::GET, &format!("/v1/streams/{id}/health"), None).await.ok()?).ok()
}

/// Waits for a twin, and returns the edge of the feed on air.
async fn active_edge(up: &Up, id: &StreamId) -> u16 {
    let active =
        async || health(up, id).await.filter(|it| it.standby.is_some_and(|standby| standby.twin))?.active_encoder;
    u16::from(eventually("the standby is a twin", active).await == EncoderRole::Backup)
}

#[tokio::test]
async fn a_frozen_and_a_killed_edge_cost_no_frame() {
    let mut up = Up::start_default(&[]).await;
    let (stream, rtmp) = up.recorded_stream().await;
    let (id, port, key) = (&stream.id, up.cluster.plan().ports.edge_srt(1), rtmp.split_once('?').unwrap().1);
    let srt = format!("srt://127.0.0.1:{port}?streamid=%23!::r=live/{id},m=publish,{key},backup=1");
    let twins = Twins::start(&format!("[f=flv:onfail=ignore]{rtmp}|[f=mpegts:onfail=ignore]{srt}")).await;
    let recording = eventually("it is recorded", async || up.recording(&stream).await).await;
    let (mut watched, mut name) = (0, String::new());
    // Each edge fails in turn, so one fault hits the edge that also records.
    for is_killed in [false, false, true] {
        let edge = active_edge(&up, id).await;
        let mut viewer = Viewer::start(&up.rtmp(1 - edge, id)).await;
        name = format!("edge-{edge}");
        if is_killed {
            up.cluster.children().kill(&name).await.unwrap();
        } else {
            up.cluster.children().signal(&name, Signal::STOP).unwrap();
            viewer.read(75).await;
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
    let mut encoder = ffmpeg(&format!(
        "-re -f lavfi -i testsrc2=s=160x90 -map 0 -c:v libx264 -tune zerolatency -flags +global_header \
         -f tee [f=flv:onfail=ignore]{rtmp}|[f=flv:onfail=ignore]{rtmp}&backup=1"
    ))
    .spawn()
    .unwrap();
    assert_eq!(active_edge(&up, &stream.id).await, 0);
    let warning = async || health(&up, &stream.id).await?.warnings.into_iter().find(|it| it.code == "shared_edge");
    eventually("health warns", warning).await;
    up.user.value(Method::POST, &format!("/v1/streams/{}:end", stream.id), None).await.unwrap();
    eventually("both feeds are disconnected", async || encoder.try_wait().unwrap()).await;
    assert!(up.user.stream(&stream.id).await.unwrap().live.is_none());
    up.stop().await;
}

//! A private rehearsal goes public while live. Its video is red, and no viewer without a token sees that.
use crate::support::{PATIENCE, Up, eventually};
use futures_util::future::join_all;
use proto::{
    StreamId,
    api::{CreateStream, NewStream},
    session::Role,
    stream::Visibility,
};
use reqwest::Method;
use serde_json::json;
use std::{
    cell::Cell,
    process::Stdio,
    time::{Duration, Instant},
};
use tokio::{io::AsyncWriteExt as _, process::Command};
use trials::media::{self, PlayOptions};

pub(super) const GOP_FRAMES: u32 = 50;
pub(super) const RED: [u8; 3] = [255, 0, 0];
pub(super) const BLUE: [u8; 3] = [0, 0, 255];

/// Publishes a tone and 25 fps of `color` until it is dropped. `sent` counts the frames.
pub(super) async fn publish(format: &str, url: &str, color: &Cell<[u8; 3]>, sent: &Cell<u32>) {
    let args = format!(
        "-v error -f rawvideo -pix_fmt rgb24 -s 64x64 -r 25 -probesize 32 -i - -f lavfi -i sine=r=48000 -c:a aac -aac_coder fast \
         -c:v libx264 -preset ultrafast -tune zerolatency \
         -profile:v baseline -g {GOP_FRAMES} -sc_threshold 0 -pix_fmt yuv420p -flush_packets 1 -f {format} {url}"
    );
    let mut command = Command::new("ffmpeg");
    let mut child = command.args(args.split_whitespace()).stdin(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
    let mut input = child.stdin.take().unwrap();
    let mut pace = tokio::time::interval(Duration::from_millis(40));
    loop {
        pace.tick().await;
        input.write_all(&color.get().repeat(64 * 64)).await.unwrap();
        sent.set(sent.get() + 1);
    }
}

async fn starts_red(url: &str) -> bool {
    let args = format!(
        "-v error -nostdin -analyzeduration 1 -fpsprobesize 0 -i {url} -frames:v 1 -s 2x2 -pix_fmt rgb24 -f rawvideo -"
    );
    let player = Command::new("ffmpeg").args(args.split(' ')).kill_on_drop(true).output();
    let output = tokio::time::timeout(PATIENCE, player).await.expect(url).unwrap();
    assert_eq!(output.stdout.len(), 12, "{url}: {}", String::from_utf8_lossy(&output.stderr));
    output.stdout[0] > output.stdout[2]
}

/// When a new WHEP viewer has its first frame of audio or video.
async fn first_whep_frame(up: &Up, edge: u16, stream: &StreamId) -> Instant {
    let url = format!("http://127.0.0.1:{}/rtc/v1/whep/{stream}", up.cluster.plan().ports.edge_http(edge));
    let options = PlayOptions { url, local_ip: Some(up.cluster.plan().options.host), ..PlayOptions::default() };
    let viewer = media::play(options).await.unwrap();
    viewer.until(PATIENCE, |stats| stats.frames_video + stats.frames_audio > 0).await.unwrap();
    let first = Instant::now();
    viewer.until(PATIENCE, |stats| stats.frames_video > 0).await.unwrap();
    first
}

async fn goes_public(up: &Up, format: &str, address: &str) {
    let body =
        CreateStream { title: "Rehearsal".to_owned(), visibility: Visibility::Private, ..CreateStream::default() };
    let NewStream { stream, stream_key, .. } = up.user.create_stream(&body).await.unwrap();
    let id = stream.id;
    let ports = &up.cluster.plan().ports;
    let color = Cell::new(RED);
    let sent = Cell::new(0);
    let watch = async {
        up.live(&id).await;
        assert!(starts_red(&format!("{}?token={}", up.rtmp(0, &id), up.token(&id, Role::Play).await.token)).await);
        // Early in a GOP, so that every cache has its red keyframe when the viewers come.
        eventually("a GOP has begun", async || (5..15).contains(&(sent.get() % GOP_FRAMES)).then_some(())).await;
        color.set(BLUE);
        let switched = Instant::now();
        up.user
            .value(Method::PATCH, &format!("/v1/streams/{id}"), Some(&json!({ "visibility": "public" })))
            .await
            .unwrap();
        let mut urls = vec![up.rtmp(0, &id), up.rtmp(1, &id)];
        urls.extend([0, 1].map(|edge| format!("srt://127.0.0.1:{}?streamid={id}", ports.edge_srt(edge))));
        urls.extend(["flv", "m3u8"].map(|file| format!("{}/live/{id}.{file}", up.cluster.origin())));
        let (red, whep) = tokio::join!(
            join_all(urls.iter().map(|url| starts_red(url))),
            join_all([0, 1].map(|edge| first_whep_frame(up, edge, &id)))
        );
        let leaks = Vec::from_iter(urls.iter().zip(red).filter_map(|(url, red)| red.then_some(url)));
        // The WHEP client does not decode, but no frame of the first two seconds may reach it.
        let waits = Vec::from_iter(whep.into_iter().map(|at| at - switched));
        assert!(leaks.is_empty() && waits.iter().all(|wait| wait.as_secs() >= 2), "{leaks:?}; WHEP after {waits:?}");
    };
    let url = address.replace("KEY", &stream_key);
    tokio::select! {
        () = publish(format, &url, &color, &sent) => {}
        () = watch => {}
    }
}

#[tokio::test]
async fn no_protocol_starts_with_the_private_gop() {
    let up = Up::start_default(&[]).await;
    let ports = &up.cluster.plan().ports;
    Box::pin(goes_public(&up, "flv", &format!("rtmp://127.0.0.1:{}/live/KEY", ports.edge_rtmp(0)))).await;
    Box::pin(goes_public(&up, "mpegts", &format!("srt://127.0.0.1:{}?streamid=KEY", ports.edge_srt(0)))).await;
    up.stop().await;
}

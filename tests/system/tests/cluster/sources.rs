//! Sources and slates. Another stream of the same cluster stands in for the camera.
mod cameras;
mod programmes;
mod quirks;

use crate::{
    operator::keystone,
    reconnect::{encoder, expect_frames, player},
    recordings::ffmpeg,
    support::{PATIENCE, Up, eventually, keeps_playing},
};
use proto::{
    StreamId,
    api::{Source, SourceState},
    stream::Visibility,
};
use reqwest::Method;
use serde_json::{Value, json};
use tokio::{io::AsyncWriteExt as _, net::TcpListener};

const CAMERA: u8 = 60;
const COVER: u8 = 200;

impl Up {
    async fn sourced(&self, source: Value) -> StreamId {
        let id = self.stream(Visibility::Public).await.id;
        self.admin.value(Method::PUT, &format!("/v1/streams/{id}/source"), Some(&source)).await.unwrap();
        id
    }

    async fn source(&self, id: &StreamId) -> Source {
        serde_json::from_value(self.user.value(Method::GET, &format!("/v1/streams/{id}/source"), None).await.unwrap())
            .unwrap()
    }

    async fn source_error(&self, url: &str) -> String {
        let id = self.sourced(json!({ "url": url })).await;
        eventually("the source fails", async || self.source(&id).await.error).await
    }
}

#[tokio::test]
async fn sources_are_pulled_from_allowed_networks_and_move_with_their_edge() {
    let mut up = Up::start_default(&[("SOURCE_NETWORKS", "127.0.0.1/32")]).await;
    let (camera, ingest) = up.recorded_stream().await;
    let _encoder = encoder(&ingest, CAMERA);
    up.live(&camera.id).await;
    let origin = up.cluster.origin();
    let ports = up.cluster.plan().ports;
    let by_rtmp = up.sourced(json!({ "url": up.rtmp(0, &camera.id), "mode": "on_demand" })).await;
    let by_hls = up.sourced(json!({ "url": format!("{origin}/live/{}.m3u8", camera.id) })).await;
    let srt = format!("srt://127.0.0.1:{}?streamid=#!::r=live/{},m=request", ports.edge_srt(0), camera.id);
    let by_srt = up.sourced(json!({ "url": srt })).await;

    let forbidden = TcpListener::bind("127.0.0.2:0").await.unwrap();
    let allowed = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let target = forbidden.local_addr().unwrap();
    let server = allowed.local_addr().unwrap();
    tokio::spawn(async move {
        loop {
            let (mut socket, _) = allowed.accept().await.unwrap();
            let mut request = [0; 1_024];
            tokio::io::AsyncReadExt::read(&mut socket, &mut request).await.unwrap();
            let response = if request.starts_with(b"GET /redirect") {
                format!("HTTP/1.1 302 Found\r\nLocation: http://{target}/a.m3u8\r\nConnection: close\r\n\r\n")
            } else {
                let segments = format!("#EXTINF:1,\nhttp://{target}/a.ts\n").repeat(4);
                format!("HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n#EXTM3U\n#EXT-X-TARGETDURATION:1\n{segments}")
            };
            socket.write_all(response.as_bytes()).await.unwrap();
        }
    });
    let direct = ["rtsp", "rtmp", "srt", "http"].map(|scheme| format!("{scheme}://{target}/live/a"));
    let urls = direct.into_iter().chain(["redirect", "segments"].map(|path| format!("http://{server}/{path}.m3u8")));
    for error in futures_util::future::join_all(urls.map(async |url| up.source_error(&url).await)).await {
        assert!(error.contains("SOURCE_NETWORKS"), "{error}");
    }
    assert!(futures_util::FutureExt::now_or_never(forbidden.accept()).is_none(), "the forbidden server was contacted");

    assert_eq!(up.source(&by_rtmp).await.state, SourceState::Idle);
    assert!(up.user.stream(&by_rtmp).await.unwrap().on_demand);
    tokio::join!(up.live(&by_hls), up.live(&by_srt));
    expect_frames(&mut [&by_rtmp, &by_hls, &by_srt].map(|id| player(&up.rtmp(1, id))), CAMERA).await;

    let recording = up.complete(&camera).await;
    let replay = up.sourced(json!({ "recordings": [recording.id], "loop": true })).await;
    up.live(&replay).await;
    let puller = up.source(&replay).await.edge.unwrap().to_string();
    let index = u16::from(up.edges().await.contains(&(puller.clone(), ports.edge_http(1))));
    let mut players = [player(&up.rtmp(1 - index, &replay))];
    expect_frames(&mut players, CAMERA).await;
    let viewer = up.play_whep(1 - index, &replay).await;
    up.cluster.children().kill(&format!("edge-{index}")).await.unwrap();
    let moved = async || {
        let source = up.source(&replay).await;
        (source.state == SourceState::Live && source.edge?.to_string() != puller).then_some(())
    };
    eventually("another edge plays the recording", moved).await;
    keeps_playing(&viewer).await;
    let broadcasts = up.user.value(Method::GET, &format!("/v1/streams/{replay}/broadcasts"), None).await.unwrap();
    assert_eq!(broadcasts["items"].as_array().unwrap().len(), 1, "{broadcasts}");

    let (_, shown, _) = keystone(&up, &["streams", "source", replay.as_str()]).await;
    assert!(shown.contains("state       live"), "{shown}");
    keystone(&up, &["streams", "source", replay.as_str(), "--remove"]).await;
    eventually("its broadcast ends", async || up.user.stream(&replay).await.ok()?.live.is_none().then_some(())).await;
    up.cluster.children().start_again(&format!("edge-{index}")).await.unwrap();
    up.stop().await;
}

#[tokio::test]
async fn a_slate_covers_the_reconnect_window_and_does_not_extend_it() {
    let up = Up::start_default(&[("RECONNECT_WINDOW_SECONDS", "10")]).await;
    let (stream, ingest) = up.recorded_stream().await;
    let id = stream.id;
    let origin = up.cluster.origin();
    let image =
        format!("-f lavfi -i color=0x{COVER:02x}{COVER:02x}{COVER:02x}:s=320x180 -frames:v 1 -c:v png -f image2pipe -");
    let cover = ffmpeg(&image).output().await.unwrap().stdout;
    let login = up.user.bearer().unwrap();
    let upload = reqwest::Client::new().put(format!("{origin}/api/v1/streams/{id}/picture")).bearer_auth(login);
    upload.header("content-type", "image/png").body(cover).send().await.unwrap().error_for_status().unwrap();
    up.user.value(Method::PATCH, &format!("/v1/streams/{id}"), Some(&json!({ "slate": true }))).await.unwrap();

    let mut publisher = encoder(&ingest, CAMERA);
    let viewer = up.play_whep(1, &id).await;
    let mut players = [up.rtmp(1, &id), format!("{origin}/live/{id}.m3u8")].map(|url| player(&url));
    expect_frames(&mut players, CAMERA).await;
    publisher.kill().await.unwrap();
    expect_frames(&mut players[..1], COVER).await;
    keeps_playing(&viewer).await;
    let mut publisher = encoder(&ingest, CAMERA);
    expect_frames(&mut players[1..], COVER).await;
    expect_frames(&mut players, CAMERA).await;
    keeps_playing(&viewer).await;

    publisher.kill().await.unwrap();
    expect_frames(&mut players[..1], COVER).await;
    let offline = async || up.user.stream(&id).await.ok().filter(|it| it.live.is_none() && it.reconnecting.is_none());
    eventually("the broadcast ends", offline).await;
    assert!(tokio::time::timeout(PATIENCE, players[1].wait()).await.is_ok(), "the playlist does not end");
    drop(players);
    up.stop().await;
}

#[tokio::test]
async fn setting_a_source_again_retries_a_rejected_password() {
    let up = Up::start_default(&[("SOURCE_NETWORKS", "127.0.0.1/32")]).await;
    let camera = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let source = json!({ "url": format!("http://admin:secret@{}/live.m3u8", camera.local_addr().unwrap()) });
    let id = up.sourced(source.clone()).await;
    for next in [Some(source), Some(json!({})), None] {
        // Only the second request has the password.
        for _ in 0..2 {
            let (mut socket, _) = tokio::time::timeout(PATIENCE, camera.accept()).await.expect("a request").unwrap();
            tokio::io::AsyncReadExt::read(&mut socket, &mut [0; 1_024]).await.unwrap();
            socket
                .write_all(b"HTTP/1.1 401 Unauthorized\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
                .await
                .unwrap();
        }
        let error = eventually("the source fails", async || up.source(&id).await.error).await;
        assert_eq!(error, "The server rejected the password.");
        if let Some(next) = next {
            up.admin.value(Method::PUT, &format!("/v1/streams/{id}/source"), Some(&next)).await.unwrap();
        }
    }
    up.stop().await;
}

//! Other servers, from which an edge pulls a case's clip.

use super::{
    case::{Case, Publisher},
    clip::Clip,
    ffmpeg,
    lab::{Stream, poll},
    signal::Layout,
};
use crate::trial;
use anyhow::{Context as _, bail};
use proto::session::Protocol;
use reqwest::Method;
use serde_json::json;
use std::{
    net::{SocketAddr, TcpListener, UdpSocket},
    path::Path,
    time::Duration,
};
use tokio::{net::TcpStream, process::Command};
use tokio_util::sync::CancellationToken;

const USER: &str = "viewer";
/// It is put into addresses as people paste it.
const PASSWORD: &str = "p@ss#1";
const LISTEN_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Server {
    MediaMtxRtsp,
    MediaMtxSrt,
    MediaMtxHls,
    NginxRtmp,
    NginxHls,
    GstreamerCamera,
}

pub(super) fn cases() -> Vec<Case> {
    let case = |name, title, server| Case::new(Protocol::Rtmp, name, title).publisher(Publisher::Pulled(server));
    vec![
        case("source-rtsp", "pulled from MediaMTX by RTSP, with a password", Server::MediaMtxRtsp),
        case("source-camera", "pulled from GStreamer by RTSP: HEVC, G.711, digest", Server::GstreamerCamera)
            .clip(Clip { layout: Layout::Mono, ..Clip::CLEAN })
            .video("-c:v libx265 -preset ultrafast -tune zerolatency -g 30 -tag:v hvc1 -x265-params log-level=error")
            .audio("-c:a pcm_alaw -ar 8000")
            .warns(&["unsupported_video_codec", "unsupported_audio_codec"]),
        case("source-srt", "pulled from MediaMTX by SRT", Server::MediaMtxSrt),
        case("source-rtmp", "pulled from nginx-rtmp by RTMP", Server::NginxRtmp),
        case("source-hls-ts", "pulled from nginx-rtmp by HLS with MPEG-TS", Server::NginxHls),
        case("source-hls-fmp4", "pulled from MediaMTX by HLS with fragmented MP4", Server::MediaMtxHls),
    ]
}

/// Serves `file` as the stream's source until `stop`.
pub(super) async fn serve(
    stream: &Stream<'_>,
    server: Server,
    file: &Path,
    stop: &CancellationToken,
) -> anyhow::Result<()> {
    let listeners = [TcpListener::bind("127.0.0.1:0")?, TcpListener::bind("127.0.0.1:0")?];
    let (rtmp, tcp) = (listeners[0].local_addr()?, listeners[1].local_addr()?);
    let udp = UdpSocket::bind("127.0.0.1:0")?.local_addr()?;
    drop(listeners);
    let (mut command, url) = match server {
        Server::MediaMtxRtsp => (
            mediamtx(stream, rtmp, &format!("rtspAddress: {tcp}\nhls: false\nsrt: false"))?,
            format!("rtsp://{USER}:{PASSWORD}@{tcp}/live/clip"),
        ),
        Server::MediaMtxSrt => (
            mediamtx(stream, rtmp, &format!("rtspAddress: {tcp}\nhls: false\nsrtAddress: {udp}"))?,
            format!("srt://{udp}?streamid=read:live/clip:{USER}:{PASSWORD}"),
        ),
        Server::MediaMtxHls => (
            mediamtx(stream, rtmp, &format!("rtsp: false\nhlsAddress: {tcp}\nhlsAlwaysRemux: true\nsrt: false"))?,
            format!("http://{USER}:{PASSWORD}@{tcp}/live/clip/index.m3u8"),
        ),
        Server::NginxRtmp => (nginx(stream, rtmp, tcp)?, format!("rtmp://{rtmp}/live/clip")),
        Server::NginxHls => (nginx(stream, rtmp, tcp)?, format!("http://{tcp}/clip.m3u8")),
        Server::GstreamerCamera => {
            let mut command = ffmpeg::program("/usr/bin/python3", "");
            command.arg(stream.lab.root.join("tests/clients/camera.py")).arg(tcp.port().to_string());
            command.arg(file).args([USER, PASSWORD]);
            (command, format!("rtsp://{USER}:{PASSWORD}@{tcp}/camera"))
        }
    };
    let (log, is_fed) = (stream.dir.join("server.log"), server != Server::GstreamerCamera);
    let mut process = ffmpeg::spawn(command.current_dir(&stream.dir), &log)?;
    let listens = async || TcpStream::connect(if is_fed { rtmp } else { tcp }).await.ok();
    poll(LISTEN_TIMEOUT, listens).await.with_context(|| format!("the server did not start; see {}", log.display()))?;
    let mut encoder = ffmpeg::command("-re -i");
    encoder.arg(file).args(["-c", "copy", "-f", "flv", &format!("rtmp://{rtmp}/live/clip")]);
    let _encoder = is_fed.then(|| ffmpeg::spawn(&mut encoder, &log)).transpose()?;
    let path = format!("/v1/streams/{}/source", stream.id);
    stream.accounts.admin.value(Method::PUT, &path, Some(&json!({ "url": url }))).await?;
    if stop.run_until_cancelled(process.wait()).await.is_some() {
        bail!("the server exited; see {}", log.display());
    }
    std::fs::write(stream.dir.join("source.json"), stream.get("/source").await?.to_string())?;
    stream.accounts.admin.value(Method::DELETE, &path, None).await?;
    Ok(())
}

fn mediamtx(stream: &Stream<'_>, rtmp: SocketAddr, listeners: &str) -> anyhow::Result<Command> {
    let settings = format!(
        "rtmpAddress: {rtmp}\nwebrtc: false\nrtspTransports: [tcp]\n{listeners}\nauthInternalUsers:\n\
         - {{user: any, permissions: [{{action: publish}}]}}\n- {{user: {USER}, pass: '{PASSWORD}', permissions: [{{action: read}}]}}\n\
         paths:\n  all_others:\n"
    );
    std::fs::write(stream.dir.join("mediamtx.yml"), settings)?;
    Ok(ffmpeg::program(trial::mediamtx(stream.lab.root)?, "mediamtx.yml"))
}

fn nginx(stream: &Stream<'_>, rtmp: SocketAddr, http: SocketAddr) -> anyhow::Result<Command> {
    let dir = stream.dir.display();
    let temporary =
        ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(|of| format!("{of}_temp_path {of};")).concat();
    let config = format!(
        "load_module /usr/lib/nginx/modules/ngx_rtmp_module.so;
        daemon off; master_process off; pid nginx.pid; error_log stderr; events {{}}
        rtmp {{ access_log off; server {{ listen {rtmp}; application live {{ live on; hls on; hls_fragment 1s; hls_path {dir}/hls; }} }} }}
        http {{ access_log off; {temporary} server {{ listen {http}; root {dir}/hls; }} }}"
    );
    std::fs::write(stream.dir.join("nginx.conf"), config)?;
    let mut command = ffmpeg::program("/usr/sbin/nginx", "-e stderr -c nginx.conf -p");
    command.arg(&stream.dir);
    Ok(command)
}

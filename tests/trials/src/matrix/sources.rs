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
use proto::{api::CreateStream, session::Protocol, stream::Visibility};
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
    MediaMtxUdp,
    MediaMtxRtsps,
    MediaMtxRtmps,
    MediaMtxHttps,
    /// It takes the clip from another stream of the cluster.
    MediaMtxBridge,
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
            .converted()
            .warns(&["unsupported_video_codec", "unsupported_audio_codec"]),
        case("source-rtsp-udp", "pulled from MediaMTX by RTSP over UDP", Server::MediaMtxUdp),
        case("source-rtsps", "pulled from MediaMTX by RTSPS, with a fingerprint", Server::MediaMtxRtsps),
        case("source-rtmps", "pulled from MediaMTX by RTMPS, with the login in the query", Server::MediaMtxRtmps),
        case("source-https", "pulled from MediaMTX by HLS over HTTPS", Server::MediaMtxHttps),
        case("source-bridge", "pulled from the documented RTSP bridge", Server::MediaMtxBridge),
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
    let rtmp = listeners[0].local_addr()?;
    let tcp = listeners[1].local_addr()?;
    drop(listeners);
    let certificate = camera::Certificate::new()?;
    std::fs::write(stream.dir.join("tls.pem"), certificate.to_pem()?)?;
    let mut input = format!("rtmp://{rtmp}/{}", if server == Server::MediaMtxRtmps { "clip" } else { "live/clip" });
    let mut upstream = None;
    let (mut command, url) = match server {
        Server::MediaMtxRtsp
        | Server::MediaMtxUdp
        | Server::MediaMtxRtsps
        | Server::MediaMtxRtmps
        | Server::MediaMtxSrt
        | Server::MediaMtxHls
        | Server::MediaMtxHttps => {
            let (settings, url) = mediamtx_settings(server, rtmp, tcp)?;
            (mediamtx(stream, &settings)?, url)
        }
        Server::MediaMtxBridge => {
            let body =
                CreateStream { title: "bridged".to_owned(), visibility: Visibility::Public, ..CreateStream::default() };
            let bridged = stream.accounts.owner.create_stream(&body).await?;
            upstream = Some(bridged.stream.id.clone());
            input = format!("rtmp://{}/live/{}", stream.lab.ingest.rtmp, bridged.stream_key);
            (
                mediamtx(stream, &bridge_settings(stream, tcp)?)?,
                format!("rtsp://recorder:{PASSWORD}@{tcp}/{}", bridged.stream.id),
            )
        }
        Server::NginxRtmp => (nginx(stream, rtmp, tcp)?, format!("rtmp://{rtmp}/live/clip")),
        Server::NginxHls => (nginx(stream, rtmp, tcp)?, format!("http://{tcp}/clip.m3u8")),
        Server::GstreamerCamera => {
            let mut command = ffmpeg::program("/usr/bin/python3", "");
            command.arg(stream.lab.root.join("tests/clients/camera.py")).arg(tcp.port().to_string());
            command.arg(file).args([USER, PASSWORD]);
            (command, format!("rtsp://{USER}:{PASSWORD}@{tcp}/camera"))
        }
    };
    let log = stream.dir.join("server.log");
    let is_fed = server != Server::GstreamerCamera;
    let mut process = ffmpeg::spawn(command.current_dir(&stream.dir), &log)?;
    let listens =
        async || TcpStream::connect(if is_fed && server != Server::MediaMtxBridge { rtmp } else { tcp }).await.ok();
    poll(LISTEN_TIMEOUT, listens).await.with_context(|| format!("the server did not start; see {}", log.display()))?;
    let mut encoder = ffmpeg::command("-re -i");
    encoder.arg(file).args(["-c", "copy", "-f", "flv", &input]);
    let _encoder = is_fed.then(|| ffmpeg::spawn(&mut encoder, &log)).transpose()?;
    // After a refusal, MediaMTX pauses for 5 s.
    if let Some(id) = &upstream {
        poll(LISTEN_TIMEOUT, async || stream.accounts.owner.stream(id).await.ok()?.live)
            .await
            .context("the bridged stream is not live")?;
    }
    let path = format!("/v1/streams/{}/source", stream.id);
    let fingerprint = url.contains("s://").then_some(certificate.fingerprint);
    stream.accounts.admin.value(Method::PUT, &path, Some(&json!({ "url": url, "fingerprint": fingerprint }))).await?;
    if stop.run_until_cancelled(process.wait()).await.is_some() {
        bail!("the server exited; see {}", log.display());
    }
    std::fs::write(stream.dir.join("source.json"), stream.get("/source").await?.to_string())?;
    stream.accounts.admin.value(Method::DELETE, &path, None).await?;
    Ok(())
}

/// A free UDP port that is even and has a free successor, as RTP needs.
fn udp_port() -> anyhow::Result<u16> {
    loop {
        let port = UdpSocket::bind("127.0.0.1:0")?.local_addr()?.port();
        if port % 2 == 0 && UdpSocket::bind(("127.0.0.1", port + 1)).is_ok() {
            return Ok(port);
        }
    }
}

/// Also returns the address to pull.
fn mediamtx_settings(server: Server, rtmp: SocketAddr, tcp: SocketAddr) -> anyhow::Result<(String, String)> {
    let udp = udp_port()?;
    let clip = format!("{USER}:{PASSWORD}@{tcp}/live/clip");
    let tls = |of, mode| format!("{of}Encryption: {mode}\n{of}ServerKey: tls.pem\n{of}ServerCert: tls.pem");
    let hls = format!("hlsAddress: {tcp}\nhlsAlwaysRemux: true");
    let (listener, url) = match server {
        Server::MediaMtxRtsp => (format!("rtspAddress: {tcp}\nrtspTransports: [tcp]"), format!("rtsp://{clip}")),
        Server::MediaMtxUdp => {
            let ports = format!("rtpAddress: 127.0.0.1:{udp}\nrtcpAddress: 127.0.0.1:{}", udp + 1);
            (format!("rtspAddress: {tcp}\nrtspTransports: [udp]\n{ports}"), format!("rtsp://{clip}"))
        }
        Server::MediaMtxRtsps => (
            format!("rtspsAddress: {tcp}\nrtspTransports: [tcp]\n{}", tls("rtsp", "strict")),
            format!("rtsps://{clip}"),
        ),
        Server::MediaMtxRtmps => (
            format!("rtmpsAddress: {tcp}\n{}", tls("rtmp", "optional")),
            format!("rtmps://{tcp}/clip?user={USER}&pass={PASSWORD}"),
        ),
        Server::MediaMtxSrt => (
            format!("srtAddress: 127.0.0.1:{udp}"),
            format!("srt://127.0.0.1:{udp}?streamid=read:live/clip:{USER}:{PASSWORD}"),
        ),
        Server::MediaMtxHls => (hls, format!("http://{clip}/index.m3u8")),
        Server::MediaMtxHttps => (format!("{hls}\n{}", tls("hls", "true")), format!("https://{clip}/index.m3u8")),
        Server::MediaMtxBridge | Server::NginxRtmp | Server::NginxHls | Server::GstreamerCamera => {
            bail!("{server:?} has other settings")
        }
    };
    let switches = ["rtsp", "hls", "srt", "webrtc"].map(|of| format!("{of}: {}\n", listener.starts_with(of))).concat();
    let settings = format!(
        "rtmpAddress: {rtmp}\n{switches}{listener}\nauthInternalUsers:\n\
         - {{user: any, permissions: [{{action: publish}}]}}\n- {{user: {USER}, pass: '{PASSWORD}', permissions: [{{action: read}}]}}\n\
         paths:\n  all_others:\n"
    );
    Ok((settings, url))
}

/// The configuration in the manual.
fn bridge_settings(stream: &Stream<'_>, rtsp: SocketAddr) -> anyhow::Result<String> {
    let page = std::fs::read_to_string(stream.lab.root.join("docs/players.md"))?;
    let settings = page.split("```").find_map(|block| block.strip_prefix("yaml")).context("the page has no YAML")?;
    Ok(settings
        .replace(":8554", &rtsp.to_string())
        .replace("HOST", &stream.lab.egress.rtmp.to_string())
        .replace("PASSWORD", PASSWORD))
}

fn mediamtx(stream: &Stream<'_>, settings: &str) -> anyhow::Result<Command> {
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

//! MediaMTX as a peer: RTMP or SRT in and LL-HLS or WHEP out, with its default segments and parts.

use crate::{
    certificate::Certificate,
    cluster::until,
    process::{Process, free_udp_address},
};
use anyhow::ensure;
use kit::testing::free_port;
use std::{
    fs::File,
    io::Write as _,
    net::{Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
};
use tokio::net::TcpStream;
use trials::{
    scenarios::{ON_SERVER, SERVER, SITE},
    trial::Scratch,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Host {
    Loopback,
    /// Beside an installation, behind its link.
    Server,
}

pub(crate) struct MediaMtx {
    pub(crate) process: Process,
    pub(crate) hls: SocketAddr,
    pub(crate) log: PathBuf,
    rtmp: SocketAddr,
    srt: SocketAddr,
    whep: SocketAddr,
    _dir: Scratch,
}

impl MediaMtx {
    /// Packages HLS whether or not anybody watches, as an edge does.
    pub(crate) async fn start(root: &Path) -> anyhow::Result<Self> {
        Self::with(root, "rtsp: false\nwebrtc: false\nhlsAlwaysRemux: true", "").await
    }

    /// The same beside an installation, with its own TLS and HTTP/2. See [`Self::tls_url`].
    pub(crate) async fn on_server(root: &Path, certificate: &Certificate) -> anyhow::Result<Self> {
        let settings = format!(
            "rtsp: false\nwebrtc: false\nhlsAlwaysRemux: true\nhlsEncryption: true\nhlsServerCert: {}\nhlsServerKey: {}",
            certificate.chain.display(),
            certificate.key.display()
        );
        Self::on(Host::Server, root, &settings, "").await
    }

    pub(crate) async fn for_whep(root: &Path) -> anyhow::Result<Self> {
        let udp = free_udp_address()?;
        let settings = format!(
            "rtsp: false\nwebrtcLocalUDPAddress: {udp}\nwebrtcIPsFromInterfaces: false\nwebrtcAdditionalHosts: [{}]",
            udp.ip()
        );
        Self::with(root, &settings, "").await
    }

    /// Serves what is published to it by RTSP over TCP.
    pub(crate) async fn as_camera(root: &Path, rtsp: SocketAddr) -> anyhow::Result<Self> {
        Self::with(root, &format!("webrtc: false\nrtspTransports: [tcp]\nrtspAddress: {rtsp}"), "").await
    }

    /// Every path pulls `url` for its first viewer.
    pub(crate) async fn on_demand(root: &Path, url: &str) -> anyhow::Result<Self> {
        let path = format!("{{source: '{url}', sourceOnDemand: true, rtspTransport: tcp}}");
        Self::with(root, "rtsp: false\nwebrtc: false", &path).await
    }

    /// Pulls each URL into a path, once it has noticed the change to its file.
    pub(crate) fn pull(&self, urls: &[String]) -> std::io::Result<()> {
        let path = |(index, url)| format!("  live/{index}: {{source: '{url}', rtspTransport: tcp}}\n");
        let paths: String = urls.iter().enumerate().map(path).collect();
        File::options().append(true).open(self.log.with_extension("yml"))?.write_all(paths.as_bytes())
    }

    /// By default, it packages HLS only for viewers. It records its publishers into `folder`, if one is given.
    pub(crate) async fn with_api(root: &Path, api: SocketAddr, folder: Option<&Path>) -> anyhow::Result<Self> {
        let path = folder.map(|folder| format!("{{record: true, recordPath: '{}/%path/%s-%f'}}", folder.display()));
        let settings = format!("rtsp: false\nwebrtc: false\napi: true\napiAddress: {api}");
        Self::with(root, &settings, &path.unwrap_or_default()).await
    }

    async fn with(root: &Path, settings: &str, path: &str) -> anyhow::Result<Self> {
        Self::on(Host::Loopback, root, settings, path).await
    }

    async fn on(host: Host, root: &Path, settings: &str, path: &str) -> anyhow::Result<Self> {
        let program = trials::trial::mediamtx(root)?;
        let ip = if host == Host::Server { SERVER } else { Ipv4Addr::LOCALHOST };
        let dir = Scratch::new("mediamtx");
        let [rtmp, hls, whep] = [free_port(), free_port(), free_port()].map(|port| SocketAddr::from((ip, port)));
        let srt = free_udp_address()?;
        let config = dir.path().join("mediamtx.yml");
        let log = dir.path().join("mediamtx.log");
        let settings = format!(
            "logLevel: error\nsrtAddress: {srt}\nrtmpAddress: {rtmp}\nhlsAddress: {hls}\n\
             webrtcAddress: {whep}\n{settings}\npaths:\n  all_others: {path}\n"
        );
        std::fs::write(&config, settings)?;
        let config = config.to_string_lossy();
        let process = match host {
            Host::Loopback => Process::start(&program, &[&config], &[], &log)?,
            Host::Server => {
                Process::start(Path::new("nsenter"), &[ON_SERVER, &program.to_string_lossy(), &config], &[], &log)?
            }
        };
        let listening = until("MediaMTX listens", async || Ok(TcpStream::connect(hls).await.is_ok())).await;
        ensure!(listening.is_ok(), "MediaMTX did not start: {}", std::fs::read_to_string(&log)?);
        Ok(Self { process, hls, log, rtmp, srt, whep, _dir: dir })
    }

    pub(crate) fn ingest_url(&self, stream: usize) -> String {
        format!("rtmp://{}/live/{stream}", self.rtmp)
    }

    pub(crate) fn srt_url(&self, stream: usize) -> String {
        format!("srt://{}?streamid=publish:live/{stream}", self.srt)
    }

    pub(crate) fn whep_url(&self, stream: usize) -> String {
        format!("http://{}/live/{stream}/whep", self.whep)
    }

    pub(crate) fn tls_url(&self, stream: usize) -> String {
        format!("https://{SITE}:{}{}", self.hls.port(), Self::playlist_path(stream))
    }

    pub(crate) fn playlist_path(stream: usize) -> String {
        format!("/live/{stream}/index.m3u8")
    }
}

//! MediaMTX as a peer: RTMP or SRT in and LL-HLS or WHEP out on loopback, with its default segments and parts.

use crate::{
    cluster::until,
    process::{Process, free_udp_address},
};
use anyhow::ensure;
use kit::testing::free_port;
use std::{
    net::{Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
};
use tokio::net::TcpStream;
use trials::trial::Scratch;

const VERSION: &str = "1.17.1";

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
        Self::with(root, "webrtc: false\nhlsAlwaysRemux: true").await
    }

    pub(crate) async fn for_whep(root: &Path) -> anyhow::Result<Self> {
        let udp = free_udp_address()?;
        let settings = format!(
            "webrtcLocalUDPAddress: {udp}\nwebrtcIPsFromInterfaces: false\nwebrtcAdditionalHosts: [{}]",
            udp.ip()
        );
        Self::with(root, &settings).await
    }

    async fn with(root: &Path, settings: &str) -> anyhow::Result<Self> {
        let prefix = root.join(format!(".keystone/mediamtx-{VERSION}"));
        let program = prefix.join("bin/mediamtx");
        ensure!(
            program.exists(),
            "MediaMTX is missing: run `micromamba create -y -p {} -c conda-forge mediamtx={VERSION}`",
            prefix.display()
        );
        let dir = Scratch::new("mediamtx");
        let [rtmp, hls, whep] =
            [free_port(), free_port(), free_port()].map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
        let srt = free_udp_address()?;
        let (config, log) = (dir.path().join("mediamtx.yml"), dir.path().join("mediamtx.log"));
        let settings = format!(
            "logLevel: error\nrtsp: false\nsrtAddress: {srt}\nrtmpAddress: {rtmp}\nhlsAddress: {hls}\n\
             webrtcAddress: {whep}\n{settings}\npaths:\n  all_others:\n"
        );
        std::fs::write(&config, settings)?;
        let process = Process::start(&program, &[&config.display().to_string()], &[], &log)?;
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

    pub(crate) fn playlist_path(stream: usize) -> String {
        format!("/live/{stream}/index.m3u8")
    }
}

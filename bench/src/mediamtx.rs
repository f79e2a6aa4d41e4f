//! MediaMTX as a peer: RTMP or SRT in and LL-HLS out on loopback, with its default segments and parts.

use crate::{
    cluster::until,
    process::{Process, Scratch, free_udp_address},
};
use anyhow::ensure;
use kit::testing::free_port;
use std::{
    net::{Ipv4Addr, SocketAddr},
    path::Path,
};
use tokio::net::TcpStream;

const VERSION: &str = "1.17.1";

pub(crate) struct MediaMtx {
    pub(crate) process: Process,
    pub(crate) hls: SocketAddr,
    rtmp: SocketAddr,
    srt: SocketAddr,
    _dir: Scratch,
}

impl MediaMtx {
    pub(crate) async fn start(root: &Path) -> anyhow::Result<Self> {
        let prefix = root.join(format!(".keystone/mediamtx-{VERSION}"));
        let program = prefix.join("bin/mediamtx");
        ensure!(
            program.exists(),
            "MediaMTX is missing: run `micromamba create -y -p {} -c conda-forge mediamtx={VERSION}`",
            prefix.display()
        );
        let dir = Scratch::new("mediamtx")?;
        let [rtmp, hls] = [free_port(), free_port()].map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, port)));
        let srt = free_udp_address()?;
        let (config, log) = (dir.path().join("mediamtx.yml"), dir.path().join("mediamtx.log"));
        let settings = format!(
            "logLevel: error\nrtsp: false\nwebrtc: false\nsrtAddress: {srt}\nrtmpAddress: {rtmp}\nhlsAddress: {hls}\n\
             hlsAlwaysRemux: true\npaths:\n  all_others:\n"
        );
        std::fs::write(&config, settings)?;
        let process = Process::start(&program, &[&config.display().to_string()], &[], &log)?;
        let listening = until("MediaMTX listens", async || Ok(TcpStream::connect(hls).await.is_ok())).await;
        ensure!(listening.is_ok(), "MediaMTX did not start: {}", std::fs::read_to_string(log)?);
        Ok(Self { process, hls, rtmp, srt, _dir: dir })
    }

    pub(crate) fn ingest_url(&self, stream: usize) -> String {
        format!("rtmp://{}/live/{stream}", self.rtmp)
    }

    pub(crate) fn srt_url(&self, stream: usize) -> String {
        format!("srt://{}?streamid=publish:live/{stream}", self.srt)
    }

    pub(crate) fn playlist_path(stream: usize) -> String {
        format!("/live/{stream}/index.m3u8")
    }
}

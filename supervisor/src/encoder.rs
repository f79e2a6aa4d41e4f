//! Where clients reach an edge, and the endless test encoder of the demo and of `hostile`.

use crate::cluster::Cluster;
use std::process::Stdio;
use tokio::process::{Child, Command};

/// Where clients come in.
#[derive(Debug, Clone)]
pub struct EdgeAddress {
    /// `http://127.0.0.1:8082`.
    pub http: String,
    /// `127.0.0.1:1935`.
    pub rtmp: String,
    /// `127.0.0.1:10080`.
    pub srt: String,
}

/// Where clients come in at edge `i`.
pub fn edge_address(cluster: &Cluster, i: u16) -> EdgeAddress {
    let plan = cluster.plan();
    let media = |port| std::net::SocketAddr::new(plan.options.host, port).to_string();
    EdgeAddress {
        http: format!("http://127.0.0.1:{}", plan.ports.edge_http(i)),
        rtmp: media(plan.ports.edge_rtmp(i)),
        srt: media(plan.ports.edge_srt(i)),
    }
}

/// The protocol of a test encoder.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Source {
    Rtmp,
    Srt,
    Whip,
}

impl Source {
    pub const fn title(self) -> &'static str {
        match self {
            Self::Rtmp => "RTMP, ffmpeg",
            Self::Srt => "SRT, ffmpeg",
            Self::Whip => "WHIP, keystone",
        }
    }
}

/// Program and arguments of a publisher; none for WHIP, which needs no other program.
pub fn publisher(source: Source, edge: &EdgeAddress, stream: &str, key: &str) -> Option<(&'static str, Vec<String>)> {
    const ENCODER: &str = "-hide_banner -loglevel error -nostdin -re -f lavfi -i testsrc2=size=640x360:rate=30 -re -f lavfi -i \
         sine=frequency=440:sample_rate=48000 -c:v libx264 -preset ultrafast -tune zerolatency -pix_fmt yuv420p \
         -profile:v baseline -bf 0 -g 30 -c:a aac -ac 2";
    let output = match source {
        Source::Rtmp => format!("-f flv rtmp://{}/live/{stream}?token={key}", edge.rtmp),
        Source::Srt => format!(
            "-f mpegts srt://{}?mode=caller&latency=120000&streamid=#!::r=live/{stream},m=publish,token={key}",
            edge.srt
        ),
        Source::Whip => return None,
    };
    Some(("ffmpeg", ENCODER.split_whitespace().chain(output.split(' ')).map(str::to_owned).collect()))
}

/// Starts a publisher, which is killed when it is dropped.
pub fn start(program: &str, args: &[String]) -> std::io::Result<Child> {
    Command::new(program)
        .args(args)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .kill_on_drop(true)
        .spawn()
}

//! Conversion and adaptive bitrate, as Chromium plays them. `bench/README.md` describes each method.

mod adapt;
mod cpu;
mod kill;
mod latency;

use crate::{
    cluster::{first_edge, pid, public_stream, root, until, until_live, with_settings},
    process::children,
    report::Report,
    wire::{Conn, get},
};
use anyhow::{Context as _, bail};
use proto::StreamId;
use serde_json::json;
use supervisor::{api::Api, cluster::Cluster, ports::Shape};
use tokio::process::Child;
use trials::matrix::{Programme, edge_address};

/// 2 Mbit/s with the audio, and a keyframe every 2 s. The noise makes the encoder use that rate.
const NOISY_VIDEO: &str = "-s 640x360 -vf scale=640:360:flags=neighbor,noise=c0s=12:c0f=t -c:v libx264 -preset ultrafast \
                           -g 60 -sc_threshold 0 -b:v 1870k -maxrate 1870k -bufsize 1870k";
const SOURCE_HEIGHT: u32 = 360;
const LADDER: [&str; 2] = ["240p", "144p"];
const FAST_KBPS: u32 = 5_000;
const SLOW_KBPS: u32 = 600;
const SYNC_MAX_MS: f64 = 50.0;

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Part {
    /// x264's defaults beside Baseline, by WHEP.
    Latency,
    /// Viewers on links that slow down, recover, stay the same or lose packets.
    Adapt,
    /// A ladder beside FFmpeg alone, and adapting viewers beside others.
    Cpu,
    /// FFmpeg and the media node are killed.
    Kill,
}

/// `minutes` is the length of [`Part::Adapt`].
pub async fn run(part: Part, minutes: u32) -> anyhow::Result<Report> {
    match part {
        Part::Latency => Box::pin(latency::run()).await,
        Part::Adapt => Box::pin(adapt::run(minutes)).await,
        Part::Cpu => Box::pin(cpu::run()).await,
        Part::Kill => Box::pin(kill::run()).await,
    }
}

/// A cluster with one edge, whose budget does not depend on the machine.
async fn with_edge<T>(
    nodes: u16,
    measure: impl AsyncFnOnce(&mut Cluster, &Api) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    with_settings(Shape { controls: 1, edges: 1, nodes }, &[("EDGE_TRANSCODE_CORES", "1")], measure).await
}

async fn noisy_programme() -> anyhow::Result<Programme> {
    Programme::start(&root()?, NOISY_VIDEO).await
}

/// A public stream, published by RTMP.
struct Broadcast {
    id: StreamId,
    whep: String,
    _encoder: Child,
}

impl Broadcast {
    async fn start(cluster: &Cluster, api: &Api, programme: &Programme) -> anyhow::Result<Self> {
        let created = public_stream(api).await?;
        let encoder =
            programme.publish(&format!("rtmp://{}/live/{}", edge_address(cluster, 0).rtmp, created.stream_key))?;
        let id = created.stream.id;
        until_live(api, &id).await?;
        Ok(Self { whep: format!("http://{}/rtc/v1/whep/{id}", first_edge(cluster)), id, _encoder: encoder })
    }

    /// Returns when HLS lists every rendition.
    async fn add_ladder(&self, cluster: &Cluster, api: &Api) -> anyhow::Result<()> {
        api.value("PATCH".parse()?, &format!("/v1/streams/{}", self.id), Some(&json!({ "ladder": LADDER }))).await?;
        until("the playlist lists the ladder", async || {
            let mut connection = Conn::new(first_edge(cluster));
            let answer = connection.request(&get(&self.playlist())).await?;
            Ok(String::from_utf8_lossy(answer.body).matches("#EXT-X-STREAM-INF").count() > LADDER.len())
        })
        .await
    }

    fn playlist(&self) -> String {
        format!("/live/{}.m3u8", self.id)
    }
}

/// The process ID and arguments of the edge's only FFmpeg that makes renditions.
fn transcoder(cluster: &mut Cluster) -> anyhow::Result<(u32, Vec<String>)> {
    let with_arguments = |child| {
        let line = std::fs::read_to_string(format!("/proc/{child}/cmdline")).ok()?;
        line.contains("[out0]").then(|| (child, line.split_terminator('\0').skip(1).map(str::to_owned).collect()))
    };
    let mut jobs: Vec<_> = children(pid(cluster, "edge-0")?).into_iter().filter_map(with_arguments).collect();
    if jobs.len() > 1 {
        bail!("the edge runs {} transcoders instead of one", jobs.len());
    }
    jobs.pop().context("the edge runs no transcoder")
}

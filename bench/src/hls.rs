//! LL-HLS beside MediaMTX and nginx. `bench/README.md` describes each method.

mod cdn;
mod front;
mod latency;
mod requests;

use crate::{
    browser::with_browser,
    cluster::{first_edge, pid, public_stream, root, until_live},
    report::Report,
};
use anyhow::ensure;
use proto::api::NewStream;
use std::time::{Duration, Instant};
use supervisor::{api::Api, cluster::Cluster};
use tokio::process::Child;
use trials::{
    hls::Follower,
    matrix::{PlayerSettings, Presented, Programme, Screen, edge_address},
};

/// 2 Mbit/s with the audio, and a keyframe every 2 s. The noise makes the encoder use that rate.
pub(crate) const VIDEO: &str = "-vf scale=320:180:flags=neighbor,noise=c0s=12:c0f=t -c:v libx264 -preset ultrafast -g 60 \
                     -b:v 1870k -maxrate 1870k -bufsize 1870k";
pub(crate) const PLAYERS: [(&str, PlayerSettings); 2] =
    [("watch page's settings", PlayerSettings::WatchPage), ("hls.js defaults", PlayerSettings::Defaults)];
/// How long a stream has run when its viewers join.
const WARM_UP: Duration = Duration::from_secs(8);
const FRAME_TIMEOUT: Duration = Duration::from_secs(30);
const REFRESH_INTERVAL: Duration = Duration::from_millis(300);

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Part {
    /// Encoder to screen, and the first frame, beside MediaMTX.
    Latency,
    /// Requests per CPU second, beside nginx.
    Requests,
    /// CPU per part with TLS, through the shipped nginx configuration and through Caddy; and the edges that a stream reaches.
    Front,
    /// Requests that reach the edge from 1,000 viewers behind nginx.
    Cdn,
}

pub async fn run(part: Part) -> anyhow::Result<Report> {
    match part {
        Part::Latency => Box::pin(latency::run()).await,
        Part::Requests => Box::pin(requests::run()).await,
        Part::Front => Box::pin(front::run()).await,
        Part::Cdn => Box::pin(cdn::run()).await,
    }
}

/// Waits until `find` finds a frame among those presented.
async fn until_frame(
    screen: &mut Screen<'_>,
    find: impl Fn(&[Presented]) -> Option<&Presented>,
) -> anyhow::Result<Presented> {
    let deadline = Instant::now() + FRAME_TIMEOUT;
    loop {
        tokio::time::sleep(REFRESH_INTERVAL).await;
        screen.refresh().await?;
        if let Some(frame) = find(&screen.frames) {
            return Ok(*frame);
        }
        ensure!(Instant::now() < deadline, "no video within {FRAME_TIMEOUT:?}; hls.js reports {:?}", screen.errors);
    }
}

/// A public stream, published and therefore packaged at the first edge.
struct Broadcast {
    created: NewStream,
    _encoder: Child,
}

impl Broadcast {
    async fn start(cluster: &Cluster, api: &Api, programme: &Programme) -> anyhow::Result<Self> {
        let created = public_stream(api).await?;
        let encoder =
            programme.publish(&format!("rtmp://{}/live/{}", edge_address(cluster, 0).rtmp, created.stream_key))?;
        until_live(api, &created.stream.id).await?;
        Ok(Self { created, _encoder: encoder })
    }

    fn playlist(&self) -> String {
        format!("{}.m3u8", self.created.stream.id)
    }

    /// At Caddy, which sends each request to the next edge.
    fn url(&self, cluster: &Cluster) -> String {
        format!("{}/live/{}", cluster.origin(), self.playlist())
    }

    async fn follow(&self, cluster: &Cluster) -> anyhow::Result<Follower> {
        let edges = (0..cluster.plan().options.shape.edges).map(|edge| edge_address(cluster, edge).http);
        Follower::open(edges.collect(), &self.playlist()).await
    }
}

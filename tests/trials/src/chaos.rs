//! `keystone-trials chaos`: injects faults into a cluster under load, and reports their impact. A failed check fails the run.
//!
//! Clients are real WebRTC sessions through Caddy and the edges, with five small keyframes a second. One that loses media reconnects, as a player
//! or an encoder would. Probes open new sessions continuously, to measure how long each fault blocks admission.
//! A few FFmpeg processes also publish and play by RTMP and SRT.

mod audience;
mod client;
mod feeds;
mod observer;
mod page;
mod row;
mod scenario;
mod tally;

pub use row::{HEAD, Kind, Limits, Row, seconds};
pub use tally::{
    At, Attempt, ClientId, Duplicates, Event, EventKind, FeedLosses, Losses, longest_admission_gap, losses, percentile,
};

use crate::{
    cli,
    expected::Results,
    media::Clip,
    trial::{self, Place},
};
use audience::{Audience, StreamWithKey};
use client::{Edges, Shared};
use feeds::Feeds;
use observer::Observer;
use scenario::Runner;
use std::{process::ExitCode, sync::Arc, time::Duration};
use supervisor::{cluster::Cluster, config::Config, plan::Options, ports::Shape, say};
use tokio::time::Instant;

/// Streams that probes publish, one after the other.
const SPARE: u16 = 8;
/// Creating more at once would hit the rate limit on writes (60, then 5 a second).
const STREAMS_PER_USER: usize = 40;
const FRAME_INTERVAL: Duration = Duration::from_millis(200);
/// Timeout for all clients to receive their first media.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(60);

/// The results of a run.
#[derive(Debug)]
pub struct Outcome {
    pub rows: Vec<Row>,
    /// `SRS 5.0.216` or `the built-in node`.
    pub media: String,
    /// Clients that had media before the first fault.
    pub connected: usize,
    /// The duration of the run, including the cluster's startup.
    pub took: Duration,
}

impl Outcome {
    fn results(&self) -> Results {
        let mut results = Results::default();
        self.rows.iter().for_each(|row| results.add(row.kind.title(), &row.violations(), &[]));
        results
    }
}

/// Runs the command.
pub async fn command(args: cli::Chaos, config: Config) -> anyhow::Result<ExitCode> {
    trial::command("chaos", (args.data.clone(), args.write.as_deref()), config, async |place| {
        let outcome = Box::pin(run(&args, place)).await?;
        page::sum(&outcome).iter().for_each(|line| say::out(line));
        Ok((page::markdown(&args, &outcome, &hardware()), outcome.results()))
    })
    .await
}

/// The CPU and memory of this machine, as far as the operating system reports them.
fn hardware() -> String {
    let field = |file: &str, name: &str| {
        let text = std::fs::read_to_string(file).ok()?;
        Some(text.lines().find(|line| line.starts_with(name))?.split_once(':')?.1.trim().to_owned())
    };
    let memory_kib =
        field("/proc/meminfo", "MemTotal").and_then(|text| text.trim_end_matches(" kB").parse::<u64>().ok());
    let parts = [
        Some(field("/proc/cpuinfo", "model name").unwrap_or_else(|| std::env::consts::ARCH.to_owned())),
        std::thread::available_parallelism().ok().map(|cores| format!("{cores} cores")),
        memory_kib.map(|kib| format!("{} GiB", kib.div_ceil(1 << 20))),
    ];
    parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

/// Starts the cluster and the clients, injects every fault, and stops them.
pub async fn run(args: &cli::Chaos, place: &Place) -> anyhow::Result<Outcome> {
    let began = Instant::now();
    let shape = Shape { controls: args.control, edges: args.edge, nodes: args.nodes };
    let mut place = place.clone();
    // As in every shipped deployment, unless the environment sets it.
    place.config.passed_on.insert(0, ("SRS_LOG_LEVEL".into(), "error".into()));
    let options = Options { shape, media: args.media, ..place.options() };
    let played = place.with_cluster(options, async |cluster| {
        say::note(&format!("chaos: the cluster is up after {}, at {}", seconds(began.elapsed()), cluster.origin()));
        play(args, cluster).await
    });
    let ((rows, connected), media) = played.await?;
    Ok(Outcome { rows, media, connected, took: began.elapsed() })
}

async fn play(args: &cli::Chaos, cluster: &mut Cluster) -> anyhow::Result<(Vec<Row>, usize)> {
    let shared = Shared {
        origin: cluster.origin(),
        local_ip: cluster.plan().options.host,
        still: Clip::still(FRAME_INTERVAL).await?,
        began: Instant::now(),
        edges: Edges::default(),
        events: Arc::default(),
    };
    let mut streams = streams(cluster, usize::from(args.publishers + SPARE)).await?;
    let spare = streams.split_off(usize::from(args.publishers));
    let feeds = Feeds::start(cluster).await?;
    let audience = Audience::start(shared, &streams, usize::from(args.viewers)).await;
    let connected = audience.settled(CONNECT_TIMEOUT).await;
    let clock = audience.shared.began.elapsed();
    say::note(&format!("chaos: {connected} of {} clients have media after {}", audience.size(), seconds(clock)));
    feeds.settled(CONNECT_TIMEOUT).await;
    let observer = Observer::open(cluster).await?;
    let mut runner = Runner { cluster, observer, audience: &audience, feeds, spare, redis_outage: args.redis_outage };
    let mut rows = Vec::new();
    let kinds = trial::chosen(&args.only);
    for kind in std::iter::repeat_n(kinds, usize::from(args.runs)).flatten() {
        let row = runner.play(*kind).await;
        page::lines(&row).iter().for_each(|line| say::out(line));
        rows.push(row);
    }
    Ok((rows, connected))
}

async fn streams(cluster: &Cluster, count: usize) -> anyhow::Result<Vec<StreamWithKey>> {
    let mut made = Vec::with_capacity(count);
    let mut user = trial::account(cluster).await?;
    for at in 1..=count {
        let new = trial::stream(&user, &format!("Chaos {at}")).await?;
        made.push(StreamWithKey { stream: new.stream.id, key: new.stream_key });
        if at % STREAMS_PER_USER == 0 {
            user = trial::account(cluster).await?;
        }
    }
    Ok(made)
}

//! `keystone-trials hostile`: measures how floods and malformed input at an edge affect its viewers.
//!
//! Two streams pass through the edge: WHIP to WHEP, and RTMP to HTTP-FLV. A baseline is measured first, and then each attack.
//! A freeze, packet loss or memory growth fails the run. All traffic stays on loopback.

mod attack;
mod bytes;
mod page;
mod playlists;
pub mod row;
mod viewer;
mod watch;

pub use attack::{Attack, Done, Target};
pub use row::{Flow, Memory, Row};

use crate::{
    cli,
    expected::Results,
    media::{self, PlayOptions, PublishOptions, SessionHandle},
    trial,
};
use anyhow::{Context as _, ensure};
use std::{
    net::{Ipv4Addr, SocketAddr},
    process::ExitCode,
    sync::Arc,
    time::Duration,
};
use supervisor::{cluster::Cluster, config::Config, encoder, plan::Options, ports::Shape, say};
use tokio::{process::Child, time::Instant};
use tokio_util::sync::CancellationToken;
use watch::Watch;

/// The timeout for a viewer to connect after the publishers start.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(25);
/// The interval between a viewer's attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(300);
/// The interval between samples of the edge's memory.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(200);
/// A pause after each attack, so that it does not affect the next measurement.
const REST: Duration = Duration::from_secs(2);
/// File descriptors for 5,000 connections, here and in the edge, which inherits the limit.
const FILES: u64 = 16_384;

/// The results of a run.
#[derive(Debug)]
pub struct Outcome {
    /// The baseline, and then a row per attack.
    pub rows: Vec<Row>,
    /// `SRS 5.0.216` or `the built-in node`.
    pub media: String,
    /// The duration of each measurement.
    pub lasts: Duration,
}

/// Runs the command.
pub async fn command(args: cli::Hostile, config: Config) -> anyhow::Result<ExitCode> {
    raise_files()?;
    trial::command("hostile", (args.data.clone(), args.write.as_deref()), config, async |place| {
        let shape = Shape { controls: 1, edges: 1, nodes: 1 };
        let options = Options { shape, media: args.media, rate_limits: true, ..place.options() };
        let played = Box::pin(place.with_cluster(options, async |cluster| Box::pin(play(&args, cluster)).await));
        let (rows, media) = played.await?;
        let mut results = Results::default();
        for row in &rows {
            results.add(&row.title, &row.violations(), &[]);
        }
        Ok((page::markdown(&Outcome { rows, media, lasts: args.lasts }), results))
    })
    .await
}

/// Lets this process and its children open as many files as the system allows, [`FILES`] at most.
pub fn raise_files() -> anyhow::Result<()> {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    let limit = getrlimit(Resource::Nofile);
    let most = limit.maximum.unwrap_or(u64::MAX);
    let wanted = Rlimit { current: Some(limit.current.unwrap_or(0).max(FILES.min(most))), maximum: limit.maximum };
    ensure!(most >= FILES, "this process may open {most} files, but 5,000 connections need {FILES}: raise `ulimit -n`");
    Ok(setrlimit(Resource::Nofile, wanted)?)
}

async fn play(args: &cli::Hostile, cluster: &mut Cluster) -> anyhow::Result<Vec<Row>> {
    let streams = Box::pin(Streams::open(cluster)).await?;
    let mut rows = Vec::new();
    for attack in std::iter::once(None).chain(trial::chosen(&args.only).iter().copied().map(Some)) {
        let row = streams.measure(attack, args.lasts).await;
        page::lines(&row).iter().for_each(|line| say::out(line));
        rows.push(row);
        tokio::time::sleep(REST).await;
    }
    // The cluster ends right after.
    drop(streams.publisher.stop().await);
    Ok(rows)
}

/// The streams that are measured during the attacks.
struct Streams {
    target: Target,
    edge: u32,
    publisher: SessionHandle,
    _encoder: Child,
    webrtc: Watch,
    flv: Watch,
}

impl Streams {
    async fn open(cluster: &mut Cluster) -> anyhow::Result<Self> {
        let edge = cluster.children().running().into_iter().find(|(name, _)| *name == "edge-0").map(|(_, pid)| pid);
        let edge = edge.context("edge-0 is not running")?;
        let ports = cluster.plan().ports;
        let at = |port| SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        let owner = trial::account(cluster).await?;
        let web = trial::stream(&owner, "WebRTC").await?;
        let rtmp = trial::stream(&owner, "RTMP").await?;
        let own = trial::stream(&owner, "Own").await?;
        let at_edge = crate::matrix::edge_address(cluster, 0);
        let local_ip = Some(cluster.plan().options.host);
        let publisher = media::publish(PublishOptions {
            url: format!("{}/rtc/v1/whip/{}", at_edge.http, web.stream.id),
            token: Some(web.stream_key),
            local_ip,
            ..Default::default()
        });
        let publisher = publisher.await.context("publishing by WHIP")?;
        let live = rtmp.stream.id.to_string();
        let (program, args) = encoder::publisher(encoder::Source::Rtmp, &at_edge, &live, &rtmp.stream_key)
            .expect("RTMP is published by a program");
        let encoder = encoder::start(program, &args).context(program)?;
        let url = format!("{}/rtc/v1/whep/{}", at_edge.http, web.stream.id);
        let viewer = PlayOptions { url, local_ip, ..Default::default() };
        let viewer = until(async || Ok(media::play(viewer.clone()).await?)).await.context("watching by WHEP")?;
        let http = reqwest::Client::builder().no_proxy().build()?;
        let url = format!("{}/live/{live}.flv", at_edge.http);
        let response = until(async || Ok(http.get(&url).send().await?.error_for_status()?));
        let response = response.await.context("watching by HTTP-FLV")?;
        let target = Target {
            rtc: at(ports.edge_rtc(0)),
            srt: at(ports.edge_srt(0)),
            rtmp: at(ports.edge_rtmp(0)),
            http: at(ports.edge_http(0)),
            stream: web.stream.id.to_string(),
            viewer: viewer.ice_username().to_owned(),
            live,
            own: format!("{}?token={}", own.stream.id, own.stream_key),
        };
        let webrtc = Watch::webrtc(viewer);
        let flv = Watch::flv(response);
        Ok(Self { target, edge, publisher, _encoder: encoder, webrtc, flv })
    }

    /// Measures the streams during `attack`, or the baseline for `None`.
    async fn measure(&self, attack: Option<Attack>, lasts: Duration) -> Row {
        let stop = CancellationToken::new();
        let done = Arc::new(Done::default());
        drop((self.webrtc.take(), self.flv.take()));
        let before = self.memory();
        let stall = trial::stall();
        let began = Instant::now();
        let task = attack.map(|attack| tokio::spawn(attack.run(self.target.clone(), Arc::clone(&done), stop.clone())));
        let mut peak = before;
        while began.elapsed() < lasts {
            tokio::time::sleep(SAMPLE_INTERVAL).await;
            peak = peak.max(self.memory());
        }
        let text = attack.map_or_else(|| "–".to_owned(), |_| done.text(began.elapsed()));
        let webrtc = self.webrtc.take();
        let flv = self.flv.take();
        let stall = *stall.read();
        stop.cancel();
        if let Some(task) = task {
            // An attack reports its own errors, so the task's result is not needed.
            drop(task.await);
        }
        tokio::time::sleep(REST).await;
        let title = attack.map_or("none", Attack::title).to_owned();
        let idle = attack.is_some() && !done.any();
        let fault = done.fault.get().cloned();
        Row {
            title,
            done: text,
            idle,
            fault,
            webrtc,
            flv,
            memory: Memory { before, peak, after: self.memory() },
            stall,
        }
    }

    /// Resident memory of the edge, bytes; 0 when it is gone.
    fn memory(&self) -> u64 {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.edge)).unwrap_or_default();
        let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
        let kib = line.and_then(|line| line.split_whitespace().next()?.parse::<u64>().ok());
        kib.unwrap_or(0) * 1_024
    }
}

/// Retries, because a stream becomes playable only shortly after its first packets.
async fn until<T>(mut attempt: impl AsyncFnMut() -> anyhow::Result<T>) -> anyhow::Result<T> {
    let end = Instant::now() + CONNECT_TIMEOUT;
    loop {
        match tokio::time::timeout_at(end, attempt()).await.context("no response")? {
            Err(_) if Instant::now() < end => tokio::time::sleep(RETRY_INTERVAL).await,
            done => return done,
        }
    }
}

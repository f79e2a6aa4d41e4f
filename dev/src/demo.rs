//! `keystone-dev demo`: a cluster, publishers and viewers, and a line a second about what comes out.
//!
//! A test picture goes in by WHIP and out by WHEP; where ffmpeg can, one more stream goes in by RTMP and one by SRT through the edges, each
//! with a viewer of its own.
//! Everything goes the way a customer's would: an account, streams and tokens from the API, media through Caddy and an edge.

mod encoder;
mod stage;

use crate::{
    cli::Demo,
    demo_line::{Line, head},
};
use stage::{Period, Show, Stage};
use std::{process::ExitCode, time::Duration};
use supervisor::{
    cluster::Cluster,
    config::Config,
    paths::repository,
    plan::{ClusterError, Scope},
    report, restart, say,
    up::{cancel_on_signal, finish},
};
use tokio::time::{Instant, MissedTickBehavior, interval};
use tokio_util::sync::CancellationToken;

/// The interval between status lines.
const LINE_EVERY: Duration = Duration::from_secs(1);
/// Where a status line cannot overwrite the previous one, only one in this many is printed.
const LINES_APART: u64 = 10;
/// Long enough to watch the others take over from a process that was killed.
const RESTART_DELAY: Duration = Duration::from_secs(10);

/// Runs the command. Exit code 0 only if video and audio frames came out at the far end.
pub async fn run(args: Demo, config: Config) -> anyhow::Result<ExitCode> {
    let root = repository(&std::env::current_dir()?);
    let cancel = cancel_on_signal()?;
    let mut cluster = match Cluster::start(args.cluster.options(&root, &config, Scope::All), &config, &cancel).await {
        Ok(cluster) => cluster,
        Err(ClusterError::Cancelled) => return Ok(ExitCode::FAILURE),
        Err(error) => return Err(error.into()),
    };
    if !args.json {
        report::notices(cluster.plan(), &config).iter().for_each(|line| say::out(line));
    }
    let result = show(&args, &mut cluster, &cancel).await;
    finish(cluster).await;
    result
}

async fn show(args: &Demo, cluster: &mut Cluster, cancel: &CancellationToken) -> anyhow::Result<ExitCode> {
    if !args.json {
        let administrator = cluster.admin().password_link().await?;
        introduction(cluster, &administrator).iter().for_each(|line| say::out(line));
    }
    let mut stage = tokio::select! {
        stage = Stage::open(cluster) => stage?,
        () = cancel.cancelled() => return Ok(ExitCode::FAILURE),
    };
    let end = args.lasts.map(|lasts| Instant::now() + lasts);
    tokio::select! {
        biased;
        () = cancel.cancelled() => {}
        () = until(end) => {}
        () = restart::keep_running(cluster.children(), RESTART_DELAY) => {}
        () = lines(args.json, &mut stage) => {}
    }
    if !args.json {
        say::status("");
        say::out(&head());
    }
    let mut missing = Vec::new();
    // The main stream's total is the last line.
    for show in stage.shows.iter().rev() {
        let total = show.line(Period::Total).await;
        print(args.json, &stage, show, &total);
        missing.extend(show.missing(&total));
    }
    stage.close().await;
    missing.iter().for_each(|what| say::note(&format!("keystone: the viewer received no {what}")));
    Ok(if missing.is_empty() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// Where to go, and what to try there.
fn introduction(cluster: &mut Cluster, administrator: &str) -> Vec<String> {
    let origin = cluster.origin();
    let node = cluster.children().running().into_iter().find(|(name, _)| name.starts_with("node-"));
    let mut lines = vec![
        format!("Keystone is running: {origin}"),
        String::new(),
        format!("  Administrator: {administrator}"),
        String::new(),
        "  Try this:".to_owned(),
        "  1. Open the address and watch a test stream.".to_owned(),
        "  2. Sign in, create a stream, and go live from your camera or with OBS.".to_owned(),
    ];
    lines.extend(node.map(|(name, pid)| format!("  3. Kill the media node {name} and keep watching: kill -9 {pid}")));
    lines.extend([String::new(), "  Ctrl-C stops everything.".to_owned(), String::new()]);
    lines
}

/// The streams of the demo in one line.
fn summary(lines: &[Line]) -> String {
    let playing = lines.iter().filter(|line| line.kbps > 0).count();
    let (frames, kbps) =
        lines.iter().fold((0, 0), |(frames, kbps), line| (frames + line.frames_video, kbps + line.kbps));
    let time = lines.iter().map(|line| line.t).max().unwrap_or_default();
    format!("{playing} of {} test streams play: {frames} frames in {time} s, {kbps} kbit/s", lines.len())
}

/// Each second, prints a JSON line per stream or one summary, and reopens ended sessions. Never returns.
///
/// The summary overwrites the previous one. Where that is not possible, it is printed every 10 s.
async fn lines(json: bool, stage: &mut Stage) {
    let mut ticks = interval(LINE_EVERY);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks.tick().await;
    let mut count = 0_u64;
    loop {
        ticks.tick().await;
        let mut all = Vec::with_capacity(stage.shows.len());
        for show in &stage.shows {
            all.push(show.line(Period::SinceLastLine).await);
        }
        if json {
            all.iter().for_each(|line| say::out(&line.json()));
        } else {
            let summary = summary(&all);
            if !say::status(&summary) && count.is_multiple_of(LINES_APART) {
                say::out(&summary);
            }
        }
        count += 1;
        stage.keep_going().await;
    }
}

async fn until(end: Option<Instant>) {
    match end {
        Some(end) => tokio::time::sleep_until(end).await,
        None => std::future::pending().await,
    }
}

fn print(json: bool, stage: &Stage, show: &Show, line: &Line) {
    if json {
        say::out(&line.json());
    } else {
        say::out(&line.row(stage.edge_name(show)));
    }
}

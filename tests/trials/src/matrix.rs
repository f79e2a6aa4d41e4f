//! `keystone-trials matrix`: publishes what encoders really send, plays it on every output, and judges it as a viewer would.
//!
//! `cases` lists the inputs, `round` plays one case, and `judge` decides from the `signal` in what was decoded.

mod browser;
mod case;
mod cases;
mod cell;
mod checks;
pub mod clients;
mod clip;
mod documented;
mod dropout;
pub(crate) mod ffmpeg;
mod flv;
mod judge;
mod lab;
mod low_latency;
mod page;
pub mod players;
mod programme;
mod publish;
mod round;
mod screen;
mod signal;
mod viewers;

pub use browser::Browser;
pub use clients::Source;
pub use programme::Programme;
pub use screen::{PlayerSettings, Presented, Screen};

use crate::{
    cli,
    trial::{self, Place},
};
use anyhow::{Context as _, ensure};
use case::{Case, Publisher, Setting};
use cell::Row;
use clients::EdgeAddress;
use futures_util::{StreamExt as _, TryStreamExt as _, future::try_join_all, stream};
use lab::Lab;
use local::{
    cluster::Cluster,
    config::{Config, Media},
    plan::{ClusterError, Options},
    ports::Shape,
    say,
};
use page::Outcome;
use std::{process::ExitCode, time::Duration};
use tokio::{
    sync::{Mutex, Semaphore},
    time::{Instant, sleep, timeout},
};

const CASE_TIMEOUT: Duration = Duration::from_secs(5 * 60);
/// Starting a case's clients takes a burst of CPU, so cases start at least this far apart.
const START_INTERVAL: Duration = Duration::from_secs(3);
/// Expensive cases are neighbours in the list, so it is played in steps of this size.
const STRIDE: usize = 13;

/// Runs the command. The exit code is 1 if a cell failed.
pub async fn command(args: cli::Matrix, config: Config) -> anyhow::Result<ExitCode> {
    local::tools::media(&config, Media::Srs)?;
    trial::command("matrix", (args.data.clone(), args.write.as_deref()), config, async |place| {
        let outcome = Box::pin(run(&args, place)).await?;
        say::out(&format!("{}\n{}", outcome.remarks(), outcome.summary()));
        Ok((outcome.markdown(), outcome.count(false)))
    })
    .await
}

async fn run(args: &cli::Matrix, place: &Place) -> anyhow::Result<Outcome> {
    let began = Instant::now();
    let mut outcome = Outcome { cores: std::thread::available_parallelism()?.get(), ..Outcome::default() };
    let cases = place.cancel.run_until_cancelled(prepare(&args.only, place, &mut outcome)).await;
    let cases = cases.ok_or(ClusterError::Cancelled)??;
    std::fs::create_dir_all(&place.data)?;
    let browser = Browser::start(&place.root, &place.data.join("browser.log"), args.jobs * 2 + 1).await?;
    let on = |settings: &[Setting]| cases.iter().filter(|case| settings.contains(&case.setting)).collect::<Vec<_>>();
    let clusters = [("plain", on(&[Setting::Shared, Setting::Alone])), ("relayed", on(&[Setting::Relayed]))];
    for (folder, cases) in clusters.into_iter().filter(|(_, cases)| !cases.is_empty()) {
        let options = Options {
            shape: Shape { controls: 2, edges: 2, nodes: 3 },
            media: Some(Media::Srs),
            data: place.data.join(folder),
            srt_passphrase: (cases[0].setting == Setting::Relayed).then(|| lab::SRT_PASSPHRASE.to_owned()),
            ..place.options()
        };
        let played = place.with_cluster(options, async |cluster| {
            say::note(&format!("matrix: the {folder} cluster is up after {} s", began.elapsed().as_secs()));
            let lab = Lab::new(cluster, &browser, &place.root)?;
            let mut rows = play(&lab, &cases, args.jobs).await?;
            outcome.overloaded |= repeat_timing_failures(&lab, &mut rows, args.jobs).await?;
            Ok(rows)
        });
        let (rows, media) = Box::pin(played).await?;
        outcome.rows.extend(rows);
        outcome.media = media;
    }
    browser.stop().await?;
    outcome.rows.sort_by_key(|row| cases.iter().position(|case| case.name == row.case.name));
    outcome.overloaded |= outcome.rows.first().is_some_and(Row::failed);
    Ok(Outcome { took: began.elapsed(), ..outcome })
}

/// Selects the cases, the control first, and encodes their clips before anything has to run in real time.
async fn prepare(only: &[String], place: &Place, outcome: &mut Outcome) -> anyhow::Result<Vec<Case>> {
    let mut cases = cases::select(cases::all(&documented::find(&place.root)?), only)?;
    cases.insert(0, cases::control());
    for (path, remedy) in
        [("web/dist/index.html", "make web"), ("tests/clients/node/node_modules", "tests/clients/setup matrix")]
    {
        ensure!(place.root.join(path).exists(), "{path} is missing: run `{remedy}`");
    }
    for (publisher, program) in
        [(Publisher::Gstreamer, "gst-launch-1.0"), (Publisher::SrtLiveTransmit, "srt-live-transmit")]
    {
        if place.config.on_path(program).is_none() {
            let skipped = cases.extract_if(.., |case| case.publisher == publisher);
            outcome.skipped.extend(skipped.map(|case| format!("`{}`: {program} is not installed", case.name)));
        }
    }
    say::note(&format!("matrix: preparing the clips of {} cases", cases.len()));
    let clips = stream::iter(&cases).map(|case| publish::clips(case, &place.root));
    clips.buffer_unordered(outcome.cores).try_collect::<Vec<_>>().await?;
    Ok(cases)
}

/// Plays the cases, `jobs` at a time.
async fn play(lab: &Lab<'_>, cases: &[&Case], jobs: u16) -> anyhow::Result<Vec<Row>> {
    let (slots, starting) = (Semaphore::new(jobs.into()), Mutex::new(()));
    let play_one = async |case: &&Case| {
        let slot = slots.acquire_many(if case.setting == Setting::Alone { jobs.into() } else { 1 }).await?;
        let turn = starting.lock().await;
        let hold_back_next = async move {
            sleep(START_INTERVAL).await;
            drop(turn);
        };
        let (row, ()) = tokio::join!(timeout(CASE_TIMEOUT, round::play(lab, case, slot)), hold_back_next);
        let row = row.with_context(|| format!("the case {} hangs", case.name))?;
        page::lines(&row).iter().for_each(|line| say::out(line));
        Ok(row)
    };
    let mut cases: Vec<_> = cases.iter().enumerate().collect();
    cases.sort_by_key(|(index, case)| (case.setting == Setting::Alone, index % STRIDE));
    try_join_all(cases.into_iter().map(|(_, case)| play_one(case))).await
}

/// Plays once more, with only the control beside it, each case whose failures a busy machine could have caused.
/// Returns whether the machine is overloaded, which is when both fail.
async fn repeat_timing_failures(lab: &Lab<'_>, rows: &mut [Row], jobs: u16) -> anyhow::Result<bool> {
    let control = cases::control();
    for row in rows.iter_mut().filter(|row| row.may_be_overload()) {
        say::note(&format!("matrix: repeating {} beside the control", row.case.name));
        let mut cases = vec![&control, &row.case];
        cases.dedup_by_key(|case| &case.name);
        let mut repeated = play(lab, &cases, jobs).await?;
        let overloaded = repeated.iter().all(Row::failed);
        let first_attempt = row.describe_failures();
        *row = Row { first_attempt, ..repeated.pop().context("no result")? };
        if overloaded {
            return Ok(true);
        }
    }
    Ok(false)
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

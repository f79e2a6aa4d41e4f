//! `keystone-trials matrix`: publishes what encoders really send, plays it on every output, and judges it as a viewer would.
//!
//! `cases` lists the inputs, `round` plays one case, and `judge` decides from the `signal` in what was decoded.

mod browser;
mod case;
mod cases;
mod cell;
mod checks;
mod clip;
mod compare;
mod documented;
mod dropout;
pub(crate) mod ffmpeg;
mod file;
mod flv;
mod judge;
mod lab;
mod low_latency;
mod nodes;
mod page;
pub mod players;
mod programme;
mod publish;
mod round;
mod screen;
pub(crate) mod signal;
mod sources;
mod tracks;
mod viewers;
mod whip;

pub use browser::Browser;
pub(crate) use browser::{Concealment, Samples, Tab};
pub(crate) use judge::Playback;
pub(crate) use lab::poll;
pub use programme::Programme;
pub(crate) use programme::unroll;
pub use screen::{PlayerSettings, Presented, Screen};
pub use supervisor::encoder::{EdgeAddress, edge_address};

use crate::{
    cli,
    trial::{self, Place},
};
use anyhow::{Context as _, ensure};
use case::{Case, Publisher, Setting};
use cell::Row;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use lab::Lab;
use page::Outcome;
use std::{process::ExitCode, time::Duration};
use supervisor::{
    config::{Config, Media},
    plan::{ClusterError, Options},
    ports::Shape,
    say,
};
use tokio::{
    sync::{Mutex, Semaphore},
    time::{Instant, sleep, timeout},
};

/// In addition to the time that a case takes to play and to decode.
const CASE_TIMEOUT: Duration = Duration::from_secs(5 * 60);
/// Starting a case's clients takes a burst of CPU, so cases start at least this far apart.
const START_INTERVAL: Duration = Duration::from_secs(3);
/// Expensive cases are neighbours in the list, so it is played in steps of this size.
const STRIDE: usize = 13;

/// Runs the command.
pub async fn command(args: cli::Matrix, mut config: Config) -> anyhow::Result<ExitCode> {
    supervisor::tools::media(&config, Media::Srs)?;
    config.passed_on.push(("SOURCE_NETWORKS".into(), "127.0.0.1/32".into()));
    trial::command("matrix", (args.data.clone(), args.write.as_deref()), config, async |place| {
        let outcome = Box::pin(run(&args, place)).await?;
        say::out(&outcome.summary());
        Ok((outcome.markdown(), outcome.results()))
    })
    .await
}

async fn run(args: &cli::Matrix, place: &Place) -> anyhow::Result<Outcome> {
    let began = Instant::now();
    let mut outcome = Outcome { cores: std::thread::available_parallelism()?.get(), ..Outcome::default() };
    let cases = place.cancel.run_until_cancelled(prepare(args, place, &mut outcome)).await;
    let cases = cases.ok_or(ClusterError::Cancelled)??;
    std::fs::create_dir_all(&place.data)?;
    let browser = Browser::start(&place.root, &place.data.join("browser.log"), args.jobs * 2 + 1).await?;
    let on = |settings: &[Setting]| cases.iter().filter(|case| settings.contains(&case.setting)).collect::<Vec<_>>();
    let clusters = [("plain", on(&[Setting::Shared, Setting::Alone])), ("expendable", on(&[Setting::Expendable]))];
    for (folder, cases) in clusters.into_iter().filter(|(_, cases)| !cases.is_empty()) {
        let options = Options {
            shape: Shape { controls: 2, edges: 2, nodes: 3 },
            media: Some(Media::Srs),
            data: place.data.join(folder),
            ..place.options()
        };
        let played = place.with_cluster(options, async |cluster| {
            say::note(&format!("matrix: the {folder} cluster is up after {} s", began.elapsed().as_secs()));
            let lab = Lab::new(cluster, &browser, &place.root)?;
            play(&lab, &cases, args.jobs).await
        });
        let (rows, media) = Box::pin(played).await?;
        outcome.rows.extend(rows);
        outcome.media = media;
    }
    browser.stop().await?;
    outcome.rows.sort_by_key(|row| cases.iter().position(|case| case.name == row.case.name));
    Ok(Outcome { took: began.elapsed(), ..outcome })
}

/// Selects the cases, the control first, and encodes their clips before anything has to run in real time.
async fn prepare(args: &cli::Matrix, place: &Place, outcome: &mut Outcome) -> anyhow::Result<Vec<Case>> {
    let mut cases = Vec::new();
    if args.file.is_empty() || !args.only.is_empty() {
        cases = cases::select(cases::all(&documented::find(&place.root)?), &args.only)?;
    }
    if let Some(part) = args.part {
        cases = cases.into_iter().skip(usize::from(part - 1)).step_by(cli::MATRIX_PARTS.into()).collect();
    }
    for path in &args.file {
        let case = file::case(path, &place.data.join("reference")).await;
        cases.push(case.with_context(|| format!("--file {}", path.display()))?);
    }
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
    let slots = Semaphore::new(jobs.into());
    let starting = Mutex::new(());
    let play_case = async |case: &Case| {
        let slot = slots.acquire_many(if case.setting.is_exclusive() { jobs.into() } else { 1 }).await?;
        let turn = starting.lock().await;
        let hold_back_next = async move {
            sleep(START_INTERVAL).await;
            drop(turn);
        };
        let limit = CASE_TIMEOUT + Duration::from_secs(2 * u64::from(case.window.end));
        let (row, ()) = tokio::join!(timeout(limit, Box::pin(round::play(lab, case, slot))), hold_back_next);
        let row = row.with_context(|| format!("the case {} hangs", case.name))?;
        page::lines(&row).iter().for_each(|line| say::out(line));
        anyhow::Ok(row)
    };
    let mut cases: Vec<_> = cases.iter().enumerate().collect();
    cases.sort_by_key(|(index, case)| (case.setting.is_exclusive(), index % STRIDE));
    // While `jobs` cases play, as many are decoded.
    let rows = stream::iter(cases).map(|(_, case)| play_case(case));
    rows.buffer_unordered(2 * usize::from(jobs)).try_collect().await
}

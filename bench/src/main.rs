//! `bench [NAME]`: runs measurements; tables on standard error, a JSON line each on standard output.

use bench::{
    cameras, fanout, hls, installed, report::Report, sessions, soak, sources, srt, startup, streams, transcode,
};
use clap::{Parser, ValueEnum, builder::PossibleValuesParser};
use std::{collections::BTreeSet, path::PathBuf, process::ExitCode};
use supervisor::{
    config::{Config, Media},
    tools,
};
use trials::cli::Build;

const RUNS: u16 = 3;

#[derive(Debug, Parser)]
#[command(about = "Measures Keystone; see bench/README.md")]
struct Cli {
    /// What to measure.
    #[arg(value_enum, default_value = "all")]
    what: What,
    /// Exit 1 when a figure is over its bound, not only when a measurement failed.
    #[arg(long)]
    strict: bool,
    /// Another edge-gateway for the part `peers` of `fanout` to measure.
    #[arg(long, value_name = "FILE")]
    baseline: Option<PathBuf>,
    /// Only these parts of `fanout`, `hls`, `installed`, `streams` or `transcode`.
    #[arg(long, value_name = "PART", value_delimiter = ',', value_parser = part_names())]
    only: Vec<String>,
    /// The length of `soak` (default 60) and of the part `adapt` of `transcode` (default 5).
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1_440))]
    minutes: Option<u32>,
    /// The runs of `streams`, `delivery`, `hls-cost` and `hls-latency` (default 3), and of `srt` (default 6).
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=100))]
    runs: Option<u16>,
    /// A folder with another release's programs, which `streams`, `delivery`, `hls-cost` and `hls-latency` measure too.
    #[arg(long, value_name = "DIR")]
    beside: Option<PathBuf>,
    /// The web UI of that release, for `hls-latency`.
    #[arg(long, value_name = "DIR", requires = "beside")]
    beside_web: Option<PathBuf>,
    /// Leave MediaMTX out of `streams`.
    #[arg(long)]
    no_peer: bool,
    /// The last step of `sessions`, which starts at 10,000.
    #[arg(long, value_name = "N", default_value_t = 100_000)]
    sessions: usize,
    /// The audience of the parts `link` (default 200 and 350), `pages` (default 1,000) and `hls-cost` (default 60) of `installed`.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(20..=2_000))]
    viewers: Option<u32>,
    #[command(flatten)]
    build: Build,
    /// How the program calls itself inside the namespaces of `installed`.
    #[arg(long, hide = true)]
    inside: Option<PathBuf>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum What {
    /// LL-HLS beside MediaMTX and nginx.
    Hls,
    /// SRT ingest on a lossy link beside `srt-live-transmit`.
    Srt,
    /// Time to the first keyframe for the first and later WHEP viewers of an RTMP stream.
    Startup,
    /// RTSP sources: failover, start on demand beside MediaMTX, and cost.
    Sources,
    /// Conversion and adaptive bitrate in Chromium.
    Transcode,
    /// WHEP beside SRS and MediaMTX, at ten times the load, and at twice an edge's limit.
    Fanout,
    /// The whole installation with its defaults, unprivileged and behind a shaped link.
    Installed,
    /// What streams and cameras cost a whole installation beside MediaMTX, and what it takes when idle.
    Streams,
    /// The delay of a restream, and the frames that lossy SRT and RTSP inputs lose.
    Delivery,
    /// The start of an HEVC camera in a browser without HEVC.
    Cameras,
    /// What simulated sessions cost control-api, Redis and PostgreSQL.
    Sessions,
    /// Mixed protocols with reconnecting encoders and viewer churn, and what is left afterwards.
    Soak,
    /// Everything but `soak`.
    All,
}

fn part_names() -> PossibleValuesParser {
    fn names<P: ValueEnum + 'static>() -> impl Iterator<Item = String> {
        P::value_variants().iter().filter_map(|part| Some(part.to_possible_value()?.get_name().to_owned()))
    }
    let all: BTreeSet<_> = names::<hls::Part>()
        .chain(names::<transcode::Part>())
        .chain(names::<fanout::Part>())
        .chain(names::<installed::Part>())
        .chain(names::<streams::Part>())
        .collect();
    PossibleValuesParser::new(all.into_iter().map(|name| &*name.leak()))
}

impl Cli {
    fn installed_options(&self) -> installed::Options {
        let beside =
            self.beside.clone().map(|programs| Build { programs: Some(programs), web: self.beside_web.clone() });
        installed::Options { build: self.build.clone(), beside, viewers: self.viewers, runs: self.runs.unwrap_or(RUNS) }
    }

    fn streams_options(&self) -> streams::Options<'_> {
        streams::Options {
            runs: self.runs.unwrap_or(RUNS),
            programs: self.build.programs.as_deref(),
            beside: self.beside.as_deref(),
            with_peer: !self.no_peer,
        }
    }

    /// The selected parts of one benchmark. With `all`, a name may belong to another one.
    fn parts<P: ValueEnum>(&self, of: What) -> anyhow::Result<Vec<P>> {
        if ![of, What::All].contains(&self.what) {
            return Ok(Vec::new());
        }
        if self.only.is_empty() {
            return Ok(P::value_variants().to_vec());
        }
        let parts = self.only.iter().map(|name| P::from_str(name, false));
        let wanted = parts.filter(|part| part.is_ok() || self.what != What::All);
        wanted.collect::<Result<_, _>>().map_err(|error| anyhow::anyhow!("--only: {error}"))
    }
}

#[tokio::main]
async fn main() -> anyhow::Result<ExitCode> {
    let cli = Cli::parse();
    tools::media(&Config::from_process()?, Media::Srs)?;
    let passed = if let Some(logs) = &cli.inside {
        let report = Box::pin(installed::measure(logs, &cli.installed_options())).await?;
        report.print()?;
        report.is_within_bounds() || !cli.strict
    } else {
        Box::pin(run(&cli)).await?
    };
    Ok(if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

async fn run(cli: &Cli) -> anyhow::Result<bool> {
    let wants = |what| cli.what == what || cli.what == What::All;
    let mut within_bounds = true;
    let mut tell = |report: Report| {
        within_bounds &= report.is_within_bounds();
        report.print()
    };
    if wants(What::Startup) {
        tell(Box::pin(startup::run()).await?)?;
    }
    if wants(What::Sources) {
        tell(Box::pin(sources::run()).await?)?;
    }
    let mut complete = true;
    // A missing peer must not keep the other parts from running.
    let mut tell_part = |name: &str, result: anyhow::Result<Report>| match result {
        Ok(report) => tell(report),
        Err(error) => {
            supervisor::say::note(&format!("\n{name}: FAILED: {error:#}"));
            complete = false;
            Ok(())
        }
    };
    if wants(What::Srt) {
        tell_part("SRT, loss", Box::pin(srt::loss(cli.runs.unwrap_or(6))).await)?;
    }
    for part in cli.parts(What::Fanout)? {
        tell_part(&format!("Fan-out, {part:?}"), fanout::run(part, cli.baseline.as_deref()).await)?;
    }
    for part in cli.parts(What::Installed)? {
        if let Err(error) = installed::run(part, cli.runs.unwrap_or(RUNS)).await {
            tell_part(&format!("Installed, {part:?}"), Err(error))?;
        }
    }
    for part in cli.parts(What::Streams)? {
        tell_part(&format!("Streams, {part:?}"), Box::pin(streams::run(part, cli.streams_options())).await)?;
    }
    if wants(What::Delivery) {
        tell_part("Delivery", Box::pin(streams::delivery::run(cli.streams_options())).await)?;
    }
    if wants(What::Cameras) {
        tell_part("Cameras", Box::pin(cameras::run()).await)?;
    }
    if wants(What::Sessions) {
        tell_part("Sessions", Box::pin(sessions::run(cli.sessions)).await)?;
    }
    if cli.what == What::Soak {
        tell_part("Soak", Box::pin(soak::run(cli.minutes.unwrap_or(60))).await)?;
    }
    for part in cli.parts(What::Hls)? {
        tell_part(&format!("HLS, {part:?}"), hls::run(part).await)?;
    }
    for part in cli.parts(What::Transcode)? {
        tell_part(&format!("Transcoding, {part:?}"), transcode::run(part, cli.minutes.unwrap_or(5)).await)?;
    }
    Ok(complete && (within_bounds || !cli.strict))
}

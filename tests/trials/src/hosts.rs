//! `keystone-trials hosts`: option B of the hosting guide on separate hosts, with faults in the network between them.
//!
//! Each case runs in [`namespaces`] of its own.

pub(crate) mod broadcast;
mod cases;
mod clients;
mod deployment;
mod network;
mod page;
mod redundancy;
pub(crate) mod wan;

use crate::{
    cli::{self, HostsCase},
    expected::{Check, Results, incomplete},
    trial::{self, Place, namespaces},
};
use anyhow::{Context as _, ensure};
use cases::table::Fault;
use clap::ValueEnum as _;
use clients::Lab;
use deployment::{CERTIFICATE, Mode, Programs, SITE};
use futures_util::{StreamExt as _, stream};
use network::Host;
use std::{
    path::Path,
    process::{ExitCode, Stdio},
    time::Duration,
};
use supervisor::{config::Config, plan::ClusterError, say, tools};
use tokio::time::{Instant, timeout};

const CASE_TIMEOUT: Duration = Duration::from_secs(5 * 60);
/// Programs and their Debian packages.
const TOOLS: [(&str, &str); 7] = [
    ("unshare", "util-linux"),
    ("nsenter", "util-linux"),
    ("ip", "iproute2"),
    ("nft", "nftables"),
    ("socat", "socat"),
    ("openssl", "openssl"),
    ("ffmpeg", "ffmpeg"),
];

/// Runs the command.
pub async fn command(args: cli::Hosts, config: Config) -> anyhow::Result<ExitCode> {
    let programs = Programs::find(&config)?;
    if let Some((case, logs)) = args.inside.as_deref().zip(args.data.as_deref()) {
        let played = Box::pin(play(case, args.publishers, programs, logs, &config)).await;
        let checks = played.unwrap_or_else(|error| vec![incomplete(&format!("{case}: not carried out"), &error)]);
        say::out(&serde_json::to_string(&checks)?);
        return Ok(ExitCode::SUCCESS);
    }
    for (program, package) in TOOLS {
        tools::system(&config, program, package)?;
    }
    let tun = std::fs::File::options().read(true).write(true).open("/dev/net/tun");
    tun.context("the link emulator needs /dev/net/tun; run this as root, or as a user who may open it")?;
    let names = chosen(&args)?;
    trial::command("hosts", (args.data, None), config, async |place| {
        ensure!(place.root.join("web/dist/index.html").exists(), "web/dist is missing: run `make web`");
        let mut results = Results::default();
        let run = async |name: String| {
            let started = Instant::now();
            let checks = place.cancel.run_until_cancelled(in_namespaces(&name, args.publishers, place)).await;
            (name, checks, started.elapsed())
        };
        let mut finished = stream::iter(names).map(run).buffer_unordered(args.jobs.into());
        while let Some((name, checks, took)) = finished.next().await {
            let failed_before = results.failed.len();
            match checks.ok_or(ClusterError::Cancelled)? {
                Ok(checks) => checks.iter().for_each(|Check { name, failure, figure }| {
                    results.add(name, failure.as_slice(), &[]);
                    figure.iter().for_each(|figure| say::note(&format!("hosts: {name}: {figure}")));
                }),
                Err(error) => results.failed.push(format!("{name}: not carried out: {error:#}")),
            }
            say::note(&format!("hosts: {name} took {} s", took.as_secs()));
            results.failed.iter().skip(failed_before).for_each(|failure| say::note(&format!("  {failure}")));
        }
        Ok((String::new(), results))
    })
    .await
}

/// The names of the table's faults.
pub(crate) fn table() -> impl Iterator<Item = String> {
    Fault::all().into_iter().map(|fault| fault.to_string())
}

/// The names of the cases and faults to run.
fn chosen(args: &cli::Hosts) -> anyhow::Result<Vec<String>> {
    let name = |case: &HostsCase| Some(case.to_possible_value()?.get_name().to_owned());
    let table: Vec<_> = table().collect();
    if args.only.is_empty() && args.faults.is_empty() {
        return Ok(HostsCase::value_variants().iter().filter_map(name).chain(table).collect());
    }
    let mut names: Vec<_> = args.only.iter().filter_map(name).collect();
    for prefix in &args.faults {
        let before = names.len();
        names.extend(table.iter().filter(|fault| prefix == "all" || fault.starts_with(prefix)).cloned());
        ensure!(names.len() > before, "no fault starts with `{prefix}`; there are {}", table.join(", "));
    }
    Ok(names)
}

pub(crate) fn namespaces_command() -> std::io::Result<tokio::process::Command> {
    namespaces::command(SITE, Host::Balancer.public(), CERTIFICATE)
}

/// Everything that the hosts write, except their logs, goes to file systems that end with the namespaces.
async fn in_namespaces(case: &str, publishers: u16, place: &Place) -> anyhow::Result<Vec<Check>> {
    let logs = std::path::absolute(place.data.join(case))?;
    std::fs::create_dir_all(&logs)?;
    let mut command = namespaces_command()?;
    command.args(["hosts", "--inside", case, "--data"]).arg(&logs);
    command.arg("--publishers").arg(publishers.to_string());
    let output = timeout(CASE_TIMEOUT, command.stdout(Stdio::piped()).output()).await;
    let output = output.context("it hangs")??;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(serde_json::from_slice(&output.stdout)?)
}

/// Runs inside the namespaces.
async fn play(
    name: &str,
    publishers: u16,
    programs: Programs,
    logs: &Path,
    config: &Config,
) -> anyhow::Result<Vec<Check>> {
    let mut lab = Box::pin(Lab::start(programs, Mode::Plain, logs, config)).await?;
    match Fault::all().into_iter().find(|fault| fault.to_string() == name) {
        Some(fault) => Box::pin(cases::table::play(fault, &mut lab)).await,
        None => cases::play(HostsCase::from_str(name, false).map_err(anyhow::Error::msg)?, publishers, &mut lab).await,
    }
}

//! `keystone-trials scenarios`: whole jobs on an installation with the shipped defaults. The benchmarks share its installation and clients.

mod chromium;
mod client;
mod distance;
mod hls;
mod installation;
mod live;
mod month;
mod page;
mod playout;
mod push;
mod requests;
mod staff;
mod status;
mod town_hall;
mod whep;

pub use crate::trial::usage::{Cost, Usage};
pub use chromium::{Shown, WatchPage, browser, video_browser};
pub use client::Refusal;
pub use distance::Distance;
pub use installation::{Installation, Invitation, ON_SERVER, SERVER, SITE, connect, in_namespaces};
pub use live::{HlsViewer, Received};
pub use page::{Files, LightPage};
pub use playout::Count;
pub use whep::Viewer;

use crate::{
    cli::{self, Scenario},
    expected::{Check, Results, incomplete},
    hosts, trial,
};
use anyhow::{Context as _, ensure};
use clap::ValueEnum as _;
use std::{
    path::Path,
    process::{ExitCode, Stdio},
    time::Duration,
};
use supervisor::{config::Config, plan::ClusterError, say};
use tokio::time::timeout;

/// A scenario that takes longer fails. It stops, and reports the checks that it has made.
const SCENARIO_TIMEOUT: Duration = Duration::from_secs(10 * 60);
/// Its process hangs if it has not reported this much later.
const REPORT_TIMEOUT: Duration = Duration::from_secs(30);

/// Runs the command.
pub async fn command(args: cli::Scenarios, config: Config) -> anyhow::Result<ExitCode> {
    if let Some(logs) = &args.inside {
        let mut checks = Vec::new();
        let played = timeout(SCENARIO_TIMEOUT, Box::pin(play(&args, logs, &mut checks))).await;
        if let Err(error) = played.context("it timed out").flatten() {
            checks.push(incomplete("completes", &error));
        }
        say::out(&serde_json::to_string(&checks)?);
        return Ok(ExitCode::SUCCESS);
    }
    trial::command("scenarios", (args.data, None), config, async |place| {
        let mut results = Results::default();
        for scenario in trial::chosen(&args.only).iter().filter_map(Scenario::to_possible_value) {
            let scenario = scenario.get_name();
            let checks = place.cancel.run_until_cancelled(isolated(&place.data.join(scenario))).await;
            let aborted = |error| vec![incomplete("completes", &error)];
            for Check { name, failure, figure } in checks.ok_or(ClusterError::Cancelled)?.unwrap_or_else(aborted) {
                results.add(&format!("{scenario}.{name}"), failure.as_slice(), hosts::broadcast::EXPECTED_FAILURES);
                if let (None, Some(figure)) = (failure, figure) {
                    say::note(&format!("{scenario}.{name}: {figure}"));
                }
            }
        }
        Ok((String::new(), results))
    })
    .await
}

async fn isolated(logs: &Path) -> anyhow::Result<Vec<Check>> {
    let mut command = match scenario_of(logs)? {
        Scenario::Broadcast => installation::run_again(hosts::namespaces_command()?, logs)?,
        Scenario::TownHall | Scenario::HlsTownHall | Scenario::StaffTownHall | Scenario::Month | Scenario::MonthS3 => {
            in_namespaces(logs)?
        }
    };
    let child = command.stdout(Stdio::piped()).spawn()?;
    let output = timeout(SCENARIO_TIMEOUT + REPORT_TIMEOUT, child.wait_with_output()).await.context("it hangs")??;
    ensure!(output.status.success(), "it ended with {}", output.status);
    Ok(serde_json::from_slice(&output.stdout)?)
}

/// A folder of logs is named after its scenario.
fn scenario_of(logs: &Path) -> anyhow::Result<Scenario> {
    Scenario::from_str(&logs.file_name().unwrap_or_default().to_string_lossy(), false).map_err(anyhow::Error::msg)
}

async fn play(args: &cli::Scenarios, logs: &Path, checks: &mut Vec<Check>) -> anyhow::Result<()> {
    let start = || Installation::start(&args.build, logs);
    match scenario_of(logs)? {
        Scenario::Broadcast => Box::pin(hosts::broadcast::run(args, logs, checks)).await,
        scenario @ (Scenario::Month | Scenario::MonthS3) => {
            Box::pin(month::run(args, logs, scenario == Scenario::MonthS3, checks)).await
        }
        Scenario::TownHall => town_hall::run(&start().await?, args.viewers, checks).await,
        Scenario::HlsTownHall => town_hall::run_by_hls(&start().await?, args.viewers, checks).await,
        Scenario::StaffTownHall => town_hall::run_signed_in(&start().await?, args.viewers, checks).await,
    }
}

//! `keystone-trials drill`: runs `keystone drill` with its default limits, often enough that a keyframe coincides with a move.

use crate::{
    cli,
    expected::{Results, Violation},
    trial,
};
use anyhow::Context as _;
use serde::Deserialize;
use std::{
    path::Path,
    process::{ExitCode, Stdio},
    time::Duration,
};
use supervisor::{cluster::Cluster, config::Config, encoder::edge_address, tools};
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    process::Command,
    time::timeout,
};

const ROUND_TIMEOUT: Duration = Duration::from_secs(3 * 60);
/// Marks a problem that is only a live viewer's loss or long gap.
const LOSS_OR_GAP: &str = " lost frames and a gap of ";

#[derive(Deserialize)]
struct Report {
    problems: Vec<String>,
}

/// Runs the command.
pub async fn command(args: cli::Drill, config: Config) -> anyhow::Result<ExitCode> {
    let keystone = tools::ours(&config, "keystone")?;
    trial::command("drill", (args.data, None), config, async |place| {
        let played = place.with_cluster(place.options(), async |cluster| play(cluster, &keystone, args.rounds).await);
        let (results, _) = Box::pin(played).await?;
        Ok((String::new(), results))
    })
    .await
}

async fn play(cluster: &Cluster, keystone: &Path, rounds: u16) -> anyhow::Result<Results> {
    let mut command = Command::new(keystone);
    command.args(["drill", "--json", "--watch", "--interval", "1s", "--listen", "127.0.0.1:0"]);
    command.args(["--backup-rtmp", &format!("rtmp://{}", edge_address(cluster, 1).rtmp)]);
    command.arg("--data").arg(cluster.plan().data.root());
    let mut drill = command.stdin(Stdio::null()).stdout(Stdio::piped()).kill_on_drop(true).spawn()?;
    let mut reports = BufReader::new(drill.stdout.take().context("the drill has no output")?).lines();
    let mut results = Results::default();
    for round in 1..=rounds {
        let line = timeout(ROUND_TIMEOUT, reports.next_line()).await.context("the drill hangs")??;
        let report: Report = serde_json::from_str(&line.context("the drill has ended")?)?;
        let name = format!("round {round}");
        let violations: Vec<_> = report.problems.into_iter().map(classify).collect();
        results.add(&name, &violations, &[]);
    }
    Ok(results)
}

fn classify(problem: String) -> Violation {
    if problem.contains(LOSS_OR_GAP) { Violation::Slow(problem) } else { Violation::Wrong(problem) }
}

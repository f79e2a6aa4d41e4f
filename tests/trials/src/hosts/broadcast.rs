//! The scenario `broadcast`: one encoder feeds two edges, while each service is in turn frozen, and then killed.

use super::{
    clients::{DEFAULT_VIDEO, Lab},
    deployment::{Failure, Mode, Programs},
    network::shell,
    page::{NEARBY, PROTOCOLS, Pages, UNPAINTED, play_on, settle_if_open, shown_if_open, wait},
    redundancy::{Redundant, Standby},
};
use crate::{
    cli,
    expected::{Check, ExpectedFailure, target, timed},
    trial::limits::shaping,
};
use anyhow::{Context as _, ensure};
use std::{path::Path, time::Duration};
use supervisor::{config::Config, say};

/// The settings that docs/ffmpeg.md recommends.
const TUNED_VIDEO: &str = "-c:v libx264 -bf 0 -g 60";
const LINK_MBIT: u32 = 1_000;
const STOP_MAX: Duration = Duration::from_secs(1);
/// Longer than leases last, and than a service stays listed.
const FAULT_DURATION: Duration = Duration::from_secs(12);
/// The balancers use a healthy service again within this time.
const AFTERMATH: Duration = Duration::from_secs(3);
const USAGE_INTERVAL: Duration = Duration::from_secs(3);
/// In a new WebRTC session, Chromium delays video step by step until it matches audio. At some of those delays, frames fall due just as it paints.
pub(crate) const EXPECTED_FAILURES: &[ExpectedFailure] = &[
    ExpectedFailure::sometimes("broadcast.frozen.edge-a: the watch page plays on by WebRTC", UNPAINTED),
    ExpectedFailure::sometimes("broadcast.frozen.edge-b: the watch page plays on by WebRTC", UNPAINTED),
    ExpectedFailure::sometimes("broadcast.killed.edge-a: the watch page plays on by WebRTC", UNPAINTED),
    ExpectedFailure::sometimes("broadcast.killed.edge-b: the watch page plays on by WebRTC", UNPAINTED),
];

pub(crate) async fn run(args: &cli::Scenarios, logs: &Path, checks: &mut Vec<Check>) -> anyhow::Result<()> {
    let mut config = Config::from_process()?;
    config.bin_dir = args.build.programs.clone().or(config.bin_dir);
    let mut programs = Programs::find(&config)?;
    programs.web = args.build.web.clone().unwrap_or(programs.web);
    let mut lab = Box::pin(Lab::start(programs, Mode::Installed, logs, &config)).await?;
    shell(None, &format!("tc {}; tc -n router {}", shaping("router", LINK_MBIT), shaping("eth0", LINK_MBIT))).await?;
    lab.network.set_access(NEARBY).await?;
    let video = if args.tuned_encoder { TUNED_VIDEO } else { DEFAULT_VIDEO };
    let (stream, browser) =
        tokio::try_join!(Redundant::start(&lab, Standby::Twin, video), lab.viewers_browser("media"))?;
    let [active, _] = stream.edges(&lab).await?;
    let pages = if args.tuned_encoder {
        Pages::open(&browser, &stream.link, Some(active), false).await
    } else {
        Pages::open_automatic(&browser, &stream.link, active).await
    };
    checks.push(settle_if_open(&pages, "before the faults").await);
    lab.until_healthy().await?;
    report_usage(&lab, "before the faults").await?;

    let mut has_run_a_fault = false;
    for failure in [Failure::Frozen, Failure::Killed] {
        let name = |service: &str| format!("{}.{service}", failure.name());
        let mut pending = vec!["edge-a", "edge-b", "srs-a", "srs-b", "control-api", "redis", "postgres"];
        pending.retain(|service| {
            args.faults.is_empty() || args.faults.iter().any(|prefix| name(service).starts_with(prefix))
        });
        while !pending.is_empty() {
            // The stream moves to the other edge or node, so each fails while it is in use.
            let [edge, _] = stream.edges(&lab).await?;
            let node = lab.live(&stream.created).await.and_then(|live| live.node).context("the stream is not live")?;
            let in_use = pending.iter().position(|service| [edge.name(), node.as_str()].contains(service));
            let service = pending.remove(in_use.unwrap_or(0));
            let fault = name(service);
            say::note(&format!("broadcast: {fault} at {}", time::OffsetDateTime::now_utc().time()));
            has_run_a_fault = true;
            let events = Box::pin(fail_and_recover(&mut lab, &stream, service, failure));
            let Some(shown) = shown_if_open(&pages, events).await.context(fault.clone())? else { continue };
            // "Automatic" gives up HLS if that is slow to start.
            let protocol = if shown[1].edge.is_some() { "WebRTC" } else { "HLS" };
            checks.push(target(
                &format!("{fault}: the page stays on HLS"),
                protocol == "HLS",
                &format!("it uses {protocol}"),
            ));
            checks.extend(play_on(&fault, &shown, [STOP_MAX; 2]));
            for (protocol, silence) in PROTOCOLS.iter().zip(shown.map(|shown| shown.longest_silence)) {
                checks.push(timed(
                    &format!("{fault}: audio plays on by {protocol}"),
                    silence,
                    STOP_MAX,
                    &format!("it stops for {silence:.2?}"),
                ));
            }
        }
    }
    ensure!(has_run_a_fault, "no fault starts with any of {:?}", args.faults);
    report_usage(&lab, "after the faults").await?;
    checks.push(stream.check_recording(&lab, "recording").await?);
    Ok(())
}

async fn fail_and_recover(lab: &mut Lab, stream: &Redundant, service: &str, failure: Failure) -> anyhow::Result<()> {
    lab.deployment.fail(service, failure).await?;
    wait(FAULT_DURATION).await?;
    lab.deployment.recover(service, failure).await?;
    lab.deployment.until_nodes_are_up().await?;
    lab.until_healthy().await?;
    stream.edges(lab).await?;
    wait(AFTERMATH).await
}

async fn report_usage(lab: &Lab, phase: &str) -> anyhow::Result<()> {
    let before = lab.deployment.usage()?;
    wait(USAGE_INTERVAL).await?;
    say::note(&format!("broadcast: {phase}: {}", lab.deployment.usage()?.since(&before)));
    Ok(())
}

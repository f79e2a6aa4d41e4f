//! A stream with x264's defaults, which the edge converts for WebRTC, beside one that needs no conversion.

use super::{Broadcast, transcoder, with_edge};
use crate::{
    browser::{
        latency::{BASELINE, DEFAULTS, Source, Tally},
        with_browser,
    },
    report::{Report, median, worst},
};
use anyhow::Context as _;
use tokio::try_join;

const SESSIONS: usize = 3;
const ADDED_MAX_MS: f64 = 250.0;
const MISSING_MAX_PERCENT: f64 = 2.0;

pub(super) async fn run() -> anyhow::Result<Report> {
    let defaults = Source::start(DEFAULTS).await?;
    let baseline = Source::start(BASELINE).await?;
    let mut converted = Tally::default();
    let mut direct = Tally::default();
    with_edge(1, async |cluster, api| {
        let (with_b_frames, without) = try_join!(
            Broadcast::start(cluster, api, &defaults.programme),
            Broadcast::start(cluster, api, &baseline.programme)
        )?;
        with_browser(0, async |browser| {
            for _ in 0..SESSIONS {
                try_join!(
                    converted.watch(browser, cluster, &with_b_frames.whep, defaults.origin),
                    direct.watch(browser, cluster, &without.whep, baseline.origin)
                )?;
            }
            transcoder(cluster).context("exactly one of the streams should be converted")
        })
        .await
    })
    .await?;
    let mut report = Report::new("x264's defaults by WHEP in Chromium, beside Baseline");
    for (name, tally) in [("x264 defaults", &converted), ("Baseline", &direct)] {
        report.add_wanted(format!("{name}: frames not shown"), tally.missing_percent(), "%", MISSING_MAX_PERCENT);
        report.add(format!("{name}: longest freeze"), worst(tally.freezes.iter().copied()), "ms");
        report.add(format!("{name}: first frame, median"), median(&tally.waits), "ms");
        report.add(format!("{name}: encoder to screen, median"), median(&tally.latencies), "ms");
    }
    report.add_wanted("added latency", median(&converted.latencies) - median(&direct.latencies), "ms", ADDED_MAX_MS);
    Ok(report)
}

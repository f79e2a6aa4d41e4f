//! A stream with x264's defaults, which the edge converts for WebRTC, beside one that needs no conversion.

use super::{
    Broadcast,
    browser::{Browser, with_browser},
    now_ms,
    recording::FRAME_MS,
    transcoder, with_edge, worst,
};
use crate::{
    cluster::root,
    report::{Report, median},
};
use anyhow::Context as _;
use local::cluster::Cluster;
use std::time::Duration;
use tokio::{time::sleep, try_join};
use trials::matrix::Programme;

/// FFmpeg's options, and the timestamp of the clip's first video frame. A clip starts with its earliest packet: without B-frames that is
/// the AAC encoder's priming frame.
const DEFAULTS: (&str, f64) = ("-s 640x360 -c:v libx264", 0.0);
const BASELINE: (&str, f64) = ("-s 640x360 -c:v libx264 -profile:v baseline -g 60", 1_024.0 / 48.0);
const CLIP_FRAMES: u32 = 48 * 30;
const SESSIONS: usize = 3;
/// How long Chromium's jitter buffer gets to settle.
const SETTLE: Duration = Duration::from_secs(8);
const MEASURED: Duration = Duration::from_secs(10);
const ADDED_MAX_MS: f64 = 250.0;
const MISSING_MAX_PERCENT: f64 = 2.0;

struct Source {
    programme: Programme,
    /// When frame 0 was sent.
    origin: f64,
}

impl Source {
    async fn start((video, first_frame_ms): (&'static str, f64)) -> anyhow::Result<Self> {
        let programme = Programme::start(&root()?, video).await?;
        Ok(Self { programme, origin: now_ms() + first_frame_ms })
    }
}

#[derive(Default)]
struct Tally {
    latencies: Vec<f64>,
    sent: u32,
    presented: u32,
    freezes: Vec<f64>,
    waits: Vec<f64>,
}

impl Tally {
    async fn watch(&mut self, browser: &Browser, cluster: &Cluster, url: &str, origin: f64) -> anyhow::Result<()> {
        let opened = now_ms();
        let viewer = browser.whep(cluster, url, None, true).await?;
        sleep(SETTLE).await;
        let start = now_ms();
        sleep(MEASURED).await;
        let (span, recording) = (start..now_ms(), viewer.close().await?);
        let numbered = || recording.frames(&span).iter().filter_map(|frame| Some((frame, frame.number?)));
        let ((first, from), (last, to)) = numbered().next().zip(numbered().next_back()).context("the video stopped")?;
        self.sent += (to + CLIP_FRAMES - from) % CLIP_FRAMES;
        self.presented += last.presented - first.presented;
        self.latencies.extend(numbered().map(|(frame, number)| {
            (frame.at - origin - f64::from(number) * FRAME_MS).rem_euclid(f64::from(CLIP_FRAMES) * FRAME_MS)
        }));
        self.freezes.push(recording.longest_freeze(&span));
        self.waits.push(recording.time_until(&(opened..start), |_| true));
        Ok(())
    }

    fn missing_percent(&self) -> f64 {
        100.0 - 100.0 * f64::from(self.presented) / f64::from(self.sent)
    }
}

pub(super) async fn run() -> anyhow::Result<Report> {
    let (defaults, baseline) = (Source::start(DEFAULTS).await?, Source::start(BASELINE).await?);
    let (mut converted, mut direct) = (Tally::default(), Tally::default());
    with_edge(1, async |cluster, api| {
        let (with_b_frames, without) = try_join!(
            Broadcast::start(cluster, api, &defaults.programme),
            Broadcast::start(cluster, api, &baseline.programme)
        )?;
        with_browser(async |browser| {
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

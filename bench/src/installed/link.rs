//! What WHEP viewers lose behind a shaped link, when the edge has small socket buffers.

use super::{Broadcast, JOIN_INTERVAL, PLAY_TIMEOUT, RUNS, SETTLE, VIDEO, median_of};
use crate::report::{Report, worst};
use futures_util::future::try_join_all;
use std::time::Duration;
use supervisor::say;
use tokio::time::sleep;
use trials::scenarios::{Cost, Count, Installation, Refusal, Viewer, WatchPage, browser};

const AUDIENCES: [u32; 2] = [200, 350];
const MEASURED: Duration = Duration::from_secs(10);
const LOSS_PERCENT_MAX: f64 = 0.1;
const MISSING_PERCENT_MAX: f64 = 1.0;
/// Enough for about 45 viewers.
const SMALL_LINK_MBIT: u32 = 100;
const SMALL_LINK_AUDIENCE: u32 = 90;
const SMALL_LINK_JOIN_INTERVAL: Duration = Duration::from_millis(200);
const SMALL_LINK_PATIENCE: Duration = Duration::from_secs(10);
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(60);
const LATECOMERS: u32 = 10;
const VIDEO_TRACK: usize = 0;
const AUDIO_TRACK: usize = 1;

pub(super) async fn gigabit(installation: &Installation, audience: Option<u32>) -> anyhow::Result<Report> {
    let mut report = Report::new("WHEP viewers of 2 Mbit/s on 1 Gbit/s");
    report.add("socket buffer", installation.socket_buffer().await?.into(), "bytes");
    let browser = browser(installation, 1).await?;
    let broadcast = Broadcast::start(installation, VIDEO, false).await?;
    let mut viewers = Vec::new();
    let mut invited = 0;
    for count in audience.map_or(AUDIENCES.to_vec(), |count| vec![count]) {
        viewers.extend(admitted(broadcast.join(count - invited, JOIN_INTERVAL, PLAY_TIMEOUT).await)?);
        invited = count;
        let mut runs = Vec::new();
        let mut shown = Vec::new();
        for _ in 0..RUNS {
            let mut page = WatchPage::open(&browser, &broadcast.invitation).await?;
            page.until_playing(PLAY_TIMEOUT).await?;
            sleep(SETTLE).await;
            page.shown(&broadcast.programme).await?;
            runs.push(Run::measure(installation, &viewers).await?);
            shown.push(page.shown(&broadcast.programme).await?);
            page.close().await?;
        }
        let by_hls = shown.iter().filter(|shown| shown.by_hls).count();
        let mut add = |what: &str, value, unit, most| report.add_wanted(format!("{count}: {what}"), value, unit, most);
        add("refused", f64::from(count) - viewers.len() as f64, "viewers", 0.0);
        add("packets lost", median_of(&runs, Run::packets_lost), "%", LOSS_PERCENT_MAX);
        add("video missing", median_of(&runs, |run| run.mean(VIDEO_TRACK)), "%", LOSS_PERCENT_MAX);
        add("audio missing", median_of(&runs, |run| run.mean(AUDIO_TRACK)), "%", LOSS_PERCENT_MAX);
        add("video missing, worst viewer", median_of(&runs, |run| run.worst(VIDEO_TRACK)), "%", MISSING_PERCENT_MAX);
        add("Chromium, video missing", median_of(&shown, |it| it.video_missing_percent), "%", MISSING_PERCENT_MAX);
        add("Chromium, audio missing", median_of(&shown, |it| it.audio_missing_percent), "%", MISSING_PERCENT_MAX);
        add("Chromium, fell back to HLS", by_hls as f64, "runs", 0.0);
        report.add(format!("{count}: Chromium, latency"), median_of(&shown, |it| it.latency_ms), "ms");
        report.add(format!("{count}: installation, CPU"), median_of(&runs, |run| run.cost.cores()), "cores");
        report.add(format!("{count}: installation, memory"), median_of(&runs, |run| run.cost.mib()), "MiB");
    }
    Ok(report)
}

pub(super) async fn full(installation: &Installation) -> anyhow::Result<Report> {
    installation.set_link(SMALL_LINK_MBIT).await?;
    let broadcast = Broadcast::start(installation, VIDEO, false).await?;
    let mut runs = Vec::new();
    let mut latecomers = Vec::new();
    for _ in 0..RUNS {
        // Waits until the edge has recovered from the previous run.
        Viewer::join(&broadcast.invitation, RECOVERY_TIMEOUT).await?.leave().await?;
        let viewers =
            admitted(broadcast.join(SMALL_LINK_AUDIENCE, SMALL_LINK_JOIN_INTERVAL, SMALL_LINK_PATIENCE).await)?;
        sleep(SETTLE).await;
        let (run, late) = tokio::join!(
            Run::measure(installation, &viewers),
            broadcast.join(LATECOMERS, MEASURED / LATECOMERS, Duration::ZERO)
        );
        let late = admitted(late)?;
        runs.push(run?);
        latecomers.push(late.len() as f64);
        try_join_all(viewers.into_iter().chain(late).map(Viewer::leave)).await?;
    }
    let mut report = Report::new("90 WHEP viewers of 2 Mbit/s on 100 Mbit/s");
    report.add("admitted", median_of(&runs, |run| run.counts.len() as f64), "viewers");
    report.add_wanted("latecomers that got no 503", median_of(&latecomers, |count| *count), "of 10", 0.0);
    report.add("packets lost", median_of(&runs, Run::packets_lost), "%");
    report.add("audio missing", median_of(&runs, |run| run.mean(AUDIO_TRACK)), "%");
    let audio = median_of(&runs, |run| run.worst(AUDIO_TRACK));
    report.add_wanted("audio missing, worst viewer", audio, "%", MISSING_PERCENT_MAX);
    report.add("video missing", median_of(&runs, |run| run.mean(VIDEO_TRACK)), "%");
    report.add("video missing, worst viewer", median_of(&runs, |run| run.worst(VIDEO_TRACK)), "%");
    report.add("fairness of video (Jain's index)", median_of(&runs, Run::fairness), "of 1");
    Ok(report)
}

/// Leaves out the viewers that got 503. Any other failure is an error.
fn admitted(attempts: Vec<anyhow::Result<Viewer>>) -> anyhow::Result<Vec<Viewer>> {
    let is_full = |error: &anyhow::Error| matches!(error.downcast_ref(), Some(Refusal { status: 503, .. }));
    attempts.into_iter().filter(|attempt| !attempt.as_ref().is_err_and(is_full)).collect()
}

struct Run {
    counts: Vec<[Count; 2]>,
    cost: Cost,
}

impl Run {
    async fn measure(installation: &Installation, viewers: &[Viewer]) -> anyhow::Result<Self> {
        let usage = installation.usage()?;
        let before: Vec<_> = viewers.iter().map(Viewer::counts).collect();
        sleep(MEASURED).await;
        let pairs = viewers.iter().map(Viewer::counts).zip(before);
        let counts = pairs.map(|(after, before)| std::array::from_fn(|i| after[i].since(before[i]))).collect();
        let run = Self { counts, cost: installation.usage()?.since(&usage) };
        installation.edge_metrics().await?;
        say::note(&format!("{} viewers miss {:.2}% of video; {}", viewers.len(), run.mean(VIDEO_TRACK), run.cost));
        Ok(run)
    }

    fn packets_lost(&self) -> f64 {
        let sum = |part: fn(&Count) -> u64| self.counts.iter().flatten().map(part).sum::<u64>() as f64;
        100.0 * sum(|count| count.packets_lost) / sum(|count| count.packets + count.packets_lost)
    }

    fn mean(&self, track: usize) -> f64 {
        self.counts.iter().map(|counts| counts[track].missing_percent()).sum::<f64>() / self.counts.len() as f64
    }

    fn worst(&self, track: usize) -> f64 {
        worst(self.counts.iter().map(|counts| counts[track].missing_percent()))
    }

    fn fairness(&self) -> f64 {
        let shares = || self.counts.iter().map(|counts| 100.0 - counts[VIDEO_TRACK].missing_percent());
        shares().sum::<f64>().powi(2) / (self.counts.len() as f64 * shares().map(|share| share * share).sum::<f64>())
    }
}

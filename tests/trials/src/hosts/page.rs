//! The watch page in Chromium, through the balancer.

use super::{
    clients::{FRAME_RATE, HEALTHY_TIMEOUT},
    deployment::SITE,
    network::Host,
};
use crate::{
    expected::{Check, LIVE_PERCENT_MIN, SLACK, incomplete, with_target},
    link::Conditions,
    matrix::{
        Browser, Playback, Samples, Tab, poll,
        signal::{self, Layout, Tones},
        unroll,
    },
};
use anyhow::{Context as _, bail, ensure};
use proto::wire::hls_push::RESPONSE_DURATION;
use serde_json::json;
use std::time::Duration;
use tokio::time::sleep;

/// The client's link while failovers are measured.
pub(super) const NEARBY: Conditions = Conditions { round_trip: Duration::from_millis(20), ..Conditions::PERFECT };
/// The order of [`Pages`].
pub(super) const PROTOCOLS: [&str; 2] = ["WebRTC", "HLS"];
/// A page that shows fewer of the frames outside its freezes stutters.
const STEADY_PERCENT_MIN: f64 = 97.0;
/// What docs/cluster.md allows for the frames that Chromium decodes and does not paint.
const PAINTED_PERCENT_MIN: f64 = 92.0;
/// How [`play_on`] describes a stutter that those frames explain.
pub(super) const UNPAINTED: &str = "but Chromium drops decoded frames and shows only";

pub(super) struct Page<'a> {
    tab: Tab<'a>,
    /// From opening it to its first frame.
    pub(super) startup: Duration,
    pub(super) uses_hls: bool,
}

/// What the page showed during some time.
#[cfg_attr(test, derive(Default))]
pub(super) struct Shown {
    pub(super) frames_percent: f64,
    /// The same without the two longest freezes, which a fault and its end may cause.
    steady_percent: f64,
    /// `steady_percent` with the frames that Chromium decoded and did not paint.
    decoded_percent: f64,
    /// The frames in each second, which tell a third freeze from a lasting stutter.
    frame_rates: Vec<u32>,
    pub(super) restarts: u32,
    pub(super) deletions: u32,
    /// The longest time without a frame that is newer than all before it.
    pub(super) longest_freeze: Duration,
    pub(super) longest_silence: Duration,
    pub(super) concealed_percent: f64,
    /// What the page's banner says is missing, at the end.
    pub(super) limitation: Option<String>,
    /// The edge that answered its WebRTC session, at the end.
    pub(super) edge: Option<Host>,
}

impl Shown {
    fn between(start: &Samples, end: &Samples) -> anyhow::Result<Self> {
        let mut playback = Playback::default();
        let mut newest = None;
        end.append_to(&mut playback)?;
        unroll(&mut playback.frames);
        playback.frames.retain(|frame| {
            let is_new = frame.number > newest;
            newest = newest.max(frame.number);
            is_new
        });
        let count: u32 = playback.frames.iter().map(|frame| 1 + frame.uninspected).sum();
        let has_answered =
            |edge: &Host| end.player.answer.as_ref().is_some_and(|sdp| sdp.contains(&format!(" {} ", edge.public())));
        let times_ms = playback.frames.iter().map(|frame| frame.at_ms);
        let frozen_ms: f64 = gaps_ms(start.now, times_ms.clone(), end.now).iter().take(2).sum();
        let steady_ms = end.now - start.now - frozen_ms;
        let unpainted = end.player.unpainted_frames.saturating_sub(start.player.unpainted_frames);
        let percent =
            |frames: u32, ms: f64| (100.0 * 1_000.0 * f64::from(frames) / (ms * f64::from(FRAME_RATE))).floor();
        let frames_in_second = |from_ms: f64| {
            let frames = playback.frames.iter().filter(|frame| (from_ms..from_ms + 1_000.0).contains(&frame.at_ms));
            frames.map(|frame| 1 + frame.uninspected).sum()
        };
        let seconds = std::iter::successors(Some(start.now), |ms| Some(ms + 1_000.0)).take_while(|ms| *ms < end.now);
        Ok(Self {
            frame_rates: seconds.map(frames_in_second).collect(),
            frames_percent: percent(count, end.now - start.now),
            steady_percent: percent(count, steady_ms),
            decoded_percent: percent(count + unpainted, steady_ms),
            restarts: end.player.restarts.saturating_sub(start.player.restarts),
            deletions: end.player.deletions.saturating_sub(start.player.deletions),
            longest_freeze: longest_gap(start.now, times_ms, end.now)?,
            longest_silence: longest_silence(start.now, &playback, end.now)?,
            concealed_percent: 100.0 * (end.concealment.concealed - start.concealment.concealed)
                / (end.concealment.received - start.concealment.received),
            limitation: end.player.limitation.clone(),
            edge: Host::EDGES.into_iter().find(has_answered),
        })
    }
}

/// The intervals into which these times divide a period, longest first.
fn gaps_ms(from_ms: f64, times_ms: impl Iterator<Item = f64>, to_ms: f64) -> Vec<f64> {
    let mut times: Vec<_> = times_ms.filter(|at| (from_ms..to_ms).contains(at)).chain([from_ms, to_ms]).collect();
    times.sort_by(f64::total_cmp);
    let mut gaps: Vec<_> = times.array_windows().map(|[a, b]| b - a).collect();
    gaps.sort_by(|a, b| b.total_cmp(a));
    gaps
}

pub(super) fn longest_gap(from_ms: f64, times_ms: impl Iterator<Item = f64>, to_ms: f64) -> anyhow::Result<Duration> {
    Ok(Duration::try_from_secs_f64(gaps_ms(from_ms, times_ms, to_ms)[0] / 1_000.0)?)
}

/// The longest time without the right tones.
pub(super) fn longest_silence(from_ms: f64, playback: &Playback, to_ms: f64) -> anyhow::Result<Duration> {
    let blocks = signal::analyse(&playback.audio, Layout::Stereo).into_iter();
    longest_gap(from_ms, blocks.filter(|block| block.tones == Tones::Correct).map(|block| block.at_ms), to_ms)
}

impl<'a> Page<'a> {
    /// Waits for the first frame. `stream` may have a query or a fragment.
    pub(super) async fn open(browser: &'a Browser, stream: &str) -> anyhow::Result<Self> {
        Self::open_with(browser, stream, false).await
    }

    /// The requests of a `fresh` page are counted.
    pub(super) async fn open_with(browser: &'a Browser, stream: &str, fresh: bool) -> anyhow::Result<Self> {
        let url = format!("https://{SITE}/watch/{stream}");
        let tab = browser.open(&json!({ "role": "page", "url": url, "fresh": fresh })).await?;
        let first = async || {
            let samples = tab.take().await.ok()?;
            Some((samples.intact_frames().ok()?.first()?.at_ms, samples.player.hls))
        };
        let (first_ms, uses_hls) = poll(HEALTHY_TIMEOUT, first).await.context("the watch page shows no video")?;
        Ok(Self { tab, startup: Duration::try_from_secs_f64(first_ms / 1_000.0)?, uses_hls })
    }

    /// Opens it until the balancer gives its WebRTC session to `edge`, or to any.
    async fn open_at(browser: &'a Browser, stream: &str, edge: Option<Host>, fresh: bool) -> anyhow::Result<Self> {
        const ATTEMPTS_MAX: usize = 8;
        for attempt in 0..ATTEMPTS_MAX {
            let page = Self::open_with(browser, stream, fresh).await?;
            if !page.uses_hls && (edge.is_none() || page.watch(Duration::ZERO).await?.edge == edge) {
                return Ok(page);
            }
            page.close().await?;
            if attempt % 2 == 1 {
                // This shifts the balancer's round robin.
                reqwest::get(format!("https://{SITE}/rtc/v1/whep/any")).await?;
            }
        }
        bail!("the watch page does not use WebRTC at {edge:?}, even without the fault")
    }

    pub(super) async fn watch(&self, duration: Duration) -> anyhow::Result<Shown> {
        self.during(wait(duration)).await
    }

    pub(super) async fn during(&self, events: impl Future<Output = anyhow::Result<()>>) -> anyhow::Result<Shown> {
        let start = self.tab.take().await?;
        events.await?;
        Shown::between(&start, &self.tab.take().await?)
    }

    pub(super) async fn close(self) -> anyhow::Result<()> {
        self.tab.close().await
    }
}

pub(super) async fn wait(duration: Duration) -> anyhow::Result<()> {
    sleep(duration).await;
    Ok(())
}

/// A watch page for each of the [`PROTOCOLS`].
pub(super) struct Pages<'a>([Page<'a>; 2]);

impl<'a> Pages<'a> {
    /// `edge` is the one that the WebRTC session must have. The requests of `fresh` pages are counted.
    pub(super) async fn open(
        browser: &'a Browser,
        stream: &str,
        edge: Option<Host>,
        fresh: bool,
    ) -> anyhow::Result<Self> {
        let by_hls = format!("{stream}#without-webrtc");
        let (webrtc, hls) =
            tokio::try_join!(Page::open_at(browser, stream, edge, fresh), Page::open_with(browser, &by_hls, fresh))?;
        ensure!(hls.uses_hls, "the watch page without WebRTC does not use HLS");
        Ok(Self([webrtc, hls]))
    }

    /// For a stream that "Automatic" plays by HLS. The other page's viewer chooses WebRTC in the player's settings.
    pub(super) async fn open_automatic(browser: &'a Browser, stream: &str, edge: Host) -> anyhow::Result<Self> {
        let by_webrtc = format!("{stream}#choose-webrtc");
        let (webrtc, hls) =
            tokio::try_join!(Page::open_at(browser, &by_webrtc, Some(edge), false), Page::open(browser, stream))?;
        ensure!(hls.uses_hls, "the watch page does not choose HLS");
        Ok(Self([webrtc, hls]))
    }

    /// Waits until HLS is pushed by the edge of the WebRTC session, so that a fault there hits both. The balancer chooses again for each response.
    pub(super) async fn await_same_edge(&self) -> anyhow::Result<()> {
        const RESPONSES_MAX: u32 = 6;
        let [webrtc, hls] = &self.0;
        let is_same = async || {
            let wanted = webrtc.tab.take().await.ok()?.player.edge_id?;
            let pushing = hls.tab.take().await.ok()?.player.edge_id?;
            (pushing == wanted).then_some(())
        };
        poll(RESPONSES_MAX * RESPONSE_DURATION, is_same).await.context("the edge that is to fail does not push HLS")
    }

    /// Waits until both play smoothly, at their usual latency.
    pub(super) async fn settle(&self, when: &str) -> Check {
        const SAMPLE_DURATION: Duration = Duration::from_secs(4);
        const FREEZE_MAX: Duration = Duration::from_millis(400);
        /// More means that it is still catching up.
        const FRAMES_PERCENT_MAX: f64 = 103.0;
        let mut last = [(Duration::ZERO, 0.0); 2];
        let settled = poll(3 * SAMPLE_DURATION, async || {
            last = self
                .during(wait(SAMPLE_DURATION))
                .await
                .ok()?
                .map(|shown| (shown.longest_freeze, shown.frames_percent));
            last.iter().all(|(freeze, percent)| *freeze <= FREEZE_MAX && *percent <= FRAMES_PERCENT_MAX).then_some(())
        })
        .await;
        with_target(
            &format!("the watch pages are smooth {when}"),
            last.iter().all(|(_, percent)| *percent >= LIVE_PERCENT_MIN),
            settled.is_some(),
            &format!("their freezes and percentages of frames are {last:.0?}"),
        )
    }

    pub(super) async fn during(&self, events: impl Future<Output = anyhow::Result<()>>) -> anyhow::Result<[Shown; 2]> {
        let take = async || tokio::try_join!(self.0[0].tab.take(), self.0[1].tab.take());
        let start = take().await?;
        events.await?;
        let end = take().await?;
        Ok([Shown::between(&start.0, &end.0)?, Shown::between(&start.1, &end.1)?])
    }

    /// How many requests each makes in the next `duration`.
    pub(super) async fn requests(&self, duration: Duration) -> anyhow::Result<[usize; 2]> {
        let all = async || tokio::try_join!(self.0[0].tab.requests(), self.0[1].tab.requests());
        let start = all().await?;
        sleep(duration).await;
        let end = all().await?;
        Ok([end.0.len() - start.0.len(), end.1.len() - start.1.len()])
    }
}

/// Reports pages that did not open as a check, so that the case still reaches its checks of recordings or access.
pub(super) async fn settle_if_open(pages: &anyhow::Result<Pages<'_>>, when: &str) -> Check {
    match pages {
        Ok(pages) => pages.settle(when).await,
        Err(error) => incomplete(&format!("the watch pages open {when}"), error),
    }
}

/// Runs `events` even if the pages did not open.
pub(super) async fn shown_if_open(
    pages: &anyhow::Result<Pages<'_>>,
    events: impl Future<Output = anyhow::Result<()>>,
) -> anyhow::Result<Option<[Shown; 2]>> {
    match pages {
        Ok(pages) => pages.during(events).await.map(Some),
        Err(_) => events.await.map(|()| None),
    }
}

/// Checks each page's longest freeze against its limit, and that it does not stutter the rest of the time.
pub(super) fn play_on(fault: &str, shown: &[Shown; 2], limits: [Duration; 2]) -> Vec<Check> {
    let pages = PROTOCOLS.iter().zip(shown).zip(limits);
    pages.map(|((protocol, shown), limit)| plays_on(fault, protocol, shown, limit)).collect()
}

fn plays_on(fault: &str, protocol: &str, shown: &Shown, limit: Duration) -> Check {
    let Shown { longest_freeze, steady_percent, decoded_percent, frame_rates, .. } = shown;
    let resumes_in_time = *longest_freeze <= limit;
    let is_smooth = resumes_in_time && *steady_percent >= STEADY_PERCENT_MIN;
    // An expected failure matches these words, and must excuse neither a long freeze nor frames that never arrived.
    let only_paint_fails =
        resumes_in_time && *decoded_percent >= STEADY_PERCENT_MIN && *steady_percent >= PAINTED_PERCENT_MIN;
    let shows = if !is_smooth && only_paint_fails { UNPAINTED } else { "and shows" };
    let mut figure = format!(
        "it freezes for {longest_freeze:.2?} of at most {limit:?}, {shows} {steady_percent}% of the other frames"
    );
    if !is_smooth {
        figure = format!("{figure}; it decodes {decoded_percent}%, and shows in each second: {frame_rates:?}");
    }
    let plays = *longest_freeze <= limit + SLACK && *steady_percent >= LIVE_PERCENT_MIN;
    with_target(&format!("{fault}: the watch page plays on by {protocol}"), plays, is_smooth, &figure)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_player_that_never_resumes_is_frozen_until_the_end() {
        let gaps = |end_ms| gaps_ms(0.0, [30.0, 500.0].into_iter(), end_ms);
        assert_eq!(gaps(520.0), [470.0, 30.0, 20.0]);
        assert_eq!(gaps(9_000.0), [8_500.0, 470.0, 30.0]);
    }

    #[test]
    fn only_a_slight_stutter_of_decoded_frames_is_attributed_to_chromium() {
        let failure = |freeze_ms, steady_percent, decoded_percent| {
            let longest_freeze = Duration::from_millis(freeze_ms);
            let shown = Shown { longest_freeze, steady_percent, decoded_percent, ..Shown::default() };
            plays_on("fault", "WebRTC", &shown, Duration::from_secs(1)).failure.map(|failure| failure.to_string())
        };
        assert!(failure(500, 97.0, 100.0).is_none());
        assert!(failure(500, 92.0, 100.0).unwrap().contains(UNPAINTED));
        assert!(!failure(500, 91.0, 100.0).unwrap().contains(UNPAINTED), "more than the manual allows");
        assert!(!failure(500, 96.0, 96.0).unwrap().contains(UNPAINTED), "frames that were not decoded");
        assert!(!failure(1_100, 96.0, 100.0).unwrap().contains(UNPAINTED), "a long freeze");
    }
}

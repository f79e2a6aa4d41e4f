//! The real watch page in Chromium, judged by the frames and audio that it decodes.

use super::{
    installation::{Installation, Invitation, SITE},
    requests::{self, Requests},
    staff,
};
use crate::matrix::{
    Browser, Concealment, Playback, Programme, Samples, Tab, ffmpeg, poll,
    signal::{self, BLOCK_MS, Layout, Tones},
    unroll,
};
use anyhow::Context as _;
use reqwest::Url;
use serde_json::json;
use std::{collections::BTreeSet, time::Duration};

const FRAME_MS: f64 = 1_000.0 / 30.0;

/// Starts Chromium on the clients' side of the link.
pub async fn browser(installation: &Installation, tabs: u16) -> anyhow::Result<Browser> {
    let mut node = ffmpeg::program("node", "");
    node.env("RTC_SMOOTHING", "off");
    Browser::start_with(node, Some(SITE), &installation.root, &installation.logs.join("browser.log"), tabs).await
}

/// The same with a probe that records no audio, so that it costs the watch page no more than a bare player.
pub async fn video_browser(installation: &Installation, tabs: u16) -> anyhow::Result<Browser> {
    let mut node = ffmpeg::program("node", "");
    node.env("PROBE", "video");
    Browser::start_with(node, Some(SITE), &installation.root, &installation.logs.join("browser.log"), tabs).await
}

#[derive(Debug)]
pub struct WatchPage<'a> {
    tab: Tab<'a>,
    /// The page's time and concealment at the last reading.
    read_at_ms: f64,
    concealment: Concealment,
}

/// What the page played between two readings.
#[derive(Debug, Clone, Copy)]
pub struct Shown {
    pub video_missing_percent: f64,
    pub audio_missing_percent: f64,
    /// The median from the encoder to the screen. NaN without frames.
    pub latency_ms: f64,
    pub by_hls: bool,
}

impl<'a> WatchPage<'a> {
    /// Follows the link with an empty cache.
    pub async fn open(browser: &'a Browser, invitation: &Invitation) -> anyhow::Result<Self> {
        let tab = browser.open(&json!({ "role": "page", "url": invitation.link(), "fresh": true })).await?;
        Ok(Self { tab, read_at_ms: 0.0, concealment: Concealment::default() })
    }

    /// Signs in, and then opens the stream's own address with an empty cache.
    pub(super) async fn open_signed_in(browser: &'a Browser, invitation: &Invitation) -> anyhow::Result<Self> {
        let account = [staff::CHROMIUM_EMAIL, staff::PASSWORD];
        let tab = browser
            .open(&json!({ "role": "page", "url": invitation.page(), "fresh": true, "account": account }))
            .await?;
        Ok(Self { tab, read_at_ms: 0.0, concealment: Concealment::default() })
    }

    /// Waits until the video moves, and returns the time since the page was opened.
    pub async fn until_playing(&mut self, timeout: Duration) -> anyhow::Result<Duration> {
        let mut frames = Vec::new();
        let second_frame = poll(timeout, async || {
            frames.extend(self.take().await.ok()?.intact_frames().ok()?);
            frames.get(1).map(|frame| frame.at_ms)
        });
        Ok(Duration::try_from_secs_f64(second_frame.await.context("Chromium shows no video")? / 1_000.0)?)
    }

    /// What was played since the last call of this or of [`Self::until_playing`].
    pub async fn shown(&mut self, programme: &Programme) -> anyhow::Result<Shown> {
        let since = self.read_at_ms;
        let Concealment { concealed, received } = self.concealment;
        let mut playback = Playback::default();
        let samples = self.take().await?;
        samples.append_to(&mut playback)?;
        let frames = playback.frames.iter();
        let mut latencies: Vec<_> = frames
            .filter_map(|frame| Some(programme.age_ms(frame.number?, samples.time_origin + frame.at_ms)))
            .collect();
        latencies.sort_by(f64::total_cmp);
        let concealed =
            (samples.concealment.concealed - concealed) / (samples.concealment.received - received).max(1.0);
        Ok(Shown {
            video_missing_percent: 100.0 * video_missing(&mut playback, samples.now - since),
            audio_missing_percent: 100.0 * audio_missing(&playback, samples.now - since).max(concealed),
            latency_ms: latencies.get(latencies.len() / 2).copied().unwrap_or(f64::NAN),
            by_hls: samples.player.hls,
        })
    }

    async fn take(&mut self) -> anyhow::Result<Samples> {
        let samples = self.tab.take().await?;
        self.read_at_ms = samples.now;
        self.concealment = samples.concealment;
        Ok(samples)
    }

    /// Goes to the beginning of the recording.
    pub(super) async fn rewind(&mut self) -> anyhow::Result<()> {
        self.tab.rewind().await?;
        self.take().await.map(drop)
    }

    /// Every request so far. A file counts once, because a browser caches it.
    pub(super) async fn requests(&self) -> anyhow::Result<Requests> {
        let mut requests = Requests::new();
        for (method, url) in self.tab.requests().await? {
            let url = Url::parse(&url)?;
            let count = requests.entry(requests::kind(&method, &url)).or_default();
            *count = if requests::is_file(url.path()) { 1 } else { *count + 1 };
        }
        Ok(requests)
    }

    /// The paths of the scripts, styles and images that it has loaded.
    pub async fn files(&self) -> anyhow::Result<BTreeSet<String>> {
        self.tab.loaded().await?;
        let requests = self.requests().await?;
        let paths = requests.keys().filter_map(|kind| kind.split(' ').nth(1));
        Ok(paths.filter(|path| requests::is_file(path)).map(str::to_owned).collect())
    }

    pub async fn close(self) -> anyhow::Result<()> {
        self.tab.close().await
    }
}

/// The share of frames that were not shown intact. Frame numbers reveal skips, and the clock reveals stalls.
fn video_missing(playback: &mut Playback, elapsed_ms: f64) -> f64 {
    unroll(&mut playback.frames);
    playback.frames.retain(|frame| frame.number.is_some());
    playback.frames.dedup_by_key(|frame| frame.number);
    let numbers = || playback.frames.iter().filter_map(|frame| frame.number);
    let span = numbers().max().zip(numbers().min()).map_or(1, |(last, first)| last - first + 1);
    let shown: u32 = playback.frames.iter().map(|frame| 1 + frame.uninspected).sum();
    (1.0 - f64::from(shown) / (elapsed_ms / FRAME_MS).floor().max(span.into())).max(0.0)
}

/// The share of the time without the right tones. The start or end of a beep can spoil a single block.
fn audio_missing(playback: &Playback, elapsed_ms: f64) -> f64 {
    let blocks = signal::analyse(&playback.audio, Layout::Stereo);
    let heard = blocks.array_windows().filter(|[before, block]| {
        block.tones == Tones::Correct || (before.tones, block.tones) == (Tones::Correct, Tones::Wrong)
    });
    (1.0 - heard.count() as f64 * BLOCK_MS / elapsed_ms).max(0.0)
}

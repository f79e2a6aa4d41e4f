//! Encoder-to-screen latency of WHEP viewers, read from the frame numbers that Chromium displays.

use super::{Viewer, now_ms, recording::FRAME_MS};
use crate::cluster::root;
use anyhow::Context as _;
use std::time::Duration;
use supervisor::cluster::Cluster;
use tokio::time::sleep;
use trials::matrix::{Browser, Programme};

pub(crate) struct Encoding {
    /// FFmpeg's options.
    video: &'static str,
    /// The timestamp of the first video frame. A clip starts with its earliest packet: without B-frames, that is the AAC encoder's priming frame.
    first_frame_ms: f64,
}

pub(crate) const DEFAULTS: Encoding = Encoding { video: "-s 640x360 -c:v libx264", first_frame_ms: 0.0 };
pub(crate) const BASELINE: Encoding =
    Encoding { video: "-s 640x360 -c:v libx264 -profile:v baseline -g 60", first_frame_ms: 1_024.0 / 48.0 };
const CLIP_FRAMES: u32 = 48 * 30;
/// How long Chromium's jitter buffer gets to settle.
const SETTLE: Duration = Duration::from_secs(8);
const MEASURED: Duration = Duration::from_secs(10);

pub(crate) struct Source {
    pub(crate) programme: Programme,
    /// When frame 0 was sent.
    pub(crate) origin: f64,
}

impl Source {
    pub(crate) async fn start(Encoding { video, first_frame_ms }: Encoding) -> anyhow::Result<Self> {
        let programme = Programme::start(&root()?, video).await?;
        Ok(Self { programme, origin: now_ms() + first_frame_ms })
    }
}

#[derive(Default)]
pub(crate) struct Tally {
    pub(crate) latencies: Vec<f64>,
    /// From the encoder until the browser has the whole frame.
    pub(crate) arrivals: Vec<f64>,
    pub(crate) silent_sessions: u32,
    sent: u32,
    presented: u32,
    pub(crate) freezes: Vec<f64>,
    pub(crate) waits: Vec<f64>,
}

impl Tally {
    pub(crate) async fn watch(
        &mut self,
        browser: &Browser,
        cluster: &Cluster,
        url: &str,
        origin: f64,
    ) -> anyhow::Result<()> {
        let opened = now_ms();
        let viewer = Viewer::whep(browser, cluster, url, None, true).await?;
        sleep(SETTLE).await;
        let start = now_ms();
        sleep(MEASURED).await;
        let span = start..now_ms();
        let recording = viewer.close().await?;
        let numbered = || recording.frames(&span).iter().filter_map(|frame| Some((frame, frame.number?)));
        let ((first, from), (last, to)) = numbered().next().zip(numbered().next_back()).context("the video stopped")?;
        self.sent += (to + CLIP_FRAMES - from) % CLIP_FRAMES;
        self.presented += last.presented - first.presented;
        for (frame, number) in numbered() {
            let latency =
                (frame.at - origin - f64::from(number) * FRAME_MS).rem_euclid(f64::from(CLIP_FRAMES) * FRAME_MS);
            self.latencies.push(latency);
            self.arrivals.extend(frame.received_at.map(|received_at| latency - (frame.at - received_at)));
        }
        self.silent_sessions += u32::from(recording.is_silent());
        self.freezes.push(recording.longest_freeze(&span));
        self.waits.push(recording.time_until(&(opened..start), |_| true));
        Ok(())
    }

    pub(crate) fn missing_percent(&self) -> f64 {
        100.0 - 100.0 * f64::from(self.presented) / f64::from(self.sent)
    }
}

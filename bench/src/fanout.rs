//! What WHEP viewers cost an edge and get from it. `bench/README.md` describes each method.

mod cues;
mod latency;
mod limit;
mod peers;
mod scale;

use crate::{
    ffmpeg::{Clip, KEYFRAME_INTERVAL},
    process::Process,
    report::Report,
    viewers::{MEDIA_TIMEOUT, Sample},
};
use std::{path::Path, time::Duration};
use tokio::time::sleep;
use trials::{media::SessionHandle, trial::Scratch};

/// A whole number of GOPs.
const SAMPLE_DURATION: Duration = KEYFRAME_INTERVAL.saturating_mul(2);

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Part {
    /// Viewers per core, beside SRS and MediaMTX.
    Peers,
    /// The same with eight slices per frame, as x264's `zerolatency` makes on eight cores.
    Slices,
    /// CPU and memory at ten times the viewers and streams.
    Scale,
    /// Twice as many viewers as an edge admits.
    Limit,
    /// Encoder to screen in Chromium with Opus, beside MediaMTX.
    Latency,
    /// The same with AAC, which MediaMTX does not convert: alone, and among other viewers.
    LatencyAac,
    /// CPU per viewer with five cues a second, and without.
    Cues,
}

/// `baseline` is another edge-gateway for [`Part::Peers`] and [`Part::Slices`].
pub async fn run(part: Part, baseline: Option<&Path>) -> anyhow::Result<Report> {
    match part {
        Part::Peers => Box::pin(peers::run(&peers::ONE_SLICE, baseline)).await,
        Part::Slices => Box::pin(peers::run(&peers::EIGHT_SLICES, baseline)).await,
        Part::Scale => Box::pin(scale::run()).await,
        Part::Limit => Box::pin(limit::run()).await,
        Part::Cues => Box::pin(cues::run()).await,
        Part::Latency => Box::pin(latency::opus()).await,
        Part::LatencyAac => Box::pin(latency::aac()).await,
    }
}

async fn clip_720p(dir: &Scratch) -> anyhow::Result<Clip> {
    Clip::encode_as(dir, 1, "1280x720", "2M").await
}

/// Measures `process` once every viewer has had a keyframe and has caught up.
async fn sample(process: &Process, viewers: &[SessionHandle]) -> anyhow::Result<Sample> {
    for viewer in viewers {
        viewer.until(MEDIA_TIMEOUT, |stats| stats.late_ms[1] != 0).await?;
    }
    sleep(KEYFRAME_INTERVAL).await;
    Sample::measure(process, viewers, SAMPLE_DURATION).await
}

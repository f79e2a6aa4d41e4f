//! The media node of many WHIP publishers fails. Their viewers must soon have video again, in the same session and in sync with the audio.

use super::{Check, SLACK, check, with_target};
use crate::{
    hosts::{
        clients::{HEALTHY_TIMEOUT, Lab, whep_session},
        deployment::{Failure, edge_url},
        network::{CORE_PUBLIC, Host},
    },
    media::{self, Clip, PublishOptions, SessionHandle, Source, TestPicture},
};
use anyhow::Context as _;
use futures_util::future::join_all;
use proto::NodeId;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// One in this many streams has audio, and is encoded in real time.
const AUDIO_ONE_IN: usize = 4;
/// Viewers are observed for this long before, during and after the move.
const PERIOD: Duration = Duration::from_secs(3);
const SYNC_CHANGE_TARGET_MS: u32 = 40;
/// The least delays of a period hardly depend on the load.
const SYNC_CHANGE_MAX_MS: u32 = 250;

#[derive(Debug, Clone, Copy)]
pub(super) enum NodeFault {
    Failed(Failure),
    Restarted,
    Drained,
}

struct GapLimits {
    median_ms: u128,
    longest_ms: u128,
}

impl NodeFault {
    const fn name(self) -> &'static str {
        match self {
            Self::Failed(failure) => failure.name(),
            Self::Restarted => "restarted",
            Self::Drained => "drained",
        }
    }

    const fn limits(self) -> GapLimits {
        match self {
            Self::Failed(Failure::Killed) => GapLimits { median_ms: 150, longest_ms: 500 },
            Self::Restarted => GapLimits { median_ms: 300, longest_ms: 1_000 },
            Self::Failed(Failure::Frozen) | Self::Drained => GapLimits { median_ms: 500, longest_ms: 1_000 },
        }
    }

    async fn inject(self, lab: &mut Lab, node: &str) -> anyhow::Result<()> {
        match self {
            Self::Failed(failure) => lab.deployment.fail(node, failure).await,
            Self::Restarted => lab.deployment.stop_and_start(node).await,
            Self::Drained => Ok(lab.deployment.api.drain(node, true).await?),
        }
    }
}

struct WatchedStream {
    node: NodeId,
    /// One at each edge.
    viewers: Vec<SessionHandle>,
    _publisher: SessionHandle,
}

impl WatchedStream {
    async fn start(lab: &Lab, edge: Host, source: Source) -> anyhow::Result<Self> {
        let created = lab.stream().await?;
        let options = PublishOptions {
            url: format!("{}/rtc/v1/whip/{}", edge_url(edge), created.stream.id),
            token: Some(created.stream_key.clone()),
            local_ip: Some(CORE_PUBLIC.into()),
            source,
            ..PublishOptions::default()
        };
        let publisher = media::publish(options).await?;
        publisher.until(HEALTHY_TIMEOUT, |stats| stats.frames_video > 1).await?;
        let mut viewers = Vec::new();
        for edge in Host::EDGES {
            let viewer = whep_session(edge, created.stream.id.as_str()).await?;
            viewer.until(HEALTHY_TIMEOUT, |stats| stats.frames_video > 1).await?;
            viewers.push(viewer);
        }
        let node = lab.live(&created).await.and_then(|live| live.node).context("a stream is not live")?;
        Ok(Self { node, viewers, _publisher: publisher })
    }
}

pub(super) async fn play(lab: &mut Lab, publishers: u16, fault: NodeFault) -> anyhow::Result<Vec<Check>> {
    let clip = Clip::moving(30).await?;
    let count = usize::from(publishers);
    let mut streams = Vec::new();
    for edge in Host::EDGES.into_iter().cycle().take(count) {
        let source = if streams.len() < count.div_ceil(AUDIO_ONE_IN) {
            Source::TestPicture(TestPicture { width: 160, height: 90, video_kbps: 100, ..TestPicture::default() })
        } else {
            Source::Clip(clip.clone())
        };
        streams.push(Box::pin(WatchedStream::start(lab, edge, source)).await?);
    }
    // The first stream has audio.
    let node = &streams[0].node;
    let viewers: Vec<_> = streams.iter().filter(|it| it.node == *node).flat_map(|it| &it.viewers).collect();
    let observe_all = |duration| join_all(viewers.iter().map(move |viewer| observe(viewer, duration)));

    let before = observe_all(PERIOD).await;
    let (injected, during) = tokio::join!(fault.inject(lab, node.as_str()), observe_all(2 * PERIOD));
    injected?;
    let after = observe_all(PERIOD).await;

    let mut gaps_ms: Vec<_> = during.iter().map(|seen| seen.longest_gap.as_millis()).collect();
    gaps_ms.sort_unstable();
    let median_ms = gaps_ms[gaps_ms.len() / 2];
    let longest_ms = gaps_ms[gaps_ms.len() - 1];
    let sync_changes = before.iter().zip(&after).filter_map(|(a, b)| Some(a.audio_lag_ms?.abs_diff(b.audio_lag_ms?)));
    let sync_change_ms = sync_changes.max().context("no viewer has audio")?;
    let lost = viewers.iter().filter(|viewer| viewer.stats().state.ended()).count();
    let name = |claim| format!("the node of WHIP publishers is {}: {claim}", fault.name());
    let limits = fault.limits();
    Ok(vec![
        check(&name("viewers keep their sessions"), lost == 0, &format!("{lost} of {} ended", viewers.len())),
        with_target(
            &name("video goes on"),
            longest_ms <= SLACK.as_millis() && after.iter().all(|seen| seen.longest_gap < PERIOD),
            median_ms <= limits.median_ms && longest_ms <= limits.longest_ms,
            &format!(
                "the median gap is {median_ms} ms, and the longest {longest_ms} ms, of {gaps_ms:?} with {count} publishers"
            ),
        ),
        with_target(
            &name("audio stays in sync"),
            sync_change_ms <= SYNC_CHANGE_MAX_MS,
            sync_change_ms <= SYNC_CHANGE_TARGET_MS,
            &format!("it shifts by up to {sync_change_ms} ms"),
        ),
    ])
}

struct Observation {
    longest_gap: Duration,
    /// The least delay of audio, less that of video. `None` if no audio arrived.
    audio_lag_ms: Option<i32>,
}

async fn observe(viewer: &SessionHandle, duration: Duration) -> Observation {
    let mut updates = viewer.watch();
    let first = *updates.borrow_and_update();
    let mut frames = first.frames_video;
    let mut frame_at = Instant::now();
    let end = frame_at + duration;
    let mut longest_gap = Duration::ZERO;
    let [mut audio_ms, mut video_ms] = first.late_ms;
    while let Ok(Ok(())) = timeout_at(end, updates.changed()).await {
        let stats = *updates.borrow_and_update();
        audio_ms = audio_ms.min(stats.late_ms[0]);
        video_ms = video_ms.min(stats.late_ms[1]);
        if stats.frames_video != frames {
            longest_gap = longest_gap.max(frame_at.elapsed());
            frames = stats.frames_video;
            frame_at = Instant::now();
        }
    }
    let has_audio = updates.borrow().frames_audio > first.frames_audio;
    Observation {
        longest_gap: longest_gap.max(end.saturating_duration_since(frame_at)),
        audio_lag_ms: has_audio.then(|| audio_ms.saturating_sub(video_ms)),
    }
}

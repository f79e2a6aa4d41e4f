//! Thumbnails: a recent keyframe, decoded by an ffmpeg child.
//!
//! They are made only on request, and a live stream's is cached for 10 s. At most two children run at once. Each reads
//! at most 4 MiB from a pipe, may use only one demuxer, and is killed when it takes too long.

use super::{Ask, Hls, etag, peers::StatusQuery, serve::START_TIMEOUT};
use crate::{
    config::Ffmpeg,
    error::ApiError,
    pipeline::stream::{Phase, StreamState},
};
use bytes::Bytes;
use media::hls::{Container, Layout, Window};
use proto::StreamId;
use std::{io, sync::Arc, time::Duration};
use tokio::sync::Semaphore;

/// How long a picture is shown, and a stream without one is not tried again.
pub(crate) const KEPT_FOR: Duration = Duration::from_secs(10);
/// Pictures kept at most, under 100 KiB each.
const KEPT_MAX: u64 = 1_000;
/// Children at once.
const CHILDREN_MAX: usize = 2;
/// How long somebody waits for a child's turn, and how long a child may run.
const TURN_WITHIN: Duration = Duration::from_secs(8);
const CUT_WITHIN: Duration = Duration::from_secs(8);
/// Bytes of a segment that are read: its first frame is a keyframe.
const INPUT_MAX: usize = 4 * 1024 * 1024;
/// Largest picture, in bytes.
const OUTPUT_MAX: u64 = 512 * 1024;

#[derive(Debug)]
pub(crate) struct Jpeg {
    pub(crate) body: Bytes,
    pub(crate) etag: String,
}

/// The pictures of this edge.
#[derive(Debug)]
pub(super) struct Thumbnails {
    ffmpeg: Ffmpeg,
    /// By stream and [`super::access::Right::from_ms`].
    kept: moka::future::Cache<(StreamId, u64), Option<Arc<Jpeg>>>,
    room: Semaphore,
}

impl Thumbnails {
    pub(super) fn new(ffmpeg: Ffmpeg) -> Self {
        let kept = moka::future::Cache::builder().max_capacity(KEPT_MAX).time_to_live(KEPT_FOR).build();
        Self { ffmpeg, kept, room: Semaphore::new(CHILDREN_MAX) }
    }

    async fn extract(&self, input: &[u8], container: Container) -> io::Result<Jpeg> {
        let busy = |_| io::Error::other("too many are being cut");
        let _room =
            tokio::time::timeout(TURN_WITHIN, self.room.acquire()).await.map_err(busy)?.map_err(io::Error::other)?;
        let mut command = command(&self.ffmpeg, container)?;
        let input = &input[..input.len().min(INPUT_MAX)];
        // The timeout drops the future, which kills the child.
        let slow = |_| io::Error::other("ffmpeg took too long and was killed");
        let body = tokio::time::timeout(CUT_WITHIN, command.output(input, OUTPUT_MAX)).await.map_err(slow)??;
        Ok(Jpeg { etag: etag(&body), body })
    }
}

fn command(ffmpeg: &Ffmpeg, container: Container) -> io::Result<crate::pipeline::ffmpeg::Command> {
    let demuxer = match container {
        Container::Ts => "mpegts",
        Container::Fmp4 => "mp4",
    };
    let mut command = crate::pipeline::ffmpeg::Command::new(ffmpeg, demuxer, &[])?;
    command.args([
        "-an",
        "-sn",
        "-dn",
        "-frames:v",
        "1",
        "-vf",
        "scale='round(min(640,iw*sar)/2)*2':'round(ow/dar/2)*2',setsar=1",
    ]);
    command.args(["-c:v", "mjpeg", "-q:v", "5", "-f", "image2pipe", "pipe:1"]);
    Ok(command)
}

impl Hls {
    /// The first frame of `input` as a JPEG.
    pub(crate) async fn extract_frame(&self, input: Bytes, container: Container) -> Result<Jpeg, ApiError> {
        self.thumbnails.extract(&input, container).await.map_err(|error| {
            if error.kind() == io::ErrorKind::NotFound {
                return ApiError::ThumbnailsOff;
            }
            tracing::info!(%error, "cannot make a recording's thumbnail: {error}");
            ApiError::ThumbnailAbsent
        })
    }

    /// Asks the packager first, so that a page of thumbnails does not make this edge replicate every stream.
    async fn keyframe(&self, stream: &StreamId, from_ms: u64) -> Option<Bytes> {
        let placement = self.cluster.replica.placements(|all| all.get(stream).cloned()).map(Arc::new);
        let state = StreamState { phase: Phase::Live, placement, ..StreamState::default() };
        if self.channels.get(stream).is_none()
            && let Some((edge, _)) = self.channels.survey(stream, &state, StatusQuery::default()).await.packager(stream)
        {
            match self.channels.keyframe_of(edge, stream, from_ms).await {
                Ok(keyframe) => return Some(keyframe),
                Err(error) => {
                    tracing::debug!(stream.id = %stream, peer = %edge, %error, "no keyframe from the packager")
                }
            }
        }
        let channel = self
            .channels
            .get(stream)
            .or_else(|| self.channels.open(stream).ok().and_then(|_| self.channels.get(stream)))?;
        let has_segment = |window: &Window| window.is_playable(Layout::short(Container::Ts)) && !window.is_ended();
        let keyframe = |window: &Window| has_segment(window).then(|| window.keyframe());
        channel.wait_for(START_TIMEOUT, |state| state.view(from_ms, |window, _| keyframe(window))).await?
    }

    /// A picture of a live stream's recent keyframe, made at most [`KEPT_FOR`] ago.
    pub(crate) async fn thumbnail(self: &Arc<Self>, stream: &StreamId, ask: &Ask) -> Result<Arc<Jpeg>, ApiError> {
        let right = match self.may_watch(stream, ask).await {
            Ok(right) => right,
            Err(ApiError::StreamNotLive | ApiError::StreamNotFound) => return Err(ApiError::ThumbnailAbsent),
            Err(error) => return Err(error),
        };
        let count = |hls: &Self, outcome| hls.cluster.metrics.hls.thumbnails.with_label_values(&[outcome]).inc();
        if self.thumbnails.ffmpeg == Ffmpeg::Off {
            return Err(ApiError::ThumbnailsOff);
        }
        let key = (stream.clone(), right.from_ms);
        if let Some(kept) = self.thumbnails.kept.get(&key).await {
            count(self, "kept");
            return kept.ok_or(ApiError::ThumbnailAbsent);
        }
        let inner = self.clone();
        let cut = async move {
            let (stream, from_ms) = &key;
            let make = async {
                let keyframe = inner.keyframe(stream, *from_ms).await.ok_or(ApiError::ThumbnailAbsent)?;
                match inner.thumbnails.extract(&keyframe, Container::Fmp4).await {
                    Ok(jpeg) => {
                        count(&inner, "cut");
                        Ok(Some(Arc::new(jpeg)))
                    }
                    // There is no such program.
                    Err(error) if error.kind() == io::ErrorKind::NotFound => Err(ApiError::ThumbnailsOff),
                    Err(error) => {
                        tracing::info!(stream.id = %stream, %error, "no thumbnail: {error}");
                        count(&inner, "failed");
                        Ok(None)
                    }
                }
            };
            inner.thumbnails.kept.try_get_with(key.clone(), make).await.map_err(|error| ApiError::clone(&error))
        };
        // A task of its own: others wait for it when this client hangs up.
        let jpeg = tokio::spawn(cut).await.map_err(|_| ApiError::Internal)??.ok_or(ApiError::ThumbnailAbsent)?;
        self.confirm(stream, right).await.map(|()| jpeg)
    }
}

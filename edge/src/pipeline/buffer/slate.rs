//! Writes a stream's slate into a buffer during the reconnect window. It makes no claim, so it cannot extend that window.

use super::Intake;
use crate::{
    cluster::Cluster,
    config::Ffmpeg,
    pipeline::{
        ffmpeg,
        pace::Pace,
        stream::{Phase, Stream},
    },
};
use bytes::Bytes;
use media::{
    Buffer, MediaTime,
    format::flv::read_file,
    slate::{Format, Slate, VideoFormat},
};
use moka::future::Cache;
use parking_lot::Mutex;
use proto::{StreamId, internal::Cover};
use std::{io, sync::Arc, time::Duration};
use tokio::{
    sync::Semaphore,
    time::{sleep, timeout},
};

/// The wait before a slate starts, which gives a backup encoder time to take over.
const START_DELAY: Duration = Duration::from_millis(500);
const WRITE_INTERVAL: Duration = Duration::from_millis(20);
/// The slate also covers this much of the time before it was ready, so that players with a buffer do not stall.
const BACKLOG_MAX: Duration = Duration::from_secs(3);
/// How long a stream's slate, or that it has none, is remembered.
const CACHE_TTL: Duration = Duration::from_secs(3);
const ENCODERS_MAX: usize = 2;
const ENCODE_TIMEOUT: Duration = Duration::from_secs(20);
const GOP_SIZE_MAX: u64 = 4 * 1024 * 1024;
/// For a stream without a cover.
const BLACK_PGM: &[u8] = b"P5 2 2 255\n\0\0\0\0";

#[derive(Debug)]
pub(crate) struct Slates {
    cluster: Arc<Cluster>,
    ffmpeg: Ffmpeg,
    encoder: String,
    /// Each GOP as FLV.
    gops: Cache<(StreamId, Option<VideoFormat>), Option<Bytes>>,
    encoders: Semaphore,
}

impl Slates {
    pub(crate) fn new(cluster: Arc<Cluster>, ffmpeg: Ffmpeg, encoder: String) -> Self {
        let gops = Cache::builder().time_to_live(CACHE_TTL).build();
        Self { cluster, ffmpeg, encoder, gops, encoders: Semaphore::new(ENCODERS_MAX) }
    }

    /// Never returns.
    pub(crate) async fn cover_outages(&self, stream: &Stream, intake: &Mutex<Intake>) {
        let mut state = stream.state();
        while state.wait_for(|state| state.phase == Phase::Interrupted).await.is_ok() {
            // A publisher that still sends must not look silent between two batches.
            let _urgency = stream.pacing().require(Pace::Buffer);
            sleep(START_DELAY).await;
            let (buffer, left_at) = {
                let intake = intake.lock();
                (intake.buffer.clone(), intake.received_at)
            };
            if state.borrow().phase != Phase::Interrupted || left_at.elapsed() < START_DELAY / 2 {
                continue;
            }
            let (Some(format), Some(end)) = buffer.read(|buffer| (Format::of(buffer), Buffer::end(buffer))) else {
                continue;
            };
            let key = (stream.id().clone(), format.video.clone());
            let gop = self.gops.get_with_by_ref(&key, Box::pin(self.gop(&key.0, key.1.as_ref()))).await;
            let Some(mut slate) = gop.and_then(|gop| Slate::new(&format, read_file(&gop))) else { continue };
            let skipped = left_at.elapsed().saturating_sub(BACKLOG_MAX);
            let start = end + MediaTime::from(skipped + WRITE_INTERVAL);
            while state.borrow().phase != Phase::Ended {
                {
                    let mut intake = intake.lock();
                    if intake.received_at != left_at {
                        break;
                    }
                    while let Some(frame) = slate.next_before(left_at.elapsed().saturating_sub(skipped).into()) {
                        let dts = start + frame.dts;
                        intake.push_slate(frame.at(dts));
                    }
                }
                sleep(WRITE_INTERVAL).await;
            }
        }
        std::future::pending().await
    }

    /// `None` if the stream is to have no slate now.
    async fn gop(&self, stream: &StreamId, video: Option<&VideoFormat>) -> Option<Bytes> {
        let cover = self.cluster.control.slate(stream).await.ok()??;
        let Some(video) = video else { return Some(Bytes::new()) };
        let result = timeout(ENCODE_TIMEOUT, self.encode(&cover, video)).await.unwrap_or_else(|late| Err(late.into()));
        if let Err(error) = &result {
            tracing::warn!(stream.id = %stream, %error, "cannot encode a slate");
            self.cluster.metrics.outputs.slate_failures.inc();
        }
        result.ok()
    }

    async fn encode(&self, cover: &Cover, video: &VideoFormat) -> io::Result<Bytes> {
        let _turn = self.encoders.acquire().await.map_err(io::Error::other)?;
        let (demuxer, image) = match cover.content_type.as_deref() {
            Some("image/jpeg") => ("jpeg_pipe", &cover.image[..]),
            Some("image/png") => ("png_pipe", &cover.image[..]),
            Some("image/webp") => ("webp_pipe", &cover.image[..]),
            _ => ("pgm_pipe", BLACK_PGM),
        };
        let mut command = ffmpeg::Command::new(&self.ffmpeg, demuxer, &[])?;
        command.use_hardware(self.encoder != "libx264").args(video.arguments(&self.encoder));
        command.output(image, GOP_SIZE_MAX).await
    }
}

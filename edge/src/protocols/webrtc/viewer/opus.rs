//! Converts a stream's audio to Opus. MP3 and AAC-LC are decoded in process; ffmpeg first turns other AAC into that.

use crate::{
    metrics::{DropReason, MediaMetrics},
    pipeline::{
        stream::Stream,
        transcode::{Converter, Transcoder},
        upstream::Upstream,
    },
};
use audio::{Error, OpusConverter, Packet};
use bytes::Bytes;
use media::{
    Frame,
    codec::{
        Codec,
        aac::{Core, NoCore},
    },
};
use std::sync::Arc;

/// An ffmpeg for the frames of one configuration.
struct Ffmpeg {
    config: Bytes,
    converter: Converter,
}

pub(super) struct Opus {
    stream: Stream,
    transcoder: Arc<Transcoder>,
    metrics: MediaMetrics,
    /// Made for the first frame, and again after a failure.
    converter: Option<OpusConverter>,
    ffmpeg: Option<Ffmpeg>,
}

impl Opus {
    pub(super) fn new(upstream: &Upstream, stream: Stream) -> Self {
        let transcoder = upstream.transcoder.clone();
        let metrics = upstream.cluster.metrics.media.clone();
        Self { stream, transcoder, metrics, converter: None, ffmpeg: None }
    }

    /// Appends the packets that are ready. Those of a frame that goes through ffmpeg come from [`Self::receive_converted`].
    pub(super) fn push(&mut self, frame: &Frame, out: &mut Vec<Packet>) {
        let aac = frame.format().filter(|format| format.codec == Codec::Aac).map(|format| &format.config);
        self.ffmpeg.take_if(|ffmpeg| Some(&ffmpeg.config) != aac);
        if let Some(config) = aac.filter(|config| self.ffmpeg.is_none() && needs_ffmpeg(config, frame)) {
            let converter = Converter::for_viewers(self.transcoder.clone(), &self.stream);
            self.ffmpeg = Some(Ffmpeg { config: config.clone(), converter });
        }
        // Without ffmpeg, HE-AAC still has its core.
        if !self.ffmpeg.as_mut().is_some_and(|ffmpeg| ffmpeg.converter.push(frame)) {
            self.convert(frame, out);
        }
    }

    /// Waits for ffmpeg's next output, and appends its packets. Cancel safe.
    pub(super) async fn receive_converted(&mut self, out: &mut Vec<Packet>) {
        let Some(ffmpeg) = &mut self.ffmpeg else { return std::future::pending().await };
        let frame = ffmpeg.converter.next().await;
        self.convert(&frame, out);
    }

    fn convert(&mut self, frame: &Frame, out: &mut Vec<Packet>) {
        let converter = match &mut self.converter {
            Some(converter) => Ok(converter),
            empty => OpusConverter::new().map(|converter| empty.insert(converter)),
        };
        let Err(error) = converter.and_then(|converter| converter.push(frame, out)) else { return };
        self.metrics.dropped(DropReason::UndecodableAudio, 1);
        if !matches!(error, Error::Undecodable) && self.converter.take().is_some() {
            tracing::warn!(stream.id = %self.stream.id(), %error, "cannot convert audio to Opus");
        }
    }
}

fn needs_ffmpeg(config: &[u8], frame: &Frame) -> bool {
    !config.is_empty()
        && Core::parse(config, frame.data()).map_or_else(|why| why == NoCore::Unsupported, |core| core.has_sbr)
}

//! Turns a playback into FLV tags, with timestamps that start at 0.

use super::Playback;
use crate::metrics::DropReason;
use bytes::Bytes;
use media::{
    Frame, PerTrack, SilentTrack, TrackKind,
    format::flv::{Body, Muxer, Tag, file_header},
};
use std::collections::VecDeque;

#[derive(Debug)]
pub(crate) struct FlvPlayback {
    playback: Playback,
    muxer: Muxer,
    silence: Option<Box<SilentTrack>>,
    batch: VecDeque<Tag<Body>>,
}

impl From<Playback> for FlvPlayback {
    fn from(playback: Playback) -> Self {
        Self { playback, muxer: Muxer::default(), silence: None, batch: VecDeque::new() }
    }
}

impl FlvPlayback {
    /// Waits until the stream's tracks are known. From then on, the tags include silence whenever it has no audio.
    pub(crate) async fn ensure_audio(&mut self) {
        self.playback.catalog().await;
        self.silence = SilentTrack::new(self.playback.reader.newest(TrackKind::Audio)).map(Box::new);
    }

    /// Waits until there may be a tag.
    pub(crate) async fn ready(&self) {
        if self.batch.is_empty() {
            self.playback.ready().await;
        }
    }

    /// The next tag, if there is one.
    pub(crate) fn next(&mut self) -> Option<Tag<Body>> {
        if self.batch.is_empty() {
            self.fill_batch();
        }
        self.batch.pop_front()
    }

    fn fill_batch(&mut self) {
        let mut rejected = 0;
        let mut write = |frame: &Frame| rejected += u64::from(!self.muxer.push(frame, &mut self.batch));
        self.playback.read(|frame| match &mut self.silence {
            Some(silence) => silence.push(frame, &mut write),
            None => write(frame),
        });
        if rejected > 0 {
            self.playback.upstream.cluster.metrics.media.dropped(DropReason::BeforeKeyframe, rejected);
        }
    }

    /// Continues with the headers and the newest keyframe, as after a pause.
    pub(crate) fn restart(&mut self) {
        self.playback.reader.restart();
        self.batch.clear();
        self.muxer.repeat_headers();
    }

    /// The file header. Players ignore tracks that it omits and wait for tracks that it lists, so audio that the encoder has announced is
    /// listed, and is silence until it starts.
    pub(crate) async fn header(&mut self) -> Bytes {
        let catalog = self.playback.catalog().await;
        let [audio, video] = TrackKind::ALL.map(|kind| catalog.main(kind).is_some());
        if !audio && catalog.announces_audio() {
            self.silence = SilentTrack::new(None).map(Box::new);
        }
        Bytes::copy_from_slice(&file_header(PerTrack { audio: audio || self.silence.is_some(), video }))
    }

    /// The next part of the file.
    pub(crate) fn chunk(&mut self) -> Option<Bytes> {
        self.fill_batch();
        to_chunk(self.batch.drain(..))
    }

    /// A part of the file that does not affect playback.
    pub(crate) fn keepalive(&self) -> Option<Bytes> {
        to_chunk(self.muxer.keepalive().map(Into::into))
    }
}

fn to_chunk(tags: impl IntoIterator<Item = Tag<Body>>) -> Option<Bytes> {
    let mut chunk = Vec::new();
    tags.into_iter().for_each(|tag| tag.write(&mut chunk));
    (!chunk.is_empty()).then(|| chunk.into())
}

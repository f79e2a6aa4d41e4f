//! A viewer's or restream's view of a stream: FLV tags from a keyframe on, with timestamps that start at 0.

use super::SharedBuffer;
use crate::metrics::{DropReason, MediaMetrics, Metrics};
use bytes::Bytes;
use kit::metrics::IntCounter;
use media::{
    Buffer, Cursor, Frame, MediaTime, PerTrack, SilentTrack, TrackKind,
    format::flv::{
        Body, Muxer, Tag, {self},
    },
};
use proto::SessionId;
use std::{collections::VecDeque, sync::Arc, time::Duration};

/// About how many bytes are taken from the buffer at once, and make one chunk of an FLV response.
const BATCH_LEN: usize = 64 * 1024;
/// The longest wait for a second track before the FLV header is written.
const TRACKS_TIMEOUT: Duration = Duration::from_secs(3);
/// Audio has started after this much video.
const AUDIO_PROBE: MediaTime = MediaTime::from_millis(1_000);
/// Video has started after this much audio. A WebRTC publisher's video reaches RTMP with the next keyframe, which SRS requests every 2 s.
const VIDEO_PROBE: MediaTime = MediaTime::from_millis(3_000);

#[derive(Debug)]
pub(crate) struct Reader {
    buffer: Arc<SharedBuffer>,
    cursor: Cursor,
    muxer: Muxer,
    silence: Option<Box<SilentTrack>>,
    batch: VecDeque<Tag<Body>>,
    metrics: MediaMetrics,
    skips: IntCounter,
}

impl Reader {
    pub(crate) fn new(buffer: Arc<SharedBuffer>, metrics: &Metrics) -> Self {
        let (cursor, skips, metrics) = (buffer.read(Buffer::cursor), metrics.rtmp.skips.clone(), metrics.media.clone());
        Self { buffer, cursor, muxer: Muxer::default(), silence: None, batch: VecDeque::new(), metrics, skips }
    }

    /// See [`Cursor::set_not_before`].
    pub(crate) const fn set_not_before(&mut self, unix_ms: u64) {
        self.cursor.set_not_before(unix_ms);
    }

    /// Waits until the stream's tracks are known. From then on, the tags include silence whenever it has no audio.
    pub(crate) async fn ensure_audio(&mut self) {
        self.ready().await;
        self.tracks_known().await;
        self.silence = SilentTrack::new(self.newest(TrackKind::Audio)).map(Box::new);
    }

    /// The next tag, if there is one.
    pub(crate) fn next(&mut self) -> Option<Tag<Body>> {
        self.fill_batch();
        self.batch.pop_front()
    }

    fn fill_batch(&mut self) {
        if !self.batch.is_empty() {
            return;
        }
        let (mut len, mut rejected) = (0, 0);
        self.buffer.read(|buffer| {
            while len < BATCH_LEN
                && let Some(frame) = buffer.read(&mut self.cursor)
            {
                let mut write = |frame: &Frame| {
                    if self.muxer.push(frame, &mut self.batch) {
                        len += size_of::<Tag>() + frame.data().len();
                    } else {
                        rejected += 1;
                    }
                };
                match &mut self.silence {
                    Some(silence) => silence.push(frame, write),
                    None => write(frame),
                }
            }
        });
        if rejected > 0 {
            self.metrics.dropped(DropReason::BeforeKeyframe, rejected);
        }
        self.count_skipped();
    }

    /// The next frames, for a reader that takes no tags.
    pub(crate) fn frames(&mut self) -> Vec<Frame> {
        self.take(|frame, _, _| frame.clone())
    }

    /// [`Self::frames`], each with its [`Buffer::received_ms`].
    pub(crate) fn dated_frames(&mut self) -> Vec<(Frame, Option<u64>)> {
        self.take(|frame, buffer, cursor| (frame.clone(), buffer.received_ms(cursor)))
    }

    /// [`Self::frames`] without those of earlier publishers, and whose they are.
    pub(crate) fn current_frames(&mut self) -> Option<(SessionId, Vec<Frame>)> {
        let publisher = self.buffer.publisher_from();
        let is_current = |cursor: &Cursor| publisher.is_some_and(|(_, first)| cursor.has_reached(first));
        let frames = self.take(|frame, _, cursor| is_current(cursor).then(|| frame.clone()));
        Some((publisher?.0, frames.into_iter().flatten().collect()))
    }

    /// See [`Buffer::newest`].
    pub(crate) fn newest(&self, track: TrackKind) -> Option<MediaTime> {
        self.buffer.read(|buffer| buffer.newest(track))
    }

    fn take<T>(&mut self, copy: impl Fn(&Frame, &Buffer, &Cursor) -> T) -> Vec<T> {
        let (mut frames, mut len) = (Vec::new(), 0);
        self.buffer.read(|buffer| {
            while len < BATCH_LEN
                && let Some(frame) = buffer.read(&mut self.cursor)
            {
                len += size_of::<Frame>() + frame.data().len();
                frames.push(copy(frame, buffer, &self.cursor));
            }
        });
        self.count_skipped();
        frames
    }

    fn count_skipped(&mut self) {
        if let skipped @ 1.. = self.cursor.take_skipped() {
            self.skips.inc();
            self.metrics.dropped(DropReason::SlowReader, skipped);
        }
    }

    /// Continues with the headers and the newest keyframe, as after a pause.
    pub(crate) fn restart(&mut self) {
        self.cursor.restart();
        self.batch.clear();
        self.muxer.repeat_headers();
    }

    /// Waits until there is something to read.
    pub(crate) async fn ready(&self) {
        if self.batch.is_empty() {
            self.buffer.wait_until(|buffer| buffer.read(&mut self.cursor.clone()).is_some()).await;
        }
    }

    /// Waits for a track that starts late. A stream that stalls meanwhile keeps the tracks it has.
    pub(crate) async fn tracks_known(&self) {
        tokio::time::timeout(TRACKS_TIMEOUT, self.buffer.wait_until(has_all_tracks)).await.ok();
    }

    /// The FLV file header. Players ignore tracks that it omits and wait for tracks that it lists, and MP3 has no sequence header to announce it.
    pub(crate) async fn flv_header(&self) -> Bytes {
        self.tracks_known().await;
        let PerTrack { audio, video } = self.buffer.read(tracks);
        Bytes::copy_from_slice(&flv::file_header(audio, video))
    }

    /// The next tags as FLV.
    pub(crate) fn flv(&mut self) -> Option<Bytes> {
        self.fill_batch();
        to_flv(self.batch.drain(..))
    }

    /// An FLV tag that does not affect playback.
    pub(crate) fn flv_keepalive(&self) -> Option<Bytes> {
        to_flv(self.muxer.keepalive().map(Into::into))
    }
}

fn to_flv(tags: impl IntoIterator<Item = Tag<Body>>) -> Option<Bytes> {
    let mut chunk = Vec::new();
    tags.into_iter().for_each(|tag| tag.write(&mut chunk));
    (!chunk.is_empty()).then(|| chunk.into())
}

fn tracks(buffer: &Buffer) -> PerTrack<bool> {
    let newest = buffer.frames_from(0).next_back();
    PerTrack::from_fn(|track| newest.is_some_and(|frame| frame.payload.catalog.main(track).is_some()))
}

fn has_all_tracks(buffer: &Buffer) -> bool {
    let PerTrack { audio, video } = tracks(buffer);
    let span = buffer.end().zip(buffer.frames_from(0).next()).map(|(end, oldest)| end - oldest.dts);
    (audio && video) || span >= Some(if video { AUDIO_PROBE } else { VIDEO_PROBE })
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;
    use media::{Budget, format::flv::Demuxer};

    struct Stream(Arc<SharedBuffer>, Demuxer);

    impl Stream {
        fn new() -> Self {
            Self(Arc::new(SharedBuffer::new(&Budget::new(1 << 30))), Demuxer::default())
        }

        fn push(&mut self, millis: i64, keyframe: Option<bool>) {
            let at = MediaTime::from_millis(millis);
            let tag = keyframe.map_or(Tag::aac_frame(at, &[1]), |keyframe| Tag::avc_frame(at, at, keyframe, &[1]));
            self.0.write(|buffer| _ = buffer.push(self.1.push(tag).unwrap()));
        }
    }

    #[tokio::test]
    async fn flv_header_awaits_video_that_starts_late() {
        for (keyframe, flags) in [(Some(true), 5), (None, 4)] {
            let mut stream = Stream::new();
            let reader = Reader::new(stream.0.clone(), &Metrics::default());
            (0..3_000).step_by(20).for_each(|at| stream.push(at, None));
            assert_eq!(reader.flv_header().now_or_never(), None);
            stream.push(3_000, keyframe);
            assert_eq!(reader.flv_header().now_or_never().unwrap()[4], flags);
        }
    }

    #[test]
    fn slow_reader_skips_and_is_counted_while_another_reads_everything() {
        let (mut stream, metrics) = (Stream::new(), Metrics::default());
        let [mut slow, mut fast] = [(); 2].map(|()| Reader::new(stream.0.clone(), &metrics));
        for at in (0..9_000).step_by(100) {
            assert_eq!(fast.ready().now_or_never(), None);
            stream.push(at.into(), Some(at % 1_000 == 0));
            assert_eq!(fast.next().map(|tag| tag.timestamp), Some(at));
            assert!(at > 0 || slow.next().is_some());
        }
        assert_eq!((slow.next().map(|tag| tag.timestamp), metrics.rtmp.skips.get()), (Some(8_000), 1));
        assert_eq!(metrics.media.frames_dropped.with_label_values(&["slow_reader"]).get(), 79);
    }
}

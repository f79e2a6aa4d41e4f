//! Reads a selection of a stream's tracks, from a keyframe on.
//!
//! A viewer that falls behind skips to the newest keyframe. The push and the packager read [without loss](BufferReader::without_loss) instead.

use super::{Publish, SharedBuffer, shared::Contents};
use crate::metrics::{DropReason, MediaMetrics, Metrics};
use kit::metrics::IntCounter;
use media::{Buffer, Catalog, Cursor, Frame, MediaTime, Selection, Selector, TrackId, TrackKind};
use proto::SessionId;
use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

/// About how many bytes are taken from the buffer at once, and make one chunk of an FLV response.
const BATCH_LEN: usize = 64 * 1024;
/// The longest wait for a second track.
const TRACKS_TIMEOUT: Duration = Duration::from_secs(3);
/// After this much video without audio, the stream is taken to have none.
const AUDIO_PROBE: MediaTime = MediaTime::from_millis(1_000);
/// After this much audio without video, the stream is taken to have none.
///
/// A WebRTC publisher's video reaches RTMP with the next keyframe, which SRS requests every 2 s.
const VIDEO_PROBE: MediaTime = MediaTime::from_millis(3_000);

/// How much of a publisher's overlap with its predecessor has been read.
#[derive(Debug)]
struct OverlapCursor {
    publisher: SessionId,
    next: usize,
}

#[derive(Debug)]
pub(crate) struct BufferReader {
    buffer: Arc<SharedBuffer>,
    cursor: Cursor,
    selector: Selector,
    /// If it reads cues: the position from which it has not had them.
    cues_from: Option<u64>,
    /// If it must not skip: its next position, from which the buffer keeps all frames.
    hold: Option<Arc<AtomicU64>>,
    overlap: Option<OverlapCursor>,
    metrics: MediaMetrics,
    skips: IntCounter,
}

impl BufferReader {
    pub(crate) fn new(buffer: Arc<SharedBuffer>, selection: Selection, metrics: &Metrics) -> Self {
        Self {
            cursor: buffer.read(Buffer::cursor),
            buffer,
            selector: Selector::new(selection),
            cues_from: None,
            hold: None,
            overlap: None,
            metrics: metrics.media.clone(),
            skips: metrics.rtmp.skips.clone(),
        }
    }

    /// Adds cues to the selection. Where the reader starts or skips, it first gets the earlier ones that are still buffered.
    pub(crate) fn with_cues(self) -> Self {
        Self { cues_from: Some(0), ..self }
    }

    /// Starts with all that the buffer has of this publisher, and makes it keep what has not been read.
    pub(crate) fn without_loss(self, publisher: SessionId) -> Self {
        self.hold(publisher, 0)
    }

    /// Reads without loss and with cues, but leaves out what an earlier packager has had.
    pub(crate) fn for_packager(self, publisher: SessionId) -> Self {
        let packaged_until = self.buffer.contents.read().packaged_until;
        self.with_cues().hold(publisher, packaged_until)
    }

    /// Marks this publisher's buffered frames as packaged, so that the next packager skips them.
    pub(crate) fn mark_packaged(&self, publisher: SessionId) {
        let mut contents = self.buffer.contents.write();
        if contents.publisher() == Some(publisher) {
            contents.packaged_until = contents.frames.positions().end;
        }
    }

    fn hold(mut self, publisher: SessionId, earliest: u64) -> Self {
        let mut contents = self.buffer.contents.write();
        let buffered = contents.frames.positions();
        let first = if contents.publisher() == Some(publisher) { contents.publisher_from } else { buffered.end };
        let start = first.max(earliest).max(buffered.start).max(contents.frames.current_from());
        let hold = self.hold.insert(Arc::new(start.into()));
        contents.holds.push(Arc::downgrade(hold));
        drop(contents);
        self.cursor.seek(start);
        self.cues_from = self.cues_from.map(|_| start);
        self.overlap = (start == first).then_some(OverlapCursor { publisher, next: 0 });
        self
    }

    /// Whether frames that it was to get have exceeded the buffer's size limit.
    pub(crate) fn is_overtaken(&self) -> bool {
        self.hold.as_ref().is_some_and(|next| next.load(Relaxed) < self.buffer.read(Buffer::positions).start)
    }

    /// See [`Cursor::accept_publisher`].
    pub(crate) fn accept_publisher(&mut self, publisher: SessionId) {
        self.cursor.accept_publisher(publisher.into());
    }

    /// See [`Cursor::set_not_before`].
    pub(crate) const fn set_not_before(&mut self, unix_ms: u64) {
        self.cursor.set_not_before(unix_ms);
    }

    /// Continues at the keyframe at this position, if that is still buffered.
    ///
    /// If the publisher has repeated it, the reader gets that copy, so that another edge has to join only one publisher to what it has.
    pub(super) fn seek(&mut self, position: u64) {
        let contents = self.buffer.contents.read();
        let Some(keyframe) = contents.frames.get(position) else { return };
        if position >= contents.publisher_from || contents.overlap.is_empty() {
            return self.cursor.seek(position);
        }
        let copy = contents.overlap.iter().rposition(|frame| frame.starts_gop() && frame.dts <= keyframe.dts);
        self.overlap = contents.publisher().map(|publisher| OverlapCursor { publisher, next: copy.unwrap_or(0) });
        self.cursor.seek(contents.publisher_from);
    }

    /// Continues at the current publisher's keyframe that was received at this Unix time. Returns whether that is still buffered.
    pub(crate) fn seek_keyframe(&mut self, received_ms: u64) -> bool {
        let contents = self.buffer.contents.read();
        let mut keyframes = contents.frames.entry_points().filter(|(at, _)| *at >= contents.publisher_from);
        let Some((position, _)) = keyframes.find(|(_, frame)| frame.payload.received_ms == Some(received_ms)) else {
            return false;
        };
        self.cursor.seek(position);
        true
    }

    /// Starts at the current publisher's oldest keyframe.
    pub(crate) fn rewind(&mut self) {
        let contents = self.buffer.contents.read();
        let first = contents.publisher_from;
        if !contents.overlap.is_empty() {
            self.overlap = contents.publisher().map(|publisher| OverlapCursor { publisher, next: 0 });
            self.cursor.seek(first);
        } else if let Some((oldest, _)) = contents.frames.entry_points().find(|(at, _)| *at >= first) {
            self.cursor.seek(oldest);
        }
    }

    /// Passes the next batch of frames to `take`, while the buffer is locked.
    pub(crate) fn read(&mut self, mut take: impl FnMut(&Frame)) {
        self.visit(BATCH_LEN, |frame, _, _| take(frame));
    }

    /// The next batch, each frame with its [`Buffer::received_ms`].
    pub(crate) fn dated_frames(&mut self) -> Vec<(Frame, Option<u64>)> {
        let mut frames = Vec::new();
        self.visit(BATCH_LEN, |frame, contents, position| {
            frames.push((frame.clone(), contents.frames.received_ms(position)))
        });
        frames
    }

    /// All frames that have not been read.
    pub(crate) fn frames(&mut self) -> Vec<Frame> {
        let mut frames = Vec::new();
        self.visit(usize::MAX, |frame, _, _| frames.push(frame.clone()));
        frames
    }

    /// [`Self::frames`] without those of earlier publishers, and whose they are.
    pub(crate) fn current_frames(&mut self) -> Option<(SessionId, Vec<Frame>)> {
        let publisher = self.buffer.publisher();
        let mut frames = Vec::new();
        self.visit(usize::MAX, |frame, contents, position| {
            if position >= contents.publisher_from {
                frames.push(frame.clone());
            }
        });
        Some((publisher?, frames))
    }

    /// Appends all frames that have not been read, each with its publisher. Returns when the newest was written, in Unix milliseconds.
    pub(crate) fn read_attributed(&mut self, frames: &mut Vec<(Publish, Frame)>) -> Option<u64> {
        let mut written_ms = None;
        self.visit(usize::MAX, |frame, contents, position| {
            // Simulcast layers are for WebRTC viewers only.
            if let Some(publish) = contents.publish_at(position)
                && !frame.track.is_layer()
            {
                written_ms = Some(contents.frames.time());
                frames.push((publish, frame.clone()));
            }
        });
        written_ms
    }

    /// Passes frames to `take` with their positions.
    fn visit(&mut self, len_max: usize, mut take: impl FnMut(&Frame, &Contents, u64)) {
        let contents = &*self.buffer.contents.read();
        if let Some(overlap) = self.overlap.as_mut().filter(|overlap| Some(overlap.publisher) == contents.publisher()) {
            let unread = contents.overlap.iter().skip(overlap.next);
            for frame in unread.filter_map(|frame| self.selector.select(frame)) {
                take(&frame, contents, contents.publisher_from);
            }
            overlap.next = contents.overlap.len();
        }
        let buffer = &contents.frames;
        let mut len = 0;
        while len < len_max
            && let Some(frame) = buffer.read(&mut self.cursor)
            && let Some(position) = self.cursor.position()
        {
            if let Some(from) = &mut self.cues_from {
                let oldest = buffer.positions().start.max(buffer.current_from().min(position));
                let unread = std::mem::replace(from, position + 1).max(oldest)..=position;
                let cues = unread.filter_map(|at| buffer.get(at)).filter(|frame| frame.track == TrackId::CUES);
                cues.for_each(|cue| take(cue, contents, position));
            }
            if frame.track != TrackId::CUES
                && let Some(frame) = self.selector.select(frame)
            {
                len += size_of::<Frame>() + frame.data().len();
                take(&frame, contents, position);
            }
            if let Some(hold) = &self.hold {
                hold.store(position + 1, Relaxed);
            }
        }
        if let skipped @ 1.. = self.cursor.take_skipped() {
            self.skips.inc();
            self.metrics.dropped(DropReason::SlowReader, skipped);
        }
    }

    /// See [`Buffer::newest`].
    pub(crate) fn newest(&self, track: TrackKind) -> Option<MediaTime> {
        self.buffer.read(|buffer| buffer.newest(track))
    }

    /// Continues at the newest keyframe, as after a pause.
    pub(crate) fn restart(&mut self) {
        self.cursor.restart();
    }

    /// Waits for a new frame, which may be of a track that is not selected.
    pub(crate) async fn ready(&self) {
        self.buffer.wait_until(|buffer| buffer.read(&mut self.cursor.clone()).is_some()).await;
    }

    /// Waits as [`Self::ready`] does, but is not woken for frames before this timestamp.
    pub(crate) async fn ready_at(&self, time: MediaTime) {
        self.buffer.wait_for_time(time).await;
        self.ready().await;
    }

    pub(crate) fn is_ready(&self) -> bool {
        self.buffer.read(|buffer| buffer.read(&mut self.cursor.clone()).is_some())
    }

    /// The publisher's tracks, once they are `enough` or both main tracks have had time to start.
    pub(crate) async fn catalog(&self, enough: impl Fn(&Catalog) -> bool) -> Arc<Catalog> {
        let is_known = |buffer: &Buffer| {
            let catalog = newest_catalog(buffer);
            let oldest = buffer.frames_from(buffer.current_from()).find(|frame| frame.track.is_main());
            let probe = if catalog.main(TrackKind::Video).is_some() { AUDIO_PROBE } else { VIDEO_PROBE };
            enough(&catalog) || buffer.end().zip(oldest).is_some_and(|(end, oldest)| end - oldest.dts >= probe)
        };
        // A stream that stalls meanwhile keeps the tracks that it has.
        tokio::time::timeout(TRACKS_TIMEOUT, self.buffer.wait_until(is_known)).await.ok();
        self.buffer.read(newest_catalog)
    }
}

fn newest_catalog(buffer: &Buffer) -> Arc<Catalog> {
    let newest = buffer.frames_from(buffer.current_from()).rfind(|frame| frame.track.is_published());
    newest.map(|frame| frame.payload.catalog.clone()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;
    use media::{
        Budget,
        format::flv::{Demuxer, Tag},
    };

    struct Stream(Arc<SharedBuffer>, Demuxer);

    impl Stream {
        fn new() -> Self {
            Self(Arc::new(SharedBuffer::new(&Budget::new(1 << 30))), Demuxer::default())
        }

        fn push(&mut self, millis: i64, keyframe: Option<bool>) {
            let at = MediaTime::from_millis(millis);
            let tag = keyframe.map_or(Tag::aac_frame(at, &[1]), |keyframe| Tag::avc_frame(at, at, keyframe, &[1]));
            self.0.add(self.1.push(tag).unwrap());
        }
    }

    #[tokio::test]
    async fn catalog_awaits_video_that_starts_late() {
        for (keyframe, tracks) in [(Some(true), 2), (None, 1)] {
            let mut stream = Stream::new();
            let reader = BufferReader::new(stream.0.clone(), Selection::All, &Metrics::default());
            (0..3_000).step_by(20).for_each(|at| stream.push(at, None));
            assert_eq!(reader.catalog(|catalog| catalog.tracks().len() == 2).now_or_never(), None);
            stream.push(3_000, keyframe);
            assert_eq!(
                reader.catalog(|catalog| catalog.tracks().len() == 2).now_or_never().unwrap().tracks().len(),
                tracks
            );
        }
    }

    #[test]
    fn slow_reader_skips_and_is_counted_while_another_reads_everything() {
        let mut stream = Stream::new();
        let metrics = Metrics::default();
        let [mut slow, mut fast] = [(); 2].map(|()| BufferReader::new(stream.0.clone(), Selection::All, &metrics));
        for at in (0..9_000).step_by(100) {
            assert_eq!(fast.ready().now_or_never(), None);
            stream.push(at, Some(at % 1_000 == 0));
            assert_eq!(fast.frames().pop().map(|frame| frame.dts.millis()), Some(at));
            assert!(at > 0 || slow.frames().len() == 1);
        }
        assert_eq!((slow.frames().first().map(|frame| frame.dts.millis()), metrics.rtmp.skips.get()), (Some(8_000), 1));
        assert_eq!(metrics.media.frames_dropped.with_label_values(&["slow_reader"]).get(), 79);
    }
}

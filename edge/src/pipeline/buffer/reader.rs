//! Reads a selection of a stream's tracks, from a keyframe on.

use super::SharedBuffer;
use crate::metrics::{DropReason, MediaMetrics, Metrics};
use kit::metrics::IntCounter;
use media::{Buffer, Catalog, Cursor, Frame, MediaTime, Selection, Selector, TrackId, TrackKind};
use proto::SessionId;
use std::{sync::Arc, time::Duration};

/// About how many bytes are taken from the buffer at once, and make one chunk of an FLV response.
const BATCH_LEN: usize = 64 * 1024;
/// The longest wait for a second track.
const TRACKS_TIMEOUT: Duration = Duration::from_secs(3);
/// Audio has started after this much video.
const AUDIO_PROBE: MediaTime = MediaTime::from_millis(1_000);
/// Video has started after this much audio. A WebRTC publisher's video reaches RTMP with the next keyframe, which SRS requests every 2 s.
const VIDEO_PROBE: MediaTime = MediaTime::from_millis(3_000);

#[derive(Debug)]
pub(crate) struct Reader {
    buffer: Arc<SharedBuffer>,
    cursor: Cursor,
    selector: Selector,
    /// If it reads cues: the position from which it has not had them.
    cues_from: Option<u64>,
    metrics: MediaMetrics,
    skips: IntCounter,
}

impl Reader {
    pub(crate) fn new(buffer: Arc<SharedBuffer>, selection: Selection, metrics: &Metrics) -> Self {
        let (cursor, skips, metrics) = (buffer.read(Buffer::cursor), metrics.rtmp.skips.clone(), metrics.media.clone());
        Self { buffer, cursor, selector: Selector::new(selection), cues_from: None, metrics, skips }
    }

    /// Adds cues to the selection. Where the reader starts or skips, it first gets the earlier ones that are still buffered.
    pub(crate) fn with_cues(self) -> Self {
        Self { cues_from: Some(0), ..self }
    }

    /// See [`Cursor::set_not_before`].
    pub(crate) const fn set_not_before(&mut self, unix_ms: u64) {
        self.cursor.set_not_before(unix_ms);
    }

    /// Continues at this position, if that is still buffered.
    pub(super) fn seek(&mut self, position: u64) {
        if self.buffer.read(|buffer| buffer.positions().contains(&position)) {
            self.cursor.seek(position);
        }
    }

    /// Starts at the current publisher's oldest keyframe.
    pub(crate) fn rewind(&mut self) {
        let first = self.buffer.publisher_from().map_or(u64::MAX, |(_, first)| first);
        let oldest = self.buffer.read(|buffer| buffer.entry_points().map(|(at, _)| at).find(|at| *at >= first));
        oldest.into_iter().for_each(|position| self.cursor.seek(position));
    }

    /// Passes the next batch of frames to `take`, while the buffer is locked.
    pub(crate) fn read(&mut self, mut take: impl FnMut(&Frame)) {
        self.visit(BATCH_LEN, |frame, _, _| take(frame));
    }

    /// The next batch, each frame with its [`Buffer::received_ms`].
    pub(crate) fn dated_frames(&mut self) -> Vec<(Frame, Option<u64>)> {
        let mut frames = Vec::new();
        self.visit(BATCH_LEN, |frame, buffer, cursor| frames.push((frame.clone(), buffer.received_ms(cursor))));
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
        let (publisher, mut frames) = (self.buffer.publisher_from(), Vec::new());
        let is_current = |cursor: &Cursor| publisher.is_some_and(|(_, first)| cursor.has_reached(first));
        self.visit(usize::MAX, |frame, _, cursor| frames.extend(is_current(cursor).then(|| frame.clone())));
        Some((publisher?.0, frames))
    }

    fn visit(&mut self, len_max: usize, mut take: impl FnMut(&Frame, &Buffer, &Cursor)) {
        let mut len = 0;
        self.buffer.read(|buffer| {
            while len < len_max
                && let Some(frame) = buffer.read(&mut self.cursor)
            {
                if let Some((from, position)) = self.cues_from.as_mut().zip(self.cursor.position()) {
                    let unread = std::mem::replace(from, position + 1).max(buffer.positions().start)..=position;
                    let cues = unread.filter_map(|at| buffer.get(at)).filter(|frame| frame.track == TrackId::CUES);
                    cues.for_each(|cue| take(cue, buffer, &self.cursor));
                }
                if frame.track != TrackId::CUES
                    && let Some(frame) = self.selector.select(frame)
                {
                    len += size_of::<Frame>() + frame.data().len();
                    take(&frame, buffer, &self.cursor);
                }
            }
        });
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

    /// The publisher's tracks, once they are `enough` or both main tracks have had time to start.
    pub(crate) async fn catalog(&self, enough: impl Fn(&Catalog) -> bool) -> Arc<Catalog> {
        let is_known = |buffer: &Buffer| {
            let catalog = newest_catalog(buffer);
            let oldest = buffer.frames_from(0).find(|frame| frame.track.is_main());
            let probe = if catalog.main(TrackKind::Video).is_some() { AUDIO_PROBE } else { VIDEO_PROBE };
            enough(&catalog) || buffer.end().zip(oldest).is_some_and(|(end, oldest)| end - oldest.dts >= probe)
        };
        // A stream that stalls meanwhile keeps the tracks that it has.
        tokio::time::timeout(TRACKS_TIMEOUT, self.buffer.wait_until(is_known)).await.ok();
        self.buffer.read(newest_catalog)
    }
}

fn newest_catalog(buffer: &Buffer) -> Arc<Catalog> {
    let newest = buffer.frames_from(0).rfind(|frame| frame.track.is_published());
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
            self.0.write(|buffer| _ = buffer.push(self.1.push(tag).unwrap()));
        }
    }

    #[tokio::test]
    async fn catalog_awaits_video_that_starts_late() {
        for (keyframe, tracks) in [(Some(true), 2), (None, 1)] {
            let mut stream = Stream::new();
            let reader = Reader::new(stream.0.clone(), Selection::All, &Metrics::default());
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
        let (mut stream, metrics) = (Stream::new(), Metrics::default());
        let [mut slow, mut fast] = [(); 2].map(|()| Reader::new(stream.0.clone(), Selection::All, &metrics));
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

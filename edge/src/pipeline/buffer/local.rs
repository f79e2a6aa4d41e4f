//! The frames of this edge's own RTMP and SRT publishers of a stream. HLS and recordings are made from them, so a node's failure costs those nothing.

use super::{EVICT_INTERVAL, Intake, Publish, Reader, SharedBuffer, Slates};
use crate::{
    metrics::MediaMetrics,
    pipeline::stream::{Child, LINGER, Stream},
};
use media::{Budget, Demuxed, Frame, MediaTime};
use parking_lot::Mutex;
use proto::SessionId;
use std::{pin::pin, sync::Arc, time::Duration};
use tokio::time::interval;
use tokio_util::sync::CancellationToken;

/// How much of what a failed edge or node had may not have reached the other edges.
const IN_FLIGHT_MAX: MediaTime = MediaTime::from_millis(700);

/// Joins successive publishers into one buffer.
#[derive(Debug)]
pub(crate) struct LocalSource {
    pub(crate) buffer: Arc<SharedBuffer>,
    intake: Mutex<Intake>,
    /// The position from which the frames overlap what pulls had at the latest takeover or change of node.
    overlap: Mutex<Option<u64>>,
}

impl Child for LocalSource {
    type Context = (Budget, MediaMetrics, Arc<Slates>);
    const LINGER: Duration = LINGER;

    fn new((budget, metrics, _): &Self::Context, _: &Stream) -> Self {
        Self::empty(budget, metrics.clone())
    }

    async fn run(&self, (.., slates): Self::Context, stream: Stream, stop: CancellationToken) {
        let (mut state, mut ticks) = (stream.state(), interval(EVICT_INTERVAL));
        let mut slate = pin!(slates.cover_outages(&stream, &self.intake));
        loop {
            let live = state.borrow_and_update().live().map(|at| Publish::from(&**at));
            live.into_iter().for_each(|publish| self.confirm(publish));
            tokio::select! {
                _ = state.changed() => {}
                _ = ticks.tick() => self.buffer.evict(),
                () = &mut slate => {}
                () = stop.cancelled() => return,
            }
        }
    }
}

impl LocalSource {
    fn empty(budget: &Budget, metrics: MediaMetrics) -> Self {
        let buffer = Arc::new(SharedBuffer::new(budget));
        Self { intake: Mutex::new(Intake::new(buffer.clone(), metrics)), buffer, overlap: Mutex::default() }
    }

    /// A node has accepted this publisher, which replaces any other.
    pub(crate) fn begin(&self, publish: Publish) {
        let mut intake = self.intake.lock();
        let is_new = self.buffer.publisher() != Some(publish.session);
        self.buffer.follow(publish);
        if is_new {
            *self.overlap.lock() = None;
            intake.append_source();
        }
    }

    /// Starts a twin of the publisher `replaces` with its history. `common` is the timestamp of that publisher's last frame in it.
    pub(crate) fn begin_twin(&self, publish: Publish, replaces: SessionId, replay: Vec<Frame>, common: MediaTime) {
        let mut intake = self.intake.lock();
        if self.buffer.publisher() == Some(replaces) {
            intake.overlap_source();
        } else {
            intake.append_source();
        }
        self.buffer.follow(publish);
        let end = replay.last().map_or(common, |frame| frame.dts);
        for frame in replay {
            let age = Duration::from_millis((end - frame.dts).millis().try_into().unwrap_or(0));
            intake.push_delayed(Demuxed::Frame(frame), age);
        }
        *self.overlap.lock() = self.overlap_start((end - common).max(MediaTime::ZERO));
    }

    /// The push has left a node that has not acknowledged this much of the newest media.
    pub(crate) fn change_node(&self, unacknowledged: MediaTime) {
        let first = self.buffer.publisher_from().map_or(0, |(_, first)| first);
        *self.overlap.lock() = self.overlap_start(unacknowledged).map(|position| position.max(first));
    }

    /// It is a keyframe, because a new pull has nothing to continue.
    fn overlap_start(&self, undelivered: MediaTime) -> Option<u64> {
        self.buffer.read(|buffer| {
            let start = buffer.entry_points().rfind(|(_, frame)| buffer.age(frame) >= undelivered + IN_FLIGHT_MAX);
            start.or_else(|| buffer.entry_points().next()).map(|(position, _)| position)
        })
    }

    /// Makes a reader for a pull start before a recent takeover or change of node. The newest keyframe may be too late.
    pub(crate) fn seek_overlap(&self, reader: &mut Reader) {
        self.overlap.lock().iter().for_each(|position| reader.seek(*position));
    }

    /// Adopts the epoch of a placement that names the current publisher.
    fn confirm(&self, publish: Publish) {
        let _writing = self.intake.lock();
        if self.buffer.publish().is_some_and(|own| own.session == publish.session && own.epoch < publish.epoch) {
            self.buffer.follow(publish);
        }
    }

    /// Ignores a publisher that is on standby or has been replaced.
    pub(crate) fn write(&self, publisher: SessionId, frame: &Frame) {
        let mut intake = self.intake.lock();
        if self.buffer.publisher() == Some(publisher) {
            intake.push(Demuxed::Frame(frame.clone()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metrics::Metrics;
    use media::{Track, TrackId, codec::Codec};

    fn video(at: MediaTime, keyframe: bool, data: &[u8]) -> Frame {
        Frame::new(&Track::new(TrackId::VIDEO, Codec::H264, ""), (at, at), keyframe, data.to_vec())
    }

    #[test]
    fn only_the_publisher_on_air_is_written_under_its_newest_epoch() {
        let source = LocalSource::empty(&Budget::new(1 << 30), Metrics::default().media);
        let [first, standby] = [1, 2].map(|byte| SessionId::from_bytes([byte; 16]));
        let (mut frames, publish) = (source.buffer.tap(), |session, epoch| Publish { session, epoch, since_ms: 0 });
        let write = |second: u8| {
            let at = MediaTime::from_millis(i64::from(second) * 1_000);
            source.write(first, &video(at, true, &[second]));
            source.write(standby, &video(at, true, &[100 + second]));
        };
        write(0);
        source.begin(publish(first, 3));
        write(1);
        source.begin(publish(first, 5));
        source.confirm(publish(first, 4));
        source.confirm(publish(standby, 6));
        write(2);
        let received: Vec<_> = std::iter::from_fn(|| frames.try_recv().ok())
            .map(|(publish, frame)| (publish.epoch, frame.data()[0]))
            .collect();
        assert_eq!(received, [(3, 1), (5, 2)]);
    }

    #[test]
    fn a_pull_starts_at_the_keyframe_before_a_takeover_or_a_change_of_node() {
        let (metrics, at) = (Metrics::default(), |number: u8| MediaTime::from_millis(i64::from(number) * 100));
        let source = LocalSource::empty(&Budget::new(1 << 30), metrics.media.clone());
        let [old, session] = [1, 2].map(|byte| SessionId::from_bytes([byte; 16]));
        let frame = |number: u8| video(at(number), number.is_multiple_of(20), &[number]);
        let start = || {
            let mut reader = Reader::new(source.buffer.clone(), media::Selection::Published, &metrics);
            source.seek_overlap(&mut reader);
            reader.frames()[0].data()[0]
        };
        source.begin_twin(Publish { session, epoch: 2, since_ms: 0 }, old, (0..42).map(frame).collect(), at(38));
        assert_eq!(start(), 20);
        (42..82).for_each(|number| source.write(session, &frame(number)));
        assert_eq!(start(), 80);
        source.change_node(at(1));
        assert_eq!(start(), 60);
    }

    #[test]
    fn a_backups_takeover_shows_nothing_of_a_rehearsal() {
        const REHEARSAL_FRAMES: u8 = 20;
        let metrics = Metrics::default();
        let budget = Budget::new(1 << 30);
        let frame =
            |number: u8| video(MediaTime::from_millis(i64::from(number) * 100), number.is_multiple_of(80), &[number]);
        // The backup's GOP began 6 s ago, and the rehearsal ended 4 s ago.
        let mut history = media::History::new(budget.share(1 << 30));
        (0..60).for_each(|number| history.push(frame(number)));
        let source = LocalSource::empty(&budget, metrics.media.clone());
        let mut viewer = Reader::new(source.buffer.clone(), media::Selection::Published, &metrics);
        viewer.set_not_before(kit::clock::unix_ms() - 2_000);

        let session = SessionId::from_bytes([1; 16]);
        source.begin(Publish { session, epoch: 2, since_ms: 0 });
        let mut shown = Vec::new();
        for frame in history.newest_gop().into_iter().chain((60..82).map(frame)) {
            source.write(session, &frame);
            shown.extend(viewer.frames().iter().map(|frame| frame.data()[0]));
        }
        assert!(shown.ends_with(&[80, 81]), "{shown:?}");
        assert!(shown[0] < REHEARSAL_FRAMES, "the defect is gone: require that, and remove the expected failure");
        kit::testing::expected_failure("a_backups_takeover_shows_nothing_of_a_rehearsal", "it shows the last GOP");
    }

    #[test]
    fn a_file_that_is_published_twice_is_written_twice_at_once() {
        let source = LocalSource::empty(&Budget::new(1 << 30), Metrics::default().media);
        let mut frames = source.buffer.tap();
        for session in [1, 2].map(|byte| SessionId::from_bytes([byte; 16])) {
            source.begin(Publish { session, epoch: 1, since_ms: 0 });
            for index in 0..3 {
                let at = MediaTime::from_millis(i64::from(index) * 40);
                source.write(session, &video(at, index == 0, &[index]));
            }
        }
        let times: Vec<_> =
            std::iter::from_fn(|| frames.try_recv().ok()).map(|(_, frame)| frame.dts.millis()).collect();
        assert_eq!(times, [0, 40, 80, 100, 140, 180]);
    }
}

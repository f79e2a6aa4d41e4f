//! The frames of this edge's own RTMP and SRT publishers of a stream. HLS and recordings are made from them, so a node's failure costs those nothing.

use super::{EVICT_INTERVAL, Intake, Publish, SharedBuffer, Slates};
use crate::{
    metrics::MediaMetrics,
    stream::{Child, LINGER, Stream},
};
use media::{Budget, Demuxed, Frame};
use parking_lot::Mutex;
use proto::SessionId;
use std::{pin::pin, sync::Arc, time::Duration};
use tokio::time::interval;
use tokio_util::sync::CancellationToken;

/// Joins successive publishers into one buffer.
#[derive(Debug)]
pub(crate) struct LocalSource {
    pub(crate) buffer: Arc<SharedBuffer>,
    intake: Mutex<Intake>,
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
        Self { intake: Mutex::new(Intake::new(buffer.clone(), metrics)), buffer }
    }

    /// A node has accepted this publisher, which replaces any other.
    pub(crate) fn begin(&self, publish: Publish) {
        let mut intake = self.intake.lock();
        let is_new = self.buffer.publisher() != Some(publish.session);
        self.buffer.follow(publish);
        if is_new {
            intake.append_source();
        }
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
    use media::{MediaTime, Track, TrackId, codec::Codec};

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

//! Writes the pulls or local publishers of a stream, one after the other, into its buffer.

use super::{EVICT_INTERVAL, Publish, SharedBuffer};
use crate::metrics::{DropReason, MediaMetrics};
use media::{Buffer, Demuxed, Dropped, Frame, MediaTime, Receiver, Stamp, TrackId};
use proto::{SessionId, fleet::Placement, session::Protocol};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};

const SPLICE_POLL_INTERVAL: Duration = Duration::from_millis(20);
const RECENT: MediaTime = MediaTime::from_millis(500);

#[derive(Debug)]
pub(crate) struct Intake {
    pub(super) buffer: Arc<SharedBuffer>,
    receiver: Receiver,
    /// The publisher when the current pull was opened, if that is from a node.
    publisher: Option<SessionId>,
    /// A local publisher is on air, so a pull that has not stopped yet is ignored.
    is_local: bool,
    /// The pulled publisher passes an edge's ingest, which removes any stamps that it has forged.
    trusts_stamps: bool,
    started: Instant,
    /// When the source last sent a frame.
    pub(super) received_at: Instant,
    metrics: MediaMetrics,
}

/// Where a pull gets its frames.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PulledFrom {
    Node,
    Edge,
}

impl Intake {
    pub(crate) fn new(buffer: Arc<SharedBuffer>, metrics: MediaMetrics) -> Self {
        let now = Instant::now();
        Self {
            buffer,
            receiver: Receiver::default(),
            publisher: None,
            is_local: false,
            trusts_stamps: false,
            started: now,
            received_at: now,
            metrics,
        }
    }

    /// Names the publisher whose frames a pull brings from now on. None of them is older than `since_ms`.
    pub(crate) fn follow(&mut self, at: &Placement, since_ms: u64) {
        if !self.is_local {
            self.trusts_stamps = at.edge.is_some() && at.protocol != Protocol::Webrtc;
            self.buffer.follow(Publish { since_ms, ..at.into() });
        }
    }

    /// The following frames come from a new pull. A media node keeps the publisher's timestamps; another edge does not.
    pub(crate) fn switch_source(&mut self, from: PulledFrom) {
        if self.is_local {
            return;
        }
        self.buffer.expect_cached_gop();
        let previous = self.publisher.take();
        if from == PulledFrom::Node {
            self.publisher = self.buffer.publisher();
        }
        if previous.is_some() && previous == self.publisher {
            self.receiver.fail_over();
        } else {
            self.receiver.switch_source();
        }
    }

    /// The following frames come from a new local publisher.
    pub(super) fn begin_local(&mut self, publish: Publish, stamp: Stamp) {
        self.is_local = true;
        self.publisher = None;
        self.receiver.begin_local(stamp);
        self.buffer.contents.write().begin(publish);
    }

    pub(super) const fn end_local(&mut self) {
        self.is_local = false;
    }

    /// See [`Receiver::expire`].
    pub(super) fn expire(&mut self) {
        self.receiver.expire(&mut self.buffer.contents.write().frames);
    }

    /// Stamps and takes a batch of the local publisher.
    pub(super) fn push_local(&mut self, stamp: Stamp, frames: &mut Vec<Frame>) {
        self.received_at = Instant::now();
        self.write(|receiver, now, buffer| {
            // Evicting first lets every reader have the whole batch.
            buffer.evict();
            for mut frame in frames.drain(..) {
                frame.payload.stamp = Some(Stamp { dts: frame.dts, ..stamp });
                receiver.push_local(now, frame, buffer);
            }
        });
    }

    /// How long to wait for input before [`Self::poll`].
    pub(crate) fn poll_interval(&self) -> Duration {
        if self.is_splicing() { SPLICE_POLL_INTERVAL } else { EVICT_INTERVAL }
    }

    /// Whether this frame is of the track on which sources are spliced: the video, or the audio if there is none.
    pub(crate) fn is_leading(&self, frame: &Frame) -> bool {
        frame.track == if self.buffer.read(Buffer::has_video) { TrackId::VIDEO } else { TrackId::AUDIO }
    }

    /// How long ago this frame of another source was written, if it is buffered.
    pub(crate) fn age_of(&self, frame: &Frame) -> Option<MediaTime> {
        let is_same = |known: &&Frame| known.track == frame.track && known.data() == frame.data();
        self.buffer.read(|buffer| buffer.frames_from(0).rfind(is_same).map(|known| buffer.age(known)))
    }

    /// Whether this frame of another source was written just now, so that the source has caught up.
    pub(crate) fn has_recent(&self, frame: &Frame) -> bool {
        self.is_leading(frame) && self.age_of(frame).is_some_and(|age| age <= RECENT)
    }

    /// When the cluster received the newest keyframe, if that has this publisher's stamp. Another edge can resume from there.
    pub(crate) fn newest_keyframe_ms(&self, publisher: SessionId) -> Option<u64> {
        self.buffer.read(|buffer| {
            let (_, keyframe) = buffer.entry_points().next_back()?;
            keyframe.as_published_by(publisher.into())?.payload.received_ms
        })
    }

    /// Whether frames are held back.
    pub(crate) fn is_splicing(&self) -> bool {
        self.receiver.is_splicing()
    }

    /// To be called while no frames arrive.
    pub(crate) fn poll(&mut self) {
        if self.is_splicing() { self.write(Receiver::poll) } else { self.buffer.evict() }
    }

    pub(crate) fn push(&mut self, item: Demuxed) {
        self.push_delayed(item, Duration::ZERO);
    }

    /// Takes what the cluster received `delay` ago.
    pub(crate) fn push_delayed(&mut self, mut item: Demuxed, delay: Duration) {
        if self.is_local {
            return;
        }
        if let Demuxed::Frame(frame) = &mut item {
            self.received_at = Instant::now();
            if !self.trusts_stamps {
                frame.payload.stamp = None;
                frame.payload.received_ms = None;
            }
        }
        self.write(|receiver, now, buffer| {
            buffer.backdate(delay);
            receiver.push(now, item, buffer);
        });
    }

    pub(super) fn push_slate(&mut self, frame: Frame) {
        self.write(|receiver, now, buffer| receiver.insert(now, frame, buffer));
    }

    fn write(&mut self, step: impl FnOnce(&mut Receiver, Duration, &mut Buffer)) {
        self.buffer.write(|contents| {
            step(&mut self.receiver, self.started.elapsed(), &mut contents.frames);
            contents.overlap.extend(self.receiver.take_overlap());
        });
        let dropped = self.receiver.take_dropped();
        if dropped != Dropped::default() {
            self.metrics.dropped(DropReason::Duplicate, dropped.duplicate);
            self.metrics.dropped(DropReason::BeforeKeyframe, dropped.before_keyframe);
        }
    }
}

//! Writes successive connections into one buffer: timeline, catalog, splicer.
//!
//! A connection whose [`Stamp`]s name the current publisher just continues, after the frames that it repeats. The splicer joins one publisher to the
//! next, and connections without stamps.

use crate::{
    Buffer, Cataloger, Demuxed, Frame, MediaTime, Sample, Stamp, Timeline, TrackId, Transport,
    cue::Arrivals,
    splice::{Mapping, Playout, ROUNDING, Repetition, Splicer},
    stamp::PublisherClock,
};
use std::{collections::BTreeMap, time::Duration};

/// How far a failover's replay may start behind the previous node, in milliseconds.
const REPLAY_LEN_MAX: u32 = 30_000;
/// The longest wait for a replay to catch up.
const REPLAY_TIMEOUT: Duration = Duration::from_secs(3);

/// Frames that were not written.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Dropped {
    /// The previous connection had delivered them.
    pub duplicate: u64,
    pub before_keyframe: u64,
}

/// What is known about the next frames and those that the buffer has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Continuity {
    Unknown,
    /// They come from the same publisher through another node, which keeps its timestamps.
    Failover,
    /// None of them repeats an earlier one, even if an encoder sends the same file again.
    Unrelated,
    Overlapping,
}

impl From<Stamp> for Continuity {
    fn from(new_publisher: Stamp) -> Self {
        if new_publisher.overlaps { Self::Overlapping } else { Self::Unrelated }
    }
}

#[derive(Debug, Default)]
pub struct Receiver {
    /// Set from a change of connection until its first frame.
    switch: Option<Continuity>,
    /// Set while keyframes have stamps.
    clock: Option<PublisherClock>,
    /// For a local publisher that overlaps the previous one: its frames that the buffer had already.
    overlap: Option<Vec<Frame>>,
    /// Removes discontinuities within one connection, which outlives a reconnect of the encoder.
    timeline: Timeline,
    cataloger: Cataloger,
    cues: Arrivals,
    splicer: Option<Splicer<Sample>>,
    mapping: Mapping,
    /// Up to these timestamps, the connection repeats the previous one.
    repeated: BTreeMap<TrackId, MediaTime>,
    /// The newest video timestamp, as the connection sent it.
    received: Option<u32>,
    /// That of the previous node of the same publisher, until the new node has reached it.
    replay_until: Option<u32>,
    first_frame_at: Option<Duration>,
    written_at: Option<Duration>,
    /// A slate has been written since the last frame of the source.
    is_interrupted: bool,
    dropped: Dropped,
}

impl Receiver {
    /// The following frames come from a new connection.
    pub fn switch_source(&mut self) {
        self.switch = Some(Continuity::Unknown);
        self.cues.switch_source();
    }

    /// The following frames come from the same publisher through another node.
    pub fn fail_over(&mut self) {
        self.switch = Some(Continuity::Failover);
        self.cues.switch_source();
    }

    /// The following frames come from a publisher at this edge, by [`Self::push_local`].
    pub fn begin_local(&mut self, stamp: Stamp) {
        self.cues.switch_source();
        self.restart(stamp.into());
        self.switch = None;
        self.clock = Some(PublisherClock::new(stamp));
        self.cataloger = Cataloger::default();
        self.overlap = stamp.overlaps.then(Vec::new);
    }

    /// Nothing has been received for a while, so new readers are not to start at what the buffer has.
    pub fn expire(&mut self, buffer: &mut Buffer) {
        buffer.expire();
        *self = Self { written_at: self.written_at, is_interrupted: true, ..Self::default() };
    }

    fn restart(&mut self, continuity: Continuity) {
        self.timeline = Timeline::new(Transport::Rtmp);
        self.cataloger.switch_source();
        self.splicer = self.written_at.map(|_| match continuity {
            Continuity::Unknown | Continuity::Failover => Splicer::new(Playout::Buffered, Repetition::Possible),
            Continuity::Unrelated => Splicer::new(Playout::Buffered, Repetition::Impossible),
            Continuity::Overlapping => Splicer::new(Playout::Buffered, Repetition::Expected),
        });
        let awaits_replay = continuity == Continuity::Failover && self.splicer.is_some();
        self.replay_until = self.replay_until.or(self.received).filter(|_| awaits_replay);
        self.first_frame_at = None;
        self.overlap = None;
    }

    /// Decides how the first frame of a connection or of a GOP continues the stream.
    fn identify(&mut self, frame: &Frame) {
        let switch = self.switch.take();
        let stamp = frame.payload.stamp.filter(|_| frame.starts_gop());
        let continuity = match (&mut self.clock, stamp) {
            // Another edge returns the frames of a local publisher, which have not passed the clock.
            (Some(clock), Some(stamp)) if clock.stamp.publisher == stamp.publisher && clock.is_unused() => {
                Some(Continuity::Overlapping)
            }
            (Some(clock), Some(stamp)) if clock.stamp.publisher == stamp.publisher => {
                if switch.is_some() {
                    clock.expect_replay();
                }
                return;
            }
            (Some(_), Some(stamp)) => Some(stamp.into()),
            _ => switch,
        };
        self.clock = stamp.map(PublisherClock::new);
        if let Some(continuity) = continuity {
            self.restart(continuity);
        }
    }

    fn end_interruption(&mut self) {
        if std::mem::take(&mut self.is_interrupted) {
            self.restart(Continuity::Unrelated);
        }
    }

    /// Takes a frame from ingest, which has given it its timeline and catalog. This evicts nothing.
    pub fn push_local(&mut self, now: Duration, frame: Frame, buffer: &mut Buffer) {
        if frame.track == TrackId::CUES {
            return self.cues.push(&frame);
        }
        self.end_interruption();
        self.cues.place(&frame, MediaTime::ZERO);
        match &mut self.splicer {
            Some(splicer) => splicer.push(now, frame),
            None => self.write(now, frame, buffer),
        }
        self.poll(now, buffer);
    }

    /// Takes what a node or another edge has sent.
    pub fn push(&mut self, now: Duration, item: Demuxed, buffer: &mut Buffer) {
        let Demuxed::Frame(mut frame) = item else { return drop(self.cataloger.push(item)) };
        if frame.track == TrackId::CUES {
            return self.cues.push(&frame);
        }
        if self.switch.is_some() || frame.starts_gop() {
            self.identify(&frame);
        }
        let sent_pts = frame.pts;
        let timestamp = frame.dts.wrapping_ticks(1_000);
        if let Some(clock) = &mut self.clock {
            let Some(new) = clock.place(frame) else { return self.dropped.duplicate += 1 };
            frame = new;
        }
        self.end_interruption();
        let mut frame = self.timeline.place(now, frame);
        if frame.track != TrackId::OPUS {
            frame = self.cataloger.attach(frame);
        }
        self.cues.place(&frame, frame.pts - sent_pts);
        self.first_frame_at.get_or_insert(now);
        if frame.track == TrackId::VIDEO {
            self.received = Some(timestamp);
            self.replay_until.take_if(|until| !(1..=REPLAY_LEN_MAX).contains(&until.wrapping_sub(timestamp)));
        }
        match &mut self.splicer {
            Some(splicer) => splicer.push(now, frame),
            None => {
                self.write(now, frame, buffer);
                buffer.evict();
            }
        }
        self.poll(now, buffer);
    }

    /// Writes a frame of a slate. The source then continues after it, from its next keyframe.
    pub fn insert(&mut self, now: Duration, frame: Frame, buffer: &mut Buffer) {
        self.is_interrupted = true;
        self.written_at = Some(now);
        buffer.push(frame);
    }

    /// Whether frames are held back, so that [`Self::poll`] must be called every few tens of milliseconds.
    pub fn is_splicing(&self) -> bool {
        self.splicer.as_ref().is_some_and(|splicer| splicer.held().len() > 0)
    }

    pub fn poll(&mut self, now: Duration, buffer: &mut Buffer) {
        let Some(splicer) = &mut self.splicer else { return };
        // A replay that pauses on a busy machine would look like the end of a burst, and be played again.
        self.replay_until
            .take_if(|_| splicer.is_full() || self.first_frame_at.is_some_and(|at| now >= at + REPLAY_TIMEOUT));
        if self.replay_until.is_some() {
            return;
        }
        let live = buffer.end().zip(self.written_at).map(|(end, at)| end + now.saturating_sub(at).into());
        let splice = splicer.poll(now, buffer, live);
        self.dropped.before_keyframe += splicer.take_discarded().len() as u64;
        let Some(splice) = splice else { return };
        self.splicer = None;
        self.mapping = splice.mapping;
        self.repeated = buffer.track_ends().collect();
        buffer.evict();
        splice.frames.into_iter().for_each(|frame| self.write(now, frame, buffer));
    }

    /// The frames of a local publisher that were not written since the last call, because the previous publisher had sent them.
    pub fn take_overlap(&mut self) -> Vec<Frame> {
        self.overlap.as_mut().map(std::mem::take).unwrap_or_default()
    }

    pub fn take_dropped(&mut self) -> Dropped {
        std::mem::take(&mut self.dropped)
    }

    fn write(&mut self, now: Duration, frame: Frame, buffer: &mut Buffer) {
        let dts = self.mapping.apply(frame.dts);
        if self.repeated.get(&frame.track).is_some_and(|last| dts <= *last + ROUNDING) {
            self.dropped.duplicate += 1;
            if let Some(overlap) = &mut self.overlap {
                overlap.push(frame.at(dts));
            }
        } else {
            self.written_at = Some(now);
            self.cues.write(&frame, dts, self.repeated.get(&frame.track).copied(), buffer);
            buffer.append(frame.at(dts));
        }
    }
}

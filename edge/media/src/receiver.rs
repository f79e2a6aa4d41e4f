//! Writes successive connections into one buffer: timeline, catalog, splicer.

use crate::{
    Buffer, Cataloger, Demuxed, Frame, MediaTime, Sample, Timeline, TrackId, Transport,
    cue::Arrivals,
    splice::{Mapping, Playout, ROUNDING, Splicer},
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

#[derive(Debug, Default)]
pub struct Receiver {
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

/// A camera that moves to another edge keeps its node and this connection. It starts again at its newest keyframe, with a new clock.
///
/// A still image has no certain overlap, and nobody sees it repeat.
fn repeats_keyframe(frame: &Frame, buffer: &Buffer) -> bool {
    let mut video = buffer.frames_from(0).rev().filter(|known| known.track == TrackId::VIDEO).map(Frame::data);
    video.next() != video.next()
        && frame.keyframe
        && frame.track == TrackId::VIDEO
        && buffer.entry_points().next_back().is_some_and(|(_, newest)| newest.data() == frame.data())
}

impl Receiver {
    /// The following frames come from a new connection.
    pub fn switch_source(&mut self) {
        self.timeline = Timeline::new(Transport::Rtmp);
        self.cataloger.switch_source();
        self.cues.switch_source();
        self.splicer = self.written_at.map(|_| Splicer::new(Playout::Buffered, true));
        (self.replay_until, self.first_frame_at) = (None, None);
    }

    /// The following frames come straight from a new publisher. None of them repeats an earlier one, even if it sends the same file again.
    pub fn append_source(&mut self) {
        self.switch_source();
        self.splicer.iter_mut().for_each(|splicer| *splicer = Splicer::new(Playout::Buffered, false));
    }

    /// The following frames come from the same publisher through another node, which keeps its timestamps.
    pub fn fail_over(&mut self) {
        let written = self.replay_until.or(self.received);
        self.switch_source();
        self.replay_until = written.filter(|_| self.splicer.is_some());
    }

    pub fn push(&mut self, now: Duration, item: Demuxed, buffer: &mut Buffer) {
        let Demuxed::Frame(frame) = item else { return drop(self.cataloger.push(item)) };
        if std::mem::take(&mut self.is_interrupted) {
            self.append_source();
        }
        if frame.track == TrackId::CUES {
            return self.cues.push(&frame);
        }
        let (sent_pts, timestamp) = (frame.pts, frame.dts.wrapping_ticks(1_000));
        if self.splicer.is_none() && self.received > Some(timestamp) && repeats_keyframe(&frame, buffer) {
            (self.timeline, self.splicer) =
                (Timeline::new(Transport::Rtmp), Some(Splicer::new(Playout::Buffered, true)));
        }
        let frame = self.cataloger.attach(self.timeline.place(now, frame));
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
        (self.is_interrupted, self.written_at) = (true, Some(now));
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
        (self.splicer, self.mapping) = (None, splice.mapping);
        self.repeated = buffer.track_ends().collect();
        buffer.evict();
        splice.frames.into_iter().for_each(|frame| self.write(now, frame, buffer));
    }

    pub fn take_dropped(&mut self) -> Dropped {
        std::mem::take(&mut self.dropped)
    }

    fn write(&mut self, now: Duration, frame: Frame, buffer: &mut Buffer) {
        let dts = self.mapping.apply(frame.dts);
        if self.repeated.get(&frame.track).is_some_and(|last| dts <= *last + ROUNDING) {
            self.dropped.duplicate += 1;
        } else {
            self.written_at = Some(now);
            self.cues.write(&frame, dts, self.repeated.get(&frame.track).copied(), buffer);
            buffer.append(frame.at(dts));
        }
    }
}

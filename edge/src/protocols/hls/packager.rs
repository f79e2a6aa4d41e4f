//! Feeds a stream's frames through the segmenter into its window, and those of its ladder into theirs.

use super::channel::Channel;
use crate::{
    clients::sessions::Sessions,
    pipeline::{
        buffer::{BufferReader, Publish},
        pace::{Pace, Pacing, Urgency},
        renditions::Ladder,
        stream::{Demand, Origin, Stream},
        transcode::Policy,
        upstream::{Upstream, node},
    },
};
use media::{
    Frame, MediaTime, Selection, TrackId,
    hls::{self, Error, Event, Plan, Segmenter},
};
use proto::SessionId;
use std::{ops::ControlFlow, pin::pin, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

/// A target duration. After this long without a frame, players get the frames that the segmenter still holds, and then a gap each time.
const IDLE_TIMEOUT: Duration = Duration::from_secs(2);
/// A window without players or a recording may lag this much, so that it takes two batches at a time.
const UNUSED_DELAY: MediaTime = MediaTime::from_millis(300);
/// The renditions of a burst are packaged after at most this many frames.
const BATCH_FRAMES_MAX: usize = 64;
/// A replay is compared with the window once it has this many frames, which include all tracks.
const REPLAY_FRAMES_MIN: usize = 12;

/// Every frame of a stream and of its ladder. The buffer holds them until a packager takes them.
pub(super) struct Input {
    pub(super) origin: Origin,
    /// The publisher that it was opened for, or a later one that was packaged.
    publisher: SessionId,
    reader: BufferReader,
    pacing: Pacing,
    ladder: Ladder,
    policy: Policy,
    sessions: Sessions,
    _demand: Demand,
}

impl Input {
    pub(super) fn open(upstream: &Arc<Upstream>, stream: &Stream, publisher: SessionId, origin: Origin) -> Self {
        let (buffer, demand) = node::source(upstream, stream, origin);
        Self {
            origin,
            publisher,
            reader: BufferReader::new(buffer, Selection::All, &upstream.cluster.metrics).for_packager(publisher),
            pacing: stream.pacing().clone(),
            ladder: Ladder::open(upstream, stream, origin),
            policy: upstream.transcoder.policy(stream),
            sessions: upstream.cluster.replica.sessions.clone(),
            _demand: demand,
        }
    }
}

impl Drop for Input {
    fn drop(&mut self) {
        self.reader.mark_packaged(self.publisher);
    }
}

pub(super) struct Packager<'a> {
    channel: &'a Channel,
    input: Input,
    segmenter: Segmenter,
    /// Frames that have been read, and are not packaged yet.
    batch: Vec<(Publish, Frame)>,
    events: Vec<Event>,
    /// Held while this edge has players.
    urgency: Option<Urgency>,
    publisher: Option<SessionId>,
    ladder: hls::Ladder,
    /// The encoder has sent renditions.
    has_own_ladder: bool,
}

impl<'a> Packager<'a> {
    pub(super) fn new(channel: &'a Channel, input: Input) -> Self {
        let mut segmenter = channel.read(|state| Segmenter::new(new_run(), &state.window));
        let published_ms = channel.read(|state| state.placement.as_ref().map_or(0, |at| at.since_ms));
        segmenter.expect_cached_gop(kit::clock::unix_ms(), published_ms);
        Self {
            channel,
            input,
            segmenter,
            batch: Vec::new(),
            events: Vec::new(),
            urgency: None,
            publisher: None,
            ladder: hls::Ladder::default(),
            has_own_ladder: false,
        }
    }

    /// Packages until the input delivers a publisher that is not `ours`. Cancel safe.
    pub(super) async fn run(&mut self, ours: impl Fn(SessionId) -> bool) -> Result<(), Error> {
        let Channel { copy, viewers, .. } = self.channel;
        self.update_plan(self.ladder.plan.is_copy_wanted);
        let mut copy_changed = pin!(copy.becomes(!self.ladder.plan.is_copy_wanted));
        let mut viewers_changed = pin!(viewers.becomes(self.urgency.is_none()));
        let mut idle = pin!(sleep(IDLE_TIMEOUT));
        loop {
            let due = self.due();
            tokio::select! {
                biased;
                Ok(()) = self.input.ladder.status.changed() => self.update_plan(self.ladder.plan.is_copy_wanted),
                () = &mut copy_changed => {
                    self.update_plan(!self.ladder.plan.is_copy_wanted);
                    copy_changed.set(copy.becomes(!self.ladder.plan.is_copy_wanted));
                }
                () = &mut viewers_changed => {
                    self.urgency = self.urgency.is_none().then(|| self.input.pacing.require(Pace::Buffer));
                    viewers_changed.set(viewers.becomes(self.urgency.is_none()));
                }
                () = self.input.reader.ready_at(due) => {}
                () = &mut idle => {}
            }
            if let Some(written_ms) = self.input.reader.read_attributed(&mut self.batch) {
                let age = Duration::from_millis(kit::clock::unix_ms().saturating_sub(written_ms));
                idle.as_mut().reset(Instant::now() + IDLE_TIMEOUT.saturating_sub(age));
                if self.package(written_ms, &ours)?.is_break() {
                    return Ok(());
                }
            } else if idle.is_elapsed() {
                idle.as_mut().reset(Instant::now() + IDLE_TIMEOUT);
                self.segmenter.idle(&mut self.events);
            }
            self.publish()?;
        }
    }

    /// The timestamp before which no frame is worth a wake-up.
    fn due(&self) -> MediaTime {
        // Renditions are later than their source, so any of their frames can end a part.
        let has_renditions =
            !self.ladder.plan.wanted.is_empty() || self.ladder.plan.is_copy_wanted || self.has_own_ladder;
        let is_unused = self.input.pacing.current() == Pace::Batches && !self.channel.is_recorded();
        match self.segmenter.next_part_due() {
            Some(due) if !has_renditions && is_unused => due + UNUSED_DELAY,
            Some(due) if !has_renditions => due,
            Some(_) | None => MediaTime::MIN,
        }
    }

    /// Passes the batch to the segmenter. Breaks at a publisher that is not `ours`.
    fn package(&mut self, written_ms: u64, ours: impl Fn(SessionId) -> bool) -> Result<ControlFlow<()>, Error> {
        if self.publisher.is_none() {
            // The previous publisher's slate can precede the first frame.
            self.batch.retain(|(publish, _)| ours(publish.session));
            if let Some(received_ms) = self.batch.iter().find_map(|(_, frame)| frame.payload.received_ms) {
                self.segmenter.expect_cached_gop(written_ms, received_ms);
            }
            if self.awaits_replay(written_ms) {
                return Ok(ControlFlow::Continue(()));
            }
        }
        let mut batch = std::mem::take(&mut self.batch);
        for (count, (publish, frame)) in (1..).zip(batch.drain(..)) {
            if self.publisher != Some(publish.session) {
                if !ours(publish.session) {
                    return Ok(ControlFlow::Break(()));
                }
                // No segment has media of two publishers, because they may belong to different recordings.
                self.segmenter.flush(&mut self.events);
                self.publisher = Some(publish.session);
                self.input.publisher = publish.session;
            }
            self.has_own_ladder |= frame.track == TrackId::video(1);
            self.segmenter.push(written_ms, publish.epoch, &frame, &mut self.events);
            self.ladder.push(&frame, new_run);
            if count % BATCH_FRAMES_MAX == 0 {
                self.publish()?;
            }
        }
        self.batch = batch;
        Ok(ControlFlow::Continue(()))
    }

    /// Resumes the window if the first frames repeat those of the previous publisher. Returns true while there are too few to tell.
    fn awaits_replay(&mut self, now_ms: u64) -> bool {
        let batch = &self.batch;
        let Some(session) = batch.first().and_then(|(publish, _)| self.input.sessions.get(&publish.session)) else {
            return false;
        };
        let mut overlaps = session.redundancy.overlaps.lock();
        if let Some(previous) = overlaps.take_if(|_| batch.len() >= REPLAY_FRAMES_MIN) {
            if self
                .channel
                .read(|state| self.segmenter.resume(now_ms, &state.window, batch.iter().map(|(_, frame)| frame)))
            {
                session.redundancy.continues.get_or_init(|| previous);
                self.publisher = Some(session.id());
            } else {
                tracing::warn!(stream.id = %self.channel.stream, "HLS has no frame in common with the new publisher");
            }
        }
        overlaps.is_some()
    }

    /// Whose frames were packaged last.
    pub(super) const fn publisher(&self) -> Option<SessionId> {
        self.publisher
    }

    /// Completes the open segment.
    pub(super) fn finish(mut self, ours: impl Fn(SessionId) -> bool) -> Result<(), Error> {
        if let Some(written_ms) = self.input.reader.read_attributed(&mut self.batch) {
            self.package(written_ms, ours).map(drop)?;
        }
        self.segmenter.flush(&mut self.events);
        self.publish()
    }

    fn publish(&mut self) -> Result<(), Error> {
        let latency = self.input.policy.borrow().latency;
        let latency = latency.filter(|latency| *latency != self.channel.read(|state| state.window.latency()));
        self.events.extend(latency.map(Event::Latency));
        self.channel.read(|state| self.ladder.announce(&state.window, &mut self.events));
        self.apply()?;
        self.channel.read(|state| self.ladder.write(&self.segmenter, &state.window, &mut self.events));
        self.apply()
    }

    /// Tells the transcoder what players want, and the ladder what it makes.
    fn update_plan(&mut self, is_copy_wanted: bool) {
        self.input.ladder.set_copy_wanted(is_copy_wanted);
        let status = self.input.ladder.status.borrow();
        self.ladder.plan = Plan {
            running: status.running.iter().map(|info| info.name).collect(),
            wanted: status.wanted.clone(),
            copy_offer: status.copy.map(|copy| (copy.width, copy.height)),
            is_copy_wanted,
        };
    }

    fn apply(&mut self) -> Result<(), Error> {
        if self.events.is_empty() { Ok(()) } else { self.channel.apply(self.events.drain(..)) }
    }
}

fn new_run() -> u32 {
    u32::from_be_bytes(kit::random::bytes())
}

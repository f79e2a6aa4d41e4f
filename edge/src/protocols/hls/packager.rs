//! Feeds a stream's frames through the segmenter into its window, and those of its ladder into theirs.

use super::channel::Channel;
use crate::{
    clients::sessions::Sessions,
    pipeline::{
        buffer::{Frames, Publish},
        renditions::Ladder,
        stream::{Demand, Origin, Stream},
        transcode::Policy,
        upstream::{Upstream, node},
    },
};
use media::{
    Frame,
    hls::{self, Error, Event, Plan, Segmenter},
};
use proto::SessionId;
use std::{pin::pin, sync::Arc, time::Duration};
use tokio::time::timeout;

/// A target duration. After this long without a frame, players get the frames that the segmenter still holds, and then a gap each time.
const IDLE_TIMEOUT: Duration = Duration::from_secs(2);
const BATCH_FRAMES_MAX: usize = 64;
/// A replay is compared with the window once it has this many frames, which include all tracks.
const REPLAY_FRAMES_MIN: usize = 12;

/// Every frame of a stream and of its ladder. They queue up until a packager takes them.
pub(super) struct Input {
    pub(super) origin: Origin,
    frames: Frames,
    ladder: Ladder,
    policy: Policy,
    sessions: Sessions,
    _demand: Demand,
}

impl Input {
    pub(super) fn open(upstream: &Arc<Upstream>, stream: &Stream, origin: Origin) -> Self {
        let (buffer, demand) = node::source(upstream, stream, origin);
        Self {
            origin,
            frames: buffer.tap(),
            ladder: Ladder::open(upstream, stream, origin),
            policy: upstream.transcoder.policy(stream),
            sessions: upstream.cluster.replica.sessions.clone(),
            _demand: demand,
        }
    }
}

pub(super) struct Packager<'a> {
    channel: &'a Channel,
    input: Input,
    segmenter: Segmenter,
    events: Vec<Event>,
    publisher: Option<SessionId>,
    ladder: hls::Ladder,
}

impl<'a> Packager<'a> {
    pub(super) fn new(channel: &'a Channel, input: Input) -> Self {
        let mut segmenter = channel.read(|state| Segmenter::new(new_run(), &state.window));
        let published_ms = channel.read(|state| state.placement.as_ref().map_or(0, |at| at.since_ms));
        segmenter.expect_cached_gop(kit::clock::unix_ms(), published_ms);
        Self { channel, input, segmenter, events: Vec::new(), publisher: None, ladder: hls::Ladder::default() }
    }

    /// Packages until the input closes, or delivers a publisher that is not `ours`. Cancel safe.
    pub(super) async fn run(&mut self, ours: impl Fn(SessionId) -> bool) -> Result<(), Error> {
        let (mut batch, demand) = (Vec::new(), &self.channel.copy);
        self.update_plan(self.ladder.plan.is_copy_wanted);
        let mut demand_changed = pin!(demand.becomes(!self.ladder.plan.is_copy_wanted));
        loop {
            tokio::select! {
                biased;
                Ok(()) = self.input.ladder.status.changed() => self.update_plan(self.ladder.plan.is_copy_wanted),
                () = &mut demand_changed => {
                    self.update_plan(!self.ladder.plan.is_copy_wanted);
                    demand_changed.set(demand.becomes(!self.ladder.plan.is_copy_wanted));
                }
                received = timeout(IDLE_TIMEOUT, self.input.frames.recv_many(&mut batch, BATCH_FRAMES_MAX)) => match received {
                    Ok(0) => return Ok(()),
                    Ok(_) => {}
                    Err(_) => self.segmenter.idle(&mut self.events),
                },
            }
            let now_ms = kit::clock::unix_ms();
            if self.publisher.is_none() && self.awaits_replay(now_ms, &mut batch) {
                continue;
            }
            for (publish, frame) in batch.drain(..) {
                if self.publisher != Some(publish.session) {
                    if !ours(publish.session) {
                        return Ok(());
                    }
                    // No segment has media of two publishers, because they may belong to different recordings.
                    self.segmenter.flush(&mut self.events);
                    self.publisher = Some(publish.session);
                }
                self.segmenter.push(now_ms, publish.epoch, &frame, &mut self.events);
                self.ladder.push(&frame, new_run);
            }
            self.publish()?;
        }
    }

    /// Resumes the window if the first frames repeat those of the previous publisher. Returns true while there are too few to tell.
    fn awaits_replay(&mut self, now_ms: u64, batch: &mut Vec<(Publish, Frame)>) -> bool {
        let Some(session) = batch.first().and_then(|(publish, _)| self.input.sessions.get(&publish.session)) else {
            return false;
        };
        let mut overlaps = session.redundancy.overlaps.lock();
        batch.extend(std::iter::from_fn(|| overlaps.and_then(|_| self.input.frames.try_recv().ok())));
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
    pub(super) fn finish(mut self) -> Result<(), Error> {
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

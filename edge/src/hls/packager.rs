//! Feeds a stream's frames through the segmenter into its window, and those of its ladder into theirs.

use super::channel::Channel;
use crate::{
    buffer::Frames,
    cluster::peers::Peers,
    renditions::Ladder,
    stream::{Demand, Origin, Stream},
    transcode::Policy,
    upstream::{Upstream, node},
};
use media::hls::{Error, Event, RenditionSegmenter, Segmenter};
use proto::{SessionId, api::Rendition};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::timeout;

/// A target duration. After this long without a frame, players get the frames that the segmenter still holds, and then a gap each time.
const IDLE_TIMEOUT: Duration = Duration::from_secs(2);
const BATCH_FRAMES_MAX: usize = 64;

/// Every frame of a stream and of its ladder. They queue up until a packager takes them.
pub(super) struct Input {
    pub(super) origin: Origin,
    frames: Frames,
    ladder: Ladder,
    policy: Policy,
    peers: Arc<Peers>,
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
            peers: upstream.cluster.peers.clone(),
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
    ladder: BTreeMap<Rendition, RenditionSegmenter>,
    /// The size of the ladder that the window knows.
    announced: u8,
}

impl<'a> Packager<'a> {
    pub(super) fn new(channel: &'a Channel, input: Input) -> Self {
        let mut segmenter = channel.read(|state| Segmenter::new(new_run(), &state.window));
        let published_ms = channel.read(|state| state.placement.as_ref().map_or(0, |at| at.since_ms));
        segmenter.expect_cached_gop(kit::clock::unix_ms(), published_ms);
        Self { channel, input, segmenter, events: Vec::new(), publisher: None, ladder: BTreeMap::new(), announced: 0 }
    }

    /// Packages until the input closes, or delivers a publisher that is not `ours`. Cancel safe.
    pub(super) async fn run(&mut self, ours: impl Fn(SessionId) -> bool) -> Result<(), Error> {
        let mut batch = Vec::new();
        loop {
            tokio::select! {
                biased;
                Some((name, frame)) = self.input.ladder.frames.recv() => {
                    self.ladder.entry(name).or_insert_with(|| RenditionSegmenter::new(name, new_run())).push(&frame);
                }
                Ok(()) = self.input.ladder.status.changed() => {}
                received = timeout(IDLE_TIMEOUT, self.input.frames.recv_many(&mut batch, BATCH_FRAMES_MAX)) => match received {
                    Ok(0) => return Ok(()),
                    Ok(_) => {}
                    // Edges of the previous release would number the playlist without the gaps.
                    Err(_) if self.input.peers.has_previous_release() => self.segmenter.flush(&mut self.events),
                    Err(_) => self.segmenter.idle(&mut self.events),
                },
            }
            let now_ms = kit::clock::unix_ms();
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
            }
            self.publish()?;
        }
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
        let status = self.input.ladder.status.borrow();
        let removed = self.ladder.extract_if(.., |name, _| !status.wanted.contains(name));
        self.events.extend(removed.map(|(name, _)| Event::Rendition { name, event: Box::new(Event::Withdraw) }));
        let announced = u8::try_from(status.running.len()).unwrap_or(u8::MAX);
        if std::mem::replace(&mut self.announced, announced) != announced {
            self.events.push(Event::Announce { renditions: announced });
            self.ladder.retain(|name, _| status.running.iter().any(|info| info.name == *name));
        }
        drop(status);
        self.apply()?;
        for rendition in self.ladder.values_mut() {
            self.channel.read(|state| rendition.write(&self.segmenter, &state.window, &mut self.events));
        }
        self.apply()
    }

    fn apply(&mut self) -> Result<(), Error> {
        if self.events.is_empty() { Ok(()) } else { self.channel.apply(self.events.drain(..)) }
    }
}

fn new_run() -> u32 {
    u32::from_be_bytes(kit::random::bytes())
}

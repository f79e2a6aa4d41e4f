//! Feeds a stream's frames through the segmenter into its window, and those of its ladder into theirs.

use super::channel::Channel;
use crate::{renditions::Renditions, rtmp::Frames, stream::Demand};
use media::hls::{Error, Event, RenditionSegmenter, Segmenter};
use proto::{SessionId, api::Rendition};
use std::{collections::BTreeMap, time::Duration};
use tokio::time::timeout;

/// After this long without a frame, players get the frames that the segmenter still holds.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);
const BATCH_FRAMES_MAX: usize = 64;

pub(super) struct Packager<'a> {
    channel: &'a Channel,
    frames: Frames,
    _demand: Demand,
    segmenter: Segmenter,
    events: Vec<Event>,
    publisher: Option<SessionId>,
    renditions: Box<Renditions>,
    ladder: BTreeMap<Rendition, RenditionSegmenter>,
    /// The size of the ladder that the window knows.
    announced: u8,
}

impl<'a> Packager<'a> {
    pub(super) fn new(channel: &'a Channel, (frames, _demand): (Frames, Demand), renditions: Renditions) -> Self {
        let mut segmenter = channel.read(|state| Segmenter::new(new_run(), &state.window));
        let published_ms = channel.read(|state| state.placement.as_ref().map_or(0, |at| at.since_ms));
        segmenter.expect_cached_gop(kit::clock::unix_ms(), published_ms);
        let (renditions, ladder) = (Box::new(renditions), BTreeMap::new());
        Self {
            channel,
            frames,
            _demand,
            segmenter,
            events: Vec::new(),
            publisher: None,
            renditions,
            ladder,
            announced: 0,
        }
    }

    /// Packages until the pull ends, or delivers a publisher that is not `ours`. Cancel safe.
    pub(super) async fn run(&mut self, ours: impl Fn(SessionId) -> bool) -> Result<(), Error> {
        let mut batch = Vec::new();
        loop {
            tokio::select! {
                biased;
                Some((name, frame)) = self.renditions.frames.recv() => {
                    self.ladder.entry(name).or_insert_with(|| RenditionSegmenter::new(name, new_run())).push(&frame);
                }
                received = timeout(FLUSH_TIMEOUT, self.frames.recv_many(&mut batch, BATCH_FRAMES_MAX)) => match received {
                    Ok(0) => return Ok(()),
                    Ok(_) => {}
                    Err(_) => self.segmenter.flush(&mut self.events),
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
                self.renditions.inspect(publish.session, &frame);
            }
            self.publish()?;
        }
    }

    /// Completes the open segment.
    pub(super) fn finish(mut self) -> Result<(), Error> {
        self.segmenter.flush(&mut self.events);
        self.publish()
    }

    fn publish(&mut self) -> Result<(), Error> {
        let removed = self.ladder.extract_if(.., |name, _| !self.renditions.is_wanted(*name));
        self.events.extend(removed.map(|(name, _)| Event::Rendition { name, event: Box::new(Event::Withdraw) }));
        let announced = u8::try_from(self.renditions.ladder().count()).unwrap_or(u8::MAX);
        if std::mem::replace(&mut self.announced, announced) != announced {
            self.events.push(Event::Announce { renditions: announced });
            self.ladder.retain(|name, _| self.renditions.ladder().any(|info| info.name == *name));
        }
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

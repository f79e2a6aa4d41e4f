//! Feeds a stream's frames through the segmenter into its window.

use super::channel::Channel;
use crate::{rtmp::Frames, stream::Demand};
use media::hls::{Error, Event, Segmenter};
use proto::SessionId;
use std::time::Duration;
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
}

impl<'a> Packager<'a> {
    pub(super) fn new(channel: &'a Channel, (frames, _demand): (Frames, Demand)) -> Self {
        let run = u32::from_be_bytes(kit::random::bytes());
        let segmenter = channel.read(|state| Segmenter::new(run, &state.window));
        Self { channel, frames, _demand, segmenter, events: Vec::new(), publisher: None }
    }

    /// Packages until the pull ends, or delivers a publisher that is not `ours`. Cancel safe.
    pub(super) async fn run(&mut self, ours: impl Fn(SessionId) -> bool) -> Result<(), Error> {
        let mut batch = Vec::new();
        loop {
            match timeout(FLUSH_TIMEOUT, self.frames.recv_many(&mut batch, BATCH_FRAMES_MAX)).await {
                Ok(0) => return Ok(()),
                Ok(_) => {}
                Err(_) => self.segmenter.flush(&mut self.events),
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

    /// Completes the open segment.
    pub(super) fn finish(mut self) -> Result<(), Error> {
        self.segmenter.flush(&mut self.events);
        self.publish()
    }

    fn publish(&mut self) -> Result<(), Error> {
        if self.events.is_empty() { Ok(()) } else { self.channel.apply(self.events.drain(..)) }
    }
}

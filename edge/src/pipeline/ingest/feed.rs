//! Directs a publisher's frames into the stream's buffer while it is on air, and into its own history while it stands by.

use crate::{
    clients::sessions::Session,
    pipeline::{
        buffer::{BUFFER_SIZE_MAX, Publish, StreamBuffer},
        cues::Horizon,
        stream::{Held, Stream},
        upstream::Upstream,
    },
};
use media::{Budget, Frame, History, MediaTime, TrackKind};
use proto::SessionId;

pub(super) struct PublisherFeed {
    pub(super) buffer: Held<StreamBuffer>,
    session: SessionId,
    budget: Budget,
    history: Option<History>,
    /// On standby: tells when the stream was last opened to more viewers.
    horizon: Option<Horizon>,
    opened_ms: u64,
    /// A takeover has withheld the start of the current GOP.
    awaits_keyframe: bool,
    /// The publisher's newest timestamp.
    pub(super) end: MediaTime,
}

impl PublisherFeed {
    /// It starts on standby.
    pub(super) fn new(upstream: &Upstream, stream: &Stream, session: SessionId) -> Self {
        Self {
            buffer: upstream.buffer(stream),
            session,
            budget: upstream.budget.clone(),
            history: None,
            horizon: Some(Horizon::new(&upstream.cluster, stream.id())),
            opened_ms: 0,
            awaits_keyframe: false,
            end: MediaTime::ZERO,
        }
    }

    /// Takes all of `frames`.
    pub(super) fn write(&mut self, session: &Session, frames: &mut Vec<Frame>) {
        let Some(end) = frames.iter().map(|frame| frame.dts).max() else { return };
        self.end = self.end.max(end);
        frames.retain(|frame| {
            self.awaits_keyframe &= !frame.starts_gop();
            !self.awaits_keyframe || frame.kind() == TrackKind::Data
        });
        self.buffer.write(self.session, frames);
        if frames.is_empty() {
            self.history = None;
            return;
        }
        self.update_horizon();
        let history = self.history();
        for frame in frames.drain(..) {
            if let Some(mark) = history.mark(&frame) {
                session.redundancy.with_monitor(|monitor| monitor.push(mark));
            }
            history.push(frame);
        }
    }

    /// A publisher that was on air starts it with what the buffer still has, so that it can take over again at once.
    fn history(&mut self) -> &mut History {
        self.history.get_or_insert_with(|| {
            let mut history = History::new(self.budget.share(BUFFER_SIZE_MAX));
            self.buffer.frames_of(self.session).into_iter().for_each(|frame| history.push(frame));
            history
        })
    }

    /// The last known value stays while the stream's rights are being looked up, as they are during each takeover.
    fn update_horizon(&mut self) {
        if let Some(opened_ms) = self.horizon.as_ref().and_then(Horizon::opened_ms) {
            self.opened_ms = opened_ms;
        }
    }

    /// Goes on air with the next frame.
    pub(super) fn begin(&mut self, publish: Publish, overlaps: Option<SessionId>) {
        self.horizon = None;
        self.buffer.begin(publish, overlaps);
    }

    /// Continues the publisher that it `replaces` after their last `common` frame.
    pub(super) fn take_over_as_twin(&mut self, publish: Publish, replaces: SessionId, common: MediaTime) {
        // All of the history, because the copy of the HLS window may be behind.
        let mut replay = self.history().replay(common);
        self.begin(publish, Some(replaces));
        self.buffer.write(self.session, &mut replay);
        self.buffer.mark_undelivered((self.end - common).max(MediaTime::ZERO));
    }

    /// Starts with the current GOP, or with the next if some viewers may not see the beginning of this one.
    pub(super) fn take_over(&mut self, publish: Publish) {
        self.update_horizon();
        let opened_ms = self.opened_ms;
        let gop = self.history().newest_gop(opened_ms);
        self.awaits_keyframe = gop.is_none();
        self.begin(publish, None);
        self.buffer.write(self.session, &mut gop.unwrap_or_default());
    }

    pub(super) fn leave(&self) {
        self.buffer.end(self.session);
    }

    /// Takes the history of the same encoder's previous session.
    pub(super) fn inherit(&mut self, previous: &mut Self) {
        self.history = previous.history.take();
        self.end = previous.end;
    }
}

impl Drop for PublisherFeed {
    fn drop(&mut self) {
        self.leave();
    }
}

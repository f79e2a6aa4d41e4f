//! Writes the pulls of a stream, one after the other, into its buffer.

use super::{Opened, SharedBuffer};
use crate::metrics::{DropReason, MediaMetrics};
use media::{
    Buffer,
    format::flv::{Dropped, Receiver, Tag},
};
use proto::SessionId;
use proto::wire::rtmp::{
    chunk::Message,
    message::{self, kind},
};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::time::timeout;

const SPLICE_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How often the buffer of a silent stream is held to its share of the memory budget.
const EVICT_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct Intake {
    buffer: Arc<SharedBuffer>,
    receiver: Receiver,
    /// The publisher when the current pull was opened.
    publisher: Option<SessionId>,
    started: Instant,
    metrics: MediaMetrics,
}

impl Intake {
    pub(crate) fn new(buffer: Arc<SharedBuffer>, metrics: MediaMetrics) -> Self {
        Self { buffer, receiver: Receiver::default(), publisher: None, started: Instant::now(), metrics }
    }

    /// The following messages come from a new pull.
    pub(crate) fn switch_source(&mut self) {
        self.buffer.expect_cached_gop();
        let previous = std::mem::replace(&mut self.publisher, self.buffer.publisher());
        if previous.is_some() && previous == self.publisher {
            self.receiver.fail_over();
        } else {
            self.receiver.switch_source();
        }
    }

    /// Reads the source until it ends, and waits forever without one. Cancel safe.
    pub(crate) async fn receive(&mut self, source: Option<&mut Opened>) {
        let Some(source) = source else { return std::future::pending().await };
        loop {
            let splicing = self.receiver.is_splicing();
            match timeout(if splicing { SPLICE_POLL_INTERVAL } else { EVICT_INTERVAL }, source.next_message()).await {
                Ok(Some(message)) => self.push(message),
                Ok(None) => return,
                Err(_) if splicing => {
                    source.request_flush();
                    self.write(Receiver::poll);
                }
                Err(_) => self.buffer.evict(),
            }
        }
    }

    fn push(&mut self, Message { header, payload }: Message) {
        let body = match header.kind {
            kind::AUDIO | kind::VIDEO if payload.is_empty() => return self.metrics.dropped(DropReason::Malformed, 1),
            kind::AUDIO | kind::VIDEO => Some(payload),
            kind::DATA => message::metadata(kind::DATA, &payload),
            _ => None,
        };
        if let Some(body) = body {
            self.write(|receiver, now, buffer| {
                receiver.push(now, Tag::new(header.kind, header.timestamp, body), buffer)
            });
        }
    }

    fn write(&mut self, step: impl FnOnce(&mut Receiver, Duration, &mut Buffer)) {
        if let skipped @ 1.. = self.buffer.write(|buffer| step(&mut self.receiver, self.started.elapsed(), buffer)) {
            self.metrics.dropped(DropReason::SlowReader, skipped);
        }
        let dropped = self.receiver.take_dropped();
        if dropped != Dropped::default() {
            self.metrics.dropped(DropReason::Duplicate, dropped.duplicate);
            self.metrics.dropped(DropReason::BeforeKeyframe, dropped.before_keyframe);
        }
    }
}

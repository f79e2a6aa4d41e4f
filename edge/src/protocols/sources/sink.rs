//! Carries a source's media from its reader to its [`Publishing`](crate::pipeline::ingest::Publishing).

use super::error::Error;
use crate::{
    metrics::Ended,
    pipeline::{
        ingest::{FlvInput, Ingest, MediaInput},
        pace::Pace,
        stream::Stream,
    },
};
use media::{Demuxed, PerTrack, format::flv::Tag};
use std::time::Duration;
use tokio::{
    sync::mpsc,
    time::{Instant, sleep_until},
};

pub(super) const MEDIA_TIMEOUT: Duration = Duration::from_secs(10);
/// 100 Mbit/s, over [`RATE_WINDOW`].
pub(super) const BYTES_PER_SECOND_MAX: u64 = 12_500_000;
const RATE_WINDOW: Duration = Duration::from_secs(5);
/// It holds what arrives while the stream is claimed. After that, the reader waits.
const QUEUE_MAX: usize = 64;
/// Without WebRTC viewers, frames are ingested in batches. That saves wakeups and system calls, here and at the node.
const BATCH_INTERVAL: Duration = Duration::from_millis(100);

pub(super) enum Item {
    /// A tag as an encoder would send it.
    Raw(Tag),
    Demuxed(Demuxed),
    /// The first frames are to wait for these tracks.
    Expect(PerTrack<bool>),
}

impl Item {
    pub(super) fn len(&self) -> usize {
        match self {
            Self::Raw(tag) => tag.body.len(),
            Self::Demuxed(Demuxed::Frame(frame) | Demuxed::Unusable(frame)) => frame.data().len(),
            Self::Demuxed(_) | Self::Expect(_) => 0,
        }
    }

    pub(super) fn is_frame(&self) -> bool {
        if let Self::Raw(tag) = self { !tag.is_header() } else { self.len() > 0 }
    }
}

/// Readers apply it to their input too, because what they discard never reaches the sink.
#[derive(Default)]
pub(super) struct RateLimit(Option<(Instant, u64)>);

impl RateLimit {
    pub(super) fn count(&mut self, len: usize) -> Result<(), Error> {
        self.0.take_if(|(since, _)| since.elapsed() >= RATE_WINDOW);
        let (_, total) = self.0.get_or_insert_with(|| (Instant::now(), 0));
        *total += len as u64;
        if *total > BYTES_PER_SECOND_MAX * RATE_WINDOW.as_secs() { Err(Error::TooFast) } else { Ok(()) }
    }
}

pub(super) struct Sink {
    items: mpsc::Sender<Item>,
    rate: RateLimit,
}

impl Sink {
    pub(super) fn new() -> (Self, mpsc::Receiver<Item>) {
        let (items, receiver) = mpsc::channel(QUEUE_MAX);
        (Self { items, rate: RateLimit::default() }, receiver)
    }

    pub(super) async fn send_all(&mut self, items: impl IntoIterator<Item = Item>) -> Result<(), Error> {
        for item in items {
            self.send(item).await?;
        }
        Ok(())
    }

    pub(super) async fn send(&mut self, item: Item) -> Result<(), Error> {
        self.rate.count(item.len())?;
        self.items.send(item).await.map_err(|_| Error::Interrupted)
    }
}

pub(super) struct SourceMedia<'a> {
    /// What arrived up to the first frame.
    early: std::vec::IntoIter<Item>,
    items: mpsc::Receiver<Item>,
    /// How the session ends once the reader has.
    outcome: &'a std::cell::Cell<Ended>,
    received_at: Instant,
    flv: FlvInput,
    stream: Stream,
    next_batch_at: Option<Instant>,
}

impl<'a> SourceMedia<'a> {
    pub(super) fn new(
        stream: Stream,
        early: Vec<Item>,
        items: mpsc::Receiver<Item>,
        outcome: &'a std::cell::Cell<Ended>,
    ) -> Self {
        let (early, received_at) = (early.into_iter(), Instant::now());
        Self { early, items, outcome, received_at, flv: FlvInput::default(), stream, next_batch_at: None }
    }

    fn push(&mut self, item: Item, ingest: &mut Ingest) -> Result<(), Ended> {
        if item.len() > 0 {
            self.received_at = Instant::now();
        }
        let len = item.len() as u64;
        match item {
            Item::Raw(tag) => self.flv.push(tag, ingest).map_err(|_| Ended::Protocol)?,
            Item::Demuxed(item) => {
                ingest.session.traffic.received(len);
                ingest.push(item);
            }
            Item::Expect(tracks) => ingest.expect(tracks),
        }
        Ok(())
    }
}

impl MediaInput for SourceMedia<'_> {
    async fn read(&mut self, ingest: &mut Ingest) -> Result<(), Ended> {
        if let Some(item) = self.early.next() {
            return self.push(item, ingest);
        }
        if let Some(at) = self.next_batch_at {
            sleep_until(at).await;
        }
        let first = self.items.recv().await.ok_or_else(|| self.outcome.get())?;
        let is_backlog = self.items.len() >= QUEUE_MAX / 2;
        self.push(first, ingest)?;
        while ingest.delay().is_zero()
            && let Ok(item) = self.items.try_recv()
        {
            self.push(item, ingest)?;
        }
        let is_urgent = is_backlog
            || !self.items.is_empty()
            || ingest.is_paced()
            || self.stream.pacing().current() != Pace::Batches;
        self.next_batch_at = (!is_urgent).then(|| Instant::now() + BATCH_INTERVAL);
        Ok(())
    }

    fn idle(&self) -> Duration {
        self.received_at.elapsed()
    }
}

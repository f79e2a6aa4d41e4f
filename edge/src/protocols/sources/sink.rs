//! Carries a source's media from its reader to its [`Publishing`](crate::pipeline::ingest::Publishing).

use super::error::Error;
use crate::{
    metrics::Ended,
    pipeline::{
        ingest::{FlvInput, Ingest, MediaInput},
        pace::{Pace, Pacing, Ticks, Urgency},
    },
};
use media::{Demuxed, PerTrack, format::flv::Tag};
use std::time::Duration;
use tokio::{sync::mpsc, time::Instant};

pub(super) const MEDIA_TIMEOUT: Duration = Duration::from_secs(10);
/// 100 Mbit/s, over [`RATE_WINDOW`].
pub(super) const BYTES_PER_SECOND_MAX: u64 = 12_500_000;
const RATE_WINDOW: Duration = Duration::from_secs(5);
/// It holds what arrives while the stream is claimed. After that, the reader waits.
const QUEUE_MAX: usize = 64;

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

/// Fails a source that exceeds [`BYTES_PER_SECOND_MAX`]. Readers apply it to their input too, because what they discard
/// never reaches the sink.
#[derive(Default)]
pub(super) struct RateLimit {
    since: Option<Instant>,
    bytes: u64,
}

impl RateLimit {
    /// It reads the clock only when the bytes of a whole window have been used.
    pub(super) fn count(&mut self, len: usize) -> Result<(), Error> {
        let since = *self.since.get_or_insert_with(Instant::now);
        self.bytes += len as u64;
        if self.bytes > BYTES_PER_SECOND_MAX * RATE_WINDOW.as_secs() {
            if since.elapsed() < RATE_WINDOW {
                return Err(Error::TooFast);
            }
            *self = Self::default();
        }
        Ok(())
    }
}

pub(super) struct Sink {
    items: mpsc::Sender<Item>,
    rate: RateLimit,
    /// Without a stream, as in the connection test, everything is read at once.
    pub(super) pacing: Option<Pacing>,
    ticks: Option<Ticks>,
}

impl Sink {
    pub(super) fn new(pacing: Option<Pacing>) -> (Self, mpsc::Receiver<Item>) {
        let (items, receiver) = mpsc::channel(QUEUE_MAX);
        let ticks = pacing.as_ref().map(Pacing::ticks);
        (Self { items, rate: RateLimit::default(), pacing, ticks }, receiver)
    }

    /// Prevents batches, for media that is timed by its arrival.
    pub(super) fn urgency(&self) -> Option<Urgency> {
        self.pacing.as_ref().map(|pacing| pacing.require(Pace::Buffer))
    }

    /// Waits for the next batch. Returns false at once if the stream is not read in batches.
    pub(super) async fn next_batch(&mut self) -> bool {
        let Some(ticks) = self.ticks.as_mut().filter(|ticks| ticks.pace() == Pace::Batches) else { return false };
        ticks.tick().await;
        true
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
}

impl<'a> SourceMedia<'a> {
    pub(super) fn new(early: Vec<Item>, items: mpsc::Receiver<Item>, outcome: &'a std::cell::Cell<Ended>) -> Self {
        Self { early: early.into_iter(), items, outcome, received_at: Instant::now(), flv: FlvInput::default() }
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
        let first = self.items.recv().await.ok_or_else(|| self.outcome.get())?;
        self.push(first, ingest)?;
        while !self.items.is_empty()
            && ingest.delay().is_zero()
            && let Ok(item) = self.items.try_recv()
        {
            self.push(item, ingest)?;
        }
        Ok(())
    }

    fn idle(&self) -> Duration {
        self.received_at.elapsed()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_rate_above_the_limit_is_refused_also_after_a_quiet_hour() {
        let mut rate = RateLimit::default();
        let mut refusals = async |seconds, len| {
            let mut count = 0;
            for _ in 0..seconds {
                count += usize::from(rate.count(len).is_err());
                tokio::time::advance(Duration::from_secs(1)).await;
            }
            count
        };
        assert_eq!(refusals(30, 12_000_000).await, 0);
        assert_eq!(refusals(3_600, 100).await, 0);
        assert!(refusals(10, 14_000_000).await > 0);
    }
}

//! The original transport streams of SRT publishers, for SRT viewers.
//!
//! The publisher's edge buffers the stream. Another edge fetches it from there under [`PEER_PATH`], once for all its viewers.

use crate::{cluster::Cluster, rtmp::BUFFER_SIZE_MAX};
use bytes::Bytes;
use futures_util::{Stream, stream};
use media::{
    Budget, Buffer, Cursor,
    format::mpegts::{Aligner, Chunk, Slicer},
};
use parking_lot::Mutex;
use proto::{SessionId, fleet::Placement};
use std::{
    collections::HashMap,
    sync::{Arc, Weak},
    time::{Duration, Instant},
};
use tokio::{
    sync::{OnceCell, watch},
    time::sleep,
};

pub(crate) const PEER_PATH: &str = "/internal/v1/srt";
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(500);
/// A stream is announced as live a moment before its edge has the feed.
const OPEN_ATTEMPTS: u32 = 3;
const OPEN_RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Empty while it is being opened, and `None` if no edge has it. The channel closes when the feed ends.
type Slot = OnceCell<Option<watch::Receiver<Buffer<Chunk>>>>;

#[derive(Debug)]
pub(crate) struct Feeds {
    cluster: Arc<Cluster>,
    budget: Budget,
    /// The feeds of this edge's publishers, and the copies of others.
    own: Mutex<HashMap<SessionId, Weak<Slot>>>,
    copies: Mutex<HashMap<SessionId, Weak<Slot>>>,
}

impl Feeds {
    pub(crate) fn new(cluster: Arc<Cluster>, budget: Budget) -> Self {
        Self { cluster, budget, own: Mutex::default(), copies: Mutex::default() }
    }

    fn writer(&self) -> Writer {
        let buffer = watch::Sender::new(Buffer::new(self.budget.share(BUFFER_SIZE_MAX)));
        Writer { buffer, slicer: Slicer::default(), started: Instant::now(), _slot: None }
    }

    /// The feed lasts as long as its writer.
    pub(super) fn create(&self, publisher: SessionId) -> Writer {
        let writer = self.writer();
        let (slot, mut own) = (Arc::new(Slot::from(Some(writer.buffer.subscribe()))), self.own.lock());
        own.retain(|_, slot| slot.strong_count() > 0);
        own.insert(publisher, Arc::downgrade(&slot));
        Writer { _slot: Some(slot), ..writer }
    }

    fn open_own(&self, publisher: SessionId) -> Option<Reader> {
        Reader::new(self.own.lock().get(&publisher)?.upgrade()?)
    }

    /// `None` if no reachable edge terminates this publisher.
    pub(super) async fn open(&self, at: &Placement) -> Option<Reader> {
        let publisher = at.session;
        for attempt in 0..OPEN_ATTEMPTS {
            if attempt > 0 {
                sleep(OPEN_RETRY_INTERVAL).await;
            }
            if let Some(reader) = self.open_own(publisher) {
                return Some(reader);
            }
            let slot = self.copy_slot(publisher);
            slot.get_or_init(|| self.copy(at)).await;
            if let Some(reader) = Reader::new(slot) {
                return Some(reader);
            }
        }
        None
    }

    fn copy_slot(&self, publisher: SessionId) -> Arc<Slot> {
        let is_usable = |slot: &Arc<Slot>| {
            slot.get().is_none_or(|feed| feed.as_ref().is_some_and(|feed| feed.has_changed().is_ok()))
        };
        let mut copies = self.copies.lock();
        copies.retain(|_, slot| slot.strong_count() > 0);
        let slot = copies.get(&publisher).and_then(Weak::upgrade).filter(is_usable).unwrap_or_default();
        copies.insert(publisher, Arc::downgrade(&slot));
        slot
    }

    /// Asks every edge, and copies from the one that has the publisher for as long as there are readers.
    async fn copy(&self, at: &Placement) -> Option<watch::Receiver<Buffer<Chunk>>> {
        let mut response =
            self.cluster.peers.get_from_any(&format!("{PEER_PATH}/{}", at.session), RESPONSE_TIMEOUT).await?;
        let (mut writer, mut aligner) = (self.writer(), Aligner::default());
        writer.buffer.send_modify(|buffer| buffer.expect_cached_gop(at.since_ms));
        let feed = writer.buffer.subscribe();
        tokio::spawn(async move {
            loop {
                let chunk = tokio::select! {
                    () = writer.buffer.closed() => return,
                    chunk = response.chunk() => chunk,
                };
                let Some(packets) = chunk.ok().flatten().and_then(|chunk| aligner.push(&chunk).ok()) else { return };
                writer.push(packets);
            }
        });
        Some(feed)
    }

    /// The response body for another edge.
    pub(crate) fn serve(&self, publisher: SessionId) -> Option<impl Stream<Item = Bytes> + use<>> {
        Some(stream::unfold(self.open_own(publisher)?, async |mut reader| Some((reader.next().await?, reader))))
    }
}

pub(super) struct Writer {
    buffer: watch::Sender<Buffer<Chunk>>,
    slicer: Slicer,
    started: Instant,
    _slot: Option<Arc<Slot>>,
}

impl Writer {
    pub(super) fn push(&mut self, packets: Bytes) {
        for chunk in self.slicer.push(self.started.elapsed(), packets) {
            self.buffer.send_modify(|buffer| {
                buffer.set_time(kit::clock::unix_ms());
                buffer.push(chunk);
            });
        }
    }
}

/// Starts at the newest keyframe, and skips to a later one if it falls behind.
pub(super) struct Reader {
    buffer: watch::Receiver<Buffer<Chunk>>,
    cursor: Cursor,
    has_started: bool,
    _slot: Arc<Slot>,
}

impl Reader {
    fn new(slot: Arc<Slot>) -> Option<Self> {
        let buffer = slot.get()?.clone()?;
        let cursor = buffer.borrow().cursor();
        Some(Self { buffer, cursor, has_started: false, _slot: slot })
    }

    /// See [`Cursor::set_not_before`].
    pub(super) const fn set_not_before(&mut self, unix_ms: u64) {
        self.cursor.set_not_before(unix_ms);
    }

    /// `None` after the end of the feed. Cancel safe.
    pub(super) async fn next(&mut self) -> Option<Bytes> {
        loop {
            let chunk = self.buffer.borrow_and_update().read(&mut self.cursor).map(|frame| frame.payload.clone());
            match chunk {
                Some(chunk) if std::mem::replace(&mut self.has_started, true) => return Some(chunk.packets),
                Some(Chunk { tables, packets }) => return Some([tables, packets].concat().into()),
                None => self.buffer.changed().await.ok()?,
            }
        }
    }
}

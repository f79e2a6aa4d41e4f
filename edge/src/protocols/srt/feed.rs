//! Provides the original transport streams of SRT publishers to SRT viewers.
//!
//! The publisher's edge buffers the stream. Another edge subscribes to it, once for all its viewers.

use crate::pipeline::{
    buffer::BUFFER_SIZE_MAX,
    stream::{Child, Demand, Held, Stream},
    subscription::{Feed, PeerTrack, Subscriber, Subscription},
    upstream::Upstream,
};
use bytes::Bytes;
use futures_util::stream;
use media::{
    Buffer, Cursor,
    format::mpegts::{Aligner, Chunk, Slicer},
};
use parking_lot::Mutex;
use proto::{SessionId, fleet::Placement};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// A stream is announced as live a moment before its edge has the feed.
const OPEN_ATTEMPTS: u32 = 3;

/// It closes when the feed ends.
type Shared = watch::Receiver<Buffer<Chunk>>;

/// The feeds of the stream's publishers at this edge: the one on air, and a standby.
#[derive(Debug, Default)]
struct OwnFeeds(Mutex<Vec<(SessionId, Shared)>>);

impl Child for OwnFeeds {
    type Context = ();
    const LINGER: Duration = Duration::ZERO;

    fn new((): &(), _: &Stream) -> Self {
        Self::default()
    }
}

fn own(stream: &Stream, publisher: SessionId) -> Option<Shared> {
    let feeds = stream.find::<OwnFeeds>()?;
    feeds.0.lock().iter().find(|(id, _)| *id == publisher).map(|(_, feed)| feed.clone())
}

/// [`PeerTrack::Mpegts`].
pub(crate) fn serve_mpegts(stream: &Stream, publisher: SessionId) -> Option<Feed> {
    let reader = ChunkReader::new(own(stream, publisher)?, None);
    Some(Feed::new(Vec::new(), stream::unfold(reader, async |mut reader| Some((reader.next().await?, reader)))))
}

/// The feed for this edge's viewers, with its publisher. It is `None` if no reachable edge terminates that publisher.
#[derive(Debug, Default)]
struct FeedCopy(watch::Sender<Option<(SessionId, Option<Shared>)>>);

impl Child for FeedCopy {
    type Context = Arc<Upstream>;
    const LINGER: Duration = Duration::ZERO;

    fn new(_: &Arc<Upstream>, _: &Stream) -> Self {
        Self::default()
    }

    async fn run(&self, upstream: Arc<Upstream>, stream: Stream, stop: CancellationToken) {
        stop.run_until_cancelled(self.follow(&upstream, &stream)).await;
    }
}

impl FeedCopy {
    async fn follow(&self, upstream: &Upstream, stream: &Stream) {
        let mut subscriber = Subscriber::new(stream);
        let mut publisher = None;
        let mut failures = 0;
        loop {
            let at = subscriber.next_attempt().await;
            if publisher.replace(at.session) != Some(at.session) {
                failures = 0;
            }
            if let Some(feed) = own(stream, at.session) {
                self.0.send_replace(Some((at.session, Some(feed))));
                subscriber.replaced(&at).await;
            } else if let Ok(copied) = Subscription::find(&upstream.cluster, &at, PeerTrack::Mpegts(at.session)).await {
                subscriber.connected(&at);
                failures = 0;
                tokio::select! {
                    () = self.copy(upstream, &at, copied) => {}
                    () = subscriber.replaced(&at) => {}
                }
                self.0.send_replace(None);
            } else {
                failures += 1;
                if failures == OPEN_ATTEMPTS {
                    self.0.send_replace(Some((at.session, None)));
                }
            }
        }
    }

    async fn copy(&self, upstream: &Upstream, at: &Placement, mut subscription: Subscription) {
        let mut writer = Writer::new(upstream);
        let mut aligner = Aligner::default();
        writer.buffer.send_modify(|buffer| buffer.expect_cached_gop(at.since_ms));
        self.0.send_replace(Some((at.session, Some(writer.buffer.subscribe()))));
        while let Some(packets) = subscription.next().await.ok().flatten().and_then(|chunk| aligner.push(&chunk).ok()) {
            writer.push(packets, kit::clock::unix_ms());
        }
    }
}

/// The feed of this publisher; `None` if no reachable edge terminates it, or if it is no longer live.
pub(super) async fn open(upstream: &Arc<Upstream>, stream: &Stream, publisher: SessionId) -> Option<ChunkReader> {
    if let Some(feed) = own(stream, publisher) {
        return Some(ChunkReader::new(feed, None));
    }
    let copy = stream.child::<FeedCopy>(upstream);
    let mut state = stream.state();
    let mut current = copy.0.subscribe();
    let feed = tokio::select! {
        biased;
        found = current.wait_for(|copy| copy.as_ref().is_some_and(|(id, _)| *id == publisher)) => found.ok()?.clone()?.1?,
        _ = state.wait_for(|state| state.has_left(publisher)) => return None,
    };
    Some(ChunkReader::new(feed, Some(copy.demand)))
}

pub(super) struct Writer {
    buffer: watch::Sender<Buffer<Chunk>>,
    slicer: Slicer,
    started: Instant,
    listed: Option<(Held<OwnFeeds>, SessionId)>,
}

impl Writer {
    fn new(upstream: &Upstream) -> Self {
        let buffer = watch::Sender::new(Buffer::new(upstream.budget.share(BUFFER_SIZE_MAX)));
        Self { buffer, slicer: Slicer::default(), started: Instant::now(), listed: None }
    }

    /// The feed of a publisher at this edge. It lasts as long as its writer.
    pub(super) fn for_publisher(upstream: &Upstream, stream: &Stream, publisher: SessionId) -> Self {
        let mut writer = Self::new(upstream);
        let feeds = stream.child::<OwnFeeds>(&());
        feeds.0.lock().push((publisher, writer.buffer.subscribe()));
        writer.listed = Some((feeds, publisher));
        writer
    }

    pub(super) fn set_publisher(&mut self, new: SessionId) {
        if let Some((feeds, publisher)) = &mut self.listed {
            feeds.0.lock().iter_mut().filter(|(id, _)| id == publisher).for_each(|(id, _)| *id = new);
            *publisher = new;
        }
    }

    /// Access depends on `received_ms`, so it is the earliest time at which a batch can have been due.
    pub(super) fn push(&mut self, packets: Bytes, received_ms: u64) {
        for chunk in self.slicer.push(self.started.elapsed(), packets) {
            self.buffer.send_modify(|buffer| {
                buffer.set_time(received_ms);
                buffer.push(chunk);
            });
        }
    }
}

impl Drop for Writer {
    fn drop(&mut self) {
        if let Some((feeds, publisher)) = &self.listed {
            feeds.0.lock().retain(|(id, _)| id != publisher);
        }
    }
}

/// Starts at the newest keyframe, and skips to a later one if it falls behind.
pub(super) struct ChunkReader {
    buffer: watch::Receiver<Buffer<Chunk>>,
    cursor: Cursor,
    has_started: bool,
    _demand: Option<Demand>,
}

impl ChunkReader {
    fn new(buffer: Shared, demand: Option<Demand>) -> Self {
        let cursor = buffer.borrow().cursor();
        Self { buffer, cursor, has_started: false, _demand: demand }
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

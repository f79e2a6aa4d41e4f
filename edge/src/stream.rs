//! One actor per stream. It owns the stream at this edge: its placement, sessions, pushes and pulls.
//!
//! An actor starts with the first admitted request and stops when the stream has been unused for a while. Frames never cross its mailbox.

mod actor;
mod core;
mod directory;
mod handle;
mod lookup;
mod pulls;

pub(crate) use self::core::Update;
pub(crate) use directory::Directory;
pub(crate) use lookup::Lookup;
pub(crate) use pulls::{Demand, Watched};

use self::core::Seen;
use crate::{
    error::{ApiError, BUSY_RETRY_SECONDS},
    rtmp::Frames,
    sessions::Session,
    upstream::{Publisher, Upstream},
    webrtc::FeedId,
};
use actix::Arbiter;
use actor::StreamActor;
use handle::{Command, StreamError, StreamHandle};
use proto::{StreamId, fleet::Placement};
use std::{
    hash::{BuildHasher as _, RandomState},
    sync::Arc,
};
use tokio::sync::{OwnedSemaphorePermit, oneshot};

/// Starts actors and sends them requests.
#[derive(Debug)]
pub(crate) struct Streams {
    pub(crate) directory: Arc<Directory>,
    upstream: Arc<Upstream>,
    lookup: Lookup,
    arbiters: Vec<Arbiter>,
    hasher: RandomState,
}

impl Streams {
    /// Starts the actors' threads. Needs an actix system.
    pub(crate) fn new(threads: usize, directory: Arc<Directory>, upstream: Arc<Upstream>, lookup: Lookup) -> Self {
        let arbiters = (0..threads.max(1)).map(|_| Arbiter::new()).collect();
        Self { directory, upstream, lookup, arbiters, hasher: RandomState::new() }
    }

    /// Whether [`Self::locate`] needs no lookup.
    pub(crate) fn is_cached(&self, stream: &StreamId) -> bool {
        self.directory.get(stream).is_some_and(|actor| actor.peek().is_some())
    }

    /// The placement of a live stream; `None` if neither Redis nor control-api can tell. `known` is one that the caller has just read.
    pub(crate) async fn locate(
        &self,
        stream: &StreamId,
        known: Option<Placement>,
    ) -> Result<Option<Arc<Placement>>, ApiError> {
        let actor = self.actor(stream)?;
        let seen = match (actor.peek(), known.map(Arc::new)) {
            (Some(seen), _) => Some(seen),
            (None, Some(placement)) => {
                actor.tell(Command::Update(Update::Live(placement.clone())));
                Some(Seen::Live(placement))
            }
            (None, None) => self.request(stream, Command::Locate).await?,
        };
        match seen {
            Some(Seen::Live(placement)) => Ok(Some(placement)),
            Some(Seen::Absent) => Err(ApiError::StreamNotLive),
            None => Ok(None),
        }
    }

    /// Only one publisher of a stream reserves it through this edge at a time.
    pub(crate) fn publish_turn(&self, stream: &StreamId) -> Result<OwnedSemaphorePermit, ApiError> {
        self.actor(stream)?.publish_turn().ok_or(ApiError::StreamBusy { retry_after: BUSY_RETRY_SECONDS })
    }

    /// Introduces a session that needs no pull. When this returns, the actor has also applied all earlier updates.
    pub(crate) async fn attach(&self, session: &Arc<Session>) -> Result<(), ApiError> {
        self.request(&session.record.stream, |done| Command::Attach(session.clone(), done)).await
    }

    /// Hands a publisher to its actor.
    pub(crate) async fn publish(&self, publisher: Publisher) -> Result<(), ApiError> {
        self.attach(&publisher.session).await?;
        let actor = self.actor(&publisher.session.record.stream)?;
        Ok(actor.send(Command::Publish(Box::new(publisher))).await?)
    }

    /// The stream for an RTMP or HTTP-FLV viewer, or a restream.
    pub(crate) async fn watch(&self, stream: &StreamId) -> Result<Watched, ApiError> {
        self.request(stream, Command::Watch).await
    }

    /// Every frame of the stream, for the HLS packager.
    pub(crate) async fn tap(&self, stream: &StreamId) -> Result<(Frames, Demand), ApiError> {
        self.request(stream, Command::Tap).await
    }

    /// The stream for a WHEP viewer.
    pub(crate) async fn watch_webrtc(&self, stream: &StreamId) -> Result<(FeedId, Demand), ApiError> {
        self.request(stream, Command::WatchWebrtc).await
    }

    /// Runs a stream's task on its actor's thread, so that frames reach it without waking another thread.
    pub(crate) fn spawn(&self, stream: &StreamId, task: impl Future<Output = ()> + Send + 'static) {
        self.arbiter(stream).spawn(task);
    }

    fn arbiter(&self, stream: &StreamId) -> &Arbiter {
        let index = self.hasher.hash_one(stream) % self.arbiters.len() as u64;
        &self.arbiters[usize::try_from(index).unwrap_or(0)]
    }

    pub(crate) fn stop(&self) {
        for arbiter in &self.arbiters {
            arbiter.stop();
        }
    }

    /// An idle actor may stop just as a request arrives. Its successor then gets the request.
    async fn request<T>(
        &self,
        stream: &StreamId,
        command: impl Fn(oneshot::Sender<T>) -> Command,
    ) -> Result<T, ApiError> {
        match self.actor(stream)?.request(&command).await {
            Err(StreamError::Stopped) => Ok(self.actor(stream)?.request(&command).await?),
            result => Ok(result?),
        }
    }

    fn actor(&self, stream: &StreamId) -> Result<StreamHandle, StreamError> {
        self.directory.get_or_insert(stream, || {
            let (handle, mailbox) = StreamHandle::new();
            let (stream, upstream, lookup) = (stream.clone(), self.upstream.clone(), self.lookup.clone());
            let arbiter = self.arbiter(&stream);
            // A stopped arbiter drops the mailbox, which the handle notices.
            arbiter.spawn_fn(move || StreamActor::start(stream, mailbox, upstream, lookup));
            handle
        })
    }
}

#[cfg(test)]
mod tests;

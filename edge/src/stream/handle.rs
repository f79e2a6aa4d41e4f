//! The address of a stream's actor.

use super::{
    core::{Seen, Update},
    pulls::{Demand, Watched},
};
use crate::{error::ApiError, rtmp::Frames, sessions::Session, upstream::Publisher, webrtc::FeedId};
use parking_lot::RwLock;
use proto::TokenId;
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot},
    time::timeout,
};

pub(super) const MAILBOX_CAPACITY: usize = 1_024;
/// Covers a lookup in Redis (0.5 s) and then at control-api (1 s).
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) enum Command {
    Update(Update),
    Revoked(TokenId),
    /// The encoder on air may have fallen silent.
    EncodersChanged,
    Locate(oneshot::Sender<Option<Seen>>),
    Attach(Arc<Session>, oneshot::Sender<()>),
    Publish(Box<Publisher>),
    Watch(oneshot::Sender<Watched>),
    Tap(oneshot::Sender<(Frames, Demand)>),
    WatchWebrtc(oneshot::Sender<(FeedId, Demand)>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StreamError {
    Overloaded,
    Stopped,
}

impl From<StreamError> for ApiError {
    fn from(_: StreamError) -> Self {
        Self::NodeUnavailable
    }
}

/// The actor's placement and its expiry. A crowd of viewers reads it without sending messages.
pub(super) type Snapshot = Arc<RwLock<Option<(Seen, Instant)>>>;

/// The actor's end.
pub(super) struct Mailbox {
    pub(super) commands: mpsc::Receiver<Command>,
    pub(super) snapshot: Snapshot,
}

#[derive(Debug, Clone)]
pub(super) struct StreamHandle {
    commands: mpsc::Sender<Command>,
    snapshot: Snapshot,
    publish_turn: Arc<Semaphore>,
}

impl StreamHandle {
    pub(super) fn new() -> (Self, Mailbox) {
        let (sender, commands) = mpsc::channel(MAILBOX_CAPACITY);
        let mailbox = Mailbox { commands, snapshot: Snapshot::default() };
        (
            Self { commands: sender, snapshot: mailbox.snapshot.clone(), publish_turn: Arc::new(Semaphore::new(1)) },
            mailbox,
        )
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.commands.is_closed()
    }

    pub(super) fn peek(&self) -> Option<Seen> {
        self.snapshot.read().as_ref().filter(|(_, expiry)| Instant::now() < *expiry).map(|(seen, _)| seen.clone())
    }

    pub(super) fn publish_turn(&self) -> Option<OwnedSemaphorePermit> {
        self.publish_turn.clone().try_acquire_owned().ok()
    }

    /// Never waits. If the mailbox is full, the snapshot is cleared instead, which makes the actor look the placement up again.
    pub(super) fn tell(&self, command: Command) {
        if self.commands.try_send(command).is_err() {
            *self.snapshot.write() = None;
        }
    }

    pub(super) async fn send(&self, command: Command) -> Result<(), StreamError> {
        let sent = timeout(REQUEST_TIMEOUT, self.commands.send(command)).await;
        sent.map_err(|_| StreamError::Overloaded)?.map_err(|_| StreamError::Stopped)
    }

    pub(super) async fn request<T>(
        &self,
        command: impl FnOnce(oneshot::Sender<T>) -> Command,
    ) -> Result<T, StreamError> {
        let (sender, response) = oneshot::channel();
        self.send(command(sender)).await?;
        timeout(REQUEST_TIMEOUT, response).await.map_err(|_| StreamError::Overloaded)?.map_err(|_| StreamError::Stopped)
    }
}

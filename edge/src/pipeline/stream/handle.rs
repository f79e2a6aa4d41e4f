//! A [`Stream`] is the handle through which other threads use a stream's actor.
//!
//! Changes go to the actor's mailbox as commands. What many clients need, such as the placement, the state and the
//! sessions, is shared and read without a message.

use super::{
    child::{Child, Children, Held},
    core::{Origin, Seen, StandIn, StreamState, Update},
};
use crate::{
    clients::sessions::Session,
    error::{ApiError, BUSY_RETRY_SECONDS},
    pipeline::pace::Pacing,
};
use actix::ArbiterHandle;
use futures_util::future::LocalBoxFuture;
use kit::shutdown::{RESTART_DELAY, contain};
use parking_lot::{Mutex, RwLock};
use proto::{SessionId, StreamId, TokenId, fleet::Placement, session::Protocol};
use std::{
    any::type_name,
    collections::HashMap,
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst},
    },
    time::{Duration, Instant},
};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot, watch},
    time::{sleep, timeout},
};
use tokio_util::sync::CancellationToken;

/// The limit on requests that are in the mailbox or wait for a lookup. Further ones wait outside.
const REQUESTS_MAX: usize = 4_096;
/// The room that a crowd's requests leave for commands that cannot wait, such as a revocation.
const EVENTS_RESERVE: usize = 1_024;
pub(super) const MAILBOX_CAPACITY: usize = REQUESTS_MAX + EVENTS_RESERVE;
/// Covers a lookup in Redis (0.5 s) and then at control-api (1 s).
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) enum Command {
    Update(Update),
    Revoked(TokenId),
    StandIn(Arc<StandIn>),
    /// The state has a new reader, or a publisher has connected.
    Refresh,
    Locate(Responder<Option<Seen>>),
    Sync(Responder<()>),
}

/// The actor's side of a request. It counts towards [`REQUESTS_MAX`] even after its caller has given up.
pub(super) struct Responder<T> {
    sender: oneshot::Sender<T>,
    _permit: OwnedSemaphorePermit,
}

impl<T> Responder<T> {
    pub(super) fn respond(self, response: T) {
        // The caller may have gone.
        drop(self.sender.send(response));
    }
}

pub(super) struct Shared {
    id: StreamId,
    arbiter: ArbiterHandle,
    commands: mpsc::Sender<Command>,
    request_permits: Arc<Semaphore>,
    /// The placement and its expiry. A crowd of viewers reads it without sending messages.
    pub(super) snapshot: RwLock<Option<(Seen, Instant)>>,
    /// How many updates were sent to the actor and are not in the snapshot yet.
    pub(super) pending_updates: AtomicUsize,
    pub(super) state: watch::Sender<StreamState>,
    pub(super) encoders_changed: watch::Sender<()>,
    pub(super) children: Mutex<Children>,
    /// Its publishers, and the viewers that have a connection.
    sessions: Mutex<HashMap<SessionId, Arc<Session>>>,
    publish_turn: Arc<Semaphore>,
    pacing: Pacing,
    /// It was requested since the actor's last tick.
    pub(super) requested: AtomicBool,
}

/// The actor runs for as long as one of these exists.
#[derive(Clone)]
pub(crate) struct Stream(pub(super) Arc<Shared>);

impl std::fmt::Debug for Stream {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Stream").field(self.id()).finish()
    }
}

/// A session's place among those of its stream.
#[derive(Debug)]
pub(crate) struct Membership {
    stream: Stream,
    session: Arc<Session>,
}

impl Drop for Membership {
    fn drop(&mut self) {
        let mut sessions = self.stream.0.sessions.lock();
        if sessions.get(&self.session.id()).is_some_and(|member| Arc::ptr_eq(member, &self.session)) {
            sessions.remove(&self.session.id());
        }
    }
}

/// Runs a task of a stream without keeping the stream in use. If the task panics, this ends the stream's sessions, and returns true when it
/// may restart.
pub(super) async fn supervise(stream: Weak<Shared>, name: &'static str, task: LocalBoxFuture<'_, ()>) -> bool {
    if contain(name, task).await.is_ok() {
        return false;
    }
    if let Some(stream) = stream.upgrade().map(Stream) {
        let sessions = stream.sessions(|_| true);
        tracing::warn!(stream.id = %stream.id(), sessions = sessions.len(), reason = "task panicked", "ending sessions");
        sessions.iter().for_each(|session| session.ended.cancel());
    }
    sleep(RESTART_DELAY).await;
    true
}

impl Stream {
    pub(super) fn new(id: StreamId, arbiter: ArbiterHandle) -> (Self, mpsc::Receiver<Command>) {
        let (commands, mailbox) = mpsc::channel(MAILBOX_CAPACITY);
        let shared = Shared {
            id,
            arbiter,
            commands,
            request_permits: Arc::new(Semaphore::new(REQUESTS_MAX)),
            snapshot: RwLock::default(),
            pending_updates: AtomicUsize::default(),
            state: watch::Sender::default(),
            encoders_changed: watch::Sender::default(),
            children: Mutex::default(),
            sessions: Mutex::default(),
            publish_turn: Arc::new(Semaphore::new(1)),
            pacing: Pacing::default(),
            requested: AtomicBool::default(),
        };
        (Self(Arc::new(shared)), mailbox)
    }

    pub(crate) fn id(&self) -> &StreamId {
        &self.0.id
    }

    pub(crate) fn pacing(&self) -> &Pacing {
        &self.0.pacing
    }

    /// The actor keeps the state current while it has a receiver.
    pub(crate) fn state(&self) -> watch::Receiver<StreamState> {
        let state = self.0.state.subscribe();
        if self.peek().is_none() {
            self.refresh();
        }
        state
    }

    /// Makes the actor derive the state again.
    pub(crate) fn refresh(&self) {
        self.tell(Command::Refresh);
    }

    pub(crate) fn stand_in(&self, stand_in: Arc<StandIn>) {
        self.tell(Command::StandIn(stand_in));
    }

    /// Changes when the encoder on air may have failed.
    pub(crate) fn encoders_changed(&self) -> watch::Receiver<()> {
        self.0.encoders_changed.subscribe()
    }

    /// Starts the child unless it runs.
    pub(crate) fn child<T: Child>(&self, context: &T::Context) -> Held<T> {
        let mut children = self.0.children.lock();
        children.hold(T::key(context)).unwrap_or_else(|| {
            let child = Arc::new(T::new(context, self));
            let stop = CancellationToken::new();
            let held = children.insert(T::key(context), child.clone(), stop.clone());
            let context = context.clone();
            let stream = self.clone();
            self.spawn(async move || {
                loop {
                    // A run after `stop` only cleans up.
                    let is_last = stop.is_cancelled();
                    let run = Box::pin(child.run(context.clone(), stream.clone(), stop.clone()));
                    if !supervise(Arc::downgrade(&stream.0), type_name::<T>(), run).await || is_last {
                        return;
                    }
                }
            });
            held
        })
    }

    /// A child that runs already. This is no demand for it.
    pub(crate) fn find<T: Child>(&self) -> Option<Arc<T>> {
        self.0.children.lock().find()
    }

    /// Runs a task on the actor's thread, so that frames reach it without waking another thread.
    pub(crate) fn spawn<F: Future<Output = ()> + 'static>(&self, task: impl FnOnce() -> F + Send + 'static) {
        let stream = Arc::downgrade(&self.0);
        self.0.arbiter.spawn_fn(move || drop(actix::spawn(supervise(stream, type_name::<F>(), Box::pin(task())))));
    }

    pub(crate) fn join(&self, session: &Arc<Session>) -> Membership {
        self.0.sessions.lock().insert(session.id(), session.clone());
        Membership { stream: self.clone(), session: session.clone() }
    }

    /// Returns when the actor has applied all earlier updates.
    pub(crate) async fn sync(&self) -> Result<(), ApiError> {
        self.request(Command::Sync).await
    }

    /// The matching sessions that have not ended.
    pub(crate) fn sessions(&self, wanted: impl Fn(&Session) -> bool) -> Vec<Arc<Session>> {
        let sessions = self.0.sessions.lock();
        sessions.values().filter(|session| wanted(session) && !session.ended.is_cancelled()).cloned().collect()
    }

    /// If a publisher's media arrives at this edge, how its frames reach the buffer. WHIP needs the node's AAC.
    pub(crate) fn ingest(&self, publisher: SessionId) -> Option<Origin> {
        let sessions = self.0.sessions.lock();
        let session = sessions.get(&publisher).filter(|it| !it.ended.is_cancelled() && it.is_connected())?;
        let is_local = session.record.protocol != Protocol::Webrtc;
        Some(if is_local { Origin::Local } else { Origin::Node })
    }

    /// The placement of a live stream; `None` if neither Redis nor control-api can tell. `known` is one that the caller has just read.
    pub(crate) async fn locate(&self, known: Option<Placement>) -> Result<Option<Arc<Placement>>, ApiError> {
        let is_outdated = self.0.pending_updates.load(SeqCst) > 0;
        let seen = match (self.peek(), known.map(Arc::new)) {
            (Some(seen), _) if !is_outdated => Some(seen),
            (None, Some(placement)) => {
                self.tell(Command::Update(Update::Live(placement.clone())));
                Some(Seen::Live(placement))
            }
            // The mailbox orders this after the updates, so a viewer finds a publisher that the edge has just accepted.
            (Some(_), _) | (None, None) => self.request(Command::Locate).await?,
        };
        match seen {
            Some(Seen::Live(placement)) => Ok(Some(placement)),
            // The claim is free for a moment during a takeover, just when the failed edge's viewers come.
            Some(Seen::Absent) => {
                let state = self.0.state.borrow();
                match state.live() {
                    Some(placement) if state.stand_in.is_some() => Ok(Some(placement.clone())),
                    Some(_) | None => Err(ApiError::StreamNotLive),
                }
            }
            None => Ok(None),
        }
    }

    /// The placement of a publisher that continues an interrupted stream within `wait`.
    pub(crate) async fn successor(&self, wait: Duration) -> Option<Arc<Placement>> {
        let mut state = self.state();
        let settled = state.wait_for(|state| state.phase != super::Phase::Interrupted);
        let settled = timeout(wait, settled).await.ok()?.ok()?;
        settled.live().cloned()
    }

    /// Only one publisher of a stream reserves it through this edge at a time.
    pub(crate) fn publish_turn(&self) -> Result<OwnedSemaphorePermit, ApiError> {
        let turn = self.0.publish_turn.clone().try_acquire_owned();
        turn.map_err(|_| ApiError::StreamBusy { retry_after: BUSY_RETRY_SECONDS })
    }

    /// Whether only the directory and the actor have it, and it has no children.
    pub(super) fn is_unused(&self) -> bool {
        Arc::strong_count(&self.0) <= 2 && self.0.children.lock().is_empty()
    }

    /// Dropping the result stops them.
    pub(super) fn take_children(&self) -> Children {
        std::mem::take(&mut self.0.children.lock())
    }

    pub(super) fn peek(&self) -> Option<Seen> {
        self.0.snapshot.read().as_ref().filter(|(_, expiry)| Instant::now() < *expiry).map(|(seen, _)| seen.clone())
    }

    /// Never waits. If the mailbox is full, the snapshot is cleared instead, which makes the actor look the placement up again.
    pub(super) fn tell(&self, command: Command) {
        let Ok(slot) = self.0.commands.try_reserve() else {
            *self.0.snapshot.write() = None;
            return;
        };
        if matches!(command, Command::Update(_)) {
            self.0.pending_updates.fetch_add(1, SeqCst);
        }
        slot.send(command);
    }

    pub(super) async fn request<T>(&self, command: impl FnOnce(Responder<T>) -> Command) -> Result<T, ApiError> {
        let (sender, response) = oneshot::channel();
        let request = async {
            let permit = self.0.request_permits.clone().acquire_owned().await.ok()?;
            let responder = Responder { sender, _permit: permit };
            self.0.commands.send(command(responder)).await.ok()?;
            response.await.ok()
        };
        timeout(REQUEST_TIMEOUT, request).await.ok().flatten().ok_or(ApiError::NodeUnavailable)
    }
}

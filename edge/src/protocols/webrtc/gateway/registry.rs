//! Holds what the data threads share: their inboxes, and the lookup of the thread that owns a session.
//!
//! A session is *expected* once its offer has been answered. The thread that gets its first valid ICE check then *holds*
//! it, and everybody else reaches the connection by a [`Command`] to that thread.

use super::{
    Milestone,
    core::{Check, Drop, Mono, Path, Ssrc},
    dtls::Terms,
    ice::NodeLink,
    ids::{FeedId, Owner},
    mailbox::{self, Receiver},
    metrics::WebrtcMetrics,
    outbox::Outbox,
    side::{PublisherUpdate, RenditionUpdate, SidePacket},
    srtp::{Decryptor, Encryptor},
};
use crate::{
    clients::sessions::{Lease, Session},
    cluster::replica::Replica,
};
use kit::rate::Rate;
use media::{Frame, rtp::Packets};
use mio::Waker;
use parking_lot::{Mutex, MutexGuard};
use proto::{
    SessionId,
    api::Rendition,
    ice::PasswordKey,
    secret::ClusterSecret,
    wire::{sdp::Format, stun::IntegrityKey},
};
use std::{
    collections::{HashMap, HashSet},
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

/// The limit on droppable commands in the mailbox of one thread.
const COMMANDS_MAX: usize = 16_384;
/// The time allowed between the answer and the first ICE check.
const ICE_TIMEOUT: Duration = Duration::from_secs(35);
/// How often another edge's session is looked up.
const LOOKUP_INTERVAL: Duration = Duration::from_millis(500);
/// The rate of checks for unknown sessions, so that a flood of them does not cost a signature each.
const UNKNOWN_CHECKS: Rate = Rate::per_second(5_000, 5_000);

pub(super) enum Media {
    /// The viewer's feed, and each track's format and SSRC.
    Play { feed: FeedId, formats: media::PerTrack<Option<(Format, Ssrc)>>, pinned: Option<Rendition>, resumes: bool },
    /// The publisher's formats, and its node unless it is a standby.
    Publish { formats: [Option<Format>; 2], upload: Option<Box<NodeLink>>, side: tokio::sync::mpsc::Sender<SidePacket> },
}

/// A session whose client has its answer.
pub(super) struct Expected {
    pub(super) lease: Lease,
    pub(super) key: IntegrityKey,
    pub(super) terms: Terms,
    pub(super) media: Media,
}

/// The [`Session::transport`] of a WebRTC session.
#[expect(clippy::large_enum_variant, reason = "most are held, and a box would be looked up for each check")]
enum Slot {
    Expected(Box<Expected>),
    Held(Owner, IntegrityKey),
    Closed,
}

impl Slot {
    fn of(session: &Session) -> Option<MutexGuard<'_, Self>> {
        Some(session.transport.get()?.downcast_ref::<Mutex<Self>>()?.lock())
    }

    /// Takes the lease of a session whose client has not connected.
    fn withdraw(session: &Session) -> Option<Lease> {
        let mut slot = Self::of(session).filter(|slot| matches!(**slot, Self::Expected(_)))?;
        let Self::Expected(expected) = std::mem::replace(&mut *slot, Self::Closed) else { return None };
        Some(expected.lease)
    }
}

pub(super) enum Command {
    /// A datagram of one of its connections reached another thread.
    Datagram {
        number: u64,
        path: Path,
        outbox: Option<Arc<Outbox>>,
        bytes: Box<[u8]>,
    },
    /// DTLS has completed.
    Secured(u64, Box<(Encryptor, Decryptor)>),
    /// The DTLS state has been dropped, except for this `close_notify`.
    Established(u64, Box<[u8]>),
    /// DTLS has failed or closed.
    Closed(u64),
    /// DTLS has timed out, or another edge has the session.
    Abandon(u64),
    /// The session has ended.
    End(u64),
    /// Adds a pull to a feed.
    Pull(FeedId, Box<NodeLink>),
    /// Moves a publisher's push to another node.
    Upload(u64, Box<NodeLink>),
    EndFeed(FeedId),
    /// This other thread has viewers of the feed.
    Subscribe(FeedId, usize),
    Unsubscribe(FeedId, usize),
    /// Packets of a stream whose source another thread reads.
    Frames(FeedId, Vec<Frame<Packets>>),
    /// Frames that were packetized at this edge, and have no sequence numbers yet.
    Append(FeedId, Vec<Frame<Packets>>),
    /// The GOP that a new pull may start with. The token is cancelled once video has started.
    CachedGop(FeedId, Vec<Frame<Packets>>, CancellationToken),
    /// A viewer on another thread needs a keyframe.
    Keyframe(FeedId),
    Renditions(FeedId, RenditionUpdate),
    Publisher(u64, PublisherUpdate),
}

impl mailbox::Message for Command {
    fn is_droppable(&self) -> bool {
        matches!(
            self,
            Self::Datagram { .. }
                | Self::Frames(..)
                | Self::Append(..)
                | Self::Keyframe(_)
                | Self::Renditions(..)
                | Self::Publisher(_, PublisherUpdate::Converted(..) | PublisherUpdate::Keyframe(_))
        )
    }
}

/// The session of an ICE check.
pub(super) enum Found {
    /// The session's first check. The calling thread now owns the connection.
    New(Box<Expected>, Owner),
    Held(Owner),
}

struct Inbox {
    commands: mailbox::Sender<Command>,
    waker: Waker,
}

pub(super) struct Registry {
    started: Instant,
    /// When each expected client must have connected.
    deadlines: Mutex<Vec<(Arc<Session>, Mono)>>,
    /// The clients' open connections, for threads that forward to one that they do not own.
    held: Mutex<HashSet<Owner>>,
    /// When the lookup of each unknown session started.
    lookups: Mutex<HashMap<SessionId, Mono>>,
    /// See [`UNKNOWN_CHECKS`].
    unknown_free_at: Mutex<u64>,
    passwords: Mutex<Vec<(ClusterSecret, PasswordKey)>>,
    replica: Replica,
    pub(super) metrics: WebrtcMetrics,
    inboxes: OnceLock<Vec<Inbox>>,
    adopt: mpsc::Sender<SessionId>,
    progress: mpsc::Sender<(SessionId, Milestone)>,
    next: AtomicU64,
    stopping: AtomicBool,
}

proto::debug_fields!(Registry { metrics });

impl Registry {
    pub(super) fn new(
        replica: Replica,
        metrics: WebrtcMetrics,
        adopt: mpsc::Sender<SessionId>,
        progress: mpsc::Sender<(SessionId, Milestone)>,
    ) -> Self {
        Self {
            started: Instant::now(),
            deadlines: Mutex::default(),
            held: Mutex::default(),
            lookups: Mutex::default(),
            unknown_free_at: Mutex::default(),
            passwords: Mutex::default(),
            replica,
            metrics,
            inboxes: OnceLock::new(),
            adopt,
            progress,
            next: AtomicU64::new(1),
            stopping: AtomicBool::new(false),
        }
    }

    /// Opens the threads' inboxes.
    pub(super) fn open(&self, wakers: Vec<Waker>) -> Vec<Receiver<Command>> {
        let (inboxes, receivers) = wakers
            .into_iter()
            .map(|waker| {
                let (commands, receiver) = mailbox::channel(COMMANDS_MAX);
                (Inbox { commands, waker }, receiver)
            })
            .unzip();
        drop(self.inboxes.set(inboxes));
        receivers
    }

    pub(super) fn now(&self) -> Mono {
        self.started.elapsed()
    }

    pub(super) fn stopping(&self) -> bool {
        self.stopping.load(Ordering::Acquire)
    }

    /// Returns a number that is never reused.
    pub(super) fn number(&self) -> u64 {
        self.next.fetch_add(1, Ordering::Relaxed)
    }

    pub(super) fn threads(&self) -> usize {
        self.inboxes.get().map_or(1, Vec::len)
    }

    /// Never waits. Under overload, datagrams, frames, rendition updates and keyframe requests are dropped and counted.
    pub(super) fn tell(&self, thread: usize, command: Command) {
        let Some(inbox) = self.inboxes.get().and_then(|all| all.get(thread)) else { return };
        if !inbox.commands.send(command) {
            self.metrics.overloads.inc();
        }
        if let Err(error) = inbox.waker.wake() {
            tracing::debug!(%error, "cannot wake a data thread");
        }
    }

    pub(super) fn expect(&self, expected: Expected) {
        let session = expected.lease.session.clone();
        session.transport.get_or_init(|| Box::new(Mutex::new(Slot::Expected(Box::new(expected)))));
        self.deadlines.lock().push((session, self.now() + ICE_TIMEOUT));
    }

    /// A client has completed DTLS. A viewer counts from now on.
    pub(super) fn connected(&self, session: &Session) {
        if !session.is_publisher() {
            self.replica.sessions.report_start(session);
        }
        self.report(session, Milestone::Connected);
    }

    fn report(&self, session: &Session, milestone: Milestone) {
        if self.progress.try_send((session.id(), milestone)).is_err() {
            self.metrics.overloads.inc();
        }
    }

    pub(super) fn abandon(&self, session: &Session) {
        if let Some(Slot::Held(owner, _)) = Slot::of(session).as_deref() {
            self.tell(owner.thread, Command::Abandon(owner.number));
        }
    }

    pub(super) fn cut(&self, session: &Session) {
        let slot = Slot::of(session).map(|mut slot| std::mem::replace(&mut *slot, Slot::Closed));
        if let Some(Slot::Held(owner, _)) = slot {
            self.tell(owner.thread, Command::End(owner.number));
        }
    }

    /// Moves a publisher's push to another node.
    pub(super) fn upload(&self, session: &Session, link: NodeLink) {
        match Slot::of(session).as_deref_mut() {
            Some(Slot::Held(owner, _)) => self.tell(owner.thread, Command::Upload(owner.number, Box::new(link))),
            Some(Slot::Expected(expected)) => {
                if let Media::Publish { upload, .. } = &mut expected.media {
                    *upload = Some(Box::new(link));
                }
            }
            Some(Slot::Closed) | None => {}
        }
    }

    pub(super) fn update_publisher(&self, session: &Session, update: PublisherUpdate) {
        if let Some(Slot::Held(owner, _)) = Slot::of(session).as_deref() {
            self.tell(owner.thread, Command::Publisher(owner.number, update));
        }
    }

    /// Drops sessions that have timed out or ended before their client connected.
    pub(super) fn sweep(&self) {
        let now = self.now();
        self.lookups.lock().retain(|_, since| now.saturating_sub(*since) < LOOKUP_INTERVAL);
        let is_done = |(session, deadline): &mut (Arc<Session>, Mono)| {
            now >= *deadline
                || session.ended.is_cancelled()
                || !matches!(Slot::of(session).as_deref(), Some(Slot::Expected(_)))
        };
        let done: Vec<_> = self.deadlines.lock().extract_if(.., is_done).collect();
        for lease in done.iter().filter_map(|(session, _)| Slot::withdraw(session)) {
            tracing::debug!(session.id = %lease.session.id(), "a WebRTC client did not connect to this edge");
            if !lease.session.ended.is_cancelled() {
                lease.detach();
            }
        }
    }

    /// Verifies an ICE check, and finds its session.
    pub(super) fn find(&self, now: Mono, check: &Check<'_>, thread: usize) -> Result<Found, Drop> {
        let Some(session) = self.replica.sessions.get(&check.session) else { return self.seek(now, check) };
        let mut slot = Slot::of(&session).ok_or(Drop::Unknown)?;
        let verify = |key| check.message.verify(key).map_err(|_| Drop::Integrity);
        let key = match &*slot {
            Slot::Held(owner, key) => return verify(key).map(|()| Found::Held(*owner)),
            Slot::Expected(expected) => verify(&expected.key).map(|()| expected.key.clone())?,
            Slot::Closed => return Err(Drop::Over),
        };
        let owner = Owner { thread, number: self.number() };
        let Slot::Expected(expected) = std::mem::replace(&mut *slot, Slot::Held(owner, key)) else {
            return Err(Drop::Over);
        };
        self.held.lock().insert(owner);
        self.report(&session, Milestone::FirstCheck);
        Ok(Found::New(expected, owner))
    }

    /// Whether a client's connection is still open.
    pub(super) fn is_held(&self, owner: Owner) -> bool {
        self.held.lock().contains(&owner)
    }

    /// Records that a client's connection has closed. Other threads drop its paths at their next sweep.
    pub(super) fn release(&self, owner: Owner) {
        self.held.lock().remove(&owner);
    }

    /// Another edge may have answered the offer. This starts an adoption, which the client's next check finds.
    fn seek(&self, now: Mono, check: &Check<'_>) -> Result<Found, Drop> {
        if self.lookups.lock().get(&check.session).is_some_and(|since| now.saturating_sub(*since) < LOOKUP_INTERVAL) {
            return Err(Drop::Unknown);
        }
        {
            let mut free_at = self.unknown_free_at.lock();
            let now_us = u64::try_from(now.as_micros()).unwrap_or(u64::MAX);
            *free_at = UNKNOWN_CHECKS.take(*free_at, now_us).map_err(|_| Drop::Full)?;
        }
        self.verify(check)?;
        if self.replica.closed(&check.session) {
            return Err(Drop::Over);
        }
        if self.adopt.try_send(check.session).is_ok() {
            self.lookups.lock().insert(check.session, now);
        }
        Err(Drop::Unknown)
    }

    /// Whether a check is signed with the password that its ufrag has in this cluster.
    fn verify(&self, check: &Check<'_>) -> Result<(), Drop> {
        let secrets = self.replica.secrets().ok_or(Drop::Integrity)?;
        let mut passwords = self.passwords.lock();
        if !passwords.iter().map(|(secret, _)| secret).eq(secrets.keyring.all()) {
            *passwords = secrets.keyring.all().map(|secret| (secret.clone(), PasswordKey::of(secret))).collect();
        }
        let signed = |(_, key): &(ClusterSecret, PasswordKey)| {
            check.message.verify(&IntegrityKey::new(&key.password(check.ufrag))).is_ok()
        };
        if passwords.iter().any(signed) { Ok(()) } else { Err(Drop::Integrity) }
    }

    /// Stops the threads, and releases the sessions whose clients have not connected.
    pub(super) fn stop(&self) {
        self.stopping.store(true, Ordering::Release);
        let expected = std::mem::take(&mut *self.deadlines.lock());
        expected.iter().filter_map(|(session, _)| Slot::withdraw(session)).for_each(Lease::detach);
        for inbox in self.inboxes.get().into_iter().flatten() {
            if let Err(error) = inbox.waker.wake() {
                tracing::debug!(%error, "cannot wake a data thread");
            }
        }
    }
}

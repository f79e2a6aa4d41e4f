//! Actor, queue and registry together, with a Redis made of a map.

use super::{
    core::{Seen, tests::placement},
    handle::{Command, Membership},
    *,
};
use crate::{
    clients::sessions::{Session, tests::record},
    cluster::{control::Control, nodes::StreamEvents as _, replica::Replica},
    error::ApiError,
    metrics::Metrics,
};
use futures_util::{FutureExt as _, future::BoxFuture};
use kit::kv::{Cmd, Kv, KvError, KvStore, PubSubMessage, Reply};
use proto::{
    EdgeId, StreamId, TokenId,
    event::Event,
    internal::{Credential, EdgeSession},
    keys,
    session::{EndReason, Protocol, Role},
};
use std::{
    collections::HashMap,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};
use tokio::sync::broadcast;
use tokio_util::sync::CancellationToken;

/// Answers `GET` out of a map, after as long as it takes to open its gate.
#[derive(Debug)]
struct MapStore {
    values: Mutex<HashMap<String, String>>,
    gets: Arc<AtomicUsize>,
    gate: Arc<tokio::sync::Semaphore>,
    panics: Arc<AtomicBool>,
}

impl KvStore for MapStore {
    fn run(&self, commands: Vec<Cmd>) -> BoxFuture<'_, Result<Vec<Reply>, KvError>> {
        async move {
            drop(self.gate.acquire().await.unwrap());
            assert!(!self.panics.swap(false, Ordering::SeqCst), "on purpose");
            self.gets.fetch_add(1, Ordering::SeqCst);
            let values = self.values.lock().unwrap();
            let get = |cmd: Cmd| values.get(std::str::from_utf8(&cmd.args[0]).unwrap()).cloned();
            Ok(commands.into_iter().map(|cmd| get(cmd).map_or(Reply::Nil, |text| Reply::Text(text.into()))).collect())
        }
        .boxed()
    }

    fn subscribe(&self, _: Vec<String>) -> BoxFuture<'_, Result<(), KvError>> {
        async { Ok(()) }.boxed()
    }

    fn messages(&self) -> broadcast::Receiver<PubSubMessage> {
        broadcast::channel(1).1
    }

    fn connected(&self) -> bool {
        true
    }
}

struct World {
    streams: Arc<Streams>,
    stream: Stream,
    members: Mutex<Vec<Membership>>,
    replica: Replica,
    gets: Arc<AtomicUsize>,
    gate: Arc<tokio::sync::Semaphore>,
    panics: Arc<AtomicBool>,
}

fn cam() -> StreamId {
    StreamId::parse("cam").unwrap()
}

impl World {
    fn new(redis: &[(String, String)]) -> Self {
        let gets = Arc::new(AtomicUsize::new(0));
        let gate = Arc::new(tokio::sync::Semaphore::new(1));
        let values = Mutex::new(redis.iter().cloned().chain([(keys::FILLED.into(), keys::WHOLE.into())]).collect());
        let panics = Arc::<AtomicBool>::default();
        let kv = Kv::new(MapStore { values, gets: gets.clone(), gate: gate.clone(), panics: panics.clone() });
        let edge = EdgeId::parse("e").unwrap();
        let metrics = Metrics::default();
        let replica = Replica::new(None);
        replica.set_events_healthy(true);
        let control = Control::new(&[], replica.clone(), edge.clone(), metrics.clone()).unwrap();
        let lookup = Lookup { kv: kv.clone(), replica: replica.clone(), control: control.clone() };
        let streams = Arc::new(Streams::new(2, lookup, metrics));
        Self { stream: streams.get(&cam()).unwrap(), streams, replica, gets, gate, panics, members: Mutex::default() }
    }

    async fn viewer(&self, record: EdgeSession) -> Arc<Session> {
        let session = self.replica.sessions.insert(Session::new(record, Role::Play));
        self.members.lock().unwrap().push(self.stream.join(&session));
        self.stream.sync().await.unwrap();
        session
    }

    /// Which of these sessions the actor has ended, once it has handled all earlier commands.
    async fn ended<const N: usize>(&self, sessions: &[Arc<Session>; N]) -> [bool; N] {
        self.stream.sync().await.unwrap();
        sessions.each_ref().map(|session| session.ended.is_cancelled() && self.replica.closed(&session.id()))
    }
}

/// Waits for a condition that another thread brings about.
async fn until(what: &str, holds: impl Fn() -> bool) {
    let waited = async {
        while !holds() {
            tokio::task::yield_now().await;
        }
    };
    tokio::time::timeout(Duration::from_secs(10), waited).await.unwrap_or_else(|_| panic!("never: {what}"));
}

#[actix_web::test]
async fn concurrent_viewers_share_one_lookup() {
    let stream = cam();
    let live = placement("n1", 1);
    let world = World::new(&[(keys::placement(&stream), serde_json::to_string(&*live).unwrap())]);
    let held = world.gate.acquire().await.unwrap();
    let mut requests: Vec<_> = (0..100).map(|_| Box::pin(world.stream.locate(None))).collect();
    assert!(requests.iter_mut().all(|request| request.now_or_never().is_none()));
    drop(held);
    for request in requests {
        assert_eq!(request.await.unwrap(), Some(live.clone()));
    }
    assert_eq!(world.gets.load(Ordering::SeqCst), 1);
    assert!(world.streams.is_cached(&stream));
}

#[actix_web::test]
async fn events_update_the_snapshot() {
    let World { streams, .. } = World::new(&[]);
    let actor = streams.get(&cam()).unwrap();
    let live = placement("n1", 3);
    streams.event(&Event::StreamLive { placement: (*live).clone(), owner: None, moved: false });
    until("it is live", || actor.peek() == Some(Seen::Live(live.clone()))).await;
    let reason = EndReason::ClientLeft;
    streams.event(&Event::StreamEnded { stream: cam(), epoch: 3, owner: None, reason, reconnect_ms: 0 });
    until("it has ended", || actor.peek() == Some(Seen::Absent)).await;
}

#[actix_web::test]
async fn a_stream_lists_its_running_sessions_and_releases_them_with_their_membership() {
    let world = World::new(&[]);
    let viewers = [world.viewer(record(1, Protocol::Rtmp)).await, world.viewer(record(2, Protocol::Rtmp)).await];
    let listed = || world.stream.sessions(|_| true).iter().map(|session| session.id()).collect::<Vec<_>>();
    world.replica.sessions.end(&viewers[0].id());
    assert_eq!(listed(), [viewers[1].id()]);
    world.members.lock().unwrap().clear();
    assert_eq!(listed(), []);
}

#[actix_web::test]
async fn one_publisher_has_the_turn() {
    let World { streams, .. } = World::new(&[]);
    let turn = streams.get(&cam()).unwrap().publish_turn().unwrap();
    assert!(matches!(streams.get(&cam()).unwrap().publish_turn(), Err(ApiError::StreamBusy { .. })));
    drop(turn);
    assert!(streams.get(&cam()).unwrap().publish_turn().is_ok());
}

#[actix_web::test]
async fn revocations_end_their_sessions_even_if_the_event_was_missed() {
    let world = World::new(&[]);
    let token = |number| TokenId::from_bytes([number; 16]);
    let viewer = |number| {
        world.viewer(EdgeSession {
            credential: Credential::Token { jti: token(number) },
            ..record(number, Protocol::Rtmp)
        })
    };
    let viewers = [viewer(1).await, viewer(2).await, viewer(3).await];
    world.replica.learn_revoked(token(3), u64::MAX);
    world.streams.event(&Event::TokenRevoked { jti: token(2), expires_at: u64::MAX });
    assert_eq!(world.ended(&viewers).await, [false, true, false]);
    world.streams.healthy(true);
    assert_eq!(world.ended(&viewers).await, [false, true, true]);
    let reasons = viewers.each_ref().map(|viewer| world.replica.end_of(&viewer.id()));
    assert_eq!(reasons, [None, Some(EndReason::Revoked), Some(EndReason::Revoked)]);
}

#[actix_web::test]
async fn full_mailbox_clears_the_snapshot() {
    let (stream, mailbox) = Stream::new(cam(), actix::Arbiter::current());
    *stream.0.snapshot.write() = Some((Seen::Absent, std::time::Instant::now() + Duration::from_secs(600)));
    (0..handle::MAILBOX_CAPACITY).for_each(|_| stream.refresh());
    assert!(stream.peek().is_some());
    stream.tell(Command::Update(Update::Live(placement("n1", 1))));
    assert_eq!(stream.peek(), None);
    drop(mailbox);
    assert!(matches!(stream.request(Command::Locate).await, Err(ApiError::NodeUnavailable)));
}

/// Keeps the actor's thread busy until the result is sent to.
async fn block_actor(stream: &Stream) -> std::sync::mpsc::Sender<()> {
    let (started, has_started) = tokio::sync::oneshot::channel();
    let (release, released) = std::sync::mpsc::channel();
    stream.spawn(async move || {
        started.send(()).unwrap();
        released.recv().unwrap()
    });
    has_started.await.unwrap();
    release
}

#[actix_web::test]
async fn a_crowd_of_requests_does_not_displace_a_revocation() {
    let world = World::new(&[]);
    let jti = TokenId::from_bytes([1; 16]);
    let viewer = world.viewer(EdgeSession { credential: Credential::Token { jti }, ..record(1, Protocol::Rtmp) }).await;
    let release = block_actor(&world.stream).await;
    let requests = (0..2 * handle::MAILBOX_CAPACITY).map(|_| Box::pin(world.stream.request(Command::Locate)));
    let mut crowd: Vec<_> = requests.collect();
    for request in &mut crowd {
        assert!(tokio::task::unconstrained(request).now_or_never().is_none());
    }
    world.streams.event(&Event::TokenRevoked { jti, expires_at: u64::MAX });
    drop(crowd);
    release.send(()).unwrap();
    assert_eq!(world.ended(&[viewer]).await, [true]);
}

/// Locates the stream while its actor's thread is too busy to apply `update`.
async fn locate_behind(stream: &Stream, update: Update) -> Result<Option<Arc<proto::fleet::Placement>>, ApiError> {
    let release = block_actor(stream).await;
    stream.tell(Command::Update(update));
    let (located, ()) = tokio::join!(biased; stream.locate(None), async { release.send(()).unwrap() });
    located
}

#[actix_web::test]
async fn a_viewer_sees_the_updates_that_the_actor_has_yet_to_apply() {
    let World { stream, .. } = World::new(&[]);
    assert!(matches!(stream.locate(None).await, Err(ApiError::StreamNotLive)));
    let live = placement("n1", 1);
    assert_eq!(locate_behind(&stream, Update::Live(live.clone())).await.unwrap(), Some(live.clone()));
    assert!(stream.locate(None).now_or_never().is_some(), "later viewers read the snapshot again");
    let after_the_end = locate_behind(&stream, Update::PublisherLeft(live.session)).await;
    assert!(matches!(after_the_end, Err(ApiError::StreamNotLive)));
}

#[actix_web::test]
async fn a_stream_leaves_the_directory_only_when_nobody_else_has_it() {
    let World { streams, stream, .. } = World::new(&[]);
    assert!(matches!(stream.locate(None).await, Err(ApiError::StreamNotLive)));
    let actors_own = Arc::downgrade(&stream.0);
    assert!(!streams.remove_if_unused(&stream));
    drop(stream);
    assert_eq!(actors_own.strong_count(), 2, "the directory and the actor");
    streams.stop();
    until("the actor has stopped", || actors_own.strong_count() == 0).await;
    assert!(streams.find(&cam()).is_none());
}

/// Counts how many of its kind are running.
struct Counted;

impl Child for Counted {
    type Context = Arc<AtomicUsize>;
    const LINGER: Duration = Duration::from_secs(60);

    fn new(_: &Self::Context, _: &Stream) -> Self {
        Self
    }

    async fn run(&self, running: Self::Context, _: Stream, stop: CancellationToken) {
        running.fetch_add(1, Ordering::SeqCst);
        stop.cancelled().await;
        running.fetch_sub(1, Ordering::SeqCst);
    }
}

#[actix_web::test]
async fn a_child_is_shared_and_outlasts_its_last_demand() {
    let World { stream, .. } = World::new(&[]);
    let running = Arc::default();
    let held = [stream.child::<Counted>(&running), stream.child(&running)];
    assert!(std::ptr::eq(&*held[0], &*held[1]));
    until("it runs", || running.load(Ordering::SeqCst) == 1).await;
    let later = std::time::Instant::now() + 2 * Counted::LINGER;
    let stops = |now| !stream.0.children.lock().take_unused(now).is_empty();
    assert!(!stops(later));
    drop(held);
    assert!(!stops(std::time::Instant::now()) && stream.find::<Counted>().is_some());
    assert!(stops(later + Counted::LINGER));
    until("it has stopped", || running.load(Ordering::SeqCst) == 0).await;
}

#[actix_web::test]
async fn a_placement_that_was_read_before_its_end_does_not_revive_the_stream() {
    let live = placement("n1", 3);
    let world = World::new(&[(keys::placement(&cam()), serde_json::to_string(&*live).unwrap())]);
    let ended = Event::StreamEnded { stream: cam(), epoch: 3, owner: None, reason: EndReason::Kicked, reconnect_ms: 0 };
    world.replica.change_placements(|all| {
        all.live((*live).clone());
        all.event(&ended, kit::clock::unix_ms());
    });
    assert!(matches!(world.stream.locate(None).await, Err(ApiError::StreamNotLive)));
    assert_eq!(world.stream.state().borrow().phase, Phase::Ended);
}

#[actix_web::test]
async fn viewers_find_a_stand_in_while_the_claim_is_free() {
    let world = World::new(&[]);
    let old = placement("n1", 1);
    assert!(matches!(world.stream.locate(None).await, Err(ApiError::StreamNotLive)));
    let mut early = std::pin::pin!(world.stream.successor(Duration::from_secs(60)));
    assert_eq!(early.as_mut().now_or_never(), None);
    let mut next = Arc::unwrap_or_clone(placement("n1", 2));
    next.session = proto::SessionId::from_bytes([42; 16]);
    world.stream.stand_in(StandIn { placement: next.clone(), replaces: old.session, lost: None }.into());
    assert_eq!(early.await.as_deref(), Some(&next));
    assert_eq!(world.stream.locate(None).await.unwrap().as_deref(), Some(&next));
}

#[actix_web::test]
async fn an_actor_that_panics_disconnects_only_its_own_clients_and_restarts() {
    let live = placement("n1", 1);
    let world = World::new(&[(keys::placement(&cam()), serde_json::to_string(&*live).unwrap())]);
    let viewer = world.viewer(record(1, Protocol::Rtmp)).await;
    let other = world.streams.get(&StreamId::parse("other").unwrap()).unwrap();
    let bystander = Arc::new(Session::new(record(2, Protocol::Rtmp), Role::Play));
    let _membership = other.join(&bystander);
    world.panics.store(true, Ordering::SeqCst);
    // The actor compares its sessions with Redis.
    world.streams.update(&cam(), Update::EventBus { healthy: true });
    until("the viewer is disconnected", || viewer.ended.is_cancelled()).await;
    let next = placement("n1", 2);
    world.streams.update(&cam(), Update::Live(next.clone()));
    until("the stream follows events again", || world.stream.peek() == Some(Seen::Live(next.clone()))).await;
    assert!(!bystander.ended.is_cancelled());
    assert_eq!(world.streams.metrics.edge.streams.get(), 2);
}

/// Panics at its first start.
struct Faulty;

impl Child for Faulty {
    type Context = Arc<AtomicUsize>;
    const LINGER: Duration = Duration::ZERO;

    fn new(_: &Self::Context, _: &Stream) -> Self {
        Self
    }

    async fn run(&self, starts: Self::Context, _: Stream, stop: CancellationToken) {
        assert_ne!(starts.fetch_add(1, Ordering::SeqCst), 0, "on purpose");
        stop.cancelled().await;
    }
}

#[actix_web::test]
async fn a_child_that_panics_disconnects_the_clients_and_restarts() {
    let world = World::new(&[]);
    let viewer = world.viewer(record(1, Protocol::Rtmp)).await;
    let starts = Arc::default();
    let _held = world.stream.child::<Faulty>(&starts);
    until("it has restarted", || starts.load(Ordering::SeqCst) == 2).await;
    assert!(viewer.ended.is_cancelled());
}

#[actix_web::test]
async fn any_other_task_that_panics_disconnects_the_clients() {
    let world = World::new(&[]);
    let viewer = world.viewer(record(1, Protocol::Rtmp)).await;
    world.stream.spawn(async || panic!("on purpose"));
    until("the viewer is disconnected", || viewer.ended.is_cancelled()).await;
}

#[actix_web::test]
async fn the_end_of_an_actors_thread_is_noticed() {
    let World { streams, stream, .. } = World::new(&[]);
    let mut ended = std::pin::pin!(streams.thread_ended());
    assert!(matches!(stream.locate(None).await, Err(ApiError::StreamNotLive)));
    assert_eq!(ended.as_mut().now_or_never(), None);
    stream.spawn(async || assert!(actix::Arbiter::current().stop()));
    tokio::time::timeout(Duration::from_secs(30), ended).await.unwrap();
}

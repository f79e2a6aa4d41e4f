//! Actor, queue and registry together, with a Redis made of a map.

use super::{core::tests::placement, *};
use crate::{
    cluster::Cluster,
    config::MediaSettings,
    control::Control,
    metrics::Metrics,
    nodes::{Keeper, Nodes, StreamEvents as _},
    replica::Replica,
    sessions::tests::record,
    srs::SrsClient,
    webrtc::{Gateway, WebrtcMetrics},
};
use futures_util::{FutureExt as _, future::BoxFuture};
use kit::kv::{Cmd, Kv, KvError, KvStore, PubSubMessage, Reply};
use proto::{
    EdgeId, TokenId,
    event::Event,
    internal::{Credential, EdgeSession},
    keys,
    session::{EndReason, Protocol, Role},
};
use std::{
    collections::HashMap,
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};
use tokio::sync::broadcast;

/// Answers `GET` out of a map, after as long as it takes to open its gate.
#[derive(Debug)]
struct MapStore {
    values: Mutex<HashMap<String, String>>,
    gets: Arc<AtomicUsize>,
    gate: Arc<tokio::sync::Semaphore>,
}

impl KvStore for MapStore {
    fn run(&self, commands: Vec<Cmd>) -> BoxFuture<'_, Result<Vec<Reply>, KvError>> {
        async move {
            drop(self.gate.acquire().await.unwrap());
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
    streams: Streams,
    replica: Replica,
    gets: Arc<AtomicUsize>,
    gate: Arc<tokio::sync::Semaphore>,
}

fn cam() -> StreamId {
    StreamId::parse("cam").unwrap()
}

impl World {
    fn new(redis: &[(String, String)]) -> Self {
        let (gets, gate) = (Arc::new(AtomicUsize::new(0)), Arc::new(tokio::sync::Semaphore::new(1)));
        let values = Mutex::new(redis.iter().cloned().collect());
        let kv = Kv::new(MapStore { values, gets: gets.clone(), gate: gate.clone() });
        let (edge, metrics, replica) = (EdgeId::parse("e").unwrap(), Metrics::default(), Replica::new(None));
        replica.set_events_healthy(true);
        let control = Control::new(&[], replica.clone(), edge.clone(), metrics.clone()).unwrap();
        let lookup = Lookup { kv: kv.clone(), replica: replica.clone(), control: control.clone() };
        let (nodes, directory) = (Nodes::new(&[], None).0, Arc::new(Directory::new(replica.clone())));
        let keeper = Keeper {
            nodes: nodes.clone(),
            streams: directory.clone(),
            replica: replica.clone(),
            metrics: metrics.clone(),
        };
        let webrtc = ([127, 0, 0, 1], 0).into();
        let settings =
            MediaSettings { webrtc, webrtc_public: Vec::new(), webrtc_tcp: false, rtmp: None, rtmps: None, srt: None };
        let budget = media::Budget::new(1 << 30);
        let (gateway, _) =
            Gateway::start(&settings, replica.clone(), WebrtcMetrics::start(&metrics.book), &budget).unwrap();
        let (srs, (drain, tasks)) = (SrsClient::new(metrics.clone()).unwrap(), Default::default());
        let peers = Arc::new(crate::peers::Peers::new(edge.clone(), kv.clone(), replica.clone()).unwrap());
        let cluster = Arc::new(Cluster {
            edge,
            kv,
            control,
            replica: replica.clone(),
            nodes,
            peers,
            metrics,
            drain,
            load: crate::load::Load::new(Default::default()),
            tasks,
        });
        let settings = crate::config::TranscodeSettings { budget_millicores: 0, encoder: String::new() };
        let transcoder =
            Arc::new(crate::transcode::Transcoder::new(cluster.clone(), crate::config::Ffmpeg::Off, settings));
        let streams = Streams::new(
            2,
            directory,
            Arc::new(Upstream::new(cluster, keeper, srs, gateway, budget, transcoder)),
            lookup,
        );
        Self { streams, replica, gets, gate }
    }

    async fn viewer(&self, record: EdgeSession) -> Arc<Session> {
        let session = self.replica.sessions.insert(Session::new(record, Role::Play));
        session.relayed.store(session.record.protocol == Protocol::Srt, std::sync::atomic::Ordering::Relaxed);
        self.streams.attach(&session).await.unwrap();
        session
    }

    /// Which of these sessions the actor has ended, once it has handled all earlier commands.
    async fn ended<const N: usize>(&self, sessions: &[Arc<Session>; N]) -> [bool; N] {
        self.streams.attach(&sessions[0]).await.unwrap();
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
    let (stream, live) = (cam(), placement("n1", 1));
    let world = World::new(&[(keys::placement(&stream), serde_json::to_string(&*live).unwrap())]);
    let held = world.gate.acquire().await.unwrap();
    let mut requests: Vec<_> = (0..100).map(|_| Box::pin(world.streams.locate(&stream, None))).collect();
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
    let (actor, live) = (streams.actor(&cam()).unwrap(), placement("n1", 3));
    streams.directory.event(&Event::StreamLive { placement: (*live).clone(), owner: None, moved: false });
    until("it is live", || actor.peek() == Some(Seen::Live(live.clone()))).await;
    let reason = EndReason::ClientLeft;
    streams.directory.event(&Event::StreamEnded { stream: cam(), epoch: 3, owner: None, reason, reconnect_ms: 0 });
    until("it has ended", || actor.peek() == Some(Seen::Absent)).await;
}

#[actix_web::test]
async fn one_publisher_has_the_turn() {
    let World { streams, .. } = World::new(&[]);
    let turn = streams.publish_turn(&cam()).unwrap();
    assert!(matches!(streams.publish_turn(&cam()), Err(ApiError::StreamBusy { .. })));
    drop(turn);
    assert!(streams.publish_turn(&cam()).is_ok());
}

#[actix_web::test]
async fn failover_ends_only_relayed_sessions_including_those_still_opening() {
    let world = World::new(&[]);
    let viewers = [world.viewer(record(1, Protocol::Webrtc)).await, world.viewer(record(2, Protocol::Srt)).await];
    assert_eq!(world.ended(&viewers).await, [false, false]);
    world.streams.directory.node_changed(&"n1".parse().unwrap(), None);
    world.streams.directory.update(&cam(), Update::Live(placement("n2", 2)));
    assert_eq!(world.ended(&viewers).await, [false, true]);
    assert!(world.viewer(record(3, Protocol::Srt)).await.ended.is_cancelled());
}

#[actix_web::test]
async fn revocations_end_their_sessions_even_if_the_event_was_missed() {
    let (world, token) = (World::new(&[]), |number| TokenId::from_bytes([number; 16]));
    let viewer = |number| {
        world.viewer(EdgeSession {
            credential: Credential::Token { jti: token(number) },
            ..record(number, Protocol::Rtmp)
        })
    };
    let viewers = [viewer(1).await, viewer(2).await, viewer(3).await];
    world.replica.learn_revoked(token(3), u64::MAX);
    world.streams.directory.event(&Event::TokenRevoked { jti: token(2), expires_at: u64::MAX });
    assert_eq!(world.ended(&viewers).await, [false, true, false]);
    world.streams.directory.healthy(true);
    assert_eq!(world.ended(&viewers).await, [false, true, true]);
}

#[actix_web::test]
async fn full_mailbox_clears_the_snapshot() {
    let (actor, mailbox) = StreamHandle::new();
    *mailbox.snapshot.write() = Some((Seen::Absent, std::time::Instant::now() + Duration::from_secs(600)));
    (0..handle::MAILBOX_CAPACITY).for_each(|_| actor.clone().tell(Command::EncodersChanged));
    assert!(actor.peek().is_some());
    actor.tell(Command::Update(Update::Live(placement("n1", 1))));
    assert_eq!(actor.peek(), None);
    drop(mailbox);
    assert_eq!(actor.request(Command::Locate).await, Err(StreamError::Stopped));
}

#[actix_web::test]
async fn stopped_actor_leaves_the_directory() {
    let World { streams, .. } = World::new(&[]);
    assert!(matches!(streams.locate(&cam(), None).await, Err(ApiError::StreamNotLive)));
    assert!(streams.directory.get(&cam()).is_some());
    streams.stop();
    until("the actor has stopped", || streams.directory.get(&cam()).is_none()).await;
}

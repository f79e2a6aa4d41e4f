//! The long-lived clients of a run, and the probes that keep opening new sessions.

use super::{
    client::{Client, Scene},
    tally::{At, ClientId, Event, Try, What},
};
use crate::trial::{self, Notes, locked};
use proto::ids::StreamId;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, LazyLock, Mutex},
    time::Duration,
};
use tokio::{runtime::Runtime, task::JoinSet, time::Instant};

/// Clients start at 40 a second, because more handshakes would saturate two cores.
const START_EVERY: Duration = Duration::from_millis(25);
/// The interval between a probe's requests.
const PROBE_EVERY: Duration = Duration::from_millis(250);
/// The timeout of a probe's request.
const PROBE_WITHIN: Duration = Duration::from_secs(8);

/// Hundreds of clients that reconnect at once must not delay the tasks that inject and observe the fault.
static CLIENTS: LazyLock<Runtime> = LazyLock::new(|| trial::client_runtime(2));

/// The longest delay of the clients' own threads.
pub(crate) fn stall() -> Notes<Duration> {
    let _runtime = CLIENTS.enter();
    trial::stall()
}

/// A stream to publish.
#[derive(Clone)]
pub(crate) struct Keyed {
    pub(crate) stream: StreamId,
    pub(crate) key: String,
}

/// All clients. Dropping it aborts them without closing their sessions.
pub(crate) struct Audience {
    pub(crate) scene: Scene,
    streams: Vec<StreamId>,
    publishers: usize,
    _tasks: JoinSet<()>,
}

impl Audience {
    /// Starts a publisher for each of `streams`, and distributes `viewers` viewers among them.
    pub(crate) async fn start(scene: Scene, streams: &[Keyed], viewers: usize) -> Self {
        let mut tasks = JoinSet::new();
        let publishers = streams.iter().map(|keyed| (keyed.stream.clone(), Some(keyed.key.clone())));
        let watched = (0..viewers).filter_map(|at| streams.get(at % streams.len().max(1)));
        let watched = watched.map(|keyed| (keyed.stream.clone(), None));
        let mut all = Vec::new();
        for (id, (stream, key)) in publishers.chain(watched).enumerate() {
            all.push(stream.clone());
            tasks.spawn_on(Client { id, stream, key, scene: scene.clone() }.run(), CLIENTS.handle());
            tokio::time::sleep(START_EVERY).await;
        }
        Self { scene, streams: all, publishers: streams.len(), _tasks: tasks }
    }

    /// Everything that happened so far.
    pub(crate) fn events(&self) -> Vec<Event> {
        locked(&self.scene.events).clone()
    }

    /// The number of clients. Publishers have the lowest ids.
    pub(crate) fn size(&self) -> usize {
        self.streams.len()
    }

    pub(crate) fn is_publisher(&self, client: ClientId) -> bool {
        client < self.publishers
    }

    pub(crate) fn stream_of(&self, client: ClientId) -> Option<&StreamId> {
        self.streams.get(client)
    }

    /// The clients of some streams.
    pub(crate) fn of_streams(&self, streams: &BTreeSet<String>) -> BTreeSet<ClientId> {
        let theirs = self.streams.iter().enumerate().filter(|(_, stream)| streams.contains(stream.as_str()));
        theirs.map(|(id, _)| id).collect()
    }

    /// The streams whose publishers are connected to an edge.
    pub(crate) fn streams_through(&self, edge: &str) -> BTreeSet<String> {
        let publishers = self.scene.edges.on(edge).into_iter().filter(|client| self.is_publisher(*client));
        publishers.filter_map(|client| Some(self.stream_of(client)?.to_string())).collect()
    }

    /// How many have media now.
    pub(crate) fn flowing(&self) -> usize {
        let mut flows: BTreeMap<ClientId, bool> = BTreeMap::new();
        for event in locked(&self.scene.events).iter() {
            match event.what {
                What::Flowing => drop(flows.insert(event.client, true)),
                What::Lost | What::Empty => drop(flows.insert(event.client, false)),
                What::Opened | What::Refused { .. } => {}
            }
        }
        flows.values().filter(|flows| **flows).count()
    }

    /// Waits until all clients have media, and returns how many do.
    pub(crate) async fn settled(&self, within: Duration) -> usize {
        let deadline = Instant::now() + within;
        loop {
            let flowing = self.flowing();
            if flowing == self.size() || Instant::now() >= deadline {
                return flowing;
            }
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    }
}

/// Opens and closes a session on each stream in turn, and records every attempt with its status. Streams with a key are
/// published, and the others are played.
pub(crate) fn probe(scene: &Scene, streams: Vec<(StreamId, Option<String>)>) -> Notes<Vec<(Try, u16)>> {
    let scene = scene.clone();
    let _runtime = CLIENTS.enter();
    Notes::start(async move |tries: Arc<Mutex<Vec<_>>>| {
        for (stream, key) in streams.into_iter().cycle() {
            let one = Client { id: ClientId::MAX, stream, key, scene: scene.clone() };
            let sent: At = scene.began.elapsed();
            let result = tokio::time::timeout(PROBE_WITHIN, one.open()).await;
            let done: At = scene.began.elapsed();
            let status = match result {
                Ok(Ok(session)) => {
                    tokio::spawn(async move { drop(session.stop().await) });
                    201
                }
                Ok(Err(error)) => super::client::status(&error),
                Err(_) => 0,
            };
            locked(&tries).push((Try { sent, done, good: status == 201 }, status));
            tokio::time::sleep(PROBE_EVERY).await;
        }
    })
}

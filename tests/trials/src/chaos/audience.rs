//! The long-lived clients of a run, and the probes that keep opening new sessions.

use super::{
    client::{Client, Shared},
    tally::{At, Attempt, ClientId, Event, EventKind},
};
use crate::trial::{self, Collector, locked};
use proto::ids::StreamId;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, LazyLock, Mutex},
    time::Duration,
};
use tokio::{runtime::Runtime, task::JoinSet, time::Instant};

/// Clients start at 40 a second, because more handshakes would saturate two cores.
const START_INTERVAL: Duration = Duration::from_millis(25);
/// The interval between a probe's requests.
const PROBE_INTERVAL: Duration = Duration::from_millis(250);
/// The timeout of a probe's request.
const PROBE_TIMEOUT: Duration = Duration::from_secs(8);

/// Hundreds of clients that reconnect at once must not delay the tasks that inject and observe the fault.
static CLIENTS: LazyLock<Runtime> = LazyLock::new(|| trial::client_runtime(2));

/// The longest delay of the clients' own threads.
pub(crate) fn stall() -> Collector<Duration> {
    let _runtime = CLIENTS.enter();
    trial::stall()
}

/// A stream to publish.
#[derive(Clone)]
pub(crate) struct StreamWithKey {
    pub(crate) stream: StreamId,
    pub(crate) key: String,
}

/// All clients. Dropping it aborts them without closing their sessions.
pub(crate) struct Audience {
    pub(crate) shared: Shared,
    streams: Vec<StreamId>,
    publishers: usize,
    _tasks: JoinSet<()>,
}

impl Audience {
    /// Starts a publisher for each of `streams`, and distributes `viewers` viewers among them.
    pub(crate) async fn start(shared: Shared, streams: &[StreamWithKey], viewers: usize) -> Self {
        let mut tasks = JoinSet::new();
        let publishers = streams.iter().map(|keyed| (keyed.stream.clone(), Some(keyed.key.clone())));
        let watched = (0..viewers).filter_map(|at| streams.get(at % streams.len().max(1)));
        let watched = watched.map(|keyed| (keyed.stream.clone(), None));
        let mut all = Vec::new();
        for (id, (stream, key)) in publishers.chain(watched).enumerate() {
            all.push(stream.clone());
            tasks.spawn_on(Client { id, stream, key, shared: shared.clone() }.run(), CLIENTS.handle());
            tokio::time::sleep(START_INTERVAL).await;
        }
        Self { shared, streams: all, publishers: streams.len(), _tasks: tasks }
    }

    /// Everything that happened so far.
    pub(crate) fn events(&self) -> Vec<Event> {
        locked(&self.shared.events).clone()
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
        let publishers = self.shared.edges.on(edge).into_iter().filter(|client| self.is_publisher(*client));
        publishers.filter_map(|client| Some(self.stream_of(client)?.to_string())).collect()
    }

    /// How many have media now.
    pub(crate) fn flowing(&self) -> usize {
        let mut flows: BTreeMap<ClientId, bool> = BTreeMap::new();
        for event in locked(&self.shared.events).iter() {
            match event.kind {
                EventKind::Flowing => drop(flows.insert(event.client, true)),
                EventKind::Lost | EventKind::Empty => drop(flows.insert(event.client, false)),
                EventKind::Opened | EventKind::Refused { .. } => {}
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
pub(crate) fn probe(shared: &Shared, streams: Vec<(StreamId, Option<String>)>) -> Collector<Vec<Attempt>> {
    let shared = shared.clone();
    let _runtime = CLIENTS.enter();
    Collector::start(async move |attempts: Arc<Mutex<Vec<_>>>| {
        for (stream, key) in streams.into_iter().cycle() {
            let client = Client { id: ClientId::MAX, stream, key, shared: shared.clone() };
            let sent: At = shared.began.elapsed();
            let result = tokio::time::timeout(PROBE_TIMEOUT, client.open()).await;
            let done: At = shared.began.elapsed();
            let status = match result {
                Ok(Ok(session)) => {
                    tokio::spawn(async move { drop(session.stop().await) });
                    201
                }
                Ok(Err(error)) => super::client::status(&error),
                Err(_) => 0,
            };
            locked(&attempts).push(Attempt { sent, done, status });
            tokio::time::sleep(PROBE_INTERVAL).await;
        }
    })
}

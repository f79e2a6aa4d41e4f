//! The session table has every publisher and viewer of this edge, whatever its protocol.
//!
//! A connection holds its row through a [`Lease`], and stops when [`Session::ended`] is cancelled. HLS has no connection, so its rows time out
//! ([`hls`]). Each stream's actor has the stream's sessions, and decides when they end. This table is the index for packets and cluster
//! events, which name only a session id.

pub(crate) mod cues;
mod hls;
mod outbox;
mod players;
mod probe;
mod redundancy;
mod session;
mod traffic;
mod usage;

pub(crate) use hls::Listed;
pub(crate) use players::Departures;
pub use session::{Bounds, Lease, Session};
pub(crate) use usage::Amount;

use parking_lot::Mutex;
use proto::{SessionId, StreamId};
use std::{
    collections::{HashMap, VecDeque},
    net::IpAddr,
    sync::Arc,
    time::Instant,
};
use tokio::sync::Notify;

/// The limit on sessions with a connection, including WebRTC clients that have not connected yet.
const CONNECTIONS_MAX: usize = 200_000;

pub(crate) fn new_session_id() -> SessionId {
    SessionId::from_bytes(kit::random::bytes())
}

/// An id that is the same at every edge.
pub(crate) fn derived_session_id(name: &str) -> SessionId {
    let mut bytes = [0; 16];
    bytes.iter_mut().zip(proto::secret::sha256(name.as_bytes())).for_each(|(byte, hashed)| *byte = hashed);
    SessionId::from_bytes(bytes)
}

#[derive(Debug, Default)]
struct Table {
    rows: foldhash::HashMap<SessionId, Arc<Session>>,
    /// Indexes HLS sessions, because segment URLs of public streams do not name their viewer.
    by_address: HashMap<(StreamId, IpAddr), VecDeque<SessionId>>,
    hls_count: usize,
    /// Bytes sent since [`Sessions::take_egress`] that no row has: to sessions that have ended, and to anonymous HLS clients.
    egress: HashMap<StreamId, u64>,
    outbox: outbox::Outbox,
    usage: usage::Sums,
}

impl Table {
    fn insert(&mut self, session: Arc<Session>) {
        let id = session.id();
        let stream = session.record.stream.clone();
        self.remove(id);
        if session.is_hls() {
            self.hls_count += 1;
            self.by_address.entry((stream, session.record.client)).or_default().push_back(id);
        }
        self.rows.insert(id, session);
    }

    fn remove(&mut self, id: SessionId) {
        let Some(session) = self.rows.remove(&id) else { return };
        self.usage.settle(&session);
        let stream = &session.record.stream;
        if !session.is_publisher() {
            add_bytes(&mut self.egress, stream, session.traffic.take_sent());
        }
        if session.is_hls() {
            self.hls_count -= 1;
            let key = (stream.clone(), session.record.client);
            let Some(ids) = self.by_address.get_mut(&key) else { return };
            ids.retain(|other| *other != id);
            if ids.is_empty() {
                self.by_address.remove(&key);
            }
        }
    }
}

fn add_bytes(totals: &mut HashMap<StreamId, u64>, stream: &StreamId, bytes: u64) {
    match totals.get_mut(stream) {
        Some(total) => *total += bytes,
        None if bytes > 0 => drop(totals.insert(stream.clone(), bytes)),
        None => {}
    }
}

/// A handle to the table.
#[derive(Debug, Clone)]
pub struct Sessions {
    table: Arc<Mutex<Table>>,
    signals: Arc<Signals>,
    started: Instant,
}

/// Each wakes one reporting task.
#[derive(Debug, Default)]
struct Signals {
    report_queued: Notify,
    publisher_added: Notify,
}

impl Default for Sessions {
    fn default() -> Self {
        Self { table: Arc::default(), signals: Arc::default(), started: Instant::now() }
    }
}

impl Sessions {
    /// Adds a session, replacing any with the same id.
    pub(crate) fn insert(&self, session: impl Into<Arc<Session>>) -> Arc<Session> {
        let session = session.into();
        self.table.lock().insert(session.clone());
        if session.is_publisher() {
            self.signals.publisher_added.notify_one();
        }
        session
    }

    /// Returns once a publisher has been added since it last returned.
    pub(crate) async fn publisher_added(&self) {
        self.signals.publisher_added.notified().await;
    }

    /// A viewer without a connection, which is reported like any other until the lease is dropped. Benchmarks use it.
    pub fn simulate_viewer(&self, record: proto::internal::EdgeSession) -> Lease {
        let sessions = self.clone();
        let session = Session::new(record, proto::session::Role::Play);
        let lease = Lease::new(self, session.into(), Box::new(move |session, _| sessions.report_departure(session)));
        self.report_start(&lease.session);
        lease
    }

    /// Removes a session, unless it has been replaced.
    pub(crate) fn remove(&self, session: &Arc<Session>) {
        let mut table = self.table.lock();
        if table.rows.get(&session.id()).is_some_and(|row| Arc::ptr_eq(row, session)) {
            table.remove(session.id());
        }
    }

    pub(crate) fn get(&self, id: &SessionId) -> Option<Arc<Session>> {
        self.table.lock().rows.get(id).cloned()
    }

    /// Stops a session's media, if the session is here.
    pub(crate) fn end(&self, id: &SessionId) {
        if let Some(session) = self.get(id) {
            session.ended.cancel();
        }
    }

    pub fn filter(&self, wanted: impl Fn(&Session) -> bool) -> Vec<Arc<Session>> {
        self.table.lock().rows.values().filter(|session| wanted(session)).cloned().collect()
    }

    /// The number of sessions other than HLS.
    pub(crate) fn connections(&self) -> usize {
        let table = self.table.lock();
        table.rows.len() - table.hls_count
    }

    pub(crate) fn is_full(&self) -> bool {
        self.connections() >= CONNECTIONS_MAX
    }

    /// The bytes sent to each stream's viewers since the previous call, and how many viewers got any.
    pub(crate) fn take_egress(&self) -> (HashMap<StreamId, u64>, u32) {
        let mut totals = std::mem::take(&mut self.table.lock().egress);
        let mut viewers = 0;
        for session in self.filter(|session| !session.is_publisher()) {
            let bytes = session.traffic.take_sent();
            add_bytes(&mut totals, &session.record.stream, bytes);
            viewers += u32::from(bytes > 0);
        }
        (totals, viewers)
    }

    /// The number of running sessions that have a connection, and of the publishers among them.
    pub(crate) fn counts(&self) -> (usize, usize) {
        let table = self.table.lock();
        let running = table.rows.values().filter(|session| !session.is_hls() && !session.ended.is_cancelled());
        running.fold((0, 0), |(all, publishers), session| (all + 1, publishers + usize::from(session.is_publisher())))
    }
}

#[cfg(test)]
pub(crate) mod tests;

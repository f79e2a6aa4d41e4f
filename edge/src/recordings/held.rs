//! Keeps the first segments of this edge's publishers in memory, until control-api has said whether they are recorded.
//!
//! Without PostgreSQL or control-api, a recording starts only after the outage, when the live window has dropped them. Nothing
//! here is stored or served unless a recording takes it, within the bounds that control-api sets.

use media::hls::Segment;
use parking_lot::Mutex;
use proto::{
    SessionId, StreamId,
    internal::{HeldStart, WORK_ENTRIES_MAX},
};
use std::{
    collections::HashMap,
    time::{Duration, Instant},
};

/// Until then, any edge that takes the recording finds all of it in the live window.
const ONLY_COPY_AGE: Duration = Duration::from_secs(15);
/// A publisher that control-api never learns of is forgotten after this time.
const LIFETIME: Duration = Duration::from_secs(600);

/// The segments of one publisher, from its first on.
#[derive(Debug, Clone)]
pub(super) struct Start {
    stream: StreamId,
    /// None of its media was received earlier.
    pub(super) opened_ms: u64,
    since: Instant,
    pub(super) segments: Vec<Segment>,
    /// A segment did not fit, so no later one is added.
    is_cut_off: bool,
}

impl Start {
    fn is_only_copy(&self) -> bool {
        // An encoder can send faster than real time.
        let media_ms: u64 = self.segments.iter().map(|segment| segment.duration.millis().unsigned_abs()).sum();
        self.since.elapsed().max(Duration::from_millis(media_ms)) >= ONLY_COPY_AGE
    }
}

fn size(segments: &[Segment]) -> usize {
    segments.iter().map(|segment| segment.data.len()).sum()
}

#[derive(Debug, Default)]
struct State {
    starts: HashMap<SessionId, Start>,
    bytes: usize,
}

impl State {
    fn remove(&mut self, session: SessionId) {
        self.bytes -= self.starts.remove(&session).map_or(0, |start| size(&start.segments));
    }
}

#[derive(Debug)]
pub(super) struct Held {
    bytes_max: usize,
    state: Mutex<State>,
}

impl Held {
    pub(super) fn new(bytes_max: usize) -> Self {
        Self { bytes_max, state: Mutex::default() }
    }

    pub(super) fn open(&self, session: SessionId, stream: StreamId, opened_ms: u64) {
        let start = Start { stream, opened_ms, since: Instant::now(), segments: Vec::new(), is_cut_off: false };
        self.state.lock().starts.entry(session).or_insert(start);
    }

    /// Does nothing once the session was released.
    pub(super) fn add(&self, session: SessionId, segments: &[Segment]) {
        let State { starts, bytes } = &mut *self.state.lock();
        let Some(start) = starts.get_mut(&session).filter(|start| !start.is_cut_off) else { return };
        if *bytes + size(segments) > self.bytes_max {
            start.is_cut_off = true;
            return;
        }
        *bytes += size(segments);
        start.segments.extend_from_slice(segments);
    }

    /// The oldest first, because they are the most urgent.
    pub(super) fn reports(&self) -> Vec<HeldStart> {
        let state = self.state.lock();
        let mut starts = Vec::from_iter(&state.starts);
        starts.sort_unstable_by_key(|(_, start)| start.since);
        let report = |(session, start): (&SessionId, &Start)| HeldStart {
            stream: start.stream.clone(),
            session: *session,
            is_only_copy: start.is_only_copy(),
        };
        starts.into_iter().take(WORK_ENTRIES_MAX).map(report).collect()
    }

    /// What a recording of the stream may not find in the live window, oldest first.
    pub(super) fn of(&self, stream: &StreamId) -> Vec<Start> {
        let state = self.state.lock();
        let is_needed = |start: &&Start| start.stream == *stream && start.is_only_copy();
        let mut starts = Vec::from_iter(state.starts.values().filter(is_needed).cloned());
        starts.sort_unstable_by_key(|start| start.since);
        starts
    }

    pub(super) fn release(&self, sessions: impl IntoIterator<Item = SessionId>) {
        let mut state = self.state.lock();
        for session in sessions {
            state.remove(session);
        }
    }

    pub(super) fn expire(&self) {
        let is_old = |(session, start): (&SessionId, &Start)| (start.since.elapsed() >= LIFETIME).then_some(*session);
        let old = Vec::from_iter(self.state.lock().starts.iter().filter_map(is_old));
        self.release(old);
    }
}

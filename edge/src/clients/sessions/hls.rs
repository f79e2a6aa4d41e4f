//! HLS sessions have no connection, so they last while requests arrive, at this edge or any other. Times are [`Sessions::now_ms`].

use super::{Amount, Session, Sessions, add_bytes};
use media::hls::Variant;
use parking_lot::Mutex;
use proto::{SessionId, StreamId, api::UsageKind, internal::EdgeSession, limits::SeatClaim, session::Role};
use std::{
    net::IpAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    time::Duration,
};

/// Each takes about 1 KiB.
const HLS_SESSIONS_MAX: usize = 100_000;
/// A session times out after this many target durations without a request, within these bounds.
const TIMEOUT_SEGMENTS: u64 = 3;
const TIMEOUT_MIN_MS: u64 = 10_000;
const TIMEOUT_MAX_MS: u64 = 60_000;
/// How often this edge announces that it serves a session of another edge.
const ANNOUNCE_INTERVAL_MS: u64 = 3_000;

/// How far a media playlist reaches.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Listed {
    pub(crate) variant: Variant,
    /// The sequence number after that of its last complete segment.
    pub(crate) next_sequence: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Polling {
    pub(super) opened_ms: u64,
    /// The latest request.
    pub(crate) seen_ms: AtomicU64,
    /// The latest check of the viewer's rights, and [`crate::cluster::replica::Replica::changes`] at that time.
    pub(crate) checked_ms: AtomicU64,
    pub(crate) checked_at: AtomicU64,
    /// The latest `checked_ms` whose renewal has been started.
    pub(crate) refreshed_ms: AtomicU64,
    /// control-api has listed the session, so the stream's owner can see and end it.
    pub(crate) was_listed: AtomicBool,
    /// The latest playlist that this edge has sent, if the player is Chromium's own.
    pub(crate) listed: Mutex<Option<Listed>>,
    announced_ms: AtomicU64,
    target_ms: AtomicU64,
}

impl Polling {
    /// Records a request for a playlist with this target duration.
    pub(crate) fn seen(&self, now_ms: u64, target: Duration) {
        self.seen_ms.store(now_ms, Relaxed);
        self.target_ms.store(millis(target), Relaxed);
    }

    /// The time since the latest request.
    pub(crate) fn idle_ms(&self, now_ms: u64) -> u64 {
        now_ms.saturating_sub(self.seen_ms.load(Relaxed))
    }

    pub(crate) fn is_expired(&self, now_ms: u64) -> bool {
        let timeout = self.target_ms.load(Relaxed).saturating_mul(TIMEOUT_SEGMENTS);
        self.idle_ms(now_ms) >= timeout.clamp(TIMEOUT_MIN_MS, TIMEOUT_MAX_MS)
    }

    fn needs_announcement(&self, now_ms: u64) -> bool {
        let announced = self.announced_ms.load(Relaxed);
        self.seen_ms.load(Relaxed) >= announced && now_ms.saturating_sub(announced) >= ANNOUNCE_INTERVAL_MS
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

impl Sessions {
    /// Milliseconds since the edge started.
    pub(crate) fn now_ms(&self) -> u64 {
        millis(self.started.elapsed())
    }

    pub(crate) fn hls_count(&self) -> usize {
        self.table.lock().hls_count
    }

    /// Adds an HLS session; `None` at the limit. `owned`: this edge reports it to control-api.
    pub(crate) fn insert_hls(&self, record: EdgeSession, seat: SeatClaim, owned: bool) -> Option<Arc<Session>> {
        if self.hls_count() >= HLS_SESSIONS_MAX {
            return None;
        }
        let mut session = Session::new(record, Role::Play);
        session.bounds.seat = seat;
        session.polling.opened_ms = self.now_ms();
        session.polling.seen_ms.store(self.now_ms(), Relaxed);
        session.polling.checked_ms.store(self.now_ms(), Relaxed);
        let session = self.insert(session);
        if owned {
            self.report_start(&session);
        }
        Some(session)
    }

    /// Counts the bytes of a response that names no session. They go to the stream's viewers at the client's address
    /// in turn, or to the stream alone if there is none.
    pub(crate) fn credit(&self, stream: &StreamId, client: IpAddr, bytes: u64) {
        let table = &mut *self.table.lock();
        let ids = table.by_address.get_mut(&(stream.clone(), client));
        match ids.and_then(|ids| Some((table.rows.get(ids.front()?)?, ids))) {
            Some((session, ids)) => {
                session.traffic.sent(bytes);
                ids.rotate_left(1);
            }
            None => {
                add_bytes(&mut table.egress, stream, bytes);
                table.usage.add(stream, UsageKind::Hls, Amount::bytes(bytes));
            }
        }
    }

    /// The running HLS sessions that this edge reports. Each session has one such edge, whichever edges serve it.
    pub(crate) fn owned_hls_count(&self) -> usize {
        let is_counted =
            |session: &&Arc<Session>| session.is_hls() && session.is_owned() && !session.ended.is_cancelled();
        self.table.lock().rows.values().filter(is_counted).count()
    }

    /// HLS sessions that have timed out at this edge, or were ended.
    pub(crate) fn expired_hls(&self, now_ms: u64) -> Vec<Arc<Session>> {
        self.filter(|session| session.is_hls() && (session.polling.is_expired(now_ms) || session.ended.is_cancelled()))
    }

    /// Takes the sessions of other edges that this edge has served since it last announced them.
    pub(crate) fn take_announcements(&self, now_ms: u64) -> Vec<SessionId> {
        let due = self
            .filter(|session| session.is_hls() && !session.is_owned() && session.polling.needs_announcement(now_ms));
        due.iter().for_each(|session| session.polling.announced_ms.store(now_ms, Relaxed));
        due.iter().map(|session| session.id()).collect()
    }
}

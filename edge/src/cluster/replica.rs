//! The replica is the edge's in-memory copy of Redis state, which lets it work during an outage: secrets, control-apis, revocations,
//! placements and closed sessions.
//!
//! [`feed`] loads it at startup, after every reconnect and periodically, and applies events in between.

mod changes;
pub mod feed;
mod placements;
mod rules;

pub use placements::Placements;

use crate::clients::sessions::Sessions;
use changes::Changes;
use data_encoding::BASE64URL_NOPAD;
use kit::token::MediaKeys;
use proto::{
    SessionId, StreamId, TokenId,
    access::StreamAccess,
    fleet::{ControlInfo, FLEET_ALIVE_MS},
    keys::CLOSED_SESSION_TTL_SECONDS,
    secret::{ClusterSecret, Keyring, PublishedSecrets},
    session::{EndReason, Session},
};
use std::{
    collections::HashMap,
    sync::{Arc, PoisonError, RwLock},
    time::{Duration, Instant},
};
use url::Url;

/// Maximum number of revocations. Those that expire first are evicted first.
pub const REVOKED_MAX: usize = 100_000;
/// Capacity of the cache of closed sessions.
const CLOSED_MAX: u64 = 100_000;

/// The key material for tickets, handles, stream keys and tokens.
#[derive(Clone)]
pub struct Secrets {
    /// The current and previous cluster secrets.
    pub keyring: Keyring,
    /// Checks stream keys; `None` while only `EDGE_SECRET` is known.
    pub stream_key: Option<Arc<[u8]>>,
    /// Checks publish and play tokens.
    pub tokens: MediaKeys,
}

proto::debug_fields!(Secrets { tokens });

#[derive(Debug, Default)]
struct Replicated {
    secrets: Option<Arc<Secrets>>,
    controls: Vec<ControlInfo>,
    revoked: HashMap<TokenId, u64>,
    placements: Placements,
    events_healthy: bool,
}

/// Clones share the same state.
#[derive(Debug, Clone)]
pub struct Replica {
    state: Arc<RwLock<Replicated>>,
    fixed: Option<Keyring>,
    closed: moka::sync::Cache<SessionId, Option<EndReason>>,
    visibility: Arc<rules::Rules>,
    changes: Arc<Changes>,
    /// Signals that a stream has started, ended or changed.
    pub(crate) stream_events: tokio::sync::watch::Sender<()>,
    /// Sessions whose media passes this edge.
    pub sessions: Sessions,
}

impl Replica {
    /// An empty replica. `fixed` is `EDGE_SECRET`, which overrides the secret in Redis.
    pub fn new(fixed: Option<Keyring>) -> Self {
        let closed = moka::sync::Cache::builder()
            .max_capacity(CLOSED_MAX)
            .time_to_live(Duration::from_secs(CLOSED_SESSION_TTL_SECONDS))
            .build();
        let secrets =
            fixed.clone().map(|keyring| Arc::new(Secrets { keyring, stream_key: None, tokens: MediaKeys::default() }));
        Self {
            state: Arc::new(RwLock::new(Replicated { secrets, ..Replicated::default() })),
            fixed,
            closed,
            visibility: Arc::default(),
            changes: Arc::default(),
            stream_events: Default::default(),
            sessions: Sessions::default(),
        }
    }

    fn read<T>(&self, look: impl FnOnce(&Replicated) -> T) -> T {
        look(&self.state.read().unwrap_or_else(PoisonError::into_inner))
    }

    fn write<T>(&self, change: impl FnOnce(&mut Replicated) -> T) -> T {
        change(&mut self.state.write().unwrap_or_else(PoisonError::into_inner))
    }

    /// The secrets, once they are known.
    pub fn secrets(&self) -> Option<Arc<Secrets>> {
        self.read(|state| state.secrets.clone())
    }

    /// Applies the published secrets. Invalid ones are logged and ignored.
    pub fn learn_secrets(&self, published: &PublishedSecrets) {
        let current = ClusterSecret::decode(&published.current);
        let stream_key = BASE64URL_NOPAD.decode(published.stream_key.as_bytes()).ok();
        let (Some(current), Some(stream_key)) = (current, stream_key) else {
            tracing::error!("the published secrets cannot be read");
            return;
        };
        let previous = published.previous.as_deref().and_then(ClusterSecret::decode);
        let keyring = self.fixed.clone().unwrap_or(Keyring { current, previous });
        let tokens = MediaKeys::new(&published.token_keys);
        let secrets = Arc::new(Secrets { keyring, stream_key: Some(stream_key.into()), tokens });
        self.write(|state| state.secrets = Some(secrets));
    }

    /// The origins of the control-apis last known to be alive, ordered by id.
    pub fn controls(&self) -> Vec<Url> {
        self.read(|state| state.controls.iter().filter_map(|c| c.url.parse().ok()).collect())
    }

    /// Updates the list of control-apis. If none is alive, the old list is kept, because Redis may have been flushed.
    pub fn learn_controls(&self, list: impl Iterator<Item = ControlInfo>, now_ms: u64) {
        let oldest = now_ms.saturating_sub(FLEET_ALIVE_MS);
        let mut alive: Vec<_> = list.filter(|control| control.seen_at_ms >= oldest).collect();
        alive.sort_by(|a, b| a.id.cmp(&b.id));
        if !alive.is_empty() {
            self.write(|state| state.controls = alive);
        }
    }

    /// Whether a token is known to be revoked.
    pub fn revoked(&self, jti: &TokenId) -> bool {
        self.read(|state| state.revoked.contains_key(jti))
    }

    pub fn learn_revoked(&self, jti: TokenId, expires_at: u64) {
        self.write(|state| {
            if state.revoked.len() >= REVOKED_MAX
                && let Some(first) = state.revoked.iter().min_by_key(|(_, at)| **at).map(|(jti, _)| *jti)
            {
                state.revoked.remove(&first);
                kit::truncation::Limit::Revocations.exceeded();
            }
            state.revoked.insert(jti, expires_at);
        });
    }

    /// Forgets revocations of tokens that have expired anyway.
    pub fn forget_revoked(&self, now_unix: u64) {
        let kept = now_unix.saturating_sub(kit::token::LEEWAY_SECONDS);
        self.write(|state| state.revoked.retain(|_, expires_at| *expires_at >= kept));
    }

    /// Reads the placements.
    pub fn placements<T>(&self, look: impl FnOnce(&Placements) -> T) -> T {
        self.read(|state| look(&state.placements))
    }

    pub fn change_placements<T>(&self, change: impl FnOnce(&mut Placements) -> T) -> T {
        self.write(|state| change(&mut state.placements))
    }

    /// Whether events are arriving. Without them, the replica is stale within a second.
    pub fn events_healthy(&self) -> bool {
        self.read(|state| state.events_healthy)
    }

    pub(crate) fn set_events_healthy(&self, healthy: bool) {
        self.write(|state| state.events_healthy = healthy);
    }

    /// Counts a stream's actual and possible changes. A lookup that started at another count may be stale.
    pub fn changes(&self, stream: &StreamId) -> u64 {
        self.changes.of(stream)
    }

    /// Caches who may play a stream, for use during an outage. `asked_at` is [`Replica::changes`] before the lookup.
    pub fn learn_visibility(&self, stream: &StreamId, access: &StreamAccess, asked_at: u64) {
        self.visibility.learn(stream, access, Instant::now());
        if self.changes(stream) != asked_at {
            self.visibility.invalidate(stream);
        }
    }

    /// The cached access rules of a stream. They are invalidated when it changes.
    pub fn visibility(&self, stream: &StreamId) -> Option<StreamAccess> {
        self.visibility.get(stream, Instant::now())
    }

    /// The access rules as last looked up, even if they have changed since. Limits use them, so that none lapses until the next lookup.
    pub(crate) fn last_visibility(&self, stream: &StreamId) -> Option<StreamAccess> {
        self.visibility.last(stream)
    }

    /// The last access rules of a stream that this edge is serving, for when no store can confirm them. Using them counts as serving it.
    pub(crate) fn served_visibility(&self, stream: &StreamId) -> Option<StreamAccess> {
        let access = self.visibility.served(stream, Instant::now())?;
        self.mark_served(stream);
        Some(access)
    }

    pub(crate) fn mark_served(&self, stream: &StreamId) {
        self.visibility.mark_served(stream, Instant::now());
    }

    /// The stream's known access rules, if they are recent and `json` is their text, which then need not be parsed.
    pub(crate) fn unchanged_visibility(&self, stream: &StreamId, json: &[u8]) -> Option<StreamAccess> {
        self.visibility.matching(stream, json, Instant::now())
    }

    /// Invalidates a stream's cached access rules.
    pub fn forget_stream(&self, stream: &StreamId) {
        self.changes.count(stream);
        self.visibility.invalidate(stream);
    }

    /// Invalidates the access rules of all streams, after change events may have been missed.
    pub fn forget_streams(&self) {
        self.changes.count_all();
        self.visibility.invalidate_all();
    }

    /// Records that a session has ended, and closes it if it is on this edge.
    pub fn learn_closed(&self, session: SessionId) {
        if !self.closed.contains_key(&session) {
            self.closed.insert(session, None);
        }
        self.sessions.end(&session);
    }

    /// Ends a session with control-api's reason. A viewer that was only presumed lost with this edge continues, and is reported again.
    pub fn learn_ended(&self, session: SessionId, reason: EndReason) {
        if is_presumed(reason) && self.sessions.report_again(&session) {
            return;
        }
        self.closed.insert(session, Some(reason));
        self.sessions.end(&session);
    }

    /// Ends a session if the cluster's record of it is closed, and keeps the reason.
    pub(crate) fn learn_session(&self, record: &Session) {
        if record.closed_at.is_none() {
            return;
        }
        match record.reason {
            Some(reason) => self.learn_ended(record.id, reason),
            None => self.learn_closed(record.id),
        }
    }

    /// Clears a session's closed mark, because an edge has reopened it.
    pub fn learn_opened(&self, session: &SessionId) {
        self.closed.invalidate(session);
    }

    /// Clears the closed mark of a viewer that was only presumed lost, because an edge has reported it again.
    pub(crate) fn learn_found(&self, session: &SessionId) {
        if self.end_of(session).is_some_and(is_presumed) {
            self.learn_opened(session);
        }
    }

    /// Why a session ended, if that is known.
    pub fn end_of(&self, session: &SessionId) -> Option<EndReason> {
        self.closed.get(session).flatten()
    }

    /// Whether a session is known to have ended.
    pub fn closed(&self, session: &SessionId) -> bool {
        self.closed.contains_key(session)
    }
}

/// control-api closes the viewers of an edge that stops reporting with these reasons.
const fn is_presumed(reason: EndReason) -> bool {
    matches!(reason, EndReason::NodeLost | EndReason::Reconciled)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use proto::{ControlId, UserId, fleet::StreamCache, stream::Visibility};

    pub(crate) fn access(visibility: Visibility) -> StreamAccess {
        StreamAccess {
            stream: StreamCache { visibility, owner: UserId::from_bytes([1; 16]) },
            private_media_ms: None,
            audience_media_ms: None,
            rehearsal: proto::access::Rehearsal::default(),
            allowed_sites: None,
            limits: proto::limits::ViewerLimits::default(),
        }
    }

    fn control(id: &str, seen_at_ms: u64) -> ControlInfo {
        ControlInfo {
            id: ControlId::parse(id).unwrap(),
            url: format!("http://{id}:1"),
            version: String::new(),
            seen_at_ms,
        }
    }

    #[test]
    fn stale_controls_are_skipped_unless_all_are_stale() {
        let replica = Replica::new(None);
        replica.learn_controls([control("b", 20_000), control("a", 20_000), control("c", 1)].into_iter(), 20_000);
        let hosts = |r: &Replica| r.controls().iter().map(|u| u.host_str().unwrap().to_owned()).collect::<Vec<_>>();
        assert_eq!(hosts(&replica), ["a", "b"]);
        replica.learn_controls([].into_iter(), 90_000);
        assert_eq!(hosts(&replica), ["a", "b"]);
    }

    #[test]
    fn the_configured_secret_overrides_redis() {
        let ours = Keyring { current: ClusterSecret::from_setting("operator"), previous: None };
        let replica = Replica::new(Some(ours.clone()));
        assert!(replica.secrets().unwrap().stream_key.is_none());
        replica.learn_secrets(&PublishedSecrets {
            version: proto::version::MinorVersion::own(),
            current: ClusterSecret::from_setting("redis").encode(),
            previous: None,
            stream_key: ClusterSecret::from_setting("keys").encode(),
            token_keys: Vec::new(),
        });
        let secrets = replica.secrets().unwrap();
        assert_eq!(secrets.keyring, ours);
        assert!(secrets.stream_key.is_some());
    }

    #[test]
    fn a_lookup_that_races_a_stream_change_is_not_cached() {
        let replica = Replica::new(None);
        let cam = StreamId::parse("cam").unwrap();
        let asked_at = replica.changes(&cam);
        replica.forget_stream(&cam);
        replica.learn_visibility(&cam, &access(Visibility::Public), asked_at);
        assert_eq!(replica.visibility(&cam), None);
        replica.learn_visibility(&cam, &access(Visibility::Private), replica.changes(&cam));
        assert_eq!(replica.visibility(&cam), Some(access(Visibility::Private)));
    }

    #[test]
    fn revocations_end_with_their_tokens() {
        let replica = Replica::new(None);
        let old = TokenId::from_bytes([1; 16]);
        let new = TokenId::from_bytes([2; 16]);
        replica.learn_revoked(old, 10);
        replica.learn_revoked(new, 1000);
        replica.forget_revoked(500);
        assert!(!replica.revoked(&old) && replica.revoked(&new));
    }
}

//! Propagates changes from PostgreSQL to Redis. If Redis is unavailable, the change still holds, the skipped write is counted, and Redis is
//! refilled once it recovers ([`Cache::catch_up`]).

use super::snapshots::Snapshots;
use crate::{domain::stream::Facts, metrics::Metrics};
use kit::{
    clock,
    kv::{Cmd, Kv, KvError, placed},
};
use proto::{
    EdgeId, StreamId, TokenId, UserId,
    api::Token,
    event::Event,
    fleet::{KeyCache, Placement},
    keys,
};
use serde::de::DeserializeOwned;
use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

pub use kit::kv::placed::unplace;

/// Reconciliation renews placements every few seconds, so one whose deletion was lost expires by itself.
const PLACEMENT_TTL: Duration = Duration::from_secs(600);
/// How long the revocation of an expired token is kept, in seconds, to allow for clock skew.
const REVOKED_KEPT_SECONDS: u64 = 3600;

/// The value of [`keys::FILLED`] when Redis has kept its data but missed some changes. See also [`WHOLE`].
pub const BEHIND: &str = "behind";
/// The value of [`keys::FILLED`] when Redis is up to date.
pub const WHOLE: &str = "1";

/// Writes to Redis, and tracks whether it has missed any writes.
#[derive(Debug)]
pub struct Cache {
    kv: Kv,
    metrics: Metrics,
    /// Redis missed a change and must be refilled once it is back.
    behind: AtomicBool,
    /// Discarded here for this process's changes, and by events for those of others.
    pub snapshots: Snapshots,
}

impl Cache {
    pub fn new(kv: Kv, metrics: Metrics) -> Self {
        Self { kv, metrics, behind: AtomicBool::new(false), snapshots: Snapshots::default() }
    }

    /// A best-effort write; a failure is counted. Returns whether it succeeded.
    pub async fn write(&self, what: &'static str, commands: Vec<Cmd>) -> bool {
        let Err(error) = self.kv.run(commands).await else { return true };
        self.skipped(what);
        if error != KvError::Unavailable {
            tracing::error!(%error, what, "a change could not be written to Redis");
        }
        false
    }

    pub fn skipped(&self, what: &'static str) {
        self.metrics.api.redis_skipped.with_label_values(&[what]).inc();
    }

    /// A required write; a failure schedules a refill.
    async fn write_required(&self, what: &'static str, commands: Vec<Cmd>) {
        if !self.write(what, commands).await {
            self.behind.store(true, Ordering::Relaxed);
        }
    }

    /// Requests a refill if a write was skipped and Redis has recovered. Any control-api that finds [`keys::FILLED`] missing or [`BEHIND`]
    /// refills it from PostgreSQL.
    pub async fn catch_up(&self) {
        if !self.behind.swap(false, Ordering::Relaxed) {
            return;
        }
        // Only if the key still exists, because its absence means that Redis has lost everything.
        if self.kv.one(Cmd::on("SET", keys::FILLED).arg(BEHIND).arg("XX")).await.is_err() {
            self.behind.store(true, Ordering::Relaxed);
        }
    }

    pub async fn stream_changed(&self, facts: &Facts) {
        self.snapshots.discard(&facts.id);
        let change = Event::StreamChanged { stream: facts.id.clone(), owner: Some(facts.owner), deleted: false };
        self.write_required("stream", vec![stream(facts), event(&change)]).await;
    }

    /// Deletes the cached stream, so that edges ask control-api. If its owner is disabled, they learn that it does not
    /// exist.
    pub async fn stream_hidden(&self, facts: &Facts) {
        self.snapshots.discard(&facts.id);
        let change = Event::StreamChanged { stream: facts.id.clone(), owner: Some(facts.owner), deleted: false };
        self.write_required("stream", vec![Cmd::del(&keys::stream(&facts.id)), event(&change)]).await;
    }

    /// Something about a stream's recordings changed, such as their visibility, clips or captions, so edges must ask
    /// again who may play what.
    pub async fn recording_changed(&self, facts: &Facts) {
        self.snapshots.discard(&facts.id);
        let change = Event::StreamChanged { stream: facts.id.clone(), owner: Some(facts.owner), deleted: false };
        self.write_required("stream", vec![event(&change)]).await;
    }

    /// A stream was deleted, and with it its keys and tokens.
    pub async fn stream_deleted(&self, facts: &Facts, key_hashes: &[String], tokens: &[Token]) {
        self.snapshots.discard(&facts.id);
        self.keys_revoked(&facts.id, key_hashes).await;
        for token in tokens {
            self.token_revoked(token).await;
        }
        let change = Event::StreamChanged { stream: facts.id.clone(), owner: Some(facts.owner), deleted: true };
        self.write_required("stream", vec![Cmd::del(&keys::stream(&facts.id)), event(&change)]).await;
    }

    /// Stream keys were revoked with immediate effect.
    pub async fn keys_revoked(&self, stream: &StreamId, hashes: &[String]) {
        let ended = KeyCache { stream: stream.clone(), expires_at: Some(clock::unix()) };
        for hash in hashes {
            let change = Event::KeyRevoked { hash: hash.clone() };
            self.write_required("stream_key", vec![stream_key(hash, &ended), event(&change)]).await;
        }
    }

    /// A replaced stream key stays valid during the overlap.
    pub async fn key_retired(&self, stream: &StreamId, hash: &str, expires_at: u64) {
        let key = KeyCache { stream: stream.clone(), expires_at: Some(expires_at) };
        self.write_required("stream_key", vec![stream_key(hash, &key)]).await;
    }

    pub async fn token_issued(&self, issued: &Token) {
        self.write_required("token", vec![token(&issued.id, unix(issued.expires_at))]).await;
    }

    pub async fn token_revoked(&self, token: &Token) {
        let old = clock::unix().saturating_sub(REVOKED_KEPT_SECONDS);
        let mut commands = revocation(token);
        commands.push(Cmd::on("ZREMRANGEBYSCORE", keys::REVOKED).num(0).num(old));
        commands.push(event(&Event::TokenRevoked { jti: token.id, expires_at: revoked_until(token) }));
        self.write_required("token", commands).await;
    }
}

/// Numbers an event and publishes it as a [`proto::event::EventEnvelope`]. The arguments are its JSON, the channels for everyone and for
/// control-apis, an optional edge channel, and the mode: `all`, `some`, or `try`, which falls back to everyone if that edge is not
/// subscribed.
const PUBLISH_EVENT: &str = "
local to_all = ARGV[5] == 'all'
if ARGV[4] ~= '' and redis.call('PUBLISH', ARGV[4], ARGV[1]) == 0 and ARGV[5] == 'try' then to_all = true end
local n = redis.call('INCR', KEYS[to_all and 1 or 2])
local total = n + (redis.call('GET', KEYS[to_all and 2 or 1]) or 0)
local head = string.format('{\"n\":%d,\"total\":%d,', to_all and n or 0, total)
redis.call('PUBLISH', ARGV[to_all and 2 or 3], head .. string.sub(ARGV[1], 2))
return n";

/// Who receives an event besides the control-apis.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Audience<'a> {
    AllEdges,
    NoEdge,
    /// Falls back to all edges if this one has not subscribed to its channel, as in 0.2.
    Edge(&'a EdgeId),
    /// An edge that has probably failed.
    LostEdge(&'a EdgeId),
}

pub fn event(event: &Event) -> Cmd {
    event_for(Audience::AllEdges, event)
}

pub fn event_for(audience: Audience<'_>, event: &Event) -> Cmd {
    let (channel, mode) = match audience {
        Audience::AllEdges => (String::new(), "all"),
        Audience::NoEdge => (String::new(), "some"),
        Audience::Edge(edge) => (keys::edge_channel(edge), "try"),
        Audience::LostEdge(edge) => (keys::edge_channel(edge), "some"),
    };
    let script = Cmd::new("EVAL").arg(PUBLISH_EVENT).num(2).arg(keys::EVENTS_NUMBER).arg(keys::VIEWER_EVENTS_NUMBER);
    script.arg(json(event)).arg(keys::EVENTS).arg(keys::VIEWER_EVENTS).arg(channel).arg(mode)
}

fn json(value: &impl serde::Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("types of proto have text keys and finite numbers")
}

pub fn place(placement: &Placement) -> [Cmd; 2] {
    placed::place(placement, PLACEMENT_TTL)
}

/// The command that renews a placement's TTL.
pub fn keep(stream: &StreamId) -> Cmd {
    Cmd::expire(&keys::placement(stream), PLACEMENT_TTL)
}

/// The command that ends the event streams of an account whose rights or sign-ins changed, at every control-api.
pub fn account_changed(user: UserId) -> Cmd {
    Cmd::on("PUBLISH", keys::ACCOUNTS).arg(user.to_string())
}

/// How long admission data is cached.
const ADMISSION_TTL: Duration = Duration::from_secs(keys::STREAM_TTL_SECONDS);

/// The command that caches a stream's admission data after a change.
pub fn stream(facts: &Facts) -> Cmd {
    Cmd::set(&keys::stream(&facts.id), json(&facts.for_edges()), Some(ADMISSION_TTL))
}

/// The command that caches a stream after a read. It does not overwrite a concurrent change.
pub fn stream_read(facts: &Facts) -> Cmd {
    Cmd::set_new(&keys::stream(&facts.id), json(&facts.for_edges()), ADMISSION_TTL)
}

/// The command that caches a stream key after a change: until it expires, and for at most a minute.
///
/// An expired key is cached for the full minute, so that an earlier read cannot write back its stale value.
pub fn stream_key(hash: &str, key: &KeyCache) -> Cmd {
    Cmd::set(&keys::stream_key(hash), json(key), Some(key_ttl(key)))
}

/// The command that caches a stream key after a read.
pub fn stream_key_read(hash: &str, key: &KeyCache) -> Cmd {
    Cmd::set_new(&keys::stream_key(hash), json(key), key_ttl(key))
}

fn key_ttl(key: &KeyCache) -> Duration {
    match key.expires_at.map(|end| Duration::from_secs(end.saturating_sub(clock::unix()))) {
        None | Some(Duration::ZERO) => ADMISSION_TTL,
        Some(left) => left.min(ADMISSION_TTL),
    }
}

/// The command that makes a token valid. An existing entry is kept, because it may be bound to a session.
pub fn token(jti: &TokenId, expires_at: u64) -> Cmd {
    let left = expires_at.saturating_sub(clock::unix()).max(1);
    Cmd::set_new(&keys::token(jti), "1", Duration::from_secs(left))
}

/// Marks a single-use token as used, unless a session holds it.
const SPEND: &str = "
local was = redis.call('GET', KEYS[1])
if was and was ~= '1' then return 0 end
redis.call('SET', KEYS[1], '0', 'PX', ARGV[1])
return 1";

/// The command that invalidates a single-use token when it is unknown whether it was used.
pub fn spent(jti: &TokenId, expires_at: u64) -> Cmd {
    let left = expires_at.saturating_sub(clock::unix()).max(1);
    Cmd::eval(SPEND, &keys::token(jti)).num(Duration::from_secs(left).as_millis())
}

/// The commands that revoke a token.
pub fn revocation(token: &Token) -> Vec<Cmd> {
    vec![Cmd::del(&keys::token(&token.id)), Cmd::zadd(keys::REVOKED, revoked_until(token), token.id.to_string())]
}

/// How long edges remember a revocation. Sessions outlast their token, and an HLS session can be resumed for as long as its end is known.
fn revoked_until(token: &Token) -> u64 {
    unix(token.expires_at).max(clock::unix() + keys::CLOSED_SESSION_TTL_SECONDS)
}

pub fn unix(at: time::OffsetDateTime) -> u64 {
    u64::try_from(at.unix_timestamp()).unwrap_or_default()
}

/// The readable values of a Redis hash.
pub async fn entries<T: DeserializeOwned>(kv: &Kv, hash: &str) -> Result<Vec<T>, KvError> {
    let map = kv.one(Cmd::hgetall(hash)).await?.map()?;
    Ok(map.values().filter_map(|value| serde_json::from_slice(value).ok()).collect())
}

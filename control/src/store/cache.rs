//! What Redis is told when Postgres changed. Redis may be away: then the change stands, the skip is counted, and Redis is refilled from
//! Postgres once it is back ([`Cache::catch_up`]).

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
use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

pub use kit::kv::placed::unplace;

/// How long a placement is kept unless it is renewed, which the reconciliation does every few seconds: a lost deletion heals by itself.
const PLACEMENT_TTL: Duration = Duration::from_secs(600);
/// How long the revocation of an expired token is kept, in seconds: clocks differ.
const REVOKED_KEPT_SECONDS: u64 = 3600;

/// The value of [`keys::FILLED`] when Redis kept its data and lacks some changes; [`WHOLE`] when it lacks nothing.
pub const BEHIND: &str = "behind";
/// The value of [`keys::FILLED`] when Redis holds what it should.
pub const WHOLE: &str = "1";

/// Redis as this process writes to it, and what it knows of Redis's losses.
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

    /// Writes what Redis may lack for a while: a skip is counted. True if it was written.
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

    /// Writes what Redis must not lack: after a skip it is refilled.
    async fn tell(&self, what: &'static str, commands: Vec<Cmd>) {
        if !self.write(what, commands).await {
            self.behind.store(true, Ordering::Relaxed);
        }
    }

    /// Asks for a refill when something was skipped and Redis is back: whoever finds [`keys::FILLED`] missing or [`BEHIND`] fills it from Postgres.
    pub async fn catch_up(&self) {
        if !self.behind.swap(false, Ordering::Relaxed) {
            return;
        }
        // Only where the mark still is: one that lost it lost all.
        if self.kv.one(Cmd::on("SET", keys::FILLED).arg(BEHIND).arg("XX")).await.is_err() {
            self.behind.store(true, Ordering::Relaxed);
        }
    }

    pub async fn stream_changed(&self, facts: &Facts) {
        self.snapshots.discard(&facts.id);
        let change = Event::StreamChanged { stream: facts.id.clone(), owner: Some(facts.owner), deleted: false };
        self.tell("stream", vec![stream(facts), event(&change)]).await;
    }

    /// The stream's owner is disabled: to edges it does not exist.
    pub async fn stream_hidden(&self, facts: &Facts) {
        self.snapshots.discard(&facts.id);
        let change = Event::StreamChanged { stream: facts.id.clone(), owner: Some(facts.owner), deleted: false };
        self.tell("stream", vec![Cmd::del(&keys::stream(&facts.id)), event(&change)]).await;
    }

    /// A recording was deleted, published or made private, so edges must ask again who may play it.
    pub async fn recording_changed(&self, facts: &Facts) {
        self.snapshots.discard(&facts.id);
        let change = Event::StreamChanged { stream: facts.id.clone(), owner: Some(facts.owner), deleted: false };
        self.tell("stream", vec![event(&change)]).await;
    }

    /// A stream was deleted, and with it its keys and tokens.
    pub async fn stream_deleted(&self, facts: &Facts, key_hashes: &[String], tokens: &[Token]) {
        self.snapshots.discard(&facts.id);
        self.keys_revoked(&facts.id, key_hashes).await;
        for token in tokens {
            self.token_revoked(token).await;
        }
        let change = Event::StreamChanged { stream: facts.id.clone(), owner: Some(facts.owner), deleted: true };
        self.tell("stream", vec![Cmd::del(&keys::stream(&facts.id)), event(&change)]).await;
    }

    /// Stream keys ended at once.
    pub async fn keys_revoked(&self, stream: &StreamId, hashes: &[String]) {
        let ended = KeyCache { stream: stream.clone(), expires_at: Some(clock::unix()) };
        for hash in hashes {
            let change = Event::KeyRevoked { hash: hash.clone() };
            self.tell("stream_key", vec![stream_key(hash, &ended), event(&change)]).await;
        }
    }

    /// A stream key goes on for a while beside its successor.
    pub async fn key_retired(&self, stream: &StreamId, hash: &str, expires_at: u64) {
        let key = KeyCache { stream: stream.clone(), expires_at: Some(expires_at) };
        self.tell("stream_key", vec![stream_key(hash, &key)]).await;
    }

    pub async fn token_issued(&self, issued: &Token) {
        self.tell("token", vec![token(&issued.id, unix(issued.expires_at))]).await;
    }

    pub async fn token_revoked(&self, token: &Token) {
        let old = clock::unix().saturating_sub(REVOKED_KEPT_SECONDS);
        let mut commands = revocation(token);
        commands.push(Cmd::on("ZREMRANGEBYSCORE", keys::REVOKED).num(0).num(old));
        commands.push(event(&Event::TokenRevoked { jti: token.id, expires_at: revoked_until(token) }));
        self.tell("token", commands).await;
    }
}

/// Counts an event and publishes it as a [`proto::event::EventEnvelope`]. The arguments are its JSON, the channels for all and for control-apis,
/// the channel of one edge or nothing, and what to do: tell `all`, tell `some`, or `try` that edge and tell all if it does not listen.
const TELL: &str = "
local to_all = ARGV[5] == 'all'
if ARGV[4] ~= '' and redis.call('PUBLISH', ARGV[4], ARGV[1]) == 0 and ARGV[5] == 'try' then to_all = true end
local n = redis.call('INCR', KEYS[to_all and 1 or 2])
local total = n + (redis.call('GET', KEYS[to_all and 2 or 1]) or 0)
local head = string.format('{\"n\":%d,\"total\":%d,', to_all and n or 0, total)
redis.call('PUBLISH', ARGV[to_all and 2 or 3], head .. string.sub(ARGV[1], 2))
return n";

/// Who hears an event besides the control-apis.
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
    let script = Cmd::new("EVAL").arg(TELL).num(2).arg(keys::EVENTS_NUMBER).arg(keys::VIEWER_EVENTS_NUMBER);
    script.arg(json(event)).arg(keys::EVENTS).arg(keys::VIEWER_EVENTS).arg(channel).arg(mode)
}

fn json(value: &impl serde::Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("types of proto have text keys and finite numbers")
}

pub fn place(placement: &Placement) -> [Cmd; 2] {
    placed::place(placement, PLACEMENT_TTL)
}

/// The command that keeps a placement from running out.
pub fn keep(stream: &StreamId) -> Cmd {
    Cmd::expire(&keys::placement(stream), PLACEMENT_TTL)
}

/// The command that ends the event streams of an account whose rights or sign-ins changed, at every control-api.
pub fn account_changed(user: UserId) -> Cmd {
    Cmd::on("PUBLISH", keys::ACCOUNTS).arg(user.to_string())
}

/// How long what admission needs is cached.
const CACHED_FOR: Duration = Duration::from_secs(keys::STREAM_TTL_SECONDS);

/// The command that caches a stream for admission as a change has left it.
pub fn stream(facts: &Facts) -> Cmd {
    Cmd::set(&keys::stream(&facts.id), json(&facts.for_edges()), Some(CACHED_FOR))
}

/// The command that caches a stream as it was read a moment ago. What a change wrote since then stands.
pub fn stream_read(facts: &Facts) -> Cmd {
    Cmd::set_new(&keys::stream(&facts.id), json(&facts.for_edges()), CACHED_FOR)
}

/// The command that caches a stream key for admission as a change has left it: until it ends, at most for a minute.
///
/// One that has ended is kept for the minute too, so that nobody who read it before can write it behind that.
pub fn stream_key(hash: &str, key: &KeyCache) -> Cmd {
    Cmd::set(&keys::stream_key(hash), json(key), Some(key_cached_for(key)))
}

/// The command that caches a stream key as it was read a moment ago.
pub fn stream_key_read(hash: &str, key: &KeyCache) -> Cmd {
    Cmd::set_new(&keys::stream_key(hash), json(key), key_cached_for(key))
}

fn key_cached_for(key: &KeyCache) -> Duration {
    match key.expires_at.map(|end| Duration::from_secs(end.saturating_sub(clock::unix()))) {
        None | Some(Duration::ZERO) => CACHED_FOR,
        Some(left) => left.min(CACHED_FOR),
    }
}

/// The command by which a token becomes valid. One that is there already stays: it may be taken.
pub fn token(jti: &TokenId, expires_at: u64) -> Cmd {
    let left = expires_at.saturating_sub(clock::unix()).max(1);
    Cmd::set_new(&keys::token(jti), "1", Duration::from_secs(left))
}

/// Makes a token for a single use count as used, by nobody, unless somebody holds it.
const SPEND: &str = "
local was = redis.call('GET', KEYS[1])
if was and was ~= '1' then return 0 end
redis.call('SET', KEYS[1], '0', 'PX', ARGV[1])
return 1";

/// The command by which a token for a single use is good for nobody any more: whether it was used cannot be known.
pub fn spent(jti: &TokenId, expires_at: u64) -> Cmd {
    let left = expires_at.saturating_sub(clock::unix()).max(1);
    Cmd::eval(SPEND, &keys::token(jti)).num(Duration::from_secs(left).as_millis())
}

/// The commands by which a token stops being valid.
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

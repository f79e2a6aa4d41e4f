//! Propagates changes from PostgreSQL to Redis. If Redis is unavailable, the change still holds, the skipped write is counted, and Redis is
//! refilled once it recovers ([`Cache::catch_up`]).

use super::{pg::Pg, snapshots::Snapshots};
use crate::{domain::stream::Facts, metrics::Metrics};
use kit::{
    clock,
    kv::{Cmd, Kv, KvError, copies, placed},
};
use proto::{StreamId, TokenId, UserId, api::Token, event::Event, fleet::Placement, keys};
use serde::de::DeserializeOwned;
use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

pub use kit::kv::{
    events::{Audience, event, event_for},
    placed::unplace,
};
pub use proto::keys::{BEHIND, WHOLE};

/// Reconciliation renews placements every few seconds, so one whose deletion was lost expires by itself.
const PLACEMENT_TTL: Duration = Duration::from_secs(600);
/// How long the revocation of an expired token is kept, in seconds, to allow for clock skew.
const REVOKED_KEPT_SECONDS: u64 = 3600;

/// Writes to Redis, and tracks whether it has missed any writes.
#[derive(Debug)]
pub struct Cache {
    /// The source of the streams' copies. Without it, a changed stream has none until the next comparison.
    pg: Option<Pg>,
    kv: Kv,
    metrics: Metrics,
    /// Redis missed a change and must be refilled once it is back.
    behind: AtomicBool,
    /// Discarded here for this process's changes, and by events for those of others.
    pub snapshots: Snapshots,
}

impl Cache {
    pub fn new(kv: Kv, metrics: Metrics) -> Self {
        Self { pg: None, kv, metrics, behind: AtomicBool::new(false), snapshots: Snapshots::default() }
    }

    pub fn with_copies(self, pg: Pg) -> Self {
        Self { pg: Some(pg), ..self }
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
            self.mark_behind();
        }
    }

    /// A required write after a change of what a stream's copy holds. The old copy goes first, so that no failure leaves it in force.
    async fn write_with_copy(&self, what: &'static str, stream: &StreamId, commands: Vec<Cmd>) {
        if !self.write(what, [vec![copies::remove(stream)], commands].concat()).await {
            return self.mark_behind();
        }
        let Some(pg) = &self.pg else { return };
        if let Err(error) = Box::pin(super::copies::compare(pg, &self.kv, std::slice::from_ref(stream))).await {
            tracing::warn!(%stream, %error, "a stream has no copy in Redis until the next comparison");
        }
    }

    fn mark_behind(&self) {
        self.behind.store(true, Ordering::Relaxed);
    }

    /// Whether Redis has missed a change of this process, and has not been told yet.
    pub fn is_behind(&self) -> bool {
        self.behind.load(Ordering::Relaxed)
    }

    /// Requests a refill if a write was skipped and Redis has recovered. Any control-api that finds [`keys::FILLED`] missing or [`BEHIND`]
    /// refills it from PostgreSQL.
    pub async fn catch_up(&self) {
        if !self.behind.swap(false, Ordering::Relaxed) {
            return;
        }
        if self.kv.run(copies::mark_behind()).await.is_err() {
            self.mark_behind();
        }
    }

    pub async fn stream_changed(&self, facts: &Facts) {
        self.snapshots.discard(&facts.id);
        let change = Event::StreamChanged { stream: facts.id.clone(), owner: Some(facts.owner), deleted: false };
        self.write_with_copy("stream", &facts.id, vec![stream(facts), event(&change)]).await;
    }

    /// Deletes the cached stream, so that edges ask control-api. If its owner is disabled, they learn that it does not
    /// exist.
    pub async fn stream_hidden(&self, facts: &Facts) {
        self.snapshots.discard(&facts.id);
        let change = Event::StreamChanged { stream: facts.id.clone(), owner: Some(facts.owner), deleted: false };
        self.write_with_copy("stream", &facts.id, vec![Cmd::del(&keys::stream(&facts.id)), event(&change)]).await;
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
        self.write_with_copy("stream", &facts.id, vec![Cmd::del(&keys::stream(&facts.id)), event(&change)]).await;
    }

    /// Stream keys were revoked with immediate effect.
    pub async fn keys_revoked(&self, stream: &StreamId, hashes: &[String]) {
        let revoked = hashes.iter().map(|hash| event(&Event::KeyRevoked { hash: hash.clone() }));
        self.write_with_copy("stream_key", stream, revoked.collect()).await;
    }

    /// A stream has a new key, an end for an old one, or another SRT passphrase.
    pub async fn credentials_changed(&self, stream: &StreamId) {
        self.write_with_copy("stream_key", stream, Vec::new()).await;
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

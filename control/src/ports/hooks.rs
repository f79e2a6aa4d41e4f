//! The ports for hooks: the cluster's secrets, credentials and streams in Redis and PostgreSQL, and the journal in Redis.

use super::Ports;
use crate::{
    domain::stream::Facts,
    secrets::Secrets,
    store::{
        cache::{self, WHOLE},
        pg::{sources, stream_keys, tokens},
    },
};
use cluster::{
    claims::{
        ports::{RedisUnavailable, StoreResult},
        records::StreamWithClaim,
    },
    hooks::{
        Refusal,
        ports::{HookPorts, Playing, TokenState},
    },
};
use kit::kv::{
    Cmd, Reply,
    copies::{self, Copied},
};
use proto::{
    SessionId, StreamId, TokenId,
    fleet::KeyCache,
    internal::{Credential, StreamCopy},
    journal::{BATCH_MAX, ENTRIES_MAX, LEASE},
    keys,
    stream_key::StreamKey,
    ticket::{Scope, Ticket},
    token::MediaClaims,
};
use serde::de::DeserializeOwned;
use std::sync::Arc;

/// Binds a single-use token to a session, by replacing `1` with the session's id. Returns `ok`, `used` or `none`.
const TAKE: &str = "
local was = redis.call('GET', KEYS[1])
if not was then return 'none' end
if was == '1' then redis.call('SET', KEYS[1], ARGV[1], 'KEEPTTL') return 'ok' end
if was == ARGV[1] then return 'ok' end
return 'used'";

/// Releases a token that is bound to this session.
const RELEASE: &str = "
if redis.call('GET', KEYS[1]) == ARGV[1] then redis.call('SET', KEYS[1], '1', 'KEEPTTL') return 1 end
return 0";

/// Appends a hook to the journal, and drops the oldest above the limit. Returns how many were dropped.
const APPEND: &str = "
redis.call('RPUSH', KEYS[1], ARGV[1])
local over = redis.call('LLEN', KEYS[1]) - tonumber(ARGV[2])
if over > 0 then redis.call('LPOP', KEYS[1], over) return over end
return 0";

/// The value of the next reply. `None` if there is no reply, or if its value is missing or malformed.
fn next_json<T: DeserializeOwned>(replies: &mut impl Iterator<Item = Reply>) -> Option<T> {
    let reply = replies.next()?;
    reply.json().ok().flatten()
}

impl Ports {
    fn known_secrets(&self) -> Result<Arc<Secrets>, Refusal> {
        self.secrets.get().map_err(|_| Refusal::Unavailable)
    }

    /// False if Redis has lost data or missed changes. It could then report a valid token as missing, or a revoked one
    /// as valid.
    async fn is_filled(&self) -> bool {
        !self.cache.is_behind()
            && self.kv.one(Cmd::get(keys::FILLED)).await.is_ok_and(|reply| reply.text() == Some(WHOLE))
    }

    async fn token_state(&self, jti: &TokenId, by: Option<SessionId>) -> TokenState {
        let key = keys::token(jti);
        let asked = match by {
            Some(session) => self.kv.one(Cmd::eval(TAKE, &key).arg(session.to_string())).await,
            None => self.kv.one(Cmd::get(&key)).await,
        };
        let Ok(reply) = asked else { return TokenState::Unknown };
        match (reply.text(), by) {
            (Some(_), None) if self.is_filled().await => TokenState::Valid,
            (Some(_), None) => TokenState::Unknown,
            (Some("ok"), Some(_)) if self.is_filled().await => TokenState::Valid,
            (Some("ok"), Some(session)) => {
                self.return_token(jti, session).await;
                TokenState::Unknown
            }
            (Some("none") | None, _) if !self.is_filled().await => TokenState::Unknown,
            _ => TokenState::Spent,
        }
    }
}

impl HookPorts for Ports {
    fn open_ticket(&self, text: &str, scope: Scope<'_>) -> Result<Ticket, Refusal> {
        let ticket = Ticket::open(text, &self.known_secrets()?.keyring, scope)?;
        kit::telemetry::record_session(scope.stream, &ticket.session);
        Ok(ticket)
    }

    fn read_key(&self, text: &str) -> Result<StreamKey, Refusal> {
        StreamKey::parse(text, &self.known_secrets()?.stream_key_check()).map_err(|_| Refusal::Key)
    }

    fn verify_token(&self, text: &str, now_unix: u64) -> Result<MediaClaims, Refusal> {
        self.known_secrets()?.media.verify(text, now_unix).map_err(|_| Refusal::Token)
    }

    async fn copy(&self, stream: &StreamId) -> Option<StreamCopy> {
        let reply = self.kv.one(copies::read(stream)).await.ok()?;
        Copied::of(&reply).stream().filter(|_| !self.cache.is_behind())
    }

    async fn find_key(&self, hash: &str) -> StoreResult<Option<KeyCache>> {
        stream_keys::find(&self.pg, hash).await
    }

    async fn use_token(&self, jti: &TokenId, by: Option<SessionId>) -> TokenState {
        let state = self.token_state(jti, by).await;
        if state == TokenState::Unknown {
            self.metrics.media.tokens_by_database.inc();
        }
        state
    }

    async fn return_token(&self, jti: &TokenId, by: SessionId) {
        self.cache.write("token", vec![Cmd::eval(RELEASE, &keys::token(jti)).arg(by.to_string())]).await;
    }

    async fn is_token_valid(&self, stream: &StreamId, jti: &TokenId) -> StoreResult<bool> {
        tokens::holder(&self.pg, stream, *jti).await.map(|relation| relation.is_some())
    }

    async fn is_revoked(&self, credential: &Credential) -> StoreResult<bool> {
        match credential {
            Credential::StreamKey { hash } => {
                if stream_keys::find(&self.pg, hash).await?.is_some() {
                    return Ok(false);
                }
                let is_of_source = sources::has_credential(&self.pg, hash).await?;
                Ok(!is_of_source)
            }
            Credential::Token { jti } => tokens::is_revoked(&self.pg, *jti).await,
            Credential::Open => Ok(false),
        }
    }

    async fn playing(&self, stream: &StreamId, session: Option<SessionId>) -> Playing {
        let mut commands = vec![Cmd::get(&keys::placement(stream)), Cmd::get(&keys::stream(stream))];
        commands.extend(session.map(|id| Cmd::get(&keys::session(&id))));
        let mut replies = self.kv.run(commands).await.unwrap_or_default().into_iter();
        let placement = next_json(&mut replies);
        let known = next_json(&mut replies);
        let mut opened = next_json(&mut replies);
        // Without Redis, only the session table has the session.
        if opened.is_none()
            && let Some(id) = session
        {
            opened = self.sessions.find(id);
        }
        Playing { placement, stream: known, session: opened }
    }

    async fn cache_stream(&self, stream: &StreamId, present: &StreamWithClaim) {
        let facts = Facts::present(stream.clone(), present);
        self.cache.write("stream", vec![cache::stream_read(&facts)]).await;
    }

    async fn append_hook(&self, entry: &[u8]) -> Result<usize, RedisUnavailable> {
        let command = Cmd::eval(APPEND, keys::JOURNAL).arg(entry).num(ENTRIES_MAX);
        let dropped = self.kv.one(command).await.and_then(|reply| reply.int()).map_err(super::unavailable)?;
        Ok(usize::try_from(dropped).unwrap_or_default())
    }

    async fn oldest_hooks(&self) -> Result<Vec<Vec<u8>>, RedisUnavailable> {
        let range = Cmd::on("LRANGE", keys::JOURNAL).num(0).num(BATCH_MAX.saturating_sub(1));
        let list = self.kv.one(range).await.and_then(Reply::list).map_err(super::unavailable)?;
        Ok(list.iter().filter_map(|reply| reply.bytes().map(|bytes| bytes.to_vec())).collect())
    }

    async fn remove_hooks(&self, entries: Vec<Vec<u8>>) -> Result<(), RedisUnavailable> {
        // Remove by value: another control-api may have removed them after the lease expired.
        let mut commands: Vec<Cmd> =
            entries.into_iter().map(|entry| Cmd::on("LREM", keys::JOURNAL).num(1).arg(entry)).collect();
        commands.push(Cmd::expire(&keys::lease("journal"), LEASE));
        self.kv.run(commands).await.map(drop).map_err(super::unavailable)
    }
}

//! Implements the ports of the hooks. Credentials are always valid, all streams are public, and the journal is in
//! Redis.

use super::Ports;
use crate::world::KEYRING;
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
use proto::{
    SessionId, StreamId, TokenId,
    fleet::{KeyCache, StreamCache},
    internal::{Credential, StreamCopy},
    journal::BATCH_MAX,
    session::Role,
    stream::Visibility,
    stream_key::StreamKey,
    ticket::{Scope, Ticket},
    token::MediaClaims,
};

impl HookPorts for Ports {
    fn open_ticket(&self, text: &str, scope: Scope<'_>) -> Result<Ticket, Refusal> {
        Ok(Ticket::open(text, &KEYRING, scope)?)
    }

    fn read_key(&self, text: &str) -> Result<StreamKey, Refusal> {
        StreamKey::parse(text, KEYRING.current.encode().as_bytes()).map_err(|_| Refusal::Key)
    }

    /// A simulated token consists of its id and a stream, and permits publishing.
    fn verify_token(&self, text: &str, now_unix: u64) -> Result<MediaClaims, Refusal> {
        let (jti, stream) = text.split_once('.').ok_or(Refusal::Token)?;
        Ok(MediaClaims {
            iss: String::new(),
            aud: String::new(),
            jti: TokenId::parse(jti).map_err(|_| Refusal::Token)?,
            stream: StreamId::parse(stream).map_err(|_| Refusal::Token)?,
            action: Role::Publish,
            iat: now_unix,
            exp: now_unix + 1,
            single_use: false,
            ip: None,
            viewer_id: None,
            max_viewers: None,
        })
    }

    /// [`Self::find_key`] and [`Self::playing`] answer from Redis themselves.
    async fn copy(&self, _: &StreamId) -> Option<StreamCopy> {
        None
    }

    async fn find_key(&self, hash: &str) -> StoreResult<Option<KeyCache>> {
        let stream = self.sim.w().keys.get(hash).cloned();
        let found = stream.map(|stream| KeyCache { stream, expires_at: None });
        if self.redis(|_, _| ()).await.is_ok() {
            return Ok(found);
        }
        self.pg(|_, _| found).await
    }

    async fn use_token(&self, _: &TokenId, _: Option<SessionId>) -> TokenState {
        match self.redis(|redis, _| redis.filled).await {
            Ok(true) => TokenState::Valid,
            Ok(false) | Err(_) => TokenState::Unknown,
        }
    }

    async fn return_token(&self, _: &TokenId, _: SessionId) {}

    async fn is_token_valid(&self, _: &StreamId, _: &TokenId) -> StoreResult<bool> {
        self.pg(|_, _| true).await
    }

    async fn is_revoked(&self, _: &Credential) -> StoreResult<bool> {
        self.pg(|_, _| false).await
    }

    async fn playing(&self, stream: &StreamId, session: Option<SessionId>) -> Playing {
        let read = self.redis(|redis, _| redis.placements.get(stream).cloned()).await;
        Playing {
            stream: read.is_ok().then_some(proto::access::StreamAccess {
                stream: StreamCache { visibility: Visibility::Public, owner: crate::pg::OWNER },
                private_media_ms: None,
                audience_media_ms: None,
                allowed_sites: None,
                limits: proto::limits::ViewerLimits::default(),
                rehearsal: proto::access::Rehearsal::default(),
            }),
            placement: read.ok().flatten(),
            session: session.and_then(|id| self.sim.w().controls[self.c].table.get(id)),
        }
    }

    /// Redis knows them all.
    async fn cache_stream(&self, _: &StreamId, _: &StreamWithClaim) {}

    async fn append_hook(&self, entry: &[u8]) -> Result<usize, RedisUnavailable> {
        self.redis(|redis, _| redis.journal.push(entry.to_vec())).await.map(|()| 0)
    }

    async fn oldest_hooks(&self) -> Result<Vec<Vec<u8>>, RedisUnavailable> {
        self.redis(|redis, _| redis.journal.iter().take(BATCH_MAX).cloned().collect()).await
    }

    async fn remove_hooks(&self, entries: Vec<Vec<u8>>) -> Result<(), RedisUnavailable> {
        self.redis(|redis, _| redis.journal.retain(|entry| !entries.contains(entry))).await
    }
}

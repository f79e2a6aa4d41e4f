//! What [`super::Hooks`] reaches outside this crate, beside the ports of the claims.

use super::Refusal;
use crate::claims::{
    ports::{Ports, RedisUnavailable, StoreResult},
    records::Present,
};
use proto::{
    SessionId, StreamId, TokenId,
    access::StreamAccess,
    fleet::{KeyCache, Placement},
    internal::Credential,
    session::Known,
    stream_key::StreamKey,
    ticket::{Scope, Ticket},
    token::MediaClaims,
};
use std::future::Future;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TokenState {
    /// It is valid; one for a single use was taken by the session that asked.
    Valid,
    /// It was revoked, or another session used it.
    Spent,
    /// Redis is unavailable or lacks data.
    Unknown,
}

/// What Redis knows of a stream and of a session that a ticket names.
#[derive(Debug, Default)]
pub struct Playing {
    pub placement: Option<Placement>,
    /// Whose it is, and who may watch.
    pub stream: Option<StreamAccess>,
    pub session: Option<Known>,
}

/// Credentials, streams as Redis has them, and the journal.
pub trait HookPorts: Ports {
    /// Opens an edge's ticket. Here and below: [`Refusal::Unavailable`] until the cluster's secrets are known.
    fn open_ticket(&self, text: &str, scope: Scope<'_>) -> Result<Ticket, Refusal>;
    /// Reads a stream key and verifies its check letters.
    fn read_key(&self, text: &str) -> Result<StreamKey, Refusal>;
    fn verify_token(&self, text: &str, now_unix: u64) -> Result<MediaClaims, Refusal>;
    fn find_key(&self, hash: &str) -> impl Future<Output = StoreResult<Option<KeyCache>>> + Send;
    /// Asks Redis for a token; one for a single use is taken `by` a session.
    fn use_token(&self, jti: &TokenId, by: Option<SessionId>) -> impl Future<Output = TokenState> + Send;
    /// Gives back a single-use token that a session took.
    fn return_token(&self, jti: &TokenId, by: SessionId) -> impl Future<Output = ()> + Send;
    /// Whether the database knows a token of this stream that is neither revoked nor expired.
    fn is_token_valid(&self, stream: &StreamId, jti: &TokenId) -> impl Future<Output = StoreResult<bool>> + Send;
    /// Whether a credential was revoked since it let somebody in.
    fn is_revoked(&self, credential: &Credential) -> impl Future<Output = StoreResult<bool>> + Send;
    /// Reads a stream, and a session, in one round trip.
    fn playing(&self, stream: &StreamId, session: Option<SessionId>) -> impl Future<Output = Playing> + Send;
    /// Writes to Redis whose a stream is, and who may watch. Its placement is left to the reconciliation, which announces the stream too.
    fn cache_stream(&self, stream: &StreamId, present: &Present) -> impl Future<Output = ()> + Send;
    /// Appends a hook to the journal in Redis. How many of the oldest were dropped for it.
    fn append_hook(&self, entry: &[u8]) -> impl Future<Output = Result<usize, RedisUnavailable>> + Send;
    /// The oldest hooks in Redis, at most a batch.
    fn oldest_hooks(&self) -> impl Future<Output = Result<Vec<Vec<u8>>, RedisUnavailable>> + Send;
    /// Removes hooks that were written down, and renews the journal's lease.
    fn remove_hooks(&self, entries: Vec<Vec<u8>>) -> impl Future<Output = Result<(), RedisUnavailable>> + Send;
}

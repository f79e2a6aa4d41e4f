//! The external dependencies of [`super::Hooks`], in addition to those of the claims.

use super::Refusal;
use crate::claims::{
    ports::{Ports, RedisUnavailable, StoreResult},
    records::StreamWithClaim,
};
use proto::{
    SessionId, StreamId, TokenId,
    access::StreamAccess,
    fleet::{KeyCache, Placement},
    internal::{Credential, StreamCopy},
    session::Known,
    stream_key::StreamKey,
    ticket::{Scope, Ticket},
    token::MediaClaims,
};
use std::future::Future;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TokenState {
    /// It is valid. A single-use token is now consumed by the requesting session.
    Valid,
    /// It was revoked, or another session used it.
    Spent,
    /// Redis is unavailable or lacks data.
    Unknown,
}

/// The state in Redis of a ticket's stream and session.
#[derive(Debug, Default)]
pub struct Playing {
    pub placement: Option<Placement>,
    /// Its owner and access rules.
    pub stream: Option<StreamAccess>,
    pub session: Option<Known>,
}

/// Access to credentials, cached streams and the journal.
pub trait HookPorts: Ports {
    /// Opens an edge's ticket. Here and below: [`Refusal::Unavailable`] until the cluster's secrets are known.
    fn open_ticket(&self, text: &str, scope: Scope<'_>) -> Result<Ticket, Refusal>;
    /// Parses a stream key and verifies its checksum.
    fn read_key(&self, text: &str) -> Result<StreamKey, Refusal>;
    fn verify_token(&self, text: &str, now_unix: u64) -> Result<MediaClaims, Refusal>;
    /// The stream's copy in Redis, if that can be trusted.
    fn copy(&self, stream: &StreamId) -> impl Future<Output = Option<StreamCopy>> + Send;
    /// Looks up a valid key in the database.
    fn find_key(&self, hash: &str) -> impl Future<Output = StoreResult<Option<KeyCache>>> + Send;
    /// Looks up a token in Redis. A single-use token is consumed `by` a session.
    fn use_token(&self, jti: &TokenId, by: Option<SessionId>) -> impl Future<Output = TokenState> + Send;
    /// Restores a single-use token that a session consumed.
    fn return_token(&self, jti: &TokenId, by: SessionId) -> impl Future<Output = ()> + Send;
    /// Whether the database knows a token of this stream that is neither revoked nor expired.
    fn is_token_valid(&self, stream: &StreamId, jti: &TokenId) -> impl Future<Output = StoreResult<bool>> + Send;
    /// Whether a credential was revoked after it admitted a client.
    fn is_revoked(&self, credential: &Credential) -> impl Future<Output = StoreResult<bool>> + Send;
    /// Reads a stream, and a session, in one round trip.
    fn playing(&self, stream: &StreamId, session: Option<SessionId>) -> impl Future<Output = Playing> + Send;
    /// Caches a stream's owner and access rules in Redis. Its placement is left to reconciliation, which also announces
    /// the stream.
    fn cache_stream(&self, stream: &StreamId, present: &StreamWithClaim) -> impl Future<Output = ()> + Send;
    /// Appends a hook to the journal in Redis, and returns how many old ones were dropped.
    fn append_hook(&self, entry: &[u8]) -> impl Future<Output = Result<usize, RedisUnavailable>> + Send;
    /// The oldest hooks in Redis, at most a batch.
    fn oldest_hooks(&self) -> impl Future<Output = Result<Vec<Vec<u8>>, RedisUnavailable>> + Send;
    /// Removes replayed hooks, and renews the journal's lease.
    fn remove_hooks(&self, entries: Vec<Vec<u8>>) -> impl Future<Output = Result<(), RedisUnavailable>> + Send;
}

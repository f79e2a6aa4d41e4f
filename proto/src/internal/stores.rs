//! What services tell each other while a store is unavailable, or refuses them.

use super::VerifyKeyRequest;
use crate::{
    access::StreamAccess,
    api::HealthReport,
    fleet::KeyCache,
    ids::{StreamId, TokenId},
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use uuid::Uuid;

/// Everything that admission needs to know of a stream while PostgreSQL or control-api is unavailable, in [`crate::keys::COPIES`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamCopy {
    pub access: StreamAccess,
    /// Its valid keys by their SHA-256 in hexadecimal, each with its [`KeyCache::expires_at`].
    pub keys: BTreeMap<String, Option<u64>>,
    /// The [id](crate::internal::PassphraseAnswer::id) of its SRT passphrase, if it has one.
    pub srt_passphrase: Option<Uuid>,
}

impl StreamCopy {
    /// Looks up a key of `stream`, whose copy this is. The key may have expired.
    pub fn key(&self, stream: &StreamId, hash: &str) -> Option<KeyCache> {
        self.keys.get(hash).map(|expires_at| KeyCache { stream: stream.clone(), expires_at: *expires_at })
    }
}

/// `POST /internal/v1/keys:verify`: a credential that Redis cannot judge.
#[derive(Debug, Deserialize)]
#[serde(untagged)]
pub enum VerifyRequest {
    Key(VerifyKeyRequest),
    Token(VerifyTokenRequest),
}

/// `POST /internal/v1/health`: the health of an edge's publishers, or of a service's stores.
#[derive(Debug, Deserialize)]
#[serde(untagged)]
pub enum HealthRequest {
    Publishers(Vec<HealthReport>),
    Stores(RefusalsReport),
}

/// The response is 204 for a valid token, 404 for any other, or 503 if no store can tell.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VerifyTokenRequest {
    pub stream: StreamId,
    pub jti: TokenId,
}

/// The response to `GET /internal/v1/streams/{stream}/srt-passphrase`.
#[derive(Clone, Serialize, Deserialize)]
pub struct PassphraseAnswer {
    /// Changes with the passphrase, so that an edge can tell whether the one that it remembers is current.
    pub id: Uuid,
    pub passphrase: String,
}

crate::debug_fields!(PassphraseAnswer { id });

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Store {
    Postgres,
    Redis,
}

impl Store {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Postgres => "PostgreSQL",
            Self::Redis => "Redis",
        }
    }
}

/// An operation that a store has refused. It contains no stored value and no parameter.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct StoreRefusal {
    pub store: Store,
    /// A command with its keys or channels, or the start of a statement.
    pub operation: String,
    /// The store's error.
    pub cause: String,
}

/// A service sends it to every control-api while a store refuses it, because that store cannot carry the report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefusalsReport {
    /// Described for people, such as `the edge at http://10.0.0.7:8082`.
    pub service: String,
    /// The latest of each store.
    pub refusals: Vec<StoreRefusal>,
}

//! Hooks that were accepted while they could not be persisted. They are kept in order and replayed later.

use crate::ids::NodeId;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// Maximum number of entries per process. Older ones are dropped and counted.
pub const ENTRIES_MAX: usize = 50_000;
/// Maximum number of entries per `POST /internal/v1/journal`.
pub const BATCH_MAX: usize = 256;

/// Duration of the renewable lease that lets one control-api replay the journal in Redis.
///
/// An abandoned lease blocks the others for this long, and two publishers of one stream must be resolved within 5 s.
pub const LEASE: Duration = Duration::from_secs(3);

/// An accepted hook that is not in PostgreSQL yet.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JournalEntry {
    pub node: NodeId,
    /// Its body as SRS sent it, JSON.
    pub body: String,
    /// When it was accepted, in Unix milliseconds. Ticket expiry is checked against this time.
    pub at_ms: u64,
}

/// `POST /internal/v1/journal`: entries in the order of acceptance. 204 means that they are persisted or obsolete.
/// After any other response, the edge must retry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JournalRequest {
    /// At most [`BATCH_MAX`].
    pub entries: Vec<JournalEntry>,
}

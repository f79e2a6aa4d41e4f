//! `POST /internal/v1/usage`: what an edge has counted since its previous report.

use crate::{api::UsageKind, ids::StreamId};
use serde::{Deserialize, Serialize};

/// An edge repeats a report unchanged until it is accepted, and only then makes the next.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsageReport {
    /// Increases with each report of an edge, so that a repeated one is counted once.
    pub sequence: u64,
    pub region: Option<String>,
    pub entries: Vec<UsageEntry>,
}

impl UsageReport {
    pub const ENTRIES_MAX: usize = 2_000;
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UsageEntry {
    /// Days since the Unix epoch.
    pub day: u64,
    pub stream: StreamId,
    pub kind: UsageKind,
    pub millis: u64,
    pub bytes: u64,
}

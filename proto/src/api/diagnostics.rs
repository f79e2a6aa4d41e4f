//! What `keystone doctor` reads from a running cluster.

use super::Quotas;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// `GET /v1/diagnostics`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Diagnostics {
    pub registration_open: bool,
    /// The defaults.
    pub quotas: Quotas,
    /// Public URLs and CORS origins, by the name of their setting.
    pub settings: BTreeMap<String, String>,
    pub seals: SealCounts,
    pub webhooks: WebhookCounts,
    pub restreams: RestreamCounts,
    /// Sources that have failed, or that no edge takes.
    #[serde(default)]
    pub sources_failing: u64,
}

/// Stored values that are not sealed under `JWT_SECRET`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct SealCounts {
    /// They still need `JWT_SECRET_PREVIOUS`.
    pub stale: u64,
    /// Neither secret opens them.
    pub unreadable: u64,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct WebhookCounts {
    pub total: u64,
    pub disabled: u64,
    /// Enabled webhooks with a pending event whose last attempt failed.
    pub failing: u64,
    /// Events waiting for enabled webhooks.
    pub pending: u64,
    pub oldest_pending_seconds: u64,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct RestreamCounts {
    /// Enabled restreams.
    pub total: u64,
    pub failing: u64,
}

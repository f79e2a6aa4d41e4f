//! Rotation: a new secret is distributed first, and signs after [`ACTIVE_IN_SECONDS`]. The old one still verifies during an overlap.

use super::{Sealer, SecretsError, lock_verified, make};
use crate::store::pg::{
    Pg, StoreError, audit,
    secrets::{self as store, Kind},
};
use serde_json::json;

/// The time for every control-api, which reloads every 10 s, and every edge to receive a new secret before it is used.
pub const ACTIVE_IN_SECONDS: i64 = 30;
/// How long the old cluster secret stays valid: longer than most sessions last, because session URLs are sealed with it.
pub const CLUSTER_OVERLAP_SECONDS: i64 = 24 * 3600;
/// How long the old token key still verifies: until the last token that it signed can expire.
#[expect(clippy::cast_possible_wrap, reason = "a constant of 30 days")]
pub const TOKEN_KEY_OVERLAP_SECONDS: i64 = proto::token::TTL_MAX_SECONDS as i64 + ACTIVE_IN_SECONDS;

#[derive(Debug, thiserror::Error)]
pub enum RotateError {
    /// The previous cluster secret is still valid, and there can be only one previous secret.
    #[error(
        "the last rotation of the cluster secret is in its overlap until {until}; --force ends the sessions that depend on it"
    )]
    Overlap { until: time::OffsetDateTime },
    /// The secret from a recent rotation is not active yet.
    #[error("a rotation is under way; try again in {ACTIVE_IN_SECONDS} s")]
    Pending,
    #[error(transparent)]
    Secrets(#[from] SecretsError),
}

impl From<StoreError> for RotateError {
    fn from(error: StoreError) -> Self {
        Self::Secrets(error.into())
    }
}

pub async fn rotate(pg: &Pg, sealer: &Sealer, kind: Kind, force: bool) -> Result<(), RotateError> {
    let transaction = pg.begin().await?;
    let rows = lock_verified(&transaction, sealer).await?;
    let of_kind = || rows.iter().filter(|row| row.kind == kind.as_str());
    if of_kind().any(|row| !row.active) {
        return Err(RotateError::Pending);
    }
    let overlap = match kind {
        Kind::TokenKey => TOKEN_KEY_OVERLAP_SECONDS,
        Kind::Cluster | Kind::StreamKey => CLUSTER_OVERLAP_SECONDS,
    };
    if kind != Kind::TokenKey {
        match of_kind().find_map(|row| row.honoured_until) {
            Some(until) if !force => return Err(RotateError::Overlap { until }),
            _ => store::drop_retired(&transaction, kind).await?,
        }
    }
    store::retire(&transaction, kind, ACTIVE_IN_SECONDS + overlap).await?;
    make(&transaction, sealer, kind, ACTIVE_IN_SECONDS).await?;
    audit::commit(transaction, None, "secret.rotate", ("secret", kind.as_str()), json!({})).await?;
    Ok(())
}

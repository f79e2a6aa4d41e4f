//! Adds storage to the usage ledger, and applies the quotas that depend on the ledger.

use super::Jobs;
use crate::{ports::Ports, store::pg::usage};
use cluster::{Failure, claims::ports::Leases as _};
use std::time::Duration;

const LIMITS_LEASE: Duration = Duration::from_millis(4_500);
const STORAGE_LEASE: Duration = Duration::from_secs(55);

pub(super) async fn update_limits(jobs: &Jobs) -> Result<(), Failure> {
    if jobs.ports.lease("account-limits", LIMITS_LEASE).await {
        jobs.quotas.update_limits(None).await?;
    }
    Ok(())
}

pub(super) async fn note_storage(ports: &Ports) -> Result<(), Failure> {
    if ports.lease("stored-bytes", STORAGE_LEASE).await {
        usage::note_storage(&ports.pg).await?;
    }
    Ok(())
}

//! Stores views in PostgreSQL.

use super::Jobs;
use crate::store::{pg::views, queue};
use cluster::{Failure, claims::ports::Leases as _};
use proto::keys;
use std::time::Duration;

/// One control-api at a time runs each job. A lease is shorter than its job's interval.
const QUEUED_LEASE: Duration = Duration::from_millis(4_500);
const OPEN_LEASE: Duration = Duration::from_millis(14_500);

/// Moves started and ended views from their Redis queue to PostgreSQL.
pub(super) async fn store_queued(jobs: &Jobs) -> Result<(), Failure> {
    let Jobs { ports, config, .. } = jobs;
    if !ports.lease("views", QUEUED_LEASE).await {
        return Ok(());
    }
    let store = |rows: Vec<views::Viewing>| async move {
        if config.view_days == 0 { Ok(()) } else { views::store(&ports.pg, rows).await }
    };
    queue::drain(&ports.kv, keys::VIEWS_QUEUE, store).await
}

pub(super) async fn save_open(jobs: &Jobs) -> Result<(), Failure> {
    if jobs.ports.lease("open views", OPEN_LEASE).await {
        jobs.save_open_views().await?;
    }
    Ok(())
}

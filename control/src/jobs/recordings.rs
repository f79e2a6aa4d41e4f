//! Stops, resumes and expires recordings.

use super::Jobs;
use crate::store::pg::{
    StoreResult,
    recordings::{self, retention, series},
};
use cluster::claims::ports::Leases as _;
use std::time::Duration;

const RETENTION_LEASE: Duration = Duration::from_millis(4_500);

pub async fn maintain(Jobs { ports, quotas, .. }: &Jobs) -> StoreResult<()> {
    recordings::stop_ended(&ports.pg).await?;
    series::end_pauses(&ports.pg).await?;
    for streams in series::resumable(&ports.pg).await?.chunk_by(|a, b| a.0 == b.0) {
        if !quotas.has_storage(streams[0].0).await? {
            continue;
        }
        for (_, stream) in streams {
            if series::resume(&ports.pg, stream).await? {
                tracing::info!(%stream, "recording resumed");
            }
        }
    }
    Ok(())
}

pub(super) async fn expire(Jobs { ports, config, .. }: &Jobs) -> StoreResult<()> {
    if ports.lease("recording-retention", RETENTION_LEASE).await {
        retention::expire(&ports.pg, config.recording_days).await?;
    }
    Ok(())
}

pub async fn forecast(Jobs { ports, config, .. }: &Jobs) -> StoreResult<()> {
    let gauge = &ports.metrics.media.disk_days_left;
    match retention::disk(&ports.pg, config.recording_days).await?.and_then(|disk| disk.days_until_full) {
        Some(days) => gauge.with_label_values(&["folder"]).set(days as f64),
        None => gauge.reset(),
    }
    Ok(())
}

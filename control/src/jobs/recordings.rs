//! Stops, resumes and expires recordings, and updates the metrics on expiry and on the disk's remaining days.

use super::Jobs;
use crate::store::pg::{
    StoreResult,
    recordings::{self, expiry, retention, series},
    streams,
};
use cluster::claims::ports::Leases as _;
use proto::api::{ExpiryPauseReason, Quotas};
use std::time::Duration;

const RETENTION_LEASE: Duration = Duration::from_millis(4_500);

pub async fn maintain(Jobs { ports, quotas, .. }: &Jobs) -> StoreResult<()> {
    if series::is_idle(&ports.pg).await? {
        return Ok(());
    }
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

pub(super) async fn expire(jobs: &Jobs) -> StoreResult<()> {
    if jobs.ports.lease("recording-retention", RETENTION_LEASE).await {
        apply_retention(jobs).await?;
    }
    Ok(())
}

/// Hides the recordings that are beyond their limits, and erases those whose grace period is over or whose space is needed.
pub async fn apply_retention(jobs: &Jobs) -> StoreResult<()> {
    let Jobs { ports, config, .. } = jobs;
    let (check, clocks) = expiry::last_check(&ports.pg).await?;
    let pause = check.pause(clocks, config.recording_grace());
    if check.needs_saving(pause, clocks) {
        expiry::save_check(&ports.pg, pause, Some(&check)).await?;
    }
    match pause.map(|pause| pause.reason) {
        // An expired recording of the backup may have been restored and kept since.
        Some(ExpiryPauseReason::Restored) => return Ok(()),
        Some(ExpiryPauseReason::TimeJump | ExpiryPauseReason::Clock) => {}
        None => {
            let changed = expiry::expire(&ports.pg, config.recording_days, clocks.cluster).await?;
            if !changed.is_empty() {
                for stream in streams::facts_of(&ports.pg, &changed).await? {
                    ports.cache.recording_changed(&stream).await;
                }
            }
        }
    }
    let expired = expiry::by_owner(&ports.pg).await?;
    if expired.is_empty() {
        return Ok(());
    }
    make_room(jobs, &expired).await?;
    if pause.is_none() {
        expiry::erase(&ports.pg, clocks.cluster - config.recording_grace()).await?;
    }
    Ok(())
}

async fn make_room(Jobs { ports, quotas, .. }: &Jobs, expired: &[expiry::Expired]) -> StoreResult<()> {
    expiry::enforce_sizes(&ports.pg).await?;
    for account in expired.iter().filter(|account| account.has_overrides || quotas.defaults != Quotas::default()) {
        if let Some(room) = quotas.storage_room(account.owner).await?.filter(|room| *room < account.bytes) {
            expiry::make_room(&ports.pg, Some(account.owner), account.bytes - room).await?;
        }
    }
    let Some(room) = retention::room_bytes(&ports.pg).await? else { return Ok(()) };
    match expiry::disk_shortage(&ports.pg, room).await? {
        0 => Ok(()),
        shortage => expiry::make_room(&ports.pg, None, shortage).await,
    }
}

pub async fn forecast(Jobs { ports, config, .. }: &Jobs) -> StoreResult<()> {
    ports.metrics.media.expiry_paused.set(retention::expiry_pause(&ports.pg, config).await?.is_some().into());
    let gauge = &ports.metrics.media.disk_days_left;
    match retention::disk(&ports.pg, config.recording_days).await?.and_then(|disk| disk.days_until_full) {
        Some(days) => gauge.with_label_values(&["folder"]).set(days as f64),
        None => gauge.reset(),
    }
    Ok(())
}

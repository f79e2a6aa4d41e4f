//! The hourly cleanup.

use crate::{
    config::Config,
    ports::Ports,
    store::pg::{StoreResult, downloads, kicks, mail, recordings, refresh, resets, retention, usage, users},
};

/// Runs every step, also after one has failed, and returns the first error.
pub async fn run_once(ports: &Ports, config: &Config) -> StoreResult<()> {
    let pg = &ports.pg;
    let mut results = Vec::new();
    if let Some(oidc) = &config.oidc {
        results.push(users::adopt_issuer(pg, oidc.issuer.trim_end_matches('/')).await);
    }
    results.extend([expire_kicks(ports).await, refresh::forget_old(pg).await, resets::forget_old(pg).await]);
    results.push(mail::forget_old(pg).await);
    results.push(usage::forget_old_edges(pg).await);
    for (table, days) in [
        (retention::VIEWS, Some(config.view_days)),
        (retention::ATTENDANCE, Some(config.view_days)),
        (retention::SAMPLES, Some(config.sample_days)),
        (retention::EVENTS, Some(config.event_days)),
        (retention::TOKENS, Some(config.token_days)),
        (retention::STREAM_KEYS, Some(config.token_days)),
        (retention::CLIPS, Some(0)),
        (retention::DOWNLOADS, Some(downloads::RETENTION_DAYS)),
        (retention::BROADCASTS, config.broadcast_days),
        (retention::AUDIT, config.audit_days),
    ] {
        if let Some(days) = days {
            results.push(retention::expire(pg, table, days).await);
        }
    }
    results.extend([
        retention::delete_empty_totals(pg).await,
        retention::trim_reconnects(pg).await,
        retention::erase_events(pg, None).await,
    ]);
    results.push(recordings::series::delete_old_pauses(pg).await);
    if let Some(days) = config.deleted_stream_days {
        results.push(retention::expire_streams(pg, days).await);
    }
    results.into_iter().collect()
}

async fn expire_kicks(ports: &Ports) -> StoreResult<()> {
    for kick in kicks::give_up(&ports.pg).await? {
        tracing::warn!(node = %kick.node, client = %kick.client, "dropped a pending kick: node unreachable for too long");
        ports.metrics.media.kicks.with_label_values(&["given_up"]).inc();
    }
    Ok(())
}

//! Embedded migrations. Those of a patch release only add, so that it can run beside the previous one.
//!
//! Each minor version has one with its name, such as `version_0_6`, which keeps other versions from running on the database
//! ([`pg::VERSION_SQL`]).

use kit::pg;
use refinery::{Migration, Runner};
use secrecy::SecretString;
use std::error::Error as _;
use tokio_postgres::{Client, error::SqlState};

/// The version, name and SQL of every migration. Never edit a released one.
const MIGRATIONS: &[(&str, &str)] = &[
    ("V1__accounts_streams", include_str!("../../migrations/0001_accounts_streams.sql")),
    ("V2__claims_broadcasts", include_str!("../../migrations/0002_claims_broadcasts.sql")),
    ("V3__nodes", include_str!("../../migrations/0003_nodes.sql")),
    ("V5__claims_load", include_str!("../../migrations/0005_claims_load.sql")),
    ("V6__node_srt_encrypted", include_str!("../../migrations/0006_node_srt_encrypted.sql")),
    ("V7__account_changes", include_str!("../../migrations/0007_account_changes.sql")),
    ("V8__own_accounts", include_str!("../../migrations/0008_own_accounts.sql")),
    ("V9__stream_keys", include_str!("../../migrations/0009_stream_keys.sql")),
    ("V10__share_links", include_str!("../../migrations/0010_share_links.sql")),
    ("V11__streamers", include_str!("../../migrations/0011_streamers.sql")),
    ("V12__broadcasts_at", include_str!("../../migrations/0012_broadcasts_at.sql")),
    ("V13__reserved_handles", include_str!("../../migrations/0013_reserved_handles.sql")),
    ("V14__webhooks", include_str!("../../migrations/0014_webhooks.sql")),
    ("V15__pictures", include_str!("../../migrations/0015_pictures.sql")),
    ("V16__api_keys", include_str!("../../migrations/0016_api_keys.sql")),
    ("V17__recordings", include_str!("../../migrations/0017_recordings.sql")),
    ("V18__company_login", include_str!("../../migrations/0018_company_login.sql")),
    ("V19__outputs", include_str!("../../migrations/0019_outputs.sql")),
    ("V20__totp", include_str!("../../migrations/0020_totp.sql")),
    ("V21__views", include_str!("../../migrations/0021_views.sql")),
    ("V22__session_events", include_str!("../../migrations/0022_session_events.sql")),
    ("V23__session_started", include_str!("../../migrations/0023_session_started.sql")),
    ("V24__broadcast_reasons", include_str!("../../migrations/0024_broadcast_reasons.sql")),
    ("V25__stream_health", include_str!("../../migrations/0025_stream_health.sql")),
    ("V27__recordings_durable", include_str!("../../migrations/0027_recordings_durable.sql")),
    ("V28__sso_issuer", include_str!("../../migrations/0028_sso_issuer.sql")),
    ("V29__quotas", include_str!("../../migrations/0029_quotas.sql")),
    ("V30__webhook_pause", include_str!("../../migrations/0030_webhook_pause.sql")),
    ("V31__retention_statistics", include_str!("../../migrations/0031_retention_statistics.sql")),
    ("V32__reconnects", include_str!("../../migrations/0032_reconnects.sql")),
    ("V33__srt", include_str!("../../migrations/0033_srt.sql")),
    ("V34__transcoding", include_str!("../../migrations/0034_transcoding.sql")),
    ("V35__access", include_str!("../../migrations/0035_access.sql")),
    ("V36__recording_checks", include_str!("../../migrations/0036_recording_checks.sql")),
    ("V37__account_webhooks", include_str!("../../migrations/0037_account_webhooks.sql")),
    ("V38__application_data", include_str!("../../migrations/0038_application_data.sql")),
    ("V39__allowed_sites", include_str!("../../migrations/0039_allowed_sites.sql")),
    ("V40__latency", include_str!("../../migrations/0040_latency.sql")),
    ("V41__node_regions", include_str!("../../migrations/0041_node_regions.sql")),
    ("V42__sources", include_str!("../../migrations/0042_sources.sql")),
    ("V43__downloads", include_str!("../../migrations/0043_downloads.sql")),
    ("V44__event_erasure", include_str!("../../migrations/0044_event_erasure.sql")),
    ("V45__programmes", include_str!("../../migrations/0045_programmes.sql")),
    ("V48__revoked_tokens", include_str!("../../migrations/0048_revoked_tokens.sql")),
    ("V49__real_time", include_str!("../../migrations/0049_real_time.sql")),
    ("V50__video", include_str!("../../migrations/0050_video.sql")),
    ("V51__managers_audience", include_str!("../../migrations/0051_managers_audience.sql")),
    ("V52__rehearsal_replay", include_str!("../../migrations/0052_rehearsal_replay.sql")),
    ("V53__attendance", include_str!("../../migrations/0053_attendance.sql")),
    ("V54__forgotten_passwords", include_str!("../../migrations/0054_forgotten_passwords.sql")),
    ("V55__timeline", include_str!("../../migrations/0055_timeline.sql")),
    ("V60__twins", include_str!("../../migrations/0060_twins.sql")),
    ("V61__drills", include_str!("../../migrations/0061_drills.sql")),
    ("V62__captions", include_str!("../../migrations/0062_captions.sql")),
    ("V63__access", include_str!("../../migrations/0063_access.sql")),
    ("V64__company", include_str!("../../migrations/0064_company.sql")),
    ("V65__events_problems", include_str!("../../migrations/0065_events_problems.sql")),
    ("V66__usage_limits", include_str!("../../migrations/0066_usage_limits.sql")),
    ("V67__self_registered", include_str!("../../migrations/0067_self_registered.sql")),
    ("V68__open_views", include_str!("../../migrations/0068_open_views.sql")),
    ("V69__deleted_recordings", include_str!("../../migrations/0069_deleted_recordings.sql")),
    ("V70__drop_srt_encrypted", include_str!("../../migrations/0070_drop_srt_encrypted.sql")),
    ("V71__version_0_6", include_str!("../../migrations/0071_version_0_6.sql")),
];

/// The advisory lock for migrations. The number is arbitrary, but must be unique in this database.
const LOCK: i64 = 0x6b73_6d69;
/// A run fails at this many deadlocks.
const DEADLOCKS_MAX: usize = 20;

/// Applies pending migrations, and returns their number. Concurrent runs are serialised, so several processes may start
/// at once.
pub async fn migrate(direct_url: &SecretString) -> anyhow::Result<usize> {
    let mut client = pg::direct(direct_url).await.map_err(anyhow::Error::msg)?;
    // A session lock, which is released however the session ends. A direct connection has exactly one session.
    client.batch_execute(&format!("SELECT pg_advisory_lock({LOCK})")).await?;
    let migrations = MIGRATIONS.iter().map(|(name, sql)| Migration::unapplied(name, sql));
    let migrations = migrations.collect::<Result<Vec<_>, _>>()?;
    let versions: Vec<i64> = migrations.iter().map(|migration| i64::from(migration.version())).collect();
    let current = schema_version(&client).await?;
    // After the rollback of a patch release, the schema is ahead of this program. In an older schema, a missing migration is still an error.
    let is_ahead = versions.iter().all(|version| *version < current);
    let runner = Runner::new(&migrations).set_abort_missing(!is_ahead);
    apply(&runner, &mut client).await?;
    client.batch_execute(&format!("SELECT pg_advisory_unlock({LOCK})")).await?;
    Ok(versions.iter().filter(|version| **version > current).count())
}

/// A migration that locks several tables can deadlock with a running control-api. PostgreSQL then rolls it back whole, so it can be repeated.
async fn apply(runner: &Runner, client: &mut Client) -> anyhow::Result<()> {
    for _ in 0..DEADLOCKS_MAX {
        match runner.run_async(client).await {
            Ok(_) => return Ok(()),
            Err(error) if is_deadlock(&error) => tracing::warn!(%error, "a migration was rolled back by a deadlock"),
            Err(error) => return Err(error.into()),
        }
    }
    anyhow::bail!("{DEADLOCKS_MAX} deadlocks with other sessions: stop the control-apis, and run it again")
}

fn is_deadlock(error: &refinery::Error) -> bool {
    let cause = error.source().and_then(|cause| cause.downcast_ref::<tokio_postgres::Error>());
    cause.is_some_and(|cause| cause.code() == Some(&SqlState::T_R_DEADLOCK_DETECTED))
}

/// The newest applied migration; 0 in an empty database.
async fn schema_version(client: &Client) -> Result<i64, tokio_postgres::Error> {
    match client.query_typed_one("SELECT coalesce(max(version), 0)::int8 FROM refinery_schema_history", &[]).await {
        Err(error) if error.code() == Some(&SqlState::UNDEFINED_TABLE) => Ok(0),
        row => row?.try_get(0),
    }
}

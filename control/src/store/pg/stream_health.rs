//! The newest health report of each live stream.

use super::{Column, Db, StoreResult, column};
use proto::{
    StreamId,
    api::{BroadcastEnd, HealthReport, HealthStatus, LiveMedia, Reconnecting, Standby, StreamHealth},
};
use serde_json::{Value, json};

macro_rules! json_columns {
    ($($type:ty),+) => {$(
        impl Column for $type {
            type Raw<'a> = Value;
            fn read(json: Value) -> Option<Self> {
                serde_json::from_value(json).ok()
            }
        }
    )+};
}
json_columns!(StreamHealth, HealthStatus, LiveMedia, BroadcastEnd, Reconnecting, Standby);

/// Stores the reports of sessions that hold a live claim, and ignores the others.
pub async fn save(db: &impl Db, reports: &[HealthReport]) -> StoreResult<()> {
    let sql = "INSERT INTO stream_health AS old (stream_id, session_id, health, media, transcoding_since)
               SELECT DISTINCT ON (c.stream_id) c.stream_id, r.session, r.health, r.media,
                      CASE WHEN r.health #> '{transcoding,active}' = 'true' THEN now() END
               FROM jsonb_to_recordset($1) AS r (session uuid, health jsonb, media jsonb)
               JOIN claims c ON c.session_id = r.session AND c.state = 'live' ORDER BY c.stream_id
               ON CONFLICT (stream_id) DO UPDATE SET session_id = excluded.session_id, health = excluded.health, media = excluded.media,
                   transcoding_since = CASE WHEN old.session_id = excluded.session_id AND excluded.transcoding_since IS NOT NULL
                       THEN least(old.transcoding_since, excluded.transcoding_since) ELSE excluded.transcoding_since END";
    db.run(sql, &[&json!(reports)]).await.map(drop)
}

/// The health of the stream's current broadcast.
pub async fn get(db: &impl Db, stream: &StreamId) -> StoreResult<StreamHealth> {
    let sql = "SELECT h.health,
                   CASE WHEN c.backup_session = c.session_id THEN 'backup' WHEN c.state = 'live' THEN 'primary' END AS active_encoder,
                   (SELECT jsonb_build_object('encoder', CASE WHEN backup THEN 'backup' ELSE 'primary' END,
                               'state', CASE WHEN y.silent_since IS NULL THEN 'ready' ELSE 'silent' END,
                               'protocol', y.protocol, 'twin', (y.twin_session = y.session_id) IS TRUE, 'session', id_text(y.session_id), 'since', time_text(y.since))
                    FROM standbys y WHERE y.stream_id = $1 AND lease_until > now()) AS standby
               FROM (SELECT 1) AS always LEFT JOIN claims c ON c.stream_id = $1 AND c.state = 'live'
               LEFT JOIN stream_health h USING (stream_id, session_id)";
    db.run(sql, &[stream]).await?.one(|row| {
        let active_encoder: Option<_> = column(row, "active_encoder")?;
        let status = if active_encoder.is_some() { HealthStatus::Pending } else { HealthStatus::Offline };
        let reported: Option<StreamHealth> = column(row, "health")?;
        let health = reported.unwrap_or_else(|| StreamHealth { status, ..StreamHealth::default() });
        Ok(StreamHealth { active_encoder, standby: column(row, "standby")?, ..health })
    })
}

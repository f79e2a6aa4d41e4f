//! Finished viewer sessions and their playback quality.

pub mod open;
mod returning;

use super::{Pg, StoreResult};
use proto::{SessionId, StreamId, TokenId, api::View, session::Protocol};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use time::OffsetDateTime;

/// A view is poor if it has a late first frame, a long round-trip time, high loss or long stalls. The index `views_poor` repeats this.
const POOR: &str = "(first_picture_ms > 3000 OR round_trip_ms > 400 OR loss_percent > 5 OR stalled_ms > 3000)";

/// A filter for a stream's views.
#[derive(Debug, Clone, Copy, Default)]
pub struct Wanted {
    /// Those that ended at this time or later.
    pub from: Option<OffsetDateTime>,
    /// Those that started before this time.
    pub to: Option<OffsetDateTime>,
    /// Only poor ones.
    pub poor: bool,
}

/// An entry of the Redis queue, awaiting insertion into PostgreSQL.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Viewing {
    Started {
        id: SessionId,
        stream: StreamId,
        protocol: Protocol,
        #[serde(with = "time::serde::rfc3339")]
        at: OffsetDateTime,
        token: Option<TokenId>,
        /// The viewer id of another issuer's token, which is not stored in PostgreSQL.
        viewer_id: Option<String>,
    },
    Ended(Ended),
}

/// A view, and the token that has its viewer id.
#[derive(Debug, Serialize, Deserialize)]
pub struct Ended {
    #[serde(flatten)]
    pub view: View,
    pub token: Option<TokenId>,
}

pub async fn store(pg: &Pg, rows: Vec<Viewing>) -> StoreResult<()> {
    let mut started = Vec::new();
    let mut ended = Vec::new();
    for row in rows {
        match row {
            Viewing::Started { .. } => started.push(row),
            Viewing::Ended(view) => ended.push(view),
        }
    }
    // Starts go first, in case a session both starts and ends within this batch.
    started_events(pg, &started).await?;
    insert(pg, &ended).await
}

/// Writes an event for each new viewer, if a webhook subscribes to them. A trigger writes the end events.
async fn started_events(pg: &Pg, started: &[Viewing]) -> StoreResult<()> {
    let rows = serde_json::to_value(started).unwrap_or_default();
    let sql = "INSERT INTO events (type, subject, data)
               SELECT 'session.started', 'session/' || id_text(v.id), jsonb_strip_nulls(jsonb_build_object(
                          'viewer_id', coalesce(v.viewer_id, (SELECT viewer_id FROM tokens WHERE id = v.token)),
                          'session', id_text(v.id), 'stream', v.stream, 'protocol', v.protocol, 'started_at', time_text(v.at)))
               FROM jsonb_array_elements($1) AS row, jsonb_to_record(row -> 'started')
                    AS v (id uuid, stream text, protocol text, at timestamptz, token uuid, viewer_id text)
               WHERE EXISTS (SELECT 1 FROM webhooks WHERE enabled AND 'session.started' = ANY (events))
               ON CONFLICT (subject) WHERE type = 'session.started' DO NOTHING";
    pg.urgent(sql, &[&rows]).await.map(drop)
}

/// Stores views. An existing view is extended, because its viewer may have returned or it may be reported twice.
pub async fn insert(pg: &Pg, views: &[Ended]) -> StoreResult<()> {
    let rows = serde_json::to_value(views).unwrap_or_default();
    let sql = "INSERT INTO views AS had (id, stream_id, protocol, edge, ip, started_at, ended_at, reason, bytes,
                                         first_picture_ms, round_trip_ms, jitter_ms, loss_percent, stalled_ms, rendition, viewer_id,
                                         user_id, token_name)
               SELECT DISTINCT ON (v.id) v.id, v.stream, v.protocol, v.edge, v.ip, min(v.started_at) OVER (PARTITION BY v.id),
                      v.ended_at, v.reason, v.bytes,
                      v.first_picture_ms, v.round_trip_ms, v.jitter_ms, v.loss_percent, v.stalled_ms, v.rendition,
                      coalesce(v.viewer_id, t.viewer_id), t.user_id, CASE WHEN t.user_id IS NULL THEN t.name END
               FROM jsonb_to_recordset($1) AS v (id uuid, stream text, protocol text, edge text, ip inet, started_at timestamptz,
                    ended_at timestamptz, reason text, bytes int8, first_picture_ms int8, round_trip_ms int8, jitter_ms int8,
                    loss_percent float8, stalled_ms int8, rendition text, token uuid, viewer_id text)
               JOIN streams ON streams.id = v.stream AND streams.erased_at IS NULL
               LEFT JOIN tokens t ON t.id = v.token
               WHERE NOT EXISTS (SELECT 1 FROM merged_views WHERE id = v.id)
               ORDER BY v.id, v.ended_at DESC
               ON CONFLICT (id) DO UPDATE SET ended_at = greatest(had.ended_at, excluded.ended_at), reason = excluded.reason,
                   started_at = least(had.started_at, excluded.started_at),
                   bytes = greatest(had.bytes, excluded.bytes), stalled_ms = coalesce(excluded.stalled_ms, had.stalled_ms),
                   rendition = coalesce(excluded.rendition, had.rendition)";
    pg.urgent(sql, &[&rows]).await?;
    returning::merge(pg, &rows).await?;
    open::delete(pg, &rows).await
}

/// A stream's views, newest first.
pub async fn list(
    pg: &Pg,
    stream: &StreamId,
    wanted: Wanted,
    after: Option<(OffsetDateTime, SessionId)>,
    rows_max: i64,
) -> StoreResult<Vec<View>> {
    let sql = format!(
        "SELECT id, stream_id AS stream, protocol, edge, ip, started_at, ended_at, reason, bytes, first_picture_ms, round_trip_ms,
                jitter_ms, loss_percent, stalled_ms, rendition, viewer_id,
                coalesce((SELECT display_name FROM users WHERE id = user_id), token_name) AS name
         FROM views
         WHERE stream_id = $1 AND ($2::timestamptz IS NULL OR ended_at >= $2) AND ($3::timestamptz IS NULL OR started_at < $3)
           AND (NOT $4 OR {POOR}) AND ($5::timestamptz IS NULL OR (started_at, id) < ($5, $6))
         ORDER BY started_at DESC, id DESC LIMIT $7"
    );
    let (at, id) = after.unzip();
    let answer = pg.report(&sql, &[stream, &wanted.from, &wanted.to, &wanted.poor, &at, &id, &rows_max]).await?;
    answer.all(|row| {
        read!(
            row,
            View {
                id,
                stream,
                protocol,
                edge,
                ip,
                started_at,
                ended_at,
                reason,
                bytes,
                first_picture_ms,
                round_trip_ms,
                jitter_ms,
                loss_percent,
                stalled_ms,
                rendition,
                viewer_id,
                name,
                metadata: BTreeMap::new()
            }
        )
    })
}

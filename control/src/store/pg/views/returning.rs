//! Merges the sessions of a viewer who reconnected around an encoder's dropout into one view.
//!
//! Sessions are paired by address, time and viewer id. A merged view lasts until its last session ends, which keeps
//! concurrent viewers behind one address apart.

use crate::store::pg::{Pg, StoreResult, column};
use proto::SessionId;
use serde_json::Value;
use time::OffsetDateTime;

/// A player may give up this long before the encoder's loss is detected.
const STALL_SECONDS: u64 = 10;
/// How long a viewer has to return after the broadcast resumes. The sessions of a failed edge are closed within this time too.
const RETURN_SECONDS: u64 = 30;
/// A player may open its new session this long before it closes the old one.
const OVERLAP_SECONDS: u64 = 2;

/// $1 views. A merged session that is reported again extends its view.
const EXTEND: &str = "
WITH reported AS (
    SELECT m.id, m.view_id, max(v.ended_at) AS ended_at, greatest(max(v.bytes) - m.bytes, 0) AS added
    FROM jsonb_to_recordset($1) AS v (id uuid, ended_at timestamptz, bytes int8) JOIN merged_views m USING (id) GROUP BY m.id
), counted AS (
    UPDATE merged_views m SET bytes = bytes + added FROM reported r WHERE m.id = r.id
)
UPDATE views v SET ended_at = greatest(v.ended_at, r.ended_at), bytes = bytes + added
FROM (SELECT view_id, max(ended_at) AS ended_at, sum(added) AS added FROM reported GROUP BY 1) r WHERE v.id = r.view_id";

/// $1 views, $2 [`STALL_SECONDS`], $3 [`RETURN_SECONDS`]. Selects those that started around a dropout.
const CANDIDATES: &str = "
SELECT v.id, min(r.lost_at) - $2 * interval '1 second' AS stalled_at, max(r.resumed_at) AS resumed_at
FROM jsonb_to_recordset($1) AS v (id uuid, stream text, started_at timestamptz)
JOIN reconnects r ON r.stream_id = v.stream
    AND r.lost_at <= v.started_at + $2 * interval '1 second' AND r.resumed_at >= v.started_at - $3 * interval '1 second'
GROUP BY v.id ORDER BY min(v.started_at)";

/// $1 the later view, $2 and $3 the start and end of the dropout, $4 [`OVERLAP_SECONDS`], $5 [`RETURN_SECONDS`].
const MERGE: &str = "
WITH earlier AS (
    SELECT e.id FROM views l JOIN views e ON e.stream_id = l.stream_id AND hashinet(e.ip) = hashinet(l.ip) AND e.ip = l.ip
    WHERE l.id = $1 AND e.started_at < least(l.started_at, $3) AND e.reason NOT IN ('kicked', 'revoked')
      AND e.viewer_id IS NOT DISTINCT FROM l.viewer_id
      AND e.ended_at BETWEEN $2 AND l.started_at + CASE WHEN e.reason = 'client_left' THEN $4 ELSE $5 END * interval '1 second'
      AND NOT EXISTS (SELECT 1 FROM merged_views WHERE view_id = $1)
    ORDER BY e.ended_at DESC LIMIT 1
), later AS (
    DELETE FROM views l USING earlier WHERE l.id = $1 RETURNING l.*, earlier.id AS view_id
), recorded AS (
    INSERT INTO merged_views SELECT id, view_id, bytes FROM later
)
UPDATE views e SET ended_at = greatest(e.ended_at, l.ended_at), reason = l.reason, bytes = e.bytes + l.bytes,
    stalled_ms = coalesce(e.stalled_ms + l.stalled_ms, e.stalled_ms, l.stalled_ms),
    round_trip_ms = coalesce(l.round_trip_ms, e.round_trip_ms), jitter_ms = coalesce(l.jitter_ms, e.jitter_ms),
    loss_percent = coalesce(l.loss_percent, e.loss_percent), rendition = coalesce(l.rendition, e.rendition)
FROM later l WHERE e.id = l.view_id";

/// Call it after `views` were inserted, so that each session has had its `session.ended` event. It is idempotent.
pub(super) async fn merge(pg: &Pg, views: &Value) -> StoreResult<()> {
    pg.urgent(EXTEND, &[views]).await?;
    let candidates = pg.urgent(CANDIDATES, &[views, &STALL_SECONDS, &RETURN_SECONDS]).await?;
    let candidates: Vec<(SessionId, OffsetDateTime, OffsetDateTime)> =
        candidates.all(|row| Ok((column(row, "id")?, column(row, "stalled_at")?, column(row, "resumed_at")?)))?;
    for (id, stalled_at, resumed_at) in &candidates {
        pg.urgent(MERGE, &[id, stalled_at, resumed_at, &OVERLAP_SECONDS, &RETURN_SECONDS]).await?;
    }
    Ok(())
}

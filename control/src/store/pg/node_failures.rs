//! Which streams were on media nodes when those failed.

use super::{Db, StoreResult, column};
use proto::{NodeId, internal::NodeFailure};

/// Failures this close together count as successive.
const WINDOW_SECONDS: i64 = 300;

/// $1 stream, $2 node, $3 service, $4 session, $5 the window in seconds.
const RECORD: &str = "
WITH expired AS (
    DELETE FROM node_failures WHERE stream_id = $1 AND at <= now() - $5 * interval '1 second' AND (node, service) <> ($2, $3)
), added AS (
    INSERT INTO node_failures (stream_id, node, service) SELECT id, $2, $3 FROM streams WHERE id = $1 ON CONFLICT DO NOTHING RETURNING node, at
), earlier AS (
    SELECT f.node, f.at FROM node_failures f, added WHERE f.stream_id = $1 AND f.at > now() - $5 * interval '1 second'
), failed AS (
    SELECT node, at FROM earlier UNION ALL SELECT node, at FROM added WHERE EXISTS (SELECT 1 FROM earlier)
), event AS (
    INSERT INTO events (type, subject, data)
    SELECT 'stream.crash_suspected', 'stream/' || s.id, jsonb_build_object('stream', s.id, 'title', s.title, 'owner', id_text(s.owner_id),
        'session', id_text($4), 'nodes', (SELECT jsonb_agg(node ORDER BY at) FROM failed))
    FROM streams s
    WHERE s.id = $1 AND EXISTS (SELECT 1 FROM failed)
)
SELECT node FROM failed ORDER BY at";

/// Returns the nodes that have failed in succession under this stream, oldest first. Empty for a first failure and for a repeated report.
pub async fn record(db: &impl Db, failure: &NodeFailure) -> StoreResult<Vec<NodeId>> {
    let NodeFailure { stream, session, node, service } = failure;
    db.run(RECORD, &[stream, node, service, session, &WINDOW_SECONDS]).await?.all(|row| column(row, "node"))
}

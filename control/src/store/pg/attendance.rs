//! Attendance: the union of each person's periods of playback.

use super::{Db as _, Pg, StoreResult};
use proto::{StreamId, TokenId, api::Attendee};
use std::ops::Range;
use time::OffsetDateTime;

/// $1 token, $2 replay, $3 start, $4 end. Extends a period that this one touches, so that a viewer's reports share one row.
const RECORD: &str = "
WITH viewer AS (
    SELECT stream_id, viewer_id, user_id FROM tokens WHERE id = $1 AND viewer_id IS NOT NULL
), extended AS (
    UPDATE attendance SET started_at = least(started_at, $3), ended_at = greatest(ended_at, $4)
    WHERE id = (SELECT id FROM attendance JOIN viewer USING (stream_id, viewer_id)
                WHERE replay = $2 AND started_at <= $4 + interval '500 ms' AND ended_at >= $3 - interval '500 ms'
                ORDER BY started_at DESC LIMIT 1)
    RETURNING id
)
INSERT INTO attendance (stream_id, viewer_id, user_id, replay, started_at, ended_at)
SELECT stream_id, viewer_id, user_id, $2, $3, $4 FROM viewer WHERE NOT EXISTS (SELECT 1 FROM extended)";

/// $1 stream, $2 from, $3 to, $4 offset, $5 limit. A view counts only if its player reported nothing, because it includes pauses and stalls.
const LIST: &str = "
WITH periods AS (
    SELECT viewer_id, user_id, replay, started_at, ended_at FROM attendance WHERE stream_id = $1
    UNION ALL
    SELECT viewer_id, user_id, false, started_at, ended_at FROM views v
    WHERE stream_id = $1 AND viewer_id IS NOT NULL AND NOT EXISTS (
        SELECT 1 FROM attendance a WHERE a.stream_id = $1 AND a.viewer_id = v.viewer_id AND NOT a.replay
           AND a.started_at <= v.ended_at + interval '1 minute' AND a.ended_at >= v.started_at - interval '1 minute')
), clipped AS (
    SELECT viewer_id, user_id, replay, greatest(started_at, $2) AS started_at, least(ended_at, $3) AS ended_at FROM periods
    WHERE ($2::timestamptz IS NULL OR ended_at > $2) AND ($3::timestamptz IS NULL OR started_at < $3)
), disjoint AS (
    SELECT *, greatest(extract(epoch FROM ended_at - greatest(started_at, max(ended_at) OVER earlier)), 0) AS seconds FROM clipped
    WINDOW earlier AS (PARTITION BY viewer_id, replay ORDER BY started_at ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING)
), people AS (
    SELECT viewer_id, max(user_id::text)::uuid AS user_id, min(started_at) AS first_seen_at, max(ended_at) AS last_seen_at,
           coalesce(sum(seconds) FILTER (WHERE NOT replay), 0)::int8 AS live_seconds,
           coalesce(sum(seconds) FILTER (WHERE replay), 0)::int8 AS replay_seconds
    FROM disjoint GROUP BY viewer_id
), guests AS (
    SELECT viewer_id, max(name) AS name FROM (
        SELECT viewer_id, name FROM tokens WHERE stream_id = $1 AND user_id IS NULL
        UNION ALL SELECT viewer_id, token_name FROM views WHERE stream_id = $1
    ) named WHERE name <> '' GROUP BY viewer_id
)
SELECT people.*, coalesce(users.display_name, guests.name) AS name, users.email
FROM people LEFT JOIN guests USING (viewer_id) LEFT JOIN users ON users.id = people.user_id
ORDER BY first_seen_at, viewer_id OFFSET $4 LIMIT $5";

/// Stores nothing for a token without a viewer id.
pub async fn record(pg: &Pg, token: TokenId, replay: bool, period: Range<OffsetDateTime>) -> StoreResult<()> {
    pg.run(RECORD, &[&token, &replay, &period.start, &period.end]).await.map(drop)
}

/// In order of arrival. Only the time within `period` counts.
pub async fn list(
    pg: &Pg,
    stream: &StreamId,
    period: Range<Option<OffsetDateTime>>,
    offset: u64,
    rows_max: i64,
) -> StoreResult<Vec<Attendee>> {
    let rows = pg.report(LIST, &[stream, &period.start, &period.end, &offset, &rows_max]).await?;
    rows.all(|row| {
        read!(row, Attendee { viewer_id, name, email, live_seconds, replay_seconds, first_seen_at, last_seen_at })
    })
}

//! Samples of streams' viewers and bitrates.

use super::{Pg, Row, StoreResult};
use proto::{StreamId, api::Sample};
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;

/// One sample of a stream. It is queued in Redis in this form while PostgreSQL is unavailable.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Point {
    pub stream: StreamId,
    pub at_ms: u64,
    pub viewers: u64,
    /// The publisher's bitrate in kbit/s.
    pub kbps_in: i64,
    /// The total bitrate to viewers in kbit/s.
    pub kbps_out: i64,
}

/// Stores samples, and updates the peaks of running broadcasts. Ignores duplicates and unknown streams.
pub async fn insert(pg: &Pg, points: &[Point]) -> StoreResult<()> {
    let signed = |number: u64| i64::try_from(number).unwrap_or(i64::MAX);
    let numbers = |read: &dyn Fn(&Point) -> i64| points.iter().map(read).collect::<Vec<_>>();
    let streams: Vec<&str> = points.iter().map(|point| point.stream.as_str()).collect();
    let at = numbers(&|point| signed(point.at_ms));
    let viewers = numbers(&|point| signed(point.viewers));
    let kbps_in = numbers(&|point| point.kbps_in);
    let kbps_out = numbers(&|point| point.kbps_out);
    let sql = "WITH given AS (
                   SELECT u.s, to_timestamp(u.t / 1000.0) AS t, u.v, u.i, u.o
                   FROM unnest($1, $2, $3, $4, $5) AS u (s, t, v, i, o) JOIN streams ON streams.id = u.s AND streams.deleted_at IS NULL
               ), peaks AS (
                   UPDATE broadcasts b SET peak_viewers = g.v FROM (SELECT s, max(v) AS v, max(t) AS t FROM given GROUP BY s) g
                   WHERE b.stream_id = g.s AND b.ended_at IS NULL AND b.started_at <= g.t AND b.peak_viewers < g.v
               )
               INSERT INTO samples (stream_id, at, viewers, kbps_in, kbps_out) SELECT s, t, v, i, o FROM given
               ON CONFLICT DO NOTHING";
    pg.urgent(sql, &[&streams, &at, &viewers, &kbps_in, &kbps_out]).await.map(drop)
}

fn sample(row: &Row) -> StoreResult<Sample> {
    read!(row, Sample { at, viewers, kbps_in, kbps_out })
}

/// A stream's points between two times, oldest first, at most `rows_max` of the latest.
pub async fn list(
    pg: &Pg,
    stream: &StreamId,
    from: Option<OffsetDateTime>,
    to: Option<OffsetDateTime>,
    rows_max: i64,
) -> StoreResult<Vec<Sample>> {
    let sql = "SELECT * FROM (
                   SELECT at, viewers, kbps_in, kbps_out FROM samples
                   WHERE stream_id = $1 AND ($2::timestamptz IS NULL OR at >= $2) AND ($3::timestamptz IS NULL OR at < $3)
                   ORDER BY at DESC LIMIT $4
               ) AS latest ORDER BY at";
    pg.urgent(sql, &[stream, &from, &to, &rows_max]).await?.all(sample)
}

/// Totals over all streams between two times, with one point per `step` seconds, oldest first.
pub async fn together(pg: &Pg, from: OffsetDateTime, to: OffsetDateTime, step: i64) -> StoreResult<Vec<Sample>> {
    // Each stream has one sample in the first 10 s of a step.
    let sql = "SELECT to_timestamp(step * $3) AS at, sum(viewers)::int8 AS viewers, sum(kbps_in)::int8 AS kbps_in,
                      sum(kbps_out)::int8 AS kbps_out
               FROM (SELECT floor(extract(epoch FROM at))::int8 / $3 AS step, floor(extract(epoch FROM at))::int8 % $3 AS rest,
                            viewers, kbps_in, kbps_out
                     FROM samples WHERE at >= $1 AND at < $2) AS points
               WHERE rest < 10 GROUP BY step ORDER BY step";
    pg.report(sql, &[&from, &to, &step]).await?.all(sample)
}

//! A stream's recordings by clock time.

use crate::{
    domain::recordings::Recorded,
    store::pg::{
        Db, Row, StoreResult,
        access::{self, Subject, recording_columns},
        column,
    },
};
use proto::{
    StreamId,
    access::{Action, Relation, Who},
    api::TimelineGap,
    internal::{StoredSpan, TIMELINE_PAGE_LEN, TimelineEntry, TimelineRequest},
};
use serde_json::{Value, json};
use std::ops::Range;

pub const SPANS_MAX: u64 = 10_000;
/// How far the dates of a recording's media can lie outside its start and stop.
const MARGIN_MS: u64 = 60_000;

pub async fn save_spans(db: &impl Db, spans: &[StoredSpan]) -> StoreResult<()> {
    if spans.is_empty() {
        return Ok(());
    }
    let sql = "INSERT INTO recording_spans AS known (recording_id, from_ms, until_ms)
               SELECT r.id, (item ->> 1)::int8, max((item ->> 2)::int8)
               FROM jsonb_array_elements($1) item JOIN recordings r ON r.id = (item ->> 0)::uuid GROUP BY 1, 2 ORDER BY 1, 2
               ON CONFLICT (recording_id, from_ms) DO UPDATE SET until_ms = excluded.until_ms WHERE known.until_ms < excluded.until_ms";
    let items: Value = spans.iter().map(|span| json!([span.recording.uuid(), span.from_ms, span.until_ms])).collect();
    db.run(sql, &[&items]).await.map(drop)
}

#[derive(Debug)]
pub struct Excerpt {
    /// One more than [`SPANS_MAX`] if there are too many.
    pub recordings: Vec<Recorded>,
    /// The start of the whole timeline.
    pub oldest_ms: Option<u64>,
}

/// The range is in Unix milliseconds.
pub async fn excerpt(db: &impl Db, stream: &StreamId, relation: Relation, range: &Range<u64>) -> StoreResult<Excerpt> {
    let oldest = recordings(db, stream, relation, &(0..kit::clock::unix_ms()), 1).await?.pop();
    let first_media = |oldest: &Recorded| oldest.spans().first().map_or(oldest.started_ms, |span| span.start);
    // Only managers are shown gaps.
    let oldest_ms =
        oldest.map(|oldest| if relation >= Relation::Manager { oldest.due_ms() } else { first_media(&oldest) });
    Ok(Excerpt { recordings: recordings(db, stream, relation, range, SPANS_MAX + 1).await?, oldest_ms })
}

/// The oldest recordings that may have media in the range.
async fn recordings(
    db: &impl Db,
    stream: &StreamId,
    relation: Relation,
    range: &Range<u64>,
    rows_max: u64,
) -> StoreResult<Vec<Recorded>> {
    let sql = format!(
        "SELECT r.id, r.duration_ms, r.stopped_at IS NULL AS running, {},
             time_to_ms(r.started_at) AS started_ms, time_to_ms(coalesce(r.stopped_at, now())) AS stopped_ms,
             to_jsonb(ARRAY(SELECT jsonb_build_object('start', from_ms, 'end', until_ms) FROM recording_spans
                            WHERE recording_id = r.id ORDER BY from_ms)) AS stored
         FROM recordings r JOIN streams s ON s.id = r.stream_id WHERE s.id = $1 AND {} AND (r.finished_at IS NULL OR r.duration_ms > 0)
           AND coalesce(r.stopped_at, 'infinity') > ms_to_time($2) AND r.started_at < ms_to_time($3)
         ORDER BY coalesce(r.stopped_at, 'infinity')",
        recording_columns!(),
        access::candidates(relation)
    );
    let from_ms = range.start.saturating_sub(MARGIN_MS);
    let to_ms = range.end + MARGIN_MS;
    access::select_allowed(db, &sql, &[stream, &from_ms, &to_ms], rows_max, |row| recorded(row, relation)).await
}

/// `None` if the rule hides it from this relation.
fn recorded(row: &Row, relation: Relation) -> StoreResult<Option<Recorded>> {
    let subject = Subject::read(row)?;
    let Ok(allow) = subject.decide(Who::with(relation), Action::See) else { return Ok(None) };
    let stored = serde_json::from_value(column(row, "stored")?).unwrap_or_default();
    let recorded = read!(
        row,
        Recorded {
            stored: stored,
            private: subject.facts.is_private,
            trim: allow.trim,
            from_ms: allow.interval.from_ms,
            id,
            running,
            started_ms,
            stopped_ms,
            duration_ms
        }
    );
    recorded.map(Some)
}

/// Finds the reason for each gap. Media ends a little before its broadcast does, and starts a little after.
pub async fn explain(db: &impl Db, stream: &StreamId, gaps: &[Range<u64>]) -> StoreResult<Vec<TimelineGap>> {
    if gaps.is_empty() {
        return Ok(Vec::new());
    }
    let sql = r#"SELECT since AS "from", until AS "to", coalesce(
        (SELECT reason FROM recording_pauses WHERE stream_id = $1 AND started_at < until AND coalesce(ended_at, 'infinity') > since
         ORDER BY reason = 'stopped', started_at LIMIT 1),
        CASE WHEN (SELECT coalesce(ended_at, 'infinity') >= until FROM broadcasts WHERE stream_id = $1 AND started_at <= since
                   ORDER BY started_at DESC LIMIT 1)
              AND NOT EXISTS (SELECT 1 FROM reconnects WHERE stream_id = $1 AND resumed_at > since AND lost_at < until + interval '2 seconds')
             THEN 'missing' ELSE 'offline' END) AS reason
        FROM unnest($2, $3) gaps (from_ms, to_ms), ms_to_time(from_ms) since, ms_to_time(to_ms) until ORDER BY since"#;
    let (starts, ends): (Vec<_>, Vec<_>) =
        gaps.iter().map(|gap| (gap.start.cast_signed(), gap.end.cast_signed())).unzip();
    db.run(sql, &[stream, &starts, &ends]).await?.all(|row| read!(row, TimelineGap { from, to, reason }))
}

/// For edges, which check the rights to each recording.
pub async fn page(db: &impl Db, request: &TimelineRequest) -> StoreResult<Vec<TimelineEntry>> {
    let sql = "SELECT id, time_to_ms(started_at) AS started_ms, time_to_ms(stopped_at) AS stopped_ms,
                   CASE WHEN finished_at IS NOT NULL THEN greatest(time_to_ms(stopped_at) + CASE WHEN next IS NULL THEN $4 ELSE 0 END,
                       (SELECT max(until_ms) FROM recording_spans WHERE recording_id = id)) END AS until_ms
               FROM recordings WHERE stream_id = $1 AND deleted_at IS NULL AND expired_at IS NULL AND (finished_at IS NULL OR duration_ms > 0)
                 AND coalesce(stopped_at, 'infinity') >= ms_to_time($2)
               ORDER BY coalesce(stopped_at, 'infinity') LIMIT $3";
    let rows = db.run(sql, &[&request.stream, &request.from_ms, &(TIMELINE_PAGE_LEN as u64), &MARGIN_MS]).await?;
    rows.all(|row| read!(row, TimelineEntry { id, started_ms, stopped_ms, until_ms }))
}

//! Recordings. Triggers start them with their broadcasts, and edges lease them.

pub mod captions;
pub mod checks;
pub mod expiry;
pub mod leases;
pub mod playback;
pub mod reports;
pub mod retention;
pub mod series;
pub mod timeline;

use super::{
    Db, Pg, Row, StoreResult, Transaction,
    access::{self, Subject, is_replay, recording_columns},
    column,
    people::OWN_STREAMS,
};
use proto::{
    RecordingId, StreamId, UserId,
    access::{Action, Relation, Who},
    api::{PublishedFor, Recording},
    internal::{InventoryEntry, WORK_ENTRIES_MAX},
    stream::Visibility,
};
use time::OffsetDateTime;

/// A recording runs at least this long, so that an edge has taken it before it stops.
const DURATION_SECONDS_MIN: u64 = 8;
/// As in `audience_from_ms`: media that arrives this soon after a change may have left the encoder before it.
const LATENCY_MARGIN_MS: u64 = 2_000;
/// As in the trigger `recordings_private`, which counts from now.
const PRIVATE_MARGIN_SECONDS: u64 = 40;

const SELECT: &str = concat!(
    "SELECT r.id, r.stream_id AS stream, r.title, r.duration_ms, r.bytes, r.gaps, r.keep, r.next,
    coalesce(r.series_started_at, r.started_at) AS series_started_at, coalesce(r.problem, r.missing_track) AS problem,
    (SELECT ms_to_time(min(from_ms)) FROM recording_spans WHERE recording_id = r.id) AS media_from,
    (SELECT ms_to_time(max(until_ms)) FROM recording_spans WHERE recording_id = r.id) AS media_to, r.part_of,
    CASE WHEN r.stopped_at IS NULL AND r.finished_at IS NULL THEN 'recording' WHEN r.finished_at IS NULL THEN 'saving'
         WHEN r.duration_ms = 0 THEN 'failed' ELSE 'ready' END AS state, ",
    is_replay!(),
    " AS is_replay, ",
    recording_columns!(),
    " FROM recordings r JOIN streams s ON s.id = r.stream_id"
);
/// Continues after the recording `($2, $3)`.
const NEWEST_FIRST: &str =
    "AND ($2::timestamptz IS NULL OR (r.started_at, r.id) < ($2, $3)) ORDER BY r.started_at DESC, r.id DESC";

/// As its managers see it. Leaves the URLs empty.
fn recording(row: &Row, Subject { periods, facts }: &Subject) -> StoreResult<Recording> {
    let stream_private = periods.visibility == Visibility::Private;
    let published_for: Option<PublishedFor> = column(row, "published_for")?;
    let part_of: Option<RecordingId> = column(row, "part_of")?;
    let is_replay: bool = column(row, "is_replay")?;
    read!(
        row,
        Recording {
            hls: String::new(),
            mp4: String::new(),
            picture: String::new(),
            erase_at: None,
            private: facts.is_private,
            stream_private: stream_private,
            trim: facts.trim,
            part_of: part_of.filter(|_| is_replay),
            published_for: published_for.filter(|_| is_replay),
            id,
            stream,
            title,
            state,
            problem,
            started_at,
            series_started_at,
            media_from,
            media_to,
            next,
            keep,
            draft,
            expired_at,
            duration_ms,
            bytes,
            gaps
        }
    )
}

/// `None` if the rule hides it from this relation. Its length is that of the allowed part.
fn visible(row: &Row, relation: Relation) -> StoreResult<Option<Recording>> {
    let subject = Subject::read(row)?;
    let Ok(allow) = subject.decide(Who::with(relation), Action::See) else { return Ok(None) };
    let mut recording = recording(row, &subject)?;
    if let Some(trim) = allow.trim {
        recording.duration_ms = recording.duration_ms.min(trim.to_ms.unwrap_or(u64::MAX)).saturating_sub(trim.from_ms);
    }
    if let Some(stopped_ms) = subject.facts.stopped_ms {
        recording.duration_ms = recording.duration_ms.min(stopped_ms.saturating_sub(allow.interval.from_ms));
    }
    Ok(Some(recording))
}

/// Recordings of a stream, newest first.
pub async fn list(
    db: &impl Db,
    stream: &StreamId,
    relation: Relation,
    after: Option<(OffsetDateTime, RecordingId)>,
    rows_max: i64,
) -> StoreResult<Vec<Recording>> {
    let sql = format!("{SELECT} WHERE s.id = $1 AND {} {NEWEST_FIRST}", access::candidates(relation));
    let (at, id) = after.unzip();
    access::select_allowed(db, &sql, &[stream, &at, &id], rows_max.unsigned_abs(), |row| visible(row, relation)).await
}

/// The recordings of a stream that are in their grace period, newest first.
pub async fn list_expired(
    db: &impl Db,
    stream: &StreamId,
    after: Option<(OffsetDateTime, RecordingId)>,
    rows_max: i64,
) -> StoreResult<Vec<Recording>> {
    let sql = format!(
        "{SELECT} WHERE s.id = $1 AND r.expired_at IS NOT NULL AND r.deleted_at IS NULL {NEWEST_FIRST} LIMIT $4"
    );
    let (at, id) = after.unzip();
    db.run(&sql, &[stream, &at, &id, &rows_max]).await?.all(|row| recording(row, &Subject::read(row)?))
}

/// The recordings of the streams that an account owns or has agreed to manage, newest first.
pub async fn of_owner(
    db: &impl Db,
    owner: UserId,
    after: Option<(OffsetDateTime, RecordingId)>,
    rows_max: i64,
) -> StoreResult<Vec<Recording>> {
    let sql =
        format!("{SELECT} WHERE s.id IN ({OWN_STREAMS}) AND {} {NEWEST_FIRST}", access::candidates(Relation::Manager));
    let (at, id) = after.unzip();
    let allowed = |row: &Row| visible(row, Relation::Manager);
    access::select_allowed(db, &sql, &[&owner, &at, &id], rows_max.unsigned_abs(), allowed).await
}

pub async fn get(
    db: &impl Db,
    stream: &StreamId,
    relation: Relation,
    id: RecordingId,
) -> StoreResult<Option<Recording>> {
    let sql = format!("{SELECT} WHERE s.id = $1 AND r.id = $2 AND r.deleted_at IS NULL");
    Ok(db.run(&sql, &[stream, &id]).await?.first(|row| visible(row, relation))?.flatten())
}

/// Those of `ids` that this relation may see, oldest first.
pub async fn several(
    db: &impl Db,
    stream: &StreamId,
    relation: Relation,
    ids: &[RecordingId],
) -> StoreResult<Vec<Recording>> {
    let sql =
        format!("{SELECT} WHERE s.id = $1 AND r.id = ANY ($2) AND r.deleted_at IS NULL ORDER BY r.started_at, r.id");
    Ok(db.run(&sql, &[stream, &ids]).await?.all(|row| visible(row, relation))?.into_iter().flatten().collect())
}

/// Starts recording a live stream, unless it is already being recorded. `None` if it is not live.
pub async fn start(db: &impl Db, stream: &StreamId) -> StoreResult<Option<Recording>> {
    let sql = "INSERT INTO recordings (stream_id, title) SELECT id, title FROM streams
               WHERE id = $1 AND EXISTS (SELECT 1 FROM broadcasts WHERE stream_id = $1 AND (ended_at IS NULL OR interrupted))
               ON CONFLICT DO NOTHING";
    db.run(sql, &[stream]).await?;
    let sql = format!("{SELECT} WHERE s.id = $1 AND r.stopped_at IS NULL");
    db.run(&sql, &[stream]).await?.first(|row| recording(row, &Subject::read(row)?))
}

/// Moves the start of a recording that this transaction has made back to that of its broadcast, which began during an outage.
///
/// The stream's earlier settings are not stored. So if it has changed since, the recording gets no media from before the
/// change, and has a gap there.
pub(super) async fn backdate(db: &Transaction, stream: &StreamId, since_ms: u64) -> StoreResult<()> {
    let sql = "UPDATE recordings r SET
                   started_at = least(now(), greatest(since, (SELECT max(stopped_at) FROM recordings WHERE stream_id = $1))),
                   not_before_ms = greatest(r.not_before_ms, CASE WHEN s.updated_at > since THEN time_to_ms(s.updated_at) + $3 END),
                   private = r.private OR (s.private_media_at > since - $4 * interval '1 second') IS TRUE
               FROM streams s, ms_to_time($2) since
               WHERE s.id = $1 AND r.stream_id = s.id AND r.stopped_at IS NULL AND r.started_at = now()";
    db.run(sql, &[stream, &since_ms, &LATENCY_MARGIN_MS, &PRIVATE_MARGIN_SECONDS]).await.map(drop)
}

/// Stops a recording and its series.
pub async fn stop(db: &impl Db, stream: &StreamId, id: RecordingId) -> StoreResult<Option<Recording>> {
    let sql = "UPDATE recordings SET stopped_at = coalesce(stopped_at, now()) WHERE stream_id = $1 AND id = $2 AND deleted_at IS NULL";
    if db.run(sql, &[stream, &id]).await?.changed == 1 {
        series::stop(db, stream, id).await?;
    }
    get(db, stream, Relation::Manager, id).await
}

/// False if there is no such recording.
pub async fn update(
    db: &impl Db,
    stream: &StreamId,
    id: RecordingId,
    title: Option<&str>,
    keep: Option<bool>,
) -> StoreResult<bool> {
    let sql = "UPDATE recordings SET title = coalesce($3, title), keep = coalesce($4, keep)
               WHERE stream_id = $1 AND id = $2 AND deleted_at IS NULL AND expired_at IS NULL";
    Ok(db.run(sql, &[stream, &id, &title, &keep]).await?.changed == 1)
}

/// Marks a recording for deletion, also an expired one, and returns its title if it exists.
pub async fn delete(db: &impl Db, stream: &StreamId, id: RecordingId) -> StoreResult<Option<String>> {
    let sql = "UPDATE recordings SET deleted_at = now(), stopped_at = coalesce(stopped_at, now())
               WHERE stream_id = $1 AND id = $2 AND deleted_at IS NULL RETURNING title";
    db.run(sql, &[stream, &id]).await?.first(|row| column(row, "title"))
}

/// Stops recordings of streams whose reconnect window is over.
pub async fn stop_ended(pg: &Pg) -> StoreResult<()> {
    let sql = "UPDATE recordings r SET stopped_at = now()
               WHERE stopped_at IS NULL AND started_at < now() - make_interval(secs => $1::int8::float8) AND NOT EXISTS (
                   SELECT 1 FROM broadcasts WHERE stream_id = r.stream_id
                     AND (ended_at IS NULL OR interrupted OR reconnect_until > now()))";
    pg.run(sql, &[&DURATION_SECONDS_MIN]).await.map(drop)
}

/// Removes the rows of recordings whose files an edge has deleted. The id stays if a batch was never closed, so that its
/// spool is discarded when it returns.
pub async fn forget(db: &impl Db, ids: &[RecordingId]) -> StoreResult<()> {
    let sql = "WITH gone AS (DELETE FROM recordings WHERE id = ANY ($1) AND deleted_at IS NOT NULL RETURNING id)
               INSERT INTO deleted_recordings
               SELECT id FROM gone WHERE EXISTS (SELECT 1 FROM recording_batches WHERE recording_id = gone.id AND NOT closed)
               ON CONFLICT DO NOTHING";
    db.run(sql, &[&ids]).await.map(drop)
}

/// A page of all recordings, including those that await deletion.
pub async fn inventory(db: &impl Db, after: Option<RecordingId>) -> StoreResult<Vec<InventoryEntry>> {
    let sql =
        "SELECT id, stream_id AS stream, finished_at IS NOT NULL AND duration_ms > 0 AND deleted_at IS NULL AS ready
               FROM recordings WHERE $1::uuid IS NULL OR id > $1 ORDER BY id LIMIT $2";
    db.run(sql, &[&after, &(WORK_ENTRIES_MAX as u64)])
        .await?
        .all(|row| read!(row, InventoryEntry { id, stream, ready }))
}

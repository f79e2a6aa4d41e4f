//! Recordings. Triggers start them with their broadcasts, and edges lease them.

pub mod captions;
pub mod checks;
pub mod leases;
pub mod reports;
pub mod retention;
pub mod series;
pub mod timeline;

use super::{Db, Pg, Row, StoreResult, column};
use proto::{
    RecordingId, StreamId, UserId,
    api::{Recording, UpdateRecording},
    internal::{InventoryEntry, RecordingAccess, RecordingAccessRequest, WORK_ENTRIES_MAX},
};
use time::OffsetDateTime;

/// How long a recording waits after a broadcast that an older control-api ended.
const LEGACY_WINDOW_SECONDS: u64 = 20;
/// A recording runs at least this long, so that an edge has taken it before it stops.
const DURATION_SECONDS_MIN: u64 = 8;

const COLUMNS: &str =
    "id, stream_id AS stream, title, started_at, duration_ms, bytes, gaps, private, keep, draft, next,
    recording_trim(recordings) AS trim, coalesce(series_started_at, started_at) AS series_started_at,
    (SELECT ms_to_time(min(from_ms)) FROM recording_spans WHERE recording_id = id) AS media_from,
    (SELECT visibility = 'private' FROM streams WHERE streams.id = stream_id) AS stream_private,
    coalesce(problem, missing_track) AS problem,
    CASE WHEN stopped_at IS NULL AND finished_at IS NULL THEN 'recording' WHEN finished_at IS NULL THEN 'saving'
         WHEN duration_ms = 0 THEN 'failed' ELSE 'ready' END AS state";

/// Which of a stream's recordings a caller sees.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Audience {
    Owner,
    /// Neither drafts nor failed ones.
    TokenHolder,
    /// No private ones either.
    Public,
}

impl Audience {
    /// Only managers see the untrimmed length.
    fn read(self, row: &Row) -> StoreResult<Recording> {
        let mut recording = recording(row)?;
        if let Some(trim) = recording.trim.filter(|_| self != Self::Owner) {
            recording.duration_ms =
                recording.duration_ms.min(trim.to_ms.unwrap_or(u64::MAX)).saturating_sub(trim.from_ms);
        }
        Ok(recording)
    }

    pub(super) const fn condition(self) -> &'static str {
        match self {
            Self::Owner => "deleted_at IS NULL",
            Self::TokenHolder => "deleted_at IS NULL AND recording_is_visible(recordings, 'token')",
            Self::Public => "deleted_at IS NULL AND recording_is_visible(recordings, 'public')",
        }
    }
}

/// Leaves the URLs empty.
fn recording(row: &Row) -> StoreResult<Recording> {
    let (hls, mp4, picture) = Default::default();
    read!(
        row,
        Recording {
            hls: hls,
            mp4: mp4,
            picture: picture,
            id,
            stream,
            title,
            state,
            private,
            stream_private,
            problem,
            started_at,
            series_started_at,
            media_from,
            next,
            keep,
            draft,
            trim,
            duration_ms,
            bytes,
            gaps
        }
    )
}

/// Recordings of a stream, newest first.
pub async fn list(
    db: &impl Db,
    stream: &StreamId,
    audience: Audience,
    after: Option<(OffsetDateTime, RecordingId)>,
    rows_max: i64,
) -> StoreResult<Vec<Recording>> {
    let visible = audience.condition();
    let sql = format!(
        "SELECT {COLUMNS} FROM recordings WHERE stream_id = $1 AND {visible}
           AND ($2::timestamptz IS NULL OR (started_at, id) < ($2, $3))
         ORDER BY started_at DESC, id DESC LIMIT $4"
    );
    let (at, id) = after.unzip();
    db.run(&sql, &[stream, &at, &id, &rows_max]).await?.all(|row| audience.read(row))
}

/// The recordings of all of an account's streams, newest first.
pub async fn of_owner(
    db: &impl Db,
    owner: UserId,
    after: Option<(OffsetDateTime, RecordingId)>,
    rows_max: i64,
) -> StoreResult<Vec<Recording>> {
    let sql = format!(
        "SELECT {COLUMNS} FROM recordings
         WHERE deleted_at IS NULL AND stream_id IN (SELECT id FROM streams WHERE manages(id, $1) AND deleted_at IS NULL)
           AND ($2::timestamptz IS NULL OR (started_at, id) < ($2, $3))
         ORDER BY started_at DESC, id DESC LIMIT $4"
    );
    let (at, id) = after.unzip();
    db.run(&sql, &[&owner, &at, &id, &rows_max]).await?.all(recording)
}

pub async fn get(
    db: &impl Db,
    stream: &StreamId,
    audience: Audience,
    id: RecordingId,
) -> StoreResult<Option<Recording>> {
    let sql = format!("SELECT {COLUMNS} FROM recordings WHERE stream_id = $1 AND id = $2 AND {}", audience.condition());
    db.run(&sql, &[stream, &id]).await?.first(|row| audience.read(row))
}

/// Starts recording a live stream, unless it is already being recorded. `None` if it is not live.
pub async fn start(db: &impl Db, stream: &StreamId) -> StoreResult<Option<Recording>> {
    let sql = "INSERT INTO recordings (stream_id, title) SELECT id, title FROM streams
               WHERE id = $1 AND EXISTS (SELECT 1 FROM broadcasts WHERE stream_id = $1 AND (ended_at IS NULL OR interrupted))
               ON CONFLICT DO NOTHING";
    db.run(sql, &[stream]).await?;
    let sql = format!("SELECT {COLUMNS} FROM recordings WHERE stream_id = $1 AND stopped_at IS NULL");
    db.run(&sql, &[stream]).await?.first(recording)
}

/// Stops a recording and its series.
pub async fn stop(db: &impl Db, stream: &StreamId, id: RecordingId) -> StoreResult<Option<Recording>> {
    let sql = format!(
        "UPDATE recordings SET stopped_at = coalesce(stopped_at, now())
         WHERE stream_id = $1 AND id = $2 AND deleted_at IS NULL RETURNING {COLUMNS}"
    );
    let stopped = db.run(&sql, &[stream, &id]).await?.first(recording)?;
    if stopped.is_some() {
        series::stop(db, stream, id).await?;
    }
    Ok(stopped)
}

pub async fn update(
    db: &impl Db,
    stream: &StreamId,
    id: RecordingId,
    UpdateRecording { title, private, keep }: &UpdateRecording,
) -> StoreResult<Option<Recording>> {
    let sql = format!(
        "UPDATE recordings SET title = coalesce($3, title), private = coalesce($4, private), draft = draft AND $4 IS NOT FALSE,
             keep = coalesce($5, keep)
         WHERE stream_id = $1 AND id = $2 AND deleted_at IS NULL RETURNING {COLUMNS}"
    );
    db.run(&sql, &[stream, &id, title, private, keep]).await?.first(recording)
}

/// Marks a recording for deletion, and returns its title if it exists.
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
                     AND (ended_at IS NULL OR interrupted OR coalesce(reconnect_until, ended_at + $2 * interval '1 second') > now()))";
    pg.run(sql, &[&DURATION_SECONDS_MIN, &LEGACY_WINDOW_SECONDS]).await.map(drop)
}

/// Removes the rows of recordings whose files an edge has deleted.
pub async fn forget(db: &impl Db, ids: &[RecordingId]) -> StoreResult<()> {
    db.run("DELETE FROM recordings WHERE id = ANY ($1) AND deleted_at IS NOT NULL", &[&ids]).await.map(drop)
}

pub async fn access(db: &impl Db, request: &RecordingAccessRequest) -> StoreResult<RecordingAccess> {
    let sql = "SELECT r.private, r.captions_revision,
                   EXISTS (SELECT 1 FROM tokens WHERE id = $3 AND revoked_at IS NOT NULL)
                   OR EXISTS (SELECT 1 FROM downloads WHERE token = $3 AND NOT may_download_stream(credential, s.id)) AS token_revoked,
                   CASE WHEN token_audience($3) <> 'owner' THEN recording_trim(r) END AS trim,
                   greatest(extract(epoch FROM coalesce(r.stopped_at, now()) - r.started_at), 0)::int8 AS duration_seconds
               FROM recordings r JOIN streams s ON s.id = r.stream_id JOIN users u ON u.id = s.owner_id
               WHERE r.stream_id = $1 AND r.id = $2 AND r.deleted_at IS NULL AND u.disabled_at IS NULL
                 AND (token_audience($3) = 'owner' OR NOT recording_is_withheld(r))";
    let rows = db.run(sql, &[&request.stream, &request.recording, &request.token]).await?;
    let found = rows.first(|row| {
        read!(
            row,
            RecordingAccess {
                exists: true,
                interval: None,
                private,
                token_revoked,
                duration_seconds,
                trim,
                captions_revision
            }
        )
    })?;
    Ok(found.unwrap_or_default())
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

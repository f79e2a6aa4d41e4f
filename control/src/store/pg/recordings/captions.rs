//! The captions that were uploaded for recordings.

use crate::store::pg::{Db, StoreResult, column};
use proto::{RecordingId, StreamId, api::CAPTION_LANGUAGES_MAX, internal::CaptionsRequest};

/// Locks a recording and gives it a new revision, which does not repeat after a restore. Returns its title if it exists.
pub async fn revise(db: &impl Db, stream: &StreamId, id: RecordingId) -> StoreResult<Option<String>> {
    let sql = "UPDATE recordings SET captions_revision = greatest(captions_revision + 1, time_to_ms(now()))
               WHERE stream_id = $1 AND id = $2 AND deleted_at IS NULL AND expired_at IS NULL RETURNING title";
    db.run(sql, &[stream, &id]).await?.first(|row| column(row, "title"))
}

/// What a language counts towards the storage quota, in bytes; 0 if it has no upload.
pub async fn size(db: &impl Db, id: RecordingId, language: &str) -> StoreResult<u64> {
    let sql = "SELECT coalesce(sum(pg_column_size(captions)), 0)::int8 AS bytes FROM recording_captions
               WHERE recording_id = $1 AND language = $2";
    db.run(sql, &[&id, &language]).await?.one(|row| column(row, "bytes"))
}

/// Saves a list of captions in JSON. Returns false if the recording has too many other languages.
pub async fn save(db: &impl Db, id: RecordingId, language: &str, json: &str) -> StoreResult<bool> {
    let sql = "INSERT INTO recording_captions SELECT $1, $2, $3::jsonb
               WHERE (SELECT count(*) FROM recording_captions WHERE recording_id = $1 AND language <> $2) < $4
               ON CONFLICT (recording_id, language) DO UPDATE SET captions = excluded.captions RETURNING language";
    Ok(db.run(sql, &[&id, &language, &json, &(CAPTION_LANGUAGES_MAX as u64)]).await?.first(|_| Ok(()))?.is_some())
}

pub async fn delete(db: &impl Db, id: RecordingId, language: &str) -> StoreResult<()> {
    db.run("DELETE FROM recording_captions WHERE recording_id = $1 AND language = $2", &[&id, &language])
        .await
        .map(drop)
}

/// A recording's uploaded languages, and the captions of one.
#[derive(Debug)]
pub struct Stored {
    pub languages: Vec<String>,
    /// As text, because a tree of JSON values takes twenty times the memory.
    pub json: String,
}

pub async fn get(db: &impl Db, request: &CaptionsRequest) -> StoreResult<Stored> {
    let sql = "SELECT ARRAY(SELECT language FROM recording_captions WHERE recording_id = $1 ORDER BY language) AS languages,
                   coalesce((SELECT captions::text FROM recording_captions WHERE recording_id = $1 AND language = $2), '[]') AS json";
    db.run(sql, &[&request.recording, &request.language]).await?.one(|row| read!(row, Stored { languages, json }))
}

//! Everything that a player's poll needs, in one statement.

use super::{
    Db, StoreResult, access, column,
    streams::{SELECT, StreamRow, stream},
};
use proto::{StreamId, access::Relation, secret::sha256_hex};

/// The number of newest recordings that a version covers: a default page, and one more to tell whether another follows.
pub const NEWEST_RECORDINGS: i64 = 51;
const VERSION_LEN: usize = 12;

#[derive(Debug)]
pub struct Status {
    pub stream: StreamRow,
    /// Changes whenever one of the stream's tokens is revoked.
    pub revocations: String,
    public_version: String,
    private_version: String,
}

impl Status {
    /// The public version does not reveal changes to private recordings.
    pub fn recordings_version(&self, relation: Relation) -> &str {
        if relation == Relation::Public { &self.public_version } else { &self.private_version }
    }
}

/// `None` if the stream does not exist or was deleted.
pub async fn get(db: &impl Db, id: &StreamId) -> StoreResult<Option<Status>> {
    let [public, private] = [Relation::Public, Relation::Token].map(|relation| {
        format!(
            "ARRAY(SELECT concat(r.id, r.private, r.draft, r.published_for, r.part_of, r.trim_from_ms, '-', r.trim_to_ms, r.stopped_at IS NULL, r.finished_at IS NULL, r.title)
                   FROM recordings r WHERE r.stream_id = $1 AND {} ORDER BY r.started_at DESC, r.id DESC LIMIT {NEWEST_RECORDINGS})::text",
            access::candidates(relation)
        )
    });
    let sql = format!(
        "SELECT s.*, {public} AS public_recordings, {private} AS private_recordings,
            (SELECT concat(count(*), ' ', max(revoked_at)) FROM tokens WHERE stream_id = $1 AND revoked_at IS NOT NULL) AS revocations
         FROM ({SELECT} WHERE s.id = $1 AND s.deleted_at IS NULL) s"
    );
    let version = |recordings: String| format!("{:.VERSION_LEN$}", sha256_hex(recordings.as_bytes()));
    db.run(&sql, &[id]).await?.first(|row| {
        Ok(Status {
            stream: stream(row)?,
            revocations: column(row, "revocations")?,
            public_version: version(column(row, "public_recordings")?),
            private_version: version(column(row, "private_recordings")?),
        })
    })
}

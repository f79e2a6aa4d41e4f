//! Everything that a player's poll needs, in one statement.

use super::{
    Db, StoreResult, column,
    recordings::Audience,
    streams::{SELECT, StreamRow, stream},
};
use proto::{StreamId, secret::sha256_hex};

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
    pub fn recordings_version(&self, audience: Audience) -> &str {
        match audience {
            Audience::Public => &self.public_version,
            Audience::Owner | Audience::TokenHolder => &self.private_version,
        }
    }
}

/// `None` if the stream does not exist or was deleted.
pub async fn get(db: &impl Db, id: &StreamId) -> StoreResult<Option<Status>> {
    let [public, private] = [Audience::Public, Audience::TokenHolder].map(|audience| {
        format!(
            "ARRAY(SELECT concat(id, private, draft, recording_trim(recordings), stopped_at IS NULL, finished_at IS NULL, title) FROM recordings
                   WHERE stream_id = $1 AND {} ORDER BY started_at DESC, id DESC LIMIT {NEWEST_RECORDINGS})::text",
            audience.condition()
        )
    });
    let sql = format!(
        "SELECT stream.*, {public} AS public_recordings, {private} AS private_recordings,
            (SELECT concat(count(*), ' ', max(revoked_at)) FROM tokens WHERE stream_id = $1 AND revoked_at IS NOT NULL) AS revocations
         FROM ({SELECT} WHERE s.id = $1 AND s.deleted_at IS NULL) stream"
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

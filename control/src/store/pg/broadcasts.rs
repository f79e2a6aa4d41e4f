//! The history of broadcasts. The claim statements start and end them.

use super::{Db, Pg, StoreResult};
use proto::{BroadcastId, SessionId, StreamId, api::Broadcast};
use time::OffsetDateTime;

/// Broadcasts of a stream or of all, newest first.
pub async fn list(
    pg: &Pg,
    stream: Option<&StreamId>,
    after: Option<(OffsetDateTime, BroadcastId)>,
    rows_max: i64,
) -> StoreResult<Vec<Broadcast>> {
    let sql = "SELECT b.id, stream_id AS stream, s.title, node, epoch, protocol, session_id AS session, started_at, peak_viewers,
                      CASE WHEN ended_at IS NULL OR interrupted THEN s.rehearsal ELSE b.rehearsal END AS rehearsal,
                      CASE WHEN NOT interrupted THEN ended_at END AS ended_at, CASE WHEN NOT interrupted THEN reason END AS reason
               FROM broadcasts b JOIN streams s ON s.id = stream_id
               WHERE ($1::text IS NULL OR stream_id = $1) AND ($2::timestamptz IS NULL OR (started_at, b.id) < ($2, $3))
               ORDER BY started_at DESC, b.id DESC LIMIT $4";
    let (at, id) = after.unzip();
    let answer = pg.urgent(sql, &[&stream, &at, &id, &rows_max]).await?;
    answer.all(|row| {
        read!(
            row,
            Broadcast {
                id,
                stream,
                title,
                node,
                epoch,
                protocol,
                session,
                started_at,
                rehearsal,
                ended_at,
                reason,
                peak_viewers
            }
        )
    })
}

/// Marks an already ended broadcast as kicked, because its publisher, who may be about to reconnect, was kicked.
pub async fn kicked(pg: &Pg, session: SessionId) -> StoreResult<()> {
    let sql = "UPDATE broadcasts SET reason = 'kicked'
               WHERE session_id = $1 AND ended_at IS NOT NULL AND reason NOT IN ('revoked', 'taken_over')";
    pg.urgent(sql, &[&session]).await.map(drop)
}

/// The stream's running broadcast is no longer only a rehearsal.
pub async fn went_live(db: &impl Db, stream: &StreamId) -> StoreResult<()> {
    let sql = "UPDATE broadcasts SET rehearsal = false WHERE stream_id = $1 AND (ended_at IS NULL OR interrupted)";
    db.run(sql, &[stream]).await.map(drop)
}

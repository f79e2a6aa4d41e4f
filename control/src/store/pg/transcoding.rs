//! Which streams may be transcoded, to which ladder, and at which latency they are packaged.

use super::{Db, StoreResult, column};
use proto::{
    StreamId,
    api::{Site, VideoMode},
    internal::TranscodingPolicy,
};

/// Holds for the stream of claim `c` while it counts towards its owner's quota, given its health `h`.
pub(super) const ACTIVE: &str = "h.session_id = c.session_id AND h.health #> '{transcoding,active}' = 'true'";

/// The policies of those `streams` that exist.
///
/// An owner's active streams hold its slots in the order in which they became active, so none can displace another. Streams that became
/// active together are ordered by the start of their broadcasts. Any other stream is allowed while a slot is free.
pub async fn policies(
    db: &impl Db,
    streams: &[StreamId],
    site: &Site,
    default_limit: Option<u64>,
) -> StoreResult<Vec<TranscodingPolicy>> {
    let sql = format!(
        "WITH requested AS (
             SELECT s.id, s.owner_id, coalesce(s.ladder, $2) AS ladder, coalesce(s.latency, $4) AS latency,
                    coalesce(s.video, $5, (SELECT default_video FROM installation)) AS video,
                    coalesce(q.transcoded_streams, $3, -1) AS slots
             FROM streams s LEFT JOIN user_quotas q ON q.user_id = s.owner_id WHERE s.id = ANY ($1) AND s.deleted_at IS NULL
         ), active AS (
             SELECT s.id, s.owner_id,
                    row_number() OVER (PARTITION BY s.owner_id ORDER BY h.transcoding_since, b.started_at, s.id) AS slot
             FROM streams s JOIN claims c ON c.stream_id = s.id AND c.state = 'live'
             JOIN stream_health h ON h.stream_id = s.id LEFT JOIN broadcasts b ON b.id = c.broadcast_id
             WHERE s.owner_id IN (SELECT owner_id FROM requested WHERE slots >= 0) AND s.deleted_at IS NULL AND {ACTIVE}
         )
         SELECT r.id AS stream, r.owner_id AS owner, r.ladder, r.latency, r.video, r.slots < 0 OR coalesce(a.slot, used.slots + 1, 1) <= r.slots AS allowed
         FROM requested r LEFT JOIN active a USING (id)
         LEFT JOIN (SELECT owner_id, count(*) AS slots FROM active GROUP BY 1) used ON used.owner_id = r.owner_id
         ORDER BY r.id"
    );
    let answer = db
        .run(
            &sql,
            &[&streams, &site.default_ladder.as_slice(), &default_limit, &site.default_latency, &site.default_video],
        )
        .await?;
    answer.all(|row| read!(row, TranscodingPolicy { stream, ladder, allowed, owner, latency, video }))
}

/// The default without `DEFAULT_VIDEO`.
pub async fn default_video(db: &impl Db) -> StoreResult<VideoMode> {
    db.run("SELECT default_video FROM installation", &[]).await?.one(|row| column(row, "default_video"))
}

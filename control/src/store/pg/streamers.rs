//! Handles and public profiles.

use super::{
    Db, StoreResult, column,
    streams::{SELECT, StreamRow, stream},
};
use proto::{
    UserId,
    api::{PastBroadcast, Streamer},
};

pub async fn handle_of(db: &impl Db, id: UserId) -> StoreResult<Option<String>> {
    db.run("SELECT handle FROM users WHERE id = $1", &[&id]).await?.first(|row| column(row, "handle"))
}

/// Changes an account's handle, and reserves the previous one for 90 days. False if the handle is taken.
pub async fn set_handle(db: &impl Db, id: UserId, handle: &str) -> StoreResult<bool> {
    let free = db.run("SELECT handle_is_free($1, $2) AS free", &[&handle, &id]).await?;
    if !free.one(|row| column(row, "free"))? {
        return Ok(false);
    }
    for sql in [
        "DELETE FROM former_handles WHERE handle = $1
            OR user_id = $2 AND EXISTS (SELECT 1 FROM users WHERE id = $2 AND handle <> $1)",
        "INSERT INTO former_handles SELECT handle, id, now() + interval '90 days' FROM users WHERE id = $2 AND handle <> $1",
        "UPDATE users SET handle = $1 WHERE id = $2",
    ] {
        db.run(sql, &[&handle, &id]).await?;
    }
    Ok(true)
}

/// An account that is enabled and has a public stream, by its current or previous handle. Its streams and broadcasts are left out.
pub async fn find(db: &impl Db, handle: &str) -> StoreResult<Option<(UserId, Streamer)>> {
    let sql = "SELECT u.id, u.handle, u.display_name, (SELECT id FROM pictures WHERE user_id = u.id) AS picture FROM users u
               WHERE u.id = coalesce((SELECT id FROM users WHERE handle = $1),
                                     (SELECT user_id FROM former_handles WHERE handle = $1 AND until > now()))
                 AND u.disabled_at IS NULL
                 AND EXISTS (SELECT 1 FROM streams WHERE owner_id = u.id AND visibility = 'public' AND deleted_at IS NULL)";
    let answer = db.run(sql, &[&handle]).await?;
    answer.first(|row| {
        let found = read!(
            row,
            Streamer { live: Vec::new(), scheduled: Vec::new(), recent: Vec::new(), handle, display_name, picture }
        );
        Ok((column(row, "id")?, found?))
    })
}

/// An owner's public streams: first the live ones, latest start first, then the scheduled ones, soonest first.
pub async fn present(db: &impl Db, owner: UserId, rows_max: i64) -> StoreResult<Vec<StreamRow>> {
    let sql = format!(
        "{SELECT} WHERE s.owner_id = $1 AND s.visibility = 'public' AND s.deleted_at IS NULL
           AND (c.stream_id IS NOT NULL AND NOT s.rehearsal OR s.starts_at > now())
         ORDER BY c.since DESC NULLS LAST, s.starts_at, s.id LIMIT $2"
    );
    db.run(&sql, &[&owner, &rows_max]).await?.all(stream)
}

/// An owner's last broadcasts that were public from their start, of streams that still are.
pub async fn recent(db: &impl Db, owner: UserId, rows_max: i64) -> StoreResult<Vec<PastBroadcast>> {
    let sql = "SELECT s.id AS stream, s.title, b.started_at, b.ended_at FROM streams s
               CROSS JOIN LATERAL (SELECT started_at, ended_at FROM broadcasts
                   WHERE stream_id = s.id AND public AND ended_at IS NOT NULL AND NOT interrupted ORDER BY started_at DESC LIMIT $2) b
               WHERE s.owner_id = $1 AND s.visibility = 'public' AND s.deleted_at IS NULL
               ORDER BY b.started_at DESC LIMIT $2";
    let answer = db.run(sql, &[&owner, &rows_max]).await?;
    answer.all(|row| read!(row, PastBroadcast { stream, title, started_at, ended_at }))
}

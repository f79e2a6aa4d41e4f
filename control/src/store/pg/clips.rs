//! Clip links. Only the hash of a link's code is stored.

use super::{
    Db, Row, StoreResult,
    access::{self, account_columns, period_columns},
    column,
};
use proto::{
    StreamId, TokenId, UserId,
    access::{Action, CredentialKind, Periods, What, Who, decide},
    api::Clip,
};
use time::OffsetDateTime;

const COLUMNS: &str = r#"c.id, c.title, c.starts_at AS "from", c.ends_at AS "to", c.created_at, c.expires_at"#;

fn clip(row: &Row) -> StoreResult<Clip> {
    read!(row, Clip { id, title, from, to, created_at, expires_at })
}

pub async fn insert(db: &impl Db, stream: &StreamId, by: UserId, clip: &Clip, code_hash: &str) -> StoreResult<Clip> {
    let sql = format!(
        "INSERT INTO clips AS c (id, stream_id, made_by, code_hash, title, starts_at, ends_at, expires_at)
         VALUES ($1, $2, $3, $4, $5, $6, $7, $8) RETURNING {COLUMNS}"
    );
    let Clip { id, title, from, to, expires_at, .. } = clip;
    db.run(&sql, &[id, stream, &by, &code_hash, title, from, to, expires_at]).await?.one(self::clip)
}

pub async fn count_valid(db: &impl Db, stream: &StreamId) -> StoreResult<i64> {
    let sql = "SELECT count(*) AS n FROM clips WHERE stream_id = $1 AND expires_at > now()";
    db.run(sql, &[stream]).await?.one(|row| column(row, "n"))
}

/// The valid links of a stream, newest first.
pub async fn list(
    db: &impl Db,
    stream: &StreamId,
    after: Option<(OffsetDateTime, TokenId)>,
    rows_max: i64,
) -> StoreResult<Vec<Clip>> {
    let sql = format!(
        "SELECT {COLUMNS} FROM clips c WHERE stream_id = $1 AND expires_at > now()
           AND ($2::timestamptz IS NULL OR (created_at, id) < ($2, $3)) ORDER BY created_at DESC, id DESC LIMIT $4"
    );
    let (at, id) = after.unzip();
    db.run(&sql, &[stream, &at, &id, &rows_max]).await?.all(clip)
}

/// The clip with this code, if the rule lets its link be opened.
pub async fn open(db: &impl Db, stream: &StreamId, code_hash: &str) -> StoreResult<Option<Clip>> {
    let sql = format!(
        "SELECT {COLUMNS}, c.starts_at, c.ends_at, {}, {}, u.disabled_at IS NOT NULL AS is_suspended
         FROM clips c JOIN streams s ON s.id = c.stream_id JOIN users u ON u.id = s.owner_id LEFT JOIN users a ON a.id = c.made_by
         WHERE c.code_hash = $2 AND s.id = $1 AND s.deleted_at IS NULL",
        period_columns!(),
        account_columns!()
    );
    let allowed = |row: &Row| {
        let credential = CredentialKind::Clip(access::clip_grant(row)?);
        let who = Who { credential, issuer: access::account(row)?.issuer() };
        let periods = Periods { is_suspended: column(row, "is_suspended")?, ..access::periods(row)? };
        decide(who, What::Stream(&periods), Action::See, kit::clock::unix_ms()).ok().map(|_| clip(row)).transpose()
    };
    Ok(db.run(&sql, &[stream, &code_hash]).await?.first(allowed)?.flatten())
}

/// Returns its title if it existed.
pub async fn revoke(db: &impl Db, stream: &StreamId, id: TokenId) -> StoreResult<Option<String>> {
    let sql = "DELETE FROM clips WHERE stream_id = $1 AND id = $2 RETURNING title";
    db.run(sql, &[stream, &id]).await?.first(|row| column(row, "title"))
}

/// Revokes every link, and returns the stream of each.
pub async fn revoke_everywhere(db: &impl Db) -> StoreResult<Vec<StreamId>> {
    db.run("DELETE FROM clips RETURNING stream_id", &[]).await?.all(|row| column(row, "stream_id"))
}

/// Revokes the links of one stream, of one account, or of that account for that stream.
pub async fn revoke_all(db: &impl Db, stream: Option<&StreamId>, by: Option<UserId>) -> StoreResult<()> {
    let sql = "DELETE FROM clips WHERE num_nonnulls($1, $2) > 0 AND ($1::text IS NULL OR stream_id = $1) AND ($2::uuid IS NULL OR made_by = $2)";
    db.run(sql, &[&stream, &by]).await.map(drop)
}

//! Publish and play tokens. The token itself is not stored, because its signature authenticates it.

use super::{
    Db, Param, Row, StoreResult,
    access::{self, account_columns, period_columns, token_columns},
    column,
};
use crate::domain::token::ACCOUNT_PREFIX;
use proto::{
    StreamId, TokenId, UserId,
    access::{Action, CredentialKind, Relation, What, Who, decide},
    api::Token,
};
use std::collections::HashMap;
use time::OffsetDateTime;

/// Own tokens that one statement reads for a check.
const CHECKED_MAX: u64 = 10_000;

const COLUMNS: &str = "id, action, single_use, code_hash IS NOT NULL AS link, name, viewer_id, max_viewers, ip, created_at, expires_at, revoked_at";

fn token(row: &Row) -> StoreResult<Token> {
    read!(
        row,
        Token { id, action, single_use, link, name, viewer_id, max_viewers, ip, created_at, expires_at, revoked_at }
    )
}

/// Stores a token, with the hash of its code if it has one.
pub async fn insert(
    db: &impl Db,
    stream: &StreamId,
    made_by: UserId,
    token: &Token,
    code_hash: Option<&str>,
) -> StoreResult<()> {
    let Token { id, action, single_use, name, viewer_id, max_viewers, ip, created_at, expires_at, .. } = token;
    let sql =
        "INSERT INTO tokens (id, stream_id, made_by, action, single_use, ip, created_at, expires_at, code_hash, name, viewer_id, max_viewers)
               VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12)";
    db.run(
        sql,
        &[
            id,
            stream,
            &made_by,
            action,
            single_use,
            ip,
            created_at,
            expires_at,
            &code_hash,
            name,
            viewer_id,
            max_viewers,
        ],
    )
    .await
    .map(drop)
}

/// Counts the valid tokens that a stream's managers issued.
pub async fn count_valid(db: &impl Db, stream: &StreamId) -> StoreResult<i64> {
    let sql = "SELECT count(*) AS n FROM tokens WHERE stream_id = $1 AND user_id IS NULL AND revoked_at IS NULL AND expires_at > now()";
    db.run(sql, &[stream]).await?.one(|row| column(row, "n"))
}

/// The relation that an account's own token grants now. `None` if it does not even allow seeing the stream.
fn own_relation(row: &Row, taken_as: Relation) -> StoreResult<Option<Relation>> {
    let who = Who { credential: CredentialKind::Own(taken_as), issuer: access::account(row)?.issuer() };
    let periods = access::periods(row)?;
    let decision = decide(who, What::Stream(&periods), Action::See, kit::clock::unix_ms());
    if decision.is_ok() { Ok(who.relation()) } else { Ok(None) }
}

/// An account's own play token, and whether this request created it.
#[derive(Debug)]
pub struct Joined {
    pub token: Token,
    pub is_new: bool,
}

/// An account's own play token for its present relation that is valid for at least `seconds`. `None` if it may not watch.
///
/// Changes to the stream and the account wait until the transaction ends, so they find the token.
pub async fn join(db: &impl Db, stream: &StreamId, user: UserId, seconds: u64) -> StoreResult<Option<Joined>> {
    db.run("SELECT 1 FROM users u, streams s WHERE s.id = $1 AND u.id = $2 FOR SHARE", &[stream, &user]).await?;
    let sql = concat!(
        "SELECT known.*, ",
        period_columns!(),
        ", ",
        account_columns!(),
        " FROM streams s JOIN users a ON a.id = $2 LEFT JOIN (
             SELECT id, action, single_use, false AS link, name, viewer_id, max_viewers, ip, created_at, expires_at, revoked_at FROM tokens
             WHERE user_id = $2 AND stream_id = $1 AND revoked_at IS NULL AND expires_at > now() + $3 * interval '1 second') known ON true
          WHERE s.id = $1 AND s.deleted_at IS NULL"
    );
    let rows = db.run(sql, &[stream, &user, &seconds]).await?;
    let Some(relation) = rows.first(|row| own_relation(row, Relation::Token))?.flatten() else { return Ok(None) };
    let known = rows.all(|row| column::<Option<TokenId>>(row, "id")?.map(|_| token(row)).transpose())?;
    if let Some(token) = known.into_iter().flatten().find(|token| token.id.own_relation() == Some(relation)) {
        return Ok(Some(Joined { token, is_new: false }));
    }
    let sql = format!(
        "INSERT INTO tokens (id, stream_id, made_by, user_id, action, single_use, expires_at, name, viewer_id)
         SELECT $3, $1, $2, $2, 'play', false, now() + interval '1 day', left(display_name, 60), $4::text || id_text($2)
         FROM users WHERE id = $2 RETURNING {COLUMNS}"
    );
    let id = TokenId::own(relation, kit::random::bytes());
    let token = db.run(&sql, &[stream, &user, &id, &ACCOUNT_PREFIX]).await?.one(token)?;
    Ok(Some(Joined { token, is_new: true }))
}

/// Tokens that were revoked in the database, and have yet to be announced.
pub type Revoked = Vec<(StreamId, Token)>;

/// Expired tokens are included, because sessions outlast their token.
async fn revoke_where(db: &impl Db, condition: &str, params: &[&dyn Param]) -> StoreResult<Revoked> {
    let sql = format!(
        "UPDATE tokens SET revoked_at = now() WHERE revoked_at IS NULL AND {condition} RETURNING stream_id, {COLUMNS}"
    );
    db.run(&sql, params).await?.all(|row| Ok((column(row, "stream_id")?, token(row)?)))
}

/// Revokes accounts' own tokens that no longer grant access, or whose id encodes a higher relation than the account now
/// has (edges trust the id). `None` selects all streams or accounts.
pub async fn revoke_lapsed(db: &impl Db, stream: Option<&StreamId>, user: Option<UserId>) -> StoreResult<Revoked> {
    let sql = concat!(
        "SELECT t.id, s.deleted_at IS NOT NULL AS is_deleted, ",
        period_columns!(),
        ", ",
        account_columns!(),
        " FROM tokens t JOIN streams s ON s.id = t.stream_id LEFT JOIN users a ON a.id = t.user_id
          WHERE t.user_id IS NOT NULL AND t.revoked_at IS NULL AND ($1::text IS NULL OR t.stream_id = $1) AND ($2::uuid IS NULL OR t.user_id = $2)
            AND (num_nonnulls($1, $2) > 0 OR t.expires_at > now()) AND ($3::uuid IS NULL OR t.id > $3) ORDER BY t.id LIMIT $4"
    );
    let check = |row: &Row| {
        let id: TokenId = column(row, "id")?;
        let gives = own_relation(row, id.own_relation().unwrap_or(Relation::Audience))?;
        Ok((id, column::<bool>(row, "is_deleted")? || gives.is_none() || gives < id.own_relation()))
    };
    let mut lapsed = Vec::new();
    let mut after = None;
    loop {
        let page = db.run(sql, &[&stream, &user, &after, &CHECKED_MAX]).await?.all(check)?;
        lapsed.extend(page.iter().filter(|(_, has_lapsed)| *has_lapsed).map(|(id, _)| *id));
        after = page.last().map(|(id, _)| *id);
        if (page.len() as u64) < CHECKED_MAX {
            break;
        }
    }
    if lapsed.is_empty() {
        return Ok(Vec::new());
    }
    revoke_ids(db, &lapsed).await
}

pub async fn revoke_ids(db: &impl Db, ids: &[TokenId]) -> StoreResult<Revoked> {
    revoke_where(db, "id = ANY ($1)", &[&ids]).await
}

/// [`revoke_all`] for every stream.
pub async fn revoke_everywhere(db: &impl Db) -> StoreResult<Revoked> {
    revoke_where(db, "expires_at > now() - interval '1 day'", &[]).await
}

/// Revokes the tokens that an account took for itself.
pub async fn revoke_own(db: &impl Db, user: UserId) -> StoreResult<Revoked> {
    revoke_where(db, "user_id = $1", &[&user]).await
}

/// What becomes of the tokens that have a link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Links {
    Keep,
    Revoke,
}

/// Revokes the tokens that an account issued as a manager.
pub async fn revoke_issued(db: &impl Db, stream: &StreamId, user: UserId, links: Links) -> StoreResult<Revoked> {
    let with_links = links == Links::Revoke;
    let condition = "stream_id = $1 AND made_by = $2 AND user_id IS NULL AND ($3 OR code_hash IS NULL)";
    revoke_where(db, condition, &[stream, &user, &with_links]).await
}

pub async fn revoke_viewer(db: &impl Db, stream: &StreamId, viewer_id: &str) -> StoreResult<Revoked> {
    revoke_where(db, "stream_id = $1 AND viewer_id = $2", &[stream, &viewer_id]).await
}

/// The tokens that a stream's managers issued, newest first.
pub async fn list(
    db: &impl Db,
    stream: &StreamId,
    after: Option<(OffsetDateTime, TokenId)>,
    rows_max: i64,
) -> StoreResult<Vec<Token>> {
    let sql = format!(
        "SELECT {COLUMNS} FROM tokens
         WHERE stream_id = $1 AND user_id IS NULL AND ($2::timestamptz IS NULL OR (created_at, id) < ($2, $3))
         ORDER BY created_at DESC, id DESC LIMIT $4"
    );
    let (at, id) = after.unzip();
    db.run(&sql, &[stream, &at, &id, &rows_max]).await?.all(token)
}

/// What identifies the holder of a token to the stream's owner.
#[derive(Debug, Clone, Default)]
pub struct Labels {
    pub name: Option<String>,
    pub viewer_id: Option<String>,
}

pub async fn labels(db: &impl Db, ids: &[TokenId]) -> StoreResult<HashMap<TokenId, Labels>> {
    let rows = db.run("SELECT id, name, viewer_id FROM tokens WHERE id = ANY($1)", &[&ids]).await?;
    let found = rows.all(|row| Ok((column(row, "id")?, read!(row, Labels { name, viewer_id })?)))?;
    Ok(found.into_iter().collect())
}

/// Revokes one token of a stream; `None` when it has no such token. Revoking twice keeps the first time.
pub async fn revoke(db: &impl Db, stream: &StreamId, id: TokenId) -> StoreResult<Option<Token>> {
    let sql = format!(
        "UPDATE tokens SET revoked_at = coalesce(revoked_at, now()) WHERE id = $1 AND stream_id = $2 RETURNING {COLUMNS}"
    );
    db.run(&sql, &[&id, stream]).await?.first(token)
}

/// Revokes and returns a stream's tokens that are valid, or have expired within a day: sessions and playbacks outlast their token.
pub async fn revoke_all(db: &impl Db, stream: &StreamId) -> StoreResult<Vec<Token>> {
    let sql = format!(
        "UPDATE tokens SET revoked_at = now() WHERE stream_id = $1 AND revoked_at IS NULL AND expires_at > now() - interval '1 day'
         RETURNING {COLUMNS}"
    );
    db.run(&sql, &[stream]).await?.all(token)
}

/// A page of unexpired tokens, ordered by id, for refilling Redis after data loss.
pub async fn unexpired(db: &impl Db, after: Option<TokenId>, rows_max: i64) -> StoreResult<Vec<Token>> {
    let sql = format!(
        "SELECT {COLUMNS} FROM tokens WHERE expires_at > now() AND ($1::uuid IS NULL OR id > $1) ORDER BY id LIMIT $2"
    );
    db.run(&sql, &[&after, &rows_max]).await?.all(token)
}

/// A stream's valid token by the hash of its code.
pub async fn by_code(db: &impl Db, stream: &StreamId, code_hash: &str) -> StoreResult<Option<Token>> {
    let sql = format!(
        "SELECT {COLUMNS} FROM tokens WHERE code_hash = $1 AND stream_id = $2 AND revoked_at IS NULL AND expires_at > now()
           AND EXISTS (SELECT 1 FROM streams s JOIN users u ON u.id = s.owner_id WHERE s.id = $2 AND u.disabled_at IS NULL)"
    );
    db.run(&sql, &[&code_hash, stream]).await?.first(token)
}

/// What a token gives. `None` unless it was issued, has not expired, was not revoked or withdrawn, and its stream exists.
pub async fn holder(db: &impl Db, stream: &StreamId, id: TokenId) -> StoreResult<Option<Relation>> {
    Ok(facts(db, stream, id).await?.and_then(|who| who.relation()))
}

/// A token and its issuer. `None` if the token has ended for good.
pub async fn facts(db: &impl Db, stream: &StreamId, id: TokenId) -> StoreResult<Option<Who>> {
    let sql = concat!(
        "SELECT ",
        token_columns!(),
        ", ",
        account_columns!(),
        " FROM tokens t JOIN streams s ON s.id = t.stream_id LEFT JOIN users a ON a.id = t.made_by
          WHERE t.id = $1 AND t.stream_id = $2 AND t.revoked_at IS NULL AND t.expires_at > now() AND s.deleted_at IS NULL"
    );
    let who = |row: &Row| {
        let issuer = access::account(row)?.issuer();
        Ok(access::credential(row, id)?.map(|credential| Who { credential, issuer }))
    };
    Ok(db.run(sql, &[&id, stream]).await?.first(who)?.flatten())
}

pub async fn is_revoked(db: &impl Db, id: TokenId) -> StoreResult<bool> {
    Ok(db.run("SELECT 1 FROM tokens WHERE id = $1 AND revoked_at IS NOT NULL", &[&id]).await?.changed == 1)
}

//! What SSO sign-ins show about an account.

use super::{Db, StoreResult, column};
use crate::domain::account::Email;
use proto::{StreamId, UserId};

/// Keeps the account's email out of audiences until a sign-in verifies it.
pub async fn distrust_email(db: &impl Db, id: UserId) -> StoreResult<()> {
    db.run("UPDATE users SET email_distrusted = true WHERE id = $1", &[&id]).await.map(drop)
}

pub async fn is_distrusted(db: &impl Db, id: UserId) -> StoreResult<bool> {
    Ok(db.run("SELECT 1 FROM users WHERE id = $1 AND email_distrusted", &[&id]).await?.changed == 1)
}

/// False if another account has that email.
pub async fn set_email(db: &impl Db, id: UserId, email: &Email) -> StoreResult<bool> {
    let sql = "UPDATE users SET email = $2
               WHERE id = $1 AND NOT EXISTS (SELECT 1 FROM users WHERE lower(email) = lower($2) AND id <> $1)";
    Ok(db.run(sql, &[&id, email]).await?.changed == 1)
}

/// A sign-in also accepts an invitation.
pub async fn note_sign_in(db: &impl Db, id: UserId, groups_overage: bool, claims: Option<String>) -> StoreResult<()> {
    let sql = "UPDATE users SET sso_groups_overage = $2, sso_claims = $3, invited_with = NULL WHERE id = $1";
    db.run(sql, &[&id, &groups_overage, &claims]).await.map(drop)
}

pub async fn claims(db: &impl Db, id: UserId) -> StoreResult<Option<String>> {
    let sql = "SELECT sso_claims FROM users WHERE id = $1 AND company_subject IS NOT NULL AND sso_claims IS NOT NULL";
    db.run(sql, &[&id]).await?.first(|row| column(row, "sso_claims"))
}

/// What a stream's audience is defined by, but the SSO provider has not supplied for an account: its groups, or a
/// verified email.
#[derive(Debug)]
pub struct Missing {
    pub groups: bool,
    pub email: bool,
}

pub async fn missing_for(db: &impl Db, stream: &StreamId, user: UserId) -> StoreResult<Option<Missing>> {
    let sql = "SELECT u.sso_groups_overage AND s.audience -> 'groups' -> 0 IS NOT NULL AS groups,
                      u.email_distrusted AND s.audience -> 'users' -> 0 IS NOT NULL AS email
               FROM streams s, users u WHERE s.id = $1 AND u.id = $2 AND u.company_subject IS NOT NULL";
    db.run(sql, &[stream, &user]).await?.first(|row| read!(row, Missing { groups, email }))
}

/// Enabled SSO accounts.
#[derive(Debug)]
pub struct Counts {
    pub unverified: u64,
    pub overage: u64,
}

pub async fn counts(db: &impl Db) -> StoreResult<Counts> {
    let sql = "SELECT count(*) FILTER (WHERE NOT company_verified) AS unverified, count(*) FILTER (WHERE sso_groups_overage) AS overage
               FROM users WHERE company_subject IS NOT NULL AND disabled_at IS NULL";
    db.run(sql, &[]).await?.one(|row| read!(row, Counts { unverified, overage }))
}

//! Accounts.

use super::{Db, Row, StoreResult, column};
use crate::domain::account::{Email, LOCAL_ADMIN_EMAIL};
use proto::{
    UserId,
    api::{UpdateUser, User, UserRole},
};
use time::OffsetDateTime;

/// The unique constraint on emails.
pub const EMAIL_UNIQUE: &str = "users_email";

const COLUMNS: &str = "id, email, display_name, role, created_at, disabled_at, totp IS NOT NULL AS two_factor,
    company_subject IS NOT NULL AS sso, watch_only AND role <> 'admin' AS watch_only,
    (SELECT nullif(count(*), 0) FROM streams WHERE owner_id = users.id AND deleted_at IS NULL) AS streams,
    (SELECT p.id FROM pictures p WHERE p.user_id = users.id) AS picture,
    CASE WHEN invited_with = password_hash AND company_subject IS NULL THEN coalesce(
        (SELECT jsonb_build_object('expires_at', r.expires_at, 'mail_queued', m.code IS NOT NULL, 'mail_error', m.error)
         FROM password_resets r LEFT JOIN mail_queue m ON m.user_id = r.user_id AND m.code_hash = r.hash
         WHERE r.user_id = users.id AND NOT r.self_service AND r.expires_at > now()),
        jsonb_build_object('mail_queued', false)) END AS invitation";

fn user(row: &Row) -> StoreResult<User> {
    read!(
        row,
        User {
            id,
            email,
            display_name,
            role,
            created_at,
            picture,
            two_factor,
            sso,
            disabled_at,
            watch_only,
            streams,
            invitation
        }
    )
}

/// Creates an account; `None` when the email is taken.
pub async fn insert(
    db: &impl Db,
    id: UserId,
    email: &Email,
    display_name: &str,
    role: UserRole,
    password_hash: &str,
) -> StoreResult<Option<User>> {
    let sql = format!(
        "INSERT INTO users (id, email, display_name, role, password_hash) VALUES ($1, $2, $3, $4, $5)
         ON CONFLICT ((lower(email))) DO NOTHING RETURNING {COLUMNS}"
    );
    db.run(&sql, &[&id, email, &display_name, &role, &password_hash]).await?.first(user)
}

/// Completes a new account whose email an administrator or the identity provider gave.
pub async fn provision(db: &impl Db, id: UserId, watch_only: bool) -> StoreResult<User> {
    let sql = format!("UPDATE users SET email_claimed_at = NULL, watch_only = $2 WHERE id = $1 RETURNING {COLUMNS}");
    db.run(&sql, &[&id, &watch_only]).await?.one(user)
}

/// Records whether the account exists only because registration is open. Returns whether that changed.
pub async fn set_self_registered(db: &impl Db, id: UserId, is_self_registered: bool) -> StoreResult<bool> {
    let sql = "UPDATE users SET self_registered = $2 WHERE id = $1 AND self_registered <> $2";
    Ok(db.run(sql, &[&id, &is_self_registered]).await?.changed == 1)
}

/// Marks a new account as invited, until its password changes.
pub async fn mark_invited(db: &impl Db, id: UserId) -> StoreResult<()> {
    db.run("UPDATE users SET invited_with = password_hash WHERE id = $1", &[&id]).await.map(drop)
}

/// Those of `emails` that have an account.
pub async fn existing(db: &impl Db, emails: Vec<&str>) -> StoreResult<Vec<String>> {
    let sql = "SELECT given FROM unnest($1) given WHERE EXISTS (SELECT 1 FROM users WHERE lower(email) = lower(given))";
    db.run(sql, &[&emails]).await?.all(|row| column(row, "given"))
}

/// Returns whether the groups changed.
pub async fn set_groups(db: &impl Db, id: UserId, groups: &[String]) -> StoreResult<bool> {
    let sql = "UPDATE users SET sso_groups = $2 WHERE id = $1 AND sso_groups <> $2";
    Ok(db.run(sql, &[&id, &groups.to_vec()]).await?.changed == 1)
}

pub async fn by_email(db: &impl Db, email: &Email) -> StoreResult<Option<(User, String)>> {
    let sql = format!("SELECT {COLUMNS}, password_hash FROM users WHERE lower(email) = lower($1)");
    db.run(&sql, &[email]).await?.first(|row| Ok((user(row)?, column(row, "password_hash")?)))
}

/// Sets or removes the TOTP secret, with the period of the code that confirmed it.
pub async fn set_totp(db: &impl Db, id: UserId, totp: Option<(&[u8], u64)>) -> StoreResult<Option<User>> {
    let sql = format!("UPDATE users SET totp = $2, totp_period = coalesce($3, 0) WHERE id = $1 RETURNING {COLUMNS}");
    let (secret, period) = totp.unzip();
    db.run(&sql, &[&id, &secret, &period]).await?.first(user)
}

pub async fn totp(db: &impl Db, id: UserId) -> StoreResult<Option<Vec<u8>>> {
    let found = db.run("SELECT totp FROM users WHERE id = $1", &[&id]).await?.first(|row| column(row, "totp"))?;
    Ok(found.flatten())
}

/// Consumes the codes up to this period. False if they are already used.
pub async fn use_totp(db: &impl Db, id: UserId, period: u64) -> StoreResult<bool> {
    let sql = "UPDATE users SET totp_period = $2 WHERE id = $1 AND totp_period < $2";
    Ok(db.run(sql, &[&id, &period]).await?.changed == 1)
}

/// The account linked to an SSO identity.
pub async fn by_subject(db: &impl Db, issuer: &str, subject: &str) -> StoreResult<Option<User>> {
    let sql = format!("SELECT {COLUMNS} FROM users WHERE company_subject = $2 AND coalesce(company_issuer, $1) = $1");
    db.run(&sql, &[&issuer, &subject]).await?.first(user)
}

/// Links an account to an SSO identity; false if it has one.
pub async fn link(db: &impl Db, id: UserId, issuer: &str, subject: &str) -> StoreResult<bool> {
    let sql = "UPDATE users SET company_issuer = $2, company_subject = $3, company_verified = NULL
               WHERE id = $1 AND company_subject IS NULL";
    Ok(db.run(sql, &[&id, &issuer, &subject]).await?.changed == 1)
}

/// Records what a sign-in shows about the account's email. `verified` is the identity's email if the provider has verified it.
pub async fn note_verification(db: &impl Db, id: UserId, verified: Option<&Email>) -> StoreResult<()> {
    let sql = "UPDATE users SET company_verified = $2::text IS NOT NULL, email_claimed_at = CASE WHEN $2::text IS NULL THEN email_claimed_at END,
                   email_distrusted = email_distrusted AND $2::text IS NULL
               WHERE id = $1 AND coalesce(lower(email) = lower($2), company_verified IS NULL)";
    db.run(sql, &[&id, &verified]).await.map(drop)
}

/// Removes a link whose identity has not proved that it owns the account's email; false if the link is another kind.
pub async fn unlink_unverified(db: &impl Db, id: UserId) -> StoreResult<bool> {
    let sql = "UPDATE users SET company_issuer = NULL, company_subject = NULL WHERE id = $1 AND NOT company_verified";
    Ok(db.run(sql, &[&id]).await?.changed == 1)
}

/// False if there is no such account.
pub async fn unlink(db: &impl Db, id: UserId) -> StoreResult<bool> {
    let sql = "UPDATE users SET company_issuer = NULL, company_subject = NULL, sso_claims = NULL WHERE id = $1";
    Ok(db.run(sql, &[&id]).await?.changed == 1)
}

/// Binds links without an issuer to this one, so that a later provider's subjects cannot match them.
pub async fn adopt_issuer(db: &impl Db, issuer: &str) -> StoreResult<()> {
    let sql = "UPDATE users SET company_issuer = $1 WHERE company_subject IS NOT NULL AND company_issuer IS NULL";
    db.run(sql, &[&issuer]).await.map(drop)
}

pub async fn get(db: &impl Db, id: UserId) -> StoreResult<Option<User>> {
    db.run(&format!("SELECT {COLUMNS} FROM users WHERE id = $1"), &[&id]).await?.first(user)
}

/// The account, unless it is disabled. Nobody else can change it until the transaction ends.
pub async fn lock_enabled(db: &impl Db, id: UserId) -> StoreResult<Option<User>> {
    let sql = format!("SELECT {COLUMNS} FROM users WHERE id = $1 AND disabled_at IS NULL FOR NO KEY UPDATE");
    db.run(&sql, &[&id]).await?.first(user)
}

pub async fn password_hash(db: &impl Db, id: UserId) -> StoreResult<Option<String>> {
    db.run("SELECT password_hash FROM users WHERE id = $1", &[&id]).await?.first(|row| column(row, "password_hash"))
}

/// Sets the password. With `known`, returns false unless that is the current hash. Without it, also disables two-factor authentication.
pub async fn set_password(db: &impl Db, id: UserId, known: Option<&str>, password_hash: &str) -> StoreResult<bool> {
    let sql = "UPDATE users SET password_hash = $2, totp = CASE WHEN $3::text IS NOT NULL THEN totp END
               WHERE id = $1 AND ($3::text IS NULL OR password_hash = $3)";
    Ok(db.run(sql, &[&id, &password_hash, &known]).await?.changed == 1)
}

#[derive(Debug)]
pub struct OwnChange {
    pub display_name: Option<String>,
    pub email: Option<Email>,
}

/// Updates the given fields. `None` if `known` is set and is no longer the account's password hash.
pub async fn update_own(
    db: &impl Db,
    id: UserId,
    known: Option<&str>,
    change: &OwnChange,
) -> StoreResult<Option<User>> {
    let sql = format!(
        "UPDATE users SET display_name = coalesce($2, display_name), email = coalesce($3, email),
             company_verified = CASE WHEN lower($3) <> lower(email) THEN false ELSE company_verified END
         WHERE id = $1 AND ($4::text IS NULL OR password_hash = $4) RETURNING {COLUMNS}"
    );
    db.run(&sql, &[&id, &change.display_name, &change.email, &known]).await?.first(user)
}

/// The account that local commands act as: the one that `keystone up` created while it is an enabled admin, or else the oldest that is.
pub async fn local_admin(db: &impl Db) -> StoreResult<Option<UserId>> {
    let sql = "SELECT id FROM users WHERE role = 'admin' AND disabled_at IS NULL
               ORDER BY email <> $1, created_at, id LIMIT 1";
    db.run(sql, &[&LOCAL_ADMIN_EMAIL]).await?.first(|row| column(row, "id"))
}

/// Locks the admins who can sign in until the transaction ends, so that the last two cannot both be deleted at once.
pub async fn lock_admins(db: &impl Db) -> StoreResult<Vec<UserId>> {
    let sql = "SELECT id FROM users WHERE role = 'admin' AND disabled_at IS NULL ORDER BY id FOR UPDATE";
    db.run(sql, &[]).await?.all(|row| column(row, "id"))
}

/// Deletes an account with its sign-ins and reset code. False if `known` is no longer its password hash.
pub async fn delete(db: &impl Db, id: UserId, known: &str) -> StoreResult<bool> {
    Ok(db.run("DELETE FROM users WHERE id = $1 AND password_hash = $2", &[&id, &known]).await?.changed == 1)
}

/// Updates the given fields. `None` if the account does not exist. An already disabled account keeps its `disabled_at`.
pub async fn update(db: &impl Db, id: UserId, change: &UpdateUser) -> StoreResult<Option<User>> {
    let sql = format!(
        "UPDATE users SET role = coalesce($2, role), watch_only = coalesce($4, watch_only),
             disabled_at = CASE WHEN $3 THEN coalesce(disabled_at, now()) WHEN NOT $3 THEN NULL ELSE disabled_at END
         WHERE id = $1 RETURNING {COLUMNS}"
    );
    db.run(&sql, &[&id, &change.role, &change.disabled, &change.watch_only]).await?.first(user)
}

/// Makes an account an admin with a new password, enables it, and removes its two-factor authentication and SSO link.
pub async fn promote(db: &impl Db, email: &Email, password_hash: &str) -> StoreResult<Option<User>> {
    let sql = format!(
        "UPDATE users SET role = 'admin', password_hash = $2, disabled_at = NULL, totp = NULL, company_subject = NULL
         WHERE lower(email) = lower($1) RETURNING {COLUMNS}"
    );
    db.run(&sql, &[email, &password_hash]).await?.first(user)
}

/// A page of accounts, newest first, optionally filtered by email.
pub async fn list(
    db: &impl Db,
    email: Option<&Email>,
    after: Option<(OffsetDateTime, UserId)>,
    rows_max: i64,
) -> StoreResult<Vec<User>> {
    let sql = format!(
        "SELECT {COLUMNS} FROM users
         WHERE ($1::timestamptz IS NULL OR (created_at, id) < ($1, $2)) AND ($4::text IS NULL OR lower(email) = lower($4))
         ORDER BY created_at DESC, id DESC LIMIT $3"
    );
    let (at, id) = after.unzip();
    db.run(&sql, &[&at, &id, &rows_max, &email]).await?.all(user)
}

//! Copies revocations from a database that a restore replaces to the restored one.

use super::{Db, Pg, StoreResult, column, refusal};
use serde_json::Value;
use time::OffsetDateTime;
use tokio_postgres::error::SqlState;

/// How many of the newest audit entries identify a database's history.
const HISTORY_MAX: u32 = 500_000;

/// One kind of credential or right.
#[derive(Debug)]
pub struct Kind {
    pub name: &'static str,
    /// Reads the replaced database.
    select: &'static str,
    /// The columns of those rows, which the statements below get as `replaced`.
    columns: &'static str,
    /// Copies what the rows state. `$2` is the backup's time, or null if the replaced database continues the backup.
    stated: Option<&'static str>,
    /// Ends what the rows lack, or have in another form. That shows a revocation only if their database continues the backup.
    implied: Option<&'static str>,
}

/// [`withdraw_leftovers`] ends what else a former manager has made.
pub const KINDS: [Kind; 15] = [
    Kind {
        name: "tokens and share links",
        select: "SELECT id, revoked_at FROM tokens WHERE revoked_at IS NOT NULL AND expires_at > now() - interval '1 day'",
        columns: "id uuid, revoked_at timestamptz",
        stated: Some("UPDATE tokens t SET revoked_at = r.revoked_at FROM replaced r WHERE r.id = t.id AND t.revoked_at IS NULL"),
        implied: None,
    },
    Kind {
        name: "clip links",
        select: "SELECT id FROM clips",
        columns: "id uuid",
        stated: None,
        implied: Some("DELETE FROM clips t WHERE NOT EXISTS (SELECT FROM replaced WHERE id = t.id)"),
    },
    Kind {
        name: "download URLs",
        select: "SELECT token, credential, streams FROM downloads",
        columns: "token uuid, credential uuid, streams text[]",
        stated: None,
        implied: Some(
            "UPDATE downloads t SET credential = r.credential, streams = ARRAY(SELECT unnest(t.streams) INTERSECT SELECT unnest(r.streams))
             FROM replaced r WHERE r.token = t.token AND r.credential <> t.credential",
        ),
    },
    Kind {
        name: "password links",
        select: "SELECT hash, requested_hash FROM password_resets",
        columns: "hash text, requested_hash text",
        stated: None,
        implied: Some(
            "DELETE FROM password_resets t WHERE NOT EXISTS (
                 SELECT FROM replaced WHERE hash = t.hash AND (t.requested_hash IS NULL OR requested_hash = t.requested_hash))",
        ),
    },
    Kind {
        name: "stream keys",
        select: "SELECT hash, expires_at FROM stream_keys",
        columns: "hash text, expires_at timestamptz",
        stated: Some(
            "UPDATE stream_keys t SET expires_at = r.expires_at FROM replaced r
             WHERE r.hash = t.hash AND r.expires_at < coalesce(t.expires_at, 'infinity')",
        ),
        implied: Some(
            "UPDATE stream_keys t SET expires_at = now()
             WHERE coalesce(expires_at > now(), true) AND NOT EXISTS (SELECT FROM replaced WHERE hash = t.hash)",
        ),
    },
    Kind {
        name: "API keys",
        select: "SELECT id FROM api_keys",
        columns: "id uuid",
        stated: None,
        implied: Some("DELETE FROM api_keys t WHERE NOT EXISTS (SELECT FROM replaced WHERE id = t.id)"),
    },
    // A sign-in that was renewed since has spent the refresh token that the backup has.
    Kind {
        name: "sign-ins",
        select: "SELECT id, used_at, revoked_at FROM refresh_families",
        columns: "id uuid, used_at timestamptz, revoked_at timestamptz",
        stated: Some(
            "UPDATE refresh_families t SET revoked_at = now(), revoked_reason = 'logout', browser = NULL, system = NULL, ip = NULL
             FROM replaced r WHERE r.id = t.id AND t.revoked_at IS NULL AND (r.revoked_at IS NOT NULL OR r.used_at > t.used_at)",
        ),
        implied: Some(
            "UPDATE refresh_families t SET revoked_at = now(), revoked_reason = 'logout', browser = NULL, system = NULL, ip = NULL
             WHERE revoked_at IS NULL AND NOT EXISTS (SELECT FROM replaced WHERE id = t.id)",
        ),
    },
    Kind {
        name: "passwords",
        select: "SELECT id, password_hash FROM users",
        columns: "id uuid, password_hash text",
        stated: None,
        implied: Some(
            "UPDATE users t SET password_hash = r.password_hash FROM replaced r WHERE r.id = t.id AND r.password_hash <> t.password_hash",
        ),
    },
    Kind {
        name: "SSO links",
        select: "SELECT id, company_subject FROM users",
        columns: "id uuid, company_subject text",
        stated: None,
        implied: Some(
            "UPDATE users t SET company_issuer = NULL, company_subject = NULL FROM replaced r
             WHERE r.id = t.id AND t.company_subject IS NOT NULL AND r.company_subject IS DISTINCT FROM t.company_subject",
        ),
    },
    // A deleted account returns disabled, because the restore may be meant to undo that.
    Kind {
        name: "accounts",
        select: "SELECT id, disabled_at FROM users",
        columns: "id uuid, disabled_at timestamptz",
        stated: Some(
            "UPDATE users t SET disabled_at = r.disabled_at FROM replaced r
             WHERE r.id = t.id AND t.disabled_at IS NULL AND r.disabled_at > coalesce($2, '-infinity')",
        ),
        implied: Some("UPDATE users t SET disabled_at = now() WHERE disabled_at IS NULL AND NOT EXISTS (SELECT FROM replaced WHERE id = t.id)"),
    },
    Kind {
        name: "administrators",
        select: "SELECT id FROM users WHERE role <> 'admin'",
        columns: "id uuid",
        stated: None,
        implied: Some("UPDATE users SET role = 'user' WHERE role = 'admin' AND id IN (SELECT id FROM replaced)"),
    },
    Kind {
        name: "managers",
        select: "SELECT stream_id, user_id FROM stream_managers UNION SELECT id, owner_id FROM streams",
        columns: "stream_id text, user_id uuid",
        stated: None,
        implied: Some(
            "DELETE FROM stream_managers t WHERE NOT EXISTS (SELECT FROM replaced WHERE stream_id = t.stream_id AND user_id = t.user_id)",
        ),
    },
    Kind {
        name: "blocked viewers",
        select: "SELECT stream_id, user_id, added_at FROM blocked_viewers",
        columns: "stream_id text, user_id uuid, added_at timestamptz",
        stated: Some(
            "INSERT INTO blocked_viewers (stream_id, user_id, added_at)
             SELECT r.* FROM replaced r JOIN streams s ON s.id = r.stream_id JOIN users u ON u.id = r.user_id
             WHERE r.added_at > coalesce($2, '-infinity') ON CONFLICT DO NOTHING",
        ),
        implied: None,
    },
    Kind {
        name: "restreams",
        select: "SELECT id FROM outputs WHERE enabled",
        columns: "id uuid",
        stated: None,
        implied: Some("UPDATE outputs t SET enabled = false WHERE enabled AND NOT EXISTS (SELECT FROM replaced WHERE id = t.id)"),
    },
    Kind {
        name: "webhooks",
        select: "SELECT id FROM webhooks",
        columns: "id uuid",
        stated: None,
        implied: Some("UPDATE webhooks t SET enabled = false WHERE enabled AND NOT EXISTS (SELECT FROM replaced WHERE id = t.id)"),
    },
];

/// How a replaced database relates to the backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lineage {
    /// It has the backup's newest audit entry, so it has had all that the backup has.
    Continues,
    /// It is older, or belongs to another cluster or to another restore.
    Unknown { backup_at: OffsetDateTime },
}

impl Kind {
    /// A JSON array. `None` if the schema is too old for this kind.
    pub async fn read(&self, pg: &Pg) -> StoreResult<Option<Value>> {
        let sql = format!("SELECT coalesce(jsonb_agg(r), '[]') AS rows FROM ({}) r", self.select);
        let too_old = [SqlState::UNDEFINED_TABLE, SqlState::UNDEFINED_COLUMN];
        match pg.run(&sql, &[]).await {
            Err(error) if refusal(&error).is_some_and(|refusal| too_old.contains(refusal.code())) => Ok(None),
            result => result?.first(|row| column(row, "rows")),
        }
    }

    /// Returns how many it has ended.
    pub async fn revoke(&self, db: &impl Db, rows: &Value, lineage: Lineage) -> StoreResult<u64> {
        let (implied, backup_at) = match lineage {
            Lineage::Continues => (self.implied, None),
            Lineage::Unknown { backup_at } => (None, Some(backup_at)),
        };
        let mut count = 0;
        for statement in self.stated.into_iter().chain(implied) {
            let sql =
                format!("WITH replaced AS (SELECT * FROM jsonb_to_recordset($1) AS r({})) {statement}", self.columns);
            count += db.run(&sql, &[rows, &backup_at]).await?.changed;
        }
        Ok(count)
    }
}

/// The audit action of [`withdraw_leftovers`].
pub const WITHDRAW_ACTION: &str = "stream.withdraw_credentials";

/// Ends the credentials that accounts made for streams that they no longer manage.
pub async fn withdraw_leftovers(db: &impl Db) -> StoreResult<()> {
    db.run("SELECT 1 FROM withdraw_leftovers()", &[]).await.map(drop)
}

/// Replaces each main key that has ended with one that nobody knows. Rotating it gives a usable one.
pub async fn replace_main_keys(db: &impl Db) -> StoreResult<()> {
    let sql = "INSERT INTO stream_keys (hash, stream_id)
               SELECT encode(sha256(uuid_send(gen_random_uuid())), 'hex'), stream_id FROM stream_keys JOIN streams s ON s.id = stream_id
               WHERE name IS NULL AND deleted_at IS NULL GROUP BY stream_id HAVING bool_and(expires_at IS NOT NULL)";
    db.run(sql, &[]).await.map(drop)
}

/// The times of the newest audit entries, as a JSON array.
pub async fn history(db: &impl Db) -> StoreResult<Value> {
    let sql = "SELECT coalesce(jsonb_agg(at), '[]') AS times FROM (SELECT at FROM audit_log ORDER BY id DESC LIMIT $1) newest";
    db.run(sql, &[&HISTORY_MAX]).await?.one(|row| column(row, "times"))
}

/// `ignored` are the actions that the restore itself has logged.
pub async fn lineage(db: &impl Db, history: &Value, ignored: Vec<&str>) -> StoreResult<Lineage> {
    let sql =
        "SELECT at, EXISTS (SELECT FROM jsonb_array_elements_text($1) known WHERE known::timestamptz = at) AS is_known
               FROM (SELECT at FROM audit_log WHERE action <> ALL ($2) ORDER BY id DESC LIMIT 1) newest";
    let newest =
        db.run(sql, &[history, &ignored]).await?.first(|row| Ok((column(row, "at")?, column(row, "is_known")?)))?;
    Ok(match newest.unwrap_or((OffsetDateTime::UNIX_EPOCH, false)) {
        (_, true) => Lineage::Continues,
        (backup_at, false) => Lineage::Unknown { backup_at },
    })
}

//! The columns that hold values sealed under `JWT_SECRET`, apart from the cluster's own secrets.

use super::{Db, StoreResult, column};
use uuid::Uuid;

const PAGE_ROWS: i64 = 1_000;

#[derive(Debug, Clone, Copy)]
pub struct SealedColumn {
    table: &'static str,
    column: &'static str,
    label: &'static str,
}

pub const TOTP: SealedColumn = SealedColumn { table: "users", column: "totp", label: "totp" };
pub const OUTPUT: SealedColumn = SealedColumn { table: "outputs", column: "stream_key", label: "output" };
pub const WEBHOOK: SealedColumn = SealedColumn { table: "webhooks", column: "secret", label: "webhook" };
pub const SRT_PASSPHRASE: SealedColumn = SealedColumn { table: "srt_passphrases", column: "passphrase", label: "srt" };
pub const SOURCE: SealedColumn = SealedColumn { table: "sources", column: "address", label: "source" };
pub const MAIL: SealedColumn = SealedColumn { table: "mail_queue", column: "code", label: "mail" };
pub const ALL: [SealedColumn; 7] =
    [TOTP, MAIL, OUTPUT, SOURCE, WEBHOOK, SRT_PASSPHRASE, SealedColumn { column: "previous_secret", ..WEBHOOK }];

impl SealedColumn {
    /// The associated data that binds a sealed value to its row.
    pub fn purpose(self, id: Uuid) -> String {
        format!("{} {}", self.label, id.simple())
    }

    /// The next values, ordered by row id.
    pub async fn page(self, db: &impl Db, after: Uuid) -> StoreResult<Vec<(Uuid, Vec<u8>)>> {
        let Self { table, column: name, .. } = self;
        let sql = format!("SELECT id, {name} FROM {table} WHERE {name} IS NOT NULL AND id > $1 ORDER BY id LIMIT $2");
        db.run(&sql, &[&after, &PAGE_ROWS]).await?.all(|row| Ok((column(row, "id")?, column(row, name)?)))
    }

    /// Replaces a value unless it has changed since it was read.
    pub async fn replace(self, db: &impl Db, id: Uuid, old: &[u8], new: &[u8]) -> StoreResult<()> {
        let Self { table, column, .. } = self;
        db.run(&format!("UPDATE {table} SET {column} = $3 WHERE id = $1 AND {column} = $2"), &[&id, &old, &new])
            .await
            .map(drop)
    }
}

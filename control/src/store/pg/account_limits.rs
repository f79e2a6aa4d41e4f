//! The limits that edges enforce for each account.

use super::{
    Db, Pg, Row, STATEMENT_TIMEOUT, StoreResult, column,
    quotas::{OVERRIDES, read_overrides},
    usage::sent_this_month,
};
use crate::domain::quota::{Enforced, Traffic};
use proto::{
    UserId,
    api::{QuotaOverrides, Quotas},
    limits::ViewerLimits,
};

/// The columns of [`limits`], for the stream `s`.
macro_rules! limit_columns {
    () => {
        "s.max_viewers, (SELECT max_viewers FROM account_limits WHERE user_id = s.owner_id) AS account_viewers,
        (SELECT traffic = 'used_up' FROM account_limits WHERE user_id = s.owner_id) IS TRUE AS is_exhausted, "
    };
}
pub(super) use limit_columns;

pub(super) fn limits(row: &Row) -> StoreResult<ViewerLimits> {
    read!(
        row,
        ViewerLimits { stream: column(row, "max_viewers")?, account: column(row, "account_viewers")?, is_exhausted }
    )
}

#[derive(Debug)]
pub struct Account {
    pub id: UserId,
    pub email: String,
    pub overrides: QuotaOverrides,
    pub enforced: Enforced,
    /// In this month. Only counted under a limit.
    pub sent_bytes: u64,
}

/// The accounts that have a limit, or had one. A default applies once an account has a stream.
pub async fn candidates(pg: &Pg, defaults: &Quotas, only: Option<UserId>) -> StoreResult<Vec<Account>> {
    let sql = format!(
        "SELECT u.id, u.email, {OVERRIDES}, l.max_viewers AS viewers, coalesce(l.traffic, 'available') AS traffic,
                CASE WHEN coalesce(q.monthly_sent_bytes, $2) >= 0 THEN {} ELSE 0 END AS sent_bytes
         FROM users u LEFT JOIN user_quotas q ON q.user_id = u.id LEFT JOIN account_limits l ON l.user_id = u.id
         WHERE ($3::uuid IS NULL OR u.id = $3) AND u.id IN (
             SELECT user_id FROM account_limits UNION SELECT user_id FROM user_quotas
             UNION SELECT owner_id FROM streams WHERE deleted_at IS NULL AND coalesce($1, $2) IS NOT NULL)",
        sent_this_month("u.id")
    );
    let rows =
        pg.without_jit(&sql, &[&defaults.max_viewers, &defaults.monthly_sent_bytes, &only], STATEMENT_TIMEOUT).await?;
    rows.all(|row| {
        let enforced = Enforced { viewers: column(row, "viewers")?, traffic: column(row, "traffic")? };
        read!(row, Account { overrides: read_overrides(row)?, enforced: enforced, id, email, sent_bytes })
    })
}

/// False if another control-api has already made this change.
pub async fn set(db: &impl Db, user: UserId, enforced: Enforced) -> StoreResult<bool> {
    let sql = "INSERT INTO account_limits AS l (user_id, max_viewers, traffic) SELECT id, $2, $3 FROM users WHERE id = $1
               ON CONFLICT (user_id) DO UPDATE SET max_viewers = $2, traffic = $3 WHERE (l.max_viewers, l.traffic) IS DISTINCT FROM ($2, $3)";
    Ok(db.run(sql, &[&user, &enforced.viewers, &enforced.traffic.as_str()]).await?.changed == 1)
}

#[derive(Debug)]
pub struct Shortage {
    pub id: UserId,
    pub handle: String,
    pub traffic: Traffic,
}

/// The accounts whose monthly traffic is low or used up.
pub async fn shortages(db: &impl Db, rows_max: i64) -> StoreResult<Vec<Shortage>> {
    let sql = "SELECT id, handle, traffic FROM account_limits JOIN users ON id = user_id WHERE traffic <> 'available' ORDER BY id LIMIT $1";
    db.run(sql, &[&rows_max]).await?.all(|row| read!(row, Shortage { id, handle, traffic }))
}

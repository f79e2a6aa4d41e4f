//! Keeps the revocations that are newer than a restored backup. They are in the replaced database, and for tokens also in Redis.

use crate::{
    accounts::takeover,
    clear::ScanPage,
    domain::account::{Email, LOCAL_ADMIN_EMAIL, display_name},
    password::Hasher,
    store::pg::{
        Db, Pg, audit,
        revocations::{self as store, KINDS, Lineage},
        tokens::{self, Revoked},
        users,
    },
};
use anyhow::Context as _;
use kit::kv::{Cmd, Kv};
use proto::{
    TokenId, UserId,
    api::{RESTORE_ACTION, UserRole},
    keys,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;

const KEEP_ACTION: &str = "cluster.keep_revocations";
/// Token ids per request to Redis.
const SCAN_COUNT: u32 = 1_000;

/// What a database knows about revocations. It includes password hashes.
#[derive(Serialize, Deserialize)]
pub struct Saved {
    history: Value,
    /// By the name of their kind.
    rows: BTreeMap<String, Value>,
}

proto::debug_fields!(Saved {});

/// Reads a database of any version.
pub async fn save(pg: &Pg) -> anyhow::Result<Saved> {
    let history = store::history(pg).await?;
    let mut rows = BTreeMap::new();
    for kind in &KINDS {
        rows.extend(kind.read(pg).await?.map(|found| (kind.name.to_owned(), found)));
    }
    Ok(Saved { history, rows })
}

/// Revokes in the restored database what `replaced` or Redis has revoked. Returns lines for the operator. Safe to repeat.
pub async fn keep(pg: &Pg, kv: &Kv, replaced: Option<&Saved>) -> anyhow::Result<Vec<String>> {
    let transaction = pg.begin().await?;
    let had_admin = users::local_admin(&transaction).await?.is_some();
    let mut counts = BTreeMap::new();
    let mut is_complete = false;
    if let Some(saved) = replaced {
        let own_actions = vec![RESTORE_ACTION, KEEP_ACTION, store::WITHDRAW_ACTION];
        let lineage = store::lineage(&transaction, &saved.history, own_actions).await?;
        is_complete = lineage == Lineage::Continues && KINDS.iter().all(|kind| saved.rows.contains_key(kind.name));
        for kind in &KINDS {
            let Some(rows) = saved.rows.get(kind.name) else { continue };
            counts.insert(kind.name, kind.revoke(&transaction, rows, lineage).await?);
        }
        store::withdraw_leftovers(&transaction).await?;
        store::replace_main_keys(&transaction).await?;
    }
    counts.insert("tokens that only Redis lists", revoke_listed(&transaction, kv).await?.len() as u64);
    counts.retain(|_, count| *count > 0);
    let mut lines: Vec<_> = counts.iter().map(|(name, count)| format!("Revoked again, {name}: {count}")).collect();
    if had_admin && users::local_admin(&transaction).await?.is_none() {
        provide_admin(&transaction).await?;
        lines.push(format!("No administrator was left, so {LOCAL_ADMIN_EMAIL} is one. It has no password yet."));
    }
    if !is_complete {
        let advice = "Some credentials that were revoked after the backup may work again: run `keystone tokens revoke-all --yes`, \
                      and repeat the other revocations (docs/backups.md).";
        lines.push(advice.to_owned());
    }
    audit::commit(transaction, None, KEEP_ACTION, ("cluster", "revocations"), json!(counts)).await?;
    Ok(lines)
}

/// Revokes the tokens that Redis lists as revoked and the database does not, as after a restore.
pub async fn revoke_listed(db: &impl Db, kv: &Kv) -> anyhow::Result<Revoked> {
    let mut revoked = Vec::new();
    let mut cursor = Some("0".to_owned());
    while let Some(at) = cursor {
        let page = kv.one(Cmd::on("ZSCAN", keys::REVOKED).arg(at).arg("COUNT").num(SCAN_COUNT)).await?;
        let ScanPage { next, items } = ScanPage::parse(page)?;
        // Each id is followed by its score.
        let ids: Vec<_> = items.iter().step_by(2).filter_map(|id| TokenId::parse(id).ok()).collect();
        if !ids.is_empty() {
            revoked.extend(tokens::revoke_ids(db, &ids).await?);
        }
        cursor = next;
    }
    Ok(revoked)
}

/// The backup's administrators have been replaced by later ones. Local commands need an account, and no former one may return.
async fn provide_admin(db: &impl Db) -> anyhow::Result<()> {
    let email = Email::parse(LOCAL_ADMIN_EMAIL)?;
    let id = UserId::from_bytes(kit::random::bytes());
    let hash = Hasher::unusable();
    users::insert(db, id, &email, &display_name(None, &email)?, UserRole::Admin, &hash).await?;
    let admin = users::promote(db, &email, &hash).await?.context("the administrator was deleted meanwhile")?;
    Ok(takeover::revoke_credentials(db, admin.id).await?)
}

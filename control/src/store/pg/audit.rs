//! The audit log. Each entry is written in the transaction of its change.

use super::{Db, Param, Pg, StoreResult, Transaction, column, drills::DRILL_TITLE};
use proto::{UserId, api::AuditEntry};
use serde_json::Value;
use std::{fmt::Display, net::IpAddr};

/// The user who makes a change, and their address.
#[derive(Debug, Clone)]
pub struct Actor {
    pub user: UserId,
    pub ip: IpAddr,
}

/// Logs an action, such as `stream.rotate_key`, on a target, such as `("stream", id)`. `detail` must contain no secrets. `by` is `None` for
/// the system and the command line.
pub async fn log(
    db: &impl Db,
    by: impl Into<Option<&Actor>>,
    action: &str,
    (kind, id): (&str, impl Display),
    detail: Value,
) -> StoreResult<()> {
    let (actor, ip) = by.into().map(|by| (by.user, by.ip)).unzip();
    let sql = "INSERT INTO audit_log (actor, action, target, ip, detail) VALUES ($1, $2, $3, $4, $5)";
    db.run(sql, &[&actor, &action, &format!("{kind}/{id}"), &ip, &detail]).await.map(drop)
}

/// Commits a change with its entry.
pub async fn commit(
    transaction: Transaction,
    by: impl Into<Option<&Actor>>,
    action: &str,
    target: (&str, impl Display),
    detail: Value,
) -> StoreResult<()> {
    log(&transaction, by, action, target, detail).await?;
    transaction.commit().await
}

#[derive(Debug, Clone, Default)]
pub struct Filter {
    pub before: Option<i64>,
    pub actor: Option<UserId>,
    /// The affected resource, such as `stream/cam1`.
    pub target: Option<String>,
    /// All must match, ignoring case.
    pub words: Vec<String>,
}

/// A search first reads this many of the newest entries: frequent words fill a page there faster than through the index.
const RECENT_ROWS: i64 = 2_000;
/// A word that matches more terms than this does not narrow a search.
const WORD_TERMS_MAX: u32 = 1_000;
/// Words looked up in the index. All words are checked against the entries found.
const INDEXED_WORDS_MAX: usize = 6;

/// Entries, newest first.
pub async fn list(pg: &Pg, filter: &Filter, rows_max: i64) -> StoreResult<Vec<AuditEntry>> {
    let recent = select(pg, filter, rows_max, Some(RECENT_ROWS), &[]).await?;
    if filter.words.is_empty() || i64::try_from(recent.len()) == Ok(rows_max) {
        return Ok(recent);
    }
    let mut term_sets = Vec::new();
    for word in filter.words.iter().take(INDEXED_WORDS_MAX) {
        match terms(pg, word).await? {
            Some(terms) if terms.is_empty() => return Ok(recent),
            terms => term_sets.extend(terms),
        }
    }
    select(pg, filter, rows_max, None, &term_sets).await
}

/// The indexed terms that contain a word, or whose user or stream is named by it. `None` if there are too many.
async fn terms(pg: &Pg, word: &str) -> StoreResult<Option<Vec<String>>> {
    let sql = "SELECT term FROM audit_terms WHERE strpos(lower(term), lower($1)) > 0
               UNION ALL SELECT 'user/' || id_text(id) FROM users WHERE strpos(lower(display_name), lower($1)) > 0
               UNION ALL SELECT 'stream/' || id FROM streams WHERE strpos(lower(title), lower($1)) > 0
               LIMIT $2 + 1";
    let found = pg.report(sql, &[&word, &WORD_TERMS_MAX]).await?;
    if found.changed > WORD_TERMS_MAX.into() {
        return Ok(None);
    }
    found.all(|row| column(row, "term")).map(Some)
}

/// Matching entries among the newest `scanned_max` that have a term from each set.
async fn select(
    pg: &Pg,
    filter: &Filter,
    rows_max: i64,
    scanned_max: Option<i64>,
    term_sets: &[Vec<String>],
) -> StoreResult<Vec<AuditEntry>> {
    let mut params: Vec<&dyn Param> =
        vec![&filter.before, &filter.actor, &filter.target, &rows_max, &filter.words, &scanned_max];
    let mut by_terms = String::new();
    for terms in term_sets {
        params.push(terms);
        by_terms += &format!(" AND audit_terms_of(action, target, actor, ip, detail) && ${}", params.len());
    }
    // `+ 0` keeps the planner from walking the whole primary key in the hope of early hits.
    let order = if term_sets.is_empty() { "id" } else { "id + 0" };
    // Old restream entries hold a URL, which may contain a stream key.
    let sql = format!(
        "SELECT l.id, l.at, l.actor, l.action, l.target, host(l.ip) AS ip, l.detail - 'url' AS detail, actor_name, target_name
         FROM (SELECT *, {order} AS rank FROM audit_log
               WHERE ($1::int8 IS NULL OR id < $1) AND ($2::uuid IS NULL OR actor = $2) AND ($3::text IS NULL OR target = $3) {by_terms}
               ORDER BY rank DESC LIMIT $6) l,
         LATERAL (SELECT (SELECT display_name FROM users WHERE id = l.actor) AS actor_name, CASE
             WHEN l.target LIKE 'stream/%' THEN (
                 SELECT CASE WHEN d.stream_id IS NOT NULL THEN '{DRILL_TITLE}' WHEN deleted_at IS NULL OR title <> 'Deleted stream' THEN title END
                 FROM streams s LEFT JOIN drills d ON d.stream_id = s.id WHERE s.id = substr(l.target, 8))
             WHEN l.target LIKE 'user/%' THEN (SELECT display_name FROM users WHERE id = substr(l.target, 6)::uuid)
         END AS target_name) names
         WHERE (SELECT bool_and(strpos(lower(concat_ws(' ', l.action, l.target, host(l.ip), l.detail ->> 'host', actor_name, target_name)),
                                       lower(word)) > 0) FROM unnest($5) word) IS NOT FALSE
         ORDER BY l.rank DESC LIMIT $4"
    );
    let answer = pg.report(&sql, &params).await?;
    answer.all(|row| read!(row, AuditEntry { id, at, actor, actor_name, action, target, target_name, ip, detail }))
}

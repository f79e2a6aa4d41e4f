//! Selects the facts that [`proto::access::decide`] needs. No statement decides; one that filters returns candidates.
//!
//! The fragments expect a stream as `s`, a recording as `r`, and an account as `a`, which may be the null side of an outer join.

use super::{Db, Param, Row, StoreResult, column};
use proto::{
    StreamId, TokenId, UserId,
    access::{
        Account, Action, ClipGrant, CredentialKind, Decision, Interval, Periods, RecordingFacts, Rehearsal, Relation,
        What, Who, decide,
    },
    api::Trim,
};
use time::OffsetDateTime;

/// The columns of [`periods`]. Each `*_media_at` is when the stream last had media before a change: going live, ceasing to be
/// private, or getting an audience.
macro_rules! period_columns {
    () => {
        "s.visibility, s.rehearsal, s.rehearsal_media_at, s.private_media_at, s.audience_media_at"
    };
}

/// The columns of [`account`]. `listed_at` is when its email was put on the audience's list, and `email_claimed_at` when its
/// holder typed that email. An email that the SSO provider does not vouch for is on no list.
macro_rules! account_columns {
    () => {
        "a.id IS NULL OR a.disabled_at IS NOT NULL AS is_closed, (a.role = 'admin') IS TRUE AS is_administrator,
        (a.id = s.owner_id) IS TRUE AS is_owner,
        EXISTS (SELECT 1 FROM stream_managers WHERE stream_id = s.id AND user_id = a.id AND NOT pending) AS is_manager,
        EXISTS (SELECT 1 FROM stream_managers WHERE stream_id = s.id AND user_id = a.id AND pending AND NOT a.watch_only) AS is_offered,
        EXISTS (SELECT 1 FROM blocked_viewers WHERE stream_id = s.id AND user_id = a.id) AS is_blocked,
        (s.audience -> 'signed_in' = 'true') IS TRUE AS admits_all, a.self_registered IS TRUE AS is_self_registered,
        (a.company_subject IS NOT NULL AND s.audience -> 'groups' ?| a.sso_groups) IS TRUE AS shares_group,
        CASE WHEN NOT a.email_distrusted THEN (s.listed_since ->> lower(a.email))::timestamptz END AS listed_at, a.email_claimed_at"
    };
}

/// When the running broadcast of the recording's stream began, or the scheduled event that it continues.
///
/// Null unless the latest broadcast is running or interrupted. A draft with `trim_from_ms` is a withdrawn replay, which belongs to no event.
macro_rules! broadcast_start {
    () => {
        "(SELECT CASE WHEN ended_at IS NULL OR interrupted THEN
              CASE WHEN s.starts_at IS NULL OR r.trim_from_ms IS NOT NULL THEN started_at ELSE event_start(s.id) END END FROM broadcasts
          WHERE stream_id = s.id ORDER BY started_at DESC LIMIT 1)"
    };
}

/// Whether the stream has a camera or a looping programme, whose broadcast never ends.
macro_rules! is_always_on {
    () => {
        "EXISTS (SELECT 1 FROM sources WHERE stream_id = s.id AND mode = 'always' AND NOT backup AND (address IS NOT NULL OR repeats))"
    };
}

/// The columns of [`Subject`].
macro_rules! recording_columns {
    () => {
        concat!(
            $crate::store::pg::access::period_columns!(),
            ", s.review_media_at, r.private, r.draft, r.published_for, r.trim_from_ms, r.trim_to_ms, r.expired_at, r.started_at, r.stopped_at,
            r.not_before_ms, r.finished_at IS NOT NULL AND r.duration_ms = 0 AS has_failed, CASE WHEN r.draft THEN ",
            $crate::store::pg::access::broadcast_start!(),
            " END AS broadcast_at, r.draft AND ",
            $crate::store::pg::access::is_always_on!(),
            " AS is_always_on"
        )
    };
}

/// Whether the recording is published as a replay. Only that sets `trim_from_ms`.
macro_rules! is_replay {
    () => {
        "(r.trim_from_ms IS NOT NULL AND NOT r.draft AND (NOT r.private OR r.published_for = 'audience')) IS TRUE"
    };
}

pub(super) use {account_columns, broadcast_start, is_always_on, is_replay, period_columns, recording_columns};

/// Rounds as PostgreSQL does when it casts to an integer, so that stored bounds compare equal.
fn unix_ms(time: OffsetDateTime) -> u64 {
    u64::try_from((time.unix_timestamp_nanos() + 500_000) / 1_000_000).unwrap_or(0)
}

fn optional_ms(row: &Row, name: &str) -> StoreResult<Option<u64>> {
    Ok(column::<Option<OffsetDateTime>>(row, name)?.map(unix_ms))
}

/// The caller sets [`Periods::is_suspended`] where it matters.
pub(super) fn periods(row: &Row) -> StoreResult<Periods> {
    Ok(Periods {
        visibility: column(row, "visibility")?,
        private_media_ms: optional_ms(row, "private_media_at")?,
        audience_media_ms: optional_ms(row, "audience_media_at")?,
        rehearsal: Rehearsal {
            is_active: column(row, "rehearsal")?,
            media_ms: optional_ms(row, "rehearsal_media_at")?,
        },
        is_suspended: false,
    })
}

pub(super) fn account(row: &Row) -> StoreResult<Account> {
    read!(
        row,
        Account {
            is_closed,
            is_administrator,
            is_owner,
            is_manager,
            is_offered,
            is_blocked,
            admits_all,
            is_self_registered,
            shares_group,
            listed_at,
            email_claimed_at
        }
    )
}

/// The facts about a recording that [`proto::access::decide`] needs.
#[derive(Debug, Clone, Copy)]
pub struct Subject {
    pub periods: Periods,
    pub facts: RecordingFacts,
}

impl Subject {
    pub(super) fn read(row: &Row) -> StoreResult<Self> {
        let from_ms = column::<Option<u64>>(row, "trim_from_ms")?.unwrap_or(0);
        let trim = Trim { from_ms, to_ms: column(row, "trim_to_ms")? };
        let facts = RecordingFacts {
            is_private: column(row, "private")?,
            is_draft: column(row, "draft")?,
            has_failed: column(row, "has_failed")?,
            has_expired: optional_ms(row, "expired_at")?.is_some(),
            trim: (trim != Trim::default()).then_some(trim),
            started_ms: unix_ms(column(row, "started_at")?),
            stopped_ms: optional_ms(row, "stopped_at")?,
            not_before_ms: column(row, "not_before_ms")?,
            broadcast_ms: optional_ms(row, "broadcast_at")?,
            review_media_ms: optional_ms(row, "review_media_at")?,
            is_always_on: column(row, "is_always_on")?,
        };
        Ok(Self { periods: periods(row)?, facts })
    }

    pub fn decide(&self, who: Who, action: Action) -> Decision {
        decide(who, What::Recording(&self.periods, &self.facts), action, kit::clock::unix_ms())
    }
}

/// A condition that holds for every recording that the rule may show to this relation, and for few others.
pub(super) fn candidates(relation: Relation) -> String {
    let exists = "r.deleted_at IS NULL AND r.expired_at IS NULL";
    // Viewers get a draft only to rewind in the running broadcast, and never during a rehearsal.
    let is_current = concat!(
        "(NOT r.draft OR NOT s.rehearsal AND (r.stopped_at IS NULL OR r.stopped_at > ",
        broadcast_start!(),
        "))"
    );
    match relation {
        Relation::Manager | Relation::Owner | Relation::Administrator => exists.to_owned(),
        Relation::Token => format!("{exists} AND {is_current}"),
        Relation::Audience => {
            // The audience cannot rewind in the private drafts of a broadcast that never ends.
            format!("{exists} AND {is_current} AND NOT (r.draft AND r.private AND {})", is_always_on!())
        }
        Relation::Public => format!("{exists} AND {is_current} AND NOT r.private"),
    }
}

/// The first `rows_max` rows of an ordered statement that `allowed` returns. It reads further while denied rows leave the result short.
pub(super) async fn select_allowed<T>(
    db: &impl Db,
    sql: &str,
    params: &[&dyn Param],
    rows_max: u64,
    allowed: impl Fn(&Row) -> StoreResult<Option<T>>,
) -> StoreResult<Vec<T>> {
    let wanted = usize::try_from(rows_max).unwrap_or(usize::MAX);
    let mut limit = rows_max;
    loop {
        let rows = db.run(&format!("{sql} LIMIT {limit}"), params).await?;
        let found: Vec<T> = rows.all(&allowed)?.into_iter().flatten().take(wanted).collect();
        let rows_returned = rows.changed;
        if found.len() == wanted || rows_returned < limit {
            return Ok(found);
        }
        limit *= 8;
    }
}

/// An account's facts for a stream, which may be deleted. The account is closed if either does not exist.
pub async fn account_of(db: &impl Db, stream: &StreamId, user: UserId) -> StoreResult<Account> {
    let sql = concat!("SELECT ", account_columns!(), " FROM streams s LEFT JOIN users a ON a.id = $2 WHERE s.id = $1");
    let found = db.run(sql, &[stream, &user]).await?.first(account)?;
    Ok(found.unwrap_or(Account { is_closed: true, ..Account::default() }))
}

/// The columns of [`credential`], for a row `t` of `tokens`.
macro_rules! token_columns {
    () => {
        "CASE WHEN t.user_id IS NOT NULL THEN 'own' WHEN t.code_hash IS NOT NULL THEN 'link' ELSE 'token' END AS kind"
    };
}
pub(super) use token_columns;

/// What a token id stands for, by the column `kind`. `None` if that is null, because the id is not stored.
///
/// The kinds `download` and `clip` come from the statements in `recordings/playback.rs`.
pub(super) fn credential(row: &Row, id: TokenId) -> StoreResult<Option<CredentialKind>> {
    let Some(kind) = column::<Option<String>>(row, "kind")? else { return Ok(None) };
    Ok(Some(match kind.as_str() {
        // Version 0.4 gave the same token to members and to strangers.
        "own" => CredentialKind::Own(id.own_relation().unwrap_or(Relation::Audience)),
        "link" => CredentialKind::Link,
        "download" => CredentialKind::Download,
        "clip" => CredentialKind::Clip(clip_grant(row)?),
        // For any other token, its id tells the kind, such as a preview.
        _ => Who::holding(Some(id)).credential,
    }))
}

pub(super) fn clip_grant(row: &Row) -> StoreResult<ClipGrant> {
    let interval = Interval { from_ms: unix_ms(column(row, "starts_at")?), to_ms: optional_ms(row, "ends_at")? };
    Ok(ClipGrant { interval, expires_ms: unix_ms(column(row, "expires_at")?) })
}

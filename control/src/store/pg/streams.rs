//! Reads and writes streams. One query returns a stream with its current publisher and the facts that the access rule needs.
//!
//! A [`StreamRow`] starts out as a manager sees it. [`StreamRow::seen_by`] removes what other viewers may not know.

use super::{
    Db, Row, StoreResult,
    access::{self, account_columns, is_replay, period_columns},
    account_limits::{limit_columns, limits},
    column,
};
use crate::domain::{
    settings::{self, Settings},
    stream::Facts,
};
use proto::{
    StreamId, UserId,
    access::{Account, Action, Decision, Periods, RecordingFacts, Relation, What, Who, decide},
    api::{Audience, Live, Stream, UserRole},
    limits::ViewerLimits,
    stream::Visibility,
};
use std::{collections::BTreeMap, sync::Arc};
use time::OffsetDateTime;

/// The columns of [`Facts`].
const FACTS: &str = concat!("s.id, s.owner_id AS owner, s.allowed_sites, ", limit_columns!(), period_columns!());

/// A stream as stored. Viewers are not stored, so `live` has 0 of them.
#[derive(Debug, Clone)]
pub struct StreamRow {
    pub details: Stream,
    rights: Arc<Rights>,
}

/// Shared, so that a viewer's poll does not copy the audience.
#[derive(Debug)]
struct Rights {
    periods: Periods,
    rehearsal_media_at: Option<OffsetDateTime>,
    /// Including those who have not accepted yet.
    managers: Vec<UserId>,
    audience: Option<Audience>,
    replay_is_private: bool,
    limits: ViewerLimits,
}

impl StreamRow {
    pub fn facts(&self) -> Facts {
        Facts {
            id: self.details.id.clone(),
            owner: self.details.owner,
            periods: self.rights.periods,
            limits: self.rights.limits,
            allowed_sites: self.details.allowed_sites.clone(),
        }
    }

    /// The caller's relation as far as this row tells: a member of the audience counts as the public.
    pub fn relation(&self, caller: Option<(UserId, UserRole)>) -> Relation {
        let account = caller.map(|(user, role)| Account {
            is_administrator: role == UserRole::Admin,
            is_owner: user == self.details.owner,
            is_manager: self.rights.managers.contains(&user),
            ..Account::default()
        });
        account.and_then(|account| Who::signed_in(&account).relation()).unwrap_or(Relation::Public)
    }

    pub fn decide(&self, who: Who, action: Action) -> Decision {
        decide(who, What::Stream(&self.rights.periods), action, kit::clock::unix_ms())
    }

    pub fn has_audience(&self) -> bool {
        self.rights.audience.is_some()
    }

    pub fn into_stream(self) -> Stream {
        let audience = if self.details.can_manage { self.rights.audience.clone() } else { None };
        let access_version = self.details.can_manage.then(|| self.access_version());
        Stream { audience, access_version, ..self.details }
    }

    pub fn access_version(&self) -> String {
        settings::access_version(&self.details, self.rights.audience.as_ref())
    }

    /// As the public sees it.
    pub fn redacted(self) -> Self {
        self.seen_by(Relation::Public)
    }

    /// Without what only its managers may know, which includes every trace of a rehearsal, and without a replay that this viewer may not play.
    pub fn seen_by(mut self, viewer: Relation) -> Self {
        let stream = &mut self.details;
        let replay = RecordingFacts { is_private: self.rights.replay_is_private, ..RecordingFacts::default() };
        let what = What::Recording(&self.rights.periods, &replay);
        if decide(Who::with(viewer), what, Action::See, kit::clock::unix_ms()).is_err() {
            stream.replay = None;
        }
        let rehearsed_until = self.rights.rehearsal_media_at;
        stream.description = None;
        stream.metadata = None;
        stream.allowed_sites = None;
        stream.can_manage = false;
        stream.review_recordings = false;
        stream.max_viewers = None;
        stream.expected_viewers = None;
        if std::mem::take(&mut stream.rehearsal) {
            stream.live = None;
            stream.reconnecting = None;
            stream.ended = None;
            stream.on_demand = false;
        }
        stream.ended.take_if(|ended| Some(ended.at) <= rehearsed_until);
        if let Some(live) = &mut stream.live {
            live.node = None;
            live.session = None;
            live.health = None;
            live.since = rehearsed_until.map_or(live.since, |at| at.max(live.since));
        }
        self
    }
}

macro_rules! columns {
    () => {
        concat!(
            limit_columns!(),
            period_columns!(),
            ", s.id, s.title, s.owner_id AS owner, s.created_at, s.updated_at, s.starts_at, s.record, s.ladder, s.latency, u.display_name AS owner_name,
            s.slate, s.real_time, EXISTS (SELECT 1 FROM sources WHERE stream_id = s.id AND mode = 'on_demand') AS on_demand,
            s.allowed_sites, s.description, nullif(s.metadata, '{}') AS metadata,
            s.video, s.summary, s.duration_minutes, s.expected_viewers, s.audience, s.review_recordings, r.id AS replay,
            r.private IS TRUE AS replay_is_private,
            ARRAY(SELECT m.id FROM stream_managers JOIN users m ON m.id = user_id
                  WHERE stream_id = s.id AND m.disabled_at IS NULL AND NOT m.watch_only) AS managers,
            u.handle AS owner_handle, (SELECT p.id FROM pictures p WHERE p.stream_id = s.id) AS picture, c.node, c.epoch, c.protocol, c.session_id AS session,
            coalesce((SELECT started_at FROM broadcasts WHERE id = c.broadcast_id), c.since) AS since,
            (c.silent_session = c.session_id AND c.silent_since IS NOT NULL) IS TRUE AS stalled,
            (SELECT jsonb_build_object('since', time_text(ended_at), 'until', time_text(reconnect_until))
             FROM broadcasts WHERE stream_id = s.id AND interrupted LIMIT 1) AS reconnecting,
            h.media, h.health -> 'status' AS health, u.disabled_at IS NOT NULL AS owner_disabled,
            (SELECT jsonb_build_object('at', time_text(b.ended_at), 'reason', b.reason)
             FROM (SELECT ended_at, reason, interrupted FROM broadcasts WHERE stream_id = s.id ORDER BY started_at DESC, id DESC LIMIT 1) b
             WHERE c.epoch IS NULL AND NOT b.interrupted AND b.reason IS NOT NULL AND b.ended_at > now() - interval '5 minutes') AS ended,
            (SELECT CASE WHEN NOT (b.interrupted OR b.rehearsal) AND b.ended_at > coalesce(greatest(s.starts_at, s.rehearsal_media_at), '-infinity')
                         THEN b.ended_at END
             FROM broadcasts b WHERE stream_id = s.id AND NOT s.rehearsal AND (s.starts_at IS NOT NULL OR s.review_recordings)
             ORDER BY b.started_at DESC, b.id DESC LIMIT 1) AS event_ended_at"
        )
    };
}

macro_rules! tables {
    () => {
        concat!(
            " FROM streams s JOIN users u ON u.id = s.owner_id
            LEFT JOIN claims c ON c.stream_id = s.id AND c.state = 'live'
            LEFT JOIN stream_health h ON h.stream_id = s.id AND h.session_id = c.session_id
            LEFT JOIN recordings r ON r.id = s.replay_id AND r.deleted_at IS NULL AND ",
            is_replay!()
        )
    };
}

pub(super) const SELECT: &str = concat!("SELECT ", columns!(), tables!());
/// Also selects the facts of the account `$1`.
const SELECT_FOR_ACCOUNT: &str = concat!(
    "SELECT account.*, ",
    columns!(),
    tables!(),
    " LEFT JOIN users a ON a.id = $1 CROSS JOIN LATERAL (SELECT ",
    account_columns!(),
    ") account"
);

pub(super) fn stream(row: &Row) -> StoreResult<StreamRow> {
    let live = match column::<Option<u64>>(row, "epoch")? {
        Some(epoch) => Some(read!(
            row,
            Live { epoch: epoch, viewers: 0, audience: 0, stalled, node, protocol, session, since, media, health }
        )?),
        None => None,
    };
    let stream = read!(
        row,
        Stream {
            live: live,
            recordings_version: None,
            access_version: None,
            audience: None,
            can_manage: true,
            video,
            summary,
            duration_minutes,
            max_viewers,
            expected_viewers,
            rehearsal,
            review_recordings,
            replay,
            reconnecting,
            ended,
            event_ended_at,
            id,
            title,
            description,
            metadata,
            allowed_sites,
            visibility,
            owner,
            owner_name,
            owner_handle,
            owner_disabled,
            created_at,
            updated_at,
            starts_at,
            picture,
            record,
            ladder,
            latency,
            slate,
            real_time,
            on_demand
        }
    );
    let periods = Periods { is_suspended: column(row, "owner_disabled")?, ..access::periods(row)? };
    let rights = read!(
        row,
        Rights { periods: periods, limits: limits(row)?, rehearsal_media_at, managers, audience, replay_is_private }
    );
    Ok(StreamRow { details: stream?, rights: Arc::new(rights?) })
}

fn facts(row: &Row) -> StoreResult<Facts> {
    read!(row, Facts { periods: access::periods(row)?, limits: limits(row)?, id, owner, allowed_sites })
}

pub async fn facts_of(db: &impl Db, ids: &[StreamId]) -> StoreResult<Vec<Facts>> {
    db.run(&format!("SELECT {FACTS} FROM streams s WHERE id = ANY ($1)"), &[&ids]).await?.all(facts)
}

/// A stream that was not deleted.
pub async fn get(db: &impl Db, id: &StreamId) -> StoreResult<Option<StreamRow>> {
    db.run(&format!("{SELECT} WHERE s.id = $1 AND s.deleted_at IS NULL"), &[id]).await?.first(stream)
}

/// Those of `ids` that are private.
pub async fn private_of(db: &impl Db, ids: &[StreamId]) -> StoreResult<Vec<Facts>> {
    let sql = format!("SELECT {FACTS} FROM streams s WHERE id = ANY ($1) AND visibility = 'private'");
    db.run(&sql, &[&ids]).await?.all(facts)
}

/// Streams in rehearsal that have a publisher.
pub async fn rehearsing(db: &impl Db) -> StoreResult<Vec<Facts>> {
    let sql = format!(
        "SELECT {FACTS} FROM streams s WHERE rehearsal AND id IN (SELECT stream_id FROM claims WHERE state = 'live')"
    );
    db.run(&sql, &[]).await?.all(facts)
}

/// Streams that changed in the last 2 minutes, which is twice their cache TTL, and whether each is deleted or hidden.
pub async fn recently_changed(db: &impl Db) -> StoreResult<Vec<(Facts, bool)>> {
    let sql = format!("SELECT {FACTS}, deleted_at IS NOT NULL
                   OR EXISTS (SELECT 1 FROM users u WHERE u.id = owner_id AND u.disabled_at IS NOT NULL) AS deleted FROM streams s
               WHERE updated_at > now() - interval '2 minutes'");
    db.run(&sql, &[]).await?.all(|row| Ok((facts(row)?, column(row, "deleted")?)))
}

/// Streams of one owner that were not deleted.
pub async fn of_owner(db: &impl Db, owner: UserId) -> StoreResult<Vec<Facts>> {
    let sql = format!("SELECT {FACTS} FROM streams s WHERE owner_id = $1 AND deleted_at IS NULL");
    db.run(&sql, &[&owner]).await?.all(facts)
}

/// Marks an owner's streams as changed, so that a refill of Redis includes them.
pub async fn touch_all(db: &impl Db, owner: UserId) -> StoreResult<Vec<Facts>> {
    let sql =
        format!("UPDATE streams s SET updated_at = now() WHERE owner_id = $1 AND deleted_at IS NULL RETURNING {FACTS}");
    db.run(&sql, &[&owner]).await?.all(facts)
}

/// Locks the owner's account until the transaction ends and counts their streams, so that concurrent requests cannot exceed the limit.
/// `None`: the account was deleted.
pub async fn count_of(db: &impl Db, owner: UserId) -> StoreResult<Option<i64>> {
    if db.run("SELECT 1 FROM users WHERE id = $1 FOR UPDATE", &[&owner]).await?.changed == 0 {
        return Ok(None);
    }
    let sql = "SELECT count(*) AS n FROM streams WHERE owner_id = $1 AND deleted_at IS NULL";
    db.run(sql, &[&owner]).await?.first(|row| column(row, "n"))
}

/// Creates a stream; false when its id is taken.
pub async fn insert(
    db: &impl Db,
    id: &StreamId,
    owner: UserId,
    title: &str,
    visibility: Visibility,
) -> StoreResult<bool> {
    let sql = "INSERT INTO streams (id, owner_id, title, visibility) VALUES ($1, $2, $3, $4) ON CONFLICT DO NOTHING";
    Ok(db.run(sql, &[id, &owner, &title, &visibility]).await?.changed == 1)
}

/// Changes the given settings, and the time of the last change.
pub async fn update(db: &impl Db, id: &StreamId, settings: &Settings) -> StoreResult<()> {
    let columns: String = settings.names().flat_map(|name| [name, ", "]).collect();
    let sql = format!(
        "UPDATE streams s SET ({columns}updated_at) = (SELECT {columns}now() FROM jsonb_populate_record(s, $2)) WHERE id = $1"
    );
    db.run(&sql, &[id, &settings.to_json()]).await.map(drop)
}

/// Locks a stream until the transaction ends.
pub async fn lock_row(db: &impl Db, id: &StreamId) -> StoreResult<()> {
    db.run("SELECT 1 FROM streams WHERE id = $1 FOR NO KEY UPDATE", &[id]).await.map(drop)
}

/// Locks a stream until the transaction ends, and reads it with an account's facts. `None` if it is gone.
pub async fn lock(db: &impl Db, id: &StreamId, by: UserId) -> StoreResult<Option<(StreamRow, Account)>> {
    lock_row(db, id).await?;
    // A statement of its own sees what was committed while this transaction waited for the lock.
    let sql = format!("{SELECT_FOR_ACCOUNT} WHERE s.id = $2 AND s.deleted_at IS NULL");
    db.run(&sql, &[&by, id]).await?.first(|row| Ok((stream(row)?, access::account(row)?)))
}

/// Deletes a stream; false when it is gone already. Its row stays, for history.
pub async fn delete(db: &impl Db, id: &StreamId) -> StoreResult<bool> {
    let sql = "UPDATE streams SET deleted_at = now(), updated_at = now(), summary = NULL, audience = NULL
               WHERE id = $1 AND deleted_at IS NULL";
    Ok(db.run(sql, &[id]).await?.changed == 1)
}

/// Whose streams to list.
#[derive(Debug, Clone, Copy)]
pub enum Whose {
    All,
    /// Those that the account owns, or has agreed to manage.
    Own(UserId),
    /// Those that it has been asked to manage.
    Offered(UserId),
}

/// Newest first.
pub async fn list(
    db: &impl Db,
    whose: Whose,
    metadata: Option<&BTreeMap<String, String>>,
    after: Option<(OffsetDateTime, StreamId)>,
    rows_max: i64,
) -> StoreResult<Vec<StreamRow>> {
    let (user, condition) = match whose {
        Whose::All => (None, "$1::uuid IS NULL"),
        Whose::Own(user) => (
            Some(user),
            "(s.owner_id = $1 OR s.id = ANY (ARRAY(SELECT stream_id FROM stream_managers WHERE user_id = $1 AND NOT pending)))",
        ),
        Whose::Offered(user) => {
            (Some(user), "s.id IN (SELECT stream_id FROM stream_managers WHERE user_id = $1 AND pending)")
        }
    };
    let sql = format!(
        "{SELECT} WHERE s.deleted_at IS NULL AND ($5::jsonb IS NULL OR s.metadata @> $5) AND {condition}
           AND ($2::timestamptz IS NULL OR (s.created_at, s.id) < ($2, $3))
         ORDER BY s.created_at DESC, s.id DESC LIMIT $4"
    );
    let (at, id) = after.unzip();
    db.run(&sql, &[&user, &at, &id, &rows_max, &metadata]).await?.all(stream)
}

/// Live public streams, latest start first.
pub async fn directory(db: &impl Db, rows_max: i64) -> StoreResult<Vec<StreamRow>> {
    let sql = format!(
        "{SELECT} WHERE c.stream_id IS NOT NULL AND s.deleted_at IS NULL AND s.visibility = 'public' AND NOT s.rehearsal
         ORDER BY c.since DESC, c.stream_id DESC LIMIT $1"
    );
    db.run(&sql, &[&rows_max]).await?.all(stream)
}

/// Public streams that are scheduled, and private ones with this account in their audience that are live, scheduled or have a replay.
/// An event that starts late stays listed for its planned length.
pub async fn schedule(db: &impl Db, viewer: Option<UserId>, rows_max: u64) -> StoreResult<Vec<StreamRow>> {
    let sql = format!(
        "{SELECT_FOR_ACCOUNT} CROSS JOIN LATERAL (SELECT c.stream_id IS NOT NULL AND NOT s.rehearsal AS is_live,
             s.starts_at + make_interval(mins => coalesce(s.duration_minutes, $2)) > now() AS is_due) phase
         WHERE s.deleted_at IS NULL AND u.disabled_at IS NULL AND (
             s.visibility = 'public' AND s.starts_at IS NOT NULL AND is_due AND NOT is_live
             OR s.visibility = 'private' AND s.audience IS NOT NULL AND $1::uuid IS NOT NULL AND (is_live OR is_due OR r.id IS NOT NULL)
                AND (admits_all OR shares_group OR listed_at IS NOT NULL OR is_administrator OR is_owner OR is_manager))
         ORDER BY is_live DESC, CASE WHEN is_due THEN s.starts_at END, s.updated_at DESC, s.id"
    );
    let allowed = |row: &Row| {
        // An offer puts a stream into none of the account's lists.
        let account = Account { is_offered: false, ..access::account(row)? };
        let relation = Who::signed_in(&account).relation().unwrap_or(Relation::Public);
        let found = stream(row)?;
        Ok(found.decide(Who::with(relation), Action::See).is_ok().then(|| found.seen_by(relation)))
    };
    access::select_allowed(db, &sql, &[&viewer, &crate::domain::calendar::DEFAULT_MINUTES], rows_max, allowed).await
}

//! Webhooks, events and deliveries. Triggers write the events of broadcasts, and a delivery for each subscribed webhook.

use super::{Db, Pg, Row, StoreResult, column};
use proto::{
    NodeId, UserId,
    api::{Delivery, DeliveryState, EventType, Webhook},
};
use serde_json::Value;
use time::OffsetDateTime;
use uuid::Uuid;

/// How many of a webhook's oldest pending deliveries are scanned for ones that can be sent.
const SCANNED_MAX: i64 = 1_000;

const COLUMNS: &str = "id, owner_id AS owner, url, events, enabled, created_at,
    CASE WHEN previous_until > now() THEN previous_until END AS previous_secret_valid_until,
    (SELECT count(*) FROM deliveries WHERE webhook_id = webhooks.id AND state = 'pending') AS pending,
    (SELECT count(*) FROM deliveries WHERE webhook_id = webhooks.id AND state = 'failed') AS failed";

/// Whether events are sent to the webhook `w`. Those of a disabled account wait until it is enabled again.
pub(super) const ACTIVE: &str =
    "w.enabled AND NOT EXISTS (SELECT 1 FROM users WHERE id = w.owner_id AND disabled_at IS NOT NULL)";

fn webhook(row: &Row) -> StoreResult<Webhook> {
    let texts: Vec<String> = column(row, "events")?;
    let events = EventType::ALL.into_iter().filter(|of| texts.iter().any(|text| text == of.as_str())).collect();
    read!(
        row,
        Webhook { events: events, id, owner, url, enabled, created_at, previous_secret_valid_until, pending, failed }
    )
}

fn texts(events: &[EventType]) -> Vec<&'static str> {
    events.iter().map(|of| of.as_str()).collect()
}

/// Which webhooks a list has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    Account,
    /// Also those without an owner.
    AccountAndInstallation,
}

/// The webhooks of an account, newest first.
pub async fn list(db: &impl Db, owner: UserId, scope: Scope) -> StoreResult<Vec<Webhook>> {
    let installation = scope == Scope::AccountAndInstallation;
    let sql = format!(
        "SELECT {COLUMNS} FROM webhooks WHERE owner_id = $1 OR ($2 AND owner_id IS NULL) ORDER BY created_at DESC, id"
    );
    db.run(&sql, &[&owner, &installation]).await?.all(webhook)
}

/// A webhook's owner. `None` if there is no such webhook, `Some(None)` if it is the installation's.
pub async fn owner(db: &impl Db, id: Uuid) -> StoreResult<Option<Option<UserId>>> {
    db.run("SELECT owner_id FROM webhooks WHERE id = $1", &[&id]).await?.first(|row| column(row, "owner_id"))
}

/// Adds a webhook. `None` if its owner already has `max`. `db` must be a transaction, which holds the lock.
pub async fn insert(
    db: &impl Db,
    owner: Option<UserId>,
    (id, secret): (Uuid, &[u8]),
    url: &str,
    events: &[EventType],
    max: i64,
) -> StoreResult<Option<Webhook>> {
    // Concurrent requests take turns, so that they cannot exceed the limit together.
    match owner {
        Some(owner) => db.run("SELECT 1 FROM users WHERE id = $1 FOR UPDATE", &[&owner]).await?,
        None => db.run("LOCK TABLE webhooks IN SHARE ROW EXCLUSIVE MODE", &[]).await?,
    };
    let sql = format!(
        "INSERT INTO webhooks (id, url, events, secret, owner_id) SELECT $1, $2, $3, $4, $6
         WHERE (SELECT count(*) FROM webhooks WHERE owner_id IS NOT DISTINCT FROM $6) < $5 RETURNING {COLUMNS}"
    );
    db.run(&sql, &[&id, &url, &texts(events), &secret, &max, &owner]).await?.first(webhook)
}

/// Updates a webhook. Fields that are `None` are unchanged.
pub async fn update(
    db: &impl Db,
    id: Uuid,
    url: Option<&str>,
    events: Option<&[EventType]>,
    enabled: Option<bool>,
) -> StoreResult<Option<Webhook>> {
    let sql = format!(
        "UPDATE webhooks SET url = coalesce($2, url), events = coalesce($3, events), enabled = coalesce($4, enabled), paused_until = DEFAULT
         WHERE id = $1 RETURNING {COLUMNS}"
    );
    db.run(&sql, &[&id, &url, &events.map(texts), &enabled]).await?.first(webhook)
}

/// Replaces the secret. Requests are also signed with the previous one during the overlap.
pub async fn rotate(db: &impl Db, id: Uuid, secret: &[u8], overlap_seconds: i64) -> StoreResult<Option<Webhook>> {
    let sql = format!(
        "UPDATE webhooks SET previous_secret = secret, previous_until = now() + $3 * interval '1 second', secret = $2
         WHERE id = $1 RETURNING {COLUMNS}"
    );
    db.run(&sql, &[&id, &secret, &overlap_seconds]).await?.first(webhook)
}

/// Deletes a webhook and its deliveries. False if it does not exist.
pub async fn delete(db: &impl Db, id: Uuid) -> StoreResult<bool> {
    Ok(db.run("DELETE FROM webhooks WHERE id = $1", &[&id]).await?.changed == 1)
}

pub async fn delete_all(db: &impl Db, owner: UserId) -> StoreResult<()> {
    db.run("DELETE FROM webhooks WHERE owner_id = $1", &[&owner]).await.map(drop)
}

/// A webhook's encrypted secrets.
#[derive(Debug)]
pub struct Sealed {
    pub current: Vec<u8>,
    pub previous: Option<Vec<u8>>,
}

const DELIVERY: &str =
    "SELECT e.seq, e.id, e.type, e.subject, e.at, e.data, d.state, d.tries, d.tried_at, d.status, d.error,
        CASE WHEN d.state = 'pending' THEN d.next_at END AS next_at";

fn delivery(row: &Row) -> StoreResult<(i64, Delivery)> {
    let found = read!(
        row,
        Delivery {
            r#type: column(row, "type")?,
            id,
            subject,
            at,
            data,
            state,
            tries,
            next_at,
            tried_at,
            status,
            error
        }
    )?;
    Ok((column(row, "seq")?, found))
}

/// A webhook's deliveries with their event numbers, newest first.
pub async fn deliveries(
    db: &impl Db,
    webhook: Uuid,
    before: Option<i64>,
    rows_max: i64,
) -> StoreResult<Vec<(i64, Delivery)>> {
    let sql = format!(
        "{DELIVERY} FROM deliveries d JOIN events e ON e.seq = d.event
         WHERE d.webhook_id = $1 AND ($2::int8 IS NULL OR d.event < $2) ORDER BY d.event DESC LIMIT $3"
    );
    db.run(&sql, &[&webhook, &before, &rows_max]).await?.all(delivery)
}

/// Writes an event for one webhook alone. `None`: there is no such webhook.
pub async fn test(db: &impl Db, webhook: Uuid) -> StoreResult<Option<Delivery>> {
    let sql = format!(
        "WITH e AS (
             INSERT INTO events (type, subject, data, owner_id)
             SELECT '{}', 'webhook/' || id, jsonb_build_object('webhook', id), owner_id FROM webhooks WHERE id = $1 RETURNING *
         ), d AS (
             INSERT INTO deliveries (webhook_id, event) SELECT $1, seq FROM e RETURNING *
         ) {DELIVERY} FROM d JOIN e ON e.seq = d.event",
        EventType::WebhookTest.as_str()
    );
    let found = db.run(&sql, &[&webhook]).await?.first(delivery)?;
    Ok(found.map(|(_, delivery)| delivery))
}

/// Queues up to `max` events of a period for redelivery, oldest first. Returns their number.
pub async fn replay(
    db: &impl Db,
    webhook: Uuid,
    from: OffsetDateTime,
    to: Option<OffsetDateTime>,
    max: i64,
) -> StoreResult<u64> {
    let sql = "INSERT INTO deliveries AS d (webhook_id, event)
               SELECT w.id, e.seq FROM webhooks w JOIN events e ON e.type = ANY (w.events) AND (w.owner_id IS NULL OR w.owner_id = e.owner_id)
               WHERE w.id = $1 AND e.at >= $2 AND ($3::timestamptz IS NULL OR e.at < $3) ORDER BY e.seq LIMIT $4
               ON CONFLICT (webhook_id, event) DO UPDATE SET state = 'pending', tries = 0, since = now(), next_at = now()";
    Ok(db.run(sql, &[&webhook, &from, &to, &max]).await?.changed)
}

/// Pauses all deliveries to a webhook whose receiver asked for a delay.
pub async fn postpone(db: &impl Db, id: Uuid, seconds: i64) -> StoreResult<()> {
    let sql =
        "UPDATE webhooks SET paused_until = greatest(paused_until, now() + $2 * interval '1 second') WHERE id = $1";
    db.run(sql, &[&id, &seconds]).await.map(drop)
}

/// Webhooks with deliveries that are due, and whether each belongs to an account.
///
/// They are ordered by the first due delivery that PostgreSQL finds for each, which need not be the one that has waited longest.
pub async fn due(pg: &Pg) -> StoreResult<Vec<(Uuid, bool)>> {
    let sql = format!(
        "SELECT id, owner_id IS NOT NULL AS of_account FROM webhooks w, LATERAL (
             SELECT next_at FROM deliveries WHERE webhook_id = w.id AND state = 'pending' AND next_at <= now() LIMIT 1) d
         WHERE {ACTIVE} AND paused_until <= now() ORDER BY d.next_at"
    );
    pg.urgent(&sql, &[]).await?.all(|row| Ok((column(row, "id")?, column(row, "of_account")?)))
}

/// An event to deliver, and its destination.
#[derive(Debug)]
pub struct Outgoing {
    /// The event's number.
    pub seq: i64,
    /// The event's id.
    pub id: Uuid,
    pub r#type: EventType,
    pub at: OffsetDateTime,
    pub data: Value,
    /// Including this attempt.
    pub tries: u32,
    pub url: String,
    /// The webhook's owner.
    pub owner: Option<UserId>,
    pub secrets: Sealed,
}

/// Leases a webhook's due events. Takes only the oldest pending event of each subject, so that they arrive in order.
///
/// The lease moves `next_at`, so an event is due again if its sender dies.
pub async fn take(pg: &Pg, webhook: Uuid, max: i64, lease_seconds: i64) -> StoreResult<Vec<Outgoing>> {
    // $1 is `webhook`, $2 `max`, $3 `lease_seconds`, and $4 `SCANNED_MAX`.
    let sql = format!(
        "WITH oldest AS (
                   SELECT e.subject, d.event, d.next_at FROM deliveries d JOIN events e ON e.seq = d.event
                   WHERE d.webhook_id = $1 AND d.state = 'pending'
                     AND EXISTS (SELECT 1 FROM webhooks w WHERE id = $1 AND {ACTIVE} AND paused_until <= now())
                   ORDER BY d.event LIMIT $4
               ), first AS (
                   SELECT DISTINCT ON (subject) event, next_at FROM oldest ORDER BY subject, event
               ), taken AS (
                   UPDATE deliveries d SET next_at = now() + $3 * interval '1 second', tries = d.tries + 1
                   FROM (SELECT event FROM first WHERE next_at <= now() ORDER BY event LIMIT $2) f
                   WHERE d.webhook_id = $1 AND d.event = f.event AND d.state = 'pending' AND d.next_at <= now()
                   RETURNING d.event, d.tries
               )
               SELECT e.seq, e.id, e.type, e.at, e.data, t.tries, w.url, w.owner_id AS owner, w.secret AS current,
                      CASE WHEN w.previous_until > now() THEN w.previous_secret END AS previous
               FROM taken t JOIN events e ON e.seq = t.event JOIN webhooks w ON w.id = $1 AND w.enabled ORDER BY e.seq"
    );
    let taken = pg.urgent(&sql, &[&webhook, &max, &lease_seconds, &SCANNED_MAX]).await?;
    taken.all(|row| {
        let secrets = read!(row, Sealed { current, previous })?;
        read!(row, Outgoing { r#type: column(row, "type")?, secrets: secrets, seq, id, at, data, tries, url, owner })
    })
}

/// The result of a delivery attempt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AttemptResult {
    pub status: Option<u32>,
    /// Why it failed.
    pub error: Option<String>,
}

/// Stores an attempt's result. A failed delivery is retried after `pause_seconds`, unless it has been pending for a day.
pub async fn tried(
    pg: &Pg,
    (webhook, event): (Uuid, i64),
    what: &AttemptResult,
    pause_seconds: i64,
) -> StoreResult<Option<DeliveryState>> {
    let sql = "UPDATE deliveries SET tried_at = now(), status = $3, error = $4, next_at = now() + $5 * interval '1 second',
                   state = CASE WHEN $4 IS NULL THEN 'delivered' WHEN since < now() - interval '1 day' THEN 'failed' ELSE 'pending' END
               WHERE webhook_id = $1 AND event = $2 AND state = 'pending' RETURNING state";
    let answer = pg.urgent(sql, &[&webhook, &event, &what.status, &what.error, &pause_seconds]).await?;
    answer.first(|row| column(row, "state"))
}

/// Writes an event for each of these nodes whose last one was of another type.
pub async fn nodes(pg: &Pg, states: &[(NodeId, EventType)]) -> StoreResult<()> {
    let (ids, types): (Vec<&str>, Vec<&str>) = states.iter().map(|(id, of)| (id.as_str(), of.as_str())).unzip();
    let sql = "WITH changed AS (
                   UPDATE nodes n SET last_event = u.type FROM unnest($1, $2) AS u (id, type)
                   WHERE n.id = u.id AND n.last_event IS DISTINCT FROM u.type RETURNING n.id, u.type
               )
               INSERT INTO events (type, subject, data) SELECT type, 'node/' || id, jsonb_build_object('node', id) FROM changed";
    pg.urgent(sql, &[&ids, &types]).await.map(drop)
}

//! Messages for several recipients. Each recipient has a row in the mail queue.

use super::{
    Db, StoreResult,
    access::{self, account_columns},
    column,
    mail::IS_VALID,
};
use crate::domain::notice::Notice;
use proto::{
    StreamId, UserId,
    access::{Account, Relation, Who},
    api::{Announcement, AnnouncementKind},
};
use uuid::Uuid;

/// The stream, sender and kind of an announcement.
#[derive(Debug, Clone, Copy)]
pub struct Occasion<'a> {
    pub stream: &'a StreamId,
    pub by: UserId,
    pub kind: AnnouncementKind,
}

/// Queues a notice for each recipient. One without an occasion (a problem or a traffic warning) is sent ahead of queued
/// invitations and announcements.
pub async fn queue(db: &impl Db, notice: &Notice, to: &[String], occasion: Option<Occasion<'_>>) -> StoreResult<()> {
    let sql = "WITH notice AS (INSERT INTO notices (id, subject, body, calendar, recipients, stream_id, kind)
                               VALUES ($1, $2, $3, $4, cardinality($5), $6, $7))
               INSERT INTO mail_queue (id, notice_id, recipient, invitation, due_at)
               SELECT gen_random_uuid(), $1, recipient, $6 IS NOT NULL, now() FROM unnest($5) recipient";
    let Notice { subject, body, calendar } = notice;
    let stream = occasion.map(|occasion| occasion.stream.clone());
    let kind = occasion.map(|occasion| occasion.kind.as_str());
    db.run(sql, &[&Uuid::new_v4(), subject, body, calendar, &to.to_vec(), &stream, &kind]).await.map(drop)
}

/// The addresses of up to `accounts_max` members of a stream's audience, and the listed ones that have no account yet.
pub async fn audience(db: &impl Db, stream: &StreamId, accounts_max: u64) -> StoreResult<Vec<String>> {
    let sql = concat!(
        "SELECT * FROM (SELECT a.email, ",
        account_columns!(),
        " FROM streams s, users a WHERE s.id = $1) candidates WHERE admits_all OR shares_group OR listed_at IS NOT NULL ORDER BY email"
    );
    let member = |row: &super::Row| {
        // Administrators may watch everything, which does not invite them to everything.
        let account = Account { is_administrator: false, ..access::account(row)? };
        (Who::signed_in(&account).relation() >= Some(Relation::Audience))
            .then(|| column::<String>(row, "email"))
            .transpose()
    };
    let mut addresses = access::select_allowed(db, sql, &[stream], accounts_max, member).await?;
    let sql =
        "SELECT DISTINCT lower(listed) AS email FROM streams s, jsonb_array_elements_text(s.audience -> 'users') listed
               WHERE s.id = $1 AND NOT EXISTS (SELECT 1 FROM users WHERE lower(email) = lower(listed))";
    addresses.extend(db.run(sql, &[stream]).await?.all(|row| column::<String>(row, "email"))?);
    Ok(addresses)
}

/// The seconds until the daily limits allow another announcement, or `None` if they do now. `per_stream` counts those
/// of this stream and kind, and `per_sender` all of this sender.
pub async fn wait_seconds(
    db: &impl Db,
    occasion: Occasion<'_>,
    per_stream: u64,
    per_sender: u64,
) -> StoreResult<Option<u64>> {
    // The audit log outlasts a deleted stream.
    let sql = "WITH recent AS (SELECT * FROM audit_log WHERE at > now() - interval '1 day' AND action = 'stream.announce')
               SELECT ceil(extract(epoch FROM interval '1 day' + greatest(
                   (SELECT at FROM recent WHERE target = 'stream/' || $1 AND detail ->> 'kind' = $2 ORDER BY at DESC OFFSET $4 - 1 LIMIT 1),
                   (SELECT at FROM recent WHERE actor = $3 ORDER BY at DESC OFFSET $5 - 1 LIMIT 1)) - now()))::int8 AS seconds";
    let Occasion { stream, by, kind } = occasion;
    db.run(sql, &[stream, &kind.as_str(), &by, &per_stream, &per_sender]).await?.one(|row| column(row, "seconds"))
}

/// A stream's latest announcement of each kind.
pub async fn latest(db: &impl Db, stream: &StreamId) -> StoreResult<Vec<Announcement>> {
    let sql = format!(
        "SELECT DISTINCT ON (kind) kind, created_at, recipients, queued, recipients - sent - queued AS failed FROM notices own,
             LATERAL (SELECT count(recipient) AS queued FROM mail_queue m WHERE notice_id = own.id AND {IS_VALID}) waiting
         WHERE stream_id = $1 ORDER BY kind, created_at DESC"
    );
    db.run(&sql, &[stream]).await?.all(|row| read!(row, Announcement { kind, created_at, recipients, queued, failed }))
}

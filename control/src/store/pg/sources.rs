//! The sources of streams, and their leases.

use super::{
    Db, Pg, Row, STATEMENT_TIMEOUT, StoreResult,
    access::{self, Subject, account_columns, recording_columns},
    column,
    people::OWN_STREAMS,
};
use proto::{
    EdgeId, RecordingId, SessionId, StreamId, UserId,
    access::{Account, Programme},
    api::{EncoderRole, SkippedRecording, Source, SourceMode, SourceState, SourceSummary},
    internal::SourceReport,
};
use std::collections::HashMap;
use time::OffsetDateTime;
use uuid::Uuid;

/// How long an on-demand source outlasts its last viewer.
const DEMAND_SECONDS: i64 = 30;

/// Whether the edge `$1` has released the source `s`, which is still on air there.
const IS_ON_AIR: &str = "previous_edge = $1
    AND EXISTS (SELECT 1 FROM claims WHERE stream_id = s.stream_id AND state = 'live' AND credential = s.credential AND edge = $1)";
/// An edge continues to pull a source that it has released for at least this long.
const HANDOVER_SECONDS_MIN: u64 = 6;
/// After a failed handover, a source stays where it is for this long.
const PINNED_SECONDS: u64 = 3_600;
/// A source is failing if no edge has taken it in this time.
const UNTAKEN_SECONDS: u64 = 10;

/// Whether the source `s` is to be pulled now.
pub(super) const IS_WANTED: &str = "(s.mode = 'always' OR coalesce(s.wanted_until > now(), false))
    AND (s.start_at IS NULL OR (s.start_at <= now() AND (s.repeats OR now() < s.start_at + interval '1 millisecond' *
        (SELECT coalesce(sum(trimmed_ms(r)), 0) FROM unnest(s.recordings) listed JOIN recordings r ON r.id = listed AND r.deleted_at IS NULL))))
    AND EXISTS (SELECT 1 FROM streams t JOIN users u ON u.id = t.owner_id
        WHERE t.id = s.stream_id AND t.deleted_at IS NULL AND u.disabled_at IS NULL)";

/// A source as it is stored.
#[derive(Debug, Default)]
pub struct Settings {
    pub id: Uuid,
    pub server: Option<String>,
    /// Sealed.
    pub address: Option<Vec<u8>>,
    pub recordings: Vec<RecordingId>,
    /// The private recordings that it may play.
    pub consented: Vec<RecordingId>,
    /// What the database has removed from `recordings`.
    pub withdrawn: Vec<RecordingId>,
    pub start_at: Option<OffsetDateTime>,
    pub repeats: bool,
    pub mode: SourceMode,
    pub backup: bool,
    pub zone: Option<String>,
    /// Who chose `recordings`. `None`: the stream's owner.
    pub made_by: Option<UserId>,
}

fn settings(row: &Row) -> StoreResult<Settings> {
    read!(
        row,
        Settings {
            id,
            server,
            address,
            recordings,
            consented,
            withdrawn,
            start_at,
            repeats,
            mode,
            backup,
            zone,
            made_by
        }
    )
}

pub async fn get_settings(db: &impl Db, stream: &StreamId) -> StoreResult<Option<Settings>> {
    db.run("SELECT * FROM sources WHERE stream_id = $1", &[stream]).await?.first(settings)
}

/// Leaves `private_recordings` empty.
pub async fn get(db: &impl Db, stream: &StreamId) -> StoreResult<Option<Source>> {
    let sql = "SELECT * FROM (
                   SELECT listed AS recording, r.title, CASE WHEN r.id IS NULL THEN 'deleted' WHEN listed <> ALL (s.recordings) THEN 'private'
                       WHEN origin.owner_id <> target.owner_id THEN 'other_owner' WHEN listed = ANY (s.unreadable) THEN 'unreadable' END AS reason
                   FROM sources s JOIN streams target ON target.id = s.stream_id
                   CROSS JOIN LATERAL (SELECT DISTINCT unnest(withdrawn || recordings)) known (listed)
                   LEFT JOIN recordings r ON r.id = listed AND r.deleted_at IS NULL AND r.expired_at IS NULL
                   LEFT JOIN streams origin ON origin.id = r.stream_id WHERE s.stream_id = $1
               ) skipped WHERE reason IS NOT NULL ORDER BY title, recording";
    let skipped = db.run(sql, &[stream]).await?;
    let sql =
        format!("SELECT s.*, {IS_WANTED} AS wanted, lease_until > now() AS leased FROM sources s WHERE stream_id = $1");
    db.run(&sql, &[stream]).await?.first(|row| {
        let Settings { server, recordings, start_at, repeats, mode, backup, zone, .. } = settings(row)?;
        let (state, error, edge) = match (column(row, "wanted")?, column(row, "leased")?) {
            (true, true) => (column(row, "state")?, column(row, "error")?, column(row, "edge")?),
            (true, false) => (SourceState::Waiting, None, None),
            (false, _) => (SourceState::Idle, column(row, "error")?, None),
        };
        let role = if backup { EncoderRole::Backup } else { EncoderRole::Primary };
        let skipped = skipped.all(|row| read!(row, SkippedRecording { recording, title, reason }))?;
        Ok(Source {
            server,
            recordings,
            private_recordings: Vec::new(),
            skipped,
            start_at,
            repeats,
            mode,
            role,
            zone,
            state,
            error,
            edge,
        })
    })
}

/// Locks the stream's source until the transaction ends.
pub async fn lock(db: &impl Db, stream: &StreamId) -> StoreResult<Option<Settings>> {
    db.run("SELECT * FROM sources WHERE stream_id = $1 FOR UPDATE", &[stream]).await?.first(settings)
}

/// Creates or replaces a stream's source. Its edge keeps the lease, unless the zone changes.
pub async fn put(db: &impl Db, stream: &StreamId, credential: &str, source: &Settings) -> StoreResult<()> {
    let sql = "INSERT INTO sources (id, stream_id, credential, server, address, recordings, start_at, repeats, mode, backup, zone, consented, withdrawn, made_by)
               VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14)
               ON CONFLICT (stream_id) DO UPDATE SET server = $4, address = $5, recordings = $6, start_at = $7, repeats = $8, mode = $9,
                   backup = $10, zone = $11, consented = $12, withdrawn = $13, made_by = $14, state = 'connecting', error = NULL, unreadable = '{}',
                   revision = sources.revision + 1,
                   previous_edge = CASE WHEN sources.zone IS NOT DISTINCT FROM $11 THEN sources.previous_edge END,
                   edge = CASE WHEN sources.zone IS NOT DISTINCT FROM $11 THEN sources.edge END,
                   lease_until = CASE WHEN sources.zone IS NOT DISTINCT FROM $11 THEN sources.lease_until ELSE now() END";
    let Settings {
        id,
        server,
        address,
        recordings,
        consented,
        withdrawn,
        start_at,
        repeats,
        mode,
        backup,
        zone,
        made_by,
    } = source;
    let [recordings, consented, withdrawn] = [recordings, consented, withdrawn].map(Vec::as_slice);
    let mode = mode.as_str();
    db.run(
        sql,
        &[
            id,
            stream,
            &credential,
            server,
            address,
            &recordings,
            start_at,
            repeats,
            &mode,
            backup,
            zone,
            &consented,
            &withdrawn,
            made_by,
        ],
    )
    .await
    .map(drop)
}

pub async fn delete(db: &impl Db, stream: &StreamId) -> StoreResult<bool> {
    Ok(db.run("DELETE FROM sources WHERE stream_id = $1", &[stream]).await?.changed > 0)
}

pub async fn has_credential(db: &impl Db, credential: &str) -> StoreResult<bool> {
    Ok(db.run("SELECT 1 FROM sources WHERE credential = $1", &[&credential]).await?.changed > 0)
}

/// A recording that a source could play.
#[derive(Debug)]
pub struct Candidate {
    /// The stream that it was recorded from.
    pub stream: StreamId,
    pub has_same_owner: bool,
    pub subject: Subject,
    /// The facts, for that stream, of the account that chose it.
    pub issuer: Account,
    /// Without consent, and as if that account managed the programme.
    pub programme: Programme,
}

/// Those of the recordings that are finished. One that late segments have reopened stays playable. `issuer` defaults to the owner of `stream`.
pub async fn candidates(
    db: &impl Db,
    stream: &StreamId,
    ids: &[RecordingId],
    issuer: Option<UserId>,
) -> StoreResult<HashMap<RecordingId, Candidate>> {
    let sql = concat!(
        "SELECT r.id, r.stream_id AS stream, s.owner_id = target.owner_id AS has_same_owner, target.visibility AS target_visibility,
             target.audience IS NOT NULL AS has_audience, ",
        recording_columns!(),
        ", ",
        account_columns!(),
        " FROM recordings r JOIN streams s ON s.id = r.stream_id JOIN streams target ON target.id = $1
          LEFT JOIN users a ON a.id = coalesce($3, target.owner_id)
          WHERE r.id = ANY ($2) AND (r.finished_at IS NOT NULL OR r.duration_ms > 0) AND r.deleted_at IS NULL"
    );
    let entry = |row: &Row| {
        let programme = Programme {
            visibility: column(row, "target_visibility")?,
            has_audience: column(row, "has_audience")?,
            is_managed_by_issuer: true,
            has_consent: false,
        };
        let subject = Subject::read(row)?;
        let issuer = access::account(row)?;
        let candidate =
            read!(row, Candidate { subject: subject, issuer: issuer, programme: programme, stream, has_same_owner })?;
        Ok((column(row, "id")?, candidate))
    };
    Ok(db.run(sql, &[stream, &ids, &issuer]).await?.all(entry)?.into_iter().collect())
}

/// Ends the consent that an account gave in the stream's programme.
pub async fn end_consent(db: &impl Db, stream: &StreamId, user: UserId) -> StoreResult<()> {
    db.run("UPDATE sources SET consented = '{}' WHERE stream_id = $1 AND made_by = $2", &[stream, &user])
        .await
        .map(drop)
}

pub async fn withdraw(db: &impl Db, source: Uuid, recording: RecordingId) -> StoreResult<()> {
    db.run("SELECT 1 FROM withdraw_recording($1, $2)", &[&source, &recording]).await.map(drop)
}

pub async fn held(db: &impl Db, edge: &EdgeId) -> StoreResult<Vec<(StreamId, SourceMode)>> {
    let sql = "SELECT stream_id, mode FROM sources WHERE edge = $1";
    db.run(sql, &[edge]).await?.all(|row| Ok((column(row, "stream_id")?, column(row, "mode")?)))
}

/// Viewers need these streams. Returns how many have an on-demand source.
pub async fn demand(db: &impl Db, streams: &[StreamId]) -> StoreResult<u64> {
    let sql = "UPDATE sources SET wanted_until = now() + $2 * interval '1 second',
                   lease_until = CASE WHEN edge IS NULL AND coalesce(wanted_until <= now(), true) THEN now() ELSE lease_until END
               WHERE stream_id = ANY ($1) AND mode = 'on_demand'";
    Ok(db.run(sql, &[&streams, &DEMAND_SECONDS]).await?.changed)
}

pub async fn report(db: &impl Db, edge: &EdgeId, report: &SourceReport) -> StoreResult<()> {
    let sql = "UPDATE sources SET state = $3, error = $4, unreadable = $5
               WHERE stream_id = $1 AND edge = $2 AND (state, error, unreadable) IS DISTINCT FROM ($3, $4, $5)";
    db.run(sql, &[&report.stream, edge, &report.state.as_str(), &report.error, &report.unreadable.as_slice()])
        .await
        .map(drop)
}

pub async fn give_up(db: &impl Db, edge: &EdgeId, ids: &[Uuid]) -> StoreResult<()> {
    let sql = "UPDATE sources SET edge = NULL, lease_until = now(), previous_edge = $1, released_at = now() WHERE id = ANY ($2) AND edge = $1";
    db.run(sql, &[edge, &ids]).await.map(drop)
}

/// Cancels the handovers that the next edge has failed: it may not reach the camera, or the camera may accept only one client.
pub async fn take_back(db: &impl Db, edge: &EdgeId) -> StoreResult<()> {
    let sql = format!(
        "UPDATE sources s SET edge = $1, previous_edge = edge, released_at = now(), state = 'live', error = NULL, taken_at = now() + $2 * interval '1 second'
         WHERE state = 'failed' AND edge <> $1 AND {IS_ON_AIR}"
    );
    db.run(&sql, &[edge, &PINNED_SECONDS]).await.map(drop)
}

/// A source that an edge pulls.
#[derive(Debug)]
pub struct Leased {
    pub stream: StreamId,
    pub revision: u64,
    pub settings: Settings,
    pub leaving: bool,
    /// The session in which another edge publishes it, or a reservation whose response this edge may have missed.
    pub replaces: Option<SessionId>,
}

/// The sources that an edge should pull, including those that it is handing over, until the next edge is on air or has
/// failed.
pub async fn of_edge(db: &impl Db, edge: &EdgeId, is_draining: bool) -> StoreResult<Vec<Leased>> {
    let sql = format!(
        "SELECT s.*, s.stream_id AS stream, s.edge IS DISTINCT FROM $1 AS leaving,
             CASE WHEN c.credential = s.credential AND (c.state = 'live' AND c.edge <> $1 OR c.reserved_until > now() AND c.edge = $1)
                  THEN c.session_id END AS replaces
         FROM sources s LEFT JOIN claims c ON c.stream_id = s.stream_id
         WHERE s.edge = $1 OR (previous_edge = $1 AND released_at > now() - $2 * interval '1 second')
            OR ({IS_ON_AIR} AND {IS_WANTED} AND NOT ($3 AND s.state = 'failed'))"
    );
    db.run(&sql, &[edge, &HANDOVER_SECONDS_MIN, &is_draining])
        .await?
        .all(|row| read!(row, Leased { settings: settings(row)?, stream, revision, leaving, replaces }))
}

/// The columns of [`SourceSummary`], and `owner_id`.
fn summaries() -> String {
    format!(
        "(SELECT s.stream_id AS stream, t.title, t.owner_id, s.server, s.backup,
              CASE WHEN NOT wanted THEN 'idle' WHEN lease_until > now() THEN s.state ELSE 'waiting' END AS state,
              CASE WHEN NOT wanted THEN NULL WHEN lease_until > now() THEN s.error
                   WHEN greatest(lease_until, start_at) < now() - interval '{UNTAKEN_SECONDS} seconds'
                   THEN 'No edge' || coalesce(' in the zone ' || zone, '') || ' has taken it.' END AS error
          FROM sources s JOIN streams t ON t.id = s.stream_id AND t.deleted_at IS NULL, LATERAL (SELECT {IS_WANTED} AS wanted) w) summaries"
    )
}

/// The sources of the streams that an account owns or has agreed to manage, ordered by stream id.
pub async fn list(db: &impl Db, owner: UserId, after: Option<StreamId>, limit: i64) -> StoreResult<Vec<SourceSummary>> {
    let sql = format!(
        "SELECT * FROM {} WHERE stream IN ({OWN_STREAMS}) AND stream > coalesce($2, '') ORDER BY stream LIMIT $3",
        summaries()
    );
    db.run(&sql, &[&owner, &after, &limit])
        .await?
        .all(|row| read!(row, SourceSummary { stream, title, server, state, error, backup }))
}

/// The first of all failing sources by title, and how many there are.
pub async fn failing(pg: &Pg, limit: i64) -> StoreResult<(Vec<SourceSummary>, i64)> {
    let sql = format!(
        "SELECT *, count(*) OVER () FROM {} WHERE error IS NOT NULL ORDER BY title, stream LIMIT $1",
        summaries()
    );
    let rows = pg.without_jit(&sql, &[&limit], STATEMENT_TIMEOUT).await?;
    let first = rows.all(|row| read!(row, SourceSummary { stream, title, server, state, error, backup }))?;
    Ok((first, rows.first(|row| column(row, "count"))?.unwrap_or(0)))
}

/// All streams of an account, with the sources of those that have one.
pub async fn of_owner(db: &impl Db, owner: UserId) -> StoreResult<Vec<(StreamId, String, Option<Settings>)>> {
    let sql = "SELECT t.id AS stream, t.title, s.* FROM streams t LEFT JOIN sources s ON s.stream_id = t.id WHERE owner_id = $1 AND deleted_at IS NULL";
    let source = |row: &Row| column::<Option<Uuid>>(row, "id")?.map(|_| settings(row)).transpose();
    db.run(sql, &[&owner]).await?.all(|row| Ok((column(row, "stream")?, column(row, "title")?, source(row)?)))
}

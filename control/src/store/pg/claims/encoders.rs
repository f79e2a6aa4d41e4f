//! Reconnect windows, silence reports and standby leases. The triggers of migration 32 open a window and resume a broadcast.

use super::rows::{claim, credential_columns, credential_in, held, status};
use crate::store::pg::{Param, Pg, QueryResult, Row, StoreResult, column};
use cluster::claims::{
    ports::EncoderStore,
    records::{ClosedWindow, Target},
    rules::ClaimState,
    standby::{Encoders, StandbyLease},
};
use proto::{
    SessionId, StreamId, UserId,
    internal::{Credential, STANDBY_LEASE, SilenceReport, StandbyRequest, StandbyState},
    session::EndReason,
};
use std::time::Duration;

/// The columns of a [`ClosedWindow`], from a broadcast `b` and its stream `s`.
macro_rules! closed {
    () => {
        concat!(" RETURNING s.id AS stream, s.owner_id AS owner, b.ended_epoch AS epoch, b.reason,", reconnect_ms!())
    };
}

/// $1 session, $2 delay in seconds. The claim's row lock orders this against every statement that frees the claim and queues its kick.
const MARK_ENDING: &str = "
WITH marked AS (
    UPDATE claims SET ending_epoch = epoch WHERE session_id = $1 AND state = 'live' RETURNING node, service, client_id, protocol
), queued AS (
    INSERT INTO owed_kicks (node, service, client_id, reason, next_at)
    SELECT node, service, client_id, 'ending', now() + $2 * interval '1 second' FROM marked WHERE protocol = 'webrtc'
    ON CONFLICT (node, service, client_id) DO NOTHING RETURNING id
)
SELECT protocol <> 'webrtc' OR EXISTS (SELECT 1 FROM queued) AS granted FROM marked";

const EXPIRE: &str = concat!(
    "
WITH waiting AS (
    SELECT b.id, reconnect_waits(b.reason, b.protocol, c.state = 'reserved' OR has_ready_standby(b.stream_id)) AS waits
    FROM broadcasts b JOIN claims c USING (stream_id) WHERE b.interrupted ORDER BY b.stream_id FOR NO KEY UPDATE OF b
)
UPDATE broadcasts b SET interrupted = false,
    reconnect_until = CASE WHEN waits = 'nothing' THEN least(reconnect_until, now()) ELSE reconnect_until END
FROM waiting w, streams s WHERE b.id = w.id AND s.id = b.stream_id AND (reconnect_until <= now() OR waits <> 'broadcast')",
    closed!()
);

/// $1 to $4 as in [`run_for`], $5 reason. A free claim still has the credential of its last publisher.
const CANCEL: &str = concat!(
    "
UPDATE broadcasts b SET interrupted = false, reconnect_until = least(reconnect_until, now()),
    reason = CASE WHEN interrupted THEN $5 ELSE reason END
FROM streams s JOIN claims c ON c.stream_id = s.id
WHERE s.id = b.stream_id AND (interrupted OR reconnect_until > now()) AND (b.stream_id = $1 OR b.session_id = $2)
  AND ($3 IS NULL OR (c.credential_kind, c.credential) = ($3, $4))",
    closed!()
);

const ENCODERS: &str = concat!(
    wanted!(),
    " SELECT w.owner_id AS owner, w.id AS stream, y.session_id AS standby, y.credential_kind AS standby_credential_kind,
        y.credential AS standby_credential, y.lease_until <= now() AS expired,
        abs(extract(epoch FROM now() - y.silent_since) * 1000)::int8 AS standby_silent_ms,",
    columns!(),
    " FROM wanted w LEFT JOIN claims b ON b.stream_id = w.id LEFT JOIN standbys y ON y.stream_id = w.id"
);

/// $1 stream, $2 session, $3 protocol, $4 and $5 credential, $6 backup, $7 seconds, $8 the session that may be replaced.
const ADMIT_STANDBY: &str = "
INSERT INTO standbys AS y (stream_id, session_id, protocol, credential_kind, credential, backup, silent_since, lease_until)
VALUES ($1, $2, $3, $4, $5, $6, now(), now() + $7 * interval '1 second')
ON CONFLICT (stream_id) DO UPDATE SET session_id = $2, protocol = $3, credential_kind = $4, credential = $5, backup = $6,
    since = now(), silent_since = now(), lease_until = excluded.lease_until
WHERE y.session_id IN ($2, $8)";

/// $1 session, $2 ready, $3 seconds, $4 twin.
const RENEW_STANDBY: &str = "
UPDATE standbys SET silent_since = CASE WHEN NOT $2 THEN coalesce(silent_since, now()) END, lease_until = now() + $3 * interval '1 second',
    twin_session = CASE WHEN $4 THEN session_id END
WHERE session_id = $1";

impl EncoderStore for Pg {
    fn reconnect_ms(&self) -> u32 {
        self.reconnect_ms
    }

    async fn set_end_reason(&self, session: SessionId, reason: EndReason) -> StoreResult<bool> {
        let sql = "UPDATE broadcasts SET reason = $2 WHERE session_id = $1
                   AND (reason IS NULL OR reason = 'reconciled' OR ($2 = 'client_left' AND (ended_at IS NULL OR interrupted)))
                   RETURNING interrupted";
        Ok(self.urgent(sql, &[&session, &reason]).await?.all(|row| column(row, "interrupted"))?.contains(&true))
    }

    async fn mark_ending(&self, session: SessionId, delay: Duration) -> StoreResult<Option<bool>> {
        self.urgent(MARK_ENDING, &[&session, &delay.as_secs()]).await?.first(|row| column(row, "granted"))
    }

    async fn set_silence(&self, report: &SilenceReport) -> StoreResult<Option<UserId>> {
        // An edge reports each change once, and a publisher that has lost its claim can get it back.
        let sql = "UPDATE claims c SET silent_session = $2, silent_since = now() - $3 * interval '1 millisecond' FROM streams s
                   WHERE c.stream_id = $1 AND s.id = $1 AND $2 IN (c.session_id, c.silent_session) RETURNING s.owner_id";
        let SilenceReport { stream, session, silent_ms } = report;
        self.urgent(sql, &[stream, session, silent_ms]).await?.first(|row| column(row, "owner_id"))
    }

    async fn expire_windows(&self) -> StoreResult<Vec<ClosedWindow>> {
        self.urgent(EXPIRE, &[]).await?.all(closed_window)
    }

    async fn cancel_window(&self, target: Target<'_>, reason: EndReason) -> StoreResult<Vec<ClosedWindow>> {
        run_for(self, CANCEL, target, &[&reason]).await?.all(closed_window)
    }

    async fn encoders(&self, stream: &StreamId) -> StoreResult<Option<Encoders>> {
        self.urgent(ENCODERS, &[stream]).await?.first(|row| {
            let claim = claim(row)?.map_or(ClaimState::Free { last: None }, |claim| claim.state);
            read!(row, Encoders { claim: claim, live: held(row)?, status: status(row)?, standby: lease(row)?, owner })
        })
    }

    async fn lease_standby(&self, request: &StandbyRequest, expected: Option<SessionId>) -> StoreResult<bool> {
        if has_ended(self, &request.credential).await? {
            return Ok(false);
        }
        let StandbyRequest { stream, session, protocol, backup, state, .. } = request;
        let seconds = STANDBY_LEASE.as_secs();
        let answer = if expected == Some(*session) {
            self.urgent(RENEW_STANDBY, &[session, &(*state == StandbyState::Ready), &seconds, &request.twin]).await?
        } else {
            let (kind, credential) = credential_columns(&request.credential);
            self.urgent(ADMIT_STANDBY, &[stream, session, protocol, &kind, &credential, backup, &seconds, &expected])
                .await?
        };
        Ok(answer.changed > 0)
    }

    async fn remove_standby(&self, target: Target<'_>) -> StoreResult<Option<(StreamId, UserId)>> {
        let sql = "DELETE FROM standbys USING streams s WHERE s.id = stream_id AND (stream_id = $1 OR session_id = $2)
                   AND ($3 IS NULL OR (credential_kind, credential) = ($3, $4)) RETURNING s.id, s.owner_id";
        run_for(self, sql, target, &[]).await?.first(stream_and_owner)
    }
}

/// Whether a key or token has expired or was revoked. Tokens of other issuers are not stored, so their edge watches their expiry.
async fn has_ended(pg: &Pg, credential: &Credential) -> StoreResult<bool> {
    let rows = match credential {
        Credential::StreamKey { hash } => {
            pg.urgent("SELECT 1 FROM stream_keys WHERE hash = $1 AND expires_at <= now()", &[hash]).await?
        }
        Credential::Token { jti } => {
            let sql = "SELECT 1 FROM tokens WHERE id = $1 AND (revoked_at IS NOT NULL OR expires_at <= now())";
            pg.urgent(sql, &[jti]).await?
        }
        Credential::Open => return Ok(false),
    };
    Ok(rows.changed > 0)
}

/// The stream for which a session stands by, and its owner.
pub async fn standby_stream(pg: &Pg, session: SessionId) -> StoreResult<Option<(StreamId, UserId)>> {
    let sql = "SELECT s.id, s.owner_id FROM standbys JOIN streams s ON s.id = stream_id WHERE session_id = $1";
    pg.urgent(sql, &[&session]).await?.first(stream_and_owner)
}

/// Runs a statement with the target as $1 stream, $2 session, $3 credential kind and $4 credential.
async fn run_for(pg: &Pg, sql: &str, target: Target<'_>, more: &[&dyn Param]) -> StoreResult<QueryResult> {
    let (stream, session, credential) = match target {
        Target::Stream(stream) => (Some(stream), None, None),
        Target::Session(session) => (None, Some(session), None),
        Target::Credential(stream, credential) => (Some(stream), None, Some(credential_columns(credential))),
    };
    let (kind, credential) = credential.unzip();
    let mut params: Vec<&dyn Param> = vec![&stream, &session, &kind, &credential];
    params.extend_from_slice(more);
    pg.urgent(sql, &params).await
}

fn stream_and_owner(row: &Row) -> StoreResult<(StreamId, UserId)> {
    Ok((column(row, "id")?, column(row, "owner_id")?))
}

fn closed_window(row: &Row) -> StoreResult<ClosedWindow> {
    read!(row, ClosedWindow { stream, epoch, owner, reason, reconnect_ms })
}

fn lease(row: &Row) -> StoreResult<Option<StandbyLease>> {
    let Some(session) = column(row, "standby")? else { return Ok(None) };
    let credential = credential_in(row, "standby_credential_kind", "standby_credential")?;
    let silent_ms = column(row, "standby_silent_ms")?;
    let expired = column(row, "expired")?;
    Ok(Some(StandbyLease { session, credential, silent_ms, expired }))
}

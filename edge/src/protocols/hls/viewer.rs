//! Keeps the sessions of HLS viewers.
//!
//! The multivariant playlist opens a session, and later requests name it by a signed viewer value that any edge can
//! verify. An edge checks in Redis that the session is still open when it first sees the value, after a change to the
//! stream, and at intervals.
//!
//! One edge owns the session and reports it to control-api; others only serve it.

use super::{
    Ask, Hls, RECHECK_INTERVAL, REFRESH_AGE,
    access::{Pass, Right},
    channel::ChannelState,
    serve::START_TIMEOUT,
    sharing::Fetches,
};
use crate::{
    clients::{
        admit::{Admitted, Arrival, Media, Occupant, Standing},
        sessions::Session,
    },
    error::{ApiError, Fault},
};
use proto::{
    StreamId,
    fleet::Placement,
    internal::{Credential, EdgeSession},
    session::{EndReason, Protocol},
    viewer::{
        LIFE_SECONDS, {self},
    },
};
use std::{
    net::IpAddr,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

/// How long after its start a session may still be missing from Redis, where control-api records it.
const REPORT_TIMEOUT_SECONDS: u64 = 15;

/// Whether this edge is responsible for a session that it serves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Ownership {
    /// This edge reports the session to control-api.
    Owned,
    /// This edge only serves it.
    Foreign,
}

/// The time since the session was last checked.
fn check_age(session: &Session, now_ms: u64) -> Duration {
    let checked_ms = session.polling.checked_ms.load(Ordering::Relaxed);
    Duration::from_millis(now_ms.saturating_sub(checked_ms))
}

fn is_accounted_for(session: &Session) -> bool {
    session.is_owned() || session.polling.was_listed.load(Ordering::Relaxed)
}

impl Hls {
    /// Checks that the stream is live and that the client may watch it, without opening a session.
    pub(crate) async fn may_watch(&self, stream: &StreamId, ask: &Ask) -> Result<Right, ApiError> {
        let (right, _) = self.live_viewer(stream, ask).await?;
        self.placement(stream).await?;
        Ok(right)
    }

    /// The viewer value of an admitted client.
    pub(super) fn mint(&self, occupant: Occupant<'_>, admitted: &Admitted) -> Result<String, ApiError> {
        let Occupant { session, stream, claim, .. } = occupant;
        let is_limited = claim.token_limit.is_some() || self.admission.seat_of(occupant).is_some();
        let secrets = self.cluster.secrets()?;
        let now = kit::clock::unix();
        let value = viewer::Viewer {
            session,
            token: admitted.credential.token(),
            client: admitted.bounds.client,
            edge: self.cluster.edge.clone(),
            minted_at: now,
            seat: is_limited.then_some(claim),
            expires_at: admitted.bounds.expires_at.unwrap_or_else(|| now.saturating_add(LIFE_SECONDS)),
        };
        Ok(value.seal(&secrets.keyring.current, stream))
    }

    /// Authorizes a request for live media. For a viewer value, also returns its session.
    pub(super) async fn live_viewer(
        &self,
        stream: &StreamId,
        ask: &Ask,
    ) -> Result<(Right, Option<Arc<Session>>), ApiError> {
        let (pass, right) = self.authorize(stream, Media::Live, ask).await?;
        self.release(&pass).await;
        let Pass::Value(value) = pass else { return Ok((right, None)) };
        let now_ms = self.cluster.replica.sessions.now_ms();
        let changes = self.cluster.replica.changes(stream);
        let known = self.cluster.replica.sessions.get(&value.session).filter(|known| !known.ended.is_cancelled());
        if let Some(known) = &known
            && known.polling.checked_at.load(Ordering::Relaxed) == changes
            && check_age(known, now_ms) < RECHECK_INTERVAL
        {
            known.polling.seen_ms.store(now_ms, Ordering::Relaxed);
            self.refresh_if_due(stream, value, known, now_ms);
            return Ok((right, Some(known.clone())));
        }
        let viewer = Box::pin(self.recheck(stream, &value, ask.client, known)).await?;
        viewer.polling.checked_ms.store(now_ms, Ordering::Relaxed);
        viewer.polling.checked_at.store(changes, Ordering::Relaxed);
        viewer.polling.seen_ms.store(now_ms, Ordering::Relaxed);
        Ok((right, Some(viewer)))
    }

    /// Renews a check in the background if nothing has changed. Otherwise it expires, and [`Self::recheck`] decides.
    fn refresh_if_due(&self, stream: &StreamId, value: viewer::Viewer, session: &Arc<Session>, now_ms: u64) {
        let checked_ms = session.polling.checked_ms.load(Ordering::Relaxed);
        if Duration::from_millis(now_ms.saturating_sub(checked_ms)) < REFRESH_AGE {
            return;
        }
        // Only the first request that finds a check old renews it.
        if session.polling.refreshed_ms.swap(checked_ms, Ordering::Relaxed) == checked_ms {
            return;
        }
        let admission = self.admission.clone();
        let stream = stream.clone();
        let session = session.clone();
        tokio::spawn(async move {
            match admission.standing(&stream, &value).await {
                Ok(Standing::Open) => session.polling.was_listed.store(true, Ordering::Relaxed),
                Ok(Standing::RedisUnavailable) => {}
                Ok(Standing::Unknown) if is_accounted_for(&session) => {}
                Ok(Standing::Unknown | Standing::Ended(_)) | Err(_) => return,
            }
            session.polling.checked_ms.fetch_max(now_ms, Ordering::Relaxed);
        });
    }

    /// Checks the session and token of a viewer value. This edge then serves the session for its owner, or owns it if nobody does.
    async fn recheck(
        &self,
        stream: &StreamId,
        value: &viewer::Viewer,
        client: IpAddr,
        known: Option<Arc<Session>>,
    ) -> Result<Arc<Session>, ApiError> {
        let standing = self.admission.standing(stream, value).await?;
        let now = kit::clock::unix();
        // Any other session that Redis does not have is reported by this edge, or ends with its token.
        let may_be_unknown = now.saturating_sub(value.minted_at) < REPORT_TIMEOUT_SECONDS
            || value.token.is_some_and(|token| token.is_preview())
            || known.as_deref().is_some_and(is_accounted_for);
        let ownership = match standing {
            Standing::Ended(reason) if reason.is_final() => {
                self.cluster.replica.learn_ended(value.session, reason);
                return Err(ApiError::SessionNotFound);
            }
            Standing::Open | Standing::RedisUnavailable => Ownership::Foreign,
            Standing::Unknown if may_be_unknown => Ownership::Foreign,
            // The edge that owned it has failed.
            Standing::Ended(EndReason::NodeLost) => Ownership::Owned,
            Standing::Ended(_) | Standing::Unknown if now < value.expires_at => Ownership::Owned,
            Standing::Ended(_) | Standing::Unknown => return Err(ApiError::TokenInvalid(Fault::Expired)),
        };
        let owned = ownership == Ownership::Owned;
        let known_claim = known.as_ref().map(|known| known.bounds.seat);
        let claim = value.seat.or(known_claim).unwrap_or_default();
        let occupant = Occupant { session: value.session, stream, token: value.token, client, claim };
        if known.is_none() {
            if owned && standing != Standing::Ended(EndReason::NodeLost) {
                self.admission.check_traffic(stream, value.token)?;
            }
            self.admission.take_seat(occupant, Arrival::Continuing).await?;
        }
        if owned {
            self.cluster.replica.learn_opened(&value.session);
        }
        let reusable = known.filter(|_| !owned);
        let session = match reusable {
            Some(known) => known,
            None => self.insert_session(occupant, ownership).await?,
        };
        session.polling.was_listed.fetch_or(standing == Standing::Open, Ordering::Relaxed);
        Ok(session)
    }

    /// Adds a session to this edge's table. A viewer who is only finishing an ended stream is not reported again.
    pub(super) async fn insert_session(
        &self,
        occupant: Occupant<'_>,
        ownership: Ownership,
    ) -> Result<Arc<Session>, ApiError> {
        let Occupant { session: id, stream, token, client, claim } = occupant;
        let credential = token.map_or(Credential::Open, |jti| Credential::Token { jti });
        let channel = self.channels.open(stream)?;
        let current = self.cluster.replica.placements(|all| all.get(stream).cloned());
        let known = |state: &ChannelState| match &current {
            Some(placement) => Some(Some(placement.clone())),
            None if state.settled => Some(state.placement.clone()),
            None => None,
        };
        let placement = channel.wait_for(START_TIMEOUT, known).await.flatten();
        let Placement { stream, node, service, epoch, .. } = placement.ok_or(ApiError::StreamNotLive)?;
        let deadline_ms = self.cluster.replica.placements(|all| all.reconnect_deadline_ms(&stream));
        let opened_ms = kit::clock::unix_ms();
        let is_past_deadline = deadline_ms.is_some_and(|deadline_ms| deadline_ms <= opened_ms);
        let is_over = current.is_none() && (is_past_deadline || channel.read(|state| state.window.is_ended()));
        let is_reported = ownership == Ownership::Owned && !is_over;
        let record =
            EdgeSession { id, stream, protocol: Protocol::Hls, node, service, epoch, client, credential, opened_ms };
        let session = self.cluster.replica.sessions.insert_hls(record, claim, is_reported).ok_or(ApiError::EdgeFull)?;
        if self.admission.seat_of(occupant).is_some() {
            session.transport.get_or_init(|| Box::new(Fetches::default()));
        }
        Ok(session)
    }
}

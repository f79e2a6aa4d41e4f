//! Which encoder may stand by for a stream, and when it takes over (docs/reconnect.md).

use super::{
    ports::{EncoderStore as _, Ports, StoreResult},
    reconnect::{PublisherStatus, REPLACE_AFTER_SILENCE_MS},
    records::{LiveClaim, Target},
    rules::{ClaimState, Holder, SILENT_MS},
    service::Claims,
};
use proto::{
    SessionId, UserId,
    internal::{Credential, StandbyAnswer, StandbyRequest, StandbyState},
};
use std::time::Duration;
use tokio::time::timeout;

/// A slow node must not delay the renewal of a lease.
const NODE_TIMEOUT: Duration = Duration::from_millis(500);

/// A stream's active and standby encoders.
#[derive(Debug, Clone)]
pub struct Encoders {
    pub owner: UserId,
    pub claim: ClaimState,
    pub live: Option<LiveClaim>,
    pub status: PublisherStatus,
    pub standby: Option<StandbyLease>,
}

#[derive(Debug, Clone)]
pub struct StandbyLease {
    pub session: SessionId,
    pub credential: Credential,
    /// How long it has not been ready.
    pub silent_ms: Option<u64>,
    pub expired: bool,
}

impl Encoders {
    /// Whether the request gets or keeps the lease. Only a first request can get it, so a standby that was ended stays ended.
    fn admits(&self, request: &StandbyRequest) -> bool {
        if self.standby.as_ref().is_some_and(|lease| lease.session == request.session) {
            return true;
        }
        let vacant = self.standby.as_ref().is_none_or(|lease| {
            let silent = lease.silent_ms.is_some_and(|ms| ms >= REPLACE_AFTER_SILENCE_MS);
            lease.expired || (silent && lease.credential == request.credential)
        });
        let eligible = request.backup || self.status.backup || matches!(self.claim, ClaimState::Free { .. });
        request.state == StandbyState::Connecting && vacant && eligible
    }

    /// Whether granting the request changes what the API shows.
    fn is_changed_by(&self, request: &StandbyRequest) -> bool {
        let ready = request.state == StandbyState::Ready;
        let shown = self.standby.as_ref().filter(|lease| !lease.expired);
        shown.is_none_or(|lease| lease.session != request.session || lease.silent_ms.is_none() != ready)
    }

    /// The answer to a ready standby, as far as the edges' reports decide it.
    fn answer(&self, request: &StandbyRequest) -> StandbyAnswer {
        let has_stopped =
            |session| self.status.ending || self.status.silent_ms.is_some() || request.stalled == Some(session);
        match self.claim {
            ClaimState::Free { .. } => StandbyAnswer::TakeOver { replaces: None },
            ClaimState::Reserved { session, .. } if session == request.session => {
                StandbyAnswer::TakeOver { replaces: None }
            }
            ClaimState::Live { session, .. } if has_stopped(session) => {
                StandbyAnswer::TakeOver { replaces: Some(session) }
            }
            ClaimState::Reserved { .. } | ClaimState::Live { .. } => StandbyAnswer::Wait,
        }
    }
}

impl<P: Ports> Claims<P> {
    /// Grants, renews or releases a stream's standby lease. A takeover is the answer to a renewal, so both need a valid credential.
    pub async fn standby(&self, request: &StandbyRequest) -> StoreResult<StandbyAnswer> {
        if request.state == StandbyState::Closed {
            return self.end_standby(Target::Session(request.session)).await.map(|()| StandbyAnswer::End);
        }
        let store = self.ports.store();
        let Some(encoders) = store.encoders(&request.stream).await? else { return Ok(StandbyAnswer::End) };
        // The request was overtaken by the standby's own takeover.
        if encoders.live.as_ref().is_some_and(|held| held.session == request.session) {
            return Ok(StandbyAnswer::Wait);
        }
        let expected = encoders.standby.as_ref().map(|lease| lease.session);
        if !encoders.admits(request) || !store.lease_standby(request, expected).await? {
            if expected == Some(request.session) {
                self.end_standby(Target::Session(request.session)).await?;
            }
            return Ok(StandbyAnswer::End);
        }
        if encoders.is_changed_by(request) {
            self.ports.encoders_changed(&request.stream, encoders.owner).await;
        }
        if request.state != StandbyState::Ready {
            return Ok(StandbyAnswer::Wait);
        }
        let answer = encoders.answer(request);
        if let (StandbyAnswer::Wait, Some(held)) = (answer, &encoders.live)
            && timeout(NODE_TIMEOUT, self.is_silent_at_node(held)).await == Ok(true)
        {
            return Ok(StandbyAnswer::TakeOver { replaces: Some(held.session) });
        }
        Ok(answer)
    }

    /// Detects the silence that a failed edge cannot report. A failed node does not count, because the publisher's edge fails over by itself.
    async fn is_silent_at_node(&self, held: &LiveClaim) -> bool {
        let watch = self.ports.watch(&held.from).await;
        let suspect = watch.is_some_and(|watch| self.ports.unix_ms().saturating_sub(watch.since_ms) >= SILENT_MS);
        suspect && self.probe_holder(held).await == Holder::Silent
    }

    /// Removes a standby's lease. The event makes its edge ask again, and disconnect it.
    pub async fn end_standby(&self, target: Target<'_>) -> StoreResult<()> {
        if let Some((stream, owner)) = self.ports.store().remove_standby(target).await? {
            self.ports.encoders_changed(&stream, owner).await;
        }
        Ok(())
    }
}

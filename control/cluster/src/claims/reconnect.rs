//! How a publisher's session ends, and what waits for the next encoder (docs/reconnect.md).

use super::{
    ports::{EncoderStore as _, Ports, StoreResult},
    records::{ClosedWindow, Target},
    rules::Holder,
    service::Claims,
};
use crate::connection::ConnectionId;
use proto::{
    SessionId,
    internal::SilenceReport,
    session::{EndReason, Protocol, Role, Session},
};
use std::time::Duration;

/// An encoder that has been silent for this long can be replaced by one with the same credential.
pub const REPLACE_AFTER_SILENCE_MS: u64 = 2_000;
/// How long an edge has to delete a WHIP session at its node before control-api kicks the session instead.
pub const DELETE_TIMEOUT: Duration = Duration::from_secs(6);

proto::labels! {
    /// What waits out the reconnect window after a publisher has ended.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Waits {
        Nothing = "nothing",
        /// The broadcast ends, but playlists, restreams and the recording wait.
        Outputs = "outputs",
        /// The outputs wait, and the next publisher resumes the broadcast.
        Broadcast = "broadcast",
    }
}

/// The claim store applies this rule in the statement that ends a publisher. `has_successor`: another encoder is about to take over.
pub const fn waits(reason: EndReason, protocol: Protocol, has_successor: bool) -> Waits {
    match reason {
        EndReason::Kicked | EndReason::Revoked => Waits::Nothing,
        EndReason::ClientLeft | EndReason::InvalidMedia if has_successor => Waits::Broadcast,
        EndReason::ClientLeft | EndReason::InvalidMedia if matches!(protocol, Protocol::Webrtc) => Waits::Nothing,
        // RTMP and SRT encoders also stop cleanly when they restart with new settings.
        EndReason::ClientLeft | EndReason::InvalidMedia | EndReason::TakenOver => Waits::Outputs,
        EndReason::ConnectionLost | EndReason::NodeLost | EndReason::StreamMoved | EndReason::Reconciled => {
            Waits::Broadcast
        }
    }
}

/// What edges have reported about the publisher that holds a claim.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct PublisherStatus {
    pub backup: bool,
    /// How long it has sent no media.
    pub silent_ms: Option<u64>,
    /// An edge is closing its session.
    pub ending: bool,
}

impl PublisherStatus {
    /// The holder's state, if the reports decide it without a request to its node.
    pub fn holder(self) -> Option<Holder> {
        if self.ending {
            return Some(Holder::Gone);
        }
        self.silent_ms.is_some_and(|ms| ms >= REPLACE_AFTER_SILENCE_MS).then_some(Holder::Silent)
    }
}

impl<P: Ports> Claims<P> {
    /// Records why a publisher ends, and returns whether the calling edge may close its session at the node.
    ///
    /// SRS crashes when two parties end one WebRTC session at once. The right to end it belongs to whoever inserts its row in the kick queue.
    /// An edge's row is due after [`DELETE_TIMEOUT`], so it is also the retry of a DELETE that failed.
    pub async fn begin_ending(&self, session: SessionId, reason: EndReason) -> StoreResult<bool> {
        self.record_end_reason(session, reason).await?;
        if let Some(granted) = self.ports.store().mark_ending(session, DELETE_TIMEOUT).await? {
            return Ok(granted);
        }
        // Without a live claim, a kick may be under way. The session table can lag, so it cannot rule that out.
        match self.ports.session(session).await.map(|known| known.session) {
            Some(known) if known.protocol != Protocol::Webrtc => return Ok(true),
            Some(known) if known.closed_at.is_some() => {}
            // Its claim may still be in the journal.
            Some(known) => self.kicks.enqueue(&[ConnectionId::of(&known)], reason.as_str()).await?,
            None => self.end_standby(Target::Session(session)).await?,
        }
        Ok(false)
    }

    /// A session, unless it is an open one whose stream has a later publisher. The table misses that end if the control-api that decided it cannot
    /// reach Redis, and the replaced publisher's edge would then fail over again and again.
    pub async fn current_session(&self, id: SessionId) -> Option<Session> {
        let session = self.ports.session(id).await?.session;
        if session.role != Role::Publish || session.closed_at.is_some() {
            return Some(session);
        }
        // Without PostgreSQL, the table decides.
        let live = self.of_stream(&session.stream).await.ok().flatten().flatten().and_then(|present| present.live);
        live.is_none_or(|held| held.session == id || held.epoch <= session.epoch).then_some(session)
    }

    /// The node's hook gives no reason. If it came first, the broadcast was presumed lost, and this may end it.
    pub async fn record_end_reason(&self, session: SessionId, reason: EndReason) -> StoreResult<()> {
        if self.ports.store().set_end_reason(session, reason).await? {
            self.expire_windows().await?;
        }
        Ok(())
    }

    pub async fn report_silence(&self, report: &SilenceReport) -> StoreResult<()> {
        if let Some(owner) = self.ports.store().set_silence(report).await? {
            self.ports.encoders_changed(&report.stream, owner).await;
        }
        Ok(())
    }

    /// Ends the interrupted broadcasts that have nothing left to wait for.
    pub async fn expire_windows(&self) -> StoreResult<()> {
        self.announce_closed(self.ports.store().expire_windows().await?).await;
        Ok(())
    }

    pub(super) async fn cancel_window(&self, target: Target<'_>, reason: EndReason) -> StoreResult<()> {
        self.announce_closed(self.ports.store().cancel_window(target, reason).await?).await;
        Ok(())
    }

    async fn announce_closed(&self, windows: Vec<ClosedWindow>) {
        for ClosedWindow { stream, epoch, owner, reason, reconnect_ms } in windows {
            tracing::info!(%stream, epoch, reason = reason.as_str(), "stopped waiting for an encoder");
            self.ports.stream_ended(&stream, epoch, Some(owner), reason, reconnect_ms).await;
        }
    }
}

//! Reconnect windows and standby leases in the model of PostgreSQL.

use super::Ports;
use crate::{exec::millis, pg::encoders::WINDOW_MS};
use cluster::claims::{
    ports::{EncoderStore, StoreResult},
    records::{ClosedWindow, Target},
    standby::Encoders,
};
use proto::{
    SessionId, StreamId, UserId,
    internal::{SilenceReport, StandbyRequest},
    session::EndReason,
};
use std::time::Duration;

impl EncoderStore for Ports {
    fn reconnect_ms(&self) -> u32 {
        WINDOW_MS
    }

    async fn set_end_reason(&self, session: SessionId, reason: EndReason) -> StoreResult<bool> {
        self.pg(|pg, _| pg.set_end_reason(session, reason)).await
    }

    async fn mark_ending(&self, session: SessionId, delay: Duration) -> StoreResult<Option<bool>> {
        self.pg(|pg, now| pg.mark_ending(session, now + millis(delay))).await
    }

    async fn set_silence(&self, report: &SilenceReport) -> StoreResult<Option<UserId>> {
        self.pg(|pg, now| pg.set_silence(report, now)).await
    }

    async fn expire_windows(&self) -> StoreResult<Vec<ClosedWindow>> {
        self.pg(|pg, now| pg.expire_windows(now)).await
    }

    async fn cancel_window(&self, target: Target<'_>, reason: EndReason) -> StoreResult<Vec<ClosedWindow>> {
        self.pg(|pg, _| pg.cancel_window(target, reason).into_iter().collect()).await
    }

    async fn encoders(&self, stream: &StreamId) -> StoreResult<Option<Encoders>> {
        self.pg(|pg, now| Some(pg.encoders(stream, now))).await
    }

    async fn lease_standby(&self, request: &StandbyRequest, expected: Option<SessionId>) -> StoreResult<bool> {
        self.pg(|pg, now| pg.lease_standby(request, expected, now)).await
    }

    async fn remove_standby(&self, target: Target<'_>) -> StoreResult<Option<(StreamId, UserId)>> {
        self.pg(|pg, _| pg.remove_standby(target)).await
    }
}

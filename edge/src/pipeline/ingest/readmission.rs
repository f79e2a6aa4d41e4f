//! Gives an encoder that its standby has replaced a new session on the same connection, so that it becomes the standby.

use crate::{
    clients::broker::{Broker, Grant, SessionRequest},
    error::ApiError,
};
use proto::{SessionId, internal::source_credential};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::time::sleep;

const RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// An encoder that is replaced this often within the window is flapping.
const FLAPPING_COUNT: usize = 3;
const FLAPPING_WINDOW: Duration = Duration::from_secs(60);

pub(super) struct Readmission {
    broker: Arc<Broker>,
    request: SessionRequest,
    recent: Vec<Instant>,
}

impl Readmission {
    /// `None` for a source, which its worker starts again.
    pub(super) fn new(grant: &Grant) -> Option<Self> {
        let request = SessionRequest { takeover: false, replaces: None, is_approved: true, ..grant.request.clone() };
        (grant.record.credential != source_credential(&request.stream)).then(|| Self {
            broker: grant.broker.clone(),
            request,
            recent: Vec::new(),
        })
    }

    /// Whether the session was not ended on purpose.
    pub(super) async fn is_allowed(&self, session: SessionId) -> bool {
        let cluster = &self.broker.cluster;
        let reason = match cluster.replica.end_of(&session) {
            Some(reason) => Some(reason),
            None => cluster.control.session(&session).await.ok().flatten().and_then(|known| known.reason),
        };
        reason.is_some_and(|reason| !reason.is_final())
    }

    /// Checks the credential again. If it `awaits_successor`, it cannot revive a broadcast that has ended meanwhile.
    pub(super) async fn grant(&mut self, awaits_successor: bool) -> Result<Grant, ApiError> {
        self.recent.retain(|at| at.elapsed() < FLAPPING_WINDOW);
        self.recent.push(Instant::now());
        while awaits_successor && !matches!(self.broker.cluster.control.route(&self.request.stream).await, Ok(Some(_)))
        {
            sleep(RETRY_INTERVAL).await;
        }
        self.broker.grant(self.request.clone()).await
    }

    pub(super) const fn is_flapping(&self) -> bool {
        self.recent.len() >= FLAPPING_COUNT
    }
}

//! Ends a download whose client has lost its right. A download can last for hours, so admitting its request is not enough.

use crate::{
    error::{ApiError, Fault},
    http::Services,
    recordings::{Limits, Playable},
};
use actix_web::web;
use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, stream};
use proto::TokenId;
use std::{io, time::Duration};
use tokio::time::{Instant, timeout};

/// The time between checks, unless an event announces a change. Most are answered from caches.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// How long a check may hold up a download, and how long that then continues without one.
const CHECK_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) struct Guard {
    services: web::Data<Services>,
    token: Option<TokenId>,
    /// The recordings in the download, as they were admitted.
    playables: Vec<Playable>,
    /// The stream's count of changes at the last check.
    changes: Option<u64>,
    due: Instant,
}

impl Guard {
    pub(super) fn new(services: web::Data<Services>, token: Option<TokenId>, playables: Vec<Playable>) -> Self {
        Self { services, token, playables, changes: None, due: Instant::now() }
    }

    /// Passes the body on until the right ends, and then fails, so that the client does not take its file for complete.
    pub(super) fn watch(
        self,
        body: impl Stream<Item = io::Result<Bytes>> + Unpin,
    ) -> impl Stream<Item = io::Result<Bytes>> {
        stream::try_unfold((self, body), |(mut guard, mut body)| async move {
            let Some(chunk) = body.next().await.transpose()? else { return Ok(None) };
            guard.check().await.map_err(io::Error::other)?;
            Ok(Some((chunk, (guard, body))))
        })
    }

    async fn check(&mut self) -> Result<(), ApiError> {
        let replica = &self.services.cluster.replica;
        if self.token.is_some_and(|token| replica.revoked(&token)) {
            return Err(ApiError::TokenInvalid(Fault::Revoked));
        }
        let changes = self.playables.first().map(|playable| replica.changes(&playable.stream));
        if changes == self.changes && Instant::now() < self.due {
            return Ok(());
        }
        self.changes = changes;
        let pause = match timeout(CHECK_TIMEOUT, Box::pin(self.confirm())).await {
            Ok(confirmed) => confirmed.map(|()| CHECK_INTERVAL)?,
            Err(_) => CHECK_TIMEOUT,
        };
        self.due = Instant::now() + pause;
        Ok(())
    }

    async fn confirm(&self) -> Result<(), ApiError> {
        for Playable { stream, id, limits, .. } in &self.playables {
            let access = self.services.hls.confirm_recording(stream, *id, self.token).await?;
            if access.is_some_and(|now| !covers(Limits { trim: now.trim, interval: now.interval }, *limits)) {
                return Err(ApiError::RecordingNotFound);
            }
        }
        Ok(())
    }
}

/// Whether `outer` allows all that `inner` does.
fn covers(outer: Limits, inner: Limits) -> bool {
    let ranges = |limits: Limits| {
        let trim = limits.trim.unwrap_or_default();
        let interval = limits.interval.unwrap_or_default();
        [trim.from_ms..trim.to_ms.unwrap_or(u64::MAX), interval.from_ms..interval.to_ms.unwrap_or(u64::MAX)]
    };
    ranges(outer).iter().zip(ranges(inner)).all(|(outer, inner)| outer.start <= inner.start && inner.end <= outer.end)
}

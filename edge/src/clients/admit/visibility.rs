//! Looks up who may play a stream: in Redis's cache, at control-api, in the stream's copy, and last in what this edge remembers.

use super::{Admission, Gate, gate::is_public};
use crate::{config::AuthMode, error::ApiError, metrics::Degraded};
use kit::kv::{Cmd, Reply, copies};
use proto::{
    StreamId,
    access::{Periods, StreamAccess},
    keys,
    stream::Visibility,
};
use std::time::Duration;

/// How long a player's request waits for control-api to confirm known rules. A low-latency player buffers about half a second.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_millis(150);

impl Admission {
    /// The stream's current visibility periods, which HLS caches. The lookup also refreshes what this edge remembers.
    pub(crate) async fn gate(&self, stream: &StreamId) -> Result<Gate, ApiError> {
        if self.mode == AuthMode::Open {
            return Ok(Gate::Known(Periods::always(Visibility::Public)));
        }
        let asked_at = self.replica.changes(stream);
        let reply = self.kv.one(Cmd::get(&keys::stream(stream))).await.ok();
        Ok(Gate::of(self.still_visible(stream, reply.as_ref(), asked_at).await?.as_ref()))
    }

    /// Who may play, for a new viewer: as a store tells, or else as last known for a public stream that this edge is serving.
    /// `asked_at`: [`crate::cluster::replica::Replica::changes`] before Redis was asked.
    pub(super) async fn visible(
        &self,
        stream: &StreamId,
        reply: Option<&Reply>,
        asked_at: u64,
    ) -> Result<Option<StreamAccess>, ApiError> {
        let confirmed = self.confirmed(stream, reply, asked_at).await?;
        Ok(confirmed.or_else(|| self.replica.served_visibility(stream).filter(is_public)))
    }

    /// Who may play, by Redis's cache, else control-api, else the stream's copy. `None`: no store can tell.
    async fn confirmed(
        &self,
        stream: &StreamId,
        reply: Option<&Reply>,
        asked_at: u64,
    ) -> Result<Option<StreamAccess>, ApiError> {
        if let Some(access) = reply.and_then(|reply| self.replica.unchanged_visibility(stream, reply.bytes()?)) {
            return Ok(Some(access));
        }
        let mut known = reply.and_then(|reply| reply.json::<StreamAccess>().ok().flatten());
        if known.is_none() {
            known = self.stream_of_control(stream).await?;
        }
        // The viewers of a stream that stays open anyway do not wait twice for a Redis that hangs.
        let stays_open = || self.replica.served_visibility(stream).is_some_and(|access| is_public(&access));
        if known.is_none() && (reply.is_some() || !stays_open()) {
            known = Box::pin(self.ask_redis_again(stream)).await;
        }
        if let Some(access) = &known {
            self.replica.learn_visibility(stream, access, asked_at);
        }
        Ok(known)
    }

    /// Reads the stream's copy, and the cache again: Redis may only have been slow, or a slow control-api may have filled it meanwhile.
    async fn ask_redis_again(&self, stream: &StreamId) -> Option<StreamAccess> {
        let replies = self.kv.run(vec![Cmd::get(&keys::stream(stream)), copies::read(stream)]).await.ok()?;
        let cached = replies.first()?.json().ok().flatten();
        cached.or_else(|| Some(copies::Copied::of(replies.get(1)?).stream()?.access))
    }

    /// Like [`Self::visible`], for the requests that a player repeats. If the rules have only expired in Redis, a slow control-api confirms them
    /// in the background. Redis would have announced a change, which removes them from this edge.
    pub(super) async fn still_visible(
        &self,
        stream: &StreamId,
        reply: Option<&Reply>,
        asked_at: u64,
    ) -> Result<Option<StreamAccess>, ApiError> {
        if !reply.is_some_and(Reply::is_nil) || self.replica.visibility(stream).is_none() {
            let confirmed = self.confirmed(stream, reply, asked_at).await?;
            return Ok(confirmed.or_else(|| self.replica.served_visibility(stream)));
        }
        let mut lookup = tokio::spawn(self.clone().confirm(stream.clone(), asked_at));
        let finished = match tokio::time::timeout(CONFIRMATION_TIMEOUT, &mut lookup).await {
            Ok(finished) => finished,
            Err(_) => match self.replica.visibility(stream) {
                Some(known) => return Ok(Some(known)),
                None => lookup.await,
            },
        };
        finished.map_err(|_| ApiError::Internal)?
    }

    async fn confirm(self, stream: StreamId, asked_at: u64) -> Result<Option<StreamAccess>, ApiError> {
        let access = self.confirmed(&stream, Some(&Reply::Nil), asked_at).await?;
        Ok(access.or_else(|| self.replica.served_visibility(&stream)))
    }

    /// Asks control-api for a stream's visibility, believing "no such stream" for a second.
    pub(super) async fn stream_of_control(&self, stream: &StreamId) -> Result<Option<StreamAccess>, ApiError> {
        if self.no_such_stream.contains_key(stream) {
            return Err(ApiError::StreamNotFound);
        }
        match self.control.stream(stream).await {
            Ok(Some(cache)) => Ok(Some(cache)),
            Ok(None) => {
                self.no_such_stream.insert(stream.clone(), ());
                if self.replica.last_visibility(stream).is_some() {
                    self.replica.forget_stream(stream);
                }
                Err(ApiError::StreamNotFound)
            }
            Err(error) => {
                self.metrics.degraded(Degraded::Visibility);
                tracing::debug!(%error, "control-api cannot tell who may play a stream");
                Ok(None)
            }
        }
    }
}

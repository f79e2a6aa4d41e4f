//! Looks up who may play a stream: in Redis, then at control-api, and then in what this edge remembers.

use super::{Admission, Gate};
use crate::{config::AuthMode, error::ApiError, metrics::Degraded};
use kit::kv::{Cmd, Reply};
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

    /// Who may play, by Redis, else control-api, else as it was when last asked. None: nobody can tell, as while control-api starts.
    /// `asked_at`: [`crate::cluster::replica::Replica::changes`] before Redis was asked.
    pub(super) async fn visible(
        &self,
        stream: &StreamId,
        reply: Option<&Reply>,
        asked_at: u64,
    ) -> Result<Option<StreamAccess>, ApiError> {
        if let Some(access) = reply.and_then(|reply| self.replica.unchanged_visibility(stream, reply.bytes()?)) {
            return Ok(Some(access));
        }
        let cached = reply.and_then(|reply| reply.json::<StreamAccess>().ok().flatten());
        let known = match cached {
            Some(cache) => Some(cache),
            None => self.stream_of_control(stream).await?,
        };
        match known {
            Some(cache) => {
                self.replica.learn_visibility(stream, &cache, asked_at);
                Ok(Some(cache))
            }
            None => match self.replica.visibility(stream) {
                Some(remembered) => Ok(Some(remembered)),
                None => Ok(self.ask_redis_again(stream, asked_at).await),
            },
        }
    }

    /// The last resort of an edge that remembers nothing, such as a new one. Redis may only have been slow, or a slow control-api may have
    /// filled it meanwhile. Many players give up if their first request is refused.
    async fn ask_redis_again(&self, stream: &StreamId, asked_at: u64) -> Option<StreamAccess> {
        let access = self.kv.json::<StreamAccess>(&keys::stream(stream)).await.ok()??;
        self.replica.learn_visibility(stream, &access, asked_at);
        Some(access)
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
            return self.visible(stream, reply, asked_at).await;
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
        let access = self.visible(&stream, None, asked_at).await;
        if matches!(access, Err(ApiError::StreamNotFound)) {
            self.replica.forget_stream(&stream);
        }
        access
    }

    /// Asks control-api for a stream's visibility, believing "no such stream" for a second.
    async fn stream_of_control(&self, stream: &StreamId) -> Result<Option<StreamAccess>, ApiError> {
        if self.no_such_stream.contains_key(stream) {
            return Err(ApiError::StreamNotFound);
        }
        match self.control.stream(stream).await {
            Ok(Some(cache)) => Ok(Some(cache)),
            Ok(None) => {
                self.no_such_stream.insert(stream.clone(), ());
                Err(ApiError::StreamNotFound)
            }
            Err(error) => {
                self.metrics.degraded(Degraded::Visibility);
                tracing::debug!(%error, "using a stream's cached visibility");
                Ok(None)
            }
        }
    }
}

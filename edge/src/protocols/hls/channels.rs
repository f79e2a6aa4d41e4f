//! What the channels of all streams share. A channel opens for each local publisher, and with the first request or recording of any other stream.

use super::channel::{Channel, Memory};
use crate::{
    cluster::Cluster,
    config::Config,
    error::ApiError,
    pipeline::{
        stream::{Held, Stream, Streams},
        upstream::Upstream,
    },
};
use proto::{StreamId, fleet::Placement};
use std::{sync::Arc, time::Duration};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

const CHANNELS_MAX: usize = 10_000;
const STOP_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) struct Channels {
    pub(super) cluster: Arc<Cluster>,
    pub(super) streams: Arc<Streams>,
    pub(super) upstream: Arc<Upstream>,
    pub(super) memory: Arc<Memory>,
    pub(super) stopping: CancellationToken,
    pub(super) supervisors: TaskTracker,
}

impl Channels {
    pub(crate) fn new(streams: Arc<Streams>, upstream: Arc<Upstream>, config: &Config) -> Self {
        let limit = usize::try_from(config.hls_cache_bytes - super::remuxed_bytes(config)).unwrap_or(usize::MAX);
        let memory = Arc::new(Memory::new(limit));
        Self {
            cluster: upstream.cluster.clone(),
            streams,
            upstream,
            memory,
            stopping: CancellationToken::new(),
            supervisors: TaskTracker::new(),
        }
    }

    /// A channel that is open already. This does not count as a use.
    pub(super) fn get(&self, stream: &StreamId) -> Option<Arc<Channel>> {
        self.streams.find(stream)?.find()
    }

    pub(super) fn open(self: &Arc<Self>, stream: &StreamId) -> Result<Held<Channel>, ApiError> {
        self.open_for(&self.streams.get(stream)?)
    }

    pub(crate) fn open_for(self: &Arc<Self>, stream: &Stream) -> Result<Held<Channel>, ApiError> {
        if self.memory.windows() >= CHANNELS_MAX && stream.find::<Channel>().is_none() {
            return Err(ApiError::EdgeFull);
        }
        Ok(stream.child(self))
    }

    pub(super) fn packaged(&self) -> usize {
        let channels = self.streams.children::<Channel>();
        channels.iter().filter(|channel| channel.read(|state| state.packaging.is_some())).count()
    }

    pub(super) async fn placement(&self, stream: &StreamId) -> Result<Arc<Placement>, ApiError> {
        let replica = &self.cluster.replica;
        if replica.events_healthy()
            && let Some(placement) = replica.placements(|all| all.get(stream).cloned())
        {
            return Ok(Arc::new(placement));
        }
        let found = self.streams.lookup.place(stream).await;
        found.map_err(|()| ApiError::Unavailable { dependency: "control-api" })?.ok_or(ApiError::StreamNotLive)
    }

    /// Passes the last frames to other edges, and releases blocked requests.
    pub(crate) async fn stop(&self) {
        self.stopping.cancel();
        self.supervisors.close();
        if tokio::time::timeout(STOP_TIMEOUT, self.supervisors.wait()).await.is_err() {
            tracing::warn!(streams = self.supervisors.len(), "HLS packaging did not stop in time");
        }
    }
}

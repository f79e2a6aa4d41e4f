//! The channels of this edge. One opens for each local publisher, and with the first request or recording of any other stream.

use super::{
    channel::{Channel, Memory},
    supervisor::Supervisor,
};
use crate::{
    broker::Broker,
    cluster::Cluster,
    error::ApiError,
    sessions::Session,
    stream::{Lookup, Streams},
    transcode::Transcoder,
};
use parking_lot::RwLock;
use proto::{StreamId, fleet::Placement};
use std::{collections::HashMap, sync::Arc, time::Duration};
use tokio::sync::broadcast::{self, error::RecvError};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

const CHANNELS_MAX: usize = 10_000;
const STOP_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) struct Channels {
    pub(super) cluster: Arc<Cluster>,
    pub(super) streams: Arc<Streams>,
    pub(super) transcoder: Arc<Transcoder>,
    pub(super) memory: Arc<Memory>,
    pub(super) stopping: CancellationToken,
    lookup: Lookup,
    by_stream: RwLock<HashMap<StreamId, Arc<Channel>>>,
    supervisors: TaskTracker,
}

impl Channels {
    pub(super) fn new(broker: &Broker, lookup: Lookup, memory_limit: usize) -> Self {
        let (cluster, streams, transcoder) =
            (broker.cluster.clone(), broker.streams.clone(), broker.upstream.transcoder.clone());
        let (stopping, by_stream, supervisors) = Default::default();
        Self {
            cluster,
            streams,
            transcoder,
            memory: Arc::new(Memory::new(memory_limit)),
            stopping,
            lookup,
            by_stream,
            supervisors,
        }
    }

    /// A channel that is open already. This does not count as a use.
    pub(super) fn get(&self, stream: &StreamId) -> Option<Arc<Channel>> {
        self.by_stream.read().get(stream).cloned()
    }

    pub(super) fn open(self: &Arc<Self>, stream: &StreamId) -> Result<Arc<Channel>, ApiError> {
        if let Some(channel) = self.by_stream.read().get(stream) {
            channel.touch();
            return Ok(channel.clone());
        }
        let mut by_stream = self.by_stream.write();
        if by_stream.len() >= CHANNELS_MAX {
            return Err(ApiError::EdgeFull);
        }
        let channel = by_stream.entry(stream.clone()).or_insert_with(|| {
            let channel = Arc::new(Channel::new(stream.clone(), self.memory.clone()));
            self.streams
                .spawn(stream, self.supervisors.track_future(Supervisor::new(self.clone(), channel.clone()).run()));
            channel
        });
        Ok(channel.clone())
    }

    /// Removes the channel unless it was just used.
    pub(super) fn close_if_idle(&self, channel: &Channel) -> bool {
        channel.is_idle() && {
            let mut by_stream = self.by_stream.write();
            channel.is_idle() && by_stream.remove(&channel.stream).is_some()
        }
    }

    pub(super) fn packaged(&self) -> usize {
        self.by_stream.read().values().filter(|channel| channel.read(|state| state.packaging.is_some())).count()
    }

    pub(super) async fn placement(&self, stream: &StreamId) -> Result<Arc<Placement>, ApiError> {
        let replica = &self.cluster.replica;
        if replica.events_healthy()
            && let Some(placement) = replica.placements(|all| all.get(stream).cloned())
        {
            return Ok(Arc::new(placement));
        }
        let found = self.lookup.place(stream).await.map_err(|()| ApiError::Unavailable { dependency: "control-api" });
        found?.ok_or(ApiError::StreamNotLive)
    }

    /// Opens a channel for each publisher that goes on air at this edge.
    pub(crate) async fn run(self: Arc<Self>, mut on_air: broadcast::Receiver<StreamId>, stop: CancellationToken) {
        while let Some(received) = stop.run_until_cancelled(on_air.recv()).await {
            let streams = match received {
                Ok(stream) => vec![stream],
                Err(RecvError::Lagged(_)) => {
                    let publishers = self.cluster.replica.sessions.filter(Session::is_on_air);
                    publishers.iter().map(|session| session.record.stream.clone()).collect()
                }
                Err(RecvError::Closed) => return,
            };
            for stream in streams {
                if let Err(error) = self.open(&stream) {
                    tracing::error!(stream.id = %stream, %error, "cannot package HLS");
                }
            }
        }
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

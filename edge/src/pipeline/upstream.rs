//! Connects streams to their media nodes. A stream's actor runs the connections; [`node`] and `webrtc::node` have their [`Transport`]s.
//!
//! | Module | Job |
//! |---|---|
//! | [`failover`] | drives [`media::source::Source`] for every push and pull |
//! | [`push`], [`pull`] | choose the node, and make the ticket for it |
//! | [`node`] | carries frames to and from a node, by RTMP |
//! | [`publisher`] | a publisher from standby to its end |
//! | [`standby`], [`heartbeat`] | a second encoder, and how it learns that the first has failed |
//! | [`claim`] | reserves a stream for a publisher |
//! | [`demand`] | starts an on-demand source for a viewer |
//! | [`liveness`] | probes nodes whose connections fall silent |
//! | [`priming`] | finds the nodes at which a player must precede each publisher |

mod claim;
mod demand;
mod failover;
pub(crate) mod heartbeat;
mod liveness;
pub(crate) mod node;
mod priming;
mod publisher;
mod pull;
mod push;
mod standby;
mod target;

pub(crate) use claim::Claim;
pub(crate) use priming::learn_versions;
pub(crate) use publisher::{OnAir, Publisher};
pub(crate) use pull::Pull;
pub(crate) use standby::{STAND_IN_PATH, Standby};
pub use target::Target;

use crate::{
    cluster::{
        Cluster,
        nodes::Keeper,
        srs::{SrsClient, SrsError},
    },
    pipeline::{
        buffer::{Slates, StreamBuffer},
        stream::{Held, StandIn, Stream},
        subscription::Subscription,
        transcode::Transcoder,
    },
};
use liveness::Prober;
use media::{Budget, MediaTime};
use parking_lot::Mutex;
use proto::{SessionId, session::Protocol};
use std::sync::Arc;
use tokio::time::Instant;

/// One protocol and direction between the edge and a node.
#[expect(async_fn_in_trait, reason = "its futures stay on the thread of the stream's actor")]
pub trait Transport {
    const PROTOCOL: Protocol;

    /// Opens a connection. On success it replaces the previous one.
    async fn connect(&mut self, target: Target) -> Result<(), SrsError>;

    /// Maintains the connection, and returns when it is lost. Cancel safe.
    async fn lost(&mut self);

    /// Makes a standby's frames the stream's at this edge, if it can do so without a node. A twin knows the last frame in `common`.
    async fn stand_in(&mut self, _stand_in: Arc<StandIn>, _common: Option<MediaTime>) -> bool {
        false
    }

    /// Closes whatever dropping does not.
    async fn close(&mut self) {}
}

/// The transport of a pull.
pub(crate) trait PullTransport: Transport {
    /// Whether the publisher's edge can send its frames in place of the node.
    const CAN_SUBSCRIBE: bool = false;

    /// The time of receipt of this publisher's newest keyframe, from which a subscription leaves no gap.
    fn resume_ms(&self, _publisher: SessionId) -> Option<u64> {
        None
    }

    /// Replaces the connection by a subscription.
    fn subscribed(&mut self, _subscription: Subscription) {}

    /// No relay and no edge in the other region has responded.
    fn cannot_subscribe(&mut self) {}

    /// What a failure to connect says about the node as a whole.
    fn node_error(error: SrsError) -> SrsError {
        error
    }
}

/// What all connections to nodes share.
#[derive(Debug)]
pub(crate) struct Upstream {
    pub(crate) cluster: Arc<Cluster>,
    pub(crate) keeper: Keeper,
    pub(crate) srs: SrsClient,
    pub(crate) prober: Arc<Prober>,
    pub(crate) transcoder: Arc<Transcoder>,
    /// The memory of all buffers.
    pub(crate) budget: Budget,
    pub(crate) slates: Arc<Slates>,
    pub(crate) demands: demand::Demands,
    /// When a viewer last came here from an edge that had fallen silent.
    pub(crate) last_rescue: Mutex<Option<Instant>>,
    failovers: failover::Queue,
}

impl Upstream {
    pub(crate) fn new(
        cluster: Arc<Cluster>,
        keeper: Keeper,
        srs: SrsClient,
        budget: Budget,
        transcoder: Arc<Transcoder>,
    ) -> Self {
        let prober = Arc::new(Prober::new(keeper.clone(), srs.clone()));
        Self {
            slates: Arc::new(Slates::new(cluster.clone(), transcoder.ffmpeg.clone(), transcoder.encoder.clone())),
            cluster,
            keeper,
            srs,
            prober,
            transcoder,
            budget,
            demands: demand::Demands::default(),
            last_rescue: Mutex::default(),
            failovers: failover::Queue::default(),
        }
    }

    pub(crate) fn buffer(&self, stream: &Stream) -> Held<StreamBuffer> {
        stream.child(&(self.budget.clone(), self.cluster.metrics.media.clone(), self.slates.clone()))
    }
}

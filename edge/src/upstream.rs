//! Connections to media nodes. A stream's actor runs them; media flows on the protocols' own threads.
//!
//! | Module | Job |
//! |---|---|
//! | [`failover`] | drives [`media::source::Source`] for every push and pull |
//! | [`push`], [`pull`] | choose the node, and make the ticket for it |
//! | [`rtmp`], [`webrtc`] | open and close the connection, as a [`Transport`] |
//! | [`cold_start`] | fetches the current GOP for a new WebRTC pull |
//! | [`publisher`] | a publisher from standby to its end |
//! | [`claim`] | reserves a stream for a publisher |
//! | [`liveness`] | probes nodes whose connections fall silent |
//! | [`priming`] | finds the nodes at which a player must precede each publisher |

mod claim;
mod cold_start;
mod failover;
mod liveness;
mod priming;
mod publisher;
mod pull;
mod push;
mod rtmp;
mod target;
mod webrtc;

pub(crate) use claim::Claim;
pub(crate) use priming::learn_versions;
pub(crate) use publisher::{Publisher, Standby, Uplink};
pub(crate) use pull::Pull;
pub(crate) use rtmp::{Reconnect, RtmpPull, RtmpPush};
pub(crate) use target::Target;
pub(crate) use webrtc::{Connection, WebrtcPull, WebrtcPush};

use crate::{
    cluster::Cluster,
    nodes::Keeper,
    srs::{SrsClient, SrsError},
    transcode::Transcoder,
    webrtc::Gateway,
};
use liveness::Prober;
use media::Budget;
use proto::{StreamId, session::Protocol};
use std::sync::Arc;
use tokio::sync::{Semaphore, broadcast};

/// Limits the load on the remaining nodes and on control-api when a node with many streams fails.
const CONCURRENT_FAILOVERS_MAX: usize = 32;
const ON_AIR_QUEUE_MAX: usize = 1_024;

/// One protocol and direction between the edge and a node.
pub(crate) trait Transport {
    const PROTOCOL: Protocol;

    /// Opens a connection. On success it replaces the previous one.
    async fn connect(&mut self, target: Target) -> Result<(), SrsError>;

    /// Maintains the connection, and returns when it is lost. Cancel safe.
    async fn lost(&mut self);

    /// Closes whatever dropping does not.
    async fn close(&mut self) {}
}

/// What all connections to nodes share.
#[derive(Debug)]
pub(crate) struct Upstream {
    pub(crate) cluster: Arc<Cluster>,
    pub(crate) keeper: Keeper,
    pub(crate) srs: SrsClient,
    pub(crate) gateway: Arc<Gateway>,
    pub(crate) prober: Arc<Prober>,
    pub(crate) transcoder: Arc<Transcoder>,
    /// The memory of all push and pull buffers.
    pub(crate) budget: Budget,
    /// Names each stream whose publisher goes on air at this edge.
    pub(crate) on_air: broadcast::Sender<StreamId>,
    failovers: Semaphore,
}

impl Upstream {
    pub(crate) fn new(
        cluster: Arc<Cluster>,
        keeper: Keeper,
        srs: SrsClient,
        gateway: Arc<Gateway>,
        budget: Budget,
        transcoder: Arc<Transcoder>,
    ) -> Self {
        let prober = Arc::new(Prober::new(keeper.clone(), srs.clone()));
        Self {
            cluster,
            keeper,
            srs,
            gateway,
            prober,
            transcoder,
            budget,
            on_air: broadcast::Sender::new(ON_AIR_QUEUE_MAX),
            failovers: Semaphore::new(CONCURRENT_FAILOVERS_MAX),
        }
    }
}

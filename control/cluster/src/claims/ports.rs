//! The external dependencies of [`super::service`] and [`super::kicks`]. control-api implements them with PostgreSQL,
//! Redis and SRS, and the simulation with models.

use super::{
    placement::{LoadBound, Nodes},
    records::{
        ClaimResult, ClosedWindow, Confirmed, Ended, Fence, LiveClaim, Publish, Publisher, StreamWithClaim, Target,
        Which,
    },
    rules::Watch,
    standby::Encoders,
};
use crate::connection::ConnectionId;
use placement::{Member, RingError};
use proto::{
    BroadcastId, ClientId, EdgeId, NodeId, ServiceId, SessionId, StreamId, UserId,
    internal::{SilenceReport, StandbyRequest},
    node::NodeState,
    session::{EndReason, Known},
    srs::api::Client,
};
use std::{collections::BTreeMap, future::Future, time::Duration};

type Cause = Box<dyn std::error::Error + Send + Sync>;

/// Why a request to the claim store failed.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// It is unreachable, or timed out.
    #[error("the database is unavailable")]
    Unavailable(#[source] Cause),
    /// This process's connection pool is exhausted. The database itself may be healthy.
    #[error("every connection to the database is in use")]
    Busy(#[source] Cause),
    #[error("the database refused a statement")]
    Refused(#[source] Cause),
}

pub type StoreResult<T> = Result<T, StoreError>;

/// Redis does not respond.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("Redis is unavailable")]
pub struct RedisUnavailable;

/// The claims of all streams. Each change is one atomic statement that names the epoch or holder it expects.
pub trait ClaimStore {
    /// Reserves a stream, or returns its holder; `None` if the node is full. `fence` is a holder that may be evicted.
    fn reserve(
        &self,
        by: &Publisher<'_>,
        fence: Option<Fence>,
        room: Option<&LoadBound>,
    ) -> impl Future<Output = StoreResult<Option<ClaimResult>>> + Send;
    /// Grants a live claim to a publisher that is already connected to its node.
    fn take_live(
        &self,
        by: &Publisher<'_>,
        client: &ClientId,
        broadcast: BroadcastId,
        fence: Option<Fence>,
    ) -> impl Future<Output = StoreResult<ClaimResult>> + Send;
    /// Makes a reservation live, or moves a live publisher. An expired (`late`) ticket cannot confirm a reservation.
    fn confirm(
        &self,
        stream: &StreamId,
        session: SessionId,
        epoch: u64,
        from: &ConnectionId,
        broadcast: BroadcastId,
        late: bool,
    ) -> impl Future<Output = StoreResult<Confirmed>> + Send;
    /// Makes a publisher live that was accepted in degraded mode.
    fn replay(&self, it: &Publish<'_>, fence: Option<Fence>) -> impl Future<Output = StoreResult<ClaimResult>> + Send;
    fn end(&self, which: Which<'_>, reason: EndReason) -> impl Future<Output = StoreResult<Vec<Ended>>> + Send;
    /// Replays an end: releases the claims that a connection held at `at_ms` (Unix milliseconds), on one stream or all.
    fn end_late(
        &self,
        from: &ConnectionId,
        stream: Option<&StreamId>,
        at_ms: u64,
    ) -> impl Future<Output = StoreResult<Vec<Ended>>> + Send;
    fn live(&self, node: Option<&NodeId>) -> impl Future<Output = StoreResult<Vec<LiveClaim>>> + Send;
    /// A stream with its claim; `None` when there is no such stream.
    fn of_stream(&self, stream: &StreamId) -> impl Future<Output = StoreResult<Option<StreamWithClaim>>> + Send;
    /// How many streams each node has, reserved and live.
    fn streams_by_node(&self) -> impl Future<Output = StoreResult<BTreeMap<NodeId, u32>>> + Send;
}

/// Reconnect windows, silence reports and standby leases, which are stored with the claims.
pub trait EncoderStore {
    /// The length of the reconnect window.
    fn reconnect_ms(&self) -> u32;
    /// Records why a session's broadcast ends; only a clean stop overrides a known reason. True if that changed an interrupted broadcast.
    fn set_end_reason(&self, session: SessionId, reason: EndReason) -> impl Future<Output = StoreResult<bool>> + Send;
    /// Marks a session's live claim as ending; `None` if it has none. For WebRTC, it also queues a kick that is due after `delay`,
    /// and returns false if one was queued already.
    fn mark_ending(
        &self,
        session: SessionId,
        delay: Duration,
    ) -> impl Future<Output = StoreResult<Option<bool>>> + Send;
    /// Returns the stream's owner, or `None` if neither the claim nor its latest report names the session.
    fn set_silence(&self, report: &SilenceReport) -> impl Future<Output = StoreResult<Option<UserId>>> + Send;
    /// Ends interrupted broadcasts whose window is over, or which [`super::reconnect::waits`] would not keep now.
    fn expire_windows(&self) -> impl Future<Output = StoreResult<Vec<ClosedWindow>>> + Send;
    /// Closes the window that the target opened. An interrupted broadcast ends with `reason`.
    fn cancel_window(
        &self,
        target: Target<'_>,
        reason: EndReason,
    ) -> impl Future<Output = StoreResult<Vec<ClosedWindow>>> + Send;
    /// `None` when there is no such stream.
    fn encoders(&self, stream: &StreamId) -> impl Future<Output = StoreResult<Option<Encoders>>> + Send;
    /// Grants or renews the standby lease. False if its key or token has ended, the `expected` holder has been replaced, or a lease
    /// to renew is gone.
    fn lease_standby(
        &self,
        request: &StandbyRequest,
        expected: Option<SessionId>,
    ) -> impl Future<Output = StoreResult<bool>> + Send;
    /// Returns the stream and its owner if there was such a standby.
    fn remove_standby(
        &self,
        target: Target<'_>,
    ) -> impl Future<Output = StoreResult<Option<(StreamId, UserId)>>> + Send;
}

#[derive(Debug, Clone)]
pub struct DueKick {
    /// Its id in the queue.
    pub id: i64,
    pub client: ConnectionId,
}

/// Pending kicks. They outlive this process.
pub trait KickQueue {
    /// Adds kicks, due after `delay`. Existing ones are unchanged.
    fn enqueue_kicks(
        &self,
        clients: &[ConnectionId],
        reason: &str,
        delay: Duration,
    ) -> impl Future<Output = StoreResult<()>> + Send;
    /// Leases up to `max` due kicks for a few seconds, skipping those of `unreachable` nodes.
    fn due_kicks(&self, max: u8, unreachable: &[NodeId]) -> impl Future<Output = StoreResult<Vec<DueKick>>> + Send;
    fn remove_kicks(&self, ids: &[i64]) -> impl Future<Output = StoreResult<()>> + Send;
    fn remove_kick(&self, client: &ConnectionId) -> impl Future<Output = StoreResult<()>> + Send;
    /// Removes the kicks for all other instances of a node.
    fn remove_kicks_of_other_instances(
        &self,
        node: &NodeId,
        service: &ServiceId,
    ) -> impl Future<Output = StoreResult<()>> + Send;
}

/// Publishes stream state to readers and edges. Failed writes are counted, and repaired by reconciliation.
pub trait Announcer {
    /// A publisher is live, or has `moved` to another node.
    fn stream_live(&self, claim: &LiveClaim, moved: bool) -> impl Future<Output = ()> + Send;
    /// A publisher has ended. One with a later epoch is unaffected.
    fn stream_ended(
        &self,
        stream: &StreamId,
        epoch: u64,
        owner: Option<UserId>,
        reason: EndReason,
        reconnect_ms: u32,
    ) -> impl Future<Output = ()> + Send;
    /// The publisher fell silent or resumed, or the standby changed.
    fn encoders_changed(&self, stream: &StreamId, owner: UserId) -> impl Future<Output = ()> + Send;
}

/// The session table of all control-apis.
pub trait Sessions {
    /// Opens a session. Returns false if it belongs to another client.
    fn open_session(&self, known: Known) -> impl Future<Output = bool> + Send;
    fn close_session(&self, id: SessionId, reason: EndReason) -> impl Future<Output = ()> + Send;
    /// Closes a connection's session. Returns false if none was open.
    fn close_client(&self, client: &ConnectionId, reason: EndReason) -> impl Future<Output = bool> + Send;
    fn close_instance(&self, node: &NodeId, service: &ServiceId);
    /// Closes all sessions on a node, except those of this instance.
    fn close_other_instances(&self, node: &NodeId, service: Option<&ServiceId>);
    /// A session that is open or has ended recently.
    fn session(&self, id: SessionId) -> impl Future<Output = Option<Known>> + Send;
    fn viewers(&self, stream: &StreamId) -> Vec<Known>;
}

/// Publishers' byte counts, shared by all control-apis. They may be lost.
pub trait WatchStore {
    fn watch(&self, client: &ConnectionId) -> impl Future<Output = Option<Watch>> + Send;
    fn write_watch(&self, client: &ConnectionId, watch: Watch) -> impl Future<Output = ()> + Send;
    /// Whether the edge is known to be running and to reach control-api, so that it would report a silent publisher itself.
    fn reports_silence(&self, edge: &EdgeId) -> impl Future<Output = bool> + Send;
}

/// Why a request to a media node failed.
#[derive(Debug, thiserror::Error)]
pub enum NodeError {
    /// The connection was refused: no process listens there.
    #[error("the node's process is gone")]
    Gone,
    /// A timeout, an invalid response, or an unknown address.
    #[error("the node's API does not answer")]
    Unavailable(#[source] Cause),
    /// Another instance responded, so all sessions of the old one are lost.
    #[error("the node was restarted")]
    Restarted,
}

/// The API of the media nodes.
pub trait NodeApi {
    /// All clients of a node instance, except edges' pulls.
    fn clients(
        &self,
        node: &NodeId,
        service: &ServiceId,
    ) -> impl Future<Output = Result<Vec<Client>, NodeError>> + Send;
    /// A client; `None` when its node does not know it.
    fn client(&self, client: &ConnectionId) -> impl Future<Output = Result<Option<Client>, NodeError>> + Send;
    /// Disconnects a client. An unknown client is not an error.
    fn kick(&self, client: &ConnectionId) -> impl Future<Output = Result<(), NodeError>> + Send;
}

/// The media nodes as this process sees them.
pub trait NodeView {
    /// A node's state; `None` when it is not enrolled.
    fn state(&self, node: &NodeId) -> Option<NodeState>;
    /// Nodes whose clients cannot be kicked now: those that are down.
    fn unreachable(&self) -> Vec<NodeId>;
    /// The ring of the last membership.
    fn ring(&self) -> Result<std::sync::Arc<Nodes>, RingError>;
    /// Clients of a node, and its traffic in kbit/s.
    fn load(&self, node: &Member) -> (u32, u64);
}

/// This process: its clock, randomness, tasks and counters.
pub trait Process {
    fn unix_ms(&self) -> u64;
    /// Random bytes for an id.
    fn random(&self) -> [u8; 10];
    fn spawn(&self, work: impl Future<Output = ()> + Send + 'static);
    /// Counts claims by outcome.
    fn count_claims(&self, outcome: &'static str, count: usize);
    /// Counts a kick by outcome.
    fn count_kick(&self, outcome: &'static str);
    /// Counts journaled hooks by outcome.
    fn count_journal(&self, outcome: &'static str, count: usize);
}

/// Work that one control-api does for all of them.
pub trait Leases {
    /// Acquires a free lease. It always succeeds while Redis is unavailable, so the work may be done twice.
    fn lease(&self, name: &str, ttl: Duration) -> impl Future<Output = bool> + Send;
    fn release(&self, name: &str) -> impl Future<Output = ()> + Send;
}

pub trait Ports:
    Announcer + Sessions + WatchStore + NodeApi + NodeView + Process + Leases + Clone + Send + Sync + 'static
{
    type Store: ClaimStore + EncoderStore + KickQueue + Sync;
    fn store(&self) -> &Self::Store;
}

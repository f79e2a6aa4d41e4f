//! What edges report about silent publishers and standby encoders (docs/reconnect.md).

use crate::{
    ids::{EdgeId, NodeId, ServiceId, SessionId, StreamId},
    session::{Credential, Protocol},
};
use serde::{Deserialize, Serialize};
use std::{net::IpAddr, time::Duration};

/// The default of control-api's `RECONNECT_WINDOW_SECONDS`.
pub const RECONNECT_WINDOW_DEFAULT: Duration = Duration::from_secs(20);
/// A publisher that has sent no media for this long is reported as silent.
pub const SILENCE_TIMEOUT: Duration = Duration::from_secs(1);
/// How often an edge repeats a [`StandbyRequest`].
pub const STANDBY_INTERVAL: Duration = Duration::from_secs(1);
/// How long a standby keeps its place without a request.
pub const STANDBY_LEASE: Duration = Duration::from_secs(5);

/// `POST /internal/v1/publishers:silence`: a publisher stopped or resumed sending media. The response is 204.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SilenceReport {
    pub stream: StreamId,
    pub session: SessionId,
    /// The time since its last media; `None` when media has resumed.
    pub silent_ms: Option<u32>,
}

/// `POST /internal/v1/publishers:node-failed`: a node failed while it carried this publisher. The response is 204.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeFailure {
    pub stream: StreamId,
    pub session: SessionId,
    pub node: NodeId,
    pub service: ServiceId,
}

/// `POST /internal/v1/publishers:standby`: takes or renews a stream's standby lease. The response is a [`StandbyAnswer`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StandbyRequest {
    pub stream: StreamId,
    pub session: SessionId,
    pub edge: EdgeId,
    pub protocol: Protocol,
    pub credential: Credential,
    pub client: IpAddr,
    /// The encoder connected with `backup=1`.
    pub backup: bool,
    pub state: StandbyState,
    /// It sends the same frames as the publisher on air.
    pub twin: bool,
    /// The publisher that has stopped, as the standby's edge sees it. A failed edge cannot report that itself.
    pub stalled: Option<SessionId>,
}

/// A standby encoder as its edge sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StandbyState {
    /// The first request only: the encoder asks to be admitted.
    Connecting,
    /// It sends media and can take over.
    Ready,
    /// It is connected, but has no media to take over with.
    Silent,
    /// It has disconnected.
    Closed,
}

/// What the edge does with its standby encoder.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "action", rename_all = "snake_case")]
pub enum StandbyAnswer {
    /// Keep it connected, and ask again.
    Wait,
    /// Reserve the stream under the standby's session id, with this [`super::ReserveRequest::replaces`].
    TakeOver { replaces: Option<SessionId> },
    /// Reject or disconnect it.
    End,
}

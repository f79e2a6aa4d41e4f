//! Events that processes send each other on [`crate::keys::EVENTS`], and to users on `GET /v1/events`.

use crate::{
    fleet::Placement,
    ids::{NodeId, SessionId, StreamId, TokenId, UserId},
    session::{EndReason, Session},
};
use serde::{Deserialize, Serialize};

/// A message on [`crate::keys::EVENTS`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct EventEnvelope {
    /// Consecutive sequence number, assigned by Redis. 0 if the message has none.
    #[serde(default)]
    pub n: u64,
    /// The number of events on all channels. It reveals that Redis has rolled back to an older state.
    #[serde(default)]
    pub total: u64,
    #[serde(flatten)]
    pub event: Event,
}

/// Pub/sub may lose events, so every consumer must also be able to poll for the same information.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "snake_case")]
pub enum Event {
    /// A publisher was confirmed, or moved to another node.
    StreamLive {
        placement: Placement,
        /// The stream's owner, for routing the event; absent when it could not be read.
        owner: Option<UserId>,
        /// The stream was already live on another node.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        moved: bool,
    },
    /// The stream no longer has a publisher.
    StreamEnded {
        stream: StreamId,
        /// The epoch that ended; a newer placement is not touched by this event.
        epoch: u64,
        owner: Option<UserId>,
        reason: EndReason,
        /// How long playlists, restreams and the recording wait for an encoder. The event is repeated with 0 if that wait is cancelled.
        reconnect_ms: u32,
    },
    /// A session was first reported.
    SessionOpened { session: Session, owner: Option<UserId> },
    /// A session ended.
    SessionClosed { id: SessionId, stream: StreamId, owner: Option<UserId>, reason: EndReason },
    /// Sessions that this token admitted must be disconnected.
    TokenRevoked {
        jti: TokenId,
        /// The token's expiry in Unix seconds, after which the revocation can be dropped.
        expires_at: u64,
    },
    /// A stream's visibility, keys, encoders or existence changed. Invalidates its cache entries.
    StreamChanged { stream: StreamId, owner: Option<UserId>, deleted: bool },
    /// A stream key, given as its hex SHA-256, was revoked or rotated. Invalidates its cache entries.
    KeyRevoked { hash: String },
    /// The published secrets or token keys changed: read them again.
    SecretsChanged,
    /// The membership changed: read [`crate::keys::MEMBERS`] again unless its
    /// [version](crate::node::Membership::version) is known.
    MembersChanged { version: u64 },
    /// A node went from `joining` to `up`: it is new, or is back after a failure or restart.
    NodeUp { node: NodeId },
    /// A node restarted or stopped responding. All sessions of its old instance are lost.
    NodeDown { node: NodeId },
}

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
    /// Its number, given by Redis; the next message has the next one. 0 for one that was not numbered.
    #[serde(default)]
    pub n: u64,
    /// How many events Redis has seen on all channels. It shows a Redis that has fallen back in time.
    #[serde(default)]
    pub total: u64,
    #[serde(flatten)]
    pub event: Event,
}

/// Something that happened. Pub/sub may lose it: whoever acts on one must also be able to find the same out by asking.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "snake_case")]
pub enum Event {
    /// A publisher was confirmed, or goes on at another node.
    StreamLive {
        placement: Placement,
        /// The stream's owner, for routing the event; absent when it could not be read.
        owner: Option<UserId>,
        /// It was live before, elsewhere.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        moved: bool,
    },
    /// Nobody publishes the stream any more.
    StreamEnded {
        stream: StreamId,
        /// The epoch that ended; a newer placement is not touched by this event.
        epoch: u64,
        owner: Option<UserId>,
        reason: EndReason,
        /// How long playlists, restreams and the recording wait for an encoder. The event is repeated with 0 if that wait is cancelled.
        #[serde(default)]
        reconnect_ms: u32,
    },
    /// A session was told of for the first time.
    SessionOpened { session: Session, owner: Option<UserId> },
    /// A session is over.
    SessionClosed { id: SessionId, stream: StreamId, owner: Option<UserId>, reason: EndReason },
    /// What a token let in must go.
    TokenRevoked {
        jti: TokenId,
        /// Its own expiry, unix seconds: the revocation may be forgotten then.
        expires_at: u64,
    },
    /// A stream's visibility, keys, encoders or existence changed: cached answers about it are void.
    StreamChanged { stream: StreamId, owner: Option<UserId>, deleted: bool },
    /// A stream key, by its SHA-256 in hexadecimal, was revoked or rotated away: cached answers about it are void.
    KeyRevoked { hash: String },
    /// The published secrets or token keys changed: read them again.
    SecretsChanged,
    /// The media nodes, or what one of them is, changed: read [`crate::keys::MEMBERS`] again unless its
    /// [version](crate::node::Membership::version) is known.
    MembersChanged { version: u64 },
    /// A node sent its first heartbeat, or the first one after it was silent.
    NodeUp { node: NodeId },
    /// A node restarted (its run changed) or is silent; everything on its old run is gone.
    NodeDown { node: NodeId },
}

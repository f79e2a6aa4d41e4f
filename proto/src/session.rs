//! Sessions: one publisher or one viewer, whatever the protocol.

use crate::ids::{BroadcastId, ClientId, EdgeId, NodeId, ServiceId, SessionId, StreamId, TokenId, UserId};
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use time::OffsetDateTime;

/// What let a publisher in. Two publishers with the same one may take each other over.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "by", rename_all = "snake_case")]
pub enum Credential {
    /// A stream key, by its SHA-256 in hexadecimal.
    StreamKey { hash: String },
    /// A token, by its id.
    Token { jti: TokenId },
    /// None was asked for: the edge runs with `EDGE_AUTH=open`.
    Open,
}

impl Credential {
    pub fn token(&self) -> Option<TokenId> {
        if let Self::Token { jti } = self { Some(*jti) } else { None }
    }
}

crate::labels! {
    /// What a session does with its stream; also what a token allows.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, utoipa::ToSchema)]
    #[serde(rename_all = "snake_case")]
    pub enum Role {
        /// Sends media.
        Publish = "publish",
        /// Receives media.
        Play = "play",
    }
}

crate::labels! {
    /// How a session's media travels between client and cluster.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, utoipa::ToSchema)]
    #[serde(rename_all = "snake_case")]
    pub enum Protocol {
        /// WebRTC, signalled by WHIP, WHEP or SRS's JSON form.
        Webrtc = "webrtc",
        /// RTMP or RTMPS.
        Rtmp = "rtmp",
        /// SRT.
        Srt = "srt",
        /// HLS playlists and segments.
        Hls = "hls",
        /// FLV over an endless HTTP answer.
        HttpFlv = "http_flv",
    }
}

crate::labels! {
    /// Why a session ended.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, utoipa::ToSchema)]
    #[serde(rename_all = "snake_case")]
    pub enum EndReason {
        /// The client left. Of a session that is no broadcast it is not known whether its connection was lost instead.
        ClientLeft = "client_left",
        /// Somebody with the right to do so ended it.
        Kicked = "kicked",
        /// The same publisher came back and took the stream over.
        TakenOver = "taken_over",
        /// The token or key that admitted it was revoked, or the stream was deleted, or became private while the viewer had no token.
        Revoked = "revoked",
        /// Its node restarted or was lost.
        NodeLost = "node_lost",
        /// Its stream moved to another node.
        StreamMoved = "stream_moved",
        /// It was gone, and nobody knows why: a server was lost or unavailable at the time.
        Reconciled = "reconciled",
        /// A broadcast's publisher was gone without having ended its stream.
        ConnectionLost = "connection_lost",
        /// A broadcast's publisher sent something other than MPEG-TS by SRT.
        InvalidMedia = "invalid_media",
    }
}

impl EndReason {
    /// Whether it says that the client is not wanted, and not only that somebody lost sight of it.
    pub const fn is_final(self) -> bool {
        match self {
            Self::Kicked | Self::Revoked | Self::TakenOver => true,
            Self::ClientLeft
            | Self::NodeLost
            | Self::StreamMoved
            | Self::Reconciled
            | Self::ConnectionLost
            | Self::InvalidMedia => false,
        }
    }
}

/// A session as control-api knows it and shows it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Session {
    /// Its id, drawn by the edge that admitted it, or by control-api for a client that reached SRS directly.
    pub id: SessionId,
    /// The stream it publishes or plays.
    pub stream: StreamId,
    /// What it does.
    pub role: Role,
    /// How its media travels.
    pub protocol: Protocol,
    /// The node that carries it.
    pub node: NodeId,
    /// That node's run; a session never outlives it.
    pub service: ServiceId,
    /// The node's own name for it, the handle for a kick.
    pub client_id: ClientId,
    /// The edge that admitted it; `None` for a client that reached SRS directly.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub edge: Option<EdgeId>,
    /// The client's address; shown to the stream's owner and to admins only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub ip: Option<IpAddr>,
    /// The placement epoch it was opened under (publishers).
    #[serde(default)]
    pub epoch: u64,
    /// The broadcast it belongs to, for publishers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub broadcast: Option<BroadcastId>,
    /// When its first hook arrived.
    #[serde(with = "time::serde::rfc3339")]
    pub opened_at: OffsetDateTime,
    /// When it ended; `None` while it runs.
    #[serde(default, with = "time::serde::rfc3339::option", skip_serializing_if = "Option::is_none")]
    pub closed_at: Option<OffsetDateTime>,
    /// Why it ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<EndReason>,
}

impl Session {
    /// Whether only its edge knows it. An SRT viewer that is relayed to a media node has that node's client id instead of its own.
    pub fn is_edge_only(&self) -> bool {
        let is_relayed = || self.protocol == Protocol::Srt && self.client_id.as_str() != self.id.to_string();
        self.role == Role::Play && self.edge.is_some() && !is_relayed()
    }
}

/// A session with what only control-api needs to know of it. Its JSON reads as a [`Session`] too.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Known {
    #[serde(flatten)]
    pub session: Session,
    #[serde(default)]
    pub owner: Option<UserId>,
    /// What let it in, if that was told: an edge does not tell what let a viewer in.
    #[serde(default)]
    pub credential: Option<Credential>,
}

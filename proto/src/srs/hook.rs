//! `http_hooks`: one body for every action, as SRS 5 to 7 post it.
//!
//! Every field but `action` and `client_id` is optional in the form, because SRS leaves out what it does not have
//! (`stream_id`) and names some things twice (`server_id` here, `server` in heartbeats). The accessors check the fields
//! that an action requires.

use super::param::Param;
use crate::{
    ids::{ClientId, IdError, NodeId, ServiceId, StreamId},
    session::Protocol,
};
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// Largest hook or heartbeat body that is read, in bytes. SRS sends under 4 KiB.
pub const BODY_BYTES_MAX: usize = 64 * 1024;
/// The application every stream lives under.
pub const APP: &str = "live";
const DEFAULT_VHOST: &str = "__defaultVhost__";
const EXTENSIONS: [&str; 4] = [".m3u8", ".flv", ".ts", ".aac"];

crate::labels! {
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
    #[serde(rename_all = "snake_case")]
    pub enum Action {
        /// An RTMP or SRT client connected.
        OnConnect = "on_connect",
        /// An RTMP or SRT client is gone; names no stream.
        OnClose = "on_close",
        OnPublish = "on_publish",
        /// A publisher disconnected, was rejected, or never started (proto/src/srs/README.md).
        OnUnpublish = "on_unpublish",
        OnPlay = "on_play",
        OnStop = "on_stop",
        /// A recording file is complete.
        OnDvr = "on_dvr",
        /// An HLS segment is complete.
        OnHls = "on_hls",
        /// Asks where to forward a stream to.
        OnForward = "on_forward",
    }
}

/// A hook as posted. Its `Debug` form leaves out what may hold a secret.
#[derive(Clone, Serialize, Deserialize)]
pub struct Hook {
    pub action: Action,
    /// The client's id within this SRS instance.
    pub client_id: String,
    #[serde(alias = "server", default)]
    pub server_id: String,
    #[serde(alias = "service", default)]
    pub service_id: String,
    /// The client's address; spoofable for HTTP-based protocols on an open node.
    #[serde(default)]
    pub ip: String,
    /// The virtual host; for FLV and HLS whatever the client wrote.
    #[serde(default)]
    pub vhost: String,
    #[serde(default)]
    pub app: String,
    /// The stream, with its extension for HLS and some FLV hooks.
    #[serde(default)]
    pub stream: String,
    /// The query string after the stream name.
    #[serde(default)]
    pub param: String,
    /// Empty for WHIP and WHEP.
    #[serde(default, rename = "tcUrl")]
    pub tc_url: String,
    /// `/app/stream` without extension, with the vhost in front unless it is the default one.
    #[serde(default)]
    pub stream_url: String,
    /// The page URL that the client reports: RTMP's `pageUrl`, or HTTP's `Referer`.
    #[serde(default, rename = "pageUrl", skip_serializing_if = "String::is_empty")]
    pub page_url: String,
}

crate::debug_fields!(Hook { action, client_id, server_id, service_id, app, stream });

/// Why a hook cannot be acted on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum HookError {
    /// Its node, instance or client id is invalid.
    #[error(transparent)]
    Id(#[from] IdError),
    /// Another application than [`APP`].
    #[error("streams live under app `{APP}`")]
    App,
    /// Another virtual host than the default one.
    #[error("only the default vhost is served")]
    Vhost,
    /// `stream_url` names another stream than `stream`: a dotted or otherwise aliased name.
    #[error("the stream's name has an alias in SRS")]
    Alias,
}

impl Hook {
    /// The node, instance and client, which together identify the hook's connection.
    pub fn origin(&self) -> Result<(NodeId, ServiceId, ClientId), HookError> {
        let node = NodeId::parse(&self.server_id)?;
        let service = ServiceId::parse(&self.service_id)?;
        Ok((node, service, ClientId::parse(&self.client_id)?))
    }

    /// The stream a hook is about, by one canonical name.
    /// [`HookError`] for names that SRS would let collide with another stream's: refuse the client.
    pub fn stream(&self) -> Result<StreamId, HookError> {
        if self.app != APP {
            return Err(HookError::App);
        }
        if !self.vhost.is_empty() && self.vhost != DEFAULT_VHOST {
            return Err(HookError::Vhost);
        }
        let bare = EXTENSIONS.into_iter().find_map(|e| self.stream.strip_suffix(e)).unwrap_or(&self.stream);
        let stream = StreamId::parse(bare)?;
        let url = self.stream_url.strip_prefix('/').and_then(|u| u.strip_prefix(APP)).and_then(|u| u.strip_prefix('/'));
        match url {
            Some(name) if name == stream.as_str() => Ok(stream),
            None if self.stream_url.is_empty() => Ok(stream),
            Some(_) | None => Err(HookError::Alias),
        }
    }

    /// Whether the node will list this viewer as an edge's pull.
    pub fn has_pull_mark(&self) -> bool {
        super::has_pull_mark(&self.ip, &self.page_url)
    }

    /// The query string after the stream name.
    pub fn param(&self) -> Param<'_> {
        Param::new(&self.param)
    }

    /// The client's address, if it is valid.
    pub fn address(&self) -> Option<IpAddr> {
        self.ip.parse().ok()
    }

    /// Infers the protocol: WebRTC has no tcUrl (or `webrtc:`), SRT `srt:`, HLS the extension and an `http:` tcUrl, FLV
    /// an `on_play` whose `rtmp:` tcUrl has the default vhost as its host. Anything else is RTMP.
    pub fn protocol(&self) -> Protocol {
        if self.tc_url.is_empty() || self.tc_url.starts_with("webrtc:") {
            Protocol::Webrtc
        } else if self.tc_url.starts_with("srt:") {
            Protocol::Srt
        } else if self.tc_url.starts_with("http:") || self.stream.ends_with(".m3u8") {
            Protocol::Hls
        } else if self.action == Action::OnPlay && self.tc_url.starts_with("rtmp://__defaultVhost__/") {
            Protocol::HttpFlv
        } else {
            Protocol::Rtmp
        }
    }

    /// Whether a refusal leaves a session behind in SRS that holds the stream's name and must be kicked: WHIP and its JSON form.
    pub fn refusal_needs_kick(&self) -> bool {
        self.action == Action::OnPublish && self.protocol() == Protocol::Webrtc
    }
}

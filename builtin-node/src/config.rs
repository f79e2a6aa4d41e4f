//! The command line and environment of the node.

use clap::Args;
use std::net::{IpAddr, Ipv4Addr};

/// `keystone-dev devnode`. Where it sends hooks and heartbeats comes from `DEVNODE_HOOK_URL` and `DEVNODE_HEARTBEAT_URL`.
#[derive(Debug, Args)]
pub struct Devnode {
    /// Its `server_id`.
    #[arg(long)]
    pub id: String,
    /// Where its WebRTC listens, and the candidate in its answers; everything else is on loopback.
    #[arg(long, value_name = "IP", default_value_t = IpAddr::V4(Ipv4Addr::LOCALHOST))]
    pub host: IpAddr,
    /// RTMP port.
    #[arg(long, default_value_t = 1935)]
    pub rtmp: u16,
    /// Port of the HTTP API, WHIP and WHEP.
    #[arg(long, default_value_t = 1985)]
    pub api: u16,
    /// Ignored. Accepted so that existing command lines keep working.
    #[arg(long, hide = true)]
    pub http: Option<u16>,
    /// WebRTC port, UDP.
    #[arg(long, default_value_t = 8000)]
    pub rtc: u16,
}

/// The hook and heartbeat URLs. Both contain the node's secret, so they are not command line arguments.
#[derive(Default)]
pub(crate) struct HookUrls {
    /// `DEVNODE_HOOK_URL`.
    pub(crate) hooks: Option<String>,
    /// `DEVNODE_HEARTBEAT_URL`.
    pub(crate) heartbeats: Option<String>,
}

proto::debug_fields!(HookUrls {});

impl HookUrls {
    /// Reads the process environment. An empty variable counts as unset.
    #[expect(clippy::disallowed_methods, reason = "this is config.rs")]
    pub(crate) fn from_process() -> Self {
        let get = |name| std::env::var(name).ok().filter(|url| !url.is_empty());
        Self { hooks: get("DEVNODE_HOOK_URL"), heartbeats: get("DEVNODE_HEARTBEAT_URL") }
    }
}

//! `keystone-devnode`: a small stand-in for an SRS media node that carries real media, for evaluation, development and tests.
//!
//! It speaks SRS 5's WHIP and WHEP, RTMP in and out, HTTP hooks, heartbeat and the part of the
//! HTTP API that services use, with SRS's ordering and quirks (`proto/src/srs/README.md`): errors are connections closed without a
//! response, a publisher takes its name before its hook, and queries are parsed as loosely. It names itself in the
//! `Server` header and in `data.software` of `/api/v1/versions`, and its version is `built-in`.
//!
//! What it lacks, on purpose or not:
//! - SRT, HLS, HTTP-FLV, HTTP-TS, DVR, forward, edge and origin clusters, HTTPS, Basic auth, CORS;
//! - video codecs other than H.264;
//! - WHEP of an RTMP publisher, which edges serve themselves, simulcast, TURN, ICE-TCP, trickle ICE and ICE restart;
//! - the JSON API `/rtc/v1/publish/` and `/play/`, more candidates (`eip`), virtual hosts other than the default;
//! - a second publish on one RTMP connection, and media from a refused WHIP publisher, which SRS can let through.
//!
//! One task owns all WebRTC sessions and one UDP socket, so it serves tens of viewers, not thousands.

mod api;
mod bridge;
mod command;
mod config;
mod fanout;
mod frame;
mod heartbeat;
mod hooks;
mod http;
mod identity;
mod mp4;
mod peer;
mod query;
mod registry;
mod rtmp;
mod rtmp_wire;
mod sfu;
mod shared;
mod tap;
mod transcode;
mod whip;

pub use self::{config::Devnode, shared::Endpoints};

use self::{
    config::HookUrls,
    hooks::Hooks,
    identity::Identity,
    shared::{Certificate, Node, Shared},
};
use anyhow::Context as _;
use kit::telemetry::LogFormat;
use std::{
    net::{IpAddr, Ipv4Addr, SocketAddr},
    process::ExitCode,
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};
use supervisor::{config::Config, up::cancel_on_signal};
use tokio::{
    net::{TcpListener, UdpSocket},
    sync::mpsc,
    task::JoinSet,
};

/// The requested size of the UDP socket buffers, in bytes.
const SOCKET_BUFFER_BYTES: usize = 4 * 1024 * 1024;

/// Settings of one node. For port 0 the system chooses one; [`DevNode::endpoints`] says which.
#[derive(Clone)]
pub struct DevNodeConfig {
    /// `server_id` of hooks, heartbeat and API.
    pub node_id: String,
    /// Where its WebRTC listens, and the candidate in its answers; everything else is on loopback.
    pub host: IpAddr,
    pub rtmp: u16,
    /// HTTP API, WHIP and WHEP.
    pub api: u16,
    pub rtc: u16,
    /// One URL for all hooks; `None` allows everything. It holds a secret.
    pub hook_url: Option<String>,
    /// Contains the node's secret.
    pub heartbeat_url: Option<String>,
    pub heartbeat_interval: Duration,
    /// A WebRTC session without packets ends after this, and a refused publisher's name is free again; SRS's `stun_timeout`.
    pub session_timeout: Duration,
}

proto::debug_fields!(DevNodeConfig { node_id });

impl DevNodeConfig {
    /// A node on 127.0.0.1 with free ports, no hooks and no heartbeat.
    pub fn local(node_id: impl Into<String>) -> Self {
        Self {
            node_id: node_id.into(),
            host: Ipv4Addr::LOCALHOST.into(),
            rtmp: 0,
            api: 0,
            rtc: 0,
            hook_url: None,
            heartbeat_url: None,
            // As in `deploy/srs.conf.local`.
            heartbeat_interval: Duration::from_secs(2),
            session_timeout: Duration::from_secs(30),
        }
    }
}

/// A running node. Dropping it stops it, like a crash; [`DevNode::stop`] waits for the end.
#[derive(Debug)]
pub struct DevNode {
    node: Node,
    tasks: JoinSet<()>,
}

impl DevNode {
    pub fn endpoints(&self) -> Endpoints {
        self.node.endpoints
    }

    /// `http://` and the API's address, without a slash at the end.
    pub fn api_url(&self) -> String {
        format!("http://{}", self.node.endpoints.api)
    }

    /// Stops at once. Like SRS it sends no hook for those still connected.
    pub async fn stop(mut self) {
        self.tasks.shutdown().await;
    }
}

/// `keystone-dev devnode`: runs one node as a separate process, like SRS, until it receives a signal.
pub async fn run(args: Devnode, config: Config) -> anyhow::Result<ExitCode> {
    kit::telemetry::start(LogFormat::Text, config.log_filter.as_deref(), None).map_err(anyhow::Error::msg)?;
    let cancel = cancel_on_signal()?;
    let Devnode { id, host, rtmp, api, rtc, .. } = args;
    let urls = HookUrls::from_process();
    let hook_url = urls.hooks;
    let heartbeat_url = urls.heartbeats;
    let settings = DevNodeConfig { host, rtmp, api, rtc, hook_url, heartbeat_url, ..DevNodeConfig::local(id) };
    let node = start(settings).await?;
    tracing::info!(listens = ?node.endpoints(), "media node is up");
    cancel.cancelled().await;
    node.stop().await;
    Ok(ExitCode::SUCCESS)
}

/// Binds everything, then serves.
pub async fn start(config: DevNodeConfig) -> anyhow::Result<DevNode> {
    let api = bind(config.api).await?;
    let rtmp = bind(config.rtmp).await?;
    let rtc = SocketAddr::new(config.host, config.rtc);
    let rtc = UdpSocket::bind(rtc).await.with_context(|| format!("cannot listen on {rtc}"))?;
    let raw = socket2::SockRef::from(&rtc);
    raw.set_recv_buffer_size(SOCKET_BUFFER_BYTES)?;
    raw.set_send_buffer_size(SOCKET_BUFFER_BYTES)?;
    let endpoints = Endpoints { api: api.local_addr()?, rtmp: rtmp.local_addr()?, rtc: rtc.local_addr()? };
    let certificate = str0m::crypto::from_feature_flags().dtls_provider.generate_certificate();
    let identity = Identity::new(config.node_id);
    let client = hooks::client(&identity)?;
    let (hooks, jobs) = Hooks::new(identity.clone(), config.hook_url.map(|url| (client.clone(), url)));
    let (sfu, commands) = mpsc::channel(sfu::COMMANDS_MAX);
    let node: Node = Arc::new(Shared {
        identity,
        endpoints,
        started: Instant::now(),
        session_timeout: config.session_timeout,
        hooks,
        sfu,
        taps: tap::Taps::default(),
        certificate: Certificate(certificate.context("no DTLS certificate could be made")?),
        registry: Mutex::default(),
    });
    let mut tasks = JoinSet::new();
    let at = || Arc::clone(&node);
    let hooked = at();
    let swept = at();
    let served = at();
    tasks.spawn(async move { hooked.hooks.send_queued(jobs).await });
    tasks.spawn(sfu::Sfu::new(at(), rtc).run(commands));
    tasks.spawn(http::serve(api, node.identity.software(), move |call| api_call(Arc::clone(&served), call)));
    tasks.spawn(rtmp::serve(at(), rtmp));
    tasks.spawn(async move {
        let mut seconds = tokio::time::interval(Duration::from_secs(1));
        loop {
            seconds.tick().await;
            swept.sweep();
        }
    });
    if let Some(url) = config.heartbeat_url {
        tasks.spawn(heartbeat::run(at(), client, url, config.heartbeat_interval));
    }
    Ok(DevNode { node, tasks })
}

/// The API port: WHIP and WHEP, and everything else.
async fn api_call(node: Node, call: http::Call) -> http::HandlerResult {
    match call.path.as_str() {
        // A session is some 20 kB until it is handed to the media task.
        "/rtc/v1/whip/" | "/rtc/v1/whep/" => Box::pin(whip::handle(node, call)).await,
        _ => api::handle(node, call).await,
    }
}

async fn bind(port: u16) -> anyhow::Result<TcpListener> {
    TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await.with_context(|| format!("cannot listen on port {port}"))
}

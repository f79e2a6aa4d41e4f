//! The data that the checks evaluate.

use super::srs_conf::HookLines;
use proto::api::{ClientConnection, ClusterProblem, Diagnostics, Integrations, RecordingStorage};
use std::{collections::BTreeMap, net::SocketAddr};

/// A query's result, or its error message.
pub type ProbeResult<T> = Result<T, String>;

/// The data gathered about a cluster.
#[derive(Debug, Default)]
pub struct Facts {
    /// The services' settings, by name. An empty value counts as unset.
    pub settings: BTreeMap<String, String>,
    /// The settings here name PostgreSQL or Redis, so this machine is taken to be inside the cluster's private network.
    pub on_server: bool,
    /// The base of the API that `doctor` is signed in to.
    pub api: Option<String>,
    pub diagnostics: Option<ProbeResult<Diagnostics>>,
    pub integrations: Option<ProbeResult<Integrations>>,
    pub problems: Option<ProbeResult<Vec<ClusterProblem>>>,
    pub visit: Option<ProbeResult<Visit>>,
    pub storage: Option<ProbeResult<RecordingStorage>>,
    /// control-api has `RECORDINGS_URL`.
    pub recordings_enabled: bool,
    pub postgres: Option<ProbeResult<Postgres>>,
    pub redis: Option<ProbeResult<Redis>>,
    /// Media nodes as control-api lists them.
    pub nodes: Option<ProbeResult<Vec<Node>>>,
    pub services: Option<ProbeResult<Vec<Service>>>,
    /// Configurations of media nodes that are on this machine, by file.
    pub srs_confs: Vec<(String, HookLines)>,
    /// The result of an HTTPS request to each public origin.
    pub tls: Vec<(String, ProbeResult<Certificate>)>,
    /// The results of requests to public paths.
    pub paths: Vec<Path>,
    /// The results of probes of public ports.
    pub ports: Vec<Port>,
    /// Each entry of `TURN_URLS`. Those of UDP are not inspected.
    pub turn: Vec<(String, Option<ProbeResult<Relay>>)>,
    /// How far other clocks are ahead of this machine's, in milliseconds.
    pub clocks: Vec<(String, i64)>,
    /// Each folder's path, free bytes and total bytes.
    pub disks: Vec<(String, u64, u64)>,
    /// This machine's default congestion control for TCP, which a proxy on it uses.
    pub congestion: Option<ProbeResult<String>>,
    /// Unix seconds at which all this was gathered.
    pub now: i64,
}

/// Splits an entry of `WEBRTC_PUBLIC_ADDR` into its address, without brackets, and its port if it has one.
pub(super) fn split_candidate(entry: &str) -> (String, Option<u16>) {
    match entry.parse::<SocketAddr>() {
        Ok(address) => (address.ip().to_string(), Some(address.port())),
        Err(_) => (entry.trim_matches(['[', ']']).to_owned(), None),
    }
}

impl Facts {
    /// Whether an absent public URL or CORS setting is really unset, and not just unknown.
    pub fn knows_control_settings(&self) -> bool {
        self.setting("JWT_SECRET").is_some() || self.reported_settings().is_some()
    }

    /// The public URLs and CORS origins, as control-api reports them.
    pub fn reported_settings(&self) -> Option<&BTreeMap<String, String>> {
        Some(&self.diagnostics.as_ref()?.as_ref().ok()?.settings)
    }

    /// A non-empty setting, from this machine or else from control-api.
    pub fn setting(&self, name: &str) -> Option<&str> {
        self.settings
            .get(name)
            .or_else(|| self.reported_settings()?.get(name))
            .map(String::as_str)
            .filter(|value| !value.is_empty())
    }
}

#[derive(Debug, Clone, Default)]
pub struct Postgres {
    /// Highest migration applied; `None` when there is no history of them.
    pub migration: Option<i32>,
    pub tls: bool,
    /// It is on this machine.
    pub local: bool,
}

#[derive(Debug, Clone, Default)]
pub struct Redis {
    /// The append-only file is enabled.
    pub aof: bool,
    /// Seconds since the last successful snapshot, if it writes any.
    pub last_save_seconds: Option<u64>,
    /// `maxmemory-policy`.
    pub policy: String,
    /// `maxmemory`, bytes; 0 is none.
    pub maxmemory: u64,
    /// `role`.
    pub role: String,
    /// It is on this machine.
    pub local: bool,
    pub tls: bool,
    /// Why a test event did not arrive.
    pub event_failure: Option<String>,
}

/// A media node as control-api lists it.
#[derive(Debug, Clone, Default)]
pub struct Node {
    pub id: String,
    /// `up` and so on.
    pub state: String,
    pub version: String,
    /// Known issues in its version.
    pub warnings: Vec<String>,
    /// Milliseconds since its last heartbeat.
    pub silent_ms: Option<i64>,
    /// Checks that failed: name and detail.
    pub failed: Vec<(String, String)>,
    /// An operator has stopped it from taking new streams.
    pub cordoned: bool,
    /// The addresses at which clients can reach it directly, as the operator gave them.
    pub addresses: Vec<String>,
}

impl Node {
    /// Why control-api rejects its heartbeats, if it does.
    pub fn heartbeat_rejection(&self) -> Option<&str> {
        self.failed.iter().find(|(check, _)| check == "heartbeat").map(|(_, why)| why.as_str())
    }
}

/// A process of a service.
#[derive(Debug, Clone, Default)]
pub struct Service {
    /// `control` or `edge`.
    pub kind: &'static str,
    pub id: String,
    pub url: String,
    pub version: String,
    /// The status or error of `/healthz`, `/readyz` and `/metrics`.
    pub answers: Vec<(&'static str, ProbeResult<u16>)>,
    /// The receive buffer size of an edge's UDP sockets.
    pub receive_buffer_bytes: Option<u64>,
    /// IDs of the edges that this edge cannot reach.
    pub unreachable_edges: Vec<String>,
    /// Whether an edge has found ffmpeg, if its metrics were read and say so.
    pub has_ffmpeg: Option<bool>,
    /// Whether an edge has `EDGE_SRT_PASSPHRASE`.
    pub has_srt_passphrase: bool,
    /// An edge's used and total transcoding budget in millicores. `None` if it does not transcode.
    pub transcoding: Option<(u64, u64)>,
    /// The result of an edge's test of its video encoder, if it reports one.
    pub encoder_test: Option<proto::api::EncoderTest>,
}

/// The verified certificate of a public address.
#[derive(Debug, Clone, Copy)]
pub struct Certificate {
    /// The expiry, in Unix seconds.
    pub not_after: i64,
}

/// Whom a TURN server relays to.
#[derive(Debug, Clone, Copy)]
pub struct Relay {
    pub permits_strangers: bool,
    pub refuses_edge: bool,
}

/// The result of a request to a public path.
#[derive(Debug, Clone)]
pub struct Path {
    pub what: &'static str,
    pub url: String,
    /// The expected statuses.
    pub wanted: &'static [u16],
    pub got: ProbeResult<u16>,
}

/// The result of a port probe.
#[derive(Debug, Clone)]
pub struct Port {
    pub what: String,
    pub at: String,
    /// Whether it must be open; else it must be closed.
    pub open: bool,
    /// `Ok(true)` if accepted, `Ok(false)` if refused, and an error if inconclusive.
    pub got: ProbeResult<bool>,
}

/// A request through the site's public address.
#[derive(Debug, Clone)]
pub struct Visit {
    pub origin: String,
    pub seen: ClientConnection,
    /// This machine has the address that control-api saw.
    pub is_own_address: bool,
}

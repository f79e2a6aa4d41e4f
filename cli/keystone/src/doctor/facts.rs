//! Everything that was found out, before anybody judges it.

use super::srs_conf::HookLines;
use serde::Deserialize;
use std::collections::BTreeMap;

/// An answer, or why there is none.
pub type Answer<T> = Result<T, String>;

/// What was found out of a cluster.
#[derive(Debug, Default)]
pub struct Facts {
    /// Settings of the services, by name; an empty value is an absent one.
    pub settings: BTreeMap<String, String>,
    /// The settings were read on this machine, so it is taken to be inside the cluster's private network.
    pub on_server: bool,
    /// The base of the API that `doctor` is signed in to.
    pub api: Option<String>,
    pub diagnostics: Option<Answer<Diagnostics>>,
    pub storage: Option<Answer<Storage>>,
    /// control-api has `RECORDINGS_URL`.
    pub recordings_enabled: bool,
    pub postgres: Option<Answer<Postgres>>,
    pub redis: Option<Answer<Redis>>,
    /// Media nodes as control-api lists them.
    pub nodes: Option<Answer<Vec<Node>>>,
    pub services: Option<Answer<Vec<Service>>>,
    /// Configurations of media nodes that are on this machine, by file.
    pub srs_confs: Vec<(String, HookLines)>,
    /// Public origins that were asked over HTTPS: what came of it.
    pub tls: Vec<(String, Answer<Certificate>)>,
    /// Public paths: URL, what is wanted, what came.
    pub paths: Vec<Path>,
    /// Public ports: what came of knocking.
    pub ports: Vec<Port>,
    /// Each entry of `TURN_URLS`. Those of UDP are not inspected.
    pub turn: Vec<(String, Option<Answer<Relay>>)>,
    /// This machine's clock against others', milliseconds that they are ahead.
    pub clocks: Vec<(String, i64)>,
    /// Folders: path, bytes free, bytes in all.
    pub disks: Vec<(String, u64, u64)>,
    /// Unix seconds at which all this was gathered.
    pub now: i64,
}

impl Facts {
    /// Whether an absent public URL or CORS setting is really unset, and not just unknown.
    pub fn knows_control_settings(&self) -> bool {
        self.setting("JWT_SECRET").is_some() || self.reported_settings().is_some()
    }

    /// The public URLs and CORS origins, as control-api reports them.
    pub fn reported_settings(&self) -> Option<&BTreeMap<String, String>> {
        self.diagnostics.as_ref()?.as_ref().ok()?.settings.as_ref()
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
    /// It writes every change down.
    pub aof: bool,
    /// It writes snapshots: seconds since the last good one.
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
}

/// A media node as control-api lists it.
#[derive(Debug, Clone, Default)]
pub struct Node {
    pub id: String,
    /// `up` and so on.
    pub state: String,
    pub version: String,
    /// Known faults of it.
    pub warnings: Vec<String>,
    /// Milliseconds since its last heartbeat.
    pub silent_ms: Option<i64>,
    /// Checks that failed: name and detail.
    pub failed: Vec<(String, String)>,
    /// It takes no new streams, as somebody wished.
    pub cordoned: bool,
    /// Addresses that its heartbeat or enrolment names.
    pub addresses: Vec<String>,
    /// Its SRT port has a passphrase.
    pub srt_encrypted: bool,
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
    /// Statuses of `/healthz`, `/readyz`, `/metrics`, or why none came.
    pub answers: Vec<(&'static str, Answer<u16>)>,
    /// False for an edge that serves the HLS of SRS. `None` if control-api is too old to report it.
    pub packages_hls: Option<bool>,
    /// Of an edge's UDP sockets.
    pub receive_buffer_bytes: Option<u64>,
    /// IDs of the edges that this edge cannot reach.
    pub unreachable_edges: Vec<String>,
    /// Whether an edge has found ffmpeg, if its metrics were read and say so.
    pub has_ffmpeg: Option<bool>,
    /// Whether an edge has `EDGE_SRT_PASSPHRASE`. `None` if control-api is too old to report it.
    pub has_srt_passphrase: Option<bool>,
    /// An edge's used and total transcoding budget in millicores. `None` if it does not transcode.
    pub transcoding: Option<(u64, u64)>,
    /// The result of an edge's test of its video encoder, if it reports one.
    pub encoder_test: Option<proto::api::EncoderTest>,
}

/// The certificate that a public address showed, verified.
#[derive(Debug, Clone, Copy)]
pub struct Certificate {
    /// Unix seconds of its end.
    pub not_after: i64,
}

/// Whom a TURN server relays to.
#[derive(Debug, Clone, Copy)]
pub struct Relay {
    pub permits_strangers: bool,
    pub refuses_edge: bool,
}

/// A public path that was asked.
#[derive(Debug, Clone)]
pub struct Path {
    pub what: &'static str,
    pub url: String,
    /// Statuses that are well.
    pub wanted: &'static [u16],
    pub got: Answer<u16>,
}

/// A port that was knocked at.
#[derive(Debug, Clone)]
pub struct Port {
    pub what: String,
    pub at: String,
    /// Whether it must be open; else it must be closed.
    pub open: bool,
    /// What came: `Ok(true)` it took us, `Ok(false)` it was refused, an error when nothing is known.
    pub got: Answer<bool>,
}

/// The parts of `GET /v1/diagnostics` that are checked.
#[derive(Debug, Clone, Default, Deserialize)]
pub struct Diagnostics {
    pub registration_open: bool,
    pub quotas: BTreeMap<String, Option<u64>>,
    pub seals: Seals,
    pub webhooks: Webhooks,
    pub restreams: Restreams,
    pub sources_failing: Option<u64>,
    pub settings: Option<BTreeMap<String, String>>,
}

#[derive(Debug, Clone, Default, Deserialize)]
pub struct Seals {
    pub stale: u64,
    pub unreadable: u64,
}

#[derive(Debug, Clone, Default, Deserialize)]
pub struct Webhooks {
    pub total: u64,
    pub disabled: u64,
    pub failing: u64,
    pub pending: u64,
    pub oldest_pending_seconds: Option<u64>,
}

#[derive(Debug, Clone, Default, Deserialize)]
pub struct Restreams {
    pub total: u64,
    pub failing: u64,
}

/// `GET /v1/recordings/storage`.
#[derive(Debug, Clone, Default, Deserialize)]
pub struct Storage {
    pub edges: Vec<EdgeStorage>,
    pub disk: Option<proto::api::DiskForecast>,
}

#[derive(Debug, Clone, Default, Deserialize)]
pub struct EdgeStorage {
    pub edge: String,
    /// Text, because a newer edge may report problems that this version does not know.
    pub problem: Option<String>,
    pub segments_waiting: u64,
}

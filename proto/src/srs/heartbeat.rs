//! The heartbeat body: the same facts as hooks, under other names (`server`, `service`), plus load and endpoints.

use crate::{
    fleet::NodeInfo,
    ids::{IdError, NodeId, ServiceId},
};
use serde::Deserialize;
use std::collections::BTreeMap;

/// A heartbeat as posted.
#[derive(Debug, Clone, Deserialize)]
pub struct Heartbeat {
    /// Free text from the node's configuration.
    #[serde(default)]
    pub device_id: Option<String>,
    /// The node id. Empty before SRS 5.0.215 and 6.0.156.
    #[serde(default, alias = "server_id")]
    pub server: String,
    /// The instance id. Empty before SRS 5.0.215 and 6.0.156.
    #[serde(default, alias = "service_id")]
    pub service: String,
    /// The address that it reports for itself.
    #[serde(default)]
    pub ip: String,
    /// Load, when `summaries on`.
    #[serde(default)]
    pub summaries: Option<Summaries>,
    /// Endpoints, when `ports on`.
    #[serde(default)]
    pub rtmp: Vec<String>,
    #[serde(default)]
    pub http: Vec<String>,
    #[serde(default)]
    pub api: Vec<String>,
    #[serde(default)]
    pub srt: Vec<String>,
    #[serde(default)]
    pub rtc: Vec<String>,
}

/// The wrapper SRS puts around its load figures.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct Summaries {
    pub data: SummaryData,
}

/// Load figures, also the `data` of `GET /api/v1/summaries`.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct SummaryData {
    #[serde(rename = "self")]
    pub process: ProcessSummary,
    pub system: SystemSummary,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct ProcessSummary {
    /// `5.0.216`.
    pub version: String,
    pub mem_kbyte: u64,
    /// 0 to 1 per core.
    pub cpu_percent: f64,
    /// Seconds since start.
    pub srs_uptime: u64,
}

/// The machine SRS runs on.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct SystemSummary {
    pub conn_srs: u64,
    /// Bytes SRS has received.
    pub srs_recv_bytes: u64,
    /// Bytes SRS has sent.
    pub srs_send_bytes: u64,
}

impl Heartbeat {
    /// The endpoints by kind, without the kinds that have none.
    pub fn endpoints(&self) -> BTreeMap<String, Vec<String>> {
        let lists =
            [("rtmp", &self.rtmp), ("http", &self.http), ("api", &self.api), ("srt", &self.srt), ("rtc", &self.rtc)];
        lists
            .into_iter()
            .filter(|(_, list)| !list.is_empty())
            .map(|(kind, list)| (kind.to_owned(), list.clone()))
            .collect()
    }

    /// Converts it to the stored form.
    pub fn info(&self, seen_at_ms: u64) -> Result<NodeInfo, IdError> {
        let SummaryData { process, system } = self.summaries.as_ref().map(|s| s.data.clone()).unwrap_or_default();
        Ok(NodeInfo {
            id: NodeId::parse(&self.server)?,
            service: ServiceId::parse(&self.service)?,
            version: process.version,
            ip: self.ip.clone(),
            endpoints: self.endpoints(),
            cpu: process.cpu_percent,
            memory_kib: process.mem_kbyte,
            uptime_s: process.srs_uptime,
            clients: u32::try_from(system.conn_srs).unwrap_or(u32::MAX),
            traffic_bytes: system.srs_recv_bytes.saturating_add(system.srs_send_bytes),
            bandwidth_kbps: 0,
            seen_at_ms,
        })
    }
}
